// Tags: soak, slow

/** Tests the events, the crash recovery and the size limits of a rename. */

import { assertEquals, assertRejects } from "@std/assert";
import { cpSync } from "node:fs";
import { diskFiles } from "../../src/base/disk/files.ts";
import { S3Error } from "../../src/base/errors.ts";
import { readVersions } from "../../src/copies/replication/format/local_keys.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { allObjects } from "../../src/store/all_versions.ts";
import { isMadeAfter, readTime } from "../../src/store/version_id.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const bucket = "home";
const META = { headers: {}, user: { by: "Ann" }, tags: { a: "b" }, acl: "private" };
const RENAME = { bucket, from: "old/", to: "new/", admit: () => Promise.resolve() };

async function openStore(dataDir: string, settings?: object, files = diskFiles) {
  const store = await openFileStore({ dataDir, durability: "strict", files });
  await store.createBucket(bucket, { owner: "ann", acl: "private", settings });
  const body = ReadableStream.from([new Uint8Array(3)]);
  await store.put({ bucket, key: "old/a", body, finalize: () => META });
  return store;
}

/** Gives the new key a later delete marker, so that the old key must retain its version. */
async function deleteNewKeyLater(store): Promise<void> {
  await store.updateBucket(bucket, { versioning: "Enabled" });
  const writtenMs = Date.now();
  await until(() => Date.now() > writtenMs + 3, "a later time");
  await store.delete({ bucket, key: "new/a" });
}

async function listMetadata(store) {
  return (await Array.fromAsync(allObjects(store, bucket))).map((
    { key, meta },
  ) => [key, meta.user]);
}

/** Intercepts the renames of the folder `old` and its files. */
function replaceRename(replacement: (rename: () => void) => void): Disposable {
  const { renameSync } = Deno;
  Deno.renameSync = (from, to) =>
    /\/home\/old(\/a)?$/.test(from)
      ? replacement(() => renameSync(from, to))
      : renameSync(from, to);
  return { [Symbol.dispose]: () => void (Deno.renameSync = renameSync) };
}

function deny(): never {
  throw new Deno.errors.PermissionDenied();
}

Deno.test("a rename sends a copy and a deletion, even if a reader notices it first", async () => {
  await using temp = await TempDir.make();
  const events = ["ObjectCreated:Copy", "ObjectRemoved:*"];
  const notification = JSON.stringify([{ id: "1", target: "arn", events, prefix: "", suffix: "" }]);
  let isMoved = false;
  let noticed = undefined;
  // The rename syncs its folders before it records the move.
  const sync = async (path: string): Promise<void> => {
    if (isMoved) noticed ??= await listMetadata(store);
    await diskFiles.sync(path);
  };
  await using store = await openStore(temp.path, { notification }, { ...diskFiles, sync });
  const live = [];
  using _listener = store.listeners.add({ notify: (event) => live.push(event), end() {} });
  using _rename = replaceRename((rename) => (rename(), isMoved = true));
  await store.rename(RENAME);
  assertEquals(noticed, [["new/a", META.user]]);
  const queued = await store.index.listEvents({ bucket, target: "arn", waiting: 0 }, 10);
  for (const sent of [live, queued.map(({ text }) => JSON.parse(text).event)]) {
    const names = sent.map(({ name, key }) => `${name} ${key}`);
    assertEquals(names, ["ObjectCreated:Copy new/a", "ObjectRemoved:Delete old/a"]);
  }
});

Deno.test("a crash before or after the file moves keeps the object and its metadata", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  Deno.mkdirSync(dataDir);
  await using store = await openStore(dataDir);
  const save = (name: string) =>
    cpSync(dataDir, `${temp.path}/${name}`, { recursive: true, preserveTimestamps: true });
  using _rename = replaceRename((rename) => {
    save("old");
    rename();
    save("new");
  });
  await store.rename(RENAME);
  for (const name of ["old", "new"]) {
    await using reopened = await openFileStore({
      dataDir: `${temp.path}/${name}`,
      durability: "relaxed",
    });
    assertEquals(await listMetadata(reopened), [[`${name}/a`, META.user]]);
  }
});

Deno.test("a failed rename leaves no metadata for a later file with the new name", async () => {
  await using temp = await TempDir.make();
  await using store = await openStore(temp.path);
  {
    using _rename = replaceRename(deny);
    await assertRejects(() => store.rename(RENAME), S3Error, "may not move");
  }
  Deno.mkdirSync(`${temp.path}/home/new`);
  Deno.writeFileSync(`${temp.path}/home/new/a`, new Uint8Array(3));
  assertEquals(await listMetadata(store), [["new/a", {}], ["old/a", META.user]]);
});

Deno.test("a replaced object survives a failed rename and a crash before the move", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  Deno.mkdirSync(dataDir);
  await using store = await openStore(dataDir);
  Deno.writeFileSync(`${dataDir}/home/b`, new Uint8Array([1, 2, 3]));
  Deno.utimeSync(`${dataDir}/home/b`, 1e9, 1e9);
  const request = { ...RENAME, from: "old/a", to: "b", condition: { ifMatch: "*" } };
  const states = { before: [["b", {}], ["old/a", META.user]], after: [["b", META.user]] };
  {
    using _rename = replaceRename(deny);
    await assertRejects(() => store.rename(request), S3Error, "may not move");
  }
  assertEquals(await listMetadata(store), states.before);
  const save = (name: string) =>
    cpSync(dataDir, `${temp.path}/${name}`, { recursive: true, preserveTimestamps: true });
  {
    using _rename = replaceRename((rename) => {
      save("before");
      rename();
      save("after");
    });
    await store.rename(request);
  }
  assertEquals(await listMetadata(store), states.after);
  for (const [name, state] of Object.entries(states)) {
    await using reopened = await openFileStore({
      dataDir: `${temp.path}/${name}`,
      durability: "relaxed",
    });
    assertEquals(await listMetadata(reopened), state);
  }
});

Deno.test("the versions of an earlier time include a renamed object once", async () => {
  await using temp = await TempDir.make();
  await using store = await openStore(temp.path);
  await store.updateBucket(bucket, { versioning: "Enabled" });
  const body = ReadableStream.from([new Uint8Array(5)]);
  const { versionId } = await store.put({ bucket, key: "old/a", body, finalize: () => META });
  const atMs = readTime(versionId);
  await until(() => Date.now() > atMs + 3, "a later time");
  for (const [from, to] of [["old/", "new/"], ["new/", "old/"], ["old/", "last/"]]) {
    await store.rename({ ...RENAME, from, to });
  }
  const present = [];
  for (const key of ["old/a", "new/a", "last/a"]) {
    const [, version] = (await readVersions(store, { bucket, key }, true)).entries()
      .find(([id]) => id === "null" || !isMadeAfter(id, atMs + 3));
    if (version.kind === "object") present.push([key, version.info.size]);
  }
  assertEquals(present, [["last/a", 5]]);
});

Deno.test("the old key retains a version that the new key's history cannot show", async () => {
  for (const isNull of [false, true]) {
    await using temp = await TempDir.make();
    await using store = await openStore(temp.path);
    await store.updateBucket(bucket, { versioning: "Enabled" });
    const put = (key: string, size: number) =>
      store.put({
        bucket,
        key,
        body: ReadableStream.from([new Uint8Array(size)]),
        finalize: () => META,
      });
    const { versionId, size } = isNull
      ? await store.head({ bucket, key: "old/a" })
      : await put("old/a", 5);
    await put("new/a", 7);
    const atMs = Date.now() + 3;
    await until(() => Date.now() > atMs, "a later time");
    await store.delete({ bucket, key: "new/a" });
    await store.rename(RENAME);
    assertEquals(await listMetadata(store), [["new/a", META.user]]);
    const sizes = [];
    for (const key of ["old/a", "new/a"]) {
      const [, version] = (await readVersions(store, { bucket, key }, true)).entries()
        .find(([id]) => id === "null" || !isMadeAfter(id, atMs));
      sizes.push(version.info.size);
    }
    assertEquals(sizes, [size, 7]);
    await store.index.tree.flush();
    Deno.writeTextFileSync(`${temp.path}/home/new/a`, "edit", { append: true });
    using retained = await store.open({ bucket, key: "old/a", versionId });
    assertEquals(await new Response(retained.body()).bytes(), new Uint8Array(size));
  }
});

Deno.test("a rename answers SlowDown if the file to retain moves during its copy", async () => {
  await using temp = await TempDir.make();
  const files = { ...diskFiles };
  await using store = await openStore(temp.path, undefined, files);
  await deleteNewKeyLater(store);
  files.copy = async (from, to) => {
    files.copy = diskFiles.copy;
    await Deno.rename(from, `${temp.path}/away`);
    await diskFiles.copy(from, to).finally(() => Deno.rename(`${temp.path}/away`, from));
  };
  assertEquals((await assertRejects(() => store.rename(RENAME), S3Error)).code, "SlowDown");
  await store.rename(RENAME);
  assertEquals(await listMetadata(store), [["new/a", META.user]]);
});

for (const reader of ["read", "listing"]) {
  Deno.test(`a retained version stays readable if a ${reader} notices the move first`, async () => {
    await using temp = await TempDir.make();
    const files = { ...diskFiles };
    await using store = await openStore(temp.path, undefined, files);
    await deleteNewKeyLater(store);
    const read = () =>
      store.head({ bucket, key: "old/a", versionId: "null" }).then((it) => it.etag, String);
    const { etag } = await store.head({ bucket, key: "old/a" });
    let during;
    const readAndSync = async (path: string): Promise<void> => {
      files.sync = diskFiles.sync;
      if (reader === "listing") await listMetadata(store);
      during = await read();
      await diskFiles.sync(path);
    };
    files.rename = (from, to) => {
      diskFiles.rename(from, to);
      if (from.endsWith("/home/old")) files.sync = readAndSync;
    };
    await store.rename(RENAME);
    assertEquals([during, await read()], [etag, etag]);
    assertEquals(await listMetadata(store), [["new/a", META.user]]);
  });
}

for (const reader of ["read", "listing"]) {
  Deno.test(`the ids that a ${reader} sees during a rename are final`, async () => {
    await using temp = await TempDir.make();
    const files = { ...diskFiles };
    await using store = await openStore(temp.path, undefined, files);
    await store.updateBucket(bucket, { versioning: "Enabled" });
    const readIds = async () => {
      if (reader === "listing") await listMetadata(store);
      const { versionId } = await store.head({ bucket, key: "new/a" });
      return [versionId, ...(await readVersions(store, { bucket, key: "old/a" }, true)).keys()];
    };
    let during;
    const readAndSync = async (path: string): Promise<void> => {
      files.sync = diskFiles.sync;
      during = await readIds();
      await diskFiles.sync(path);
    };
    files.rename = (from, to) => {
      diskFiles.rename(from, to);
      if (from.endsWith("/home/old")) files.sync = readAndSync;
    };
    await store.rename(RENAME);
    assertEquals(during, await readIds());
  });
}

for (const step of ["makeDirectory", "rename"]) {
  Deno.test(`a rename answers 501 if a file takes its folder's name before ${step}`, async () => {
    await using temp = await TempDir.make();
    const files = { ...diskFiles };
    await using store = await openStore(temp.path, undefined, files);
    const folder = `${temp.path}/home/new`;
    files[step] = (...args) => {
      if (args.some((it) => String(it).startsWith(folder))) {
        files[step] = diskFiles[step];
        if (step === "rename") Deno.removeSync(folder);
        Deno.writeTextFileSync(folder, "x");
      }
      return diskFiles[step](...args);
    };
    const rename = () => store.rename({ ...RENAME, from: "old/a", to: "new/a" });
    assertEquals((await assertRejects(rename, S3Error)).code, "NotImplemented");
    assertEquals((await store.head({ bucket, key: "old/a" })).meta.user, META.user);
  });
}

Deno.test("a read-only folder refuses a rename", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const path = `${temp.path}/folder`;
  for (const folder of [dataDir, `${path}/old`]) Deno.mkdirSync(folder, { recursive: true });
  const folders = new Map([[bucket, { path, isReadOnly: true }]]);
  await using store = await openFileStore({ dataDir, durability: "relaxed", folders });
  await assertRejects(() => store.rename(RENAME), S3Error, "read-only");
});

Deno.test("a large folder takes one rename call", async () => {
  const count = IS_EXHAUSTIVE ? 5000 : 1100; // Both need several transactions.
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  Deno.mkdirSync(`${temp.path}/home/old`, { recursive: true });
  for (let at = 0; at < count; at++) Deno.writeTextFileSync(`${temp.path}/home/old/${at}`, "");
  let calls = 0;
  let admitted = 0;
  using _rename = replaceRename((rename) => (calls++, rename()));
  await listMetadata(store);
  await store.rename({ ...RENAME, admit: () => Promise.resolve(void admitted++) });
  const moved = (await listMetadata(store)).filter(([key]) => key.startsWith("new/"));
  assertEquals([calls, admitted, moved.length], [1, count, count]);
});
