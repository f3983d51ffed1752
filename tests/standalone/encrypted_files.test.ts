// Tags: slow

/**
 * Tests encrypted objects across restarts, key rotation, corruption, loss of the index, checks and
 * imports.
 */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { importAll } from "../support/copies/import_all.ts";
import { storeSource } from "../../src/copies/import/store_source.ts";
import { keyFilePath } from "../../src/store/encryption/key_file.ts";
import type { MasterKey } from "../../src/store/encryption/master_keys.ts";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import type { EncryptionRequest } from "../../src/store/encryption/encryption.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { TempDir } from "../support/temp_dir.ts";
import {
  assertBytes,
  assertCode,
  at,
  bodyOf,
  BUCKET,
  bytesOf,
  createBucket,
  joined,
  MiB,
  pattern,
  PLAIN_META,
  put,
  readBytes,
  targetOf,
} from "../contract/object_store/support.ts";

const AES: EncryptionRequest = { kind: "AES256" };
const CUSTOMER = {
  kind: "customer",
  key: { bytes: new Uint8Array(32).fill(7), md5: "its MD5" },
} as const;
const SMALL = new TextEncoder().encode("a secret that nobody may read on the disk");
const LARGE = pattern(300_000);
const PARTS = [pattern(5 * MiB, 1), pattern(5 * MiB, 2), pattern(100_000, 3)];

function open(dataDir: string, encryptionKeys: readonly MasterKey[] = []): Promise<FileStore> {
  return openFileStore({ dataDir, durability: "relaxed", encryptionKeys });
}

function masterKey(name: string): MasterKey {
  return { name, bytes: new TextEncoder().encode(name.padEnd(32)) };
}

async function fill(store: FileStore): Promise<void> {
  await createBucket(store, BUCKET);
  await put(store, "small", SMALL, { encryption: AES });
  await put(store, "large", LARGE, { encryption: AES });
  await put(store, "customer", LARGE, { encryption: CUSTOMER });
  const init = { ...at("parts"), initiator: undefined, meta: PLAIN_META, checksum: undefined };
  const upload = await store.createUpload(init, AES);
  const parts = [];
  for (const [index, bytes] of PARTS.entries()) {
    const number = index + 1;
    const body = { body: bodyOf(bytes), sizeHint: bytes.length, finalize: () => undefined };
    const { etag } = await store.putPart({ ...targetOf(upload), number, ...body });
    parts.push({ number, etag });
  }
  await store.completeUpload({ ...targetOf(upload), parts });
}

async function assertReadable(store: FileStore): Promise<void> {
  assertBytes(await readBytes(store, at("small")), SMALL);
  assertBytes(await readBytes(store, at("large")), LARGE);
  assertBytes(await readBytes(store, at("parts")), joined(PARTS));
  const range = { start: 5 * MiB - 5, end: 10 * MiB + 5 };
  const wanted = joined(PARTS).subarray(range.start, range.end + 1);
  assertBytes(await readBytes(store, at("parts"), range), wanted);
  using object = await store.open(at("customer"), CUSTOMER.key);
  assertBytes(await bytesOf(object), LARGE);
}

async function check(store: FileStore): Promise<string[]> {
  const problems: string[] = [];
  await store.index.checkAndRepair({
    progress: () => {},
    verified: () => {},
    skipped: () => {},
    problem: ({ kind, subject }) => void problems.push(`${kind} ${subject}`),
    pace: () => Promise.resolve(),
    passed: () => {},
  }, { acceptsDamaged: false });
  return problems;
}

Deno.test("a server without master keys generates one and reuses it", async () => {
  await using temp = await TempDir.make();
  {
    await using store = await open(temp.path);
    await createBucket(store, BUCKET);
    assert(!(await exists(keyFilePath(temp.path))), "a key was made before it was needed");
    await store.deleteBucket(BUCKET);
    await fill(store);
    await assertReadable(store);
  }
  const { mode } = await Deno.stat(keyFilePath(temp.path));
  if (Deno.build.os !== "windows") assertEquals((mode ?? 0) & 0o777, 0o600);
  for (const key of ["small", "large", "customer", "parts"]) {
    const file = new TextDecoder("latin1").decode(
      await Deno.readFile(`${temp.path}/${BUCKET}/${key}`),
    );
    assert(!file.includes("secret"), "the file can be read");
    assert(file.slice(-384).startsWith('{"zs3":"encrypted"'), "the file doesn't say what it is");
  }
  await using store = await open(temp.path);
  await assertReadable(store);
  assertEquals(await check(store), []);
});

Deno.test("a new master key encrypts new objects, and existing objects stay readable", async () => {
  await using temp = await TempDir.make();
  const old = masterKey("old");
  const now = masterKey("new");
  const keyOf = async (store: FileStore, key: string) =>
    (await store.head(at(key))).meta.encryption?.keyId;
  {
    await using store = await open(temp.path);
    await fill(store);
  }
  {
    // The generated key remains available after the configured keys.
    await using store = await open(temp.path, [old]);
    await assertReadable(store);
    await put(store, "old", SMALL, { encryption: AES });
    assertEquals(await keyOf(store, "old"), "old");
  }
  {
    await using store = await open(temp.path, [now, old]);
    const plan = () => ({ meta: PLAIN_META, checksum: "keep" } as const);
    await put(store, "new", SMALL, { encryption: AES });
    await store.copy({ from: at("old"), to: at("copied"), plan });
    assertEquals([await keyOf(store, "new"), await keyOf(store, "copied")], ["new", "new"]);
    assertBytes(await readBytes(store, at("old")), SMALL);
  }
  {
    await using store = await open(temp.path, [now]);
    for (const key of ["new", "copied"]) assertBytes(await readBytes(store, at(key)), SMALL);
    await assertCode(store.open(at("old")), "KMS.NotFoundException");
  }
  await using store = await open(temp.path, [{ ...old, name: "new" }]);
  await assertCode(store.open(at("new")), "KMS.NotFoundException");
});

Deno.test("corruption is detected without a key, and corrupt data is never returned", async () => {
  await using temp = await TempDir.make();
  {
    await using store = await open(temp.path);
    await fill(store);
  }
  const path = (key: string) => `${temp.path}/${BUCKET}/${key}`;
  await flipByte(path("small"), 20);
  await flipByte(path("customer"), 200_000);
  await flipByte(path("parts"), 6 * MiB);
  await using store = await open(temp.path);
  assertBytes(await readBytes(store, at("parts"), { start: 0, end: 99 }), pattern(100, 1));
  for (const key of ["small", "parts"]) await assertRejects(() => readBytes(store, at(key)));
  assert(await store.isDamaged(at("parts")));
  assertEquals(
    await check(store),
    ["customer", "parts", "small"].map((key) => `damaged ${BUCKET}/${key}`),
  );
  await assertRejects(() => readBytes(store, at("small")));
});

Deno.test("an encrypted object is readable after the index is lost or its file is copied", async () => {
  await using temp = await TempDir.make();
  {
    await using store = await open(temp.path);
    await fill(store);
  }
  await Deno.copyFile(`${temp.path}/${BUCKET}/small`, `${temp.path}/${BUCKET}/by hand`);
  await Deno.remove(`${temp.path}/.index`, { recursive: true });
  await using store = await open(temp.path);
  await assertReadable(store);
  assertBytes(await readBytes(store, at("by hand")), SMALL);
  assertEquals((await store.head(at("parts"))).size, joined(PARTS).length);
  assertEquals(await check(store), []);
});

Deno.test("encrypted objects are imported without their keys", async () => {
  await using from = await TempDir.make();
  await using to = await TempDir.make();
  const key = masterKey("k");
  {
    await using store = await open(from.path, [key]);
    await fill(store);
  }
  await using source = await open(from.path, [masterKey("another")]);
  await using target = await open(to.path, [key]);
  assertEquals((await importAll(storeSource(source), target)).code, 0);
  await assertReadable(target);
  assertEquals(await check(target), []);
});

async function exists(path: string): Promise<boolean> {
  return await Deno.stat(path).then(() => true, () => false);
}
