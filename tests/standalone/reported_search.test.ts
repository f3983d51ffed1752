// Tags: slow

/** Tests the search of the entries that the watcher names, with a real folder and watcher. */

import { assert, assertEquals, equal } from "@std/assert";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { diskFiles } from "../../src/base/disk/files.ts";
import { FileScan } from "../../src/copies/replication/sync/file_scan.ts";
import { findChangedFolders } from "../../src/copies/replication/sync/folder_hashes.ts";
import { REPORTED_PATHS_MAX, ReportedPaths } from "../../src/standalone/objects/reported_paths.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { BUCKET, put } from "../contract/object_store/support.ts";
import { md5 } from "../support/bytes.ts";
import { withSeed } from "../support/seed.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

/** Serves a folder with these files, and waits until it is watched and searched. */
async function openWatched(keys: readonly string[], time?: Date) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const dataDir = `${path}/data`;
  const folder = `${path}/folder`;
  const write = (key: string, text = key) => {
    Deno.mkdirSync(dirname(`${folder}/${key}`), { recursive: true });
    Deno.writeTextFileSync(`${folder}/${key}`, text);
  };
  Deno.mkdirSync(dataDir);
  for (const key of keys) write(key);
  for (const key of time ? keys : []) Deno.utimeSync(`${folder}/${key}`, time, time);
  /** The paths in the folder that file calls have named. */
  const touched = new Set<string>();
  const files = { ...diskFiles };
  for (const [name, call] of Object.entries(diskFiles)) {
    if (typeof call !== "function") continue;
    files[name] = (path, ...others) => {
      if (`${path}`.startsWith(`${folder}/`)) touched.add(path.slice(folder.length + 1));
      return call(path, ...others);
    };
  }
  const folders = new Map([[BUCKET, { path: folder, isReadOnly: false }]]);
  // The daily window never opens during the test.
  const window = { startMinute: (new Date().getHours() + 12) % 24 * 60 };
  const options = { dataDir, durability: "relaxed", window, folders, files } as const;
  const store = stack.use(await openFileStore(options));
  let skippedMs = 0;
  const context = {
    store,
    bucket: BUCKET,
    signal: new AbortController().signal,
    progress: { past: {} },
    target: { rules: [{ prefix: "", isEnabled: true }] },
    timers: { now: Date.now, elapsed: () => skippedMs },
  };
  const scan = new FileScan();
  const isOutdated = () => scan.isOutdated(store.index.fileChanges, context);
  const searchUntil = (isDone: () => unknown, what: string) =>
    until(async () => {
      skippedMs += 3_600_000;
      await scan.runIfDue(context);
      return !isOutdated() && scan.findUnwatchedMs() === undefined && await isDone();
    }, what);
  /** Reads the sizes from the catalog, because a listing would find the changes itself. */
  const readCatalog = (column = "size") => {
    using database = new DatabaseSync(`${dataDir}/.index/catalog.db`, { readOnly: true });
    const rows = database.prepare(`SELECT key, ${column} FROM objects`).all();
    return Object.fromEntries(rows.map((row) => [row.key, row[column]]));
  };
  const readFolder = () =>
    Object.fromEntries(
      readdirSync(folder, { recursive: true }).flatMap((key) => {
        const stat = statSync(`${folder}/${key}`);
        return stat.isFile() ? [[key, stat.size]] : [];
      }),
    );
  const settle = () => searchUntil(() => equal(readCatalog(), readFolder()), "all changes");
  await searchUntil(() => scan.hasScanned, "the watch");
  return {
    store,
    folder,
    write,
    touched,
    isOutdated,
    settle,
    searchUntil,
    readCatalog,
    past: context.progress.past,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

Deno.test("a search reads only the entries that have changed, and their folders", async () => {
  const others = Array.from({ length: 60 }, (_, n) => `old/${n % 20}/${n}`);
  await using world = await openWatched([...others, "album/a", "album/b"]);
  const { folder, write, touched, past } = world;
  for (
    const change of [
      () => write("new/deep/file"),
      () => write("new/deep/file", "edited"),
      () => Deno.renameSync(`${folder}/album`, `${folder}/new/album`),
      () => Deno.removeSync(`${folder}/new/album/a`),
    ]
  ) {
    touched.clear();
    change();
    await until(world.isOutdated, "the report");
    await world.settle();
    assert(touched.has("new"));
    assertEquals([...touched].filter((path) => path.startsWith("old/")), []);
  }
  past.foldersChangedMs = undefined;
  Deno.chmodSync(`${folder}/new/deep/file`, 0o600);
  await until(world.isOutdated, "the report of the mode");
  await world.settle();
  assertEquals(findChangedFolders(past).parents, ["new/deep/"]);
});

Deno.test("a request neither pauses the watch nor counts as a change by hand", async () => {
  await using world = await openWatched(["a/file"]);
  const { fileChanges } = world.store.index;
  const { now } = performance;
  const nowMs = performance.now();
  const reports = fileChanges.countReports(BUCKET);
  using stack = new DisposableStack();
  stack.defer(() => performance.now = now);
  performance.now = () => nowMs;
  await put(world.store, "a/uploaded", "text");
  Deno.mkdirSync(`${world.folder}/b`);
  await until(world.isOutdated, "the report");
  assertEquals(fileChanges.countReports(BUCKET), reports + 1);
});

Deno.test("an edit also changes the object of a symbolic link to the file", async () => {
  await using world = await openWatched(["a/file", "b/other"]);
  Deno.symlinkSync("../a/file", `${world.folder}/b/link`);
  await world.settle();
  world.write("a/file", "longer content");
  await world.settle();
});

Deno.test("an edit also changes the other hard links, without a search of all files", async () => {
  await using world = await openWatched(["a/file", "a/saved", "b/other", "old/file"]);
  const { folder, write, touched } = world;
  // The first name of this file is unknown until all files are searched.
  Deno.linkSync(`${folder}/a/file`, `${folder}/b/link`);
  write("b/link", "edited through the new name");
  // A backup has such links, whose other names are outside the bucket.
  Deno.linkSync(`${folder}/a/saved`, `${folder}/../saved`);
  await world.settle();
  touched.clear();
  for (const [at, key] of ["a/file", "b/link", "a/saved"].entries()) {
    write(key, "x".repeat(100 + at));
    await world.settle();
  }
  assertEquals([...touched].filter((path) => path.startsWith("old/")), []);
});

Deno.test("swapped folders are noticed, although their files look alike", async () => {
  const keys = ["a", "b"].flatMap((name) => [`${name}/file`, `${name}/deep/file`]);
  await using world = await openWatched(keys, new Date(1e12));
  const { folder, store } = world;
  const move = (from: string, to: string) =>
    Deno.renameSync(`${folder}/${from}`, `${folder}/${to}`);
  const expectHashes = async (present: readonly string[]) => {
    const hashes = present.map((key) => [key, md5(readFileSync(`${folder}/${key}`))]);
    const isEqual = () => equal(world.readCatalog("etag"), Object.fromEntries(hashes));
    await world.searchUntil(isEqual, "the hashes");
    for (const key of present) assert(!await store.isDamaged({ bucket: BUCKET, key }));
  };
  for (const [from, to] of ["at", "ba", "tb"]) move(from, to);
  await expectHashes(keys);
  // Searches between the steps see each name vanish and return.
  for (const [from, to, ...names] of ["atbt", "baat", "tbab"]) {
    move(from, to);
    await expectHashes(names.flatMap((name) => [`${name}/file`, `${name}/deep/file`]));
  }
  Deno.removeSync(`${folder}/b`, { recursive: true });
  move("a", "b");
  await expectHashes(keys.slice(2));
});

Deno.test("the reports alone keep the catalog equal to a randomly changing folder", async () => {
  await withSeed(import.meta.url, async (random) => {
    await using world = await openWatched(["a/b/file"]);
    const pick = () =>
      Array.from({ length: 1 + random.below(3) }, () => random.pick(["a", "b", "c"])).join("/");
    const changes = [
      () => world.write(`${pick()}/${random.below(3)}`, "x".repeat(random.below(1000))),
      () => world.write(`${pick()}/${random.below(3)}`, "x".repeat(random.below(1000))),
      () => Deno.renameSync(`${world.folder}/${pick()}`, `${world.folder}/${pick()}`),
      () => Deno.removeSync(`${world.folder}/${pick()}`, { recursive: true }),
    ];
    for (let round = 0; round < 12; round++) {
      // Many of the random paths do not exist.
      for (let n = 0; n < 12; n++) await Promise.try(random.pick(changes)).catch(() => {});
      await world.settle();
    }
  });
});

Deno.test("the reported paths are bounded, and nested ones are searched once", () => {
  const paths = new ReportedPaths();
  for (const path of ["a", "a/b"]) paths.add(path, true);
  for (const path of ["a/b/file", "c/d", "c/file"]) paths.add(path, false);
  assertEquals(paths.scopeAfter(0, (prefix) => prefix === "c/d/"), {
    keys: ["a", "c/d", "c/file"],
    trees: ["a/", "c/d/"],
    parents: ["", "c/"],
  });
  const { sequence } = paths;
  for (let n = 0; n < REPORTED_PATHS_MAX; n++) paths.add(`${n}`, false);
  assertEquals([paths.hasLost(sequence - 1), paths.hasLost(sequence)], [true, false]);
});
