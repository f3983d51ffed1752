/**
 * Tests that the work of a peer follows its changes, and that its reports rest on fresh evidence.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { describeProblem } from "../../../src/base/problem.ts";
import { ROUTINE_SCAN_MS } from "../../../src/cluster/blocks/upkeep/upkeep.ts";
import { findProblems } from "../../../src/cluster/members/problems.ts";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { NodeBench } from "./node_bench.ts";

const textOf = (number) => `${number}`.padEnd(5000);

async function openWith(nodes, objects, options = {}) {
  const bench = await NodeBench.open(nodes, { gossipIntervalMs: 30_000, ...options });
  await bench.createBucket(0);
  for (let number = 0; number < objects; number++) await bench.put(0, `${number}`, textOf(number));
  await bench.sleep(10_000);
  return bench;
}

async function problemsOf(bench, index = 0) {
  const reports = await bench.drive(bench.node(index).reports());
  const terms = { replicas: 3, goneAfterMs: 0, nowMs: 0, ownAddress: "a:1", diskAlertPercent: 100 };
  return findProblems(reports.map((one) => ({ ...one, silentMs: 0 })), terms).map(describeProblem);
}

/** Counts the calls of the methods that examine blocks or records. */
function countCalls({ blocks, records }) {
  const calls = {};
  const spy = (store, name) => {
    const original = store[name].bind(store);
    store[name] = (...given) => (calls[name] = (calls[name] ?? 0) + 1, original(...given));
  };
  for (const name of ["list", "has", "hasFile", "read"]) spy(blocks, name);
  for (const name of ["isReferenced", "references", "scan", "names", "tombstones"]) {
    spy(records, name);
  }
  return calls;
}

Deno.test("an idle, healthy peer examines no block and no record", async () => {
  await using bench = await openWith(3, 30, { goneAfterMs: 900_000 });
  await bench.sleep(30_000); // The hourly purge of tombstones first runs in the second gossip round.
  const calls = bench.contents.map(countCalls);
  await bench.sleep(5 * 60_000);
  assertEquals(await problemsOf(bench), []);
  assertEquals(calls, [{}, {}, {}]);

  const visited = () => bench.node(1).status().counters["blocks_visited"];
  const before = visited();
  await bench.drive(bench.node(0).store.delete({ bucket: "bucket", key: "0" }));
  await bench.sleep(10_000);
  assertEquals([visited() - before, bench.node(1).status().garbageWaitingBlocks], [1, 1]);
});

Deno.test("the daily scan finds a block that no change has reported", async () => {
  await using bench = await openWith(1, 1, { gcGraceMs: 8_000 });
  const { blocks } = bench.content(0);
  await bench.drive(blocks.write(blake3Hex("stray"), new TextEncoder().encode("stray")));
  await bench.sleep(60_000);
  assert(blocks.has(blake3Hex("stray")));
  const elapsed = bench.timers.elapsed.bind(bench.timers);
  bench.timers.elapsed = () => elapsed() + ROUTINE_SCAN_MS;
  await bench.sleep(20_000);
  assertEquals(blocks.list("", 10), [blake3Hex(textOf(0))]);
});

Deno.test("a copy that a peer's read finds damaged is repaired without a scan", async () => {
  await using bench = await openWith(3, 1);
  const { blocks } = bench.content(1);
  blocks.damageBlock(blake3Hex(textOf(0)));
  assertEquals(await bench.drive(blocks.read(blake3Hex(textOf(0)))), undefined);
  assertMatch((await problemsOf(bench)).join(), /lack 1 copy/);
  await bench.sleep(10_000);
  assert(blocks.has(blake3Hex(textOf(0))));
});

Deno.test("status: the copy of a write that a node has missed entirely is counted", async () => {
  await using bench = await openWith(3, 0);
  bench.gate = (_, to) => {
    if (to === 2) throw new PeerError("unreachable", "it is cut off");
  };
  await bench.put(0, "key", textOf(0));
  await bench.sleep(100);
  bench.gate = () => undefined;
  assertMatch((await problemsOf(bench)).join(), /lack 1 copy/);
});

Deno.test("status: the count of a peer that has not learned of a removal is unknown", async () => {
  await using bench = await openWith(5, 0);
  bench.isolate(1);
  bench.gate = (from, to, { kind }) => {
    if (kind === "cluster.view" && [from, to].includes(4)) throw new PeerError("timeout", "lost");
  };
  await bench.drive(bench.node(0).remove({ name: "127.0.0.1:9001" }));
  const reports = await bench.drive(bench.node(0).reports());
  const isScanning = (port) =>
    reports.find(({ address }) => address.endsWith(port)).report.isScanning;
  assertEquals([isScanning("9000"), isScanning("9004")], [false, true]);
});

Deno.test("health: a probe neither waits for a scan nor makes the peers catch up", async () => {
  await using bench = await openWith(3, 0);
  for (const { blocks } of bench.contents) {
    blocks.reconciled = () => new Promise(() => {});
  }
  const kinds = new Set();
  bench.gate = (_from, _to, { kind }) => void kinds.add(kind);
  const startMs = bench.timers.elapsed();
  assertEquals(await bench.drive(bench.node(0).store.findOutage("writes")), undefined);
  const tookMs = bench.timers.elapsed() - startMs; // simulated time
  assertEquals([tookMs < 500, kinds.has("record.changes")], [true, false]);
});

for (const nodes of [3, 5]) {
  Deno.test(`status: ${nodes} peers have a problem until a replaced disk is filled`, async () => {
    await using bench = await openWith(nodes, 12, { gossipIntervalMs: 1_000 });
    await bench.replace(1);
    for (let ms = 0; (await problemsOf(bench)).length > 0; ms += 100) {
      assert(ms < 60_000, "the problems remain");
      await bench.sleep(100);
    }
    const running = bench.contents.filter((_, index) => index !== 1);
    for (let number = 0; number < 12; number++) {
      assert(running.filter(({ blocks }) => blocks.has(blake3Hex(textOf(number)))).length >= 3);
    }
  });
}

Deno.test("a nearly full peer catches up, or is named for its lack of room", async () => {
  await using bench = await openWith(3, 0);
  const { blocks } = bench.content(2);
  const { member } = bench.node(0).members().find(({ address }) => address.endsWith("9001"));
  const obstacles = async () => (await bench.drive(bench.node(0).checkStop(member))).obstacles;
  let uploads = 0;
  const missUploads = async (count: number): Promise<void> => {
    blocks.isFull = true;
    for (let left = count; left > 0; left--) await bench.put(0, `${uploads}`, textOf(uploads++));
    await bench.sleep(10_000);
    blocks.isFull = false;
    await bench.sleep(60_000);
  };
  blocks.leaveRoom(0);
  const headroomBytes = blocks.uploadRoomBytes;

  await missUploads(3);
  assertEquals([await obstacles(), await problemsOf(bench)], [[], []]);

  await missUploads(40);
  const shortage = /room on 127.0.0.1:9002, where the remaining space is reserved for uploads/;
  assertMatch((await obstacles()).join(), shortage);
  assertMatch(
    (await problemsOf(bench)).join(),
    /127.0.0.1:9002 is waiting for room on the local disk, where/,
  );
  assert(blocks.uploadRoomBytes > 0.85 * headroomBytes, "the repair leaves room for uploads");

  blocks.leaveRoom(Infinity);
  await bench.sleep(60_000);
  assertEquals([await obstacles(), await problemsOf(bench)], [[], []]);
});

Deno.test("safe-to-stop: names a missing copy, an unreachable node and a lost quorum", async () => {
  await using bench = await openWith(3, 2);
  const obstacles = (port) => {
    const { member } = bench.node(0).members().find(({ address }) => address.endsWith(port));
    return bench.drive(bench.node(0).checkStop(member)).then(({ obstacles }) =>
      obstacles.join("; ")
    );
  };
  assertEquals([await obstacles("9000"), await obstacles("9001")], ["", ""]);
  // No node is notified of this removal.
  await bench.drive(bench.content(2).blocks.remove(blake3Hex(textOf(0))));
  assertMatch(await obstacles("9001"), /^at least 1 block would be left with fewer than 2 copies/);
  assertEquals(await obstacles("9002"), "");
  bench.content(1).blocks.isFull = true;
  assertEquals(await obstacles("9002"), "1 node with free space would remain, but writes need 2");
  bench.content(1).blocks.isFull = false;
  bench.content(1).blocks.isReconciling = true;
  assertMatch(await obstacles("9002"), /^127.0.0.1:9001 is still listing its blocks/);
  bench.content(1).blocks.isReconciling = false;
  bench.isolate(2);
  assertEquals(await obstacles("9001"), "127.0.0.1:9002 does not answer");
  assertEquals(await obstacles("9002"), "");

  await using pair = await openWith(2, 0);
  const [{ member }] = pair.node(0).members();
  assertEquals((await pair.drive(pair.node(0).checkStop(member))).obstacles, [
    "1 node would remain, but requests need 2",
  ]);
});
