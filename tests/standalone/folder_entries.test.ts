// Tags: slow

/** Tests the dates of a served folder, and the record and restore of its links and groups. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import {
  attributesAt,
  extrasAt,
  foldersAt,
  hashFolders,
  updateFolders,
} from "../../src/copies/replication/past/bucket_past.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { restoreEntries } from "../../src/standalone/files/restored_folders.ts";
import { BUCKET, listNames, put } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const LONG_AGO = new Date("2019-06-01T12:00:00.123Z");
const DAY_MS = 86_400_000;

function makeFolder(root: string) {
  const [dataDir, path, out] = ["data", "photos", "out"].map((name) => `${root}/${name}`);
  for (const folder of [dataDir, path, out, `${path}/album`]) Deno.mkdirSync(folder);
  Deno.writeTextFileSync(`${path}/album/a`, "a");
  const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
  return { path, out, options: { dataDir, folders, durability: "relaxed" } as const };
}

Deno.test("serving keeps the dates of folders, and still notices what rsync -a adds", async () => {
  await using temp = await TempDir.make();
  const { path, options } = makeFolder(temp.path);
  const folders = [path, `${path}/album`];
  const redate = () => folders.forEach((folder) => Deno.utimeSync(folder, LONG_AGO, LONG_AGO));
  redate();
  let ctimeMs = 1000;
  let reads = 0;
  const stat = (at: string) => {
    const found = diskFiles.statExpected(at);
    return at === `${path}/album` ? { ...found, ctimeMs } : found;
  };
  const files = {
    ...diskFiles,
    stat,
    statExpected: stat,
    readDirectory: (
      at: string,
    ) => (reads += +(at === `${path}/album`), diskFiles.readDirectory(at)),
    setMtime(at: string, ms: number) {
      if (at === `${path}/album`) ctimeMs += 1000;
      diskFiles.setMtime(at, ms);
    },
  };
  await using store = await openFileStore({ ...options, files });
  assertEquals(await listNames(store), ["album/a"]);
  await put(store, "album/b", "b");
  assertEquals([await listNames(store), reads], [["album/a", "album/b"], 1]);
  assertEquals(folders.map((folder) => Deno.statSync(folder).mtime), [LONG_AGO, LONG_AGO]);
  Deno.writeTextFileSync(`${path}/album/c`, "c");
  redate();
  ctimeMs = Date.now();
  assertEquals([await listNames(store), reads], [["album/a", "album/b", "album/c"], 2]);
});

Deno.test("a readonly folder survives a rename and a copy, but is not any other disk", async () => {
  await using temp = await TempDir.make();
  const { path, options } = makeFolder(temp.path);
  let bornMs = 1;
  // The roots of two ext4 disks differ only in their creation times.
  const statExpected = (at: string) => {
    const found = diskFiles.statExpected(at);
    return at === path ? { ...found, bornMs } : found;
  };
  const folders = new Map([[BUCKET, { path, isReadOnly: true }]]);
  const open = () => openFileStore({ ...options, folders, files: { ...diskFiles, statExpected } });
  const list = (store) => listNames(store).catch(({ code }) => code);
  const listAfterRestart = async () => {
    await using store = await open();
    return await list(store);
  };
  const rename = (from: string, to: string) => Deno.renameSync(`${path}/${from}`, `${path}/${to}`);
  assertEquals(await listAfterRestart(), ["album/a"]);
  rename("album", "renamed");
  assertEquals(await listAfterRestart(), ["renamed/a"]);
  bornMs = 2;
  {
    await using store = await open();
    assertEquals(await list(store), ["renamed/a"]);
    bornMs = 3;
    rename("renamed", "other");
    assertEquals(await list(store), "ServiceUnavailable");
    const [{ actions }] = await store.index.listProblems();
    assertMatch(actions[1].command, /^rm \S+\/\.index\/seen-/);
  }
  assertEquals(await listAfterRestart(), "ServiceUnavailable");
  Deno.removeSync(`${options.dataDir}/.index/seen-${BUCKET}`);
  assertEquals(await listAfterRestart(), ["other/a"]);
});

for (const kind of ["a creation time", "no creation time", "a marker"]) {
  Deno.test(`a readonly folder with ${kind} is not a disk that shares some files`, async () => {
    await using temp = await TempDir.make();
    const { path, options } = makeFolder(temp.path);
    for (const name of ["b", "c"]) Deno.writeTextFileSync(`${path}/${name}`, name);
    if (kind === "a marker") Deno.mkdirSync(`${path}/%~tmp/bucket-${BUCKET}`, { recursive: true });
    let bornMs = 1;
    const statExpected = (at: string) => {
      const found = diskFiles.statExpected(at);
      return at === path ? { ...found, ino: 2, bornMs: kind.startsWith("no") ? 0 : bornMs } : found;
    };
    const folders = new Map([[BUCKET, { path, isReadOnly: true }]]);
    const files = { ...diskFiles, statExpected };
    const list = async () => {
      await using store = await openFileStore({ ...options, folders, files });
      return await listNames(store).catch(({ code }) => code);
    };
    assertEquals(await list(), ["album/a", "b", "c"]);
    Deno.renameSync(path, `${path}-first`);
    Deno.mkdirSync(path);
    bornMs = 2;
    Deno.writeTextFileSync(`${path}/b`, "b");
    Deno.writeTextFileSync(`${path}/c`, "another size");
    assertEquals(await list(), "ServiceUnavailable");
    Deno.removeSync(path, { recursive: true });
    Deno.renameSync(`${path}-first`, path);
    bornMs = 1;
    assertEquals(await list(), ["album/a", "b", "c"]);
  });
}

for (const kind of ["a readonly folder without a creation time", "an unwritable folder"]) {
  Deno.test(`${kind} is still served after its only file has grown`, async () => {
    await using temp = await TempDir.make();
    const { path, options } = makeFolder(temp.path);
    const statExpected = (at: string) => {
      const found = diskFiles.statExpected(at);
      return at === path ? { ...found, ino: 131_073, bornMs: undefined } : found;
    };
    const makeDirectory = (at: string, mode?: number) => {
      if (at.startsWith(`${path}/`)) throw new Deno.errors.PermissionDenied();
      return diskFiles.makeDirectory(at, mode);
    };
    const folders = new Map([[BUCKET, { path, isReadOnly: kind.includes("readonly") }]]);
    const files = { ...diskFiles, statExpected, makeDirectory };
    for (let starts = 0; starts < 2; starts++) {
      Deno.writeTextFileSync(`${path}/album/a`, "a line", { append: true });
      await using store = await openFileStore({ ...options, folders, files });
      assertEquals(await listNames(store), ["album/a"]);
    }
  });
}

Deno.test("a server accepts the copy of a readonly folder only once it is complete", async () => {
  await using temp = await TempDir.make();
  const { path, options } = makeFolder(temp.path);
  const names = Array.from({ length: 350 }, (_, n) => `file-${1000 + n}`);
  for (const name of names) Deno.writeTextFileSync(`${path}/${name}`, name);
  let bornMs = 1;
  let lacking = "";
  let wasSought = false;
  const stat = (at: string) => {
    wasSought ||= at === lacking;
    const found = at === lacking ? undefined : diskFiles.statExpected(at);
    return at === path ? { ...found, bornMs } : found;
  };
  await using store = await openFileStore({
    ...options,
    folders: new Map([[BUCKET, { path, isReadOnly: true }]]),
    files: { ...diskFiles, stat, statExpected: stat },
    separatesDisks: true,
  });
  assertEquals(await listNames(store), ["album/a", ...names]);
  bornMs = 2;
  lacking = `${path}/file-1220`;
  assert((await store.findBucket(BUCKET)).isMissing);
  await until(() => wasSought, "the comparison to continue without requests");
  assert((await store.findBucket(BUCKET)).isMissing);
  lacking = "";
  await until(async () => !(await store.findBucket(BUCKET)).isMissing, "the complete copy");
  assertEquals(await listNames(store), ["album/a", ...names]);
});

Deno.test("links of every kind are recorded and restored, and hard links are named", async () => {
  await using temp = await TempDir.make();
  const { path, out, options } = makeFolder(temp.path);
  const links = { file: "album/a", folder: "album", dangling: "none", loop: "loop", out };
  for (const [key, target] of Object.entries(links)) Deno.symlinkSync(target, `${path}/${key}`);
  Deno.linkSync(`${path}/album/a`, `${path}/album/b`);
  await using store = await openFileStore(options);
  const list = () => store.index.tree.listFolders(BUCKET);
  const { info } = await store.index.find({ bucket: BUCKET, key: "file" });
  const first = await updateFolders(undefined, list(), DAY_MS, 10);
  const hash = await hashFolders(list());
  assert(attributesAt(first, info, Infinity).isLink);
  const later = { ...info, modifiedMs: info.modifiedMs + 1 };
  assert(attributesAt(first, later, Infinity).isLink);
  assert(!attributesAt(first, { ...later, meta: {} }, Infinity).isLink);
  Deno.removeSync(`${path}/loop`);
  assert(await hashFolders(list()) !== hash);
  const second = await updateFolders(first, list(), DAY_MS, 20);
  assertEquals(extrasAt(second, "loop", 25), []);
  for (const _ of ["first", "repeated"]) {
    const omissions = await restoreEntries(diskFiles, out, extrasAt(second, "", 15));
    assertMatch(omissions.map(({ reason }) => reason).join("\n"), /^.* no hard links$/);
  }
  for (const key in links) assertEquals(Deno.readLinkSync(`${out}/${key}`), links[key]);
});

Deno.test("a restore follows no link, replaces nothing, and continues after a failure", async () => {
  await using temp = await TempDir.make();
  const { path, out } = makeFolder(temp.path);
  Deno.symlinkSync(out, `${path}/old`);
  const omissions = await restoreEntries(diskFiles, path, [
    ...["new", "new/inside", "album/a", "last"].map((key) => ({ key, target: out })),
    ...["old/", "old/inside/"].map((prefix) => ({ prefix, mode: 0o777 })),
  ]);
  assertEquals(omissions.map(({ key }) => key), ["old/", "old/inside/", "new/inside", "album/a"]);
  assertEquals([...Deno.readDirSync(out)], []);
  assertEquals([Deno.readTextFileSync(`${path}/album/a`), Deno.readLinkSync(`${path}/last`)], [
    "a",
    out,
  ]);
});

Deno.test("a group that cannot be set is named, and its rights go to no other group", async () => {
  await using temp = await TempDir.make();
  const files = [{ key: "team/a", mode: 0o660, gid: 4321 }, { key: "team/b", mode: 0o644, gid: 7 }];
  const listed = [{ prefix: "team/", mode: 0o2770, gid: 4321, isEmpty: false, files }];
  const record = await updateFolders(undefined, listed, DAY_MS, 10);
  for (const { key, gid } of files) {
    assertEquals(attributesAt(record, { key, modifiedMs: 1 }, 15).gid, gid);
  }
  const setOwner = () => {
    throw new Deno.errors.PermissionDenied();
  };
  const [{ reason }] = await restoreEntries(
    { ...diskFiles, setOwner },
    temp.path,
    foldersAt(record, "", 15),
  );
  assertMatch(reason, /^its group was 4321 but is \d+, and its mode was 2770 but is 700/);
});
