/** Tests that the journal loses neither an acknowledged write nor the owner's later work. */

import { existsSync, readdirSync } from "node:fs";
import { assert, assertEquals } from "@std/assert";
import { openDatabase } from "../../src/base/disk/database.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { Journal } from "../../src/standalone/journal/journal.ts";
import { Materializer } from "../../src/standalone/journal/materializer.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { openStoreSnapshot } from "../../src/standalone/store_snapshot.ts";
import { at, BUCKET, put } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const LONG_AGO = new Date("2020-01-01");

function makeFolder(root: string) {
  const [dataDir, path] = [`${root}/data`, `${root}/photos`];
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

Deno.test("a replay repairs a torn file, and keeps the files that the owner has written", async () => {
  await using temp = await TempDir.make();
  const { path, options } = makeFolder(temp.path);
  const owned = ["edited", "deleted", "moved in", "moved over", "same time"];
  {
    // The entries stay in the journal, because their directory cannot be synced.
    const sync = (at: string) =>
      at === path ? Promise.reject(new Error("EIO")) : diskFiles.sync(at);
    await using store = await openFileStore({ ...options, files: { ...diskFiles, sync } });
    for (const key of [...owned, "torn"]) await put(store, key, "uploaded");
    for (const key of ["deleted", "moved in"]) await store.delete(at(key));
  }
  await untilNextCtime(temp.path);
  Deno.writeTextFileSync(`${path}/torn`, "up\0");
  for (const key of ["edited", "deleted"]) Deno.writeTextFileSync(`${path}/${key}`, "by owner");
  for (const key of ["moved in", "moved over"]) writeDated(`${path}/${key}`, "by owner", LONG_AGO);
  writeDated(`${path}/same time`, "by owner", Deno.statSync(`${path}/same time`).mtime ?? LONG_AGO);
  await (await openFileStore(options))[Symbol.asyncDispose]();
  for (const key of owned) assertEquals(Deno.readTextFileSync(`${path}/${key}`), "by owner", key);
  assertEquals(Deno.readTextFileSync(`${path}/torn`), "uploaded");
});

for (const retry of ["in the same process", "after a restart"]) {
  Deno.test(`a change that is retried ${retry} replaces only the file that it found`, async () => {
    await using temp = await TempDir.make();
    const { path, options } = makeFolder(temp.path);
    const owned = ["small", "large", "deleted"];
    for (const key of [...owned, "chmod"]) writeDated(`${path}/${key}`, "old", LONG_AGO);
    let isBroken = false;
    const rename = (from: string, to: string) => {
      if (isBroken && to.startsWith(path)) throw new Error("EIO");
      diskFiles.rename(from, to);
    };
    {
      await using store = await openFileStore({ ...options, files: { ...diskFiles, rename } });
      isBroken = true;
      await put(store, "large", "x".repeat(100_000));
      await Promise.all([
        ...["small", "chmod"].map((key) => put(store, key, "uploaded")),
        store.delete(at("deleted")),
      ]);
      if (retry === "after a restart") await untilNextCtime(temp.path);
      for (const key of owned) writeDated(`${path}/${key}`, "by owner", LONG_AGO);
      Deno.chmodSync(`${path}/chmod`, 0o600);
      if (retry === "in the same process") {
        isBroken = false;
        await until(() => Deno.readTextFileSync(`${path}/chmod`) === "uploaded", "the retry");
      }
    }
    await (await openFileStore(options))[Symbol.asyncDispose]();
    for (const key of owned) assertEquals(Deno.readTextFileSync(`${path}/${key}`), "by owner", key);
    assertEquals(Deno.readTextFileSync(`${path}/chmod`), "uploaded");
  });
}

Deno.test("steady uploads do not keep an entry of a served folder in the journal", async () => {
  await using temp = await TempDir.make();
  const { options } = makeFolder(temp.path);
  await using store = await openFileStore(options);
  await put(store, "first", "uploaded");
  using stack = new DisposableStack();
  const catalog = stack.adopt(
    openDatabase(`${options.dataDir}/.index/catalog.db`),
    (database) => database.close(),
  );
  await until(async () => {
    await put(store, "busy", "uploaded");
    return catalog.prepare("SELECT 1 FROM journal WHERE key = 'first'").all().length === 0;
  }, "the settled entry");
});

/** Replays the journal. Returns the saved contents, and checks that the log names each file. */
async function replay(options: Parameters<typeof openFileStore>[0]): Promise<string[]> {
  let log = "";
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

Deno.test("a replay does not take the file of the previous entry for the owner's", async () => {
  await using temp = await TempDir.make();
  const { path, options } = makeFolder(temp.path);
  const bodies = { small: "second", large: "x".repeat(100_000) };
  const keys = ["small", "large", "deleted"];
  {
    await using store = await openFileStore(options);
    const [{ plan }, { schedule }] = [Journal.prototype, Materializer.prototype];
    using stack = new DisposableStack();
    stack.defer(() => Journal.prototype.plan = plan);
    stack.defer(() => Materializer.prototype.schedule = schedule);
    // Every entry is deferred, and is materialized only inside the transaction of its successor.
    Materializer.prototype.schedule = () => {};
    await Promise.all(keys.map((key) => put(store, key, "first")));
    Journal.prototype.plan = function (change, planned) {
      const entry = plan.call(this, change, planned);
      this.materializeKey(planned.bucket, planned.key);
      return entry;
    };
    await Promise.all([
      ...Object.entries(bodies).map(([key, body]) => put(store, key, body)),
      store.delete(at("deleted")),
    ]);
  }
  // This has the effect of a transaction that stayed open until the next second.
  await untilNextCtime(temp.path);
  for (const key of keys) Deno.chmodSync(`${path}/${key}`, 0o600);
  await replay(options);
  for (const [key, body] of Object.entries(bodies)) {
    assertEquals(Deno.readTextFileSync(`${path}/${key}`), body);
  }
  assert(!existsSync(`${path}/deleted`));
});

for (const kind of ["a served folder", "an ordinary bucket", "a journal of 0.4.0"]) {
  const prepare = async (root: string) => {
    const folder = makeFolder(root);
    const { options } = folder;
    const isServed = kind === "a served folder";
    if (!isServed) options.folders.clear();
    const path = isServed ? folder.path : `${options.dataDir}/${BUCKET}`;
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
    if (kind === "a served folder") assertEquals(read("touched"), "upload touched");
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
