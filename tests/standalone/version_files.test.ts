/** Tests how the file of a noncurrent version is copied and synced. */

import { assertEquals, assertRejects } from "@std/assert";
import { systemClock, systemRandom } from "../../src/base/async/clock.ts";
import { S3Error } from "../../src/base/errors.ts";
import { openDatabase } from "../../src/base/disk/database.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { openFileTree } from "../../src/standalone/files/file_tree.ts";
import { TreeWriter } from "../../src/standalone/files/tree_writer.ts";
import { VersionFiles } from "../../src/standalone/files/version_files.ts";
import { diskFiles, type Files } from "../../src/base/disk/files.ts";
import { newVersionId } from "../../src/store/version_id.ts";
import { at, BUCKET, createBucket, put, readText } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

Deno.test("versions: a failed copy leaves no temp file", async () => {
  await using temp = await TempDir.make();
  let isFull = false;
  const files: Files = {
    ...diskFiles,
    link: () => false,
    copy: async (from, to) => {
      await diskFiles.copy(from, to);
      if (isFull) throw new S3Error("StorageFull");
    },
  };
  const tree = openFileTree({
    dataDir: temp.path,
    files,
    clock: systemClock,
    random: systemRandom,
  });
  const writer = new TreeWriter(tree);
  writer.makeBucket("bucket");
  writer.write("bucket", "key", new TextEncoder().encode("body"), 0);
  const versions = new VersionFiles(tree);
  const [first, second] = [1, 2].map((ms) => newVersionId(ms, undefined, systemRandom));
  const keep = (id = "") => versions.keep("bucket", "key", id, () => true);
  await keep(first);
  isFull = true;
  await assertRejects(() => keep(second), S3Error);
  assertEquals(await tree.temps.list(), []);
  await assertRejects(() => versions.copyToTemp("bucket", "key", first ?? ""), S3Error);
  assertEquals(await tree.temps.list(), []);
});

Deno.test("versions: a copy does not get the mode of a folder that replaces its file", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using temp = await TempDir.make();
  const files: Files = {
    ...diskFiles,
    link: () => false,
    copy: async (from, to) => {
      await diskFiles.copy(from, to);
      Deno.renameSync(from, `${temp.path}/bucket/%~=key`);
      Deno.mkdirSync(from);
    },
  };
  const options = { dataDir: temp.path, files, clock: systemClock, random: systemRandom };
  const tree = openFileTree(options);
  const writer = new TreeWriter(tree);
  writer.makeBucket("bucket");
  const { file } = writer.write("bucket", "key", new TextEncoder().encode("body"), 0);
  Deno.chmodSync(file, 0o600);
  const versions = new VersionFiles(tree);
  const id = newVersionId(1, undefined, systemRandom);
  await versions.keep("bucket", "key", id, () => true);
  assertEquals(files.findAccess(versions.find("bucket", "key", id).path).mode, 0o600);
});

Deno.test("versions: a file is not kept in a folder whose name another call has yet to sync", async () => {
  await using temp = await TempDir.make();
  const root = `${temp.path}/.versions/bucket`;
  const first = Promise.withResolvers();
  const later = Promise.withResolvers();
  const asked = [];
  const sync = (path) => {
    const gate = asked.includes(root) ? later : first;
    asked.push(path);
    return path === root ? gate.promise : Promise.resolve();
  };
  const files = { ...diskFiles, sync };
  const tree = openFileTree({
    dataDir: temp.path,
    files,
    clock: systemClock,
    random: systemRandom,
  });
  const writer = new TreeWriter(tree);
  writer.makeBucket("bucket");
  const versions = new VersionFiles(tree);
  const id = newVersionId(1, undefined, systemRandom);
  const keep = (key) => {
    writer.write("bucket", key, Uint8Array.of(1), 0);
    return versions.keep("bucket", key, id, () => true);
  };
  const a = keep("a");
  await until(() => asked.includes(root), "the first sync of the root");
  const b = keep("new/b");
  await until(() => asked.includes(`${root}/new/%~=b`), "the syncs of b");
  first.resolve();
  await a;
  const c = keep("new/c");
  await until(() => asked.includes(`${root}/new/%~=c`), "the syncs of c");
  later.reject(new Error("EIO"));
  await Promise.all([b, c].map((keeping) => assertRejects(() => keeping, Error, "EIO")));
});

Deno.test("versions: a failed sync does not remove a file that an earlier call has kept", async () => {
  await using temp = await TempDir.make();
  let isFailing = false;
  const sync = () => isFailing ? Promise.reject(new Error("EIO")) : Promise.resolve();
  const files = { ...diskFiles, sync };
  const options = { dataDir: temp.path, files, clock: systemClock, random: systemRandom };
  const tree = openFileTree(options);
  const writer = new TreeWriter(tree);
  writer.makeBucket("bucket");
  writer.write("bucket", "key", new TextEncoder().encode("body"), 0);
  const versions = new VersionFiles(tree);
  const id = newVersionId(1, undefined, systemRandom);
  const keep = () => versions.keep("bucket", "key", id, () => true);
  await keep();
  isFailing = true;
  await assertRejects(keep, Error, "EIO");
  await assertRejects(keep, Error, "EIO");
  assertEquals(Deno.readTextFileSync(versions.find("bucket", "key", id).path), "body");
});

Deno.test("versions: a delete marker takes two transactions, and creates one folder", async () => {
  await using temp = await TempDir.make();
  const calls = [];
  const makeDirectory = (path, mode) => (calls.push("mkdir"), diskFiles.makeDirectory(path, mode));
  await using store = await openFileStore({
    dataDir: temp.path,
    durability: "strict",
    files: { ...diskFiles, makeDirectory },
    openDatabase(path) {
      const database = openDatabase(path);
      return {
        exec: (sql) => (calls.push(sql), database.exec(sql)),
        prepare: (sql) => database.prepare(sql),
        close: () => database.close(),
      };
    },
  });
  await createBucket(store, BUCKET);
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  for (const text of ["first", "second"]) await put(store, "other", text);
  const { versionId } = await put(store, "a", "kept");
  await store.index.tree.flush();
  calls.length = 0;
  await store.delete(at("a"));
  assertEquals(calls.filter((call) => /^(COMMIT|mkdir)$/.test(call)), [
    "COMMIT",
    "mkdir",
    "COMMIT",
  ]);
  assertEquals(await readText(store, "a", versionId), "kept");
});
