// Tags: slow, own-process

/**
 * Tests backups while an object changes at the worst possible moment.
 * tests/copies/setting_up/backup_faults.test.ts tests the real program.
 */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { nextTurn } from "../../src/base/async/concurrency.ts";
import { S3Error } from "../../src/base/errors.ts";
import { systemClock, systemRandom } from "../../src/base/async/clock.ts";
import type { BackupSummary } from "../../src/jobs/maintenance/backup.ts";
import { BackupFiles } from "../../src/jobs/maintenance/backup_files.ts";
import { CatalogView } from "../../src/standalone/catalog/catalog_view.ts";
import { openDatabase } from "../../src/base/disk/database.ts";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import { openFileTree } from "../../src/standalone/files/file_tree.ts";
import { diskFiles, type Files } from "../../src/base/disk/files.ts";
import { StoreBackup } from "../../src/standalone/maintenance/store_backup.ts";
import { DamagedObjects } from "../../src/store/damaged_objects.ts";
import { listBelow } from "../support/disks/list_below.ts";
import { TempDir } from "../support/temp_dir.ts";
import {
  assertBytes,
  at,
  BUCKET,
  createBucket,
  createUpload,
  listNames,
  md5Of,
  pattern,
  PLAIN_META,
  put,
  putPart,
  readBytes,
  readText,
} from "../contract/object_store/support.ts";

/** Runs a hook after the backup has read an object's row and before it copies the file. */
class Meddling extends BackupFiles {
  constructor(files: Files, readonly meddle: (from: string) => Promise<void>) {
    super(files, { pace: () => Promise.resolve() });
  }

  override async place(...args: Parameters<BackupFiles["place"]>): Promise<boolean> {
    await this.meddle(args[0]);
    return await super.place(...args);
  }
}

interface Options {
  readonly meddle?: (from: string) => Promise<void>;
  /** Whether the backup is on another file system. */
  readonly isElsewhere?: boolean;
  readonly previous?: string;
  /** File operations that replace those of the disk. */
  readonly faults?: Partial<Files>;
}

async function backUp(
  dataDir: string,
  to: string,
  { meddle = () => Promise.resolve(), isElsewhere = false, previous, faults }: Options = {},
): Promise<BackupSummary & { problems: string[] }> {
  const link = (from: string, to: string) =>
    (!isElsewhere || from.startsWith(previous ?? "\0")) && diskFiles.link(from, to);
  const files = { ...diskFiles, link, ...faults };
  for (const folder of ["", "/.index", "/.tmp"]) await Deno.mkdir(to + folder);
  const treeOf = (dataDir: string) =>
    openFileTree({ dataDir, files, clock: systemClock, random: systemRandom });
  const viewOf = (dataDir: string) => CatalogView.open(`${dataDir}/.index/catalog.db`);
  using view = viewOf(dataDir);
  await view.copyTo(`${to}/.index/catalog.db`);
  const database = openDatabase(`${to}/.index/catalog.db`);
  using earlier = previous === undefined ? undefined : viewOf(previous);
  const problems: string[] = [];
  try {
    const summary = await new StoreBackup({
      source: { view, tree: treeOf(dataDir) },
      target: { database, tree: treeOf(to) },
      previous: earlier && { view: earlier, tree: treeOf(previous ?? "") },
      files,
      placing: new Meddling(files, meddle),
      keepMs: 0,
      mayLink: !isElsewhere,
      damaged: new DamagedObjects(dataDir),
      watch: {
        progress: () => {},
        problem: (subject) => problems.push(subject),
        deleted: (subject) => problems.push(`${subject} (deleted)`),
        accessDiffers: (subject, difference) => problems.push(`${subject}: ${difference}`),
        pace: () => Promise.resolve(),
      },
    }).run();
    return { ...summary, problems };
  } finally {
    database.close();
  }
}

const open = (dataDir: string) => openFileStore({ dataDir, durability: "relaxed" });

/**
 * Waits until the journal is empty. Until then, a backup reads recent objects from the journal and
 * ignores their files.
 */
async function settled(dataDir: string): Promise<void> {
  using view = CatalogView.open(`${dataDir}/.index/catalog.db`);
  while (view.read.listJournal().length > 0) {
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

interface Fixture {
  readonly store: FileStore;
  readonly dataDir: string;
  readonly to: string;
}

function test(name: string, run: (fixture: Fixture) => Promise<void>): void {
  Deno.test(`backup: ${name}`, async () => {
    await using temp = await TempDir.make();
    const dataDir = `${temp.path}/data`;
    await Deno.mkdir(dataDir);
    await using store = await open(dataDir);
    await createBucket(store, BUCKET);
    await run({ store, dataDir, to: `${temp.path}/copy` });
  });
}

const LARGE = 100_000;

test("no worker outlives an attempt that fills the disk", async ({ store, dataDir, to }) => {
  for (let n = 0; n < 20; n++) await put(store, `k${n}`, pattern(LARGE, n + 1));
  await settled(dataDir);
  let started = 0;
  let running = 0;
  const meddle = async () => {
    if (++started === 3) throw new S3Error("StorageFull");
    running++;
    for (let turn = 0; turn < 10; turn++) await nextTurn();
    running--;
  };
  await assertRejects(() => backUp(dataDir, to, { meddle, isElsewhere: true }), S3Error);
  assertEquals(running, 0, "the staging directory is removed next");
});

for (const isElsewhere of [false, true]) {
  const how = isElsewhere ? "copied" : "by second names";
  test(`an object replaced by one with the same size and mtime is copied as one complete version, ${how}`, async ({ store, dataDir, to }) => {
    const bodies = Array.from({ length: 6 }, (_, n) => pattern(LARGE, n + 1));
    await put(store, "k", bodies[0] ?? "");
    let round = 0;
    const meddle = async () => {
      const body = bodies[++round];
      if (body !== undefined) await put(store, "k", body);
    };
    const { problems } = await backUp(dataDir, to, { meddle, isElsewhere });
    assertEquals(problems, []);
    await using copy = await open(to);
    const bytes = await readBytes(copy, at("k"));
    assertEquals((await copy.head(at("k"))).etag, md5Of(bytes));
    assert(bodies.some((body) => md5Of(body) === md5Of(bytes)));
  });

  test(`an object that keeps changing is reported and omitted, ${how}`, async ({ store, dataDir, to }) => {
    await put(store, "k", pattern(LARGE));
    await put(store, "other", pattern(LARGE));
    let round = 0;
    const meddle = async (from: string) => {
      if (!from.endsWith("other")) await put(store, "k", pattern(LARGE, ++round));
    };
    const { problems } = await backUp(dataDir, to, { meddle, isElsewhere });
    assertEquals(problems, [`${BUCKET}/k`]);
    await using copy = await open(to);
    assertEquals(await listNames(copy), ["other"]);
  });
}

test("a concurrently deleted object is either absent or complete", async ({ store, dataDir, to }) => {
  await put(store, "k", pattern(LARGE));
  await backUp(dataDir, to, { meddle: async () => void await store.delete(at("k")) });
  await using copy = await open(to);
  assertEquals(await listNames(copy), []);
});

test("a file that is removed or edited just after its upload is taken as it is", async ({ store, dataDir, to }) => {
  for (const key of ["edited", "removed"]) await put(store, key, pattern(LARGE));
  await settled(dataDir);
  // A busy or killed server leaves such entries behind after it has moved their files into place.
  const database = openDatabase(`${dataDir}/.index/catalog.db`);
  database.exec(
    "INSERT INTO journal (bucket, key, action, temp, mtime) " +
      `SELECT bucket, key, 'move', 'moved', mtime FROM objects WHERE bucket = '${BUCKET}'`,
  );
  database.close();
  await Deno.writeTextFile(`${dataDir}/${BUCKET}/edited`, "by hand");
  await Deno.remove(`${dataDir}/${BUCKET}/removed`);
  const { problems } = await backUp(dataDir, to);
  assertEquals(problems, [`${BUCKET}/removed (deleted)`]);
  await using copy = await open(to);
  assertEquals([await listNames(copy), await readText(copy, "edited")], [["edited"], "by hand"]);
});

test("unusual names, metadata, manually added files and buckets are all copied", async ({ store, dataDir, to }) => {
  const keys = ["a", "a/b", "dir/", "a//b", "y".repeat(300), "größe", "plain.txt", "empty"];
  const meta = { user: { colour: "red" }, headers: { "content-type": "text/x" } };
  for (const key of keys) await put(store, key, key === "empty" ? "" : `bytes of ${key}`, { meta });
  await put(store, "large", pattern(LARGE), { meta });
  await createBucket(store, "void");
  await Deno.mkdir(`${dataDir}/${BUCKET}/hand`);
  await Deno.writeTextFile(`${dataDir}/${BUCKET}/hand/made.txt`, "by hand");
  await Deno.symlink("../plain.txt", `${dataDir}/${BUCKET}/hand/link`);
  await Deno.symlink("/etc/passwd", `${dataDir}/${BUCKET}/outside`);
  await Deno.mkdir(`${dataDir}/folder`);
  await Deno.writeTextFile(`${dataDir}/folder/file`, "in a bucket by hand");
  await put(store, "edited", "before", { meta });
  await settled(dataDir);
  await Deno.writeTextFile(`${dataDir}/${BUCKET}/edited`, "AFTER!");

  const { problems } = await backUp(dataDir, to);
  assertEquals(problems, ["bucket/outside"]);
  await using copy = await open(to);
  const buckets = async (store: FileStore) => (await store.listBuckets()).map(({ name }) => name);
  assertEquals(await buckets(copy), await buckets(store));
  const names = await listNames(store);
  assertEquals(await listNames(copy), names);
  assertEquals(names.includes("hand/link") && names.includes("hand/made.txt"), true);
  for (const key of names) {
    assertBytes(await readBytes(copy, at(key)), await readBytes(store, at(key)), key);
    const { etag, meta, modifiedMs } = await copy.head(at(key));
    const theirs = await store.head(at(key));
    assertEquals([key, etag, meta, modifiedMs], [key, theirs.etag, theirs.meta, theirs.modifiedMs]);
  }
  assertEquals(await readText(copy, "edited"), "AFTER!");
});

test("the plain file that stands for a link keeps the link's target", async ({ store, dataDir, to }) => {
  await put(store, "secret", "text");
  await settled(dataDir);
  const keys = ["recorded", "unrecorded"];
  for (const key of keys) await Deno.symlink("secret", `${dataDir}/${BUCKET}/${key}`);
  await store.head(at("recorded"));
  await backUp(dataDir, to);
  await using copy = await open(to);
  await listNames(copy);
  for (const key of keys) assertEquals((await copy.head(at(key))).meta.linkTarget, "secret", key);
});

test("a bucket whose directory is missing is reported", async ({ store, dataDir, to }) => {
  await put(store, "a", "text");
  await settled(dataDir);
  await Deno.rename(`${dataDir}/${BUCKET}`, `${dataDir}/Away`);
  assertEquals((await backUp(dataDir, to)).problems, ["Away", BUCKET]);
});

test("files behind a directory that became a symlink are omitted", async ({ store, dataDir, to }) => {
  for (const key of ["moved/a", "stays"]) await put(store, key, key);
  await settled(dataDir);
  await Deno.rename(`${dataDir}/${BUCKET}/moved`, `${dataDir}/Outside`);
  await Deno.symlink(`${dataDir}/Outside`, `${dataDir}/${BUCKET}/moved`);
  assertEquals((await backUp(dataDir, to)).problems, [
    "Outside",
    "bucket/moved/a (deleted)",
    "bucket/moved",
  ]);
  await using copy = await open(to);
  assertEquals(await listNames(copy), ["stays"]);
});

test("an unfinished upload continues independently in the source and the backup", async ({ store, dataDir, to }) => {
  const { uploadId } = await createUpload(store, "k");
  const target = { ...at("k"), uploadId };
  const one = pattern(5 << 20, 1);
  const two = pattern(1000, 2);
  const other = pattern(1000, 3);
  const parts = [await putPart(store, target, 1, one)];
  await backUp(dataDir, to);
  parts.push(await putPart(store, target, 2, two));
  await store.completeUpload({ ...target, parts });
  await using copy = await open(to);
  const theirs = [...parts.slice(0, 1), await putPart(copy, target, 2, other)];
  await copy.completeUpload({ ...target, parts: theirs });
  assertBytes((await readBytes(store, at("k"))).subarray(5 << 20), two);
  assertBytes((await readBytes(copy, at("k"))).subarray(5 << 20), other);
  assertBytes((await readBytes(copy, at("k"))).subarray(0, 5 << 20), one);
});

test("files in the previous backup are not copied again", async ({ store, dataDir, to }) => {
  await put(store, "same", pattern(LARGE, 1));
  await put(store, "replaced", pattern(LARGE, 2));
  const first = `${to}-1`;
  const { copied } = await backUp(dataDir, first, { isElsewhere: true });
  await put(store, "replaced", pattern(LARGE, 3));
  const second = await backUp(dataDir, to, { isElsewhere: true, previous: first });
  assertEquals([copied, second.copied, second.linked], [2, 1, 1]);
  await using copy = await open(to);
  assertBytes(await readBytes(copy, at("same")), pattern(LARGE, 1));
  assertBytes(await readBytes(copy, at("replaced")), pattern(LARGE, 3));
  await using old = await open(first);
  assertBytes(await readBytes(old, at("replaced")), pattern(LARGE, 2));
});

test("a failure aborts the backup", async ({ store, dataDir, to }) => {
  await put(store, "k", pattern(LARGE));
  await assertRejects(
    () => backUp(dataDir, to, { meddle: () => Promise.reject(new Error("no room")) }),
    Error,
    "no room",
  );
});

test("noncurrent versions and delete markers are copied, including those of deleted keys", async ({ store, dataDir, to }) => {
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  for (const body of ["one", "two"]) await put(store, "dir/k", body);
  await put(store, "gone", "hidden");
  await store.delete(at("gone"));
  const query = { prefix: "", delimiter: "", after: undefined, limit: 100 };
  const { entries } = await store.listVersions(BUCKET, query);
  const { problems } = await backUp(dataDir, to);
  assertEquals(problems, []);
  await using copy = await open(to);
  const copied = (await copy.listVersions(BUCKET, query)).entries;
  const idsOf = (listed: typeof entries) =>
    listed.map((entry) => entry.kind === "object" ? entry.object.versionId : entry.kind);
  assertEquals(idsOf(copied), idsOf(entries));
  for (const entry of copied) {
    if (entry.kind !== "object") continue;
    assertEquals(md5Of(await readBytes(copy, entry.object)), entry.object.etag);
  }
});

test("an unreadable source is reported, but a failing target aborts the backup", async (fixture) => {
  const { store, dataDir, to } = fixture;
  for (const key of ["a", "b"]) await put(store, key, pattern(LARGE));
  const fail = () => {
    throw Object.assign(new Error("Input/output error"), { code: "EIO" });
  };
  const open: Files["open"] = (path) => path.endsWith("/a") ? fail() : diskFiles.open(path);
  const { problems } = await backUp(dataDir, to, { isElsewhere: true, faults: { open } });
  assertEquals(problems, [`${BUCKET}/a`]);
  assertBytes(Deno.readFileSync(`${to}/${BUCKET}/b`), pattern(LARGE));
  const failing = { isElsewhere: true, faults: { create: fail } };
  await assertRejects(() => backUp(dataDir, `${to}2`, failing), Error, "Input/output error");
});

test("a backup keeps its earlier copy of a file that cannot be looked up", async ({ store, dataDir, to }) => {
  await put(store, "a", pattern(LARGE));
  await settled(dataDir);
  await backUp(dataDir, to, { isElsewhere: true });
  const isSource = (path: string) => path === `${dataDir}/${BUCKET}/a`;
  const faults: Partial<Files> = {
    stat: (path) => isSource(path) ? undefined : diskFiles.stat(path),
    statExpected(path) {
      if (isSource(path)) throw Object.assign(new Error("Input/output error"), { code: "EIO" });
      return diskFiles.statExpected(path);
    },
  };
  await backUp(dataDir, `${to}2`, { previous: to, faults });
  assertBytes(Deno.readFileSync(`${to}2/${BUCKET}/a`), pattern(LARGE));
});

test("a backup keeps its earlier copies of unreadable files that have no row", async ({ dataDir, to }) => {
  const root = `${dataDir}/${BUCKET}`;
  Deno.mkdirSync(`${root}/dir/empty`, { recursive: true });
  for (const key of ["a", "dir/b"]) Deno.writeTextFileSync(`${root}/${key}`, key);
  await backUp(dataDir, to, { isElsewhere: true });
  Deno.mkdirSync(`${root}/dir2`);
  const fail = () => {
    throw Object.assign(new Error("Input/output error"), { code: "EIO" });
  };
  const faults: Partial<Files> = {
    open: (path) => path === `${root}/a` ? fail() : diskFiles.open(path),
    readDirectory: (path) =>
      path.startsWith(`${root}/dir`) ? fail() : diskFiles.readDirectory(path),
  };
  const { problems } = await backUp(dataDir, `${to}2`, { isElsewhere: true, previous: to, faults });
  assertEquals(problems.sort(), [`${BUCKET}/a`, `${BUCKET}/dir`, `${BUCKET}/dir2`]);
  assertEquals(listBelow(`${to}2/${BUCKET}`).sort(), ["a", "dir", "dir/b", "dir/empty"]);
  for (const key of ["a", "dir/b"]) {
    assertEquals(Deno.readTextFileSync(`${to}2/${BUCKET}/${key}`), key);
  }
  Deno.removeSync(root, { recursive: true });
  await settled(dataDir);
  await assertRejects(() => backUp(dataDir, `${to}3`, { previous: to }), Error, "the only copy");
});

test("a new data directory does not replace the backup of a lost one", async ({ store, dataDir, to }) => {
  await put(store, "a", "text");
  await backUp(dataDir, to);
  Deno.mkdirSync(`${dataDir}2`);
  await using fresh = await open(`${dataDir}2`);
  await createBucket(fresh, BUCKET);
  await assertRejects(
    () => backUp(`${dataDir}2`, `${to}2`, { previous: to }),
    Error,
    "the only copy",
  );
});

test("a disk without ACLs gets narrower modes, which are named", async ({ store, dataDir, to }) => {
  for (const key of ["dir/named", "dir/plain"]) await put(store, key, "text");
  await settled(dataDir);
  const dir = `${dataDir}/${BUCKET}/dir`;
  const findAccess = (path: string) => {
    const access = diskFiles.findAccess(path);
    const hasAcl = [`${dir}/.`, `${dir}/named`].includes(path);
    return hasAcl
      ? { ...access, mode: access.mode & 0o700 | 0o060, acl: "u:7:rw-,g::---" }
      : access;
  };
  const setAcl = () => {
    throw new Deno.errors.NotSupported();
  };
  const faults = { findAccess, setAcl };
  const first = await backUp(dataDir, to, { isElsewhere: true, faults });
  const acl = "its ACL was u:7:rw-,g::--- but is empty: use chmod and setfacl";
  assertEquals(first.problems, [
    `${BUCKET}/dir/named: its mode was 660 but is 600, and ${acl}`,
    `${BUCKET}/dir/: its mode was 760 but is 700, and ${acl}`,
  ]);
  const second = await backUp(dataDir, `${to}2`, { isElsewhere: true, faults, previous: to });
  assertEquals(second.problems, first.problems);
});

test("a touched file keeps its record and its mode", async ({ store, dataDir, to }) => {
  await put(store, "a", "text", { meta: { ...PLAIN_META, tags: { kept: "yes" } } });
  await settled(dataDir);
  Deno.utimeSync(`${dataDir}/${BUCKET}/a`, 1e9, 1e9);
  Deno.chmodSync(`${dataDir}/${BUCKET}/a`, 0o600);
  await backUp(dataDir, to, { isElsewhere: true });
  assertEquals(Deno.statSync(`${to}/${BUCKET}/a`).mode & 0o777, 0o600);
  await using copy = await open(to);
  assertEquals((await copy.index.find(at("a"))).info.meta.tags, { kept: "yes" });
});

test("a backup fails if a bucket's disk disappears while it is copied", async ({ store, dataDir, to }) => {
  await put(store, "a", pattern(LARGE));
  await settled(dataDir);
  const statExpected = (path: string) => {
    if (path === `${dataDir}/${BUCKET}/a`) Deno.renameSync(`${dataDir}/${BUCKET}`, `${to}.away`);
    return diskFiles.statExpected(path);
  };
  await assertRejects(
    () => backUp(dataDir, to, { faults: { statExpected } }),
    Error,
    "disappeared",
  );
});
