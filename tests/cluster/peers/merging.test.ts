/** Tests the meeting of clusters that were founded separately. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { contactOf } from "./bench.ts";
import { NodeBench } from "./node_bench.ts";

const bucket = "bucket";
const bootstrapOf = (...indexes) => ({ bootstrap: indexes.map((one) => contactOf(one).address) });
const countMembers = ({ nodes }) => nodes.map((node) => node.members().length);

/** Starts a cluster of each size. The nodes are numbered across all of them. */
async function openClusters(...sizes: number[]): Promise<NodeBench> {
  const bench = new NodeBench({ tombstoneAgeMs: 20_000 });
  for (const size of sizes) {
    const first = bench.nodes.length;
    await bench.start(first, bootstrapOf());
    while (bench.nodes.length < first + size) {
      await bench.start(bench.nodes.length, bootstrapOf(first));
    }
  }
  await bench.ready();
  return bench;
}

async function fill(bench: NodeBench, ...indexes: number[]): Promise<void> {
  for (const index of indexes) {
    await bench.createBucket(index);
    await bench.put(index, "key", `from ${index}`);
    await bench.sleep(10);
  }
}

for (const [first, second] of [[1, 1], [3, 2]]) {
  Deno.test(`clusters of ${first} and ${second} with objects in one bucket stay apart`, async () => {
    await using bench = await openClusters(first, second);
    await fill(bench, 0, first);
    const before = countMembers(bench);
    bench.node(first).discovered(contactOf(0).address);
    await bench.sleep(60_000);
    assertEquals(countMembers(bench), before);
    for (const index of [0, first]) {
      assertEquals(await bench.get(index, "key"), `from ${index}`);
      assertMatch(bench.node(index).conflict.message, /both use the bucket bucket/);
    }
  });
}

Deno.test("the deletions of another cluster remove nothing, and delay the merge", async () => {
  await using bench = await openClusters(1, 1);
  await fill(bench, 0, 1);
  const { store } = bench.node(1);
  await bench.drive(store.delete({ bucket, key: "key" }));
  await bench.drive(store.deleteBucket(bucket));
  bench.node(0).discovered(contactOf(1).address);
  await bench.sleep(10_000);
  assertEquals(countMembers(bench), [1, 1]);
  await bench.sleep(30_000);
  assertEquals(await bench.get(1, "key"), "from 0");
  assertEquals(bench.node(0).conflict, undefined);
});

for (const caller of [0, 2]) {
  Deno.test(`an unused bucket replaces no settings if node ${caller} calls first`, async () => {
    await using bench = await openClusters(2, 2);
    await fill(bench, 0);
    await bench.drive(bench.node(0).store.updateBucket(bucket, { versioning: "Enabled" }));
    await bench.sleep(10);
    await bench.createBucket(2);
    bench.node(caller).discovered(contactOf(2 - caller).address);
    await bench.sleep(15_000);
    assertEquals(await bench.get(3, "key"), "from 0");
    assertEquals((await bench.drive(bench.node(3).store.findBucket(bucket))).versioning, "Enabled");
  });
}

Deno.test("an empty node does not connect two such clusters", async () => {
  await using bench = await openClusters(1, 1);
  await fill(bench, 0, 1);
  await bench.start(2, bootstrapOf(0, 1));
  await bench.sleep(60_000);
  assertEquals(countMembers(bench), [2, 1, 2]);
  for (const index of [0, 1]) assertEquals(await bench.get(index, "key"), `from ${index}`);
  assert(bench.node(2).conflict);
});

Deno.test("a new node waits for the end of a conflict, and then joins", async () => {
  await using bench = await openClusters(1, 1);
  await fill(bench, 0, 1);
  bench.node(1).discovered(contactOf(0).address);
  await bench.sleep(1_000);
  await bench.start(2, bootstrapOf(0));
  await bench.sleep(10_000);
  assertMatch(bench.node(2).obstacle, /separate clusters/);
  await bench.replace(1);
  await bench.sleep(15_000);
  for (const index of [2, 3]) assertEquals(await bench.get(index, "key"), "from 0");
});

/** Makes the cluster of the first node evict the other nodes before it has pulled from them. */
async function interruptMerge(bench: NodeBench, others: number[], meet: () => unknown) {
  let isPulling = false;
  let isCut = false;
  let isHealed = false;
  bench.gate = (from, to, { kind }) => {
    // The evicted nodes must reconcile with the other cluster, and not with each other.
    if (others.includes(to) && kind === "record.digest") throw new PeerError("timeout", "lost");
    if (isHealed || others.includes(from) === others.includes(to)) return;
    const isPull = others.includes(to) && kind === "record.changes";
    isPulling ||= isPull;
    if (isPull || isCut) return new Promise(() => {});
  };
  await meet();
  await bench.loop.runUntil(() => isPulling, bench.loop.nowMs + 60_000);
  isCut = true;
  await bench.sleep(60_000);
  isHealed = true;
  await bench.sleep(90_000);
}

Deno.test("a lone node with a new id keeps its objects if it is evicted before a pull", async () => {
  await using bench = await openClusters(2, 1);
  await fill(bench, 2);
  await bench.sleep(30_000);
  bench.contents[3] = bench.content(2).snapshot();
  await interruptMerge(bench, [3], () => bench.start(3, bootstrapOf(0)));
  assertEquals(await bench.get(0, "key"), "from 2");
});

Deno.test("a cluster keeps its objects if another evicts it before a pull", async () => {
  await using bench = await openClusters(3);
  for (const index of [3, 4]) {
    await bench.start(index, { ...bootstrapOf(3), goneAfterMs: 900_000 });
  }
  await bench.ready();
  await fill(bench, 4);
  await bench.sleep(30_000);
  const meet = () => bench.node(3).discovered(contactOf(0).address);
  await interruptMerge(bench, [3, 4], meet);
  assertEquals(await bench.get(0, "key"), "from 4");
});

Deno.test("a lone node with a new id joins a cluster that has not used its bucket", async () => {
  await using bench = await openClusters(2, 1);
  await fill(bench, 2);
  await bench.drive(bench.node(2).store.updateBucket(bucket, { versioning: "Enabled" }));
  await bench.sleep(10);
  await bench.createBucket(0);
  bench.contents[3] = bench.content(2).snapshot();
  await bench.start(3, bootstrapOf(0));
  await bench.sleep(15_000);
  assertEquals(bench.node(3).obstacle, undefined);
  assertEquals(await bench.get(1, "key"), "from 2");
  assertEquals((await bench.drive(bench.node(1).store.findBucket(bucket))).versioning, "Enabled");
});

Deno.test("an empty node connects two clusters if only one has used the bucket", async () => {
  await using bench = await openClusters(1, 1);
  await fill(bench, 0);
  await bench.createBucket(1);
  await bench.start(2, bootstrapOf(0, 1));
  await bench.sleep(15_000);
  assertEquals(countMembers(bench), [3, 3, 3]);
  for (const node of bench.nodes) assertEquals(node.conflict, undefined);
});

Deno.test("a conflict with a member's replacement outlasts the member's eviction", async () => {
  await using bench = await openClusters(3);
  await fill(bench, 1);
  await bench.drive((await bench.replace(0, bootstrapOf())).ready);
  await fill(bench, 3);
  await bench.sleep(90_000);
  for (const index of [1, 3]) assert(bench.node(index).conflict);
  await bench.drive(bench.node(3)[Symbol.asyncDispose]());
  const self = { id: contactOf(4).id, address: contactOf(0).address };
  await bench.start(4, { self, ...bootstrapOf(1) });
  await bench.sleep(15_000);
  assertEquals(await bench.get(4, "key"), "from 1");
  assertEquals(bench.node(1).conflict, undefined);
});
