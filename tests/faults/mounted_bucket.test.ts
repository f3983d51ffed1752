/**
 * Tests that a bucket on a mount point works like any other, and that an unwritable bucket refuses
 * writes without affecting other buckets.
 */

import { assertEquals } from "@std/assert";
import { examineBuckets } from "../../src/cli/doctor/buckets.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import type { ObjectStore } from "../../src/store/object_store.ts";
import { patternBytes } from "../support/bytes.ts";
import { mayMount, Mount } from "../support/disks/mount.ts";
import { TempDir } from "../support/temp_dir.ts";
import {
  assertCode,
  at,
  bodyOf,
  BUCKET,
  createBucket,
  listNames,
  PLAIN_META,
  put,
  readBytes,
  readText,
} from "../contract/object_store/support.ts";

const OTHER = "other";
const LARGE = patternBytes(300_000);
const PART = patternBytes(5 * 1024 * 1024);
const meta = { user: { colour: "red" } };
const ignore = !await mayMount();

interface Fixture {
  readonly store: ObjectStore;
  readonly mount: Mount;
  readonly dataDir: string;
  readonly folder: string;
  readonly reports: readonly string[];
  reopen(): Promise<ObjectStore>;
}

const KINDS = ["tmpfs", "bind"] as const;

function test(name: string, run: (fixture: Fixture) => Promise<void>): void {
  for (const kind of KINDS) {
    Deno.test({ name: `a bucket on a ${kind} mount ${name}`, ignore, fn: () => use(kind, run) });
  }
}

async function use(
  kind: typeof KINDS[number],
  run: (fixture: Fixture) => Promise<void>,
): Promise<void> {
  const root = await Deno.makeTempDir({ prefix: "zs3-mount-" });
  const dataDir = `${root}/data`;
  const folder = `${dataDir}/${BUCKET}`;
  for (const path of [folder, `${root}/disk`]) await Deno.mkdir(path, { recursive: true });
  const reports: string[] = [];
  const report = (what: string) => void reports.push(what);
  const open = () =>
    openFileStore({ dataDir, durability: "strict", onFault: report, onRecovery: report });
  try {
    const words = kind === "tmpfs" ? ["-t", "tmpfs", "zs3-test"] : ["--bind", `${root}/disk`];
    await using mount = await Mount.at(folder, words);
    let store = await open();
    const reopen = async () => {
      await store[Symbol.asyncDispose]();
      return store = await open();
    };
    try {
      await createBucket(store, OTHER);
      await run({ store, mount, dataDir, folder, reports, reopen });
    } finally {
      await store[Symbol.asyncDispose]();
    }
  } finally {
    await Deno.remove(root, { recursive: true });
  }
}

test("supports reads and writes", async ({ store, dataDir, folder, reports, reopen }) => {
  await put(store, "small", "old");
  await put(store, "small", "new", { meta });
  await put(store, "dir/large", LARGE, { meta });
  await put(store, "gone", LARGE);
  await store.delete(at("gone"));
  const plan = () => ({ meta: PLAIN_META, checksum: "keep" as const });
  await store.copy({ from: at("dir/large"), to: at("there", OTHER), plan });
  await store.copy({ from: at("there", OTHER), to: at("back"), plan });
  await upload(store, "parts");
  const keys = ["back", "dir/large", "parts", "small"];
  assertEquals(await listNames(store), keys);
  const again = await reopen();
  assertEquals(await listNames(again), keys);
  assertEquals(await readText(again, "small"), "new");
  assertEquals((await again.head(at("dir/large"))).meta.user, meta.user);
  assertEquals(Deno.readFileSync(`${folder}/dir/large`), LARGE);
  assertEquals((await readBytes(again, at("parts"))).length, 2 * PART.length);
  assertEquals([filesIn(`${dataDir}/.tmp`), filesIn(`${folder}/%~tmp`)], [[], []]);
  await assertCode(again.deleteBucket(BUCKET), "AccessDenied");
  assertEquals(reports, []);
});

test("fails no request after a cleaner has removed its marker", async ({ store, folder, reports }) => {
  await put(store, "a", "text");
  assertEquals(await listNames(store), ["a"]);
  Deno.removeSync(`${folder}/%~tmp`, { recursive: true });
  assertEquals(await listNames(store), ["a"]);
  await put(store, "large", LARGE);
  assertEquals(reports, []);
});

test("cannot be deleted, even if it was never written to", async ({ store, reports }) => {
  await assertCode(store.deleteBucket(BUCKET), "AccessDenied");
  assertEquals(await listNames(store), []);
  assertEquals(reports, []);
});

test("is unavailable while unmounted", async ({ store, mount, reopen }) => {
  await put(store, "a", "text", { meta });
  const before = await reopen();
  await mount.unmount();
  await assertCode(put(before, "b", "x"), "ServiceUnavailable");
  await assertCode(listNames(before), "ServiceUnavailable");
  await assertCode(before.head(at("a")), "ServiceUnavailable");
  await assertCode(createBucket(before, BUCKET), "BucketAlreadyExists");
  assertEquals(await before.findOutage("buckets"), "the disk of a bucket isn't mounted");
  await put(before, "fine", "x", { bucket: OTHER });
  const after = await reopen();
  await assertCode(put(after, "b", "x"), "ServiceUnavailable");
  await mount.again();
});

test("is reported by doctor while unmounted", async ({ store, mount, dataDir }) => {
  await put(store, "a", "text");
  assertEquals(examineBuckets(dataDir).state, "ok");
  await mount.unmount();
  const { state, text } = examineBuckets(dataDir);
  assertEquals([state, text], ["bad", `the disk of ${BUCKET} is not mounted`]);
});

for (const [entry, options] of [["lost+found", "rw"], ["lost+found", "ro"], ["photos", "rw"]]) {
  Deno.test({
    name: `another disk with ${entry} (${options}) is not mistaken for the bucket's disk`,
    ignore,
    fn: () =>
      use("bind", async ({ store, mount, folder }) => {
        await store.updateBucket(BUCKET, { versioning: "Enabled" });
        await put(store, "a", "text");
        const query = { prefix: "", delimiter: "", after: undefined, limit: 9 } as const;
        const versions = await store.listVersions(BUCKET, query);
        await mount.unmount();
        await using other = await Mount.at(folder, ["-t", "tmpfs", "zs3-test"]);
        await Deno.mkdir(`${folder}/${entry}`);
        await other.remount(options);
        await assertCode(store.head(at("a")), "ServiceUnavailable");
        await assertCode(put(store, "b", "x"), "ServiceUnavailable");
        assertEquals([...Deno.readDirSync(folder)].map(({ name }) => name), [entry]);
        await other.unmount();
        await mount.again();
        assertEquals(await store.listVersions(BUCKET, query), versions);
      }),
  });
}

for (const options of ["rw", "ro"]) {
  Deno.test({
    name: `a disk that is only read (${options}) is not mistaken for its mount point`,
    ignore,
    fn: () =>
      use("bind", async ({ mount, dataDir, folder, reopen }) => {
        // The mount point hides a stale file, as it does after a bucket was copied to a new disk.
        await mount.unmount();
        await Deno.writeTextFile(`${folder}/a`, "stale");
        await mount.again();
        for (const key of ["a", "b"]) await Deno.writeTextFile(`${folder}/${key}`, "on the disk");
        await mount.remount(`bind,${options}`);
        let store = await reopen();
        await store.updateBucket(BUCKET, { versioning: "Enabled", policy: "{}" });
        const query = { prefix: "", delimiter: "", after: undefined, limit: 9 } as const;
        const versions = await store.listVersions(BUCKET, query);
        assertEquals(versions.entries.length, 2);
        await mount.unmount();
        for (const isRestarted of [false, true]) {
          if (isRestarted) store = await reopen();
          assertEquals(await store.findOutage("buckets"), "the disk of a bucket isn't mounted");
          await assertCode(listNames(store), "ServiceUnavailable");
          await assertCode(store.head(at("a")), "ServiceUnavailable");
          await assertCode(put(store, "c", "x"), "ServiceUnavailable");
          await assertCode(store.deleteBucket(BUCKET), "BucketNotEmpty");
        }
        await mount.again();
        assertEquals(await store.listVersions(BUCKET, query), versions);
        assertEquals((await store.findBucket(BUCKET))?.policy, "{}");
        assertEquals(filesIn(`${dataDir}/.tmp`), []);
      }),
  });
}

test("does not send a deferred write to the mount point", async ({ store, mount, folder, reports }) => {
  await put(store, "a", "text");
  // The directory is checked before the body is read, so this write is committed.
  async function* body() {
    await mount.unmount();
    yield new Uint8Array(1);
  }
  await store.put({ ...at("b"), body: body(), sizeHint: 1, finalize: () => PLAIN_META });
  while (reports.length === 0) await pause();
  await assertCode(listNames(store), "ServiceUnavailable");
  assertEquals([...Deno.readDirSync(folder)], []);
  await mount.again();
});

test("can be deleted once its mount point is removed", async ({ store, mount, folder, reopen }) => {
  await put(store, "a", "text");
  await mount.unmount();
  await assertCode(store.deleteBucket(BUCKET), "BucketNotEmpty");
  await Deno.remove(folder);
  await store.deleteBucket(BUCKET);
  assertEquals(await store.findOutage("buckets"), undefined);
  await createBucket(store, BUCKET);
  assertEquals(await listNames(await reopen()), []);
});

test("can be moved to the data directory's disk", async ({ store, mount, folder, reopen }) => {
  await put(store, "a", "text", { meta });
  await new Deno.Command("cp", { args: ["-a", folder, `${folder}.copy`] }).output();
  await mount.unmount();
  await Deno.rename(`${folder}.copy`, folder);
  const again = await reopen();
  await put(again, "b", "text");
  assertEquals((await again.head(at("a"))).meta.user, meta.user);
});

test("refuses writes while mounted read-only", async ({ store, mount, dataDir, folder, reports }) => {
  await put(store, "a", "text", { meta });
  await mount.remount("bind,ro");
  // The first write may be acknowledged before the failure is detected. It is then served from the
  // journal.
  const first = await put(store, "b", "first").then(() => true, () => false);
  for (let n = 0; n < 20; n++) {
    await assertCode(put(store, `c${n}`, n % 2 === 0 ? "x" : LARGE), "ServiceUnavailable");
  }
  await assertCode(store.delete(at("a")), "ServiceUnavailable");
  assertEquals(await readText(store, "a"), "text");
  if (first) assertEquals(await readText(store, "b"), "first");
  await put(store, "fine", "x", { bucket: OTHER });
  assertEquals(await store.findOutage("buckets"), "the directory of a bucket is not writable");
  assertEquals(await store.findOutage("writes"), undefined);
  assertEquals([filesIn(`${dataDir}/.tmp`), filesIn(`${folder}/%~tmp`)], [[], []]);
  await mount.remount("bind,rw");
  while (await store.findOutage("buckets") !== undefined) await pause();
  while (reports.length < 2) await pause(); // Waits until the pending entries are materialized.
  await put(store, "c", "again");
  assertEquals(await listNames(store), ["a", ...(first ? ["b"] : []), "c"]);
  assertEquals(reports.length, 2, reports.join("\n"));
});

Deno.test({
  name: "a bucket on a full disk refuses writes, and can be emptied",
  ignore,
  fn: () =>
    use("tmpfs", async ({ store, mount }) => {
      await mount.remount("size=4m");
      const keys: string[] = [];
      for (let isFull = false; !isFull;) {
        const key = `${keys.length}`;
        isFull = await put(store, key, LARGE).then(() => false, () => true);
        if (!isFull) keys.push(key);
      }
      await assertCode(put(store, "more", LARGE), "StorageFull");
      await put(store, "fine", LARGE, { bucket: OTHER });
      assertEquals(await listNames(store), keys.sort());
      for (const key of keys) await store.delete(at(key));
      while (!await put(store, "again", LARGE).then(() => true, () => false)) await pause();
      assertEquals(await listNames(store), ["again"]);
    }),
});

Deno.test({
  name: "a mount point inside a bucket accepts files",
  ignore,
  fn: () =>
    use("tmpfs", async ({ store, dataDir }) => {
      const folder = `${dataDir}/${OTHER}/sub`;
      await Deno.mkdir(folder);
      await using _mount = await Mount.at(folder, ["-t", "tmpfs", "zs3-test"]);
      for (const content of ["text", LARGE, "over it"]) {
        await put(store, "sub/a", content, { bucket: OTHER });
      }
      await put(store, "sub/b", LARGE, { bucket: OTHER });
      await store.delete(at("sub/b", OTHER));
      assertEquals(Deno.readTextFileSync(`${folder}/a`), "over it");
      assertEquals(filesIn(folder), ["a"]);
      assertEquals(filesIn(`${dataDir}/.tmp`), []);
    }),
});

async function upload(store: ObjectStore, key: string): Promise<void> {
  const target = at(key);
  const init = { ...target, initiator: undefined, meta: PLAIN_META, checksum: undefined };
  const { uploadId } = await store.createUpload(init);
  const parts = [];
  for (const number of [1, 2]) {
    const finalize = () => undefined;
    const sizeHint = PART.length;
    const body = bodyOf(PART);
    parts.push(await store.putPart({ ...target, uploadId, number, body, finalize, sizeHint }));
  }
  await store.completeUpload({ ...target, uploadId, parts });
}

function filesIn(path: string): string[] {
  return Array.from(Deno.readDirSync(path)).filter((entry) => entry.isFile).map(({ name }) => name);
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 50));
}

Deno.test({
  name: "noncurrent versions survive mounting a disk on the bucket's directory",
  ignore,
  async fn() {
    await using data = await TempDir.make();
    const open = () => openFileStore({ dataDir: data.path, durability: "strict" });
    const ids: string[] = [];
    const write = async (store: ObjectStore, body: string) => {
      ids.push((await put(store, "k", body)).versionId ?? "");
    };
    const readAll = async (store: ObjectStore) => {
      const texts: string[] = [];
      for (const versionId of ids) texts.push(await readText(store, "k", versionId));
      return texts;
    };
    {
      await using store = await open();
      await createBucket(store, BUCKET);
      await store.updateBucket(BUCKET, { versioning: "Enabled" });
      for (const body of ["one", "two"]) await write(store, body);
    }
    const file = `${data.path}/${BUCKET}/k`;
    const bytes = await Deno.readFile(file);
    const { mtime } = await Deno.stat(file);
    await using _mount = await Mount.at(`${data.path}/${BUCKET}`, ["-t", "tmpfs", "zs3-test"]);
    await Deno.writeFile(file, bytes);
    await Deno.utime(file, mtime ?? 0, mtime ?? 0);
    await using store = await open();
    await write(store, "three");
    assertEquals(await readAll(store), ["one", "two", "three"]);
    await store.delete({ ...at("k"), versionId: ids.pop() ?? "" });
    assertEquals(await readText(store, "k"), "two");
    await store.delete({ ...at("k"), versionId: ids.shift() ?? "" });
    assertEquals(await readAll(store), ["two"]);
  },
});
