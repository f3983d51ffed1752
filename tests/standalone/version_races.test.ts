// Tags: own-process
/** Tests requests that overlap with a change of the newest version. */

import { assertEquals } from "@std/assert";
import { readdirSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { VersionFiles } from "../../src/standalone/files/version_files.ts";
import { Journal } from "../../src/standalone/journal/journal.ts";
import { at, BUCKET, createBucket, put, readText } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

const COMMITS = 5;
/** More microtasks than a small write takes until its commit. */
const MICROTASKS = 150;

/** Stores a promoted version, whose deletion must remove a file. Returns the version's id. */
async function storePromoted(dataDir: string): Promise<string> {
  await using store = await openFileStore({ dataDir, durability: "relaxed" });
  await createBucket(store, BUCKET);
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  const first = await put(store, "key", "first");
  const second = await put(store, "key", "second");
  await store.delete({ ...at("key"), versionId: second.versionId });
  return first.versionId;
}

for (let delay = 0; delay < COMMITS; delay++) {
  Deno.test(`a write succeeds if its predecessor is deleted ${delay} commits later`, async () => {
    await using temp = await TempDir.make();
    const versionId = await storePromoted(temp.path);
    // Each fsync of the catalog starts the next of these requests.
    const arrivals = [];
    const running = [];
    const sync = () => (running.push(arrivals.shift()?.()), setTimeout(2));
    const open = (path, toSync) => {
      const file = diskFiles.open(path, toSync);
      return path.endsWith("-wal") ? Object.assign(file, { sync }) : file;
    };
    const files = { ...diskFiles, open };
    await using store = await openFileStore({ dataDir: temp.path, durability: "strict", files });
    const keepBusy = () => store.updateBucket(BUCKET, { tags: { n: crypto.randomUUID() } });
    const remove = () => store.delete({ ...at("key"), versionId });
    arrivals.push(...Array.from({ length: COMMITS }, (_, n) => n === delay ? remove : keepBusy));

    // On a busy machine, one commit follows another without waiting for more changes.
    using stack = new DisposableStack();
    let nowMs = performance.now();
    performance.now = () => nowMs += 10;
    stack.defer(() => delete performance.now);
    await Promise.all([keepBusy(), put(store, "key", "third")]);
    while (running.length > 0) await Promise.all(running.splice(0));
    assertEquals([arrivals, await readText(store, "key")], [[], "third"]);
  });
}

Deno.test("a read never gets an older version while a write replaces a null marker", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  await createBucket(store, BUCKET);
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  await put(store, "key", "older");
  await store.updateBucket(BUCKET, { versioning: "Suspended" });
  const seen = new Set();
  for (let delay = 0; delay < MICROTASKS; delay++) {
    await store.delete(at("key"));
    const writing = put(store, "key", "newer");
    for (let step = 0; step < delay; step++) await Promise.resolve();
    seen.add(await readText(store, "key").catch((error) => error.code));
    await writing;
  }
  assertEquals(seen, new Set(["NoSuchKey", "newer"]));
});

Deno.test("a version that is deleted during an overwrite leaves no file", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  await createBucket(store, BUCKET);
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  const { versionId } = await put(store, "key", "secret");
  // The overwrite links the file after the deletion has been planned, and before it is committed.
  const planned = Promise.withResolvers();
  const { keep } = VersionFiles.prototype;
  const { plan } = Journal.prototype;
  using stack = new DisposableStack();
  stack.defer(() => VersionFiles.prototype.keep = keep);
  stack.defer(() => Journal.prototype.plan = plan);
  let deleting;
  VersionFiles.prototype.keep = async function (...values) {
    deleting ??= store.delete({ ...at("key"), versionId });
    await planned.promise;
    return await keep.apply(this, values);
  };
  Journal.prototype.plan = function (...values) {
    if (values[1].action === "remove") planned.resolve();
    return plan.apply(this, values);
  };
  await put(store, "key", "newer");
  await deleting;
  assertEquals(await readText(store, "key"), "newer");
  await store.index.tree.flush();
  const entries = readdirSync(temp.path, { recursive: true, withFileTypes: true });
  const left = entries.filter((it) => it.isFile() && it.parentPath.includes("/.versions/"));
  assertEquals(left.map(({ parentPath }) => parentPath), []);
});
