import { assert, assertEquals, assertMatch } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { type TrackedProblem, trackProblems } from "../../../src/jobs/alerts/problem_tracker.ts";
import { NO_META } from "../../../src/jobs/import/remote_source.ts";
import {
  type ChangeCounts,
  countChanges,
  detectMassChange,
  findMassChange,
} from "../../../src/jobs/replication/targets/mass_change.ts";
import { findUnaccepted, Holds } from "../../../src/jobs/replication/targets/holds.ts";
import { deriveTarget } from "../../../src/jobs/replication/targets/server_target.ts";
import { findUnanswered } from "../../../src/jobs/replication/verify/extra_guard.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { parseEntry, queueOf } from "../../../src/store/rules/replication_queue.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const bucket = "photos";

/** Opens a bucket with a target, whose queue `check` processes. */
async function openBucket(objects: number, settings = {}) {
  const stack = new AsyncDisposableStack();
  const { path: dataDir } = stack.use(await TempDir.make());
  const store = stack.use(await openFileStore({ dataDir, durability: "relaxed", onFault() {} }));
  await store.createBucket(bucket, { owner: undefined, acl: "private" });
  const put = (key: number | string) => {
    const body = ReadableStream.from([crypto.getRandomValues(new Uint8Array(8))]);
    return store.put({ bucket, key: `${key}`, body, sizeHint: 8, seal: () => NO_META });
  };
  await Promise.all(Array.from({ length: objects }, (_, key) => put(key)));
  const server = {
    ...{ id: "id", url: "/mirror", sealed: "", isDeclared: false, addedMs: 1 },
    ...{ copiesDeletions: false, excluded: [], included: [] },
  };
  const target = deriveTarget(server, bucket, 1);
  const replication = JSON.stringify([target]);
  await store.index.changeBucket(bucket, (old) => {
    assert(old);
    return { ...old, settings: { ...settings, replication } };
  });
  const filledMs = Date.now();
  await until(() => Date.now() > filledMs + 1, "a later time");
  const progress: { changes?: ChangeCounts } = {};
  const holds = new Holds({ store, timers: systemTimers, isOwn: () => true });
  await holds.update();
  return {
    ...{ store, put, progress, holds },
    async check(nowMs = Date.now()) {
      const events = await store.index.listEvents(queueOf(bucket, target.id), 500);
      countChanges(progress, events.map(parseEntry), holds.acceptedChanges(bucket));
      await store.index.removeEvents(events);
      await detectMassChange(store, bucket, progress.changes, nowMs, holds.acceptedChanges(bucket));
      return findMassChange(bucket, progress.changes, nowMs);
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
  assertMatch(messages.join(), /^31 objects in photos .*zs3 restore photos --at=\S+Z$/);
  assertEquals(await world.check(Date.now() + DAY_MS), undefined);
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
      world.progress,
      times.map((timeMs) => ({ kind: "found", timeMs, size: 1, replacedMs })),
    );
    results.push((await world.check(times.at(-1)))?.remedy?.split("=")[1]);
  }
  const endOf = (day: number) => `1970-01-0${day}T23:59:59.999Z`;
  assertEquals(results, [endOf(1), endOf(2), endOf(3), undefined, endOf(5), endOf(6)]);
});

const HOUR_MS = 3_600_000;

/** Edits a file at each time, and returns the time in the last alert's command, if there is one. */
async function findUndoMs(world, edits: number[]): Promise<number | undefined> {
  const problem = await edit(world, edits);
  return problem && Date.parse(problem.remedy.split("--at=")[1]);
}

/** Returns the last alert, or the first one. */
async function edit(world, edits: number[], stopsAtAlert = false) {
  let problem;
  for (const timeMs of edits) {
    countChanges(world.progress, [{ kind: "found", timeMs, size: 1, replacedMs: 0 }]);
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
    delete world.progress.changes;
    const good = leadsMs.map((ms) => DAY_MS - ms);
    const { remedy } = await edit(world, [...good, ...evenly(300, DAY_MS, spanMs)], true);
    assertMatch(remedy, /01T23:59:59.999Z \(\d+ objects\).*--at=TIME$/, `${spanMs}: ${remedy}`);
  }
});

Deno.test("a time is suggested for a burst that follows an hour without changes", async () => {
  await using world = await openBucket(100);
  const earlier = evenly(11, DAY_MS - 2 * HOUR_MS, 10);
  // A short pause does not end the burst.
  const burst = [...evenly(15, DAY_MS, 900), ...evenly(60, DAY_MS + 7000, 900)];
  assertMatch(
    (await edit(world, [...earlier, ...burst])).remedy,
    /are 1970-01-01T21:59:59.999Z \(86 objects\)\. .*--at=1970-01-01T23:59:59.999Z$/,
  );
});

Deno.test("no time is suggested for a mass change with a pause, or beside other work", async () => {
  await using world = await openBucket(100);
  // The first burst is a mass change by itself only in the last two cases.
  for (const [first, size] of [[1, 75], [16, 80], [15, 15], [30, 30], [80, 1]]) {
    delete world.progress.changes;
    const { remedy } = await edit(world, [
      ...evenly(first, DAY_MS, 10),
      ...evenly(size, DAY_MS + 60_000, 10),
    ]);
    assertEquals(remedy.match(/\d\d:\S+ \(\d+|--at=.*/g), [
      `23:59:59.999Z (${first + size}`,
      `00:00:59.999Z (${size}`,
      "--at=TIME",
    ]);
  }
});

Deno.test("a key that is rewritten constantly does not move the offered time back", async () => {
  await using world = await openBucket(100);
  for (const timeMs of evenly(600, DAY_MS - 1_800_000, 1_800_000)) {
    countChanges(world.progress, [{ kind: "found", timeMs, size: 1, replacedMs: timeMs - 3000 }]);
  }
  const { remedy } = await edit(world, evenly(75, DAY_MS, 900));
  assertMatch(remedy, /01T23:59:[45]\S+ \(7\d objects\).*--at=TIME$/);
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
    countChanges(world.progress, [{ kind: "missing", timeMs, size: 0, replacedMs: 0 }]);
  }
  assertMatch((await world.check(startMs + 5 * HOUR_MS)).message, /^50 objects/);
});

/** Records a burst that starts some minutes ago, and updates the holds as a replicator does. */
async function burst(world, objects: number, minutesAgo: number, isShown = true) {
  const { holds, progress } = world;
  const times = evenly(objects, Date.now() - minutesAgo * 60_000, 1000);
  const entries = times.map((timeMs) => ({ kind: "found", timeMs, size: 1, replacedMs: 0 }));
  countChanges(progress, entries, holds.acceptedChanges(bucket));
  await world.check(times.at(-1));
  const change = findUnaccepted(holds, bucket, progress, times.at(-1));
  if (change !== undefined && isShown) await holds.confirm(change);
}

const countsOf = (messages: string[]) => messages.map((message) => parseInt(message));

Deno.test("an acceptance does not silence a mass change that follows minutes later", async () => {
  await using world = await openBucket(100);
  await burst(world, 30, 10);
  assertEquals(countsOf(await world.holds.accept(bucket)), [30]);
  await burst(world, 5, 8);
  assertEquals(world.holds.listProblems(), []);
  await burst(world, 65, 6);
  assertEquals(countsOf(await world.holds.accept(bucket)), [5 + 65]);
  await burst(world, 1, 4);
  assertEquals(world.holds.listProblems(), []);
});

Deno.test("an acceptance covers only the changes that it prints", async () => {
  await using world = await openBucket(100);
  await burst(world, 30, 10);
  await burst(world, 70, 8, false);
  assertEquals(countsOf(await world.holds.accept(bucket)), [30]);
  assertMatch((await world.check()).message, /^70 objects/);
  assert(findUnaccepted(world.holds, bucket, world.progress, Date.now()));
});

Deno.test("a second unanswered mass change stays in the status until it is accepted", async () => {
  await using world = await openBucket(100);
  await burst(world, 30, 600);
  await burst(world, 70, 300);
  assertEquals(countsOf(world.holds.listProblems().map(({ message }) => message)), [30, 70]);
  assertEquals(countsOf(await world.holds.accept(bucket)), [30, 70]);
  assertEquals(world.holds.listProblems(), []);
});

/** Returns the queue entries for deleting objects that were written a minute earlier. */
function deleteRecent(objects: number, minutesAgo: number) {
  const startMs = Date.now() - minutesAgo * 60_000;
  return evenly(objects, startMs, 1000)
    .map((timeMs) => ({ kind: "delete", timeMs, replacedMs: startMs - 60_000 }));
}

Deno.test("a mass change of new objects within the hour is reported and accepted too", async () => {
  await using world = await openBucket(0);
  const { holds, progress } = world;
  for (const [objects, minutesAgo] of [[20, 10], [30, 5]]) {
    countChanges(progress, deleteRecent(objects, minutesAgo));
    await world.check();
    await holds.confirm(findUnaccepted(holds, bucket, progress, Date.now()));
  }
  const findRecent = () => findUnaccepted(holds, bucket, progress, Date.now());
  const reported = holds.listProblems([findRecent()]).map(({ message }) => message);
  assertEquals(countsOf(reported), [20, 30]);
  assertEquals(countsOf(await holds.accept(bucket)), [20, 30]);
  assertEquals(findRecent(), undefined);
});

/** Holds what the targets have found. Each list has the entries that one target has counted. */
async function holdAtTargets(world, ...counted) {
  const { store, holds } = world;
  await store.index.changeBucket(bucket, (old) => {
    const [target] = JSON.parse(old.settings.replication);
    const replication = JSON.stringify(counted.map((_, at) => ({ ...target, id: `${at}` })));
    return { ...old, settings: { replication } };
  });
  const readProgress = async ({ target }) => {
    const progress = {};
    for (const entry of counted[target.id]) {
      countChanges(progress, [entry]);
      await detectMassChange(store, bucket, progress.changes, entry.timeMs);
    }
    return progress;
  };
  await findUnanswered({ store, bucket, holds, readProgress }, true);
}

Deno.test("a target that lags behind does not limit the change that is held", async () => {
  await using world = await openBucket(0);
  const entries = deleteRecent(100, 1);
  await holdAtTargets(world, entries.slice(0, 25), entries, entries.slice(0, 40));
  assertEquals(countsOf(await world.holds.accept(bucket)), [100]);
});

Deno.test("a change that only a lagging target still reports is printed too", async () => {
  await using world = await openBucket(0);
  const first = deleteRecent(100, 10);
  await holdAtTargets(world, [...first, ...deleteRecent(30, 5)], first);
  assertEquals(countsOf(await world.holds.accept(bucket)), [100, 30]);
});

Deno.test("a change is printed in parts until one target has counted all of it", async () => {
  await using world = await openBucket(0);
  const entries = deleteRecent(100, 1);
  const listCounts = () => countsOf(world.holds.listProblems().map(({ message }) => message));
  await holdAtTargets(world, entries.slice(0, 25), entries.slice(5));
  assertEquals(listCounts(), [25, 95]);
  await holdAtTargets(world, entries, entries.slice(5));
  assertEquals(countsOf(await world.holds.accept(bucket)), [100]);
});
