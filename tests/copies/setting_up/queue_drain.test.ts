/** Tests when the queue starts its copies, in virtual time. */

import { assertEquals } from "@std/assert";
import { nextTurn } from "../../../src/base/async/concurrency.ts";
import { GiB, KiB, MiB } from "../../../src/base/limits.ts";
import {
  QueueDrain,
  REPLICATION_BATCH_MAX,
} from "../../../src/copies/replication/sync/queue_drain.ts";

/** Drains `world.queue`, and passes each key that is copied to `sync`. */
function drainOf(world, sync, moves?, scan?) {
  const index = {
    moves,
    listEvents: (_queue, limit, after) =>
      world.queue.slice(world.queue.indexOf(after) + 1).slice(0, limit),
    removeEvents: (events) => world.queue = world.queue.filter((it) => !events.includes(it)),
  };
  return new QueueDrain({
    store: { index, knownSettings: () => world.settings },
    bucket: "own",
    target: { id: "id", url: "/mirror", rules: [] },
    progress: { failures: world.failures ?? [] },
    save: world.save,
    destination: { sharesSyncs: world.sharesSyncs },
    copier: { ready() {}, sync },
    background: { run: (_name, work) => work() },
    timers: {
      elapsed: () => world.second * 1000,
      after: (_ms, done) => (queueMicrotask(done), () => {}),
    },
    signal: new AbortController().signal,
    catchUp: { coveredSequence: 0 },
    scan,
  });
}

/** Changes a file at the first `changes` steps, and returns the seconds at which it is copied. */
async function simulate(
  kind: string,
  size: number,
  stepSeconds: number,
  changes: number,
  {
    growth = 0,
    replaced = " 1",
    waitSecond = Infinity,
    isCluster = false,
    onStep = (_queue, _world) => {},
  } = {},
) {
  const world = { second: 0, queue: [] };
  const copies = [];
  const scan = {
    // The search that queues an entry has begun before that entry.
    ensureSearched: ({ second }) => second < world.second,
    isUrgent: ({ second }) => second <= waitSecond && waitSecond <= world.second,
  };
  const sync = () => copies.push(world.second);
  const drain = drainOf(world, sync, undefined, isCluster ? undefined : scan);
  for (; changes > 0 || world.queue.length > 0; world.second += stepSeconds) {
    const text = `${kind} ${world.second * 1000} ${size += growth}${replaced}`;
    if (changes-- > 0) world.queue.push({ key: "log", text, second: world.second });
    await drain.run();
    onStep(world.queue, world);
  }
  return copies;
}

Deno.test("a failure is stored before its entry leaves the queue", async () => {
  const queuedAtSave = [];
  const world = {
    second: 0,
    queue: [{ key: "refused", text: "write 0 0", sequencer: "1" }],
    failures: [],
    save: () => queuedAtSave.push(world.queue.length),
  };
  const drain = drainOf(world, ({ key }) => world.failures.push({ key }));
  while (world.queue.length > 0) await drain.run();
  assertEquals(queuedAtSave, [1]);
});

Deno.test("the new key of a move follows the old one, and its entries stay in order", async () => {
  const others = Array.from({ length: REPLICATION_BATCH_MAX }, (_, at) => [`${at}`, "write"]);
  const queue = [["new", "found"], ...others, ["old", "missing"], ["new", "delete"]]
    .map(([key, kind], at) => ({ key, text: `${kind} ${at} 0`, sequencer: "1" }));
  const world = { second: 0, queue };
  const copies = [];
  const moves = { listOldKeys: ({ key }) => key === "new" ? ["old"] : [], findNewKey() {} };
  const drain = drainOf(world, ({ key, changesMs }) => copies.push([key, ...changesMs]), moves);
  while (world.queue.length > 0) await drain.run();
  assertEquals(copies.slice(others.length), [["old", 501], ["new", 0, 502]]);
});

Deno.test("the new key of a move also waits for the search that the old one needs", async () => {
  const queue = [["new", "found"], ["old", "missing"]]
    .map(([key, kind], at) => ({ key, text: `${kind} ${at} 0`, sequencer: `${at + 1}` }));
  const world = { second: 0, queue, searched: 1 };
  const copies = [];
  const moves = { listOldKeys: ({ key }) => key === "new" ? ["old"] : [], findNewKey() {} };
  const scan = { ensureSearched: ({ sequencer }) => Number(sequencer) <= world.searched };
  const drain = drainOf(world, ({ key }) => copies.push(key), moves, scan);
  for (let sweep = 0; sweep < 3; sweep++) await drain.run();
  world.searched = 2;
  while (world.queue.length > 0) await drain.run();
  assertEquals(copies, ["old", "new"]);
});

Deno.test("a mirror's slots are refilled in batches, and other targets' one by one", async () => {
  for (const [sharesSyncs, expected] of [[true, [32, 32, 48]], [false, [33, 47, 48]]]) {
    const queue = Array.from({ length: 64 }, (_, at) => ({ key: `${at}`, text: "delete 0 0" }));
    const world = { second: 0, queue, sharesSyncs };
    const running = [];
    const started = [];
    let count = 0;
    const sync = () => (count++, new Promise((resolve) => running.push(resolve)));
    const draining = drainOf(world, sync).run();
    await nextTurn();
    for (const ended of [1, 14, 1, 32, 16]) {
      for (const end of running.splice(0, ended)) end(true);
      await nextTurn();
      started.push(count);
    }
    await draining;
    assertEquals(started, [...expected, 64, 64]);
  }
});

Deno.test("ten appends to a file of 8 MiB take three copies", async () => {
  assertEquals(await simulate("found", 8 * MiB, 8, 10), [0, 32, 96]);
});

Deno.test("the pause doubles up to an hour, and all waiting changes share one copy", async () => {
  const copies = await simulate("found", 100 * GiB, 6, 1300);
  const pauses = copies.slice(1).map((second, at) => second - copies[at]);
  assertEquals(pauses, [30, 60, 120, 240, 480, 960, 1920, 3600, 3600]);
});

Deno.test("small objects, rare edits and periodic uploads do not wait", async () => {
  assertEquals(await simulate("found", MiB, 1, 3), [0, 1, 2]);
  assertEquals(await simulate("write", MiB, 1, 4), [0, 1, 2, 3]);
  assertEquals(await simulate("write", GiB, 1, 4), [0, 1, 2, 3]);
  assertEquals(await simulate("write", GiB, 300, 6, { growth: 1 }), [0, 300, 600, 900, 1200, 1500]);
  assertEquals(await simulate("found", 8 * MiB, 90, 4), [0, 90, 180, 270]);
});

Deno.test("a new file that never rests is copied, and then at its pace", async () => {
  const copies = await simulate("found", 8 * MiB, 3, 70, { replaced: "" });
  assertEquals(copies, [27, 57, 117, 198, 279]);
});

Deno.test("a new file that is soon complete is copied once", async () => {
  assertEquals(await simulate("found", 8 * MiB, 3, 5, { replaced: "" }), [15]);
});

Deno.test("frequent appends through S3 share their copies, and do not fill the queue", async () => {
  let longest = 0;
  const onStep = (queue) => longest = Math.max(longest, queue.length);
  const copies = await simulate("write", 8 * MiB, 1, 200, { replaced: "", growth: 1, onStep });
  assertEquals([copies, longest], [[0, 1, 31, 91, 172, 253], 15]);
});

Deno.test("a small log that keeps growing is copied at the pace of its size", async () => {
  for (const kind of ["write", "found"]) {
    const copies = await simulate(kind, 900_000, 1, 40, { growth: 100 });
    assertEquals(copies, [0, 1, 2, 3, 12, 21, 30, 39]);
  }
  assertEquals(await simulate("write", KiB, 1, 6, { growth: 100 }), [0, 1, 2, 3, 4, 5]);
});

Deno.test("an overwrite that is no longer ends the pause of a small object", async () => {
  const onStep = (queue, { second }) => {
    if (second === 4) queue.push({ key: "log", text: "write 4000 900000", second });
  };
  assertEquals(await simulate("write", 900_000, 1, 5, { growth: 100, onStep }), [0, 1, 2, 3, 5]);
});

Deno.test("a wait ends a pause, and a cluster has none", async () => {
  assertEquals(await simulate("write", GiB, 1, 9, { growth: 1, waitSecond: 5 }), [0, 1, 5, 65]);
  assertEquals(await simulate("found", GiB, 3, 3, { replaced: "", waitSecond: 3 }), [3, 33]);
  assertEquals(await simulate("write", GiB, 1, 4, { growth: 1, isCluster: true }), [0, 1, 2, 3]);
});

Deno.test("a bucket that evicts pauses until the paused keys take half of it", async () => {
  const simulateQuota = (whenFull: string, bytes: number) => {
    const onStep = (_queue, world) => {
      if (world.second === 3) world.settings = { quota: JSON.stringify({ bytes, whenFull }) };
    };
    return simulate("write", 8 * MiB, 1, 7, { growth: 1, onStep });
  };
  assertEquals(await simulateQuota("evict", 17 * MiB), [0, 1, 31]);
  assertEquals(await simulateQuota("evict", 15 * MiB), [0, 1, 4, 5, 6]);
  assertEquals(await simulateQuota("refuse", 15 * MiB), [0, 1, 31]);
});
