/**
 * Implements `deno task bench:jobs`, which times whole jobs of s5cmd against zs3 and other servers.
 * README.md in this directory describes the flags and the method.
 */

import { parseArgs } from "@std/cli/parse-args";
import { printLine, printOut } from "../src/cli/print.ts";
import { UsageError } from "../src/server/config/usage_error.ts";
import { selectJobs, writeFiles } from "./jobs/jobs.ts";
import { runRound, type Sample, type Workload } from "./jobs/run_jobs.ts";
import { DEFAULT_SERVER_NAMES, findServers } from "./jobs/servers.ts";
import {
  type JobsRecord,
  memoryTable,
  RECORDED_TABLES,
  replaceTables,
  resultTables,
} from "./jobs/tables.ts";
import { describeMachine } from "./speed/machine.ts";
import { parseCount, parseOnly, ROOT, SOURCE_COMMAND, toWords } from "./speed/options.ts";
import { findProgram, type Peer } from "./speed/peers.ts";

async function main(words: string[]): Promise<void> {
  const given = parseArgs(words, {
    string: ["only", "servers", "rounds", "scale", "zs3", "before"],
    boolean: ["record"],
    unknown: (word: string) => {
      throw new UsageError(`unknown argument ${word}: see bench/README.md`);
    },
  });
  if (given.record && (given.only ?? given.servers ?? given.scale ?? given.before) !== undefined) {
    throw new UsageError("--record can be combined only with --rounds and --zs3");
  }
  if (given.record && given.zs3 === undefined) {
    throw new UsageError("--record needs --zs3 with the bundled program: see bench/README.md");
  }
  const jobs = selectJobs(parseOnly(given.only ?? ""));
  if (jobs.length === 0) throw new UsageError("--only matches no job: see bench/jobs/jobs.ts");
  const scale = Number(given.scale ?? 1);
  if (!(scale > 0)) throw new UsageError(`--scale must be a positive number, not ${given.scale}`);
  const roundCount = parseCount("rounds", given.rounds ?? "3");
  const path = await findProgram("s5cmd");
  if (path === undefined) throw new UsageError("s5cmd is not installed: see bench/README.md");
  const servers = await findServers(
    given.servers?.split(",") ?? DEFAULT_SERVER_NAMES,
    toWords(given.zs3 ?? SOURCE_COMMAND),
    given.before === undefined ? undefined : toWords(given.before),
  );

  await using stack = new AsyncDisposableStack();
  const dir = await Deno.makeTempDir({ prefix: "zs3-bench-" });
  stack.defer(() => Deno.remove(dir, { recursive: true }));
  for (const files of new Set(jobs.map(({ files }) => files))) await writeFiles(dir, files, scale);
  const workload = { jobs, scale, s5cmd: { path, version: "" }, dir };
  const machine = await describeMachine(dir);
  const run = { machine, rounds: await runRounds(servers, workload, roundCount) };
  printOut(`Seconds, and the server's CPU seconds:\n\n${resultTables(run)}\n${memoryTable(run)}`);
  if (given.record) await record(run);
}

async function runRounds(
  servers: readonly Peer[],
  workload: Workload,
  count: number,
): Promise<JobsRecord["rounds"]> {
  const rounds: Record<string, Record<string, Sample>[]> = {};
  for (let round = 1; round <= count; round++) {
    // A server inherits the state of the disk and the memory from the previous one.
    const samples = await runRound(round % 2 === 1 ? servers : servers.toReversed(), workload);
    for (const [server, byJob] of Object.entries(samples)) {
      (rounds[server] ??= []).push(byJob);
      const seconds = Object.values(byJob).map(({ seconds }) => seconds.toFixed(2));
      printLine(Deno.stderr, `round ${round}, ${server}: ${seconds.join(" ")}`);
    }
  }
  return rounds;
}

async function record(run: JobsRecord): Promise<void> {
  const json = JSON.stringify(
    run,
    (_key, value) => typeof value === "number" ? Number(value.toPrecision(4)) : value,
    2,
  );
  await Deno.writeTextFile(`${ROOT}bench/results/jobs.json`, `${json}\n`);
  for (const [path, tablesOf] of Object.entries(RECORDED_TABLES)) {
    const page = await Deno.readTextFile(ROOT + path);
    await Deno.writeTextFile(ROOT + path, replaceTables(page, tablesOf(JSON.parse(json))));
  }
}

try {
  await main(Deno.args);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  printLine(Deno.stderr, error.message);
  Deno.exitCode = 1;
}
