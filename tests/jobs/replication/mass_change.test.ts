import { assert, assertEquals, assertMatch } from "@std/assert";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { type TrackedProblem, trackProblems } from "../../../src/jobs/alerts/problem_tracker.ts";
import { NO_META } from "../../../src/jobs/import/remote_source.ts";
import {
  type ChangeCounts,
  countChanges,
  detectMassChange,
  findMassChange,
} from "../../../src/jobs/replication/mass_change.ts";
import { deriveTarget } from "../../../src/jobs/replication/server/server_target.ts";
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
  return {
    ...{ store, put, progress },
    async check(nowMs = Date.now()) {
      const events = await store.index.listEvents(queueOf(bucket, target.id), 500);
      countChanges(progress, events.map(parseEntry));
      await store.index.removeEvents(events);
      await detectMassChange(store, bucket, progress.changes, nowMs);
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

Deno.test("a slow mass change is found, and a daily one becomes usual", async () => {
  await using world = await openBucket(100);
  const results = [];
  for (const [day, length] of [25, 25, 25, 25, 100].entries()) {
    const times = Array.from({ length }, (_, at) => (day + 1) * DAY_MS + at * 30_000);
    countChanges(
      world.progress,
      times.map((timeMs) => ({ kind: "found", timeMs, size: 1, replacedMs: 0 })),
    );
    results.push((await world.check(times.at(-1)))?.remedy?.split("=")[1]);
  }
  const endOf = (day: number) => `1970-01-0${day}T23:59:59.999Z`;
  assertEquals(results, [endOf(1), endOf(2), endOf(3), undefined, endOf(5)]);
});
