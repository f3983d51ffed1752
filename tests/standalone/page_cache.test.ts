import { assertLess } from "@std/assert";
import { eachLimited } from "../../src/base/async/concurrency.ts";
import { LIMITS } from "../../src/base/limits.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { at, BUCKET, createBucket, put } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

/** Returns the number of read system calls that this thread has made. */
function countReads(): number {
  return Number(/^syscr: (\d+)/m.exec(Deno.readTextFileSync("/proc/thread-self/io"))?.[1]);
}

function canCountReads(): boolean {
  try {
    return countReads() > 0;
  } catch {
    return false;
  }
}

Deno.test({
  name: "lookups use SQLite's page cache after a burst of writes (needs Linux's I/O accounting)",
  ignore: !canCountReads(),
}, async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  await createBucket(store, BUCKET);
  const keys = Array.from({ length: 500 }, (_, n) => `key-${n}`);
  const body = "x".repeat(4 * LIMITS.pageCacheBytesMax / keys.length);
  await eachLimited(keys, 32, async (key) => void await put(store, key, body));
  await until(() => store.index.journalLoad.entries === 0, "the journal to settle");

  const before = countReads();
  for (const key of keys) await store.head(at(key));
  assertLess(countReads() - before, keys.length / 2);
});
