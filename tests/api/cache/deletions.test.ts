/** Tests the conditions under which the entries of a cache are deleted. */

import { assertEquals, assertRejects } from "@std/assert";
import { clearCache } from "../../../src/api/admin/caches/clear_cache.ts";
import { dropEntry } from "../../../src/store/cache_entries.ts";
import { BUCKET, createBucket, put, readText } from "../../contract/object_store/support.ts";
import { changedStore, openMemoryStore } from "../../support/stores/memory_store.ts";

const CACHE = { quota: JSON.stringify({ bytes: 1e9, whenFull: "evict" }) };

Deno.test("a damaged entry is dropped only from a cache without copies, and only if unchanged", async () => {
  const store = await openMemoryStore();
  await createBucket(store, BUCKET);
  const old = await put(store, "a", "old");
  const current = await put(store, "a", "current");
  const drop = (settings, info) =>
    dropEntry(changedStore(store, { knownSettings: () => settings }), info);
  assertEquals(await drop({}, current), false);
  assertEquals(await drop({ ...CACHE, replication: "[]" }, current), false);
  assertEquals(await drop(CACHE, old), false);
  assertEquals(await drop(CACHE, current), true);
});

Deno.test("only a cache is cleared, and an interruption revives no noncurrent version", async () => {
  const store = await openMemoryStore();
  await createBucket(store, BUCKET);
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  for (const text of ["old", "current"]) await put(store, "a", text);
  await assertRejects(() => clearCache(store, { name: BUCKET }), Error, "is not a cache");
  await store.updateBucket(BUCKET, { settings: CACHE });
  const stopping = changedStore(store, {
    delete: (target) => store.delete(target).then(() => Promise.reject(new Error("stopped"))),
  });
  await assertRejects(() => clearCache(stopping, { name: BUCKET }), Error, "stopped");
  assertEquals(await readText(store, "a"), "current");
});
