/**
 * Tests when the search for lost blocks runs. e2e/files/partial_failures.test.ts runs it on real
 * nodes.
 */

import { assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { memberKey } from "../../../src/cluster/members/member.ts";
import { LossSearch, LOST_BLOCKS_FOUND_MAX } from "../../../src/cluster/postgres/loss_search.ts";

const IDS = ["a", "b"].map((digit) => digit.repeat(40));
const [OTHER, SELF] = IDS.map((id) => memberKey(id, 1));
const GONE_AFTER_MS = 1000;

/** Returns the loss search of the first of two nodes. The other one holds all blocks. */
function open(blocks) {
  const hashes = Array.from({ length: blocks }, (_, n) => n.toString(16).padStart(64, "0"));
  const world = { hashes, held: new Set(hashes), isUp: true, nowMs: 0, reads: 0 };
  const others = () => [OTHER];
  const nodes = [IDS[1], IDS[0]].map((id) => ({ id, silentMs: 0 }));
  const [, other] = nodes;
  const liveOthers = () => other.silentMs === 0 ? [OTHER] : [];
  const lossSearch = new LossSearch({
    registry: { self: SELF, nodes, liveOthers, registeredOthers: others, homes: others },
    references: {
      find: (asked) => new Set(asked),
      read: (
        after,
        limit,
      ) => (world.reads++, hashes.filter((hash) => hash > after).slice(0, limit)),
    },
    exchange: {
      probe: () => world.isUp ? { data: {} } : undefined,
      missingOn: (member, asked) =>
        asked.filter((hash) => member === SELF || !world.held.has(hash)),
    },
    database: { read: () => [] },
    findInventory: () => "own",
    peers: { ask: () => world.isUp ? { data: {} } : undefined },
    blocks: { generation: 0, has: () => false },
    timers: { ...systemTimers, elapsed: () => world.nowMs },
    goneAfterMs: GONE_AFTER_MS,
    signal: new AbortController().signal,
  });
  return { lossSearch, world, nodes };
}

Deno.test("loss search: neither rest nor a single loss reads the references again", async () => {
  const { lossSearch, world } = open(3);
  for (const _ of [1, 2]) await lossSearch.round();
  world.held.delete(world.hashes[0]);
  lossSearch.suspect(world.hashes);
  assertEquals(lossSearch.isPending, true);
  await lossSearch.round();
  assertEquals([[...lossSearch.lost], lossSearch.isPending, world.reads], [
    [world.hashes[0]],
    false,
    1,
  ]);
});

Deno.test("loss search: the blocks of an unreachable node are lost only after --gone-after", async () => {
  const { lossSearch, world, nodes } = open(3);
  for (const [isUp, nowMs, lost] of [[false, 0, 0], [false, GONE_AFTER_MS, 3], [true, 2000, 0]]) {
    Object.assign(world, { isUp, nowMs });
    nodes[1].silentMs = isUp ? 0 : Infinity;
    await lossSearch.round();
    assertEquals(lossSearch.lost.size, lost);
  }
});

Deno.test("loss search: the blocks of an unreachable node with a heartbeat are not lost", async () => {
  const { lossSearch, world, nodes } = open(3);
  world.isUp = false;
  for (world.nowMs of [0, GONE_AFTER_MS, 10 * GONE_AFTER_MS]) {
    await lossSearch.round();
    assertEquals(lossSearch.lost.size, 0);
  }
  nodes[1].silentMs = Infinity;
  await lossSearch.round();
  assertEquals(lossSearch.lost.size, 3);
});

Deno.test("loss search: the next node takes over when the first one stops", async () => {
  const { lossSearch, world, nodes } = open(3);
  nodes.reverse();
  await lossSearch.round();
  assertEquals(world.reads, 0);
  nodes[0].silentMs = Infinity;
  await lossSearch.round();
  assertEquals(world.reads, 1);
});

Deno.test("loss search: the blocks beyond its limit are found once the first are repaired", async () => {
  const { lossSearch, world } = open(LOST_BLOCKS_FOUND_MAX + 5);
  world.held.clear();
  await lossSearch.round();
  assertEquals(lossSearch.lost.size, LOST_BLOCKS_FOUND_MAX);
  world.held = new Set(lossSearch.lost);
  for (let round = 0; round < 10; round++) await lossSearch.round();
  assertEquals([...lossSearch.lost], world.hashes.slice(-5));
});
