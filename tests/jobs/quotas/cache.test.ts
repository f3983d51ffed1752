/** The table of last uses, and eviction and expiry from it, on a single server. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { evictOldest } from "../../../src/jobs/quotas/disk_room.ts";
import { Quotas } from "../../../src/jobs/quotas/quotas.ts";
import { allVersions, infoOf } from "../../../src/store/all_versions.ts";
import { patternBytes } from "../../support/bytes.ts";
import { openLocalBucket, readAll } from "../../support/stores/local_bucket.ts";
import { withSeed } from "../../support/seed.ts";
import { runJob } from "../../support/stores/run_job.ts";
import { until } from "../../support/until.ts";

const MiB = 1024 * 1024;
const HOUR_MS = 3_600_000;
const TEN = "0123456789";

async function openCache(quota: object, init = {}, timers = systemTimers, copies = undefined) {
  const stack = new AsyncDisposableStack();
  const local = stack.use(await openLocalBucket(init));
  const { store, bucket } = local;
  const folder = `${local.dataDir}/.index/reads`;
  // Reads are stamped later than all writes, which carry the store's real time.
  const time = { nowMs: Date.now() + HOUR_MS };
  const room = { listCaches: () => [], findCapacity() {} };
  const clock = { now: () => time.nowMs };
  const options = { store, folder, timers, log: silentLog, clock, room, copies };
  const cache = {
    ...local,
    time,
    folder,
    room,
    quotas: undefined,
    async restart(meanwhile = async () => {}) {
      await cache.quotas?.[Symbol.asyncDispose]();
      await meanwhile();
      store.quotas = cache.quotas = new Quotas(options);
    },
    limit: (quota: object) =>
      store.updateBucket(bucket, {
        settings: { quota: JSON.stringify({ whenFull: "evict", ...quota }) },
      }),
    /** Runs `change` after an eviction has selected its keys, and before it looks up the bucket. */
    beforeNextBatch(change: () => Promise<unknown>) {
      const { findBucket } = store;
      store.findBucket = async (name) => {
        store.findBucket = findBucket;
        await change();
        return await store.findBucket(name);
      };
    },
    read(key: string) {
      time.nowMs++;
      return store.head({ bucket, key });
    },
    maintain: () => cache.quotas.maintainCaches({ signal: new AbortController().signal }),
    describe: () => cache.quotas.describeCache(bucket),
    keys: () => Array.fromAsync(allVersions(store, bucket), ([newest]) => infoOf(newest).key),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  stack.defer(() => cache.quotas[Symbol.asyncDispose]());
  await cache.restart();
  await cache.limit(quota);
  return cache;
}

Deno.test("eviction follows the exact order of use, and does not list the bucket", async () => {
  await using cache = await openCache({ bytes: 2000 });
  // The first two keys have the same FNV-1a hash, and the next two differ only after a NUL.
  const keys = ["costarring", "liquid", "n\0a", "n\0b", "\ufeffé"];
  while (keys.length < 200) keys.push(`k${keys.length * 7919 % 200}`);
  await Promise.all(keys.map((key) => cache.put(key, TEN)));
  await runJob(cache.quotas, cache.store);
  const used = [...keys.filter((_, at) => at % 2), ...keys.filter((_, at) => at % 2 === 0)];
  for (const key of used) await cache.read(key);
  const { listVersions } = cache.store;
  cache.store.listVersions = () => Promise.reject(new Error("the bucket was listed"));
  await cache.put("new", TEN.repeat(80));
  cache.store.listVersions = listVersions;
  assertEquals(new Set(await cache.keys()), new Set([...used.slice(100), "new"]));
  const { bytes, entries, evictedObjects, evictedBytes, lastEvictedAgeMs } = cache.describe();
  assertEquals([bytes, entries, evictedObjects, evictedBytes], [1800, 101, 100, 1000]);
  assert(lastEvictedAgeMs >= 100 && lastEvictedAgeMs < 200, `${lastEvictedAgeMs}`);
});

for (const versioning of [undefined, "Enabled", "Suspended"]) {
  Deno.test(`the fill stays exact under concurrent changes (versioning ${versioning})`, () =>
    withSeed(import.meta.url, async (random) => {
      await using cache = await openCache({ bytes: 300 }, { versioning });
      const { store, bucket } = cache;
      for (let round = 0; round < 12; round++) {
        await Promise.all(Array.from({ length: 6 }, () => {
          const key = `k${random.below(12)}`;
          if (random.below(4) === 0) return store.delete({ bucket, key });
          return cache.put(key, "x".repeat(random.below(40)));
        }));
        const versions = (await Array.fromAsync(allVersions(store, bucket))).flat();
        const bytes = versions.reduce((sum, { object }) => sum + (object?.size ?? 0), 0);
        assert(bytes <= 300, `${bytes} bytes`);
        assertEquals(cache.describe().bytes, bytes);
      }
    }));
}

Deno.test("a listing does not undo the changes that happen during it", async () => {
  await using cache = await openCache({ bytes: 100 });
  const { store, bucket } = cache;
  for (const key of "ab") await cache.put(key, TEN);
  await cache.restart();
  const list = store.listVersions.bind(store);
  store.listVersions = async (...query) => {
    const page = await list(...query);
    store.listVersions = list;
    await store.delete({ bucket, key: "a" });
    for (const key of "bc") await cache.put(key, TEN.repeat(2));
    return page;
  };
  await runJob(cache.quotas, store);
  assertEquals([cache.describe().bytes, cache.describe().entries], [40, 2]);
});

Deno.test("a writer does not wait for a slow first listing", async () => {
  const hurried = { ...systemTimers, after: (ms, run) => systemTimers.after(ms / 100, run) };
  await using cache = await openCache({ bytes: 20 }, {}, hurried);
  const { store } = cache;
  const list = store.listVersions.bind(store);
  const listing = Promise.withResolvers<void>();
  store.listVersions = (...query) => listing.promise.then(() => list(...query));
  for (const key of "abc") await cache.put(key, TEN);
  await cache.read("a");
  assertEquals(cache.describe().isCounted, false);
  listing.resolve();
  await runJob(cache.quotas, store);
  await cache.maintain();
  assertEquals(await cache.keys(), ["a"]);
});

Deno.test("eviction begins in the background before a large cache is full", async () => {
  await using cache = await openCache({ bytes: 50 * MiB });
  await cache.put("a", new Uint8Array(MiB));
  await Deno.writeFile(`${cache.dataDir}/${cache.bucket}/sparse`, new Uint8Array());
  await Deno.truncate(`${cache.dataDir}/${cache.bucket}/sparse`, 47.5 * MiB);
  await Deno.utime(`${cache.dataDir}/${cache.bucket}/sparse`, 4e9, 4e9);
  await cache.restart();
  await runJob(cache.quotas, cache.store);
  assertEquals(cache.describe().bytes, 48.5 * MiB);
  await cache.put("b", new Uint8Array(0.5 * MiB));
  assertEquals(cache.describe().evictedObjects, 0);
  await cache.put("c", TEN);
  await until(() => cache.describe().bytes < 48.5 * MiB, "the eviction");
  assertEquals((await cache.keys()).includes("a"), false);
});

Deno.test("eviction keeps its order while the table of uses cannot be written", async () => {
  await using cache = await openCache({ bytes: 40 });
  for (const key of "dc") await cache.put(key, TEN);
  await cache.maintain();
  cache.room.listCaches()[0].table.file.write = () => false;
  await cache.read("d");
  for (const key of "ba") await cache.put(key, TEN);
  await cache.put("z", TEN);
  assertEquals(await cache.keys(), ["a", "b", "z"]);
  for (const key of "yx") await cache.put(key, TEN);
  assertEquals(await cache.keys(), ["x", "y", "z"]);
});

Deno.test("objects expire by their last use, unless they are locked", async () => {
  const lock = { settings: { lock: "{}" }, versioning: "Enabled" };
  await using cache = await openCache({ bytes: 1000, unusedMs: 3 * HOUR_MS }, lock);
  await cache.put("locked", TEN, { lock: { isHeld: true } });
  for (const key of ["read", "unused", "unused"]) await cache.put(key, TEN);
  await cache.read("read");
  await cache.maintain();
  assertEquals(await cache.keys(), ["locked", "read", "unused"]);
  await cache.restart();
  cache.time.nowMs += 2.5 * HOUR_MS;
  await runJob(cache.quotas, cache.store);
  await cache.maintain();
  assertEquals(await cache.keys(), ["locked", "read"]);
  const { expiredObjects, evictedObjects } = cache.describe();
  assertEquals([expiredObjects, evictedObjects], [2, 0]);
});

Deno.test("a download finishes although its object is evicted", async () => {
  await using cache = await openCache({ bytes: 3 * MiB });
  const bytes = patternBytes(2 * MiB, 1);
  await cache.put("a", bytes);
  using object = await cache.store.open({ bucket: cache.bucket, key: "a" });
  await cache.put("b", bytes);
  assertEquals(await cache.keys(), ["b"]);
  assert(Buffer.compare(await readAll(object.body()), bytes) === 0);
});

Deno.test("the parts of an upload count until it ends", async () => {
  await using cache = await openCache({ bytes: 30 });
  const { store, bucket } = cache;
  const meta = { headers: {}, user: {}, tags: {}, acl: "private" };
  const upload = await store.createUpload({ bucket, key: "u", meta });
  const body = ReadableStream.from([new Uint8Array(25)]);
  await store.putPart({ ...upload, number: 1, body, finalize() {} });
  await assertRejects(() => cache.put("a", TEN), Error, "quota exceeded");
  await store.abortUpload(upload);
  await cache.putParts("a", [new Uint8Array(25)], "CRC32");
  assertEquals(cache.describe().bytes, 25);
});

Deno.test("a corrupt or outdated table is rebuilt from a listing", async () => {
  await using cache = await openCache({ bytes: 100 });
  const files = `${cache.dataDir}/photos`;
  const table = `${cache.folder}/photos@uses.db`;
  for (const key of "abc") await cache.put(key, TEN);
  const corrupt = (from: number) => async () =>
    await Deno.writeFile(table, (await Deno.readFile(table)).fill(0x55, from));
  const changeFiles = async () => {
    await Deno.remove(`${files}/a`);
    await Deno.writeTextFile(`${files}/by-hand`, TEN.repeat(2));
  };
  for (const meanwhile of [changeFiles, corrupt(0), corrupt(4096)]) {
    await cache.restart(meanwhile);
    await runJob(cache.quotas, cache.store);
    const { bytes, entries, isCounted } = cache.describe();
    assertEquals([bytes, entries, isCounted], [40, 3, true]);
  }
});

Deno.test("the table is deleted when the bucket stops being a cache", async () => {
  await using cache = await openCache({ bytes: 100 });
  await cache.put("a", TEN);
  await cache.restart(() => cache.limit({ bytes: 100, whenFull: "refuse" }));
  await runJob(cache.quotas, cache.store);
  assertEquals([cache.describe(), [...Deno.readDirSync(cache.folder)]], [undefined, []]);
});

Deno.test("a bucket that has stopped being a cache does not give way on a full disk", async () => {
  await using cache = await openCache({ bytes: 100 });
  for (const key of "ab") await cache.put(key, TEN);
  await cache.store.updateBucket(cache.bucket, { settings: { quota: null } });
  assertEquals(await evictOldest(cache.room.listCaches(), MiB), 0);
  assertEquals(await cache.keys(), ["a", "b"]);
  await cache.limit({ bytes: 100 });
  await cache.maintain();
  await evictOldest(cache.room.listCaches(), MiB);
  assertEquals(await cache.keys(), []);
});

for (const mistake of [{ bytes: 1 }, { bytes: 100, unusedMs: 1 }]) {
  for (const correction of [{ bytes: 100 }, { bytes: 1, whenFull: "refuse" }]) {
    const change = `${JSON.stringify(mistake)} becomes ${JSON.stringify(correction)}`;
    Deno.test(`an eviction in progress ends when ${change}`, async () => {
      await using cache = await openCache({ bytes: 100 });
      for (const key of "ab") await cache.put(key, TEN);
      await cache.limit(mistake);
      cache.beforeNextBatch(() => cache.limit(correction));
      await cache.maintain();
      assertEquals(await cache.keys(), ["a", "b"]);
    });
  }
}

Deno.test("a writer that waits for eviction proceeds when the quota is raised", async () => {
  // A writer that spins would block the event loop. With this clock, it gets SlowDown instead.
  let elapsedMs = 0;
  const timers = { ...systemTimers, elapsed: () => elapsedMs += 10 };
  await using cache = await openCache({ bytes: 20 }, {}, timers);
  for (const key of "ab") await cache.put(key, TEN);
  cache.beforeNextBatch(async () => {
    await cache.limit({ bytes: 100 });
    await cache.put("c", TEN);
  });
  await cache.put("d", TEN);
  assertEquals(await cache.keys(), ["a", "b", "c", "d"]);
});

for (const quota of [null, JSON.stringify({ bytes: 100, whenFull: "evict" })]) {
  Deno.test(`a slow upload does not restore the quota that preceded ${quota}`, async () => {
    await using cache = await openCache({ bytes: 20 });
    const { store, bucket } = cache;
    for (const key of "ab") await cache.put(key, TEN);
    await runJob(cache.quotas, store);
    const old = { bytes: 20, whenFull: "evict" };
    await store.updateBucket(bucket, { settings: { quota } });
    // A second upload ends while the first one's eviction looks up its keys.
    const uploads = [];
    const { head } = store;
    store.head = (target) => {
      store.head = head;
      uploads.push(cache.quotas.reserve(bucket, old, 10));
      return store.head(target);
    };
    (await cache.quotas.reserve(bucket, old, 10))[Symbol.dispose]();
    await Promise.all(uploads);
    assertEquals(await cache.keys(), ["a", "b"]);
  });
}

Deno.test("an eviction waits for the copies, and deletes the current version last", async () => {
  let hold = "it is not copied yet";
  const copies = { open: () => ({ findHold: () => hold, [Symbol.asyncDispose]() {} }) };
  await using cache = await openCache({ bytes: 100 }, { versioning: "Enabled" }, undefined, copies);
  const versions = [await cache.put("a", TEN), await cache.put("a", TEN)];
  const deleted = [];
  const remove = cache.store.delete.bind(cache.store);
  cache.store.delete = (
    target,
    ...rest
  ) => (deleted.push(target.versionId), remove(target, ...rest));
  await cache.limit({ bytes: 5 });
  await runJob(cache.quotas, cache.store);
  await cache.maintain();
  assertEquals(deleted, []);
  hold = undefined;
  await cache.restart();
  await runJob(cache.quotas, cache.store);
  await cache.maintain();
  assertEquals(deleted, versions.map(({ versionId }) => versionId));
});
