// Tags: slow

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { importAll } from "../../support/copies/import_all.ts";
import type { ImportSource } from "../../../src/jobs/import_contract.ts";
import { storeSource } from "../../../src/copies/import/store_source.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { type FileStore, openFileStore } from "../../../src/standalone/file_store.ts";
import { SYSTEM_BUCKET } from "../../../src/store/names.ts";
import { openMemoryStore } from "../../support/stores/memory_store.ts";
import type {
  KeyAddress,
  ObjectInfo,
  ObjectMeta,
  ObjectStore,
} from "../../../src/store/object_store.ts";
import {
  assertBytes,
  assertSameInfo,
  bodyOf,
  bytesOf,
  joined,
  pattern,
} from "../../contract/object_store/support.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { allVersions, infoOf } from "../../../src/store/all_versions.ts";

const META: ObjectMeta = {
  headers: { "content-type": "text/plain" },
  user: { colour: "red" },
  tags: { a: "b" },
  acl: "public-read",
  checksum: { algorithm: "CRC32", value: "AAAAAA==", type: "FULL_OBJECT" },
};

/**
 * Opens a store that notes the names of the imported objects in `given`, and has `room` for them.
 */
async function openSink() {
  const sink = Object.assign(await openMemoryStore(), { given: [], room: Infinity });
  const restore = sink.restore.bind(sink);
  sink.restore = (info, ...others) => {
    sink.given.push(`${info.bucket}/${info.key}`);
    return sink.room-- > 0 ? restore(info, ...others) : Promise.reject(new S3Error("StorageFull"));
  };
  return sink;
}

async function listNames(store: ObjectStore): Promise<string[]> {
  const names = [];
  for (const { name } of await store.listBuckets()) {
    for await (const [first] of allVersions(store, name)) {
      names.push(`${name}/${infoOf(first).key}`);
    }
  }
  return names.sort();
}

async function put(store: ObjectStore, target: KeyAddress, bytes: Uint8Array): Promise<ObjectInfo> {
  return await store.put({ ...target, body: bodyOf(bytes), finalize: () => META });
}

async function putInParts(store: ObjectStore, target: KeyAddress): Promise<Uint8Array> {
  const pieces = [pattern(5 * 1024 * 1024, 1), pattern(10, 2)];
  const { checksum: _, ...meta } = META;
  const upload = await store.createUpload({
    ...target,
    initiator: "me",
    meta,
    checksum: undefined,
  });
  const parts = [];
  for (const [index, bytes] of pieces.entries()) {
    const number = 2 * index + 1;
    const { etag } = await store.putPart({
      ...target,
      uploadId: upload.uploadId,
      number,
      body: bodyOf(bytes),
      finalize: () => undefined,
    });
    parts.push({ number, etag });
  }
  await store.completeUpload({ ...target, uploadId: upload.uploadId, parts });
  return joined(pieces);
}

/** Creates two buckets whose objects use every feature. Returns the contents by name. */
async function fill(store: ObjectStore): Promise<Map<string, Uint8Array>> {
  await store.createBucket("one", { owner: "alice", acl: "public-read" });
  await store.updateBucket("one", { cors: "<rules/>", tags: { team: "blue" } });
  await store.createBucket("two", { owner: undefined, acl: "private" });
  const contents = new Map<string, Uint8Array>([
    ["one/empty", new Uint8Array()],
    ["one/large", pattern(300_000, 3)],
    ["two/ü b", pattern(10, 4)],
  ]);
  for (const [name, bytes] of contents) await put(store, targetOf(name), bytes);
  contents.set("two/parts", await putInParts(store, { bucket: "two", key: "parts" }));
  return contents;
}

function targetOf(name: string): KeyAddress {
  const slash = name.indexOf("/");
  return { bucket: name.slice(0, slash), key: name.slice(slash + 1) };
}

async function assertAllThere(
  store: ObjectStore,
  contents: ReadonlyMap<string, Uint8Array>,
  sink: ObjectStore,
): Promise<void> {
  assertEquals(await sink.listBuckets(), await store.listBuckets());
  assertEquals(await listNames(sink), [...contents.keys()].sort());
  for (const name of contents.keys()) {
    using object = await sink.open(targetOf(name));
    const { info } = object;
    const parts = await sink.findParts(targetOf(name));
    const bytes = await bytesOf(object);
    assertEquals(info.meta.user, { colour: "red" });
    assertSameInfo(info, await store.head(targetOf(name)));
    assertEquals(parts, await store.findParts(targetOf(name)));
    assertBytes(bytes, contents.get(name) ?? new Uint8Array(1), name);
  }
}

async function openFiles(dataDir: string): Promise<FileStore> {
  return await openFileStore({ dataDir, durability: "relaxed" });
}

const BYTES = 5 * 1024 * 1024 + 300_020;

Deno.test("import copies buckets and objects unchanged", async () => {
  await using temp = await TempDir.make();
  await using files = await openFiles(temp.path);
  for (const store of [await openMemoryStore(), files]) {
    const contents = await fill(store);
    const sink = await openSink();
    const line =
      `imported 4 objects of ${BYTES} bytes into 2 buckets: no problems (8 verified, 0 not verified, 0 left out, 0 failed)`;
    assertEquals(await importAll(storeSource(store), sink), { code: 0, lines: [line] });
    await assertAllThere(store, contents, sink);
    assertMatch((await sink.head(targetOf("two/parts"))).etag, /-2$/);
  }
});

Deno.test("import copies a key's versions oldest first, with their ids", async () => {
  const store = await openMemoryStore();
  const target = { bucket: "one", key: "a" };
  await store.createBucket("one", { owner: undefined, acl: "private" });
  await store.updateBucket("one", { versioning: "Enabled" });
  const first = await put(store, target, pattern(1, 1));
  const marker = await store.delete(target);
  const second = await put(store, target, pattern(2, 2));
  const sink = await openSink();
  assertEquals((await importAll(storeSource(store), sink)).code, 0);
  const listIds = async () =>
    (await allVersions(sink, "one").next()).value.map((it) => infoOf(it).versionId);
  assertEquals(await listIds(), [second.versionId, marker.versionId, first.versionId]);
  assertEquals((await sink.findBucket("one")).versioning, "Enabled");

  await sink.delete(first);
  const own = await put(sink, target, pattern(3, 3));
  assertMatch((await importAll(storeSource(store), sink)).lines[0], /it would hide them/);
  assertEquals(await listIds(), [own.versionId, second.versionId, marker.versionId]);
});

Deno.test("a repeated import copies nothing", async () => {
  const store = await openMemoryStore();
  await fill(store);
  const sink = await openSink();
  await importAll(storeSource(store), sink);
  await put(store, { bucket: "one", key: "large" }, pattern(20, 9));
  sink.given.length = 0;
  const line =
    "imported 1 object of 20 bytes into 2 buckets, 3 objects already present: no problems (8 verified, 0 not verified, 0 left out, 0 failed)";
  assertEquals(await importAll(storeSource(store), sink), { code: 0, lines: [line] });
  assertEquals(sink.given, ["one/large"]);
});

Deno.test("an interrupted import resumes with the missing objects", async () => {
  const store = await openMemoryStore();
  await store.createBucket("one", { owner: undefined, acl: "private" });
  for (let n = 0; n < 200; n++) await put(store, { bucket: "one", key: `k${n}` }, pattern(n, n));
  const sink = await openSink();
  sink.room = 50;
  await assertRejects(() => importAll(storeSource(store), sink), S3Error);
  assertEquals((await listNames(sink)).length, 50);
  assertEquals(sink.given.length <= 66, true, `${sink.given.length} were tried`);
  sink.room = Infinity;
  const { code, lines } = await importAll(storeSource(store), sink);
  assertEquals([code, (await listNames(sink)).length], [0, 200]);
  assertMatch(lines.join(), /^imported 150 objects .* 50 objects already present: no problems /);
});

Deno.test("import reports and skips corrupt objects", async () => {
  await using temp = await TempDir.make();
  {
    await using store = await openFiles(temp.path);
    await fill(store);
  }
  for (const name of ["one/large", "two/parts"]) await flipByte(`${temp.path}/${name}`, 1000);
  await using store = await openFiles(temp.path);
  const sink = await openSink();
  const { code, lines } = await importAll(storeSource(store), sink);
  const what = "its content is corrupt";
  assertEquals([code, lines], [1, [
    `one/large: ${what}`,
    `two/parts: ${what}`,
    "imported 2 objects of 10 bytes into 2 buckets: 2 problems (6 verified, 0 not verified, 0 left out, 2 failed)",
  ]]);
  assertEquals(await listNames(sink), ["one/empty", "two/ü b"]);
});

Deno.test("import includes externally added files", async () => {
  await using temp = await TempDir.make();
  await Deno.mkdir(`${temp.path}/photos/2026`, { recursive: true });
  await Deno.writeTextFile(`${temp.path}/photos/2026/a.txt`, "hello");
  await using store = await openFiles(temp.path);
  const sink = await openSink();
  assertEquals((await importAll(storeSource(store), sink)).code, 0);
  using imported = await sink.open(targetOf("photos/2026/a.txt"));
  assertEquals(imported?.info.etag, "5d41402abc4b2a76b9719d911017c592");
  assertEquals(new TextDecoder().decode(await bytesOf(imported)), "hello");
});

Deno.test("import continues after an unreadable object", async () => {
  const store = await openMemoryStore();
  await fill(store);
  const source: ImportSource = {
    ...storeSource(store),
    open: async (target) => {
      if (target.key === "empty") throw new Deno.errors.PermissionDenied("no entry (os error 13)");
      if (target.key === "large") throw new S3Error("NoSuchKey");
      return await storeSource(store).open(target);
    },
  };
  const { code, lines } = await importAll(source, await openSink());
  assertEquals([code, lines.slice(0, 2)], [1, [
    "one/empty: it can't be read: no entry",
    "one/large: it was deleted during the import",
  ]]);
});

Deno.test("an object that is deleted during the backup of a running cluster is no failure", async () => {
  const store = await openMemoryStore();
  await fill(store);
  const source: ImportSource = {
    ...storeSource(store),
    open: async (target) => {
      if (target.key === "large") await store.delete(target);
      return await storeSource(store).open(target);
    },
  };
  const { code, lines } = await importAll(source, await openSink(), { isBackup: true });
  assertEquals([code, lines[0]], [0, "one/large: not verified: it was deleted during the backup"]);
});

Deno.test("a second import copies changes, and deletes only with --delete", async () => {
  const source = await openMemoryStore();
  const target = await openMemoryStore();
  const sink = target;
  await fill(source);
  await importAll(storeSource(source), sink);
  await source.update({ bucket: "one", key: "large" }, { tags: { a: "new" }, acl: "private" });
  await source.delete({ bucket: "one", key: "empty" });
  await source.delete({ bucket: "two", key: "parts" });
  await source.updateBucket("one", { tags: null });
  await put(target, { bucket: "one", key: "zz own" }, pattern(1, 1));
  await target.createBucket("own", { owner: undefined, acl: "private" });
  const own = "own: this bucket is not in the source and was left unchanged";

  const first = await importAll(storeSource(source), sink);
  assertEquals(first, {
    code: 0,
    lines: [
      "one: kept 2 versions not in the source: import with --delete to delete them",
      "two: kept 1 version not in the source: import with --delete to delete them",
      own,
      "imported 0 objects of 0 bytes into 2 buckets, 1 object already present, " +
      "1 object with new tags, ACL or lock: no problems (5 verified, 0 not verified, 0 left out, 0 failed)",
    ],
  });
  const { meta } = await target.head({ bucket: "one", key: "large" });
  assertEquals([meta.tags, meta.acl, meta.user], [{ a: "new" }, "private", { colour: "red" }]);
  assertEquals((await target.findBucket("one"))?.tags, undefined);

  const second = await importAll(storeSource(source), sink, { deletes: true });
  assertEquals(second, {
    code: 0,
    lines: [
      own,
      "imported 0 objects of 0 bytes into 2 buckets, 2 objects already present, 3 objects deleted: no problems (5 verified, 0 not verified, 0 left out, 0 failed)",
    ],
  });
  for (const bucket of ["one", "two"]) {
    const keys = async (store: ObjectStore) => {
      const after = { kind: "start" } as const;
      const page = await store.list(bucket, { prefix: "", delimiter: "", after, limit: 10 });
      return page.entries.map((entry) => entry.kind === "object" && entry.object.key);
    };
    assertEquals(await keys(target), await keys(source));
  }
});

Deno.test("import neither weakens a lock nor deletes a locked version", async () => {
  const source = await openMemoryStore();
  const target = await openMemoryStore();
  const sink = target;
  await source.createBucket("one", {
    owner: undefined,
    acl: "private",
    versioning: "Enabled",
    settings: { lock: "null" },
  });
  const { versionId } = await put(source, { bucket: "one", key: "k" }, pattern(1, 1));
  await importAll(storeSource(source), sink);
  const locked = { bucket: "one", key: "k", versionId };
  const retention = { mode: "COMPLIANCE", untilMs: Date.now() + 86_400_000 } as const;
  await target.update(locked, { lock: { retention } });
  const why = "Access Denied because object protected by object lock.";
  for (const isDeleted of [false, true]) {
    if (isDeleted) await source.delete(locked);
    const { code, lines } = await importAll(storeSource(source), sink, { deletes: true });
    assertEquals([code, lines.length, lines[0]?.endsWith(why)], [1, 2, true], lines.join());
    assertEquals((await target.head(locked)).meta.lock, { retention });
  }
});

Deno.test("--delete keeps objects that are unreadable in the source", async () => {
  const store = await openMemoryStore();
  const sink = await openMemoryStore();
  await fill(store);
  await importAll(storeSource(store), sink);
  await store.delete({ bucket: "one", key: "large" });
  const source: ImportSource = {
    ...storeSource(store),
    isUnreadable: ({ key }) => key === "large",
  };
  const { lines } = await importAll(source, sink, { deletes: true });
  assertMatch(lines.join(), /3 objects already present: no problems /);
  assertEquals(
    await sink.listVersions("one", { prefix: "", delimiter: "", after: undefined, limit: 9 })
      .then(({ entries }) => entries.length),
    2,
  );
});

Deno.test("the summary counts neither the system bucket nor its object", async () => {
  const store = await openMemoryStore();
  for (const bucket of ["one", SYSTEM_BUCKET]) {
    await store.createBucket(bucket, { owner: undefined, acl: "private" });
    await put(store, { bucket, key: "a" }, pattern(5, 1));
  }
  const sink = await openSink();
  assertEquals((await importAll(storeSource(store), sink)).lines, [
    "imported 1 object of 5 bytes into 1 bucket: no problems (3 verified, 0 not verified, 0 left out, 0 failed)",
  ]);
  assertEquals((await listNames(sink)).length, 2);
  assertEquals((await importAll(storeSource(store), sink)).lines, [
    "imported 0 objects of 0 bytes into 1 bucket, 1 object already present: no problems (3 verified, 0 not verified, 0 left out, 0 failed)",
  ]);
});

Deno.test("a bucket whose directory is missing is named, and the others are imported", async () => {
  const from = await openMemoryStore();
  const to = await openSink();
  const source = storeSource(from);
  const listBuckets =
    async () => [...await source.listBuckets(), { name: "lost", isMissing: true }];
  await from.createBucket("kept", { owner: undefined, acl: "private" });
  await put(from, { bucket: "kept", key: "a" }, new Uint8Array(1));
  const { lines } = await importAll({ ...source, listBuckets }, to);
  assertMatch(lines.join(), /^lost: its directory is missing.*imported 1 object.*1 failed/);
});
