/** Tests that the journal's replay leaves the later work of a served folder's owner alone. */

import { assertEquals } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { at, BUCKET, put } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

Deno.test("a replay repairs a torn file, and keeps the files that the owner has written", async () => {
  await using temp = await TempDir.make();
  const [dataDir, path] = [`${temp.path}/data`, `${temp.path}/photos`];
  for (const folder of [dataDir, path]) Deno.mkdirSync(folder);
  const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
  const options = { dataDir, folders, durability: "strict" } as const;
  {
    // The entries stay in the journal, because their directory cannot be synced.
    const sync = (at: string) =>
      at === path ? Promise.reject(new Error("EIO")) : diskFiles.sync(at);
    await using store = await openFileStore({ ...options, files: { ...diskFiles, sync } });
    for (const key of ["edited", "deleted", "torn"]) await put(store, key, "uploaded");
    await store.delete(at("deleted"));
  }
  const closedMs = Date.now();
  await until(() => {
    Deno.writeTextFileSync(`${path}/torn`, "up\0");
    return Deno.statSync(`${path}/torn`).mtime.getTime() > closedMs;
  }, "the next tick of the file system's clock");
  for (const key of ["edited", "deleted"]) Deno.writeTextFileSync(`${path}/${key}`, "by hand");
  await (await openFileStore(options))[Symbol.asyncDispose]();
  assertEquals(
    ["edited", "deleted", "torn"].map((key) => Deno.readTextFileSync(`${path}/${key}`)),
    ["by hand", "by hand", "uploaded"],
  );
});
