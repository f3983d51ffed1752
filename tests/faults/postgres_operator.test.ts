// Tags: soak-only
// Operators on real nodes. Instead, CI runs the simulator, cluster/postgres/marks and
// registry_transport.

/** Performs an operator's actions on real PostgreSQL nodes, while their background jobs run. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { cpSync } from "node:fs";
import { dirname } from "node:path";
import { findPostgres, LocalPostgres } from "../../scripts/local_postgres.ts";
import { blake3Hex } from "../../src/base/hashes/blake3.ts";
import { LOSS_SEARCH } from "../../src/cluster/postgres/index/state_rows.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { POSTGRES } from "../../src/server/deployments/postgres.ts";
import { lineLog } from "../../src/server/log/log.ts";
import {
  assertReadable,
  bodyOf,
  hostOf,
  insist,
  listProblems,
  openSite,
  startWriter,
  untilRepaired,
} from "../support/cluster/operated_cluster.ts";
import { readMetric } from "../support/programs/metric.ts";
import { hasPostgres, sql } from "../support/cluster/postgres.ts";
import { type Program, runProgram } from "../support/programs/program.ts";
import { until } from "../support/until.ts";
import { ADMIN, clientOf } from "../support/copies/whole_server.ts";
import { letCopiesRun } from "../support/copies/held_copies.ts";

const ignore = !hasPostgres();
const keysOf = (prefix: string) => Array.from({ length: 20 }, (_, index) => `${prefix}/${index}`);

async function openCluster(count: number, grace = "4s") {
  await using opened = new AsyncDisposableStack();
  const postgres = opened.use(await LocalPostgres.startTemporary(false));
  const site = opened.use(await openSite());
  const flags = ["--distributed", `--gc-grace=${grace}`, "--lifecycle-day=2s"];
  const start = (name: string, url = postgres.url(), more = []) =>
    site.start(name, ...flags, ...more, `--index=${url}`);
  const nodes = await Promise.all(Array.from({ length: count }, (_, index) => start(`${index}`)));
  await site.configure(nodes[0]);
  const kept = opened.move();
  return {
    ...site,
    postgres,
    nodes,
    start,
    dump: (name: string) => run("pg_dump", "-Fc", "-f", `${site.dir}/${name}`, postgres.url()),
    restore: (name: string, url = postgres.url()) =>
      run(
        "pg_restore",
        "--clean",
        "--if-exists",
        "--single-transaction",
        "-d",
        url,
        `${site.dir}/${name}`,
      ),
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}

async function run(program: string, ...args: string[]): Promise<void> {
  const folder = dirname(Deno.realPathSync(`${findPostgres()}/postgres`));
  const { success, stderr } = await new Deno.Command(`${folder}/${program}`, { args }).output();
  assert(success, new TextDecoder().decode(stderr));
}

async function putAll(node: Program, keys: readonly string[]): Promise<void> {
  for (const key of keys) await insist(node, "PUT", key, bodyOf(key));
}

function hasBlock({ dataDir }: Program, key: string): boolean {
  return [...Deno.readDirSync(`${dataDir}/.cas`)].some(({ name }) =>
    [...Deno.readDirSync(`${dataDir}/.cas/${name}`)]
      .some((file) => file.name.startsWith(blake3Hex(bodyOf(key))))
  );
}

const untilReported = (node: Program, kind: string) =>
  until(async () => (await listProblems(node)).includes(kind), kind);
/** Lets a lease, a grace period and a round of every job pass. */
const outlastJobs = () => new Promise((resolve) => setTimeout(resolve, 12_000));

Deno.test("an earlier dump deletes nothing until it is confirmed", { ignore }, async () => {
  using _copies = letCopiesRun();
  await using cluster = await openCluster(2);
  let { nodes } = cluster;
  const restart = async (dump: string) => {
    await Promise.all(nodes.map((node) => node.stop()));
    await cluster.restore(dump);
    nodes = await Promise.all(["0", "1"].map((name) => cluster.start(name)));
    for (const node of nodes) await untilReported(node, "database-rolled-back");
  };
  await putAll(nodes[0], keysOf("early"));
  await cluster.dump("early");
  await putAll(nodes[1], keysOf("late"));
  await clientOf(nodes[0].url).settle();
  await cluster.dump("late");
  const copied = await cluster.listCopied();
  assert(copied.includes("late/19"));

  await restart("early");
  assertMatch(nodes[0].stderr, /the database was rolled back.*zs3 nodes confirm/);
  await insist(nodes[0], "DELETE", "early/0");
  await putAll(nodes[0], ["abandoned"]);
  await outlastJobs();
  assertEquals(await cluster.listCopied(), copied);

  await restart("late");
  assert(hasBlock(nodes[0], "abandoned"));
  const words = ["nodes", "confirm", `--port=${new URL(nodes[0].url).port}`];
  const refusal = await runProgram(words, cluster.environment);
  assertMatch(refusal.stdout, /^confirming deletes 1 block that the database does not know/);
  assertMatch(refusal.stderr, /nothing was changed.*--lose-data/);
  assert((await listProblems(nodes[0])).includes("database-rolled-back"));
  const { stdout } = await cluster.command(nodes[0], "nodes", "confirm", "--lose-data");
  assertMatch(stdout, /accepted: the database was rolled back/);
  await until(() => !nodes.some((node) => hasBlock(node, "abandoned")), "garbage collection");
  await assertReadable(nodes[1], [...keysOf("early"), ...keysOf("late")]);
  await putAll(nodes[0], ["resumed"]);
  await until(async () => (await cluster.listCopied()).includes("resumed"), "replication");
  await until(async () => (await listProblems(nodes[1])).length === 0, "a clean status");
});

Deno.test("a dump that is restored under a running node is readable", { ignore }, async () => {
  await using cluster = await openCluster(1, "2d");
  const [node] = cluster.nodes;
  await putAll(node, ["deleted", "replaced"]);
  await clientOf(node.url).settle();
  await cluster.dump("nightly");
  await insist(node, "DELETE", "deleted");
  await insist(node, "PUT", "replaced", bodyOf("other content"));
  const isReleased = async () => !(await sql(cluster.postgres.url(), "TABLE forgotten")).length;
  await until(isReleased, "the release of the blocks");
  await cluster.restore("nightly");
  const { stdout } = await cluster.command(node, "nodes", "confirm", "--lose-data");
  assertMatch(stdout, /^confirming deletes 1 block .*\naccepted: the database was rolled back/);
  await assertReadable(node, ["deleted", "replaced"]);
  await until(async () => (await cluster.listCopied()).includes("deleted"), "the copy to follow");
  await clientOf(node.url).settle();
});

Deno.test("a clone uses neither the live nodes nor their targets", { ignore }, async () => {
  using _copies = letCopiesRun();
  await using cluster = await openCluster(2);
  const { nodes, postgres } = cluster;
  await putAll(nodes[0], keysOf("live"));
  await clientOf(nodes[0].url).settle();
  await cluster.dump("backup");
  await sql(postgres.url(), "CREATE DATABASE trial");
  await cluster.restore("backup", postgres.url("trial"));
  cpSync(nodes[0].dataDir, `${cluster.dir}/copied`, { recursive: true });
  const startTrial = (name: string) => cluster.start(name, postgres.url("trial"));
  await assertRejects(() => startTrial("copied"), Error, "delete its .node_id");
  Deno.removeSync(`${cluster.dir}/copied/.node_id`);
  const trial = [await startTrial("copied"), await startTrial("empty")];

  await assertReadable(trial[1], keysOf("live"));
  await putAll(trial[0], keysOf("trial"));
  assert(!nodes.some((node) => keysOf("trial").some((key) => hasBlock(node, key))));
  for (const key of keysOf("live")) await insist(trial[1], "DELETE", key);
  await outlastJobs();
  for (const node of trial) await untilReported(node, "cluster-unconfirmed");
  assertEquals(await cluster.listCopied(), keysOf("live").sort());
  assert(!cluster.webhook.keys.has("trial/0"));
  await assertReadable(nodes[1], keysOf("live"));
  await clientOf(nodes[0].url).settle();
  assertEquals(await listProblems(nodes[0]), []);

  await Promise.all(nodes.map((node) => node.stop()));
  await cluster.command(trial[0], "nodes", "confirm");
  const to = `--to=${cluster.target.url}/copy`;
  await clientOf(trial[0].url).replication(cluster.target, "add", "--all", to, "--take-over");
  await until(() => cluster.webhook.keys.has("trial/0"), "the confirmed clone to run its jobs");
});

Deno.test("nodes resume their copies and events after a power failure", { ignore }, async () => {
  using _copies = letCopiesRun();
  await using cluster = await openCluster(2);
  await Promise.all(cluster.nodes.map((node) => node.stop("SIGKILL")));
  const nodes = await Promise.all(["0", "1"].map((name) => cluster.start(name)));
  await putAll(nodes[0], ["later"]);
  const isSent = async () =>
    cluster.webhook.keys.has("later") && (await cluster.listCopied()).includes("later");
  await until(isSent, "the jobs of the restarted nodes");
});

Deno.test(
  "an image whose --advertise leads to its original does not start",
  { ignore },
  async () => {
    await using cluster = await openCluster(1);
    const { nodes: [original], postgres } = cluster;
    cpSync(original.dataDir, `${cluster.dir}/image`, { recursive: true });
    const flags = [`--advertise=${hostOf(original)}`];
    await assertRejects(() => cluster.start("image", postgres.url(), flags), Error, "the same id");
  },
);

Deno.test(
  "nodes are added, rolled back, replaced and removed under writes",
  { ignore },
  async () => {
    await using cluster = await openCluster(1);
    const { nodes: [first], dir, start } = cluster;
    const { must, send, settle } = clientOf(first.url);
    await cluster.command(first, "cache", "create", "cache", "--size=1M");
    await putAll(first, keysOf("temporary"));
    await using writer = startWriter(() => first);
    const [second, third, fourth] = await Promise.all(["1", "2", "3"].map((name) => start(name)));
    await untilRepaired(first, 4);

    await second.stop();
    cpSync(second.dataDir, `${dir}/snapshot`, { recursive: true });
    const resumed = await start("1");
    for (const key of keysOf("entry")) await must("PUT", `/cache/${key}`, key.padEnd(100_000));
    await resumed.stop("SIGKILL");
    const rolledBack = await start("snapshot");
    await untilRepaired(first, 4);

    await third.stop("SIGKILL");
    await cluster.command(first, "nodes", "remove", hostOf(third), "--force");
    const replacement = await start("4");
    await untilRepaired(first, 4);
    await cluster.command(first, "nodes", "remove", hostOf(fourth), "--force");
    await untilRepaired(first, 3);
    await fourth.stop();

    await writer.stop();
    await until(async () => (await send("GET", "/cache/entry/0")).status === 404, "eviction");
    await until(() => !hasBlock(first, "temporary/0"), "expiry and garbage collection");
    await until(() => writer.kept.every((key) => cluster.webhook.keys.has(key)), "all events");
    await settle();
    assertEquals(await cluster.listCopied(), writer.kept.toSorted());
    for (const node of [rolledBack, replacement]) await writer.verify(node);
    await until(async () => (await listProblems(rolledBack)).length === 0, "a clean status");
  },
);

Deno.test("a rolling restart scans no block, unless a node has lost some", { ignore }, async () => {
  await using cluster = await openCluster(3);
  const { nodes, postgres } = cluster;
  const keys = ["a", "b", "c"].flatMap(keysOf);
  const restart = async (index: number, meanwhile = () => {}) => {
    await nodes[index].stop();
    await meanwhile();
    nodes[index] = await cluster.start(`${index}`);
    await until(async () => (await listProblems(nodes[index])).length === 0, "a clean status");
  };
  const findLossSearch = () =>
    sql(postgres.url(), `SELECT xmin FROM objects WHERE bucket = ${LOSS_SEARCH}`);
  await putAll(nodes[0], keys);
  await outlastJobs();
  await until(async () => (await listProblems(nodes[0])).length === 0, "a clean status");
  const lossSearch = await findLossSearch();
  for (const index of nodes.keys()) await restart(index);
  assertEquals([await findLossSearch(), lossSearch.length], [lossSearch, 1]);
  for (const { url } of nodes) {
    const { text } = await clientOf(url).must("GET", "/_zs3/metrics");
    assertEquals(/"blocks_visited"} (\d+)/.exec(text)?.[1] ?? "0", "0");
  }

  await restart(1, () => putAll(nodes[0], ["missed"]));
  await until(() => hasBlock(nodes[1], "missed"), "the copy that the node has missed");
  await restart(2, () => Deno.removeSync(`${nodes[2].dataDir}/.cas`, { recursive: true }));
  await until(() => keys.every((key) => hasBlock(nodes[2], key)), "the repair");
  await until(
    async () => (await findLossSearch())[0].xmin !== lossSearch[0].xmin,
    "another search",
  );
  const visited = 'zs3_cluster_events_total{event="blocks_visited"}';
  assert(await readMetric(nodes[0], visited, ADMIN) > 0);
});

Deno.test(
  "nodes take an imported server's target only after the last pass",
  { ignore },
  async () => {
    await using postgres = await LocalPostgres.startTemporary(false);
    await using site = await openSite();
    const flags = ["--distributed", `--index=${postgres.url()}`];
    const server = await site.start("server");
    const node = await site.start("node", ...flags);
    const runImport = async (...more: string[]) => {
      const words = ["import", `--from=${server.dataDir}`, ...flags, ...more];
      const { code, stdout, stderr } = await runProgram(words, site.environment);
      assertEquals(code, 0, stdout + stderr);
    };
    await site.configure(server);
    await putAll(server, ["early", "deleted"]);
    await clientOf(server.url).settle();
    await runImport();
    await untilReported(node, "import-unfinished");
    await insist(server, "DELETE", "deleted");
    await putAll(server, ["late"]);
    await outlastJobs();
    await clientOf(server.url).settle();
    assertEquals(await site.listCopied(), ["early", "late"]);

    await server.stop();
    await runImport("--delete");
    await putAll(node, ["moved"]);
    await clientOf(node.url).settle();
    assertEquals(await site.listCopied(), ["early", "late", "moved"]);
    await assertReadable(node, ["early", "late"]);
    assertEquals((await insist(node, "GET", "deleted")).status, 404);
  },
);

Deno.test(
  "an import does not finish after a failover has lost its writes",
  { ignore },
  async () => {
    await using primary = await LocalPostgres.startTemporary(false);
    await using standby = await primary.startStandby();
    await using site = await openSite();
    const both = primary.url().replace(/\/postgres$/, `,127.0.0.1:${standby.port}$&`);
    const flags = ["--distributed", `--index=${both}`];
    await site.start("node", ...flags);
    const open = () =>
      POSTGRES.openOffline(parseConfig(flags, site.environment), lineLog("off", () => {}));
    await using first = await open();
    await first.imports.add("zs3 import");
    const [{ lsn }] = await sql(primary.url(), "SELECT pg_current_wal_lsn() AS lsn");
    const replayed = `SELECT 1 WHERE pg_last_wal_replay_lsn() >= '${lsn}'`;
    await until(async () => (await sql(standby.url(), replayed)).length > 0, "the standby");
    await sql(standby.url(), "SELECT pg_promote()");
    await first.store.createBucket("lost", { owner: undefined, acl: "private" });
    await primary.stop("immediate");
    await until(() => first.imports.list().catch(() => false), "the new primary");
    await assertRejects(() => first.imports.remove("zs3 import"), Error, "run the command again");

    const fresh = "SELECT 1 FROM nodes WHERE seen > extract(epoch FROM now()) * 1000 - 5000";
    await until(async () => (await sql(standby.url(), fresh)).length > 0, "a heartbeat");
    await using second = await open();
    assertEquals(await second.store.listBuckets(), []);
    assertEquals(await second.imports.list(), ["zs3 import"]);
    await second.imports.remove("zs3 import");
    assertEquals(await second.imports.list(), []);
  },
);
