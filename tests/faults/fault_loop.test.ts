// Tags: soak

/**
 * Fails the n-th file or catalog operation of each kind of change, for every n. Afterwards, both in
 * the same process and after a restart, the key must hold the complete old or new object with its
 * own metadata, and no stray files may remain. Outside the soak tier, only every third n is tried.
 */

import { existsSync } from "node:fs";
import { assert, assertEquals } from "@std/assert";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { diskFiles, type Files } from "../../src/base/disk/files.ts";
import type { ObjectMeta, ObjectStore } from "../../src/store/object_store.ts";
import { joined, md5Of, pattern, readBytes } from "../contract/object_store/support.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { otherDisk, type OtherSystem } from "../support/disks/other_disk.ts";
import { append } from "../support/stores/append.ts";
import { type FaultMode, FaultyDisk } from "./faulty.ts";
import { INLINE_BODY_BYTES_MAX } from "../../src/store/hashed_body.ts";

const BUCKET = "bucket";
const SMALL = pattern(1000, 1);
const LARGE = pattern(INLINE_BODY_BYTES_MAX + 1000, 2);

/**
 * The expected data by key. Each object's metadata identifies its first bytes. `a#1` is the version of `a`
 * that precedes the current object or delete marker.
 */
type Contents = Readonly<Record<string, Uint8Array>>;

interface Scenario {
  readonly name: string;
  readonly before: Contents;
  readonly after: Contents;
  readonly run: (store: ObjectStore) => Promise<unknown>;
  /** Runs before the first fault, and leaves its entries in the journal. */
  readonly start?: (store: ObjectStore) => Promise<unknown>;
  /** The file system to emulate. The default is Linux. */
  readonly system?: OtherSystem;
  /** Whether versioning is enabled on the bucket. */
  readonly isVersioned?: boolean;
  /** The file system to emulate while the objects in `before` are written. */
  readonly systemBefore?: OtherSystem;
}

const SCENARIOS: readonly Scenario[] = [
  put("a small object is put", {}, "dir/a", SMALL),
  put("a large object is put", {}, "dir/a", LARGE),
  put("a small object replaces a small one", { "dir/a": pattern(7, 3) }, "dir/a", SMALL),
  put("a large object replaces a small one", { "dir/a": pattern(7, 3) }, "dir/a", LARGE),
  put("a small object replaces a large one", { "dir/a": pattern(70_000, 4) }, "dir/a", SMALL),
  put("a directory needs the name of a file", { a: SMALL }, "a/b", SMALL),
  put("a directory has the object's name", { "a/b": SMALL }, "a", LARGE),
  {
    name: "an object and its directory are deleted",
    before: { "dir/a": SMALL, b: LARGE },
    after: { b: LARGE },
    run: (store) => store.delete({ bucket: BUCKET, key: "dir/a" }),
  },
  {
    name: "a small object is copied",
    before: { a: SMALL },
    after: { a: SMALL, "dir/b": SMALL },
    run: (store) => copy(store, "a", "dir/b", SMALL),
  },
  {
    name: "a large object is copied over another",
    before: { a: LARGE, b: SMALL },
    after: { a: LARGE, b: LARGE },
    run: (store) => copy(store, "a", "b", LARGE),
  },
  {
    name: "an upload is completed over an object",
    before: { a: SMALL },
    after: { a: LARGE },
    run: (store) => upload(store, "a", LARGE),
  },
  appendTo("a large append follows a settled object", SMALL, LARGE),
  appendTo("a small append follows an unsettled upload", SMALL, SMALL, SMALL.length),
  appendTo("a small append follows an unsettled append", SMALL, SMALL, 500),
  appendTo("a large append follows an unsettled append", LARGE, LARGE, 500),
  {
    ...put("another key has the name in small letters", { "dir/a": SMALL }, "Dir/A", LARGE),
    system: "apfs",
    systemBefore: "apfs",
  },
  {
    ...put("an object leaves a name that this disk refuses", { "a:b": SMALL }, "a:b", LARGE),
    system: "apfs",
  },
  {
    ...put("an object gets its own name back", { "a:b": SMALL }, "a:b", LARGE),
    systemBefore: "apfs",
  },
];

/** The scenarios for a versioned bucket. */
const VERSIONED: readonly Scenario[] = [
  {
    ...put("a small version is added to a small one", { a: SMALL }, "a", pattern(7, 3)),
    after: { a: pattern(7, 3), "a#1": SMALL },
  },
  {
    ...put(
      "a large version is added to a large one",
      { "dir/a": LARGE },
      "dir/a",
      pattern(70_000, 4),
    ),
    after: { "dir/a": pattern(70_000, 4), "dir/a#1": LARGE },
  },
  {
    name: "an object is hidden by a delete marker",
    before: { a: SMALL },
    after: { "a#1": SMALL },
    run: (store) => store.delete({ bucket: BUCKET, key: "a" }),
  },
  {
    name: "the current version is deleted and the previous one is promoted",
    before: { a: LARGE, "a#1": SMALL },
    after: { a: SMALL },
    run: (store) => deleteVersion(store, "a", 0),
  },
  {
    name: "a noncurrent version is deleted",
    before: { a: SMALL, "a#1": LARGE },
    after: { a: SMALL },
    run: (store) => deleteVersion(store, "a", 1),
  },
];

/** Outside the soak tier, every scenario runs with a crash, but only these with a single fault. */
const WITH_SINGLE_FAULT =
  /object replaces a (small|large) one|directory are deleted|upload is|is promoted|small append follows an unsettled append/;
/** The scenarios share most operations, so each one starts at another offset within this step. */
const STEP = IS_EXHAUSTIVE ? 1 : 3;

for (const mode of ["once", "onwards"] as const) {
  const versioned = VERSIONED.map((scenario) => ({ ...scenario, isVersioned: true }));
  for (const [index, scenario] of [...SCENARIOS, ...versioned].entries()) {
    if (mode === "once" && !IS_EXHAUSTIVE && !WITH_SINGLE_FAULT.test(scenario.name)) continue;
    Deno.test(`${scenario.name}, operations fail ${mode}`, async () => {
      let n = 1 + index % STEP;
      while (await runWithFault(scenario, n, mode)) n += STEP;
      assert(n > 5, `only ${n} operations were made to fail`);
    });
  }
}

/** Returns false if the change finished before the n-th operation. */
async function runWithFault(scenario: Scenario, n: number, mode: FaultMode): Promise<boolean> {
  const dataDir = await Deno.makeTempDir({ prefix: "zs3-fault-" });
  try {
    await prepare(dataDir, scenario);
    const files = filesOf(dataDir, scenario.system);
    const disk = new FaultyDisk(n, mode, files);
    const faulty = await openFileStore({ dataDir, durability: "strict", ...disk });
    await scenario.start?.(faulty);
    disk.arm();
    const isDone = await succeeds(scenario.run(faulty));
    const label = `${scenario.name}, operation ${n} fails ${mode}, ${isDone ? "200" : "refused"}`;
    if (mode === "once") {
      disk.disarm();
      await assertOneOf(faulty, scenario, isDone, `${label}, still running`);
    }
    await succeeds(faulty[Symbol.asyncDispose]());
    const reopened = await openFileStore({ dataDir, durability: "relaxed", files });
    await abortUploads(reopened);
    await assertOneOf(reopened, scenario, isDone, `${label}, reopened`);
    await reopened[Symbol.asyncDispose]();
    await assertNoLeftovers(dataDir, scenario, label);
    return disk.hasFailed;
  } finally {
    await Deno.remove(dataDir, { recursive: true });
  }
}

function filesOf(dataDir: string, system: OtherSystem | undefined): Files {
  return system === undefined ? diskFiles : otherDisk(dataDir, system);
}

async function prepare(
  dataDir: string,
  { before, isVersioned, systemBefore }: Scenario,
): Promise<void> {
  const files = filesOf(dataDir, systemBefore);
  await using store = await openFileStore({ dataDir, durability: "relaxed", files });
  await store.createBucket(BUCKET, { owner: "owner", acl: "private" });
  if (isVersioned) await store.updateBucket(BUCKET, { versioning: "Enabled" });
  // Writes the oldest version first.
  for (const [name, bytes] of Object.entries(before).reverse()) {
    await putObject(store, name.replace(/#.*/, ""), bytes);
  }
}

/** Aborts the multipart uploads, which survive a crash so that clients can resume them. */
async function abortUploads(store: ObjectStore): Promise<void> {
  const query = { prefix: "", delimiter: "", after: undefined, limit: 10 };
  for (const entry of (await store.listUploads(BUCKET, query)).entries) {
    if (entry.kind === "upload") await store.abortUpload(entry.upload);
  }
}

/**
 * Asserts that an acknowledged change was applied, and that a failed one was applied completely or
 * not at all.
 */
async function assertOneOf(
  store: ObjectStore,
  scenario: Scenario,
  isDone: boolean,
  label: string,
): Promise<void> {
  const found = await readAll(store);
  const wanted = describe(scenario.after);
  if (isDone || same(found, wanted)) assertEquals(found, wanted, label);
  else assertEquals(found, describe(scenario.before), label);
}

function same(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** Maps each key to the hash of its data, its ETag, and the hash in its metadata. */
async function readAll(store: ObjectStore): Promise<Record<string, string>> {
  const query = { prefix: "", delimiter: "", after: { kind: "start" }, limit: 100 } as const;
  const found: Record<string, string> = {};
  for (const entry of (await store.list(BUCKET, query)).entries) {
    if (entry.kind !== "object") throw new TypeError("no delimiter was asked for");
    const target = { bucket: BUCKET, key: entry.object.key };
    const bytes = await readBytes(store, target);
    const info = await store.head(target);
    assertEquals(info.etag, entry.object.etag);
    assertEquals(info.size, bytes.length);
    found[target.key] = `${md5Of(bytes)} ${info.meta.user["md5"]}`;
  }
  return { ...found, ...await readOlder(store) };
}

async function readOlder(store: ObjectStore): Promise<Record<string, string>> {
  const query = { prefix: "", delimiter: "", after: undefined, limit: 100 };
  const { entries } = await store.listVersions(BUCKET, query);
  const found: Record<string, string> = {};
  for (const entry of entries) {
    if (entry.kind !== "object" || entry.isLatest) continue;
    const { key, versionId } = entry.object;
    const target = { bucket: BUCKET, key, versionId };
    const bytes = await readBytes(store, target);
    found[`${key}#1`] = `${md5Of(bytes)} ${(await store.head(target)).meta.user["md5"]}`;
  }
  return found;
}

async function deleteVersion(store: ObjectStore, key: string, index: number): Promise<unknown> {
  const query = { prefix: key, delimiter: "", after: undefined, limit: 100 };
  const entry = (await store.listVersions(BUCKET, query)).entries[index];
  const versionId = entry?.kind === "object" ? entry.object.versionId : undefined;
  return await store.delete({ bucket: BUCKET, key, versionId });
}

function describe(contents: Contents): Record<string, string> {
  const keys = Object.keys(contents).sort();
  return Object.fromEntries(
    keys.map((key) => {
      const bytes = contents[key] ?? new Uint8Array();
      return [key, `${md5Of(bytes)} ${metaOf(bytes).user["md5"]}`];
    }),
  );
}

/**
 * Asserts that the temp directory is empty and that the bucket contains only its objects' files.
 */
async function assertNoLeftovers(
  dataDir: string,
  scenario: Scenario,
  label: string,
): Promise<void> {
  assertEquals(await countFiles(`${dataDir}/.tmp`), 0, `${label}: temp files are left`);
  const files = await countFiles(`${dataDir}/${BUCKET}`);
  const counts = [scenario.before, scenario.after].map((contents) =>
    Object.keys(contents).filter((name) => !name.includes("#")).length
  );
  assert(counts.includes(files), `${label}: ${files} files for ${counts} objects`);
  if (!scenario.isVersioned) return;
  // A failed change may leave the current version's file in `.versions`. It is removed with that
  // version.
  const kept = await countFiles(`${dataDir}/.versions`);
  assert(kept <= Math.max(counts[0] ?? 0, 1) + 1, `${label}: ${kept} versions are kept`);
}

async function countFiles(path: string): Promise<number> {
  let count = 0;
  if (!existsSync(path)) return 0;
  for await (const entry of Deno.readDir(path)) {
    count += entry.isDirectory ? await countFiles(`${path}/${entry.name}`) : 1;
  }
  return count;
}

async function succeeds(change: PromiseLike<unknown>): Promise<boolean> {
  try {
    await change;
    return true;
  } catch {
    return false;
  }
}

function put(name: string, before: Contents, key: string, bytes: Uint8Array): Scenario {
  const after = { ...before, [key]: bytes };
  return { name, before, after, run: (store) => putObject(store, key, bytes) };
}

/** With `uploaded`, that many bytes of `head` have just been put, and the others appended. */
function appendTo(name: string, head: Uint8Array, tail: Uint8Array, uploaded?: number): Scenario {
  return {
    name,
    before: { "dir/a": head },
    after: { "dir/a": joined([head, tail]) },
    async start(store) {
      if (uploaded === undefined) return;
      await putObject(store, "dir/a", head.subarray(0, uploaded));
      if (uploaded < head.length) await append(store, "dir/a", uploaded, head.subarray(uploaded));
    },
    run: (store) => append(store, "dir/a", head.length, tail),
  };
}

function metaOf(bytes: Uint8Array): ObjectMeta {
  return { headers: {}, user: { md5: md5Of(bytes.subarray(0, 7)) }, tags: {}, acl: "private" };
}

async function putObject(store: ObjectStore, key: string, bytes: Uint8Array): Promise<void> {
  await store.put({ bucket: BUCKET, key, body: bodyOf(bytes), finalize: () => metaOf(bytes) });
}

async function copy(
  store: ObjectStore,
  from: string,
  to: string,
  bytes: Uint8Array,
): Promise<void> {
  await store.copy({
    from: { bucket: BUCKET, key: from },
    to: { bucket: BUCKET, key: to },
    plan: () => ({ meta: metaOf(bytes), checksum: "keep" }),
  });
}

async function upload(store: ObjectStore, key: string, bytes: Uint8Array): Promise<void> {
  const init = {
    bucket: BUCKET,
    key,
    initiator: undefined,
    meta: metaOf(bytes),
    checksum: undefined,
  };
  const { uploadId } = await store.createUpload(init);
  const target = { bucket: BUCKET, key, uploadId };
  try {
    const part = await store.putPart({
      ...target,
      number: 1,
      body: bodyOf(bytes),
      finalize: () => undefined,
    });
    await store.completeUpload({ ...target, parts: [{ number: 1, etag: part.etag }] });
  } catch (error) {
    // Aborts the upload as a client would. Otherwise it would remain until it expires.
    await succeeds(store.abortUpload(target));
    throw error;
  }
}

async function* bodyOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield await Promise.resolve(bytes);
}
