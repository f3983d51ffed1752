/**
 * Tests partitions. The minority refuses writes with the reason, the majority continues, and both
 * converge after the partition heals.
 */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { at, BUCKET, createBucket, put, readText } from "../contract/object_store/support.ts";
import { all, clusterTest, eventually, FAILOVER_MS_MAX, type TestCluster } from "./cluster_test.ts";
import { underWorkload, wait } from "./under_workload.ts";

clusterTest(
  "an isolated node refuses requests with the reason, and the majority continues",
  {},
  async (cluster) => {
    const alone = cluster.store(1);
    const other = cluster.store(2);
    await createBucket(other, BUCKET);
    await put(other, "kept", "first");
    await put(other, "deleted", "here");
    await cluster.real.isolate(1);
    const refused: readonly [string, () => Promise<unknown>][] = [
      ["PUT", () => put(alone, "new", "lost?")],
      ["overwrite", () => put(alone, "kept", "lost?")],
      ["large PUT", () => put(alone, "large", new Uint8Array(100_000))],
      ["DELETE", () => alone.delete(at("kept"))],
      ["bucket", () => createBucket(alone, "another")],
      ["GET", () => readText(alone, "kept")],
      ["list", () => cluster.list(1, BUCKET)],
      ["buckets", () => alone.listBuckets()],
    ];
    await all(refused.map(async ([what, ask]) => {
      const { code, message } = await assertRejects(ask, S3Error, undefined, what);
      assertEquals(code, "ServiceUnavailable", what);
      assertMatch(message, /\d+ of (the )?\d+ /, what);
    }));
    await eventually("health says so", async () => {
      const outage = [503, "1 of 3 nodes answers, 2 are needed\n"];
      assertEquals(await health(cluster, 1, "_zs3/health"), outage);
      assertEquals(await health(cluster, 1, "minio/health/cluster/read"), outage);
    });
    assertEquals(await health(cluster, 1, "minio/health/live"), [200, "OK\n"]);
    assertEquals(await health(cluster, 2, "_zs3/health"), [200, "OK\n"]);
    const startMs = performance.now();
    await put(other, "kept", "second");
    await other.delete(at("deleted"));
    assertEquals(await readText(cluster.store(3), "kept"), "second");
    assert(performance.now() - startMs <= FAILOVER_MS_MAX, "the others had to wait");
    const first = firstAnswer(() => readText(alone, "kept"));
    await cluster.network.healAll();
    assertEquals(await first, "second");
    await eventually("health is good again", async () => {
      assertEquals((await health(cluster, 1, "_zs3/health"))[0], 200);
    });
    await cluster.whole();
    for (const number of cluster.numbers) {
      assertEquals(await cluster.list(number, BUCKET), await cluster.list(2, BUCKET));
      assertEquals(await readText(cluster.store(number), "kept"), "second");
    }
    const keys = (await cluster.list(1, BUCKET)).map((line) => line.split(" ")[0]);
    assert(!keys.includes("deleted"), "what was deleted is back");
  },
);

clusterTest(
  "two nodes that are cut off from each other read each other's writes, and get all blocks",
  {},
  async (cluster) => {
    await createBucket(cluster.store(1), BUCKET);
    await put(cluster.store(1), "key", "before");
    await cluster.network.cut(cluster.real.node(1), cluster.real.node(2));
    for (let round = 0; round < 6; round++) {
      const [writer, reader] = round % 2 === 0 ? [1, 2] : [2, 1];
      const content = `round ${round}${round % 3 === 0 ? " large".repeat(1_000) : ""}`;
      await put(cluster.store(writer), "key", content);
      assertEquals(await readText(cluster.store(reader), "key"), content);
      await put(cluster.store(writer), `passing-${round}`, "soon gone");
      await cluster.store(writer).delete(at(`passing-${round}`));
      const keys = (await cluster.list(reader, BUCKET)).map((line) => line.split(" ")[0]);
      assertEquals(keys, ["key"]);
    }
    const brokenLinks = async () =>
      (await cluster.status(1)).problemDetails.filter(({ kind }) => kind === "link-broken");
    await eventually("the status names both directions", async () => {
      assertEquals((await brokenLinks()).length, 2);
    });
    const pushed = async () => (await cluster.status(1)).counters["blocks_pushed"];
    // A write skips node 2 while an earlier push still waits on the broken link.
    let attempt = 0;
    await eventually("a block is forwarded", async () => {
      const before = await pushed();
      await put(cluster.store(1), "large", `${attempt++}`.padEnd(1024 * 1024));
      assert(await pushed() >= before + 2);
    });
    await cluster.whole();
    await cluster.network.healAll();
    await eventually("the link is used again", async () => assertEquals(await brokenLinks(), []));
  },
);

clusterTest("client histories stay consistent under partitions", {}, async (cluster) => {
  const { network, real } = cluster;
  const terms = { file: import.meta.url, stepsEach: 120 };
  await underWorkload(cluster, terms, async () => {
    await real.isolate(3);
    await wait(2_500);
    await network.healAll();
    await wait(500);
    // Each of the two nodes still forms a quorum with the third.
    await network.cut(real.node(1), real.node(2));
    await wait(2_500);
    await network.heal(real.node(1), real.node(2));
  });
});

async function health(cluster: TestCluster, number: number, path: string) {
  const response = await fetch(`${cluster.real.url(number)}/${path}`);
  return [response.status, await response.text()];
}

/** Retries `ask` until the node can answer, and returns that first answer. */
async function firstAnswer(ask: () => Promise<string>): Promise<string> {
  let answer = "";
  await eventually("the node answers", async () => void (answer = await ask()));
  return answer;
}
