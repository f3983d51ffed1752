/**
 * Tests when the census of lost blocks runs. e2e/partial_failures.test.ts runs it on real nodes.
 */

import { assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { memberKey } from "../../../src/cluster/members/member.ts";
import { BlockCensus, CENSUS_LOST_MAX } from "../../../src/cluster/postgres/block_census.ts";

const IDS = ["a", "b"].map((digit) => digit.repeat(40));
const [OTHER, SELF] = IDS.map((id) => memberKey(id, 1));
const GONE_AFTER_MS = 1000;

/** Returns the census of the second of two nodes. The first one holds all blocks. */
function open(blocks, otherVersion = "0.4.0") {
  const hashes = Array.from({ length: blocks }, (_, n) => n.toString(16).padStart(64, "0"));
  const world = { hashes, held: new Set(hashes), isUp: true, nowMs: 0, reads: 0 };
  const others = () => [OTHER];
  const nodes = [otherVersion, "0.5.0"].map((version, n) => ({ id: IDS[n], version, silentMs: 0 }));
  const liveOthers = () => nodes[0].silentMs === 0 ? [OTHER] : [];
  const census = new BlockCensus({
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
  return { census, world, nodes };
}

Deno.test("census: neither rest nor a single loss reads the references again", async () => {
  const { census, world } = open(3);
  for (const _ of [1, 2]) await census.round();
  world.held.delete(world.hashes[0]);
  census.suspect(world.hashes);
  assertEquals(census.isPending, true);
  await census.round();
  assertEquals([[...census.lost], census.isPending, world.reads], [[world.hashes[0]], false, 1]);
});

Deno.test("census: the blocks of an unreachable node are lost only after --gone-after", async () => {
  const { census, world, nodes } = open(3);
  for (const [isUp, nowMs, lost] of [[false, 0, 0], [false, GONE_AFTER_MS, 3], [true, 2000, 0]]) {
    Object.assign(world, { isUp, nowMs });
    nodes[0].silentMs = isUp ? 0 : Infinity;
    await census.round();
    assertEquals(census.lost.size, lost);
  }
});

Deno.test("census: the blocks of an unreachable node with a heartbeat are not lost", async () => {
  const { census, world, nodes } = open(3);
  world.isUp = false;
  for (world.nowMs of [0, GONE_AFTER_MS, 10 * GONE_AFTER_MS]) {
    await census.round();
    assertEquals(census.lost.size, 0);
  }
  nodes[0].silentMs = Infinity;
  await census.round();
  assertEquals(census.lost.size, 3);
});

Deno.test("census: the next node takes over when the first one stops", async () => {
  const { census, world, nodes } = open(3, "0.5.0");
  await census.round();
  assertEquals(world.reads, 0);
  nodes[0].silentMs = Infinity;
  await census.round();
  assertEquals(world.reads, 1);
});

Deno.test("census: the blocks beyond its limit are found once the first are repaired", async () => {
  const { census, world } = open(CENSUS_LOST_MAX + 5);
  world.held.clear();
  await census.round();
  assertEquals(census.lost.size, CENSUS_LOST_MAX);
  world.held = new Set(census.lost);
  for (let round = 0; round < 10; round++) await census.round();
  assertEquals([...census.lost], world.hashes.slice(-5));
});
