/** Tests that a single server's files survive a power failure from the moment that they must. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { JournalEntries } from "../../../src/standalone/journal/journal_entries.ts";
import { until } from "../../support/until.ts";
import { TempFiles } from "../../../src/standalone/files/temp_files.ts";
import { existsSync } from "node:fs";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { ReplacedObjects } from "../../../src/copies/import/replaced_objects.ts";
import { MirrorPast } from "../../../src/copies/replication/mirror/mirror_past.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { Changes } from "../../../src/standalone/workers/shared_store.ts";
import { storeWriter } from "../../../src/standalone/workers/store_writer.ts";
import { openWorkerStore } from "../../../src/standalone/workers/worker_store.ts";
import {
  at,
  bodyOf,
  BUCKET,
  createBucket,
  createUpload,
  md5Of,
  MiB,
  put,
  putPart,
} from "../../contract/object_store/support.ts";
import { DurableView } from "../../support/disks/durable_view.ts";

const LARGE = "x".repeat(100_000);

/** Opens a store with one bucket, in a state that is durable. */
async function openStore(options = {}) {
  const stack = new AsyncDisposableStack();
  const disk = stack.use(await DurableView.make());
  const dataDir = disk.path;
  const store = stack.use(await openFileStore({ dataDir, durability: "strict", ...options }));
  await createBucket(store, BUCKET);
  const settle = () => store.index.tree.flush().then(() => disk.syncAll());
  await settle();
  return Object.assign(stack, { disk, dataDir, store, settle, folder: `${dataDir}/${BUCKET}` });
}

Deno.test("a new catalog and each commit are durable", async () => {
  await using disk = await DurableView.make();
  await using store = await openFileStore({ dataDir: disk.path, durability: "strict" });
  await createBucket(store, BUCKET);
  await store.index.tree.flush();
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  disk.assertDurable(`${disk.path}/.index/catalog.db-wal`);
});

Deno.test("a part is durable when it is acknowledged", async () => {
  await using world = await openStore();
  const { disk, dataDir, store } = world;
  const upload = await createUpload(store, "a");
  for (const [index, content] of ["small", LARGE].entries()) {
    await putPart(store, upload, index + 1, content);
    assert(diskFiles.readDirectorySync(`${dataDir}/.tmp`).length > 0);
    disk.assertDurable(`${dataDir}/.tmp`);
  }
});

Deno.test("a part that a worker receives is durable too", async () => {
  const changes = new Changes();
  await using world = await openStore({ changes });
  const { disk, dataDir, store } = world;
  const { diskNames, integrity: { damaged: { memory: damaged } } } = store.index;
  const shared = { dataDir, diskNames, damaged, separateBuckets: [], isStrict: true };
  await using worker = openWorkerStore(changes.share(shared), storeWriter(store, store.blobs));
  await putPart(worker, await createUpload(store, "a"), 1, LARGE);
  disk.assertDurable(`${dataDir}/.tmp`);
});

Deno.test("a long body is synced while it arrives", async () => {
  await using world = await openStore();
  await put(world.store, "a", Array(12).fill(new Uint8Array(MiB)));
  assertEquals(world.disk.synced.filter((path) => path.includes("/.tmp/")).length, 2);
});

Deno.test("a temporary file is durable before it becomes an object", async () => {
  const rename = (from: string, to: string) => {
    if (to === `${world.folder}/b`) hadNames.push(world.disk.hasDurableName(from));
    diskFiles.rename(from, to);
  };
  const hadNames: boolean[] = [];
  await using world = await openStore({ files: { ...diskFiles, rename, link: () => false } });
  const { disk, store } = world;
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  await put(store, "b", LARGE);
  const upload = await createUpload(store, "b");
  const parts = [await putPart(store, upload, 1, `${LARGE}a`)];
  const { versionId } = await store.completeUpload({ ...upload, parts });
  await store.delete({ ...at("b"), versionId });
  await store.index.tree.flush();
  assertEquals(hadNames, [true, true, true]);
  assertEquals(disk.torn.filter((path) => path.startsWith(world.folder)), []);
  disk.assertDurable(world.folder);
});

Deno.test("a small object is durable when its journal entry is dropped", async () => {
  await using world = await openStore();
  await put(world.store, "x/y/a", "small");
  await world.store.index.tree.flush();
  assertEquals(world.store.index.journalLoad.entries, 0);
  world.disk.assertDurable(world.folder);
});

Deno.test("a noncurrent version is durable when its successor is acknowledged", async () => {
  await using world = await openStore({ files: { ...diskFiles, link: () => false } });
  await world.store.updateBucket(BUCKET, { versioning: "Enabled" });
  for (const content of ["first", "second"]) await put(world.store, "a", content);
  world.disk.assertDurable(`${world.dataDir}/.versions`);
  assertEquals(world.disk.torn.filter((path) => path.includes("/.versions/")), []);
});

const LEFTOVERS = {
  "file": (source, path) => Deno.linkSync(source, path),
  "copy": (source, path) => Deno.copyFileSync(source, path),
  "folder": () => {},
};

for (const [name, leave] of Object.entries(LEFTOVERS)) {
  Deno.test(`a version is durable although a crash left its ${name} behind`, async () => {
    await using world = await openStore();
    const { disk, dataDir, store, folder } = world;
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    const { versionId } = await put(store, "x/a", "first");
    await world.settle();
    const place = `${dataDir}/.versions/${BUCKET}/x/%~=a`;
    Deno.mkdirSync(place, { recursive: true });
    leave(`${folder}/x/a`, `${place}/${versionId}`);
    await put(store, "x/a", "second");
    disk.assertDurable(`${place}/${versionId}`);
  });
}

Deno.test("a file that the journal cannot sync does not become a noncurrent version", async () => {
  let isFailing = true;
  const sync = (path: string) =>
    isFailing && path.endsWith(`/${BUCKET}/a`)
      ? Promise.reject(new Error("EIO"))
      : diskFiles.sync(path);
  await using world = await openStore({ files: { ...diskFiles, sync } });
  await world.store.updateBucket(BUCKET, { versioning: "Enabled" });
  await put(world.store, "a", "first");
  await assertRejects(() => put(world.store, "a", "second").finally(() => isFailing = false));
});

Deno.test("a file that is copied across file systems is durable before its rename", async () => {
  const rename = (from: string, to: string) => {
    if (from.includes("/.tmp/") && to.endsWith("/a")) {
      throw Object.assign(new Error("EXDEV"), { code: "EXDEV" });
    }
    diskFiles.rename(from, to);
  };
  await using world = await openStore({ files: { ...diskFiles, rename } });
  await put(world.store, "a", LARGE);
  await world.store.index.tree.flush();
  assertEquals(world.disk.torn, []);
  world.disk.assertDurable(`${world.folder}/a`);
});

Deno.test("a rename and the deletion of a folder are durable", async () => {
  await using world = await openStore();
  const { disk, store, folder } = world;
  for (const key of ["old/a", "old/b"]) await put(store, key, "text");
  Deno.mkdirSync(`${folder}/empty`);
  await world.settle();
  await store.rename({ bucket: BUCKET, from: "old/a", to: "new/a", admit() {} });
  disk.assertDurable(folder);
  await store.index.tree.removeFolder(BUCKET, "empty/");
  assert(!existsSync(`${folder}/empty`));
  disk.assertDurable(folder);
});

Deno.test("the folders and links that a move makes are durable", async () => {
  await using world = await openStore();
  const { disk, store, folder } = world;
  await put(store, "old/a", "text");
  await world.settle();
  Deno.symlinkSync("a", `${folder}/old/link`);
  await store.index.tree.copyFolders(at("old/"), at("new/"));
  assert(disk.hasDurableName(`${folder}/new`));
  const links = await store.index.tree.trackLinks(BUCKET, ["old/"]);
  await store.rename({ bucket: BUCKET, from: "old/a", to: "new/a", admit() {} });
  await links.follow("old/a", "new/a");
  assertEquals(Deno.readLinkSync(`${folder}/old/link`), "../new/a");
  assert(disk.hasDurableName(`${folder}/old/link`));
});

Deno.test("the removal of a deep key is durable before its folders are pruned", async () => {
  const key = `${"d/".repeat(40)}a`;
  const wasDurable: boolean[] = [];
  const removeDirectory = (path: string) => {
    if (`${path}/a`.endsWith(key)) wasDurable.push(world.disk.hasDurableName(`${path}/a`));
    return diskFiles.removeDirectory(path);
  };
  // With strict durability, the journal's own fsync could happen to come first.
  const files = { ...diskFiles, removeDirectory };
  await using world = await openStore({ files, durability: "relaxed" });
  await put(world.store, key, "text");
  await world.settle();
  await world.store.delete(at(key));
  await world.store.index.tree.flush();
  assertEquals(wasDurable, [true]);
});

Deno.test("a link to a file that was added by hand is durable", async () => {
  await using world = await openStore();
  Deno.writeTextFileSync(`${world.folder}/a`, "text");
  const { temp } = await world.store.index.tree.link(at("a"), md5Of("text"));
  world.disk.assertDurable(`${world.dataDir}/.tmp/${temp}`);
});

Deno.test("a link in a mirror's past is durable", async () => {
  await using world = await openStore();
  const { disk, dataDir, store, folder } = world;
  Deno.writeTextFileSync(`${folder}/a`, LARGE);
  const past = new MirrorPast({ store, files: diskFiles }, dataDir, await store.findBucket(BUCKET));
  await (await past.findKey("a")).current.save();
  assertEquals(Deno.statSync(`${folder}/a`).nlink, 2);
  disk.assertDurable(`${dataDir}/.past`);
});

Deno.test("a small object in a mirror's past is durable, whether or not it had settled", async () => {
  await using world = await openStore();
  const { disk, dataDir, store } = world;
  const past = new MirrorPast({ store, files: diskFiles }, dataDir, await store.findBucket(BUCKET));
  await put(store, "settled", "first");
  await world.settle();
  await put(store, "recent", "second");
  for (const key of ["recent", "settled"]) {
    await (await past.findKey(key)).current.save();
    disk.assertDurable(`${dataDir}/.past`);
  }
});

Deno.test("each step of a refill is durable", async () => {
  await using world = await openStore();
  const { disk, store, folder } = world;
  const info = await put(store, "x/a", "text");
  await world.settle();
  Deno.removeSync(folder, { recursive: true });
  disk.syncAll();
  await store.recovery.beginRefill(BUCKET);
  disk.assertDurable(folder);
  await store.recovery.findWriter(at("x/a"), info)(bodyOf("text"));
  disk.assertDurable(`${folder}/x/a`);
  await store.recovery.endRefill(BUCKET);
  disk.assertDurable(folder);
});

Deno.test("content that a repair or a restore sets aside is durable", async () => {
  await using world = await openStore();
  const { disk, dataDir, store, folder } = world;
  Deno.writeTextFileSync(`${folder}/a`, "text");
  const blobs = [{ kind: "file", path: `${folder}/a` }, { kind: "bytes", bytes: Uint8Array.of(1) }];
  for (const blob of blobs) {
    const aside = `${dataDir}/.damaged/${blob.kind}`;
    Deno.mkdirSync(aside, { recursive: true });
    await store.index.integrity.keepAside({ blob }, () => `${aside}/a`);
    disk.assertDurable(`${aside}/a`);
  }
  await new ReplacedObjects(store, dataDir).preserve(at("a"));
  disk.assertDurable(`${dataDir}/.replaced`);
});

Deno.test("the file of a superseded write stays until its successor is durable", async () => {
  await using world = await openStore();
  const countSyncs = () => world.disk.synced.filter((path) => path.endsWith("-wal")).length;
  const syncsAtCommit = new Map<string, number>();
  const wereSynced = new Set<boolean>();
  const { add } = JournalEntries.prototype;
  const { discardInBackground } = TempFiles.prototype;
  world.defer(() => {
    JournalEntries.prototype.add = add;
    TempFiles.prototype.discardInBackground = discardInBackground;
  });
  JournalEntries.prototype.add = function (entry) {
    add.call(this, entry);
    for (const name of entry.obsoleteTemps) syncsAtCommit.getOrInsert(name, countSyncs());
  };
  TempFiles.prototype.discardInBackground = function (names) {
    for (const name of names) {
      if (syncsAtCommit.has(name)) wereSynced.add(countSyncs() > syncsAtCommit.get(name));
    }
    discardInBackground.call(this, names);
  };
  await until(async () => {
    await Promise.all([1, 2, 3, 4].map(() => put(world.store, "a", LARGE)));
    return wereSynced.size > 0;
  }, "a superseded write");
  assertEquals([...wereSynced], [true]);
});

Deno.test("versions that are kept together are each durable, and share their parent's syncs", async () => {
  await using world = await openStore();
  const { disk, dataDir, store } = world;
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  const keys = Array.from({ length: 24 }, (_, n) => `new/folder/${n}`);
  const stored = await Promise.all(keys.map((key) => put(store, key, key)));
  await world.settle();
  const parent = `${dataDir}/.versions/${BUCKET}/new/folder`;
  await Promise.all(stored.map(async ({ key, versionId }, n) => {
    await (n % 2 === 0 ? store.delete(at(key)) : put(store, key, "next"));
    disk.assertDurable(`${parent}/%~=${n}/${versionId}`);
  }));
  assert(disk.synced.filter((path) => path === parent).length < keys.length);
});
