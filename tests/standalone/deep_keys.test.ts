// Tags: slow

/** Counts the file operations for keys with many levels. Each operation resolves the whole path. */

import { existsSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { systemClock } from "../../src/base/async/clock.ts";
import { TURN_MS_MAX } from "../../src/base/async/concurrency.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { FolderSyncs } from "../../src/base/disk/folder_syncs.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { DEEP_RECHECK_MS, DeepFolders } from "../../src/standalone/files/deep_folders.ts";
import {
  directoriesOf,
  directoryToPrefix,
  keyToAliasPath,
  keyToPath,
  keyToPortablePath,
} from "../../src/standalone/files/key_path.ts";
import { at, BUCKET, createBucket, listNames, put } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

const LEVELS = 150;
const FOLDER = "a/".repeat(LEVELS);

/** Opens a store whose clock stands still, and counts its lookups and removals of directories. */
async function openCounted(dataDir) {
  const counts = { stats: 0, removals: 0 };
  const files = {
    ...diskFiles,
    stat: (...values) => (counts.stats++, diskFiles.stat(...values)),
    statExpected: (path) => (counts.stats++, diskFiles.statExpected(path)),
    removeDirectory: (path) => (counts.removals++, diskFiles.removeDirectory(path)),
  };
  const nowMs = Date.now();
  const clock = { ...systemClock, now: () => nowMs };
  const store = await openFileStore({ dataDir, durability: "relaxed", files, clock });
  await createBucket(store, BUCKET);
  return { store, counts, [Symbol.asyncDispose]: () => store[Symbol.asyncDispose]() };
}

for (const after of [{ kind: "start" }, { kind: "key", key: `${FOLDER}0` }]) {
  Deno.test(`a listing from a ${after.kind} finds a deep file with linear work`, async () => {
    await using temp = await TempDir.make();
    await using counted = await openCounted(temp.path);
    mkdirSync(`${temp.path}/${BUCKET}/${FOLDER}`, { recursive: true });
    writeFileSync(`${temp.path}/${BUCKET}/${FOLDER}x`, "x");
    assertEquals(await listNames(counted.store, { after }), [`${FOLDER}x`]);
    assert(counted.counts.stats < 50 * LEVELS, `${counted.counts.stats} lookups`);
  });
}

Deno.test("keys in a deep folder cost few lookups each", async () => {
  await using temp = await TempDir.make();
  await using counted = await openCounted(temp.path);
  await put(counted.store, `${FOLDER}first`, "x");
  await put(counted.store, `${FOLDER}second`, "x");
  counted.counts.stats = 0;
  await put(counted.store, `${FOLDER}third`, "x");
  await assertRejects(() => counted.store.head(at(`${FOLDER}missing`)));
  assert(counted.counts.stats < LEVELS / 2, `${counted.counts.stats} lookups`);
});

Deno.test("the emptied folders of a deep key are removed after the response", async () => {
  await using temp = await TempDir.make();
  {
    await using counted = await openCounted(temp.path);
    await put(counted.store, "a/kept", "x");
    await put(counted.store, `${FOLDER}x`, "x");
    counted.counts.removals = 0;
    await counted.store.delete(at(`${FOLDER}x`));
    assert(counted.counts.removals < LEVELS / 2, `${counted.counts.removals} removals`);
    assertEquals(await listNames(counted.store), ["a/kept"]);
  }
  assertEquals([...Deno.readDirSync(`${temp.path}/${BUCKET}/a`)].map((it) => it.name), ["kept"]);
});

Deno.test("a missing deep path is not passed to Deno's open", async () => {
  await using temp = await TempDir.make();
  using stack = new DisposableStack();
  const opened = [];
  const openSync = stack.adopt(Deno.openSync, (original) => Deno.openSync = original);
  Deno.openSync = (path, how) => (opened.push(path), openSync(path, how));
  const path = `${temp.path}/${FOLDER}x`;
  await diskFiles.sync(path);
  assertEquals([diskFiles.open(path), opened.includes(path)], [undefined, false]);
  mkdirSync(path, { recursive: true });
  await diskFiles.sync(path);
  assert(opened.includes(path));
});

Deno.test("deep folders that are slow to open are synced in separate turns", async () => {
  const events = [];
  const syncs = new FolderSyncs({
    sync() {
      events.push("sync");
      setTimeout(() => events.push("turn"), 0);
      for (const endMs = performance.now() + TURN_MS_MAX + 1; performance.now() < endMs;);
      return Promise.resolve();
    },
  });
  await Promise.all([1, 2, 3].map((name) => syncs.sync(`/${FOLDER}${name}`)));
  await new Promise((resolve) => setTimeout(resolve, 0));
  assertEquals(events.join(), "sync,turn,sync,turn,sync,turn");
});

Deno.test("a remembered walk does not follow a new symlink to another directory", async () => {
  await using temp = await TempDir.make();
  const root = `${temp.path}/root`;
  const path = `${FOLDER}b`;
  for (const top of [root, `${temp.path}/other`]) mkdirSync(`${top}/${path}`, { recursive: true });
  let nowMs = 0;
  const deep = new DeepFolders(diskFiles, { now: () => nowMs });
  assertEquals(deep.follow(root, path)?.kind, "directory");
  renameSync(`${root}/a`, `${temp.path}/moved`);
  symlinkSync(`${temp.path}/other/a`, `${root}/a`);
  assert(existsSync(`${root}/${path}`));
  assertEquals(deep.follow(root, path)?.kind, "symlink");

  Deno.removeSync(`${root}/a`);
  symlinkSync(`${temp.path}/moved`, `${root}/a`);
  nowMs += DEEP_RECHECK_MS;
  assertEquals(deep.follow(root, path)?.kind, "symlink");
});

Deno.test("the directories of a key have the prefixes of their paths", () => {
  for (const key of ["a", "A/b./", "//\x01/%~/con/x", `${"é%".repeat(200)}/${"B".repeat(300)}`]) {
    for (const path of [keyToPath(key), keyToAliasPath(key), keyToPortablePath(key)]) {
      const directories = directoriesOf(path);
      assertEquals(directories.length, path.split("/").length);
      for (const { path, prefix } of directories) assertEquals(prefix, directoryToPrefix(path));
    }
  }
});
