/** Tests that the shortcuts in the reads of a cache lose no check. */

import { assertEquals, assertRejects } from "@std/assert";
import { checksumOf } from "../../src/base/hashes/checksum.ts";
import { BUSY_WRITES } from "../../src/standalone/objects/folder_watches.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { ObjectDamaged } from "../../src/store/damaged_objects.ts";
import { at, BUCKET, createBucket, put } from "../contract/object_store/support.ts";
import { patternBytes } from "../support/bytes.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { openCacheWorld } from "../api/cache/cache_world.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const BODY = patternBytes(1_500_000);

Deno.test("a different CRC is damage only if the hash differs too", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  await createBucket(store, BUCKET);
  const quota = JSON.stringify({ bytes: 1e9, whenFull: "evict" });
  await store.updateBucket(BUCKET, { settings: { quota } });
  const putWithCrc = (key: string, body: Uint8Array, value = checksumOf("CRC32", body)) =>
    put(store, key, body, {
      meta: { checksum: { algorithm: "CRC32", type: "FULL_OBJECT", value } },
    });
  await putWithCrc("imported", BODY.slice(1), "AAAAAA==");
  await store.verify(at("imported"));
  assertEquals(await store.isDamaged(at("imported")), false);
  await putWithCrc("damaged", BODY);
  await flipByte(`${temp.path}/${BUCKET}/damaged`, BODY.length - 1);
  await assertRejects(() => store.verify(at("damaged")), ObjectDamaged);
});

Deno.test("a damaged entry is not sent because its replacement passed verification", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  const { read, write } = await openCacheWorld({ store });
  const text = "a".repeat(400_000);
  await write("PUT", "/cache/entry", text);
  await flipByte(`${temp.path}/cache/entry`, 5);
  const verify = store.verify.bind(store);
  store.verify = async (target) => {
    store.verify = verify;
    await write("PUT", "/cache/entry", text);
    return await verify(target);
  };
  assertEquals((await read("GET", "/cache/entry")).text.slice(0, 10), text.slice(0, 10));
});

Deno.test("a bucket counts as watched only after its watch has started", async () => {
  await using temp = await TempDir.make();
  const window = { startMinute: 0 };
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", window });
  await createBucket(store, BUCKET);
  const { fileChanges } = store.index;
  const search = fileChanges.openSearch(BUCKET);
  await search(() => Promise.resolve());
  assertEquals(fileChanges.findWatchGap(BUCKET), { kind: "paused" });
  await until(() => fileChanges.findWatchGap(BUCKET) === undefined, "the watch");
  Deno.mkdirSync(`${temp.path}/${BUCKET}/folder`);
  await until(() => fileChanges.countReports(BUCKET) > 0, "the report");
});

Deno.test("many writes pause the watch of a bucket, but many reads do not", async () => {
  await using temp = await TempDir.make();
  const window = { startMinute: 0 };
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", window });
  await createBucket(store, BUCKET);
  await put(store, "key", BODY);
  const { fileChanges } = store.index;
  const search = fileChanges.openSearch(BUCKET);
  const revision = fileChanges.revisionOf(BUCKET);
  await search(() => Promise.resolve());
  await until(() => fileChanges.revisionOf(BUCKET) > revision, "the watch to start");
  // Only the requests within ten seconds count, so the monotonic clock must not advance.
  const { now } = performance;
  const nowMs = performance.now();
  using stack = new DisposableStack();
  stack.defer(() => performance.now = now);
  performance.now = () => nowMs;
  for (let n = 0; n < BUSY_WRITES; n++) (await store.open(at("key")))[Symbol.dispose]();
  assertEquals(fileChanges.findWatchGap(BUCKET), undefined);
  await Promise.all(Array.from({ length: BUSY_WRITES }, () => store.delete(at("absent"))));
  stack.dispose();
  assertEquals(fileChanges.findWatchGap(BUCKET), { kind: "paused" });
});
