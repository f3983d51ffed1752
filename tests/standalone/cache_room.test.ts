/** Tests which caches give way on a full disk. `tests/faults` has the tests on real disks. */

import { assertEquals } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { GiB } from "../../src/base/limits.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { missingBucket } from "../../src/store/find_object.ts";
import { createBucket } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("a cache whose disk is missing does not stop the eviction from others", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const path = `${temp.path}/mount`;
  for (const folder of [dataDir, path]) Deno.mkdirSync(folder);
  const space = { totalBytes: GiB, freeBytes: GiB, totalFiles: Infinity, freeFiles: Infinity };
  await using store = await openFileStore({
    dataDir,
    durability: "relaxed",
    files: { ...diskFiles, space: () => space },
    folders: new Map([["lost", { path, isReadOnly: false }]]),
  });
  await createBucket(store, "near");
  Deno.renameSync(path, `${path}-away`);
  Deno.mkdirSync(path);
  store.room.listCaches = () => [
    { bucket: "lost", findOldestMs: () => 1, giveWay: () => Promise.reject(missingBucket()) },
    {
      bucket: "near",
      findOldestMs: () => 2,
      giveWay: () => Promise.resolve(space.freeBytes = GiB),
    },
  ];
  space.freeBytes = 0;
  await store.room.make("near", GiB / 2);
  assertEquals(space.freeBytes, GiB);
});
