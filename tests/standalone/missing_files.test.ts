/**
 * Tests that no metadata is lost when directories and files disappear temporarily, as when a disk
 * is not mounted yet.
 */

import { assertEquals, assertMatch } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { describeProblem } from "../../src/base/problem.ts";
import { createBuckets } from "../../src/server/buckets.ts";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import type { ObjectStore } from "../../src/store/object_store.ts";
import {
  assertCode,
  at,
  BUCKET,
  listNames,
  PLAIN_META,
  put,
  readText,
} from "../contract/object_store/support.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";

const OWNER = "owner";
const ADMIN = { accessKeyId: OWNER, secretKey: "secret", role: "admin" } as const;
const meta = { user: { colour: "red" }, tags: { kind: "test" }, acl: "public-read" } as const;
const SETTINGS = { acl: "public-read", cors: "<cors/>", tags: { team: "a" } } as const;

interface Fixture {
  readonly store: FileStore;
  readonly dataDir: string;
  /** The absolute path of the bucket's directory. `away` is a path outside the data directory. */
  readonly folder: string;
  readonly away: string;
  /** Closes the store and opens it again. */
  reopen(): Promise<FileStore>;
}

function test(
  name: string,
  run: (fixture: Fixture) => Promise<void>,
): void {
  Deno.test(`missing: ${name}`, name.includes(" link ") ? POSIX_ONLY : {}, async () => {
    await using temp = await TempDir.make();
    const root = temp.path;
    const dataDir = `${root}/data`;
    await Deno.mkdir(dataDir);
    const open = () => openFileStore({ dataDir, durability: "relaxed" });
    let store = await open();
    const reopen = async () => {
      await store[Symbol.asyncDispose]();
      return store = await open();
    };
    try {
      await store.createBucket(BUCKET, { owner: OWNER, acl: "private" });
      await store.updateBucket(BUCKET, SETTINGS);
      await put(store, "a", "bytes of a", { meta });
      await put(store, "dir/b", "bytes of b", { meta });
      await run({ store, dataDir, folder: `${dataDir}/${BUCKET}`, away: `${root}/away`, reopen });
    } finally {
      await store[Symbol.asyncDispose]();
    }
  });
}

async function assertAllKnown(store: ObjectStore): Promise<void> {
  const { owner, acl, cors, tags, isMissing } = await store.findBucket(BUCKET) ?? {};
  assertEquals({ owner, acl, cors, tags, isMissing }, {
    owner: OWNER,
    ...SETTINGS,
    isMissing: undefined,
  });
  assertEquals(await listNames(store), ["a", "dir/b"]);
  await assertObjectsKnown(store);
}

async function assertObjectsKnown(store: ObjectStore): Promise<void> {
  for (const key of ["a", "dir/b"]) {
    const { user, tags, acl } = (await store.head(at(key))).meta;
    assertEquals({ user, tags, acl }, meta, key);
  }
  assertEquals(await readText(store, "a"), "bytes of a");
}

/** Runs `zs3 check --repair`, and ignores what it reports. */
async function repair(store: FileStore): Promise<void> {
  const watch = new Proxy({}, { get: (_, name) => name === "signal" ? undefined : () => {} });
  await store.index.checkAndRepair(watch as never, { acceptsDamaged: false });
}

async function assertAway(store: ObjectStore): Promise<void> {
  assertEquals((await store.listBuckets()).map(({ name }) => name), [BUCKET]);
  const requests = [
    () => store.head(at("a")),
    () => store.open(at("dir/b")),
    () => store.head(at("never there")),
    () => listNames(store),
    () => put(store, "new", "x"),
    () => store.delete(at("a")),
    () => store.listUploads(BUCKET, { prefix: "", delimiter: "", after: undefined, limit: 1 }),
  ];
  for (const request of requests) await assertCode(request(), "ServiceUnavailable");
  const stranger = store.createBucket(BUCKET, { owner: "stranger", acl: "private" });
  await assertCode(stranger, "BucketAlreadyExists");
}

test("a bucket keeps its metadata when its directory is moved away and back", async ({ store, folder, away }) => {
  Deno.renameSync(folder, away);
  await assertAway(store);
  Deno.renameSync(away, folder);
  await assertAllKnown(store);
});

test("a bucket keeps its metadata when its directory is missing at startup", async ({ folder, away, reopen }) => {
  Deno.renameSync(folder, away);
  const store = await reopen();
  await assertAway(store);
  Deno.renameSync(away, folder);
  await assertAllKnown(store);
});

test("the owner can recreate a removed bucket and keeps its settings", async ({ store, folder, away }) => {
  Deno.renameSync(folder, away);
  await store.createBucket(BUCKET, { owner: OWNER, acl: "private" });
  assertEquals(await listNames(store), []);
  assertEquals((await store.findBucket(BUCKET))?.cors, SETTINGS.cors);
  Deno.removeSync(folder);
  Deno.renameSync(away, folder);
  Deno.utimeSync(folder, 1e9, 1e9); // The mtime must differ from the new directory's.
  await assertAllKnown(store);
});

test(
  "a missing bucket is never forgotten, not even by a repair",
  async ({ folder, away, reopen }) => {
    Deno.renameSync(folder, away);
    const store = await reopen();
    await assertAway(store);
    const { now } = performance;
    performance.now = () => now.call(performance) + 365 * 24 * 3_600_000;
    await assertAway(store).finally(() => Reflect.deleteProperty(performance, "now"));
    await store.index.sweep();
    await repair(store);
    await assertAway(store);
    assertMatch(
      (await store.index.listProblems()).map(describeProblem).join(),
      /bucket \S+ is missing.*delete the bucket/,
    );
    // A declared bucket gets an empty directory, and keeps the metadata of its files.
    await createBuckets(store, { buckets: [{ name: BUCKET, isPublic: true }], keyPairs: [ADMIN] });
    assertEquals(await listNames(store), []);
    Deno.removeSync(folder);
    Deno.utimeSync(away, 1e9, 1e9);
    await store.updateBucket(BUCKET, SETTINGS);
    Deno.renameSync(away, folder);
    await assertAllKnown(store);
  },
);

test("a missing bucket can be deleted, and its name becomes available", async ({ store, folder, reopen }) => {
  await store.createUpload({
    ...at("u"),
    initiator: undefined,
    meta: PLAIN_META,
    checksum: undefined,
  });
  Deno.removeSync(folder, { recursive: true });
  await assertAway(store);
  await store.deleteBucket(BUCKET);
  assertEquals([await store.listBuckets(), await store.index.listProblems()], [[], []]);
  const again = await reopen();
  await again.createBucket(BUCKET, { owner: "stranger", acl: "private" });
  assertEquals((await again.findBucket(BUCKET))?.cors, undefined);
  assertEquals(await listNames(again), []);
  const query = { prefix: "", delimiter: "", after: undefined, limit: 1 };
  assertEquals((await again.listUploads(BUCKET, query)).entries, []);
});

test("deleting a missing bucket destroys no link and no noncurrent version", async ({ store, dataDir, folder, away }) => {
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  await put(store, "a", "newer");
  Deno.renameSync(folder, away);
  Deno.symlinkSync(`${away}-unplugged`, folder);
  await assertAway(store);
  for (const path of [folder, `${dataDir}/.versions/${BUCKET}`]) {
    await assertCode(store.deleteBucket(BUCKET), "BucketNotEmpty");
    Deno.removeSync(path, { recursive: true });
  }
  await store.deleteBucket(BUCKET);
  await store.createBucket(BUCKET, { owner: OWNER, acl: "private" });
  await store.deleteBucket(BUCKET); // This fails if the row of a version remains.
});

Deno.test("missing: a directory on a disconnected file system affects no other bucket", async () => {
  await using temp = await TempDir.make();
  let isConnected = true;
  const statExpected = (path: string) => {
    if (isConnected || !path.startsWith(`${temp.path}/${BUCKET}`)) {
      return diskFiles.statExpected(path);
    }
    throw Object.assign(new Error("Transport endpoint is not connected"), { code: "ENOTCONN" });
  };
  const files = { ...diskFiles, statExpected };
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", files });
  await store.createBucket(BUCKET, { owner: OWNER, acl: "private" });
  isConnected = false;
  assertEquals((await store.listBuckets()).map(({ isMissing }) => isMissing), [true]);
});

test("a list that skips the storage has the missing and the new buckets too", async ({ store, dataDir, folder, away }) => {
  Deno.renameSync(folder, away);
  Deno.mkdirSync(`${dataDir}/a-new-folder`);
  Deno.mkdirSync(`${dataDir}/Not A Bucket`);
  const listed = await store.listBuckets({ skipsStorage: true });
  assertEquals(listed.map(({ name, tags }) => [name, tags]), [
    ["a-new-folder", undefined],
    [BUCKET, SETTINGS.tags],
  ]);
  await store.updateBucket(BUCKET, { tags: { team: "b" } });
  assertEquals((await store.listBuckets({ skipsStorage: true }))[1].tags, { team: "b" });
});

test("objects keep their metadata when files and directories are moved away and back", async ({ store, folder, away, reopen }) => {
  Deno.mkdirSync(away);
  const move = (from: string, to: string) => {
    for (const name of ["a", "dir"]) Deno.renameSync(`${from}/${name}`, `${to}/${name}`);
  };
  move(folder, away);
  assertEquals(await listNames(store), []);
  await assertCode(store.head(at("a")), "NoSuchKey");
  move(away, folder);
  await assertObjectsKnown(store);
  move(folder, away);
  await assertCode(store.head(at("a")), "NoSuchKey");
  assertEquals(await listNames(store), []);
  const again = await reopen();
  move(away, folder);
  await assertAllKnown(again);
});

test("a different file does not inherit the metadata of a missing one", async ({ store, folder }) => {
  Deno.removeSync(`${folder}/a`);
  await assertCode(store.head(at("a")), "NoSuchKey");
  Deno.writeTextFileSync(`${folder}/a`, "other text");
  assertEquals((await store.head(at("a"))).meta.user, {});
});

test("a new bucket does not inherit the missing files of a deleted one with its name", async ({ store, folder, away }) => {
  Deno.renameSync(`${folder}/a`, away);
  await assertCode(store.head(at("a")), "NoSuchKey");
  await store.delete(at("dir/b"));
  await store.deleteBucket(BUCKET);
  // The new bucket must have a later creation time.
  await new Promise((resolve) => setTimeout(resolve, 2));
  await store.createBucket(BUCKET, { owner: "stranger", acl: "private" });
  Deno.renameSync(away, `${folder}/a`);
  assertEquals((await store.head(at("a"))).meta.user, {});
});
