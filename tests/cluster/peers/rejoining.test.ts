/** Tests that an evicted node resurrects no deleted object when it returns. */

import { assert, assertEquals } from "@std/assert";
import { PROMISE_MS } from "../../../src/cluster/peers/consensus/promises.ts";
import { Joining } from "../../../src/cluster/peers/joining.ts";
import { STAGE } from "../../../src/cluster/peers/membership/stages.ts";
import { objectName } from "../../../src/cluster/peers/records/record.ts";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { keyOf } from "./bench.ts";
import { EVICTING, NodeBench } from "./node_bench.ts";

const OPTIONS = { ...EVICTING, tombstoneAgeMs: 20_000, gossipIntervalMs: 2_000 };

const find = (bench, index) => bench.content(index).records.find(objectName("bucket", "old"));
const stageOf = (node, key) => node.members().find(({ member }) => member === key)?.stage;
const rejoinedKey = (index) => keyOf(index).replace("#1", "#2");
const hasRejoined = (bench, index) => stageOf(bench.node(index), rejoinedKey(index)) !== undefined;
const deleteOld = (bench) =>
  bench.drive(bench.node(1).store.delete({ bucket: "bucket", key: "old" }));

async function until(bench, condition) {
  await bench.loop.runUntil(condition, 300_000);
  assert(condition(), String(condition));
}

/** Fails the calls that `isCut` selects. */
function cut(bench, isCut) {
  bench.gate = (from, to, { kind }) => {
    if (isCut(from, to, kind)) throw new PeerError("unreachable", "cut");
  };
}

/** Opens a cluster whose nodes all have the keys, and which has evicted the given nodes. */
async function openEvicted(nodes, evicted, keys = ["old", "kept"]) {
  const bench = await NodeBench.open(nodes, OPTIONS);
  await bench.createBucket(0);
  for (const key of keys) await bench.put(0, key, key);
  await bench.sleep(5_000);
  cut(bench, (from, to) => evicted.includes(from) !== evicted.includes(to));
  const stages = () => evicted.map((index) => stageOf(bench.node(1), keyOf(index)));
  await until(bench, () => stages().every((stage) => stage === STAGE.gone));
  await bench.sleep(5_000);
  return bench;
}

/** Deletes an object, and waits until the members have no trace of it. */
async function purgeOld(bench, members) {
  await deleteOld(bench);
  await until(bench, () => members.every((index) => find(bench, index) === undefined));
  await bench.sleep(PROMISE_MS); // The deletion's promises would block the old record.
}

async function assertStaysDeleted(bench) {
  cut(bench, () => false);
  await bench.sleep(15_000);
  await until(bench, () => bench.nodes.every(({ isReady }) => isReady));
  await bench.sleep(5_000);
  for (const index of bench.nodes.keys()) {
    assertEquals(find(bench, index)?.isDeleted ?? true, true, `node ${index}`);
    assertEquals(await bench.get(index, "kept"), "kept");
  }
  assertEquals(bench.faults, []);
}

Deno.test("rejoining: an evicted node does not vote while it drops records", async () => {
  await using bench = await openEvicted(3, [2]);
  const refusals = [];
  const read = { kind: "record.read", data: { as: keyOf(0), names: [] } };
  bench.gate = async (from, _, { kind }) => {
    if (from !== 2 || kind !== "record.digest" || bench.node(2).isReady) return;
    const answer = bench.node(2).handle({ id: keyOf(0).split("#")[0], address: "" }, read);
    refusals.push(await answer.then(() => "none", ({ code }) => code));
  };
  await until(bench, () => refusals.length > 0);
  assertEquals(refusals, ["returning"]);
});

for (const waits of ["waits", "is restarted", "is upgraded"]) {
  Deno.test(`rejoining: a node that ${waits} behind a firewall compares again`, async () => {
    await using bench = await openEvicted(3, [2]);
    cut(bench, (_, to) => to === 2);
    await until(bench, () => hasRejoined(bench, 2));
    await purgeOld(bench, [0, 1]);
    assertEquals(find(bench, 2).isDeleted, false);
    if (waits !== "waits") {
      await bench.drive(bench.node(2)[Symbol.asyncDispose]());
      const { records } = bench.content(2);
      const { reconciledHorizonMs: _, ...earlier } = records.getValue("cluster.view");
      if (waits === "is upgraded") await bench.drive(records.setValue("cluster.view", earlier));
      await bench.start(2);
    }
    // A listing pulls the records of all members, while views are slow to reach the node.
    let listings = 0;
    for (const [index, node] of bench.nodes.entries()) {
      const { handle } = node;
      node.handle = async (from, message) => {
        const isView = message.kind === "cluster.view";
        if (isView && index === 2) await bench.loop.sleep(100);
        const reply = await handle.call(node, from, message);
        if (!isView || message.data.as !== rejoinedKey(2)) return reply;
        await node.store.listBuckets().then(() => listings++, () => {});
        await bench.loop.sleep(100);
        return reply;
      };
    }
    await assertStaysDeleted(bench);
    assert(listings > 0);
  });
}

Deno.test("rejoining: a tombstone counts although the compared member has missed it", async () => {
  await using bench = await openEvicted(4, [3]);
  const isLagging = (from, to, kind) =>
    (to === 0 && kind === "record.write") || (from === 0 && kind.startsWith("record."));
  cut(bench, (from, to, kind) => from === 3 || to === 3 || isLagging(from, to, kind));
  await deleteOld(bench);
  await bench.sleep(2 * OPTIONS.tombstoneAgeMs);
  assertEquals(find(bench, 0).isDeleted, false);
  // The node meets only the lagging member, and is admitted after the purge.
  const isApart = (from, to, kind) => to === 3 || (from === 3 && (to > 0 || kind === "peer.relay"));
  cut(bench, (...call) => isApart(...call) || isLagging(...call));
  await until(bench, () => hasRejoined(bench, 3));
  cut(bench, (from, to) => from === 3 || to === 3);
  await until(bench, () => [0, 1, 2].every((index) => find(bench, index) === undefined));
  await assertStaysDeleted(bench);
});

Deno.test("rejoining: a node does not compare with one that was evicted too", async () => {
  await using bench = await openEvicted(5, [0, 4]);
  await purgeOld(bench, [1, 2, 3]);
  // Node 0 answers node 4, and does not learn of its own eviction.
  cut(bench, (from, to, kind) => from === 0 || (to === 0 && (from < 4 || kind === "cluster.view")));
  await until(bench, () => stageOf(bench.node(4), rejoinedKey(4)) === STAGE.settled);
  await assertStaysDeleted(bench);
});

/** Opens a cluster that has evicted node 4, then node 3, and then purged an object of node 3. */
async function openTwoEvicted() {
  const bench = await openEvicted(5, [4], ["kept"]);
  await bench.put(0, "old", "old");
  await bench.sleep(5_000);
  cut(bench, (from, to) => Math.max(from, to) >= 3);
  await until(bench, () => stageOf(bench.node(1), keyOf(3)) === STAGE.gone);
  await purgeOld(bench, [0, 1, 2]);
  return bench;
}

const isBetweenSites = (from, to) => (from >= 3) !== (to >= 3);

Deno.test("rejoining: a node pulls nothing from one whose eviction it has just learned of", async () => {
  await using bench = await openTwoEvicted();
  cut(bench, isBetweenSites);
  await until(bench, () => hasRejoined(bench, 4) && find(bench, 4) !== undefined);
  // Node 3 admits node 4 once it can reach the members, although no view has arrived yet.
  cut(bench, (from, to, kind) => isBetweenSites(from, to) && kind !== "peer.ping");
  await until(bench, () => stageOf(bench.node(3), rejoinedKey(4)) !== undefined);
  // Node 3 answers the pulls of node 4, and does not learn of its own eviction.
  cut(
    bench,
    (from, to, kind) => from === 3 || (to === 3 && (from < 4 || kind === "cluster.view")),
  );
  await until(bench, () => stageOf(bench.node(4), rejoinedKey(4)) === STAGE.settled);
  await assertStaysDeleted(bench);
});

Deno.test("rejoining: a restarted node does not compare with one that it knew to be evicted", async () => {
  await using bench = await openTwoEvicted();
  // Node 4 receives the members' views, but the link fails before it has compared its records.
  cut(
    bench,
    (from, to, kind) =>
      [from, to].includes(3) || (Math.max(from, to) === 4 && kind !== "cluster.view"),
  );
  await until(bench, () => bench.content(4).records.getValue("cluster.purged") > 0);
  await bench.sleep(100);
  cut(bench, (from, to) => Math.max(from, to) >= 3);
  await bench.drive(bench.node(4)[Symbol.asyncDispose]());
  await bench.start(4);
  cut(bench, isBetweenSites);
  await bench.sleep(20_000);
  await assertStaysDeleted(bench);
});

Deno.test("rejoining: a node takes nothing from one that has missed a purge", async () => {
  await using bench = await openEvicted(5, [3, 4]);
  cut(bench, (_, to) => to >= 3);
  await until(bench, () => hasRejoined(bench, 3) && hasRejoined(bench, 4));
  await purgeOld(bench, [0, 1, 2]);
  // Node 3 reaches only node 4, from which it does not learn of the purge.
  cut(bench, (from, to) => Math.max(from, to) === 3);
  await bench.sleep(15_000);
  await assertStaysDeleted(bench);
});

Deno.test("rejoining: a node that learns of a purge during a pull compares again", async () => {
  await using bench = await openEvicted(3, [2]);
  cut(bench, (_, to) => to === 2);
  await until(bench, () => hasRejoined(bench, 2));
  await purgeOld(bench, [0, 1]);
  // The firewall opens during a slow pull.
  let openedMs;
  bench.gate = async (from, to, { kind }) => {
    const isPull = from === 2 && kind === "record.changes";
    if (isPull && (openedMs ??= bench.loop.nowMs) === bench.loop.nowMs) {
      await bench.loop.sleep(3_000);
    }
    if (to === 2 && openedMs === undefined) throw new PeerError("unreachable", "cut");
  };
  await until(bench, () => openedMs !== undefined);
  await bench.sleep(5_000);
  await assertStaysDeleted(bench);
});

Deno.test("rejoining: a waiting node stops voting as soon as it learns of a purge", () => {
  const horizon = { ms: 5 };
  const membership = { reconciledHorizonMs: 5 };
  const joining = new Joining({ membership, horizon, standing: { isBelieved: true } });
  assert(joining.mayVote);
  horizon.ms++;
  assertEquals([joining.mayVote, joining.isTrusted], [false, false]);
});

Deno.test("rejoining: a node forgets its withheld records before it compares", async () => {
  const steps = [];
  const membership = {
    isSettled: false,
    isEvicted: true,
    contact: { id: "self" },
    removals: { stepOf: () => undefined },
    complete: () => [keyOf(1)],
    reconciled: () => void (membership.isEvicted = false),
    transitions: { advance: () => false, followEvictions() {} },
  };
  const joining = new Joining({
    membership,
    background: { isStopping: false },
    standing: { isBelieved: true },
    horizon: { ms: 0 },
    sync: { forgetWithheld: () => steps.push("forget") },
    rangeSync: { compare: () => Promise.resolve(steps.push(`compare, votes: ${joining.mayVote}`)) },
  });
  await joining.advance();
  assertEquals([steps, joining.mayVote], [["forget", "compare, votes: false"], true]);
});
