// Tags: slow

/** Tests the detection of rolled-back and copied data directories. */

import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { describeProblem } from "../../../src/base/problem.ts";
import { systemRandom } from "../../../src/base/async/clock.ts";
import { RunMarks, RUNS_REMEMBERED_MAX } from "../../../src/cluster/peers/membership/marks.ts";
import { STAGE } from "../../../src/cluster/peers/membership/stages.ts";
import { objectName } from "../../../src/cluster/peers/records/record.ts";
import { PeerFault } from "../../../src/cluster/transport/transport.ts";
import { VirtualTimers } from "../../sim/virtual_time.ts";
import { SeededRandom } from "../../support/seed.ts";
import { contactOf, keyOf } from "./bench.ts";
import { EVICTING, NodeBench } from "./node_bench.ts";

async function run(disk = new Map(), rounds = 1): Promise<RunMarks> {
  const marks = new RunMarks({
    getValue: (name) => disk.get(name),
    setValue: (name, value) => Promise.resolve(void disk.set(name, value)),
  }, systemRandom);
  for (let round = 0; round < rounds; round++) await marks.advance();
  return marks;
}

Deno.test("marks: a rollback stays visible after the count has caught up, and restarts are none", async () => {
  const disk = new Map();
  const witness = await run();
  const node = await run(disk);
  const snapshot = new Map(disk);
  const late = node.describeFor("");
  await node.advance();
  witness.remember(keyOf(0), node.describeFor(""));
  const findLoss = (marks) =>
    marks.compare(keyOf(0), keyOf(1), witness.describeFor(contactOf(0).id)).lost?.incarnation;
  assert(witness.compare(keyOf(1), keyOf(0), late).isOutdated);
  assertEquals(findLoss(node), undefined);
  assertEquals(findLoss(await run(snapshot, 100)), 1);
  for (let start = 0; start < 2 * RUNS_REMEMBERED_MAX; start++) {
    assertEquals(findLoss(await run(disk)), undefined);
  }
  assert(!witness.compare(keyOf(1), keyOf(0), {}).isOutdated, "a view without marks");
  for (const view of [{ marks: 1 }, { marks: [{ run: "x" }] }, { seenMark: null }]) {
    assertThrows(() => witness.compare(keyOf(1), keyOf(0), view), PeerFault);
  }
});

async function restart(bench: NodeBench, index: number, content, options = {}): Promise<void> {
  await bench.drive(bench.node(index)[Symbol.asyncDispose]());
  bench.contents[index] = content;
  await bench.start(index, { random: new SeededRandom(bench.loop.events), ...options });
}

Deno.test("a rolled-back node does not vote, and reuses its blocks when it has rejoined", async () => {
  await using bench = await NodeBench.open(3, { goneAfterMs: 900_000 });
  await bench.createBucket(0);
  await bench.put(0, "large", "x".repeat(10_000));
  await bench.put(0, "key", "old");
  await bench.sleep(3_000);
  const snapshot = bench.content(2).snapshot();
  await bench.sleep(3_000);
  bench.isolate(1);
  await bench.put(0, "key", "new");
  bench.isolate(0);
  await restart(bench, 2, snapshot);
  bench.heal();
  bench.isolate(0);
  const kinds = new Set();
  bench.gate = (_from, _to, { kind }) => void kinds.add(kind);
  for (let round = 0; round < 10; round++) {
    assertEquals(await bench.get(1, "key").catch(({ code }) => code), "ServiceUnavailable");
    await bench.sleep(1_000);
  }
  bench.heal();
  await bench.ready();
  assertEquals(await bench.get(2, "key"), "new");
  assertEquals((await bench.get(2, "large")).length, 10_000);
  assert(!kinds.has("block.get") && !kinds.has("block.put"));
});

Deno.test("nodes that each remember a lost mark of the other do not merge", async () => {
  await using bench = await NodeBench.open(2);
  await bench.sleep(3_000);
  const snapshots = bench.contents.map((content) => content.snapshot());
  await bench.sleep(5_000);
  const original = bench.content(1).snapshot();
  bench.isolate(0);
  for (const index of [0, 1]) await restart(bench, index, snapshots[index]);
  bench.heal();
  await bench.ready();
  await bench.sleep(5_000);
  await restart(bench, 1, original);
  await bench.sleep(10_000);
  assertMatch(bench.node(1).obstacle, /different copies of one cluster/);
  assertEquals(bench.node(0).members().length, 2);
});

Deno.test("a restored node is accepted by its cluster, and a restored cluster needs a confirmation", async () => {
  await using bench = await NodeBench.open(3, { origin: { directory: "a", path: "" } });
  const move = (index, directory) =>
    restart(bench, index, bench.content(index), { origin: { directory, path: "" } });
  const clones = () => bench.nodes.filter(({ copies }) => copies.isCopy).length;
  await move(0, "b");
  await bench.ready();
  assertEquals(clones(), 0);
  for (const index of [0, 1, 2]) bench.isolate(index);
  for (const index of [0, 1, 2]) await move(index, "c");
  bench.heal();
  await bench.start(3);
  await bench.ready();
  await bench.sleep(5_000);
  assertEquals(clones(), 4);
  assert(!bench.nodes.some((node) => node.isNearestReachableTo("bucket")));
  await bench.drive(bench.node(1).confirm());
  assertEquals(clones(), 0);
});

const ORIGINAL = { origin: { directory: "a", path: "" } };

for (const [upMs, downMs] of [[0, 11_000], [70_000, 0], [0, 200_000]]) {
  Deno.test(`a snapshot from before the cluster grew serves nothing stale after ${downMs} ms away`, async () => {
    await using bench = await NodeBench.open(1, { ...ORIGINAL, gossipIntervalMs: 30_000 });
    await bench.createBucket(0);
    await bench.put(0, "key", "old");
    const snapshot = bench.content(0).snapshot();
    for (const index of [1, 2]) await bench.start(index);
    await bench.ready();
    await bench.put(0, "key", "new");
    await bench.sleep(upMs);
    await bench.drive(bench.node(0)[Symbol.asyncDispose]());
    await bench.sleep(downMs);
    await restart(bench, 0, snapshot);
    await bench.ready();
    assertEquals(await bench.get(0, "key"), "new");
  });
}

Deno.test("an empty cluster that a clone joins does not confirm it", async () => {
  await using bench = await NodeBench.open(1, ORIGINAL);
  await bench.createBucket(0);
  await bench.drive((await bench.start(1, { bootstrap: [] })).ready);
  const origin = { directory: "b", path: "" };
  await restart(bench, 0, bench.content(0), { origin, bootstrap: [contactOf(1).address] });
  await bench.sleep(10_000);
  const clones = () => bench.nodes.map(({ copies }) => copies.isCopy);
  assertEquals(clones(), [true, true]);
  await bench.drive(bench.node(1).confirm());
  assertEquals(clones(), [false, false]);
});

Deno.test("two restored nodes of three serve after the removal that status advises", async () => {
  await using bench = await NodeBench.open(3, { goneAfterMs: 900_000 });
  await bench.createBucket(0);
  await bench.put(0, "key", "kept");
  const snapshot = bench.content(0).snapshot();
  await bench.sleep(5_000);
  bench.isolate(2);
  await restart(bench, 0, snapshot);
  await restart(bench, 1, bench.content(1));
  await bench.sleep(30_000);
  assertMatch(bench.node(1).obstacle, /zs3 nodes remove 127.0.0.1:9002 .*--port=9001/);
  await bench.drive(bench.node(1).remove({ name: contactOf(2).address }));
  await bench.ready(60_000);
  assertEquals(await bench.get(0, "key"), "kept");
});

const elsewhere = (index) => ({ ...contactOf(index), address: `127.0.1.${index + 1}:9000` });

Deno.test("a copy at a new address joins the live cluster only when confirmed", async () => {
  await using bench = await NodeBench.open(3, { ...ORIGINAL, goneAfterMs: 900_000 });
  await bench.createBucket(0);
  const snapshot = bench.content(2).snapshot();
  await bench.put(0, "key", "live");
  await bench.sleep(5_000);
  const options = { self: elsewhere(2), origin: { directory: "b", path: "" } };
  for (let start = 0; start < 2; start++) {
    await restart(bench, 2, snapshot, options);
    await bench.sleep(20_000);
    assertMatch(bench.node(2).obstacle ?? "joined", /If it replaces that member/);
    assertEquals(bench.node(0).addressOf(contactOf(2).id), contactOf(2).address);
  }
  await bench.drive(bench.node(2).confirm());
  await bench.ready();
  assertEquals(await bench.get(2, "key"), "live");
});

/** Opens three nodes, moves the first, and confirms it. */
async function openWithMovedNode(): Promise<NodeBench> {
  const bench = await NodeBench.open(3, { ...ORIGINAL, goneAfterMs: 900_000 });
  await bench.createBucket(0);
  await bench.put(0, "key", "kept");
  const bootstrap = [contactOf(1).address];
  await restart(bench, 0, bench.content(0), { ...movedTo(0), bootstrap });
  await bench.sleep(5_000);
  await bench.drive(bench.node(0).confirm());
  await bench.ready(30_000);
  return bench;
}

const movedTo = (index) => ({ self: elsewhere(index), origin: { directory: "b", path: "" } });

Deno.test("one confirmation covers the nodes that move afterward", async () => {
  await using bench = await openWithMovedNode();
  for (const index of [1, 2]) {
    await restart(bench, index, bench.content(index), { ...movedTo(index), bootstrap: [] });
    await bench.ready(30_000);
    assert(!bench.node(index).copies.isCopy);
    assertEquals(await bench.get(index, "key"), "kept");
  }
  await bench.sleep(5_000);
  assertEquals(bench.nodes.filter((node) => node.isNearestTo("bucket")).length, 1);
});

Deno.test("a confirmed move does not let a backup join the live cluster", async () => {
  await using bench = await openWithMovedNode();
  const backup = bench.content(2).snapshot();
  await bench.sleep(5_000);
  await restart(bench, 2, backup, movedTo(2));
  await bench.sleep(20_000);
  assertMatch(bench.node(2).obstacle ?? "joined", /zs3 nodes confirm/);
  assertEquals(bench.node(1).addressOf(contactOf(2).id), contactOf(2).address);
});

for (const index of [0, 1]) {
  Deno.test(`a fresh copy of moved node ${index} does not join the live cluster`, async () => {
    await using bench = await openWithMovedNode();
    await restart(bench, 1, bench.content(1), { ...movedTo(1), bootstrap: [] });
    await bench.ready(30_000);
    await restart(bench, index, bench.content(index), {
      self: { ...contactOf(index), address: "127.0.2.1:9000" },
      origin: { directory: "trial", path: "" },
      bootstrap: [contactOf(2).address],
    });
    await bench.sleep(10_000);
    assertMatch(bench.node(index).obstacle ?? "joined", /zs3 nodes confirm/);
    assertEquals(bench.node(2).addressOf(contactOf(index).id), elsewhere(index).address);
  });
}

Deno.test("a moved node without --bootstrap rejoins by the advice of its status", async () => {
  await using bench = await NodeBench.open(3, { ...ORIGINAL, goneAfterMs: 900_000 });
  await bench.createBucket(0);
  await bench.put(0, "key", "kept");
  await restart(bench, 0, bench.content(0), movedTo(0));
  await bench.drive(bench.node(0).confirm());
  await bench.sleep(10_000);
  assertMatch(bench.node(0).obstacle, /restart this node with a running member in --bootstrap/);
  await restart(bench, 0, bench.content(0), { ...movedTo(0), bootstrap: [contactOf(1).address] });
  await bench.ready(30_000);
  assertEquals(await bench.get(0, "key"), "kept");
});

Deno.test("a new secret, address and path make no copy, unless the old path holds the original", async () => {
  await using bench = await NodeBench.open(1, ORIGINAL);
  await bench.createBucket(0);
  const origin = { ...ORIGINAL.origin, secret: "new", path: "/renamed" };
  const holdsOriginal = (path) => Promise.resolve(path === "/renamed");
  await restart(bench, 0, bench.content(0), { self: elsewhere(0), origin, holdsOriginal });
  assert(!bench.node(0).copies.isCopy);
  const snapshot = { ...origin, path: "/snapshot" };
  await restart(bench, 0, bench.content(0), { origin: snapshot, holdsOriginal });
  assertMatch(describeProblem(bench.node(0).copies.problem), /zs3 nodes confirm --host=127.0.0.1$/);
});

Deno.test("nodes that all have new addresses run their jobs without a confirmation", async () => {
  await using bench = await NodeBench.open(3, ORIGINAL);
  for (const node of bench.nodes) await bench.drive(node[Symbol.asyncDispose]());
  const contacts = [0, 1, 2].map(elsewhere);
  const bootstrap = contacts.map(({ address }) => address);
  for (const [index, self] of contacts.entries()) await bench.start(index, { self, bootstrap });
  await bench.ready(15_000);
  assertEquals(bench.nodes.filter((node) => node.isNearestTo("bucket")).length, 1);
});

Deno.test("nodes that swap their addresses find each other, and evict no member", async () => {
  await using bench = await NodeBench.open(3, { ...ORIGINAL, goneAfterMs: 900_000 });
  for (const node of bench.nodes) await bench.drive(node[Symbol.asyncDispose]());
  for (const index of [0, 1, 2]) {
    const self = { ...contactOf(index), address: contactOf((index + 1) % 3).address };
    await bench.start(index, { self, bootstrap: [] });
  }
  await bench.ready(30_000);
  await bench.sleep(30_000);
  for (const node of bench.nodes) {
    assertEquals(node.members().map(({ stage }) => stage), Array(3).fill(STAGE.settled));
  }
  assertEquals(bench.nodes.filter((node) => node.isNearestTo("bucket")).length, 1);
});

Deno.test("a node whose memory went back neither votes nor serves before any gossip", async () => {
  await using bench = await NodeBench.open(3, { goneAfterMs: 900_000 });
  await bench.createBucket(0);
  await bench.put(0, "key", "old");
  await bench.sleep(3_000);
  // Node 1 has seen a mark that the running process of node 2 does not have.
  const frozen = bench.node(2);
  bench.gate = (from, to) => from === 2 || to === 2 ? new Promise(() => {}) : undefined;
  await bench.sleep(3_000);
  const { marks } = frozen.standing.marks.describeFor("");
  const later = { marks: marks.map((mark) => ({ ...mark, count: mark.count + 1 })) };
  bench.node(1).standing.marks.remember(keyOf(2), later);
  await bench.sleep(30_000);
  bench.isolate(0);
  bench.gate = (_from, _to, { kind }) =>
    kind === "cluster.view" ? new Promise(() => {}) : undefined;
  for (const index of [1, 2]) {
    assertEquals(await bench.get(index, "key").catch(({ code }) => code), "ServiceUnavailable");
  }
  bench.gate = () => undefined;
  bench.heal();
  await bench.sleep(30_000);
  assertEquals(await bench.get(2, "key"), "old");
  assertEquals(bench.node(0).members().length, 4);
});

Deno.test("the snapshot of a lone node waits for the members in --bootstrap", async () => {
  await using bench = await NodeBench.open(1, ORIGINAL);
  await bench.createBucket(0);
  const snapshot = bench.content(0).snapshot();
  for (const index of [1, 2]) await bench.start(index);
  await bench.ready();
  await bench.put(0, "key", "new");
  bench.isolate(0);
  await restart(bench, 0, snapshot, { bootstrap: [contactOf(1).address] });
  await bench.sleep(60_000);
  assert(!bench.node(0).isReady);
  bench.heal();
  await bench.ready();
  assertEquals(await bench.get(0, "key"), "new");
});

/** Opens three nodes, of which the first is cut off, and serves a snapshot from its time alone. */
async function openWithLoneSnapshot(isClockStopped = false): Promise<NodeBench> {
  const bench = await NodeBench.open(1, { ...ORIGINAL, tombstoneAgeMs: 20_000 });
  await bench.createBucket(0);
  for (const key of ["deleted", "replaced"]) await bench.put(0, key, "old");
  const snapshot = bench.content(0).snapshot();
  const snapshotMs = bench.timers.now();
  await restart(bench, 0, bench.content(0));
  await bench.sleep(isClockStopped ? 300_000 : 0);
  for (const index of [1, 2]) await bench.start(index);
  await bench.ready();
  await bench.drive(bench.node(0).store.delete({ bucket: "bucket", key: "deleted" }));
  await bench.put(1, "replaced", "new");
  await bench.sleep(30_000);
  bench.isolate(0);
  const offsetMs = isClockStopped ? snapshotMs - bench.timers.now() : 0;
  await restart(bench, 0, snapshot, { timers: new VirtualTimers(bench.loop, { offsetMs }) });
  await bench.ready();
  await bench.sleep(60_000);
  return bench;
}

const codeOf = (reading) => reading.catch(({ code }) => code);

for (const order of ["before", "after"]) {
  Deno.test(`a lone backup that grows ${order} its confirmation stays apart from its former peers`, async () => {
    await using bench = await NodeBench.open(1, { ...ORIGINAL, tombstoneAgeMs: 20_000 });
    const remove = (key) => bench.drive(bench.node(0).store.delete({ bucket: "bucket", key }));
    await bench.createBucket(0);
    for (const key of ["before", "after"]) await bench.put(0, key, "old");
    const snapshot = bench.content(0).snapshot();
    for (const index of [1, 2]) await bench.start(index);
    await bench.ready();
    await remove("before");
    await bench.sleep(30_000);
    for (const node of bench.nodes) await bench.drive(node[Symbol.asyncDispose]());
    await restart(bench, 0, snapshot, { origin: { directory: "b", path: "" } });
    await bench.drive(bench.node(0).ready);
    if (order === "after") await bench.drive(bench.node(0).confirm());
    for (const index of [3, 4]) await bench.drive((await bench.start(index)).ready);
    if (order === "before") await bench.drive(bench.node(0).confirm());
    await remove("after");
    await bench.sleep(30_000);
    for (const index of [1, 2]) await restart(bench, index, bench.content(index));
    await bench.sleep(60_000);
    assertEquals(await codeOf(bench.get(1, "before")), "NoSuchKey");
    assertEquals(await codeOf(bench.get(3, "after")), "NoSuchKey");
    assert(bench.node(0).conflict);
  });
}

Deno.test("a lone backup that its running cluster has refused rejoins when confirmed", async () => {
  await using bench = await NodeBench.open(1, ORIGINAL);
  await bench.createBucket(0);
  const snapshot = bench.content(0).snapshot();
  for (const index of [1, 2]) await bench.start(index);
  await bench.ready();
  await bench.put(0, "key", "live");
  await bench.sleep(3_000);
  await restart(bench, 0, snapshot, {
    self: elsewhere(0),
    origin: { directory: "b", path: "" },
  });
  bench.node(0).discovered(contactOf(1).address);
  await bench.sleep(10_000);
  await bench.drive(bench.node(0).confirm());
  await bench.sleep(30_000);
  assertEquals(await bench.get(0, "key"), "live");
});

Deno.test("a snapshot that has only served reads alone rejoins, and revives nothing", async () => {
  await using bench = await openWithLoneSnapshot();
  assertEquals(await bench.get(0, "replaced"), "old");
  bench.heal();
  await bench.sleep(60_000);
  for (const index of [0, 1]) {
    assertEquals(await bench.get(index, "replaced"), "new");
    assertEquals(await codeOf(bench.get(index, "deleted")), "NoSuchKey");
  }
});

for (
  const [change, apply] of Object.entries({
    upload: (bench) => bench.put(0, "replaced", "alone"),
    deletion: (bench) =>
      bench.drive(bench.node(0).store.delete({ bucket: "bucket", key: "replaced" })),
    tag: (bench) =>
      bench.drive(
        bench.node(0).store.update({ bucket: "bucket", key: "replaced" }, { tags: { a: "b" } }),
      ),
  })
) {
  Deno.test(`a snapshot stays apart and stops serving after one ${change} alone`, async () => {
    await using bench = await openWithLoneSnapshot();
    await apply(bench);
    const findReplaced = () => bench.content(0).records.find(objectName("bucket", "replaced"));
    const own = findReplaced();
    bench.heal();
    await bench.sleep(60_000);
    assertMatch(bench.node(0).conflict.message, /Both hold data/);
    await restart(bench, 0, bench.content(0), { bootstrap: [contactOf(1).address] });
    await bench.sleep(20_000);
    assert(bench.node(0).isHalted && !bench.node(0).isNearestTo("bucket"));
    assertEquals(findReplaced(), own);
    assertEquals(await bench.get(1, "replaced"), "new");
    assertEquals(await codeOf(bench.get(1, "deleted")), "NoSuchKey");
    await bench.replace(0, { bootstrap: [contactOf(1).address] });
    await bench.sleep(15_000);
    assertEquals([await bench.get(3, "replaced"), bench.node(1).conflict], ["new", undefined]);
  });
}

Deno.test("a snapshot whose clock stood still keeps what it wrote alone, also after a restart", async () => {
  await using bench = await openWithLoneSnapshot(true);
  await bench.put(0, "replaced", "alone");
  const findReplaced = () => bench.content(0).records.find(objectName("bucket", "replaced"));
  const own = findReplaced();
  await restart(bench, 0, bench.content(0));
  bench.heal();
  await bench.sleep(60_000);
  assertEquals([bench.node(0).isHalted, findReplaced()], [true, own]);
});

Deno.test("a member that a restored majority has evicted does not stop it", async () => {
  await using bench = await NodeBench.open(3, EVICTING);
  await bench.createBucket(0);
  await bench.sleep(3_000);
  const snapshots = bench.contents.map((content) => content.snapshot());
  await bench.sleep(5_000);
  for (const index of [0, 1, 2]) bench.isolate(index);
  for (const index of [0, 1]) await restart(bench, index, snapshots[index]);
  bench.heal();
  bench.isolate(2);
  await bench.sleep(60_000);
  await bench.put(0, "key", "restored");
  await restart(bench, 2, bench.content(2));
  bench.heal();
  await bench.sleep(60_000);
  assertEquals(await bench.get(1, "key"), "restored");
  assertMatch(bench.node(2).obstacle, /different copies of one cluster.*empty data directories/);
  await bench.drive((await bench.replace(2)).ready);
  assertEquals(await bench.get(3, "key"), "restored");
});
