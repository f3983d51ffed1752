/** Tests what happens to a served folder while a batch of changes is under way, and its cost. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { existsSync, readdirSync } from "node:fs";
import { dirname } from "node:path";
import { BATCH_SLICE_MS } from "../../src/base/async/batch_slices.ts";
import { systemClock, systemRandom } from "../../src/base/async/clock.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { MirrorPast } from "../../src/copies/replication/mirror/mirror_past.ts";
import { openCopyReader } from "../../src/copies/replication/past/copy_reader.ts";
import { keepPast } from "../../src/copies/replication/past/past_keeper.ts";
import { Restore, visitKeys } from "../../src/copies/restore/restore.ts";
import { StoreWriter } from "../../src/copies/restore/writers/store_writer.ts";
import { destinationOf } from "../../src/server/recovery/destination.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { openFileTree } from "../../src/standalone/files/file_tree.ts";
import { applySentEntry } from "../../src/standalone/journal/apply_entry.ts";
import {
  at,
  bodyOf,
  BUCKET,
  createBucket,
  put,
  readText,
} from "../contract/object_store/support.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const KEYS = Array.from({ length: 64 }, (_, n) => `album/${100 + n}`);
const MIDDLE = KEYS[KEYS.length / 2];

/** Opens a store that counts its file operations, and calls `before` ahead of each. */
async function openWorld(isServed = true) {
  const stack = new AsyncDisposableStack();
  const root = stack.use(await TempDir.make()).path;
  const dataDir = `${root}/data`;
  const folder = isServed ? `${root}/photos` : `${dataDir}/${BUCKET}`;
  for (const path of isServed ? [dataDir, folder] : [dataDir]) Deno.mkdirSync(path);
  const world = { root, dataDir, folder, calls: [], before: (_name, ..._values) => {} };
  const observed = (name, call) => (...values) => {
    world.calls.push(name);
    world.before(name, ...values);
    const result = call(...values);
    if (name === "create") result.sync = observed("sync", result.sync.bind(result));
    return result;
  };
  const files = Object.fromEntries(
    Object.entries(diskFiles).map(([name, it]) => [name, it && observed(name, it)]),
  );
  const folders = new Map(isServed ? [[BUCKET, { path: folder, isReadOnly: false }]] : []);
  const store = stack.use(await openFileStore({ dataDir, folders, files, durability: "strict" }));
  if (!isServed) await createBucket(store, BUCKET);
  const infos = await Promise.all(KEYS.map((key) => put(store, key, "old")));
  await store.index.tree.flush();
  return Object.assign(world, {
    files,
    store,
    infos,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  });
}

/** Runs `action` once, before the first file operation that `matches`. */
function interrupt(world, matches: (name, ...values) => boolean, action: () => void): void {
  world.before = (...call) => {
    if (!matches(...call)) return;
    world.before = () => {};
    action();
  };
}

/** Returns the keys whose change was acknowledged. */
async function changeAll(change: (key: string) => Promise<unknown>): Promise<string[]> {
  const outcomes = await Promise.allSettled(KEYS.map(change));
  return KEYS.filter((_, n) => outcomes[n].status === "fulfilled");
}

const CHANGES = {
  uploads: (store, key) => put(store, key, "newer"),
  deletions: (store, key) => store.delete(at(key)),
};

for (const [name, change] of Object.entries(CHANGES)) {
  Deno.test(`${name} that are under way do not keep a folder from their name`, async () => {
    await using world = await openWorld();
    const { folder, store } = world;
    let checking;
    interrupt(world, (call, path) => call === "rename" && path === `${folder}/${MIDDLE}`, () => {
      const check = store.index.tree.requireFolderNames(at(`${MIDDLE}/child`));
      checking = check.then(() => "allowed", ({ code }) => code);
    });
    await change(store, MIDDLE);
    assertEquals(await checking, "allowed");
  });

  const contentOf = (path) => existsSync(path) ? Deno.readTextFileSync(path) : undefined;
  const wanted = name === "uploads" ? "newer" : undefined;

  Deno.test(`${name} succeed only once they are synced on the folder's own disk`, async () => {
    await using world = await openWorld();
    const { root, folder, store } = world;
    interrupt(world, (call, path) => call === "sync" && path === `${folder}/album`, () => {
      Deno.renameSync(folder, `${root}/unplugged`);
      Deno.mkdirSync(`${folder}/album`, { recursive: true });
    });
    assertEquals(await changeAll((key) => change(store, key)), []);
    assertEquals(readdirSync(folder, { recursive: true }), ["album"]);
    const retriesMs = [];
    world.before = (call, path) => {
      if (call === "sync" && path === `${folder}/album`) retriesMs.push(performance.now());
    };
    await until(() => retriesMs.length >= 2, "two retries");
    assert(retriesMs[1] - retriesMs[0] > 500, "the journal retries without a pause");
    Deno.removeSync(folder, { recursive: true });
    Deno.renameSync(`${root}/unplugged`, folder);
    await until(async () => {
      await store.index.tree.flush();
      return store.index.journalLoad.entries === 0;
    }, "an empty journal");
    assertEquals(await store.findOutage("buckets"), undefined);
    assertEquals(await changeAll((key) => change(store, key)), KEYS);
    for (const key of KEYS) assertEquals(contentOf(`${folder}/${key}`), wanted);
  });

  Deno.test(`${name} follow no link that replaces their folder`, POSIX_ONLY, async () => {
    await using world = await openWorld();
    const { root, folder, store } = world;
    const outside = KEYS.map((key) => `${root}/outside/${key}`);
    Deno.mkdirSync(dirname(outside[0]), { recursive: true });
    for (const path of outside) Deno.writeTextFileSync(path, "private");
    // The last operation of one key's change gives the folder its time back.
    let isHalfway = false;
    const endsKey = (call, path) => {
      isHalfway ||= call === "rename" && path === `${folder}/${MIDDLE}`;
      return isHalfway && call === "setMtime";
    };
    interrupt(world, endsKey, () => {
      Deno.renameSync(`${folder}/album`, `${root}/album`);
      Deno.symlinkSync(`${root}/outside/album`, `${folder}/album`);
    });
    await changeAll((key) => change(store, key));
    assert(Deno.lstatSync(`${folder}/album`).isSymlink);
    assertEquals(readdirSync(`${root}/outside/album`).length, KEYS.length);
    for (const path of outside) assertEquals(contentOf(path), "private");
  });
}

Deno.test("an upload leaves nothing in the mount point of a disk that has just left", async () => {
  await using world = await openWorld();
  const { root, folder, store } = world;
  interrupt(world, (call, path) => call === "statExpected" && path === `${folder}/%~tmp`, () => {
    Deno.renameSync(folder, `${root}/unplugged`);
    Deno.mkdirSync(folder);
  });
  assertEquals((await assertRejects(() => put(store, MIDDLE, "newer"))).code, "ServiceUnavailable");
  assertEquals(readdirSync(folder), []);
});

const RESTORES = {
  replaces: (store, info) => store.rewrite(info, undefined, bodyOf("old"), { ifMatch: info.etag }),
  removes: (store, info) => store.delete(at(info.key), { ifMatch: info.etag }, { by: "restore" }),
};

for (const [name, restore] of Object.entries(RESTORES)) {
  Deno.test(`the owner's edit wins while a batch of a restore ${name} files`, async () => {
    await using world = await openWorld();
    const { root, folder, store, infos } = world;
    let waiting = [];
    // The batch's other keys have been committed by then, and only their files remain to change.
    const isMidBatch = (call, path) => {
      if (call !== "rename" || !KEYS.some((key) => path === `${folder}/${key}`)) return false;
      waiting = KEYS.filter((key) => !store.index.tree.isSettled(at(key)))
        .filter((key) => `${folder}/${key}` !== path && untouched.has(key));
      untouched.delete(path.slice(folder.length + 1));
      return waiting.length >= 2;
    };
    const untouched = new Set(KEYS);
    interrupt(world, isMidBatch, () => {
      Deno.writeTextFileSync(`${folder}/${waiting[0]}`, "the owner's");
      Deno.linkSync(`${folder}/${waiting[1]}`, `${root}/snapshot`); // This is no edit.
    });
    const refusals = [];
    await changeAll((key) =>
      restore(store, infos[KEYS.indexOf(key)]).catch(({ code }) => refusals.push([key, code]))
    );
    assertEquals(refusals, [[waiting[0], "PreconditionFailed"]]);
    assertEquals(await readText(store, waiting[0]), "the owner's");
  });
}

/** Returns the file operations for each key, and those among them that need another thread. */
async function measure(world, work: () => Promise<unknown>) {
  world.calls.length = 0;
  await work();
  await world.store.index.tree.flush();
  const waits = world.calls.filter((it) => ["sync", "discard", "openWritable"].includes(it));
  return { calls: world.calls.length / KEYS.length, waits: waits.length / KEYS.length };
}

function assertAtMost(cost: Record<string, number>, limits: Record<string, number>): void {
  assert(Object.keys(limits).every((it) => cost[it] <= limits[it]), JSON.stringify(cost));
}

Deno.test("the lookups of a batch share one check of the marker", async () => {
  await using world = await openWorld();
  let checks = 0;
  world.before = (_call, path) => checks += Number(String(path).endsWith(`/bucket-${BUCKET}`));
  const found = await Promise.all(KEYS.map((key) => world.store.index.find(at(`${key}.absent`))));
  assertEquals(found.filter(Boolean), []);
  assertEquals(checks, 1);
});

Deno.test("no file counts as removed if its disk leaves during a batch of lookups", async () => {
  await using world = await openWorld();
  const { root, folder, store } = world;
  interrupt(world, (_call, path) => path === `${folder}/${MIDDLE}`, () => {
    Deno.renameSync(folder, `${root}/unplugged`);
    Deno.mkdirSync(folder);
  });
  const findAll = () =>
    Promise.all(
      KEYS.map((key) =>
        store.index.find(at(key)).then((it) => it?.info.etag ?? "absent", ({ code }) => code)
      ),
    );
  const refusals = (await findAll()).filter((it) => it !== world.infos[0].etag);
  assertEquals(new Set(refusals), new Set(["ServiceUnavailable"]));
  Deno.removeSync(folder);
  Deno.renameSync(`${root}/unplugged`, folder);
  const versions = await Promise.all(KEYS.map((key) => store.index.find(at(key))));
  assertEquals(versions.map((it) => it.info.modifiedMs), world.infos.map((it) => it.modifiedMs));
});

Deno.test("a late deletion follows no link that appears while it saves", POSIX_ONLY, async () => {
  await using root = await TempDir.make();
  const dataDir = `${root.path}/data`;
  const folder = `${dataDir}/${BUCKET}/album`;
  const outside = `${root.path}/outside`;
  for (const path of [folder, outside]) {
    Deno.mkdirSync(path, { recursive: true });
    Deno.writeTextFileSync(`${path}/photo`, path);
    Deno.utimeSync(`${path}/photo`, 1e9, 1e9);
  }
  const link = (from: string, to: string) => {
    const isLinked = diskFiles.link(from, to);
    Deno.renameSync(folder, `${root.path}/moved`);
    Deno.symlinkSync(outside, folder);
    return isLinked;
  };
  const files = { ...diskFiles, link };
  const tree = openFileTree({ dataDir, files, clock: systemClock, random: systemRandom });
  const entry = { ...at("album/photo"), action: "remove", acknowledgedMs: Date.now() - 5_000 };
  applySentEntry(tree, { entry }, { read: { findBucket: () => ({}), findObject() {} } });
  assert(Deno.lstatSync(folder).isSymlink);
  assertEquals(Deno.readTextFileSync(`${outside}/photo`), outside);
});

Deno.test("a restore starts no key that was waiting for its slice when another failed", async () => {
  const visited = [];
  const visit = async (key) => {
    visited.push(key);
    for (const endMs = performance.now() + BATCH_SLICE_MS; performance.now() <= endMs;);
    await Promise.reject(new Error("the copy is down"));
  };
  await assertRejects(() => visitKeys(KEYS, visit), Error, "the copy is down");
  assertEquals(visited, KEYS.slice(0, 1));
});

Deno.test("a deletion and its undoing need few operations for each file", POSIX_ONLY, async () => {
  await using served = await openWorld();
  await using mirror = await openWorld(false);
  const { store, dataDir } = served;
  const past = new MirrorPast(mirror, mirror.dataDir, await mirror.store.findBucket(BUCKET));
  const atMs = Date.now();
  const keeping = { keepMs: 60_000, nowMs: atMs + 1, changesMs: [atMs + 1], usage: {} };
  const follow = async (key) => {
    await keepPast(past, { key, next: undefined, isDestructive: true }, keeping);
    await mirror.store.delete(at(key));
  };
  const deleted = await measure(served, () => changeAll((key) => store.delete(at(key))));
  assertAtMost(deleted, { calls: 28, waits: 1.25 });
  // A key waits only for the fsync of its record, and for the unlink of its file.
  assertAtMost(await measure(mirror, () => changeAll(follow)), { calls: 45, waits: 2.9 });

  const reader = await openCopyReader(past, true);
  const bucket = await store.findBucket(BUCKET);
  const writer = new StoreWriter({ ...destinationOf(store, dataDir), bucket });
  const tasksOf = async (key) => {
    const state = await (await reader.openKey(key)).at(atMs);
    const offer = { ...state, url: "mirror", file: { mtimeMs: 1_234, mode: undefined } };
    return [{ key, policy: { existing: "replace", atMs }, offers: [offer] }];
  };
  const restore = new Restore({ bucket: BUCKET });
  const undone = await measure(served, () => restore.run(writer, KEYS, tasksOf));
  assertEquals(restore.account.toJSON().verified, KEYS.length);
  assertEquals(Number(Deno.statSync(`${served.folder}/${MIDDLE}`).mtime), 1_234);
  assertEquals(await readText(store, MIDDLE), "old");
  assertAtMost(undone, { calls: 55, waits: 1.9 });
});
