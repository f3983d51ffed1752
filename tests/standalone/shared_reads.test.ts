/** Tests the reads that steps share to save system calls. */

import { assert, assertEquals, assertLess } from "@std/assert";
import { openDatabase } from "../../src/base/disk/database.ts";
import { diskFiles, READ_BUFFER_BYTES } from "../../src/base/disk/files.ts";
import { Catalog } from "../../src/standalone/catalog/catalog.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { encryptedSize } from "../../src/store/encryption/chunk_format.ts";
import { at, BUCKET, createBucket, md5Of, pattern, put } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("the catalog's shared snapshot shows each commit and blocks no checkpoint", async () => {
  await using temp = await TempDir.make();
  const path = `${temp.path}/catalog.db`;
  const logBytesMax = 256 * 1024;
  const connections = [];
  const catalog = Catalog.open({
    path,
    logBytesMax,
    durability: "relaxed",
    files: diskFiles,
    openDatabase: () => connections[connections.push(openDatabase(path)) - 1],
  });
  await using _closing = { [Symbol.asyncDispose]: () => catalog.close() };
  for (let seq = 0; seq < 200; seq++) {
    const committing = catalog.transact((change) => change.moves.noteArrival(BUCKET, "a", seq));
    const read = () => catalog.read.moves.listArrivals(BUCKET, "")[0]?.seq ?? -1;
    assertEquals(read(), seq - 1);
    await committing;
    assertEquals(read(), seq);
  }
  assert(connections[1].isTransaction);
  assertLess(Deno.statSync(`${path}-wal`).size, 2 * logBytesMax);
});

Deno.test("a plain file that was added by hand is opened once for its record", async () => {
  await using temp = await TempDir.make();
  const opened: string[] = [];
  const open = (
    path: string,
    toSync?: boolean,
  ) => (opened.push(path), diskFiles.open(path, toSync));
  const files = { ...diskFiles, open };
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", files });
  Deno.mkdirSync(`${temp.path}/${BUCKET}`);
  for (const lines of [1, 1000]) {
    const key = `${lines}.txt`;
    const text = "line\n".repeat(lines);
    Deno.writeTextFileSync(`${temp.path}/${BUCKET}/${key}`, text);
    assertEquals((await store.head(at(key))).etag, md5Of(text));
    assertEquals(opened.filter((path) => path.endsWith(key)).length, 1);
  }
});

Deno.test("an encrypted file is recognized if its trailer spans two reads", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  await createBucket(store, BUCKET);
  let size = READ_BUFFER_BYTES;
  while (encryptedSize(size) > READ_BUFFER_BYTES + 10) size--;
  await put(store, "secret", pattern(size), { encryption: { kind: "AES256" } });
  await store.index.tree.flush();
  Deno.copyFileSync(`${temp.path}/${BUCKET}/secret`, `${temp.path}/${BUCKET}/copy`);
  assertEquals((await store.head(at("copy"))).size, size);
});
