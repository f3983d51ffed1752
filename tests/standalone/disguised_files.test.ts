/**
 * A client uploads the stored file of an encrypted object as ordinary data. The server must return
 * those bytes, and never decrypt them, even when it has to describe the file from its content.
 */

import { assert, assertEquals } from "@std/assert";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import { TempDir } from "../support/temp_dir.ts";
import {
  assertBytes,
  at,
  bodyOf,
  BUCKET,
  createBucket,
  md5Of,
  MiB,
  pattern,
  PLAIN_META,
  put,
  readBytes,
  targetOf,
} from "../contract/object_store/support.ts";

const CUSTOMER_KEY = { bytes: new Uint8Array(32).fill(7), md5: "its MD5" };
const plan = () => ({ meta: PLAIN_META, checksum: "keep" } as const);

function open(dataDir: string): Promise<FileStore> {
  return openFileStore({ dataDir, durability: "relaxed" });
}

async function encryptedFile(store: FileStore, size: number): Promise<Uint8Array> {
  await put(store, "secret", pattern(size), { encryption: { kind: "AES256" } });
  using object = await store.openStored(at("secret"));
  return await new Response(object.body()).bytes();
}

async function putInParts(store: FileStore, key: string, bodies: Uint8Array[]): Promise<void> {
  const init = { ...at(key), initiator: undefined, meta: PLAIN_META, checksum: undefined };
  const target = targetOf(await store.createUpload(init));
  const parts = [];
  for (const [index, bytes] of bodies.entries()) {
    const part = { number: index + 1, body: bodyOf(bytes), finalize: () => undefined };
    parts.push(await store.putPart({ ...target, ...part, sizeHint: bytes.length }));
  }
  await store.completeUpload({ ...target, parts });
}

async function touch(path: string): Promise<void> {
  await Deno.utime(path, new Date(2020, 0), new Date(2020, 0));
}

Deno.test("an uploaded encrypted file is never decrypted, however it arrives", async () => {
  await using temp = await TempDir.make();
  const expected = new Map<string, Uint8Array>();
  const assertUnchanged = async (store: FileStore) => {
    for (const [key, bytes] of expected) assertBytes(await readBytes(store, at(key)), bytes, key);
  };
  {
    await using store = await open(temp.path);
    await createBucket(store, BUCKET);
    const small = await encryptedFile(store, 40);
    const large = await encryptedFile(store, 5 * MiB);
    assertEquals((await put(store, "small", small)).etag, md5Of(small));
    await put(store, "large", large);
    // The trailer is split between the parts.
    await putInParts(store, "parts", [large.subarray(0, -100), large.subarray(-100)]);
    await put(store, "hidden", small, { encryption: { kind: "customer", key: CUSTOMER_KEY } });
    await store.copy({ from: at("hidden"), to: at("decrypted"), sourceKey: CUSTOMER_KEY, plan });
    const facts = { size: small.length, etag: md5Of(small), modifiedMs: 1000, meta: PLAIN_META };
    const info = { ...at("imported"), ...facts, partCount: undefined, versionId: undefined };
    await store.restore(info, undefined, bodyOf(small));
    for (const key of ["small", "decrypted", "imported"]) expected.set(key, small);
    for (const key of ["large", "parts"]) expected.set(key, large);
    await assertUnchanged(store);
    const problems: string[] = [];
    await store.index.checkAndRepair({
      progress: () => {},
      verified: () => {},
      skipped: () => {},
      problem: ({ subject }) => void problems.push(subject),
      pace: () => Promise.resolve(),
      passed: () => {},
    }, { acceptsDamaged: false });
    assertEquals(problems, []);
  }
  for (const key of expected.keys()) await touch(`${temp.path}/${BUCKET}/${key}`);
  {
    await using store = await open(temp.path);
    await assertUnchanged(store);
  }
  await Deno.remove(`${temp.path}/.index`, { recursive: true });
  await using store = await open(temp.path);
  await assertUnchanged(store);
  assertBytes(await readBytes(store, at("secret")), pattern(5 * MiB));
});

Deno.test("an encrypted file that an earlier release stored as plain data stays data", async () => {
  await using temp = await TempDir.make();
  const path = `${temp.path}/${BUCKET}/planted`;
  let file: Uint8Array;
  {
    await using store = await open(temp.path);
    await createBucket(store, BUCKET);
    file = await encryptedFile(store, 40);
    // Earlier releases did not make this check.
    store.blobs.looksEncrypted = () => false;
    const finalize = () => ({
      ...PLAIN_META,
      checksum: { algorithm: "CRC32", value: "AAAAAA==", type: "FULL_OBJECT" } as const,
    });
    await store.put({ ...at("planted"), body: bodyOf(file), finalize });
  }
  assertBytes(await Deno.readFile(path), file);
  {
    await using store = await open(temp.path);
    const copy = await store.copy({ from: at("planted"), to: at("copy"), plan });
    assert(copy.meta.encryption !== undefined);
    assertBytes(await readBytes(store, at("copy")), file);
  }
  await touch(path);
  await using store = await open(temp.path);
  assertBytes(await readBytes(store, at("planted")), file);
});
