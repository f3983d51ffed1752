/** Tests that external changes to the data directory are visible through the store. */

import { assert, assertEquals } from "@std/assert";
import type { Clock } from "../../src/base/async/clock.ts";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import type { ListQuery } from "../../src/store/object_store.ts";
import { otherDisk, type OtherSystem } from "../support/disks/other_disk.ts";
import {
  assertCode,
  at,
  BUCKET,
  createBucket,
  listNames,
  md5Of,
  PLAIN_META,
  put,
  readText,
} from "../contract/object_store/support.ts";
import { FILE_RECHECK_MS } from "../../src/standalone/files/folder_names.ts";
import { FOLDER_RECHECK_MS } from "../../src/standalone/files/verified_folders.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";

/** A clock that a test can advance. */
class TestClock implements Clock {
  #ahead = 0;

  now(): number {
    return Date.now() + this.#ahead;
  }

  pass(ms: number): void {
    this.#ahead += ms;
  }
}

interface Fixture {
  readonly store: FileStore;
  readonly clock: TestClock;
  readonly dataDir: string;
  /** Returns the absolute path of an entry in the bucket's directory. */
  path(name: string): string;
  /** Writes a file into the bucket's directory, creating its parents. */
  drop(name: string, text: string): void;
  /** Closes the store, runs `between`, and reopens the store. */
  reopen(between?: () => void): Promise<FileStore>;
}

/** Lists a directory recursively, with sizes and mtimes. */
function describeTree(folder: string): string[] {
  return Array.from(Deno.readDirSync(folder)).flatMap(({ name, isDirectory }) => {
    const path = `${folder}/${name}`;
    const { size, mtime } = Deno.lstatSync(path);
    const line = `${path} ${size} ${mtime?.getTime()}`;
    return isDirectory ? [line, ...describeTree(path)] : [line];
  }).sort();
}

const DISKS = {
  "by hand": undefined,
  "by hand, apfs": "apfs",
  "by hand, windows": "windows",
} as const;

function test(name: string, run: (fixture: Fixture) => Promise<void>): void {
  for (const [disk, system] of Object.entries(DISKS)) testOn(`${disk}: ${name}`, system, run);
}

function testOn(
  name: string,
  system: OtherSystem | undefined,
  run: (fixture: Fixture) => Promise<void>,
): void {
  Deno.test(name, /symlink|special file/.test(name) ? POSIX_ONLY : {}, async () => {
    await using temp = await TempDir.make();
    const dataDir = temp.path;
    const clock = new TestClock();
    const files = system === undefined ? diskFiles : otherDisk(dataDir, system);
    const open = () => openFileStore({ dataDir, durability: "relaxed", clock, files });
    let store = await open();
    const path = (name: string) => `${dataDir}/${BUCKET}/${name}`;
    const drop = (name: string, text: string) => {
      Deno.mkdirSync(path(name).replace(/\/[^/]*$/, ""), { recursive: true });
      Deno.writeTextFileSync(path(name), text);
    };
    const close = () => store[Symbol.asyncDispose]();
    const reopen = async (between: () => void = () => {}) => {
      await close();
      between();
      return store = await open();
    };
    try {
      await createBucket(store, BUCKET);
      await run({ store, clock, dataDir, path, drop, reopen });
    } finally {
      await store[Symbol.asyncDispose]();
    }
  });
}

test("a PUT immediately creates a plain file with an mtime in the past", async ({ store, path }) => {
  for (const [key, size] of [["small", 10], ["folder/large", 100_000]] as const) {
    await put(store, key, new Uint8Array(size).fill(7));
    assertEquals(Deno.readFileSync(path(key)), new Uint8Array(size).fill(7));
    assert((Deno.statSync(path(key)).mtime?.getTime() ?? Infinity) < Date.now());
  }
});

test("an added file is listed, read and described", async ({ store, drop }) => {
  await put(store, "there", "x");
  assertEquals(await listNames(store), ["there"]);
  drop("page.html", "<p>hello");
  assertEquals(await listNames(store), ["page.html", "there"]);
  const info = await store.head(at("page.html"));
  assertEquals(info.etag, md5Of("<p>hello"));
  assertEquals(info.meta.headers["content-type"], "text/html");
  assertEquals(await readText(store, "page.html"), "<p>hello");
});

test("an added file is readable before any listing", async ({ store, drop }) => {
  drop("a/b/c.bin", "bytes");
  assertEquals(await readText(store, "a/b/c.bin"), "bytes");
  assertEquals(
    (await store.head(at("a/b/c.bin"))).meta.headers["content-type"],
    "application/octet-stream",
  );
});

test("an added directory tree is listed recursively, by prefix and by delimiter", async ({ store, drop, path }) => {
  await put(store, "own/x", "x");
  assertEquals(await listNames(store, { delimiter: "/" }), ["own/"]);
  for (const name of ["tree/a", "tree/deep/er/b", "tree/deep/c"]) drop(name, name);
  assertEquals(await listNames(store, { delimiter: "/" }), ["own/", "tree/"]);
  assertEquals(await listNames(store, { prefix: "tree/", delimiter: "/" }), [
    "tree/a",
    "tree/deep/",
  ]);
  assertEquals(await listNames(store), ["own/x", "tree/a", "tree/deep/c", "tree/deep/er/b"]);
  drop("tree/deep/er/d", "d");
  assertEquals((await listNames(store)).at(-1), "tree/deep/er/d");
  Deno.removeSync(path("tree/deep"), { recursive: true });
  assertEquals(await listNames(store, { prefix: "tree/", delimiter: "/" }), ["tree/a"]);
  assertEquals(await listNames(store), ["own/x", "tree/a"]);
});

test("a directory that is copied over a known one adds its files", async ({ store, drop }) => {
  for (const key of ["d/1", "d/3", "d/e/5"]) await put(store, key, key);
  assertEquals((await listNames(store)).length, 3);
  for (const name of ["d/2", "d/e/4", "d/f/6"]) drop(name, name);
  assertEquals(await listNames(store), ["d/1", "d/2", "d/3", "d/e/4", "d/e/5", "d/f/6"]);
});

test("added files are detected despite the server's own writes to the directory", async ({ store, drop }) => {
  for (let n = 0; n < 20; n++) {
    await put(store, `own-${n}`, "x");
    drop(`hand-${n}`, "y");
    await put(store, `own-${n}`, "z");
    assertEquals((await listNames(store)).length, 2 * n + 2);
  }
});

test("a removed file disappears from every operation", async ({ store, path }) => {
  for (const key of ["a", "b", "folder/c"]) await put(store, key, "x");
  assertEquals((await listNames(store)).length, 3);
  Deno.removeSync(path("a"));
  assertEquals(await listNames(store), ["b", "folder/c"]);
  await assertCode(store.head(at("a")), "NoSuchKey");
  Deno.removeSync(path("b"));
  await assertCode(store.open(at("b")), "NoSuchKey");
  Deno.removeSync(path("folder"), { recursive: true });
  assertEquals(await listNames(store), []);
  await store.deleteBucket(BUCKET);
});

test("removing the only file under a common prefix removes the prefix", async ({ store, path }) => {
  for (const key of ["p/q/r/s", "z"]) await put(store, key, "x");
  assertEquals(await listNames(store, { delimiter: "/" }), ["p/", "z"]);
  Deno.removeSync(path("p/q/r/s"));
  assertEquals(await listNames(store, { delimiter: "/" }), ["z"]);
});

test("a file that is edited in place gets a new ETag and loses its metadata", async ({ store, path }) => {
  const finalize = () => ({ ...PLAIN_META, user: { colour: "red" } });
  const body = async function* () {
    yield await Promise.resolve(new TextEncoder().encode("before"));
  };
  await store.put({ ...at("a.txt"), body: body(), finalize });
  Deno.writeTextFileSync(path("a.txt"), "after!");
  const info = await store.head(at("a.txt"));
  assertEquals([info.etag, info.meta.user], [md5Of("after!"), {}]);
  assertEquals(info.meta.headers["content-type"], "text/plain");
  assertEquals(await readText(store, "a.txt"), "after!");
});

test("listings show an in-place edit within seconds", async ({ store, clock, path }) => {
  await put(store, "a", "before");
  const query: ListQuery = { prefix: "", delimiter: "", after: { kind: "start" }, limit: 10 };
  const etag = async () => {
    const [entry] = (await store.list(BUCKET, query)).entries;
    return entry?.kind === "object" ? entry.object.etag : undefined;
  };
  assertEquals(await etag(), md5Of("before"));
  Deno.writeTextFileSync(path("a"), "after!");
  clock.pass(FILE_RECHECK_MS);
  assertEquals(await etag(), md5Of("after!"));
});

test("write conditions see external edits", async ({ store, path, drop }) => {
  const { etag } = await put(store, "a", "before");
  Deno.writeTextFileSync(path("a"), "after!");
  await assertCode(put(store, "a", "x", { condition: { ifMatch: etag } }), "PreconditionFailed");
  await put(store, "a", "x", { condition: { ifMatch: md5Of("after!") } });
  drop("b", "there");
  await assertCode(put(store, "b", "x", { condition: { ifAbsent: true } }), "PreconditionFailed");
  assertEquals(await readText(store, "b"), "there");
});

test("an added file can be deleted, overwritten and copied", async ({ store, drop, path }) => {
  drop("folder/a", "1");
  drop("b", "2");
  drop("c", "3");
  await store.delete(at("folder/a"));
  await put(store, "b", "new");
  const plan = () => ({ meta: PLAIN_META, checksum: "keep" as const });
  await store.copy({ from: at("c"), to: at("d"), plan });
  assertEquals(await listNames(store), ["b", "c", "d"]);
  assertEquals([Deno.readTextFileSync(path("b")), await readText(store, "d")], ["new", "3"]);
});

test("an empty directory is not an object, and one that deletions empty is removed", async ({ store, path }) => {
  Deno.mkdirSync(path("empty/deeper"), { recursive: true });
  await put(store, "a/b/c", "x");
  assertEquals(await listNames(store, { delimiter: "/" }), ["a/"]);
  await store.delete(at("a/b/c"));
  assertEquals(Array.from(Deno.readDirSync(path("")), (entry) => entry.name), ["empty"]);
  assertEquals(await listNames(store), []);
  await store.deleteBucket(BUCKET);
});

test("a directory in the data directory is a bucket", async ({ store, dataDir }) => {
  Deno.mkdirSync(`${dataDir}/photos/2026`, { recursive: true });
  Deno.writeTextFileSync(`${dataDir}/photos/2026/a.jpg`, "jpeg");
  Deno.mkdirSync(`${dataDir}/Not A Bucket`);
  assertEquals((await store.listBuckets()).map((bucket) => bucket.name), [BUCKET, "photos"]);
  const info = await store.head({ bucket: "photos", key: "2026/a.jpg" });
  assertEquals(info.meta.headers["content-type"], "image/jpeg");
});

test("symlinks that lead out of the bucket are not followed", async ({ store, dataDir, path, drop }) => {
  Deno.writeTextFileSync(`${dataDir}/secret`, "secret");
  Deno.mkdirSync(`${dataDir}/outside`);
  Deno.writeTextFileSync(`${dataDir}/outside/f`, "secret");
  drop("real", "inside");
  Deno.symlinkSync(`${dataDir}/secret`, path("out"));
  Deno.symlinkSync(`${dataDir}/outside`, path("folder"));
  Deno.symlinkSync(path("real"), path("in"));
  Deno.symlinkSync(path("nowhere"), path("dangling"));
  assertEquals(await listNames(store), ["in", "real"]);
  assertEquals(await readText(store, "in"), "inside");
  for (const key of ["out", "folder/f", "dangling"]) {
    await assertCode(store.head(at(key)), "NoSuchKey");
  }
  await assertCode(put(store, "folder/new", "x"), "AccessDenied");
  await store.delete(at("folder/f"));
  assertEquals(Deno.readTextFileSync(`${dataDir}/outside/f`), "secret");
  await put(store, "out", "mine");
  assertEquals(Deno.readTextFileSync(`${dataDir}/secret`), "secret");
});

test("nothing behind a directory that became a symlink is read, changed or removed", async ({ store, clock, dataDir, path }) => {
  for (const key of ["moved/a", "moved/deep/b", "moved/deep/c", "stays"]) {
    await put(store, key, key);
  }
  assertEquals((await listNames(store)).length, 4);
  const outside = `${dataDir}/Outside`;
  Deno.renameSync(path("moved"), outside);
  Deno.symlinkSync(outside, path("moved"));
  Deno.mkdirSync(`${outside}/empty`);
  const before = describeTree(outside);
  clock.pass(FOLDER_RECHECK_MS);

  await store.delete(at("moved/deep/b"));
  for (const key of ["moved/a", "moved/deep/b", "moved/deep/c"]) {
    await assertCode(store.head(at(key)), "NoSuchKey");
    await assertCode(store.open(at(key)), "NoSuchKey");
    await assertCode(put(store, key, "x"), "AccessDenied");
  }
  const plan = () => ({ meta: PLAIN_META, checksum: "keep" as const });
  await assertCode(store.copy({ from: at("stays"), to: at("moved/a"), plan }), "AccessDenied");
  await assertCode(store.copy({ from: at("moved/a"), to: at("stolen"), plan }), "NoSuchKey");
  for (const prefix of ["moved/deep/", "moved/", ""]) {
    assertEquals(await listNames(store, { prefix }), prefix === "" ? ["stays"] : []);
  }
  await store.delete(at("stays"));
  await assertCode(store.deleteBucket(BUCKET), "BucketNotEmpty");

  assertEquals(describeTree(outside), before);
  assert(Deno.lstatSync(path("moved")).isSymlink);
});

test("a listing under a directory that became a symlink does not modify the target", async ({ store, dataDir, path }) => {
  for (const key of ["moved/deep/a", "stays"]) await put(store, key, key);
  Deno.renameSync(path("moved"), `${dataDir}/Outside`);
  Deno.symlinkSync(`${dataDir}/Outside`, path("moved"));
  const before = describeTree(`${dataDir}/Outside`);
  assertEquals(await listNames(store, { prefix: "moved/deep/" }), []);
  assertEquals(await listNames(store), ["stays"]);
  assertEquals(describeTree(`${dataDir}/Outside`), before);
});

test("a bucket that became a symlink is missing, and the target is not modified", async ({ store, dataDir, path }) => {
  await put(store, "folder/a", "x");
  const outside = `${dataDir}/Outside`;
  Deno.renameSync(path("").replace(/\/$/, ""), outside);
  Deno.symlinkSync(outside, `${dataDir}/${BUCKET}`);
  Deno.mkdirSync(`${outside}/empty`);
  const before = describeTree(outside);
  await assertCode(store.head(at("folder/a")), "ServiceUnavailable");
  await assertCode(store.delete(at("folder/a")), "ServiceUnavailable");
  await assertCode(store.deleteBucket(BUCKET), "BucketNotEmpty");
  await assertCode(createBucket(store, BUCKET), "InvalidBucketName");
  assertEquals(describeTree(outside), before);
});

test("a special file is not an object but prevents the deletion of its bucket", async ({ store, path }) => {
  const { success } = await new Deno.Command("mkfifo", { args: [path("pipe")] }).output();
  assert(success);
  await put(store, "a", "x");
  assertEquals(await listNames(store), ["a"]);
  await assertCode(store.head(at("pipe")), "NoSuchKey");
  await store.delete(at("a"));
  await assertCode(store.deleteBucket(BUCKET), "BucketNotEmpty");
});

test("files whose names map to no key are ignored", async ({ store, drop }) => {
  drop("%~zzz", "x");
  drop("%~_%41", "not canonical");
  drop("fine", "x");
  assertEquals(await listNames(store), ["fine"]);
});

test("losing the catalog loses metadata but no object", async ({ store, reopen, dataDir }) => {
  await put(store, "a.txt", "text");
  await put(store, "a.txt/below", "both");
  await put(store, "folder//odd", "odd");
  const again = await reopen(() => Deno.removeSync(`${dataDir}/.index`, { recursive: true }));
  assertEquals(await listNames(again), ["a.txt", "a.txt/below", "folder//odd"]);
  assertEquals(await readText(again, "a.txt"), "text");
});

test("changes made while zs3 was stopped are detected after a start", async ({ store, reopen, drop, path }) => {
  for (const key of ["keep/a", "keep/b", "gone/c"]) await put(store, key, key);
  assertEquals((await listNames(store)).length, 3);
  const again = await reopen(() => {
    Deno.removeSync(path("gone"), { recursive: true });
    Deno.removeSync(path("keep/a"));
    drop("keep/d", "d");
  });
  assertEquals(await listNames(again), ["keep/b", "keep/d"]);
});
