/** Tests which directories pass for a served folder: first the pure rules, and then a store. */

import { assertEquals, assertMatch } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { findIdentity, formatIdentity } from "../../src/standalone/files/identity/identity.ts";
import { isLossHarmful, judgeLoss } from "../../src/standalone/files/identity/loss_watch.ts";
import { findReadonlyProof } from "../../src/standalone/files/identity/readonly_folder.ts";
import { findWritableProof } from "../../src/standalone/files/identity/writable_folder.ts";
import { BUCKET, listNames } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

const id = (bornMs: number, ino: number | null) => ({ bornMs, ino });
const NONE = { kind: "none" };
const file = (notBeforeMs: number) => ({ kind: "originalFile", notBeforeMs });

function pretendSystem(os: string): Disposable {
  const { build } = Deno;
  const set = (value) => void Object.defineProperty(Deno, "build", { value, configurable: true });
  set({ ...build, os });
  return { [Symbol.dispose]: () => set(build) };
}

Deno.test("an identity survives its record, and a damaged record is none", () => {
  for (const identity of [id(5000, 12), id(0, null), id(-1, 2 ** 64)]) {
    assertEquals(findIdentity(formatIdentity(identity)), identity);
  }
  for (const text of [undefined, "", "\0\0\0", "5000"]) assertEquals(findIdentity(text), undefined);
});

Deno.test("the proof that a writable folder needs without its marker", () => {
  const rows = [
    ["the same directory", id(5000, 900), id(5000, 900), {}, NONE],
    ["no record", undefined, id(5000, 900), {}, undefined],
    ["no record and no objects", undefined, id(5000, 900), { hasObjects: false }, undefined],
    ["a newer directory", id(5000, 900), id(6000, 900), {}, undefined],
    ["an older mount point", id(5000, 900), id(4000, 800), {}, undefined],
    ["a backdated directory", id(5000, 900), id(4000, 900), { os: "darwin" }, file(5000)],
    ["a directory on an older disk", id(5000, 900), id(4000, 900), {}, undefined],
    ["an older disk", id(5000, 2), id(4000, 2), {}, undefined],
    ["an older disk on macOS", id(5000, 2), id(4000, 2), { os: "darwin" }, undefined],
    ["a disk that is in use", id(5000, 2), id(5000, 2), {}, NONE],
    ["a blank disk of the same age", id(5000, 2), id(5000, 2), { isBlankRoot: true }, file(0)],
    ["an unused disk", id(5000, 2), id(5000, 2), { isBlankRoot: true, hasObjects: false }, NONE],
    ["a remounted FAT disk", id(5000, 900), id(5000, 901), {}, file(0)],
    ["a pool", id(0, 900), id(0, 900), {}, file(0)],
    ["an unused pool", id(0, 900), id(0, 900), { hasObjects: false }, NONE],
    ["a pool with other inodes", id(0, 900), id(0, 901), {}, undefined],
    ["a pool's mount point", id(0, 900), id(4000, 900), {}, undefined],
    ["a pool in place of a disk", id(5000, 900), id(0, 900), {}, undefined],
  ];
  for (const [name, recorded, found, facts, proof] of rows) {
    const folder = { recorded, found, isBlankRoot: false, hasObjects: true, ...facts };
    using _system = pretendSystem(facts.os ?? "linux");
    assertEquals(findWritableProof(folder), proof, name);
  }
});

Deno.test("the proof that a readonly folder needs", () => {
  const all = { kind: "allFiles" };
  const rows = [
    ["the first start", undefined, id(5000, 900), {}, NONE],
    ["the same directory", id(5000, 900), id(5000, 901), {}, NONE],
    ["the same inode", id(0, 900), id(0, 900), {}, NONE],
    ["the inode of any root", id(0, 2), id(0, 2), {}, { kind: "halfOfFiles" }],
    ["a marked copy", id(5000, 900), id(6000, 901), { isMarked: true }, NONE],
    ["a copy", id(5000, 900), id(6000, 901), {}, all],
    ["an older mount point", id(5000, 900), id(4000, 800), {}, all],
    ["a backdated directory", id(5000, 900), id(4000, 900), { os: "darwin" }, file(5000)],
    ["a directory on an older disk", id(5000, 900), id(4000, 900), {}, all],
    ["an older disk on macOS", id(5000, 2), id(4000, 2), { os: "darwin" }, all],
    ["a remounted pool", id(0, 900), id(0, 901), { mayRenumber: true }, { kind: "remount" }],
    ["a pool's mount point", id(0, 900), id(0, 901), {}, all],
    ["a pool in place of a disk", id(5000, 900), id(0, 901), { mayRenumber: true }, all],
    ["an earlier release's record", id(5000, 900), id(4000, 900), {
      recorded: undefined,
      os: "darwin",
    }, all],
  ];
  for (const [name, recorded, found, facts, proof] of rows) {
    const stamp = recorded && `${recorded.bornMs || recorded.ino}`;
    const folder = { stamp, recorded, found, isMarked: false, mayRenumber: false, ...facts };
    using _system = pretendSystem(facts.os ?? "linux");
    assertEquals(findReadonlyProof(folder), proof, name);
  }
});

Deno.test("the verdict on the files that follow a marker", () => {
  const rows = [
    [0, 0, 0, "watch"],
    [50, 25, 10_000, "watch"],
    [50, 25, 10_001, "over"],
    [50, 26, 0, "refuse"],
    [50, 26, 60_000, "refuse"],
    [1, 1, 0, "refuse"],
  ];
  for (const [sampled, gone, quietMs, verdict] of rows) {
    assertEquals(judgeLoss({ sampled, gone, quietMs }), verdict, `${gone} of ${sampled}`);
  }
  const harms = [[5000, true], [5000, false], [0, false]]
    .map(([bornMs, hasCopy]) => isLossHarmful(id(bornMs, 900), hasCopy));
  assertEquals(harms, [true, false, true]);
});

const KEYS = ["a", "b", "c"];
const REFUSED = "ServiceUnavailable";
const HOUR_MS = 3_600_000;

/** Serves a folder whose own status the test can overlay through `disk`. */
function test(name: string, run: (fixture) => Promise<void>, isReadOnly = false): void {
  Deno.test(name, async () => {
    await using temp = await TempDir.make();
    const dataDir = `${temp.path}/data`;
    const path = `${temp.path}/photos`;
    for (const folder of [dataDir, path]) Deno.mkdirSync(folder);
    const write = (...keys) => keys.forEach((key) => Deno.writeTextFileSync(`${path}/${key}`, key));
    const remove = (...names) =>
      names.forEach((name) => Deno.removeSync(`${path}/${name}`, { recursive: true }));
    write(...KEYS);
    const disk = { root: { bornMs: Date.now() - HOUR_MS, ino: 900 }, agingMs: 0 };
    const overlay = (at: string, stat) =>
      stat && { ...stat, ctimeMs: stat.ctimeMs + disk.agingMs, ...(at === path && disk.root) };
    const files = {
      ...diskFiles,
      stat: (at: string, isHint?: boolean) => overlay(at, diskFiles.stat(at, isHint)),
      statExpected: (at: string) => overlay(at, diskFiles.statExpected(at)),
    };
    const folders = new Map([[BUCKET, { path, isReadOnly }]]);
    const open = () => openFileStore({ dataDir, folders, files, durability: "relaxed" });
    const restart = async () => {
      await using store = await open();
      return await list(store);
    };
    await run({ dataDir, path, disk, open, restart, write, remove });
  });
}

function list(store) {
  return listNames(store).catch(({ code }) => code);
}

/** Runs the command that the status prints for a folder whose files are all there. */
async function followAdvice(store): Promise<void> {
  const [{ actions }] = await store.index.listProblems();
  const [, marker] = /mkdir -p '(.*?)'/.exec(actions.map(({ command }) => command).join());
  Deno.mkdirSync(marker, { recursive: true });
}

test("a refusal outlasts a copy back and a restart, until the owner answers", async (it) => {
  {
    await using store = await it.open();
    await list(store);
    const replication = JSON.stringify([{ id: "copy", rules: [] }]);
    await store.updateBucket(BUCKET, { settings: { replication } });
    it.remove("%~tmp", ...KEYS);
    assertEquals(await list(store), REFUSED);
    it.write("a", "b");
    assertEquals(await list(store), REFUSED);
  }
  assertEquals(await it.restart(), REFUSED);
  it.write("c");
  {
    await using store = await it.open();
    assertMatch((await store.index.listProblems())[0].message, /lost its marker and most of/);
    await followAdvice(store);
    assertEquals(await list(store), KEYS);
  }
  it.remove("%~tmp");
  assertEquals(await it.restart(), KEYS);
});

test("a folder whose identity was never recorded needs its marker", async (it) => {
  await it.restart();
  Deno.removeSync(`${it.dataDir}/.index/marked-${BUCKET}/identity`); // As under 1.0.0-rc.1.
  it.remove("%~tmp");
  await using store = await it.open();
  assertEquals(await list(store), REFUSED);
  await followAdvice(store);
  assertEquals(await list(store), KEYS);
});

test("an unmodified root needs one original file, also after its first hundred keys", async (it) => {
  Object.assign(it.disk.root, { ino: 2, dev: -1, mtimeMs: it.disk.root.bornMs });
  const first = Array.from({ length: 100 }, (_, n) => `${n}`);
  it.write(...first);
  await it.restart();
  it.remove("%~tmp", ...first);
  for (it.disk.agingMs of [HOUR_MS, -HOUR_MS]) assertEquals(await it.restart(), REFUSED);
  it.disk.agingMs = 0;
  assertEquals(await it.restart(), KEYS);
});

for (const isReadOnly of [false, true]) {
  const kind = isReadOnly ? "readonly" : "writable";

  test(`a ${kind} folder is served after rsync has moved its creation time back`, async (it) => {
    using _system = pretendSystem("darwin");
    await it.restart();
    it.remove("a", ...(isReadOnly ? [] : ["%~tmp"]));
    it.disk.root.bornMs -= HOUR_MS;
    assertEquals(await it.restart(), ["b", "c"]);
    assertEquals(await it.restart(), ["b", "c"]);
  }, isReadOnly);

  test(`an older directory with the same inode does not pass for a ${kind} folder`, async (it) => {
    using _system = pretendSystem("darwin");
    await it.restart();
    it.remove("a", ...(isReadOnly ? [] : ["%~tmp"]));
    it.disk.root.bornMs -= 2 * HOUR_MS;
    it.disk.agingMs = -2 * HOUR_MS;
    assertEquals(await it.restart(), REFUSED);
  }, isReadOnly);
}

test("files that follow the marker stop a copied folder that rsync has backdated", async (it) => {
  using _system = pretendSystem("darwin");
  await using store = await it.open();
  await list(store);
  const replication = JSON.stringify([{ id: "copy", rules: [] }]);
  await store.updateBucket(BUCKET, { settings: { replication } });
  it.remove("%~tmp");
  assertEquals(await list(store), KEYS);
  it.disk.root.bornMs -= HOUR_MS;
  it.remove("a", "b");
  assertEquals(await list(store), REFUSED);
});
