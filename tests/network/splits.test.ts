// Tags: soak

/**
 * Runs the sequences that could split a cluster or stop its intact majority. CI runs two of them,
 * and all in the simulator (sim/starts).
 */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { cpSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { at, BUCKET, createBucket, put, readText } from "../contract/object_store/support.ts";
import { skipUnlessRequired } from "../support/clients/tools.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { until } from "../support/until.ts";
import { all, clusterTest, eventually, type TestCluster } from "./cluster_test.ts";
import { findClockObstacle } from "./host_program.ts";

const README = { flags: ["--discovery=lan", "--expect-nodes=3"] };
const WAITING = /^zs3 is waiting for 2 more nodes, because --expect-nodes is 3/m;
const SOAK = { isUnstarted: true, ignore: !IS_EXHAUSTIVE };
const DAY_MS = 86_400_000;

const startAll = (cluster, numbers, options) =>
  all(numbers.map((number) => cluster.start(number, options)));

async function healthOf(cluster: TestCluster, number: number): Promise<number> {
  return (await fetch(`${cluster.real.url(number)}/_zs3/health`, { method: "HEAD" })).status;
}

async function fill(cluster: TestCluster, number = 1): Promise<void> {
  await createBucket(cluster.store(number), BUCKET);
  await put(cluster.store(number), "old", "old");
}

async function assertServes(cluster: TestCluster, numbers: number[]): Promise<void> {
  for (const number of numbers) {
    await eventually(`node ${number} is healthy`, async () => {
      assertEquals(await healthOf(cluster, number), 200);
    });
    await put(cluster.store(number), `through ${number}`, "new");
    assertEquals(await readText(cluster.store(number), "old"), "old");
  }
}

const clockObstacle = IS_EXHAUSTIVE ? findClockObstacle() : undefined;
if (clockObstacle !== undefined) skipUnlessRequired(`no wrong clocks: ${clockObstacle}`);

clusterTest(
  "clones of a blank node form one cluster, which a new disk waits for after a power cut",
  { isUnstarted: true },
  async (cluster) => {
    const { real } = cluster;
    await cluster.start(1, { flags: ["--buckets=declared"] });
    await real.shutDown(1);
    for (const to of [2, 3]) cpSync(real.dataDir(1), real.dataDir(to), { recursive: true });
    await startAll(cluster, [1, 2, 3], README);
    await fill(cluster);
    await cluster.whole();
    assertNotMatch(real.logs(), /may be a copy/);

    for (const number of [1, 2, 3]) await real.kill(number);
    await Deno.remove(real.dataDir(1), { recursive: true });
    await cluster.start(1, { ...README, readyLine: WAITING });
    assertEquals(await healthOf(cluster, 1), 503);
    await startAll(cluster, [2, 3], README);
    await cluster.whole();
    await assertServes(cluster, [1, 2, 3]);
  },
);

clusterTest(
  "a name in --bootstrap stands for all of its addresses",
  { isUnstarted: true },
  async (cluster) => {
    const { real } = cluster;
    await all(cluster.numbers.map(async (number) => {
      // Resolvers prefer the local address, so each node reaches itself under the name.
      const hosts = `${real.dataDir(number)}.hosts`;
      const nodes = [real.node(number), ...real.nodes];
      await Deno.writeTextFile(hosts, nodes.map(({ address }) => `${address} nodes\n`).join(""));
      const script = 'mount --bind "$0" /etc/hosts && exec "$@"';
      await cluster.start(number, {
        launcher: ["unshare", "--mount", "sh", "-c", script, hosts],
        environment: { RESOLV_MULTI: "on" },
        flags: ["--bootstrap=nodes:9000"],
      });
      assertEquals((await cluster.page(number, "peers")).length, 3);
    }));
    await fill(cluster);
    await assertServes(cluster, [1, 2, 3]);
  },
);

clusterTest("the expected nodes wait for one that stalls", SOAK, async (cluster) => {
  await cluster.start(1, { ...README, readyLine: WAITING });
  cluster.real.pause(1);
  await startAll(cluster, [2, 3], { ...README, readyLine: /^zs3 is waiting for 1 more node/m });
  cluster.real.resume(1);
  await cluster.whole();
  await fill(cluster);
  await assertServes(cluster, [1, 2, 3]);
});

clusterTest("nodes without multicast say how to connect them", SOAK, async (cluster) => {
  const flags = ["--expect-nodes=3"];
  for (const { stdout } of await startAll(cluster, [1, 2, 3], { flags, readyLine: WAITING })) {
    assertMatch(stdout, /give each node the addresses of all in --bootstrap/);
  }
  for (const number of [1, 2, 3]) await cluster.real.shutDown(number);
  await startAll(cluster, [1, 2, 3], { flags: [...flags, cluster.bootstrap(1, 2, 3)] });
  await cluster.whole();
});

clusterTest("a lone node that meets a cluster on the LAN stops serving", SOAK, async (cluster) => {
  const lan = { flags: ["--discovery=lan"] };
  await startAll(cluster, [1, 2, 3], README);
  await fill(cluster);
  for (const number of [1, 2, 3]) await cluster.real.kill(number);
  await Deno.remove(cluster.real.dataDir(1), { recursive: true });
  const lone = await cluster.start(1, lan);
  await fill(cluster);
  const notice = "has found no other node on the LAN, and serves alone";
  await until(() => lone.stderr.includes(notice), () => `the notice in ${lone.stderr}`);
  await startAll(cluster, [2, 3], lan);
  await eventually("the node halts", async () => assertEquals(await healthOf(cluster, 1), 503));
  await assertServes(cluster, [2, 3]);
});

clusterTest(
  "a node that was off for longer than --gone-after completes a majority",
  { ignore: !IS_EXHAUSTIVE, flags: ["--gone-after=1s"] },
  async (cluster) => {
    await fill(cluster);
    await cluster.whole();
    await cluster.real.kill(3);
    await eventually("the node is long overdue", async () => {
      const { problems } = await cluster.status(1);
      assertMatch(problems.join(), /unreachable for [1-5]\d ?s.*, and stays a member/);
    });
    await cluster.real.kill(2);
    await cluster.start(3);
    await assertServes(cluster, [1, 3]);
  },
);

clusterTest("a waiting replacement may stop", { ...SOAK, nodes: 4 }, async (cluster) => {
  const flags = [cluster.bootstrap(1, 2, 3)];
  await startAll(cluster, [1, 2, 3], { flags });
  await fill(cluster);
  await cluster.whole();
  await cluster.real.kill(3);
  await cluster.start(4, { flags, readyLine: /will join it when .* is reachable again/ });
  await cluster.real.kill(4);
  await assertServes(cluster, [1, 2]);
  assertNotMatch((await cluster.status(1)).problems.join(), /restore/);
});

clusterTest(
  "an evicted node whose clock stood still revives no deleted object",
  { ignore: !IS_EXHAUSTIVE || clockObstacle !== undefined, nodes: 4, flags: ["--gone-after=3s"] },
  async (cluster) => {
    const { real } = cluster;
    const hasRecord = (number) => {
      using database = new DatabaseSync(`${real.dataDir(number)}/.index/cluster.db`, {
        readOnly: true,
      });
      return database.prepare("SELECT 1 FROM records WHERE instr(name, 'old')").get() !==
        undefined;
    };
    await fill(cluster, 4);
    await cluster.whole();
    await real.kill(4);
    await cluster.whole([1, 2, 3]);
    await cluster.store(1).delete(at("old"));
    await cluster.whole([1, 2, 3]);
    for (const number of [1, 2, 3]) await real.shutDown(number);
    // A node purges once an hour, so its first round must come after the others have pulled.
    const flags = ["--gossip-interval-ms=10000", "--gone-after=1h"];
    await startAll(cluster, [1, 2, 3], { flags, clockOffsetMs: 3 * DAY_MS });
    await eventually("the tombstones are purged", () => {
      assertEquals([1, 2, 3, 4].map(hasRecord), [false, false, false, true]);
    });
    await cluster.start(4);
    assertEquals([1, 2, 3, 4].map(hasRecord), [false, false, false, false]);
  },
);
