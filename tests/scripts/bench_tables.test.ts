/** Tests the benchmarks' harness and tables, and that the READMEs show the recorded runs. */

import {
  assert,
  assertEquals,
  assertMatch,
  assertNotMatch,
  assertRejects,
  assertThrows,
} from "@std/assert";
import { BENCHMARKS } from "../../bench/benchmarks.ts";
import { baselineTable } from "../../bench/cluster/tables.ts";
import { benchmark as configurations } from "../../bench/configurations.ts";
import { Flags } from "../../bench/harness/flags.ts";
import { generateBlocks, replaceBlocks } from "../../bench/harness/pages.ts";
import { Run, runBenchmark } from "../../bench/harness/run.ts";
import { findServers } from "../../bench/harness/servers.ts";
import { mediansTable } from "../../bench/harness/tables.ts";
import { benchmark as jobs } from "../../bench/jobs.ts";
import { resultTables } from "../../bench/jobs/tables.ts";
import { benchmark as sdk } from "../../bench/sdk.ts";
import { UsageError } from "../../src/server/config/usage_error.ts";
import { POSIX_ONLY } from "../support/platform.ts";

const MARKER = "<!-- Written by deno task bench jobs --record -->\n\n";
const readFile = (path: string) => Deno.readTextFileSync(new URL(`../../${path}`, import.meta.url));
const RECORDED = JSON.parse(readFile("bench/results/sdk.json"));

/** Returns the tables for a run of the delete job, given each server's seconds per round. */
function tablesOf(seconds: Record<string, number[]>) {
  const roundOf = (seconds: number) => ({
    delete: { seconds, cpuSeconds: 1, mainSeconds: seconds / 2, peakMb: 100 },
  });
  const rounds = Object.entries(seconds).map(([server, values]) => [server, values.map(roundOf)]);
  return resultTables({ ...RECORDED, rounds: Object.fromEntries(rounds) });
}

function openRun(words: string[], save = (_results) => {}) {
  return new Run(new Flags(words, jobs.flags), "", { versions: { before: "1.0.0" } }, save);
}

Deno.test("the READMEs show the recorded runs", async () => {
  const checked = new Set();
  for (const file of Deno.readDirSync(new URL("../../bench/results", import.meta.url))) {
    const name = file.name.replace(".json", "");
    const results = JSON.parse(readFile(`bench/results/${file.name}`));
    const { benchmark: { pages = {} } } = await BENCHMARKS[name]();
    for (const [path, generators] of Object.entries(pages)) {
      const page = readFile(path);
      const blocks = generateBlocks(generators, results);
      assertEquals(page, replaceBlocks(page, name, blocks), `${name} in ${path}`);
      checked.add(path);
    }
  }
  assertEquals(
    checked,
    new Set([
      "README.md",
      "bench/README.md",
      "bench/FEATURES.md",
      "src/cluster/postgres/README.md",
    ]),
  );
});

Deno.test("a baseline is printed, but does not change the pages", () => {
  const { before: _, ...rounds } = RECORDED.rounds;
  const results = { ...RECORDED, rounds: { before: rounds.zs3, ...rounds } };
  const generators = sdk.pages["bench/README.md"];
  assertMatch(tablesOf({ before: [2], zs3: [1] }), /the baseline/);
  assertEquals(
    generateBlocks(generators, results),
    generators.map((generate) => generate({ ...results, rounds })),
  );
});

Deno.test("a cluster's speed and CPU time are divided by those of its baseline", () => {
  const roundsOf = (perSecond, cpuUs) => [{ list: { perSecond, cpuUs } }];
  const rounds = { "peers-before": roundsOf(200, 40), peers: roundsOf(100, 60) };
  const table = baselineTable({ ...RECORDED, rounds });
  assertMatch(table, /\| zs3, peers: speed \| zs3, peers: CPU time \|$/m);
  assertMatch(table, /^\| List .*\| 0\.50 +\| 1\.50 +\|$/m);
});

Deno.test("the README shows zs3 without syncs next to versitygw", () => {
  const rounds = sdk.flags.servers.split(",").map((server) => [server, RECORDED.rounds.zs3]);
  const [, table] = generateBlocks(sdk.pages["README.md"], {
    ...RECORDED,
    rounds: Object.fromEntries(rounds),
  });
  assertMatch(table, /^\| Operations per second +\| zs3 +\| MinIO +\| zs3, relaxed \| versitygw /);
});

Deno.test("recording leaves an adjacent table alone", () => {
  const pageWith = (table) => `${MARKER}${table}\n| legend |\n| ------ |\n`;
  const table = "| new |\n| --- |\n";
  assertEquals(replaceBlocks(pageWith("| old |\n| --- |\n"), "jobs", [table]), pageWith(table));
});

Deno.test("recording refuses a page with too few markers", () => {
  assertThrows(() => replaceBlocks(`${MARKER}old\n`, "jobs", ["a\n", "b\n"]), Error, "needs 2");
});

Deno.test("the page names every benchmark, and defines every server of the jobs", () => {
  const page = readFile("bench/README.md");
  for (const name of Object.keys(BENCHMARKS)) assert(page.includes(`\`${name}\``), name);
  for (const server of `${configurations.flags.servers},${jobs.flags.servers}`.split(",")) {
    assertMatch(page, new RegExp(`^\\| ${server} +\\|`, "im"));
  }
});

Deno.test("rounds alternate the order of the builds, and each round is saved", async () => {
  const events = [];
  const run = openRun(
    ["--rounds=3", "--before=old.js"],
    ({ rounds }) => events.push(rounds.zs3.length),
  );
  await run.rounds(run.builds, (builds) => {
    for (const { name } of builds) run.report(name, "job", { seconds: events.push(name) });
  });
  assertEquals(events, ["zs3", "before", 1, "before", "zs3", 2, "zs3", "before", 3]);
  assertMatch(
    mediansTable(run.results),
    /\| job +\| seconds \| 5 +\| 4 +\| 0\.88 \(0\.50 to 1\.25\)/,
  );
});

Deno.test("a baseline runs next to each deployment of zs3", async () => {
  const servers = await findServers(openRun(["--before=old.js", "--servers=bare,zs3,peers"]));
  assertEquals(servers.map(({ name }) => name), ["bare", "before", "zs3", "peers-before", "peers"]);
});

Deno.test("the released tasks accept their flags", async () => {
  const released = {
    bench: "--only=put --rounds 1 --seconds=1 --peers=none --zs3=a --before=b --keys=1 --no-large",
    "bench:jobs": "--only=small --servers=zs3 --rounds=1 --scale=0.1 --zs3=a --before=b",
    "bench:ready": "5",
    "bench:growth": "--slow --only=tree --scale=1 --zs3=a",
    "bench:dht": "--nodes=9 --churn=0 --lookups=1 --minutes=1 --seed=0",
  };
  const { tasks } = JSON.parse(readFile("deno.json"));
  for (const [task, line] of Object.entries(released)) {
    const [, name = "loads"] = /bench\/main\.ts ?(\w+)?/.exec(tasks[task]);
    const { benchmark } = await BENCHMARKS[name]();
    const { given } = new Flags(line.split(" "), benchmark.flags, benchmark.positional);
    assertEquals(Object.keys(given).length, line.split(" --").length, task);
  }
});

Deno.test("bad arguments are refused", POSIX_ONLY, async () => {
  const refuses = (words, message) =>
    assertRejects(() => runBenchmark("jobs", jobs, words), UsageError, message);
  await refuses(["--round=1"], "unknown argument --round=1");
  await refuses(["--record"], "needs the bundled program");
  await refuses(["--record", `--zs3=${Deno.execPath()}`], "needs a build of the current sources");
  await refuses(["--record", "--zs3=a.js", "--scale=0.1"], "cannot be combined with --scale");
  const { benchmark: slowJobs } = await BENCHMARKS["slow-jobs"]();
  const scaled = () => runBenchmark("slow-jobs", slowJobs, ["--record", "--scale=0.1"]);
  await assertRejects(scaled, UsageError, "needs the bundled program");
  assertThrows(() => openRun(["--rounds=1.5"]), UsageError, "positive integer");
  assertThrows(() => openRun(["--only=x"]).flags.select([{ name: "a" }]), UsageError, "none of: a");
});

Deno.test("ratios are taken within each round", () => {
  const tables = tablesOf({ zs3: [1, 2, 4], floor: [3, 1, 8] });
  assertMatch(tables, /\| Delete everything +\| 2\.00 \(0\.50 to 3\.00\) \|/);
});

Deno.test("the best peer is the fastest one in each job", () => {
  const tables = tablesOf({ zs3: [1], minio: [1.14], versitygw: [1.1], garage: [2] });
  assertMatch(tables, /\| MinIO +\| the best peer +\|\n/);
  assertMatch(tables, /\| Delete everything +\| 1\.14 +\| 1\.10 +\|/);
});

Deno.test("a run without all peers has no ratio to the best one", () => {
  assertNotMatch(tablesOf({ zs3: [1], minio: [2] }), /best peer/);
});

Deno.test("each configuration is compared with MinIO", () => {
  const tables = tablesOf({ node: [2], small: [4], minio: [3] });
  assertMatch(tables, /\| Speed relative to MinIO +\| node +\| small +\|\n/);
  assertMatch(tables, /\| Delete everything +\| 1\.50 +\| 0\.75 +\|/);
});

Deno.test("the main thread's CPU time is compared with and without workers", () => {
  assertMatch(
    tablesOf({ zs3: [6], four: [2] }),
    /\| Delete everything +\| 3\.0 +\| 1\.0 +\| 3\.0 +\|/,
  );
});
