/** Tests renames that overlap with other changes in a served folder. */

import { assertEquals } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { TempDir } from "../support/temp_dir.ts";

const bucket = "home";
const META = { headers: {}, user: {}, tags: {}, acl: "private" };
const RENAME = { bucket, from: "old/a", to: "new/a", admit: () => Promise.resolve() };

async function openStore(root: string, files) {
  const dataDir = `${root}/data`;
  const path = `${root}/folder`;
  for (const folder of [dataDir, `${path}/old`]) Deno.mkdirSync(folder, { recursive: true });
  const folders = new Map([[bucket, { path, isReadOnly: false }]]);
  const options = { dataDir, durability: "strict", folders, files: { ...diskFiles, ...files } };
  const store = await openFileStore(options);
  if (!await store.findBucket(bucket)) await store.createBucket(bucket, { acl: "private" });
  return store;
}

function put(store, key: string): Promise<unknown> {
  const body = ReadableStream.from([new TextEncoder().encode("text")]);
  return store.put({ bucket, key, body, finalize: () => META });
}

Deno.test("a rename makes the new folder again if a deletion removes it while it is empty", async () => {
  await using temp = await TempDir.make();
  let removals = 0;
  await using store = await openStore(temp.path, {
    rename(from: string, to: string) {
      if (to.endsWith("/new/a") && removals++ === 0) Deno.removeSync(`${temp.path}/folder/new`);
      diskFiles.rename(from, to);
    },
  });
  await put(store, "old/a");
  await store.rename(RENAME);
  assertEquals([removals, Deno.readTextFileSync(`${temp.path}/folder/new/a`)], [2, "text"]);
});

Deno.test("a rename waits for a write whose folder is still being synced", async () => {
  await using temp = await TempDir.make();
  const started = Promise.withResolvers();
  const released = Promise.withResolvers();
  await using store = await openStore(temp.path, {
    async sync(path: string) {
      if (path.endsWith("/folder/old")) await (started.resolve(), released.promise);
      await diskFiles.sync(path);
    },
  });
  const writing = put(store, "old/a");
  await started.promise;
  const both = Promise.allSettled([writing, store.rename(RENAME)]);
  // Each of these commits gives the rename the chance to use up one of its attempts.
  for (let n = 0; n < 20; n++) await store.updateBucket(bucket, { tags: { n: String(n) } });
  released.resolve();
  assertEquals((await both).map((result) => result.reason), [undefined, undefined]);
  assertEquals(Deno.readTextFileSync(`${temp.path}/folder/new/a`), "text");
});
