/** Tests the downloads and the background reads of a large file that becomes longer. */

import { assertEquals } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { MiB } from "../../src/base/limits.ts";
import { FileScan } from "../../src/copies/replication/sync/file_scan.ts";
import { md5 } from "../support/bytes.ts";
import { diskFiles, type Files } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import type { ByteRange } from "../../src/store/object_store.ts";
import { assertBytes, at, BUCKET, pattern, readBytes } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

const OLD = pattern(200_000, 1);

/** Reads the object while `bytes` are written to its file, at the end or over its start. */
async function readDuring(
  bytes: Uint8Array,
  append: boolean,
  range?: ByteRange,
): Promise<Uint8Array> {
  await using temp = await TempDir.make();
  const path = `${temp.path}/${BUCKET}/a`;
  Deno.mkdirSync(`${temp.path}/${BUCKET}`);
  Deno.writeFileSync(path, OLD);
  let isArmed = false;
  const open: Files["open"] = (name, toSync) => {
    if (isArmed && name === path) {
      isArmed = false;
      Deno.writeFileSync(path, bytes, { append });
    }
    return diskFiles.open(name, toSync);
  };
  const files = { ...diskFiles, open };
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", files });
  await store.head(at("a"));
  isArmed = true;
  return await readBytes(store, at("a"), range);
}

Deno.test("an append does not disturb a download", async () => {
  assertBytes(await readDuring(pattern(1000, 2), true), OLD);
});

Deno.test("a longer rewrite in place is not served as the earlier object", async () => {
  const bytes = pattern(300_000, 2);
  assertBytes(await readDuring(bytes, false), bytes);
  const range = { start: 0, end: 249_999 };
  assertBytes(await readDuring(bytes, false, range), bytes.subarray(0, 250_000));
});

/** Opens a store with a log, and counts how often that file is opened. */
async function openLog(size: number) {
  const stack = new AsyncDisposableStack();
  const temp = stack.use(await TempDir.make());
  const path = `${temp.path}/${BUCKET}/a`;
  Deno.mkdirSync(`${temp.path}/${BUCKET}`);
  Deno.writeFileSync(path, new Uint8Array(size));
  const open: Files["open"] = (name, toSync) => {
    if (name === path) log.opens++;
    return diskFiles.open(name, toSync);
  };
  const files = { ...diskFiles, open };
  const log = {
    path,
    opens: 0,
    store: stack.use(await openFileStore({ dataDir: temp.path, durability: "relaxed", files })),
    append: () => Deno.writeTextFileSync(path, "line\n", { append: true }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  return log;
}

Deno.test("a search does not read a large file that is new or has grown", async () => {
  await using log = await openLog(2 * MiB);
  const scan = new FileScan();
  let nowMs = 0;
  const search = () =>
    scan.runIfDue({
      store: log.store,
      bucket: BUCKET,
      target: { url: "http://copy", rules: [{ prefix: "", isEnabled: true }] },
      progress: {},
      timers: { elapsed: () => nowMs += 60_000, now: Date.now },
      signal: new AbortController().signal,
    });
  await search();
  assertEquals(log.opens, 0);
  await log.store.head(at("a"));
  log.opens = 0;
  for (let round = 1; round <= 3; round++) {
    log.append();
    await log.store.index.expireScans(BUCKET);
    await search();
  }
  assertEquals(log.opens, 0);
  assertEquals((await log.store.head(at("a"))).etag, md5(Deno.readFileSync(log.path)));
});

Deno.test("the hashing job leaves a growing file until it rests", async () => {
  await using log = await openLog(65 * MiB);
  const run = async () => {
    log.append();
    await log.store.head(at("a"));
    log.opens = 0;
    // Each append outdates the hash, so the job need not finish it.
    const stop = () => Promise.reject(new S3Error("SlowDown"));
    await log.store.index.integrity.hashing.run((bytes) => bytes > 0 ? stop() : Promise.resolve());
    return log.opens;
  };
  assertEquals([await run(), await run(), await run()], [1, 0, 0]);
  assertEquals(log.store.index.integrity.hashing.backlog, 1);
});

Deno.test("a pinned version is read from a longer file, but not from another one", async () => {
  await using log = await openLog(2 * MiB);
  const pinned = await log.store.index.find(at("a"));
  log.append();
  await log.store.head(at("a"));
  assertEquals(md5(await readBytes(log.store, { ...at("a"), pinned })), pinned.info.etag);
  Deno.writeFileSync(`${log.path}.new`, new Uint8Array(3 * MiB));
  Deno.renameSync(`${log.path}.new`, log.path);
  assertEquals((await log.store.head({ ...at("a"), pinned })).size, 3 * MiB);
});
