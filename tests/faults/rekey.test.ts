// Tags: soak

/**
 * Fails every operation from the n-th on while a noncurrent version is encrypted again. After a
 * restart, the version must be whole, also while the journal still holds its new file.
 */

import { assert, assertEquals } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { INLINE_BODY_BYTES_MAX } from "../../src/store/hashed_body.ts";
import { bodyOf, md5Of, pattern, PLAIN_META, readBytes } from "../contract/object_store/support.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { TempDir } from "../support/temp_dir.ts";
import { FaultyDisk } from "./faulty.ts";

const KEY = { bucket: "bucket", key: "dir/a" };
const OLD = { name: "old", bytes: new Uint8Array(32).fill(1) };
const NEW = { name: "new", bytes: new Uint8Array(32).fill(2) };

for (const size of [1000, INLINE_BODY_BYTES_MAX + 1000]) {
  Deno.test(`a crash during the rekey of a noncurrent version of ${size} bytes`, async () => {
    let n = 1;
    while (await rekeyWithFault(pattern(size), n)) n += IS_EXHAUSTIVE ? 1 : 3;
    assert(n > 5, `only ${n} operations were made to fail`);
  });
}

Deno.test("a version is read and promoted while the journal holds its new file", async () => {
  await using temp = await TempDir.make();
  const bytes = pattern(1000);
  const [noncurrent, current] = await writeVersions(temp.path, bytes);
  let isRefused = true;
  const rename = (from: string, to: string) => {
    if (isRefused && to.includes("/.versions/")) throw new Deno.errors.PermissionDenied();
    return diskFiles.rename(from, to);
  };
  await using store = await open(temp.path, [NEW, OLD], { files: { ...diskFiles, rename } });
  await store.rekey(noncurrent, "old");
  assertEquals(await readBytes(store, noncurrent), bytes);
  isRefused = false;
  await store.delete(current);
  assertEquals((await store.head(KEY)).meta.encryption.keyId, "new");
  assertEquals(await readBytes(store, KEY), bytes);
});

/** Returns false if the rekey finished before the n-th operation. */
async function rekeyWithFault(bytes: Uint8Array, n: number): Promise<boolean> {
  await using temp = await TempDir.make();
  const [noncurrent, current] = await writeVersions(temp.path, bytes);
  const disk = new FaultyDisk(n, "onwards", diskFiles);
  const faulty = await open(temp.path, [NEW, OLD], { durability: "strict", ...disk });
  disk.arm();
  const isDone = await faulty.rekey(noncurrent, "old").then(() => true, () => false);
  await faulty[Symbol.asyncDispose]().catch(() => {});
  assertEquals([...disk.openFiles.values()], [], `open files after operation ${n}`);

  await using store = await open(temp.path, isDone ? [NEW] : [NEW, OLD]);
  assertEquals(md5Of(await readBytes(store, noncurrent)), md5Of(bytes), `operation ${n}`);
  await store.delete(current);
  assertEquals(md5Of(await readBytes(store, KEY)), md5Of(bytes), `operation ${n}, promoted`);
  return disk.hasFailed;
}

/** Returns the addresses of a noncurrent version with the bytes, and of the current version. */
async function writeVersions(dataDir: string, bytes: Uint8Array) {
  await using store = await open(dataDir, [OLD]);
  await store.createBucket(KEY.bucket, { owner: "owner", acl: "private" });
  await store.updateBucket(KEY.bucket, { versioning: "Enabled" });
  const addresses = [];
  for (const content of [bytes, pattern(7)]) {
    const encryption = { kind: "AES256" };
    await store.put({ ...KEY, body: bodyOf(content), encryption, finalize: () => PLAIN_META });
    addresses.push({ ...KEY, versionId: (await store.head(KEY)).versionId });
  }
  return addresses;
}

function open(dataDir: string, encryptionKeys, options = {}) {
  return openFileStore({ dataDir, durability: "relaxed", encryptionKeys, ...options });
}
