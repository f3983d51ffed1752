/** Tests that the status names the noncurrent versions whose files have been removed. */

import { assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { cpSync } from "node:fs";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { at, BUCKET, put } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

function test(name: string, run: (fixture) => Promise<void>): void {
  Deno.test(name, async () => {
    await using temp = await TempDir.make();
    const dataDir = `${temp.path}/data`;
    const path = `${temp.path}/photos`;
    for (const folder of [dataDir, path]) Deno.mkdirSync(folder);
    const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
    const open = async () => {
      const store = await openFileStore({ dataDir, folders, durability: "relaxed" });
      await store.updateBucket(BUCKET, { versioning: "Enabled" });
      return store;
    };
    await run({ root: `${path}/%~versions`, spare: `${temp.path}/spare`, open });
  });
}

async function addVersions(store, key: string, count: number): Promise<void> {
  for (let n = 0; n <= count; n++) await put(store, key, `${n}`);
}

async function report(store, isRoutine = false): Promise<string> {
  return (await store.index.listProblems(isRoutine)).map(({ message }) => message).join();
}

for (const isRoutine of [false, true]) {
  const reader = isRoutine ? "an alert" : "the status";
  test(`${reader} names lost versions until they are back`, async ({ open, root, spare }) => {
    await using store = await open();
    await addVersions(store, "a", 2);
    await store.delete(at("a"));
    assertEquals(await report(store, isRoutine), "");
    Deno.renameSync(root, spare);
    assertMatch(await report(store, isRoutine), /has lost 3 noncurrent versions, such as one of a/);
    await addVersions(store, "b", 2);
    assertMatch(await report(store, isRoutine), /has lost 3 noncurrent versions/);
    cpSync(spare, root, { recursive: true });
    if (isRoutine) await store.head(at("b")); // An alert waits until the disk is awake.
    assertEquals(await report(store, isRoutine), "");
  });
}

test("a thousand newer versions and a restart do not hide one loss", async ({ open, root }) => {
  {
    await using store = await open();
    await addVersions(store, "z", 1);
    Deno.removeSync(root, { recursive: true });
    await Promise.all(Array.from({ length: 30 }, (_, n) => addVersions(store, `${n}`, 35)));
  }
  await using store = await open();
  await until(async () => await report(store, true) !== "", "a report");
  assertMatch(await report(store), /has lost at least 1 noncurrent version, such as one of z/);
});

test("the loss of some versions counts, and their deletion ends it", async ({ open, root }) => {
  await using store = await open();
  const { versionId } = await put(store, "album/a", "old");
  await put(store, "album/a", "new");
  await addVersions(store, "b", 1);
  assertEquals(await report(store), "");
  // A file system that ignores case has the folder below the portable names.
  const album = [`${root}/album`, `${root}/%~@/album`].find((path) => existsSync(path));
  Deno.removeSync(album, { recursive: true });
  await store.head(at("b")); // The status wakes no disk.
  assertMatch(await report(store), /has lost 1 noncurrent version, such as one of album\/a/);
  await store.delete({ ...at("album/a"), versionId });
  assertEquals(await report(store), "");
});
