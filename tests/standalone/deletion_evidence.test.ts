import { assertEquals, assertRejects } from "@std/assert";
import { keyToAliasPath } from "../../src/standalone/files/key_path.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { MirrorPast } from "../../src/copies/replication/mirror/mirror_past.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { restoreEntries } from "../../src/standalone/files/restored_folders.ts";
import { clearRebuilt, REBUILT } from "../../src/store/rules/rebuilt_buckets.ts";
import { BUCKET, createBucket, listNames, put } from "../contract/object_store/support.ts";
import { openLocalBucket } from "../support/stores/local_bucket.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("a scan keeps the record of a file that one read of its directory has missed", async () => {
  await using temp = await TempDir.make();
  const files = { ...diskFiles, async *readDirectory() {} };
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", files });
  await createBucket(store, BUCKET);
  await put(store, "a", "text");
  await store.index.tree.flush();
  Deno.utimeSync(`${temp.path}/${BUCKET}`, 1, 1);
  assertEquals(await listNames(store), ["a"]);
});

Deno.test("a deleted folder stays whole if it has a file or another program's folder", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const path = `${temp.path}/folder`;
  const inner = ["empty/x", "file/x", "system/@eaDir"].map((name) => `${path}/${name}`);
  for (const folder of [dataDir, ...inner]) Deno.mkdirSync(folder, { recursive: true });
  Deno.writeTextFileSync(`${path}/file/a`, "text");
  const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
  await using store = await openFileStore({ dataDir, folders, durability: "relaxed" });
  for (const prefix of ["empty/", "file/", "system/"]) {
    await store.index.tree.removeFolder(BUCKET, prefix);
  }
  assertEquals(inner.map((it) => diskFiles.stat(it) !== undefined), [false, true, true]);
});

Deno.test("a restore does not remove the file that has replaced an unwanted link", async () => {
  await using temp = await TempDir.make();
  Deno.writeTextFileSync(`${temp.path}/a`, "text");
  const omitted = await restoreEntries(diskFiles, temp.path, [{
    key: "a",
    target: "b",
    isUnwanted: true,
  }]);
  assertEquals([omitted.length, Deno.readTextFileSync(`${temp.path}/a`)], [1, "text"]);
});

Deno.test("the system bucket is the last to lose its mark of a rebuilt catalog", async () => {
  const cleared = [];
  await clearRebuilt({
    listBuckets: () => [".zs3", "0", "a"].map((name) => ({ name, settings: REBUILT })),
    updateBucket: (name) => cleared.push(name),
  });
  assertEquals(cleared.indexOf(".zs3"), 2);
});

Deno.test("a mirror keeps a bucket's past and record until the bucket is deleted", async () => {
  await using local = await openLocalBucket();
  const { store, dataDir, bucket } = local;
  const past = new MirrorPast({ store, files: diskFiles }, dataDir, await store.findBucket(bucket));
  await past.write("record", Uint8Array.of(1));
  store.deleteBucket = () => Promise.reject(new Error("interrupted"));
  await assertRejects(() => past.remove(), Error, "interrupted");
  assertEquals((await past.read("record"))?.length, 1);
});

Deno.test("a key's other files are removed before its new file is placed", async () => {
  await using temp = await TempDir.make();
  const [path, alias] = ["a", keyToAliasPath("a")].map((name) => `${temp.path}/${BUCKET}/${name}`);
  const others = [];
  const rename = (from: string, to: string) => {
    if (to === path || to === alias) others.push(diskFiles.stat(to === path ? alias : path));
    diskFiles.rename(from, to);
  };
  const files = { ...diskFiles, rename };
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", files });
  await createBucket(store, BUCKET);
  for (const file of [path, alias]) Deno.writeTextFileSync(file, "old");
  await put(store, "a", "new");
  await store.index.tree.flush();
  assertEquals(others, [undefined]);
});
