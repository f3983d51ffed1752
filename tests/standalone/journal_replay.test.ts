/** Tests that the journal loses neither an acknowledged write nor the owner's later work. */

import { existsSync, readdirSync } from "node:fs";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { openDatabase } from "../../src/base/disk/database.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { Materializer } from "../../src/standalone/journal/materializer.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { openStoreSnapshot } from "../../src/standalone/store_snapshot.ts";
import { at, BUCKET, put, readText } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";
import { findText } from "../support/disks/read_file.ts";

const LONG_AGO = new Date("2020-01-01");

function makeFolder(root: string) {
  const dataDir = `${root}/data`;
  const path = `${root}/photos`;
  for (const folder of [dataDir, path]) Deno.mkdirSync(folder);
  const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
  return { path, options: { dataDir, folders, durability: "strict" } as const };
}

function writeDated(path: string, text: string, time: Date): void {
  Deno.writeTextFileSync(path, text);
  Deno.utimeSync(path, time, time);
}

/** Waits until a changed file gets a change time that is later than this call plus `marginMs`. */
async function untilNextCtime(root: string, marginMs = 0): Promise<void> {
  const calledMs = Date.now() + marginMs;
  await until(() => {
    Deno.writeTextFileSync(`${root}/clock`, "tick");
    return Number(Deno.statSync(`${root}/clock`).ctime) > calledMs;
  }, "the next change time");
}

Deno.test("a replay keeps the files that the owner has written", async () => {
  await using temp = await TempDir.make();
  const { path, options } = makeFolder(temp.path);
  const owned = ["edited", "deleted", "moved in", "moved over", "same time"];
  {
    // The entries stay in the journal, because their directory cannot be synced.
    const sync = (at: string) =>
      at === path ? Promise.reject(new Error("EIO")) : diskFiles.sync(at);
    await using store = await openFileStore({ ...options, files: { ...diskFiles, sync } });
    await assertRejects(() => put(store, "first", "uploaded"));
    await Promise.allSettled([...owned, "removed"].map((key) => put(store, key, "uploaded")));
    await Promise.allSettled(["deleted", "moved in"].map((key) => store.delete(at(key))));
  }
  await untilNextCtime(temp.path);
  Deno.removeSync(`${path}/removed`);
  for (const key of ["edited", "deleted"]) Deno.writeTextFileSync(`${path}/${key}`, "by owner");
  for (const key of ["moved in", "moved over"]) writeDated(`${path}/${key}`, "by owner", LONG_AGO);
  writeDated(`${path}/same time`, "by owner", Deno.statSync(`${path}/same time`).mtime ?? LONG_AGO);
  await (await openFileStore(options))[Symbol.asyncDispose]();
  for (const key of owned) assertEquals(Deno.readTextFileSync(`${path}/${key}`), "by owner", key);
  assert(!existsSync(`${path}/removed`));
});

for (const retry of ["in the same process", "after a restart"]) {
  Deno.test(`a change that is retried ${retry} replaces only the file that it found`, async () => {
    await using temp = await TempDir.make();
    const { path, options } = makeFolder(temp.path);
    const owned = ["small", "large", "deleted"];
    for (const key of [...owned, "untouched"]) writeDated(`${path}/${key}`, "old", LONG_AGO);
    let isBroken = false;
    const rename = (from: string, to: string) => {
      if (isBroken && [from, to].some((at) => at.startsWith(path))) throw new Error("EIO");
      diskFiles.rename(from, to);
    };
    {
      await using store = await openFileStore({ ...options, files: { ...diskFiles, rename } });
      isBroken = true;
      await Promise.all([
        put(store, "large", "x".repeat(100_000)),
        ...["small", "untouched"].map((key) => put(store, key, "uploaded")),
        store.delete(at("deleted")),
      ].map((request) => assertRejects(() => request, Error, "could not be changed")));
      if (retry === "after a restart") await untilNextCtime(temp.path);
      for (const key of owned) writeDated(`${path}/${key}`, "by owner", LONG_AGO);
      if (retry === "in the same process") {
        isBroken = false;
        await until(() => findText(`${path}/untouched`) === "uploaded", "the retry");
      }
    }
    await (await openFileStore(options))[Symbol.asyncDispose]();
    for (const key of owned) assertEquals(Deno.readTextFileSync(`${path}/${key}`), "by owner", key);
    assertEquals(Deno.readTextFileSync(`${path}/untouched`), "uploaded");
  });
}

Deno.test("a served folder has a synced file and nothing to replay at the response", async () => {
  await using temp = await TempDir.make();
  const { path, options } = makeFolder(temp.path);
  const synced = new Set<unknown>();
  const sync = (at: string) =>
    diskFiles.sync(at).then(() => void synced.add(diskFiles.stat(at)?.ino));
  const rename = (from: string, to: string) => {
    if (to.includes("/key")) assert(synced.has(diskFiles.stat(from).ino), "it could be torn");
    diskFiles.rename(from, to);
  };
  await using store = await openFileStore({ ...options, files: { ...diskFiles, sync, rename } });
  using stack = new DisposableStack();
  const catalog = stack.adopt(
    openDatabase(`${options.dataDir}/.index/catalog.db`),
    (database) => database.close(),
  );
  const entries = catalog.prepare("SELECT 1 FROM journal WHERE key = ?");
  await Promise.all(Array.from({ length: 100 }, async (_, index) => {
    const key = `key${index}`;
    await put(store, key, key);
    assertEquals([Deno.readTextFileSync(`${path}/${key}`), entries.all(key)], [key, []]);
    await store.delete(at(key));
    assertEquals([existsSync(`${path}/${key}`), entries.all(key)], [false, []]);
  }));
  await Promise.all(["one", "two", "three"].map((text) => put(store, "key", text)));
  assertEquals([Deno.readTextFileSync(`${path}/key`), entries.all("key")], ["three", []]);
});

/** Replays the journal. Returns the saved contents, and checks that the log names each file. */
async function replay(options: Parameters<typeof openFileStore>[0], log = ""): Promise<string[]> {
  await (await openFileStore({ ...options, onFault: (what) => log += what }))
    [Symbol.asyncDispose]();
  const root = `${options.dataDir}/.replaced`;
  const names = existsSync(root) ? readdirSync(`${root}/journal`) : [];
  return names.filter((name) => !name.endsWith(".json")).map((name) => {
    assert(log.includes(name), log);
    return Deno.readTextFileSync(`${root}/journal/${name}`);
  }).sort();
}

/** Returns a disk on which the entries for the folder at `path` can be held in the journal. */
function makeStallingDisk(path: string) {
  const fails = { sync: false, rename: false };
  const sync = (at: string) =>
    fails.sync && at === path ? Promise.reject(new Error("EIO")) : diskFiles.sync(at);
  const rename = (from: string, to: string) => {
    if (fails.rename && [from, to].some((at) => at.startsWith(path))) throw new Error("EIO");
    diskFiles.rename(from, to);
  };
  return { fails, files: { ...diskFiles, sync, rename } };
}

Deno.test("an edit with the size and time of an interrupted upload wins, and is reported", async () => {
  await using temp = await TempDir.make();
  const { path, options } = makeFolder(temp.path);
  const { fails, files } = makeStallingDisk(path);
  {
    await using store = await openFileStore({ ...options, files });
    await put(store, "key", "old");
    fails.rename = true;
    await assertRejects(() => put(store, "key", "uploaded"));
  }
  const catalog = openDatabase(`${options.dataDir}/.index/catalog.db`);
  const { mtime } = catalog.prepare("SELECT mtime FROM journal").get();
  catalog.close();
  writeDated(`${path}/key`, "by owner", new Date(mtime));
  assertEquals(await replay(options), ["uploaded"]);
  await using store = await openFileStore(options);
  assertEquals(await readText(store, "key"), "by owner");
  const kinds = async () => (await store.index.listProblems()).map(({ kind }) => kind);
  assertEquals(await kinds(), ["write-conflict"]);
  Deno.removeSync(`${options.dataDir}/.replaced/journal`, { recursive: true });
  assertEquals(await kinds(), []);
});

for (const kind of ["an ordinary bucket", "a journal of 0.4.0"]) {
  const prepare = async (root: string) => {
    const { options } = makeFolder(root);
    options.folders.clear();
    const path = `${options.dataDir}/${BUCKET}`;
    Deno.mkdirSync(path, { recursive: true });
    const { fails, files } = makeStallingDisk(path);
    const store = await openFileStore({ ...options, files });
    const crash = async () => {
      await store[Symbol.asyncDispose]();
      if (kind !== "a journal of 0.4.0") return;
      const catalog = openDatabase(`${options.dataDir}/.index/catalog.db`);
      catalog.exec("UPDATE journal SET mtime = 0 WHERE action = 'remove'");
      catalog.close();
    };
    const read = (key: string) =>
      existsSync(`${path}/${key}`) ? Deno.readTextFileSync(`${path}/${key}`) : undefined;
    return { path, options, store, fails, crash, read };
  };

  Deno.test(`a replay keeps both the upload and the owner's edit in ${kind}`, async () => {
    await using temp = await TempDir.make();
    const { path, options, store, fails, crash, read } = await prepare(temp.path);
    const keys = ["edited", "truncated", "same time", "deleted", "touched"];
    await put(store, "touched", "old");
    fails.sync = true;
    for (const key of keys.slice(0, -1)) await put(store, key, `upload ${key}`);
    await store.delete(at("deleted"));
    fails.rename = true;
    await put(store, "touched", "upload touched");
    await crash();
    await untilNextCtime(temp.path, 250);
    const now = new Date(Math.floor(Date.now() / 2) * 2 - 1); // Never a whole second.
    for (const key of ["edited", "deleted"]) writeDated(`${path}/${key}`, `owner ${key}`, now);
    Deno.truncateSync(`${path}/truncated`, 2);
    writeDated(
      `${path}/same time`,
      "UPLOAD same time",
      Deno.statSync(`${path}/same time`).mtime ?? LONG_AGO,
    );
    Deno.utimeSync(`${path}/touched`, now, now);
    {
      await using snapshot = await openStoreSnapshot(options);
      await until(async () => {
        const found = await snapshot.store.index.find(at("edited"));
        return found?.kind === "object" && found.info.size === "owner edited".length;
      }, "the edit in a read-only snapshot");
    }
    const saved = await replay(options);
    assertEquals([...saved, ...keys.flatMap((key) => read(key) ?? [])].sort(), [
      ...["UPLOAD same time", "old", "owner deleted", "owner edited", "up"],
      ...["upload edited", "upload same time", "upload touched", "upload truncated"],
    ]);
    assertEquals(read("edited"), "owner edited");
  });

  if (kind !== "a journal of 0.4.0") {
    Deno.test(`a deferred change keeps the owner's edit in ${kind}`, async () => {
      await using temp = await TempDir.make();
      const { path, options, store, crash, read } = await prepare(temp.path);
      const keys = ["created", "edited", "deleted", "moved over", "untouched"];
      for (const key of keys.slice(1)) await put(store, key, "old");
      const { schedule } = Materializer.prototype;
      using stack = new DisposableStack();
      stack.defer(() => Materializer.prototype.schedule = schedule);
      const deferred: (() => void)[] = [];
      Materializer.prototype.schedule = function (entry) {
        deferred.push(() => this.materializeNow(entry));
      };
      for (const key of keys) {
        await (key === "deleted" ? store.delete(at(key)) : put(store, key, `upload ${key}`));
      }
      stack.dispose();
      await untilNextCtime(temp.path, 5);
      const now = new Date(Math.floor(Date.now() / 2) * 2 - 1); // Never a whole second.
      for (const key of keys.slice(0, 3)) writeDated(`${path}/${key}`, `owner ${key}`, now);
      writeDated(`${path}/moved over`, "owner moved over", LONG_AGO);
      for (const materialize of deferred) materialize();
      for (const key of keys.slice(0, 3)) {
        const found = await store.index.find(at(key));
        assertEquals(found?.kind === "object" && found.info.size, `owner ${key}`.length, key);
      }
      await crash();
      const folder = `${options.dataDir}/.replaced/journal`;
      const saved = readdirSync(folder).filter((name) => !name.endsWith(".json"))
        .map((name) => Deno.readTextFileSync(`${folder}/${name}`));
      assertEquals([...saved, ...keys.map(read)].sort(), [
        ...["owner created", "owner deleted", "owner edited", "owner moved over"],
        ...["upload created", "upload edited", "upload moved over", "upload untouched"],
      ]);
    });
  }

  Deno.test(`a replay saves nothing after an ordinary crash in ${kind}`, async () => {
    await using temp = await TempDir.make();
    const { options, store, fails, crash, read } = await prepare(temp.path);
    const keys = ["written", "replaced", "deleted"];
    for (const key of keys) await put(store, key, "one");
    fails.sync = fails.rename = true;
    await Promise.all([put(store, "replaced", "two"), store.delete(at("deleted"))]);
    await crash();
    assertEquals(await replay(options), []);
    assertEquals(keys.map(read), ["one", "two", undefined]);
  });
}

for (const time of ["late", "in a replay"]) {
  Deno.test(`a permanent deletion that is applied ${time} keeps no bytes`, async () => {
    await using temp = await TempDir.make();
    const { options } = makeFolder(temp.path);
    options.folders.clear();
    const path = `${options.dataDir}/${BUCKET}`;
    Deno.mkdirSync(path);
    const { fails, files } = makeStallingDisk(path);
    let log = "";
    {
      await using store = await openFileStore({ ...options, files, onFault: (it) => log += it });
      await store.updateBucket(BUCKET, { versioning: "Enabled" });
      const secrets = [];
      for (const key of ["replaced", "edited"]) {
        secrets.push({ ...at(key), versionId: (await put(store, key, "secret")).versionId });
      }
      const { schedule } = Materializer.prototype;
      using stack = new DisposableStack();
      stack.defer(() => Materializer.prototype.schedule = schedule);
      const deferred: (() => void)[] = [];
      Materializer.prototype.schedule = function (entry) {
        if (entry.action === "dropVersion") schedule.call(this, entry);
        else deferred.push(() => this.materializeNow(entry));
      };
      for (const { key } of secrets) await put(store, key, "public");
      // The removal of a version's file changes the inode that the key's outdated file shares.
      await untilNextCtime(temp.path, 250);
      for (const version of secrets) await store.delete(version);
      stack.dispose();
      writeDated(`${path}/edited`, "by owner", LONG_AGO);
      fails.sync = fails.rename = time === "in a replay";
      if (time === "late") deferred.forEach((materialize) => materialize());
    }
    assertEquals(await replay(options, log), ["by owner"]);
    assertEquals(Deno.readTextFileSync(`${path}/replaced`), "public");
  });
}
