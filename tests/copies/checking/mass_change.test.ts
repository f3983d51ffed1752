import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { type TrackedProblem, trackProblems } from "../../../src/jobs/alerts/problem_tracker.ts";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import {
  countChanges,
  detectMassChange,
  findMassChange,
} from "../../../src/copies/replication/targets/mass_change.ts";
import { guideHold } from "../../../src/copies/replication/targets/hold_guide.ts";
import { Holds } from "../../../src/copies/replication/targets/holds.ts";
import { deriveTarget } from "../../../src/copies/replication/targets/server_target.ts";
import { Background } from "../../../src/base/async/background.ts";
import { AGELESS } from "../../../src/copies/replication/past/retention.ts";
import { ChangeCounter } from "../../../src/copies/replication/sync/change_counter.ts";
import { writeSystemRecord } from "../../../src/jobs/system_record.ts";
import { findUnanswered } from "../../../src/copies/replication/verify/extra_guard.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { COUNTED_QUEUE, parseEntry, queueOf } from "../../../src/store/rules/replication_queue.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const bucket = "photos";
const noCounts = () => ({ periods: [], found: [] });

/** Opens a bucket with a target, whose queue `check` processes. */
async function openBucket(objects: number, settings = {}) {
  const stack = new AsyncDisposableStack();
  const { path: dataDir } = stack.use(await TempDir.make());
  const store = stack.use(await openFileStore({ dataDir, durability: "relaxed", onFault() {} }));
  await store.createBucket(bucket, { owner: undefined, acl: "private" });
  const put = (key: number | string) => {
    const body = ReadableStream.from([crypto.getRandomValues(new Uint8Array(8))]);
    return store.put({ bucket, key: `${key}`, body, sizeHint: 8, finalize: () => NO_META });
  };
  await Promise.all(Array.from({ length: objects }, (_, key) => put(key)));
  const server = {
    id: "id",
    url: "/mirror",
    sealed: "",
    isDeclared: false,
    addedMs: 1,
    copiesDeletions: false,
    excluded: [],
    included: [],
  };
  const target = deriveTarget(server, bucket, 1);
  const replication = JSON.stringify([target]);
  await store.index.changeBucket(bucket, (old) => {
    assert(old);
    return { ...old, settings: { ...settings, replication } };
  });
  const filledMs = Date.now();
  await until(() => Date.now() > filledMs + 1, "a later time");
  const clock = { aheadMs: 0, jumpMs: 0 };
  const timers = {
    ...systemTimers,
    now: () => Date.now() + clock.aheadMs + clock.jumpMs,
    elapsed: () => systemTimers.elapsed() + clock.aheadMs,
  };
  const holds = new Holds({ store, timers, isOwn: () => true });
  return {
    store,
    put,
    holds,
    clock,
    target,
    counts: noCounts(),
    async check(nowMs = Date.now()) {
      const events = await store.index.listEvents(queueOf(bucket, COUNTED_QUEUE.id), 500);
      countChanges(this.counts, events.map(parseEntry));
      await store.index.removeEvents(events);
      await detectMassChange(store, bucket, this.counts, nowMs);
      const hold = findMassChange(bucket, this.counts);
      return hold && { ...hold.problem, ...guideHold(hold, [hold]) };
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

Deno.test("replacing a fifth of a bucket causes exactly one alert", async () => {
  await using world = await openBucket(150);
  for (let key = 0; key < 29; key++) await world.put(key);
  assertEquals(await world.check(), undefined);
  await world.store.delete({ bucket, key: "29" });
  const tracked: TrackedProblem[] = [];
  const messages = [];
  for (let minute = 0; minute < 70; minute++) {
    const nowMs = Date.now() + minute * 60_000;
    const problem = await world.check(nowMs);
    const { appeared, resolved } = trackProblems(tracked, problem ? [problem] : [], nowMs, true);
    messages.push(...appeared, ...resolved);
    await world.put(30 + minute);
  }
  assertEquals(messages.length, 1);
  assertMatch(messages.join(), /^31 objects in photos .*^zs3 restore photos --at=\S+Z$/ms);
});

Deno.test("lifecycle rules, a busy key and temporary objects are no mass change", async () => {
  await using world = await openBucket(30);
  for (let key = 1; key < 30; key++) {
    await world.put(0);
    await world.put(`temp-${key}`);
    await world.store.delete({ bucket, key: `temp-${key}` });
    await world.store.delete({ bucket, key: `${key}` }, undefined, { by: "lifecycle" });
  }
  assertEquals(await world.check(), undefined);
});

Deno.test("overwrites are counted while the target's queue is full", async () => {
  await using world = await openBucket(30);
  const replication = JSON.stringify([{ ...world.target, isOverflowed: true }]);
  await world.store.index.changeBucket(bucket, (old) => ({ ...old, settings: { replication } }));
  for (let key = 0; key < 30; key++) await world.put(key);
  assertMatch((await world.check()).message, /^30 objects in photos/);
});

Deno.test("a restore is no mass change", async () => {
  await using world = await openBucket(30);
  using object = await world.store.open({ bucket, key: "0" });
  const chunks = [await new Response(object.body()).bytes()];
  for (let key = 1; key < 30; key++) {
    const info = { ...object.info, meta: NO_META, key: `${key}` };
    await world.store.rewrite(info, undefined, ReadableStream.from(chunks), {});
  }
  assertEquals(await world.check(), undefined);
});

Deno.test("a cache has no mass changes", async () => {
  await using world = await openBucket(30, {
    quota: JSON.stringify({ bytes: 1000, whenFull: "evict" }),
  });
  for (let key = 0; key < 30; key++) await world.put(key);
  assertEquals(await world.check(), undefined);
});

Deno.test("a daily job becomes routine, unless it grows or replaces old objects", async () => {
  await using world = await openBucket(100);
  const results = [];
  for (const [day, length] of [25, 25, 25, 25, 50, 25].entries()) {
    const times = Array.from({ length }, (_, at) => (day + 1) * DAY_MS + at * 3000);
    const replacedMs = day === 5 ? 0 : day * DAY_MS;
    countChanges(
      world.counts,
      times.map((timeMs) => ({ kind: "found", timeMs, size: 1, replacedMs })),
    );
    const problem = await world.check(times.at(-1));
    results.push(problem && listOffers(problem)[0].time);
  }
  const endOf = (day: number) => `1970-01-0${day}T23:59:59.999Z`;
  assertEquals(results, [endOf(1), endOf(2), endOf(3), undefined, endOf(5), endOf(6)]);
});

const HOUR_MS = 3_600_000;

/** Edits a file at each time, and returns the time in the last alert's command, if there is one. */
async function findUndoMs(world, edits: number[]): Promise<number | undefined> {
  const problem = await edit(world, edits);
  return problem && Date.parse(listOffers(problem)[0].time);
}

/** Returns the time in each undo command with its number of objects, the latest first. */
function listOffers({ actions }) {
  return actions.filter(({ button }) => button?.kind === "undo")
    .map(({ command, button }) => ({ time: command.split("--at=")[1], objects: button.objects }));
}

/** Returns the last alert, or the first one. */
async function edit(world, edits: number[], stopsAtAlert = false) {
  let problem;
  for (const timeMs of edits) {
    countChanges(world.counts, [{ kind: "found", timeMs, size: 1, replacedMs: 0 }]);
    problem = await world.check(timeMs) ?? problem;
    if (problem && stopsAtAlert) break;
  }
  return problem;
}

function evenly(length: number, startMs: number, spanMs: number): number[] {
  return Array.from({ length }, (_, at) => startMs + Math.round(at * spanMs / length));
}

Deno.test("an even overwrite is found at any speed, and its own start is offered", async () => {
  await using world = await openBucket(300);
  const cases: [number, number[]][] = [
    [1000, [1_800_000, 15_000]],
    [HOUR_MS, [1_800_000, 120_000]],
    [5.5 * HOUR_MS, [5 * HOUR_MS, HOUR_MS, 600_000]],
    [40 * HOUR_MS, [5 * HOUR_MS]],
  ];
  for (const [spanMs, leadsMs] of cases) {
    world.counts = noCounts();
    const good = leadsMs.map((ms) => DAY_MS - ms);
    const problem = await edit(world, [...good, ...evenly(300, DAY_MS, spanMs)], true);
    assertMatch(
      listOffers(problem).map(({ time }) => time).join(),
      /01T23:59:59.999Z/,
      `${spanMs}`,
    );
  }
});

Deno.test("a burst that follows an hour without changes is offered first", async () => {
  await using world = await openBucket(100);
  const earlier = evenly(11, DAY_MS - 2 * HOUR_MS, 10);
  // A short pause does not end the burst.
  const burst = [...evenly(15, DAY_MS, 900), ...evenly(60, DAY_MS + 7000, 900)];
  assertEquals(listOffers(await edit(world, [...earlier, ...burst])), [
    { time: "1970-01-01T23:59:59.999Z", objects: 75 },
    { time: "1970-01-01T21:59:59.999Z", objects: 86 },
  ]);
});

Deno.test("each burst is offered for a mass change with a pause, or beside other work", async () => {
  await using world = await openBucket(100);
  // The first burst is a mass change by itself only in the last two cases.
  for (const [first, size] of [[1, 75], [16, 80], [15, 15], [30, 30], [80, 1]]) {
    world.counts = noCounts();
    const problem = await edit(world, [
      ...evenly(first, DAY_MS, 10),
      ...evenly(size, DAY_MS + 60_000, 10),
    ]);
    assertEquals(listOffers(problem), [
      { time: "1970-01-02T00:00:59.999Z", objects: size },
      { time: "1970-01-01T23:59:59.999Z", objects: first + size },
    ]);
  }
});

Deno.test("a key that is rewritten constantly does not move the offered time back", async () => {
  await using world = await openBucket(100);
  for (const timeMs of evenly(600, DAY_MS - 1_800_000, 1_800_000)) {
    countChanges(world.counts, [{ kind: "found", timeMs, size: 1, replacedMs: timeMs - 3000 }]);
  }
  const [{ time, objects }] = listOffers(await edit(world, evenly(75, DAY_MS, 900)));
  assertMatch(`${time} ${objects}`, /01T23:59:[45]\S+ 7\d$/);
});

Deno.test("a busy day is no mass change, and a clock that was ahead hides none", async () => {
  await using world = await openBucket(200);
  assertEquals(await findUndoMs(world, evenly(80, DAY_MS, 8 * HOUR_MS)), undefined);
  for (const startMs of [40 * DAY_MS, 3 * DAY_MS]) {
    assertEquals(await findUndoMs(world, evenly(80, startMs, 1000)), startMs - 1);
  }
});

Deno.test("slowly replacing files with others under new names is found at one half", async () => {
  await using world = await openBucket(100);
  const startMs = Date.now();
  for (const [at, timeMs] of evenly(50, startMs, 5 * HOUR_MS).entries()) {
    assertEquals(await world.check(timeMs), undefined);
    const key = `${at}`;
    await world.store.delete({ bucket, key }, undefined, { by: "lifecycle" });
    await world.put(`${key}.locked`);
    countChanges(world.counts, [{ kind: "missing", timeMs, size: 0, replacedMs: 0 }]);
  }
  assertMatch((await world.check(startMs + 5 * HOUR_MS)).message, /^50 objects/);
});

/** Has a new counter process the deletions of objects that were written at `replacedMs`. */
async function burst({ store, holds }, objects: number, startMs: number, replacedMs = 1) {
  const events = evenly(objects, startMs, 1000)
    .map((ms) => ({ sequencer: `${ms}`, text: `delete ${ms} 0 ${replacedMs}` }));
  const done = Promise.withResolvers();
  Object.assign(store.index, { listEvents: () => events, removeEvents: done.resolve });
  await using background = new Background(systemTimers, (_, error) => done.reject(error));
  new ChangeCounter({ store, holds, background, timers: systemTimers }).wake(bucket);
  await done.promise;
}

const ago = (minutes: number) => Date.now() - minutes * 60_000;
const accept = async ({ holds }) => (await holds.accept({ bucket })).map((it) => parseInt(it));

Deno.test("an acceptance does not silence a mass change that follows minutes later", async () => {
  await using world = await openBucket(100);
  await burst(world, 30, ago(10));
  assertEquals(await accept(world), [30]);
  await burst(world, 5, ago(8));
  assertEquals(world.holds.listProblems(), []);
  await burst(world, 65, ago(6));
  assertEquals(await accept(world), [5 + 65]);
  await burst(world, 1, ago(4));
  assertEquals(world.holds.listProblems(), []);
});

Deno.test("changes count after a step back of the clock, before and after an acceptance", async () => {
  await using world = await openBucket(0);
  await burst(world, 30, ago(1));
  await burst(world, 5, ago(10));
  assertEquals(await accept(world), [35]);
  await burst(world, 70, ago(20));
  assertEquals(await accept(world), [70]);
});

Deno.test("entries that a crash leaves in the queue count once", async () => {
  await using world = await openBucket(0);
  const startMs = ago(1);
  for (let run = 0; run < 3; run++) await burst(world, 25, startMs);
  assertEquals(await accept(world), [25]);
});

Deno.test("each mass change has its own alert, and a full list counts those that it omits", async () => {
  await using world = await openBucket(0);
  for (let at = 0; at < 12; at++) await burst(world, 20 + at, ago(2000 - 100 * at));
  assertEquals(new Set(world.holds.listProblems().map(({ subject }) => subject)).size, 10);
  const messages = await world.holds.accept({ bucket });
  assertEquals(messages.map((it) => parseInt(it)), [20, 21, 22, 23, 24, 25, 26, 27, 28, 31]);
  assertMatch(messages.at(-1), /after 2 unlisted mass changes$/);
});

Deno.test("without a past, a mass change is shown for an hour and protects for a week", async () => {
  await using world = await openBucket(0);
  const { holds, clock } = world;
  await burst(world, 30, ago(1));
  assert(holds.horizonOf(bucket, 1000) !== AGELESS);
  const guarded = { bucket, holds, counter: { settle: () => true } };
  const results = [];
  for (clock.aheadMs of [0, 2 * HOUR_MS, 8 * DAY_MS]) {
    results.push([holds.listProblems().length, !!await findUnanswered(guarded)]);
  }
  assertEquals(results, [[1, true], [0, true], [0, false]]);
});

Deno.test("the correction of a late clock ends no report of a mass change", async () => {
  for (const jumpMs of [3 * HOUR_MS, 400 * DAY_MS]) {
    await using world = await openBucket(0);
    const { holds, clock } = world;
    await holds.update();
    await burst(world, 30, ago(1));
    clock.jumpMs = jumpMs;
    assertEquals(holds.listProblems().length, 1);
    clock.aheadMs = 2 * HOUR_MS;
    assertEquals(holds.listProblems().length, 0);
  }
});

Deno.test("the holds and the routine job that release 0.9.0 recorded survive", async () => {
  await using world = await openBucket(0);
  const holdOf = (objects: number) => {
    const problem = { kind: "mass-change", subject: bucket, message: `${objects}`, remedy: "" };
    return { sinceMs: objects, untilMs: objects, problem };
  };
  const holds = { answers: 0, accepted: [], held: [{ ...holdOf(40), next: holdOf(50) }] };
  await writeSystemRecord(world.store, "replication/holds", holds, undefined);
  const found = [3, 2, 1].map((days) => Date.now() - days * DAY_MS)
    .map((ms) => ({ sinceMs: ms, undoMs: ms - 1, lastMs: ms, objects: 25, deleted: 0 }));
  const key = `replication/${bucket}.${world.target.id}.json`;
  await writeSystemRecord(world.store, key, { changes: { periods: [], found } }, undefined);
  await burst(world, 25, ago(1), found[2].lastMs);
  assertEquals(await accept(world), [40, 50]);
});

Deno.test("changes leave their queue only after their hold and their counts are stored", async () => {
  for (const [part, write] of [["holds", "report"], ["store", "put"]]) {
    await using world = await openBucket(0);
    world[part][write] = () => Promise.reject(new Error("refused"));
    await assertRejects(() => burst(world, part === "holds" ? 30 : 1, ago(1)), Error, "refused");
  }
});
