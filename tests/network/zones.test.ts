// Tags: soak-only
// The loss of a zone on six real nodes. Instead, CI runs the simulator.

/**
 * Fails each of three zones in turn under load, in another way each. The other four nodes must
 * serve again without a command, and the whole history must be linearizable.
 */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { printLine } from "../../src/cli/print.ts";
import { BUCKET, createBucket, put, readText } from "../contract/object_store/support.ts";
import { emptyDatabase, openTestDatabase } from "../support/cluster/postgres.ts";
import { all, clusterTest, eventually, FAILOVER_MS_MAX, type TestCluster } from "./cluster_test.ts";
import { DatabaseForwarder } from "./database_forwarder.ts";
import { underWorkload } from "./under_workload.ts";

const ZONES = { killed: [1, 4], partitioned: [2, 5], hung: [3, 6] };
/** The consecutive answers that the clients must get from the other zones during each failure. */
const ANSWERS_MIN = 100;
const KEYS = Array.from({ length: 12 }, (_, number) => `${10 + number}`);
const SIX = { nodes: 6, isUnstarted: true };

const url = await openTestDatabase();

clusterTest("six peers survive the loss of any zone under load", SIX, async (cluster) => {
  await loseEachZone(cluster, cluster.bootstrap(1), () => cluster.whole());
});

clusterTest("six nodes on PostgreSQL survive the loss of any zone under load", {
  ...SIX,
  ignore: url === undefined,
}, async (cluster) => {
  await using database = await DatabaseForwarder.open(cluster.real, url);
  await loseEachZone(
    cluster,
    `--index=${database.url}`,
    () =>
      eventually("no copy is missing", async () => {
        const { nodes } = await cluster.status(1);
        assertEquals(nodes.map(({ missingCopies }) => missingCopies), [0, 0, 0, 0, 0, 0]);
      }),
  );
});

clusterTest("of two zones on PostgreSQL, one serves alone only if the other is down", {
  nodes: 3,
  isUnstarted: true,
  ignore: url === undefined,
}, async (cluster) => {
  const { real, network } = cluster;
  await emptyDatabase(url);
  await using database = await DatabaseForwarder.open(real, url);
  for (const [number, zone] of [[1, "a"], [2, "a"], [3, "b"]]) {
    await cluster.start(number, { flags: [`--index=${database.url}`, `--zone=${zone}`] });
  }
  const store = cluster.store(1);
  await createBucket(store, BUCKET);
  await network.isolate(real.node(3), [real.clients]);
  await store.findOutage("writes");
  await assertRejects(() => put(store, "cut", bodyOf("cut")), Error, "Only one zone");
  await eventually("health fails", () => assertRejects(() => store.findOutage("writes")));
  await network.healAll();
  await eventually("node 1 serves", () => assertServes(cluster, 1));
  await real.kill(3);
  await assertServes(cluster, 1);
});

async function loseEachZone(cluster: TestCluster, joinFlag: string, whole: () => Promise<void>) {
  const { real, network, numbers } = cluster;
  const start = (number) => cluster.start(number, { flags: [joinFlag, `--zone=z${number % 3}`] });
  for (const number of numbers) await start(number);
  await whole();
  await createBucket(cluster.store(1), BUCKET);
  for (const key of KEYS) await put(cluster.store(1), key, bodyOf(key));
  const isolate = (number) =>
    network.isolate(real.node(number), [
      real.clients,
      ...ZONES.partitioned.map((n) => real.node(n)),
    ]);
  const faults = {
    killed: [(number) => real.kill(number), start],
    partitioned: [isolate, () => network.healAll()],
    hung: [(number) => real.pause(number), (number) => real.resume(number)],
  };
  let failed = [];
  let healedMs = 0;
  const terms = {
    file: import.meta.url,
    stepsEach: 20,
    isRepeated: true,
    whole,
    // Clients keep asking a partitioned zone, which must not give them a stale answer.
    asked: () => numbers.filter((n) => !failed.includes(n) || (n === ZONES.partitioned[0])),
    wasWell: (number, sinceMs) => !failed.includes(number) && sinceMs > healedMs,
  };
  await underWorkload(cluster, terms, async (outcome) => {
    for (const [name, [fail, heal]] of Object.entries(faults)) {
      await whole();
      await eventually("any zone may fail", async () => {
        assertEquals((await cluster.status(1)).zonesSurvived, ["z0", "z1", "z2"]);
      });
      failed = ZONES[name];
      for (const number of failed) await fail(number);
      const failedMs = performance.now();
      const survivors = numbers.filter((number) => !failed.includes(number));
      await all(
        survivors.map((n) => eventually(`node ${n} serves`, () => assertServes(cluster, n))),
      );
      const tookMs = Math.round(performance.now() - failedMs);
      printLine(Deno.stdout, `${name} zone: all other nodes served after ${tookMs} ms`);
      assert(tookMs <= FAILOVER_MS_MAX, `${tookMs} ms`);
      for (const key of KEYS) {
        assertEquals(await readText(cluster.store(survivors[0]), key), bodyOf(key));
      }
      assertEquals((await cluster.status(survivors[0])).zonesSurvived, []);
      const before = { ...outcome };
      await eventually(
        "clients get answers",
        () => assert(outcome.answered >= before.answered + ANSWERS_MIN),
      );
      assertEquals([outcome.unavailable, outcome.lost], [before.unavailable, before.lost]);
      for (const number of failed) await heal(number);
      failed = [];
      healedMs = performance.now();
    }
    // The final comparison of the nodes knows only the objects of the workload.
    for (const entry of await cluster.list(1, BUCKET)) {
      await cluster.store(1).delete({ bucket: BUCKET, key: entry.split(" ")[0] });
    }
  });
}

/** Checks that the node writes and reads an object with a block, lists, and is healthy. */
async function assertServes(cluster: TestCluster, number: number): Promise<void> {
  const store = cluster.store(number);
  const key = crypto.randomUUID();
  await put(store, key, bodyOf(key));
  assertEquals(await readText(store, key), bodyOf(key));
  assert((await cluster.list(number, BUCKET)).some((entry) => entry.startsWith(key)));
  assertEquals(await store.findOutage("writes"), undefined);
}

function bodyOf(key: string): string {
  return key.padEnd(10_000);
}
