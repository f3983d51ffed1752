/** Tests the bounds on the time of a change by hand, with a clock that the test sets. */

import { assertEquals } from "@std/assert";
import { SearchTimes } from "../../src/standalone/catalog/search_times.ts";

const SECOND = 1_000;
const HOUR = 3_600_000;

function openWorld() {
  const stored = new Map<string, number>();
  const catalog = {
    read: { findSearchedMs: (bucket) => stored.get(bucket) },
    transact: (apply) => Promise.resolve(apply({ setSearchedMs: stored.set.bind(stored) })),
  };
  const { now } = Date;
  const world = {
    nowMs: HOUR,
    open: () => new SearchTimes(catalog),
    [Symbol.dispose]: () => Date.now = now,
  };
  Date.now = () => world.nowMs;
  return world;
}

Deno.test("a change that the watcher missed is bounded by its file, or by the search", async () => {
  using world = openWorld();
  const times = world.open();
  await times.noteSearch("a", HOUR, true);
  world.nowMs = 5 * HOUR;
  assertEquals(times.findUnseenMs("a", 5 * HOUR - SECOND), undefined);
  assertEquals(times.findUnseenMs("a", 3 * HOUR), 3 * HOUR);
  assertEquals(times.findUnseenMs("a"), HOUR);
});

Deno.test("a reported change is accurate for a minute, also in a moved folder", async () => {
  using world = openWorld();
  const times = world.open();
  await times.noteSearch("a", HOUR, true);
  world.nowMs = 5 * HOUR;
  times.endQuiet("a");
  world.nowMs += 59 * SECOND;
  assertEquals([times.findUnseenMs("a"), times.findUnseenMs("a", SECOND)], [undefined, undefined]);
  world.nowMs += 2 * SECOND;
  times.endQuiet("a");
  assertEquals(times.findUnseenMs("a", world.nowMs), 5 * HOUR);
});

Deno.test("the next process continues from the stop, or after a crash from a search", async () => {
  using world = openWorld();
  const times = world.open();
  assertEquals(times.findUnseenMs("watched"), undefined);
  await times.noteSearch("watched", HOUR, true);
  await times.noteSearch("unwatched", HOUR, false);
  world.nowMs = 2 * HOUR;
  const findAll = () => ["watched", "unwatched"].map((it) => world.open().findUnseenMs(it));
  assertEquals(findAll(), [HOUR, HOUR]);
  await times.close();
  assertEquals(findAll(), [2 * HOUR, HOUR]);

  world.nowMs = 3 * HOUR;
  await world.open().close();
  assertEquals(findAll(), [2 * HOUR, HOUR]);
});
