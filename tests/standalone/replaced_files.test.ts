/** Tests reads whose file is replaced after their lookup, as a rename does before it commits. */

import { assertEquals } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import {
  at,
  BUCKET,
  createBucket,
  md5Of,
  pattern,
  put,
  readBytes,
  readText,
} from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

/** The sizes of the old and the new file. Files of up to 64 KiB are read in one call. */
const SIZES = [[5_000, 12], [12, 12], [12, 5_000], [70_000, 12], [70_000, 70_000], [
  70_000,
  90_000,
]];
/** With any checksum, a copy inherits the hashes of its source instead of computing them. */
const CHECKSUM = { algorithm: "CRC32", value: "AAAAAA==", type: "FULL_OBJECT" };

/** Each reader returns the ETag and the bytes that it got. */
const READERS = {
  async read(store) {
    using object = await store.open(at("key"));
    return [object.info.etag, await new Response(object.body()).bytes()];
  },
  async copy(store) {
    const plan = ({ meta }) => ({ meta, checksum: "keep" });
    const { etag } = await store.copy({ from: at("key"), to: at("copy"), plan });
    return [etag, await readBytes(store, at("copy"))];
  },
};

for (const [name, read] of Object.entries(READERS)) {
  for (const [oldSize, newSize] of SIZES) {
    Deno.test(`a ${name} gets one version if ${newSize} bytes replace ${oldSize}`, async () => {
      await using temp = await TempDir.make();
      const dataDir = `${temp.path}/data`;
      const other = `${temp.path}/other`;
      await Deno.mkdir(dataDir);
      await using store = await openFileStore({ dataDir, durability: "relaxed" });
      await createBucket(store, BUCKET);
      await put(store, "key", pattern(oldSize, 1), { meta: { checksum: CHECKSUM } });
      await store.index.tree.flush();
      store.blobs.evictCached(at("key"));
      const content = pattern(newSize, 2);
      await Deno.writeFile(other, content);
      await Deno.utime(other, 1e9, 1e9);
      store.index.find = async (target) => {
        delete store.index.find;
        const found = await store.index.find(target);
        await Deno.rename(other, `${dataDir}/${BUCKET}/key`);
        return found;
      };
      const [etag, bytes] = await read(store);
      assertEquals([etag, md5Of(bytes)], [md5Of(content), md5Of(content)]);
    });
  }
}

Deno.test("a read is retried if a file of the same size and mtime arrives before its row", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const other = `${temp.path}/other`;
  const path = `${dataDir}/${BUCKET}/key`;
  await Deno.mkdir(dataDir);
  await using store = await openFileStore({ dataDir, durability: "relaxed" });
  await createBucket(store, BUCKET);
  await put(store, "key", "old");
  await store.index.tree.flush();
  store.blobs.evictCached(at("key"));
  const { mtime } = await Deno.stat(path);
  await Deno.writeTextFile(other, "new");
  await Deno.utime(other, mtime, mtime);
  const find = store.index.find.bind(store.index);
  // The file changes after the first lookup, and its row before the second one.
  store.index.find = async (target) => {
    store.index.find = async () => {
      delete store.index.find;
      await put(store, "key", "new");
      return await find(target);
    };
    const found = await find(target);
    await Deno.rename(other, path);
    return found;
  };
  assertEquals(await readText(store, "key"), "new");
});

for (const [source, other] of [["a", "a/b"], ["a/b", "a"]]) {
  Deno.test(`a copy of ${source} is retried if ${other} takes the place of its file`, async () => {
    await using temp = await TempDir.make();
    const files = { ...diskFiles };
    await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", files });
    await createBucket(store, BUCKET);
    const content = pattern(70_000);
    await put(store, source, content, { meta: { checksum: CHECKSUM } });
    await store.index.tree.flush();
    const isDeleted = source === "a/b"; // A folder gives way to a file only when it is empty.
    files.copy = async (from, to) => {
      files.copy = diskFiles.copy;
      if (isDeleted) await store.delete(at(source));
      await store.index.tree.flush();
      await put(store, other, "x");
      await store.index.tree.flush();
      await diskFiles.copy(from, to);
    };
    const plan = ({ meta }) => ({ meta, checksum: "keep" });
    const outcome = await store.copy({ from: at(source), to: at("copy"), plan })
      .then(async () => md5Of(await readBytes(store, at("copy"))), (error) => error.code ?? error);
    assertEquals(outcome, isDeleted ? "NoSuchKey" : md5Of(content));
  });
}

Deno.test("without hard links, a version is kept although its file moves meanwhile", async () => {
  await using temp = await TempDir.make();
  const files = { ...diskFiles, link: () => false };
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", files });
  await createBucket(store, BUCKET);
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  const content = pattern(70_000);
  const { versionId } = await put(store, "a", content);
  await store.index.tree.flush();
  files.copy = async (from, to) => {
    files.copy = diskFiles.copy;
    await put(store, "a/b", "x");
    await store.index.tree.flush();
    await diskFiles.copy(from, to);
  };
  await put(store, "a", "new");
  assertEquals([await readText(store, "a"), await readText(store, "a/b")], ["new", "x"]);
  assertEquals(await readBytes(store, { ...at("a"), versionId }), content);
});
