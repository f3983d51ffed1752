/** Eviction for the sake of a node's disk, whose space returns only after the grace period. */

import { assert, assertEquals } from "@std/assert";
import { NodeRoom } from "../../../src/cluster/blocks/node/node_room.ts";

const GB = 1e9;
const GRACE_MS = 600_000;
const TICK_MS = 5_000;

/** Models one of six nodes, which has a disk of 100 GB and half of the cluster's objects. */
function openNode(otherBytes: number, cachedBytes: number) {
  let nowMs = 0;
  const garbage = [];
  const cache = {
    bytes: cachedBytes,
    writtenBytes: 0,
    freedBytes: 0,
    findOldestMs: () => 0,
    giveWay(wanted: number) {
      const bytes = Math.min(Math.ceil(wanted), cache.bytes);
      cache.bytes -= bytes;
      cache.freedBytes += bytes;
      if (garbage.at(-1)?.timeMs !== nowMs) garbage.push({ timeMs: nowMs, bytes: 0 });
      garbage.at(-1).bytes += bytes;
      return Promise.resolve(bytes);
    },
  };
  const findFree = () => {
    const left = garbage.filter(({ timeMs }) => timeMs + GRACE_MS > nowMs);
    return 100 * GB - otherBytes - left.reduce((sum, { bytes }) => sum + bytes, cache.bytes) / 2;
  };
  const room = new NodeRoom({
    timers: { elapsed: () => nowMs },
    measure: () => ({ totalBytes: 100 * GB, freeBytes: findFree() }),
    countNodes: () => 6,
    replicas: 3,
    graceMs: GRACE_MS,
  });
  room.listCaches = () => [cache];
  /** Runs for an hour, and returns the least free space. */
  const run = async (bytesPerTick: number) => {
    let freeMin = Infinity;
    for (const endMs = nowMs + 3_600_000; nowMs < endMs; nowMs += TICK_MS) {
      cache.bytes += bytesPerTick;
      cache.writtenBytes += bytesPerTick;
      await room.maintain();
      freeMin = Math.min(freeMin, findFree());
    }
    return freeMin;
  };
  return { room, cache, run };
}

Deno.test("a fifth of the disk can be written to a cache in every grace period", async () => {
  const { room, cache, run } = openNode(0, 0);
  assertEquals(room.findCapacity(), 200 * GB);
  const freeMin = await run(40 * GB * TICK_MS / GRACE_MS);
  assert(freeMin > 5 * GB, `${freeMin} bytes were free`);
  assert(cache.bytes > 120 * GB, `${cache.bytes} bytes are cached`);
});

Deno.test("a node does not evict again while it waits for the space", async () => {
  const { cache, run } = openNode(45 * GB, 100 * GB);
  await run(0);
  assertEquals(Math.round(cache.bytes / GB), 90);
});

Deno.test("a small cache survives on a disk that other data has nearly filled", async () => {
  const { cache, run } = openNode(95 * GB, 2 * GB);
  await run(0);
  assertEquals(cache.bytes, 2 * GB);
});
