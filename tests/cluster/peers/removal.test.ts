// Tags: slow

/** Tests that peers leave their cluster without taking data with them. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { STAGE } from "../../../src/cluster/peers/membership/stages.ts";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { contactOf, keyOf } from "./bench.ts";
import { NodeBench } from "./node_bench.ts";

const DEFAULTS = {
  goneAfterMs: 900_000,
  gossipIntervalMs: 30_000,
  describeStorage: () => ({ zone: "", totalBytes: 1e12 }),
};
const ONE_REPLICA = { ...DEFAULTS, terms: { replicas: 1, writeQuorum: 1, readQuorum: 1 } };
const KEYS = Array.from({ length: 20 }, (_, number) => `key-${number}`);

const textOf = (key) => key.padEnd(5000);
const stageOf = (node, index) => node.members().find(({ member }) => member === keyOf(index)).stage;
const stop = (bench, index) => bench.drive(bench.node(index)[Symbol.asyncDispose]());
const remove = (bench, asked, index, flags = {}) =>
  bench.drive(bench.node(asked).remove({ name: contactOf(index).address, ...flags }));

async function openWithObjects(nodes, options) {
  const bench = await NodeBench.open(nodes, options);
  await bench.createBucket(0);
  for (const key of KEYS) await bench.put(0, key, textOf(key));
  return bench;
}

async function assertReadable(bench, index) {
  for (const key of KEYS) assertEquals(await bench.get(index, key), textOf(key));
}

async function untilRemoved(bench, ...indexes) {
  const isComplete = () => indexes.every((index) => bench.node(index).removal?.isComplete);
  await bench.loop.runUntil(isComplete, 120_000);
  assert(isComplete(), JSON.stringify(indexes.map((index) => bench.node(index).removal)));
}

/** Lets clients read blocks through any node, but keeps the given nodes from storing one. */
function blockRepair(bench, indexes) {
  const refuse = () => Promise.reject(new PeerError("failed", "the link is slow"));
  const writes = indexes.map((index) => bench.content(index).blocks.write);
  for (const index of indexes) bench.content(index).blocks.write = refuse;
  return () => indexes.forEach((index, at) => bench.content(index).blocks.write = writes[at]);
}

/**
 * Hides all blocks, as a `DiskSet` does with those of a failed disk. Returns the reverse action.
 */
function unmount(blocks) {
  const hidden = {
    list: () => [],
    has: () => false,
    hasFile: () => false,
    read: () => Promise.resolve(undefined),
    listUnreadableDisks: () => ["/mnt/disk"],
  };
  Object.assign(blocks, hidden);
  return () => {
    for (const method of Object.keys(hidden)) delete blocks[method];
    blocks.generation++;
  };
}

Deno.test("removal: a busy node that misses one call is not taken for a stopped one", async () => {
  await using bench = await openWithObjects(3, DEFAULTS);
  const node = bench.node(2);
  const { handle } = node;
  node.handle = async (from, message) => {
    if (message.kind === "node.report") {
      node.handle = handle;
      await bench.loop.sleep(3_000);
    }
    return await handle.call(node, from, message);
  };
  await assertRejects(() => remove(bench, 0, 2), Error, "2 running nodes would remain");
  assertEquals(node.handle, handle);
});

Deno.test("removal: three nodes serve until three new ones have all the data", async () => {
  await using bench = await openWithObjects(3, DEFAULTS);
  for (const index of [3, 4, 5]) await bench.start(index);
  const resume = blockRepair(bench, [3, 4, 5]);
  await bench.ready();
  for (const index of [0, 1, 2]) assert((await remove(bench, 0, index)).isRunning);
  await bench.sleep(60_000);
  for (const index of [0, 1, 2]) {
    assertEquals(bench.node(index).removal.blocksLeft, KEYS.length);
    await assertReadable(bench, index + 3);
    await assertReadable(bench, index);
  }
  resume();
  await untilRemoved(bench, 0, 1, 2);
  for (const index of [0, 1, 2]) await stop(bench, index);
  await bench.sleep(1_000);
  for (const index of [3, 4, 5]) assertEquals(bench.content(index).blocks.stats().blocks, 20);
  bench.isolate(3);
  await assertReadable(bench, 4);
});

Deno.test("removal: a draining node passes on the blocks of writers that do not know", async () => {
  await using bench = await openWithObjects(4, ONE_REPLICA);
  bench.gate = (from, to, { kind }) => {
    if (kind === "cluster.view" && [from, to].includes(3)) throw new PeerError("failed", "lost");
  };
  await remove(bench, 0, 2);
  await bench.sleep(20_000);
  assertEquals(bench.node(2).removal.blocksLeft, 0);
  assertEquals(stageOf(bench.node(0), 2), STAGE.settled, "one member has another placement");
  const before = bench.node(2).status().counters.blocks_stored;
  for (const key of KEYS) await bench.put(3, key, key.padStart(5000));
  assert(bench.node(2).status().counters.blocks_stored > before);
  await stop(bench, 2);
  for (const key of KEYS) assertEquals(await bench.get(0, key), key.padStart(5000));
});

Deno.test("removal: an upload that outlasts the node keeps its blocks", async () => {
  await using bench = await openWithObjects(3, ONE_REPLICA);
  const resumed = Promise.withResolvers();
  // The blocks are stored, but no record refers to them yet.
  const { index } = bench.node(0).store;
  const change = index.change.bind(index);
  index.change = (...call) => resumed.promise.then(() => change(...call));
  const puts = KEYS.map((key) =>
    bench.putting(0, key, new TextEncoder().encode(key.padStart(5000)))
  );
  await bench.sleep(1_000);
  await remove(bench, 0, 2);
  await untilRemoved(bench, 2);
  await stop(bench, 2);
  resumed.resolve();
  await bench.drive(Promise.all(puts));
  for (const key of KEYS) assertEquals(await bench.get(1, key), key.padStart(5000));
});

Deno.test("removal: a node fails its health check long before it stops serving", async () => {
  await using bench = await openWithObjects(4, DEFAULTS);
  assertEquals(bench.node(3).answerProbe(), false);
  await remove(bench, 0, 3);
  assertEquals(bench.node(3).answerProbe(), true);
  await bench.sleep(19_000);
  assertEquals(bench.node(3).removal.blocksLeft, 0);
  await assertReadable(bench, 3);
  await untilRemoved(bench, 3);
});

Deno.test("removal: last copies need a flag, and are handed over at the next start", async () => {
  await using bench = await openWithObjects(3, ONE_REPLICA);
  const { blocks } = bench.content(2).blocks.stats();
  await stop(bench, 2);
  await assertRejects(
    () => remove(bench, 0, 2, { isForced: true }),
    Error,
    `No running node has ${blocks} of the cluster's 20 blocks, so ${blocks} objects cannot be read`,
  );
  assertEquals(stageOf(bench.node(0), 2), STAGE.settled);
  const { isRunning, warning } = await remove(bench, 0, 2, { mayLoseData: true });
  assertEquals(isRunning, false);
  assertMatch(warning, /If it starts again, it hands that data over/);
  await bench.sleep(5_000);

  const resume = blockRepair(bench, [0, 1]);
  await bench.start(2);
  await bench.sleep(10_000);
  assertMatch(bench.node(2).obstacle, RegExp(`${blocks} blocks left .* keep its data`));
  await assertReadable(bench, 1);
  resume();
  await untilRemoved(bench, 2);
  assertEquals(bench.node(0).members().filter(({ stage }) => stage < STAGE.gone).length, 2);
  await stop(bench, 2);
  await assertReadable(bench, 0);
});

for (const isRunning of [true, false]) {
  const state = isRunning ? "running" : "stopped";
  Deno.test(`removal: a ${state} node waits for a disk that is not mounted`, async () => {
    await using bench = await openWithObjects(3, ONE_REPLICA);
    const mount = unmount(bench.content(2).blocks);
    if (!isRunning) await stop(bench, 2);
    await remove(bench, 0, 2, { mayLoseData: true });
    if (!isRunning) await bench.start(2);
    await bench.sleep(30_000);
    const { isComplete, waitsFor } = bench.node(2).removal;
    assertEquals(isComplete, false);
    assertMatch(waitsFor.join(), /^the disk \/mnt\/disk, .*mount it again/);
    mount();
    await untilRemoved(bench, 2);
    await stop(bench, 2);
    await assertReadable(bench, 0);
  });
}

Deno.test("removal: a node with a lost disk is removed once it has been stopped", async () => {
  await using bench = await openWithObjects(4, DEFAULTS);
  unmount(bench.content(3).blocks);
  await remove(bench, 0, 3);
  await bench.sleep(30_000);
  assertMatch(bench.node(3).removal.waitsFor.join(), /stop the node and repeat zs3 nodes remove/);
  await stop(bench, 3);
  const { isRunning, warning } = await remove(bench, 0, 3);
  assertEquals([isRunning, warning], [false, undefined]);
  await assertReadable(bench, 0);
});

Deno.test("removal: only a node that has joined may ignore an unknown address", async () => {
  await using bench = await openWithObjects(3, DEFAULTS);
  await assertRejects(() => remove(bench, 0, 9), Error, "No node has this address");
  assertEquals(await remove(bench, 0, 9, { ignoresUnknown: true }), undefined);
  await bench.start(3, { bootstrap: [contactOf(8).address], expectNodes: 3 });
  await assertRejects(() => remove(bench, 3, 2, { ignoresUnknown: true }), Error, "not joined");
  assert((await remove(bench, 0, 2, { ignoresUnknown: true, isForced: true })).isRunning);
});

Deno.test("removal: a node that 0.8.0 has cut off hands over its last copies", async () => {
  await using bench = await openWithObjects(3, { ...ONE_REPLICA, goneAfterMs: 1_000 });
  await stop(bench, 2);
  await bench.drive(bench.content(2).records.setValue("cluster.retired", true));
  await bench.sleep(200_000);
  assertEquals(stageOf(bench.node(0), 2), STAGE.gone);
  await bench.start(2);
  await untilRemoved(bench, 2);
  await stop(bench, 2);
  await assertReadable(bench, 0);
});

Deno.test("removal: is refused without a majority, so a returning node completes one", async () => {
  await using bench = await openWithObjects(3, DEFAULTS);
  for (const index of [1, 2]) await stop(bench, index);
  const flags = { isForced: true, mayLoseData: true };
  await assertRejects(() => remove(bench, 0, 1, flags), Error, "only 1 of 3 nodes");
  await bench.start(1);
  await bench.sleep(5_000);
  for (const index of [0, 1]) await assertReadable(bench, index);
});

Deno.test("removal: a joining node advises no removal that needs a missing majority", async () => {
  await using bench = await openWithObjects(3, DEFAULTS);
  for (const index of [1, 2]) await stop(bench, index);
  await bench.sleep(10_000);
  const node = await bench.start(3);
  await bench.sleep(10_000);
  assertMatch(node.obstacle, /a majority of it is unreachable\. Start /);
});

Deno.test("removal: an evicted node is reported until it returns or is removed", async () => {
  const notices = [];
  await using bench = await NodeBench.open(4, { onNotice: (text) => notices.push(text) });
  await bench.createBucket(0);
  const evict = async () => {
    await stop(bench, 3);
    await bench.sleep(60_000);
    for (const index of [0, 1, 2]) {
      assertEquals(bench.node(index).listFailed(), [contactOf(3).address]);
    }
  };
  await evict();
  assertEquals(notices.filter((text) => text.includes("was evicted")).length, 3);
  await bench.start(3);
  await bench.ready();
  assertEquals(bench.node(0).listFailed(), []);

  await evict();
  await remove(bench, 0, 3);
  await bench.start(3);
  await untilRemoved(bench, 3);
  await bench.sleep(30_000);
  for (const index of [0, 1, 2]) {
    assertEquals(bench.node(index).listFailed(), []);
    assertEquals(bench.node(index).members().filter(({ stage }) => stage < STAGE.gone).length, 3);
  }
});

Deno.test("removal: fewer nodes than replicas need --force, and two must remain", async () => {
  await using bench = await openWithObjects(3, DEFAULTS);
  await assertRejects(() => remove(bench, 0, 2), Error, "2 running nodes would remain");
  await remove(bench, 2, 2, { isForced: true });
  await assertRejects(() => remove(bench, 0, 1, { isForced: true }), Error, "the cluster needs 2");
  await untilRemoved(bench, 2);
  await assertReadable(bench, 0);
});

Deno.test("removal: concurrent removals of too many nodes wait for new ones", async () => {
  await using bench = await openWithObjects(3, DEFAULTS);
  await bench.drive(Promise.all(
    [0, 1, 2].map((index) =>
      bench.node(index).remove({ name: contactOf(index).address, isForced: true })
    ),
  ));
  await bench.sleep(10_000);
  assertEquals(bench.node(0).removal.waitsFor, ["a node to be added"]);
  await bench.put(0, "later", textOf("later"));
  for (const index of [3, 4]) await bench.start(index);
  await untilRemoved(bench, 0, 1, 2);
  await assertReadable(bench, 3);
});
