/** Tests lifecycle rules against clients that make changes between evaluation and removal. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { Lifecycle } from "../../src/jobs/lifecycle.ts";
import type { LifecycleRule } from "../../src/store/rules/lifecycle.ts";
import type { ObjectStore } from "../../src/store/object_store.ts";
import { findObject } from "../../src/store/find_object.ts";
import { at, BUCKET, createBucket, PLAIN_META, put } from "../contract/object_store/support.ts";
import { runJob } from "../support/stores/run_job.ts";
import { changedStore, openMemoryStore } from "../support/stores/memory_store.ts";

const DAY_MS = 86_400_000;
const RULE = { id: "r", isEnabled: true, filter: {} };
const AFTER_A_DAY = { ...RULE, expiration: { kind: "days", days: 1 } } as const;

async function setUp(rule: LifecycleRule) {
  const clock = { nowMs: Date.UTC(2026, 0, 1), now: () => clock.nowMs };
  const store = await openMemoryStore({ clock });
  const setRules = (name: string) =>
    store.updateBucket(name, { settings: { lifecycle: JSON.stringify([rule]) } });
  await createBucket(store, BUCKET);
  await setRules(BUCKET);
  /**
   * Runs the rules three days later. `changes` overrides store methods to inject concurrent
   * changes.
   */
  const run = (changes: (store: ObjectStore) => Partial<ObjectStore>) => openJob(changes)();
  const openJob = (changes: (store: ObjectStore) => Partial<ObjectStore>) => {
    clock.nowMs += 3 * DAY_MS;
    const log = { notice: () => {}, request: () => {}, fault: () => {} };
    const changed = changedStore(store, changes(store));
    const job = new Lifecycle({ clock, log, dayMs: DAY_MS, store: changed });
    return () => runJob(job, changed);
  };
  const runWith = (between: () => Promise<unknown>) =>
    run((store) => ({
      async listVersions(bucket, query) {
        const page = await store.listVersions(bucket, query);
        await between();
        return page;
      },
    }));
  const isThere = async (key: string) => await findObject(store, at(key)) !== undefined;
  return { store, run, openJob, runWith, isThere, setRules };
}

Deno.test("lifecycle: an object that replaces a delete marker is not removed", async () => {
  const { store, runWith, isThere } = await setUp({ ...RULE, expiration: { kind: "markers" } });
  await store.updateBucket(BUCKET, { versioning: "Suspended" });
  await store.delete(at("k"));
  await runWith(() => put(store, "k", "new"));
  assertEquals(await isThere("k"), true);
});

Deno.test("lifecycle: an object is kept if its tag or the rule is removed during a run", async () => {
  const changes = [
    (store: ObjectStore) => store.update(at("k"), { tags: {} }),
    (store: ObjectStore) => store.updateBucket(BUCKET, { settings: { lifecycle: null } }),
  ];
  for (const change of [undefined, ...changes]) {
    const { store, runWith, isThere } = await setUp({
      ...AFTER_A_DAY,
      filter: { tags: { a: "b" } },
    });
    await put(store, "k", "x", { meta: { ...PLAIN_META, tags: { a: "b" } } });
    await runWith(async () => await change?.(store));
    assertEquals(await isThere("k"), change !== undefined);
  }
});

Deno.test("lifecycle: a key keeps all its versions if it is written during a run", async () => {
  for (const versioning of [undefined, "Enabled"] as const) {
    const expiration = { kind: "days", days: 1, isAllVersions: true } as const;
    const { store, run, runWith } = await setUp({ ...RULE, expiration });
    const query = { prefix: "", delimiter: "", after: undefined, limit: 10 };
    const count = async () => (await store.listVersions(BUCKET, query)).entries.length;
    if (versioning) await store.updateBucket(BUCKET, { versioning });
    for (const text of ["1", "2"]) await put(store, "k", text);
    await runWith(() => put(store, "k", "2"));
    assertEquals(await count(), versioning ? 3 : 1);
    await run(() => ({}));
    assertEquals(await count(), 0);
  }
});

Deno.test("lifecycle: an unreadable bucket does not block other buckets", async () => {
  const { store, run, setRules, isThere } = await setUp(AFTER_A_DAY);
  await createBucket(store, "a-first");
  await setRules("a-first");
  await put(store, "k", "x");
  await run((store) => ({
    listVersions(bucket, query) {
      if (bucket === "a-first") throw new S3Error("ServiceUnavailable");
      return store.listVersions(bucket, query);
    },
  }));
  assertEquals(await isThere("k"), false);
});

Deno.test("lifecycle: the marker of a move stays until the objects below it are gone", async () => {
  const { store, run } = await setUp({ ...RULE, noncurrent: { days: 1 } });
  await store.updateBucket(BUCKET, { versioning: "Enabled", settings: { lock: "{}" } });
  const { versionId } = await put(store, "k", "held", {
    meta: { ...PLAIN_META, lock: { isHeld: true } },
  });
  await store.delete(at("k"), undefined, { movedTo: `${BUCKET}/elsewhere` });
  await put(store, "k", "another file");
  const runAndList = async () => {
    await run(() => ({}));
    const query = { prefix: "", delimiter: "", after: undefined, limit: 10 };
    return (await store.listVersions(BUCKET, query)).entries.map(({ kind }) => kind);
  };
  assertEquals(await runAndList(), ["object", "marker", "object"]);
  await store.update({ ...at("k"), versionId }, { lock: { isHeld: false } });
  await runAndList();
  assertEquals(await runAndList(), ["object"]);
});

Deno.test("lifecycle: an object that replaces an expired one during a run is kept", async () => {
  const { store, runWith, isThere } = await setUp(AFTER_A_DAY);
  await put(store, "k", "old");
  await runWith(() => put(store, "k", "new"));
  assertEquals(await isThere("k"), true);
});

Deno.test("lifecycle: a failed deletion blocks no other key, but an outage ends the run", async () => {
  const { store, run, isThere } = await setUp(AFTER_A_DAY);
  const keys = Array.from({ length: 50 }, (_, index) => `${index}`);
  for (const key of keys) await put(store, key, "x");
  let failures = 0;
  const refuse = () => (failures++, Promise.reject(new Error("refused")));
  await assertRejects(() => run(() => ({ delete: refuse })), Error, "refused");
  assert(failures < keys.length);
  const refuseFirst = (target, ...rest) =>
    target.key === "0" ? refuse() : store.delete(target, ...rest);
  await assertRejects(() => run(() => ({ delete: refuseFirst })), Error, "refused");
  for (const key of keys) assertEquals(await isThere(key), key === "0");
});

Deno.test("lifecycle: later runs get past many undeletable objects", async () => {
  const { store, openJob, isThere } = await setUp(AFTER_A_DAY);
  for (let index = 0; index < 200; index++) await put(store, `${index}`, "x");
  await put(store, "later", "x");
  const run = openJob(() => ({
    delete: (target, ...rest) =>
      target.key === "later" ? store.delete(target, ...rest) : Promise.reject(new Error("refused")),
  }));
  for (let runs = 0; runs < 3; runs++) await assertRejects(run, Error, "refused");
  assertEquals(await isThere("later"), false);
});

Deno.test("lifecycle: a file that cannot be hashed blocks no other key", async () => {
  const { store, run, isThere } = await setUp(AFTER_A_DAY);
  for (const key of "ab") await put(store, key, "x");
  const changes = () => ({
    async listVersions(bucket, query) {
      const { entries: [a, b], ...page } = await store.listVersions(bucket, query);
      return { ...page, entries: [{ ...a, object: { ...a.object, etag: "" } }, b] };
    },
    head: () => Promise.reject(new Error("unreadable")),
  });
  await assertRejects(() => run(changes), Error, "unreadable");
  assertEquals([await isThere("a"), await isThere("b")], [true, false]);
});
