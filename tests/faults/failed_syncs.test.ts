/** A failed fsync is never simply retried, and every state that refuses writes is reported. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { systemRandom } from "../../src/base/async/clock.ts";
import { openDatabase } from "../../src/base/disk/database.ts";
import { diskFiles, type Files } from "../../src/base/disk/files.ts";
import { blake3Hex } from "../../src/base/hashes/blake3.ts";
import { BlockFiles } from "../../src/cluster/blocks/disks/block_files.ts";
import { openDiskContent } from "../../src/cluster/peers/records/disk_content.ts";
import { type FileStoreOptions, openFileStore } from "../../src/standalone/file_store.ts";
import { BUCKET, createBucket, put, readText } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";
import { LossyDisk } from "./lossy_disk.ts";

async function openWithBucket(dataDir: string, options: Partial<FileStoreOptions>) {
  const store = await openFileStore({ dataDir, durability: "strict", ...options });
  await createBucket(store, BUCKET);
  return store;
}

Deno.test("a file whose fsync failed is rewritten from the journal", async () => {
  await using temp = await TempDir.make();
  const disk = new LossyDisk();
  const path = `${temp.path}/${BUCKET}/a`;
  await using store = await openWithBucket(temp.path, { files: disk.files });
  disk.shouldFail = (synced) => synced === path;
  await put(store, "a", "acknowledged");
  await put(store, "b", "unaffected");
  await until(() => disk.failures > 0 && store.index.journalLoad.entries === 1, "b to settle");
  assertEquals(await readText(store, "a"), "acknowledged");
  assertMatch(await store.findOutage("buckets") ?? "", /cannot be synced/);
  disk.shouldFail = () => false;
  await until(() => store.index.journalLoad.entries === 0, "a to settle");
  assertEquals(Deno.readTextFileSync(path), "acknowledged");
  assertEquals(await store.findOutage("buckets"), undefined);
});

Deno.test("a directory whose fsync failed is modified before the next fsync", async () => {
  await using temp = await TempDir.make();
  const disk = new LossyDisk();
  await using store = await openWithBucket(temp.path, { files: disk.files });
  disk.failOnce((path) => path === `${temp.path}/${BUCKET}`);
  await put(store, "dir/a", "text");
  await until(() => store.index.journalLoad.entries === 0, "the journal to settle");
  assertEquals([disk.failures, [...disk.staleDirectories]], [1, []]);
});

for (const canLink of [true, false]) {
  Deno.test(`a noncurrent version survives a failed fsync, hard links: ${canLink}`, async () => {
    await using temp = await TempDir.make();
    const disk = new LossyDisk();
    const files: Files = canLink ? disk.files : { ...disk.files, link: () => false };
    await using store = await openWithBucket(temp.path, { files });
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    const { versionId = "" } = await put(store, "a", "first");
    disk.failOnce((path) => path.endsWith(versionId));
    await assertRejects(() => put(store, "a", "second"));
    disk.failOnce((path) => path === `${temp.path}/.versions`);
    await assertRejects(() => put(store, "a", "second"));
    await put(store, "a", "second");
    assertEquals(await readText(store, "a", versionId), "first");
    assertEquals([...disk.staleDirectories], []);
  });
}

Deno.test("a block is not acknowledged in a directory that may not be durable", async () => {
  await using temp = await TempDir.make();
  for (const name of [".cas", ".tmp"]) Deno.mkdirSync(`${temp.path}/${name}`);
  const disk = new LossyDisk();
  const options = { dataDir: temp.path, files: disk.files, random: systemRandom };
  const blocks = new BlockFiles({ ...options, durability: "strict" });
  const bytes = new Uint8Array(10);
  disk.failOnce((path) => path.endsWith("/.cas"));
  await assertRejects(() => blocks.write(blake3Hex(bytes), bytes));
  await blocks.write(blake3Hex(bytes), bytes);
  assertEquals([...disk.staleDirectories], []);
});

/** Returns files on which the fsync of SQLite's write-ahead log fails while `isFailing` holds. */
function failingLog(isFailing: () => boolean): Files {
  return {
    ...diskFiles,
    open(path, toSync) {
      const file = diskFiles.open(path, toSync);
      if (file !== undefined && path.endsWith("-wal")) {
        file.sync = () => isFailing() ? Promise.reject(new Error("EIO")) : Promise.resolve();
      }
      return file;
    },
  };
}

Deno.test("a failed fsync of the catalog is an outage of writes until a restart", async () => {
  await using temp = await TempDir.make();
  let isFailing = false;
  await using store = await openWithBucket(temp.path, { files: failingLog(() => isFailing) });
  isFailing = true;
  await assertRejects(() => put(store, "a", "text"));
  isFailing = false;
  assertMatch(await store.findOutage("writes") ?? "", /could not be synced.*restart/);
  assertEquals(await store.findOutage("reads"), undefined);
});

Deno.test("a node reports a missing temporary directory and a failed fsync of its records", async () => {
  await using temp = await TempDir.make();
  let isFailing = false;
  const files = failingLog(() => isFailing);
  await using content = await openDiskContent({ dataDir: temp.path, durability: "strict", files });
  Deno.removeSync(`${temp.path}/.tmp`);
  assertMatch(content.blocks.findOutage() ?? "", /\.tmp/);
  isFailing = true;
  await assertRejects(() => content.records.setValue("name", "value"));
  assertMatch(content.records.findOutage("writes") ?? "", /could not be synced/);
});

Deno.test("failing commits are an outage that ends without a client's write", async () => {
  await using temp = await TempDir.make();
  let isFailing = false;
  await using store = await openWithBucket(temp.path, {
    openDatabase(path) {
      const database = openDatabase(path);
      const exec = database.exec.bind(database);
      database.exec = (sql) => {
        if (isFailing && sql === "COMMIT") throw new Error("disk I/O error");
        exec(sql);
      };
      return database;
    },
  });
  isFailing = true;
  await assertRejects(() => put(store, "a", "text"));
  assertMatch(await store.findOutage("writes") ?? "", /cannot be written: disk I\/O error/);
  isFailing = false;
  await until(async () => await store.findOutage("writes") === undefined, "the outage to end");
});

Deno.test("a missing temporary directory is an outage of writes only if it cannot be created", async () => {
  await using temp = await TempDir.make();
  await using store = await openWithBucket(temp.path, {});
  const folder = `${temp.path}/.tmp`;
  Deno.removeSync(folder, { recursive: true });
  Deno.symlinkSync(`${temp.path}/unmounted`, folder);
  assertMatch(await store.findOutage("writes") ?? "", /\.tmp/);
  Deno.removeSync(folder);
  assertEquals(await store.findOutage("writes"), undefined);
  assert(Deno.statSync(folder).isDirectory);
});

Deno.test("a start does not rely on the log frames that the previous process wrote", async () => {
  await using temp = await TempDir.make();
  const first = `${temp.path}/first`;
  const second = `${temp.path}/second`;
  for (const path of [first, `${second}/.index`, `${second}/${BUCKET}`]) {
    Deno.mkdirSync(path, { recursive: true });
  }
  await using _running = await openWithBucket(first, {});
  for (const name of ["catalog.db", "catalog.db-wal"]) {
    Deno.copyFileSync(`${first}/.index/${name}`, `${second}/.index/${name}`);
  }
  await using _restarted = await openFileStore({ dataDir: second, durability: "strict" });
  Deno.copyFileSync(`${second}/.index/catalog.db`, `${temp.path}/without_log.db`);
  const database = openDatabase(`${temp.path}/without_log.db`);
  try {
    assert(database.prepare("SELECT 1 FROM buckets WHERE name = ?").get(BUCKET));
  } finally {
    database.close();
  }
});

Deno.test("a block that replaced a damaged one is written again after a failed fsync", async () => {
  await using temp = await TempDir.make();
  const disk = new LossyDisk();
  const options = { dataDir: temp.path, durability: "strict", files: disk.files } as const;
  await using content = await openDiskContent(options);
  const bytes = new Uint8Array(10);
  const hash = blake3Hex(bytes);
  const folder = `${temp.path}/.cas/${hash.slice(0, 2)}`;
  await content.blocks.write(hash, bytes);
  Deno.writeTextFileSync(`${folder}/${hash}.blob`, "damaged");
  disk.failOnce((path) => path === folder);
  await assertRejects(() => content.blocks.write(hash, bytes));
  await content.blocks.write(hash, bytes);
  assertEquals([...disk.staleDirectories], []);
});

Deno.test("a node reports a block directory that refused a write, until it is usable again", async () => {
  await using temp = await TempDir.make();
  let isDenied = true;
  const folder = `${temp.path}/.cas/ab`;
  const guard = (path) => {
    if (isDenied && path.startsWith(`${folder}/`)) throw new Deno.errors.PermissionDenied(path);
    return path;
  };
  const files = {
    ...diskFiles,
    rename: (from, to) => diskFiles.rename(from, guard(to)),
    makeDirectory: (path) => diskFiles.makeDirectory(guard(path)),
  };
  await using content = await openDiskContent({ dataDir: temp.path, durability: "relaxed", files });
  const write = (digit) => content.blocks.write("ab".padEnd(64, digit), new Uint8Array(1), true);
  await assertRejects(() => write("0"));
  assertMatch(
    content.blocks.findOutage() ?? "",
    /^\.cas\/ab in the data directory is not writable/,
  );
  isDenied = false;
  assertEquals(content.blocks.findOutage(), undefined);
  // A directory that was removed is created again after one failed write.
  await write("0");
  Deno.removeSync(folder, { recursive: true });
  await assertRejects(() => write("1"));
  assertEquals(content.blocks.findOutage(), undefined);
  await write("1");
});
