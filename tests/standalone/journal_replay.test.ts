/** Tests that the journal leaves the later work of a served folder's owner alone. */

import { assertEquals } from "@std/assert";
import { openDatabase } from "../../src/base/disk/database.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { at, BUCKET, put } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const LONG_AGO = new Date("2020-01-01");

function makeFolder(root: string) {
  const [dataDir, path] = [`${root}/data`, `${root}/photos`];
  for (const folder of [dataDir, path]) Deno.mkdirSync(folder);
  const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
  return { path, options: { dataDir, folders, durability: "strict" } as const };
}

function writeDated(path: string, text: string, time: Date): void {
  Deno.writeTextFileSync(path, text);
  Deno.utimeSync(path, time, time);
}

/** Waits until a changed file gets a change time that is later than this call. */
async function untilNextCtime(root: string): Promise<void> {
  const calledMs = Date.now();
  await until(() => {
    Deno.writeTextFileSync(`${root}/clock`, "tick");
    return Deno.statSync(`${root}/clock`).ctime.getTime() > calledMs;
  }, "the next change time");
}

Deno.test("a replay repairs a torn file, and keeps the files that the owner has written", async () => {
  await using temp = await TempDir.make();
  const { path, options } = makeFolder(temp.path);
  const owned = ["edited", "deleted", "moved in", "moved over", "same time"];
  {
    // The entries stay in the journal, because their directory cannot be synced.
    const sync = (at: string) =>
      at === path ? Promise.reject(new Error("EIO")) : diskFiles.sync(at);
    await using store = await openFileStore({ ...options, files: { ...diskFiles, sync } });
    for (const key of [...owned, "torn"]) await put(store, key, "uploaded");
    for (const key of ["deleted", "moved in"]) await store.delete(at(key));
  }
  await untilNextCtime(temp.path);
  Deno.writeTextFileSync(`${path}/torn`, "up\0");
  for (const key of ["edited", "deleted"]) Deno.writeTextFileSync(`${path}/${key}`, "by owner");
  for (const key of ["moved in", "moved over"]) writeDated(`${path}/${key}`, "by owner", LONG_AGO);
  writeDated(`${path}/same time`, "by owner", Deno.statSync(`${path}/same time`).mtime);
  await (await openFileStore(options))[Symbol.asyncDispose]();
  for (const key of owned) assertEquals(Deno.readTextFileSync(`${path}/${key}`), "by owner", key);
  assertEquals(Deno.readTextFileSync(`${path}/torn`), "uploaded");
});

for (const retry of ["in the same process", "after a restart"]) {
  Deno.test(`a change that is retried ${retry} replaces only the file that it found`, async () => {
    await using temp = await TempDir.make();
    const { path, options } = makeFolder(temp.path);
    const owned = ["small", "large", "deleted"];
    for (const key of [...owned, "chmod"]) writeDated(`${path}/${key}`, "old", LONG_AGO);
    let isBroken = false;
    const rename = (from: string, to: string) => {
      if (isBroken && to.startsWith(path)) throw new Error("EIO");
      diskFiles.rename(from, to);
    };
    {
      await using store = await openFileStore({ ...options, files: { ...diskFiles, rename } });
      isBroken = true;
      await put(store, "large", "x".repeat(100_000));
      await Promise.all([
        ...["small", "chmod"].map((key) => put(store, key, "uploaded")),
        store.delete(at("deleted")),
      ]);
      if (retry === "after a restart") await untilNextCtime(temp.path);
      for (const key of owned) writeDated(`${path}/${key}`, "by owner", LONG_AGO);
      Deno.chmodSync(`${path}/chmod`, 0o600);
      if (retry === "in the same process") {
        isBroken = false;
        await until(() => Deno.readTextFileSync(`${path}/chmod`) === "uploaded", "the retry");
      }
    }
    await (await openFileStore(options))[Symbol.asyncDispose]();
    for (const key of owned) assertEquals(Deno.readTextFileSync(`${path}/${key}`), "by owner", key);
    assertEquals(Deno.readTextFileSync(`${path}/chmod`), "uploaded");
  });
}

Deno.test("steady uploads do not keep an entry of a served folder in the journal", async () => {
  await using temp = await TempDir.make();
  const { options } = makeFolder(temp.path);
  await using store = await openFileStore(options);
  await put(store, "first", "uploaded");
  using stack = new DisposableStack();
  const catalog = stack.adopt(
    openDatabase(`${options.dataDir}/.index/catalog.db`),
    (database) => database.close(),
  );
  await until(async () => {
    await put(store, "busy", "uploaded");
    return catalog.prepare("SELECT 1 FROM journal WHERE key = 'first'").all().length === 0;
  }, "the settled entry");
});
