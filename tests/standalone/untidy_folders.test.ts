/** Tests the races and upgrades that e2e/files/neighbors cannot produce with real programs. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { existsSync, readdirSync } from "node:fs";
import { openDatabase } from "../../src/base/disk/database.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { Indexer } from "../../src/standalone/objects/indexer.ts";
import {
  assertCode,
  at,
  BUCKET,
  createUpload,
  listNames,
  MiB,
  pattern,
  put,
  putPart,
  readText,
  targetOf,
} from "../contract/object_store/support.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";

const KEYS = ["a", "b", "c"];

/** Serves a folder whose renames and marker can be disturbed through `disk`. */
function test(name: string, run: (fixture) => Promise<void>, options = {}): void {
  Deno.test(name, options, async () => {
    await using temp = await TempDir.make();
    const dataDir = `${temp.path}/data`;
    const path = `${temp.path}/photos`;
    for (const folder of [dataDir, path]) Deno.mkdirSync(folder);
    for (const key of KEYS) Deno.writeTextFileSync(`${path}/${key}`, "old");
    const disk = { error: undefined, below: "", bornMs: 1, agingMs: 0, losesTemps: false };
    const files = {
      ...diskFiles,
      rename(from: string, to: string) {
        if (disk.error && from.startsWith(path + disk.below)) throw disk.error;
        diskFiles.rename(from, to);
      },
      statExpected(at: string) {
        if (disk.losesTemps && /%~tmp\/\w{32}$/.test(at)) diskFiles.remove(at);
        const stat = diskFiles.statExpected(at);
        return at === path ? { ...stat, bornMs: disk.bornMs } : stat;
      },
      stat(at: string, isHint?: boolean) {
        const stat = diskFiles.stat(at, isHint);
        return stat && { ...stat, ctimeMs: stat.ctimeMs + disk.agingMs };
      },
    };
    const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
    const open = () => openFileStore({ dataDir, folders, files, durability: "relaxed" });
    const remove = (...names) =>
      names.forEach((name) => Deno.removeSync(`${path}/${name}`, { recursive: true }));
    await run({ dataDir, path, disk, open, remove });
  });
}

/** Uploads the first part, and returns the request that would complete the upload. */
async function beginUpload(store, key: string) {
  const upload = targetOf(await createUpload(store, key));
  const { etag } = await putPart(store, upload, 1, pattern(MiB));
  return { ...upload, parts: [{ number: 1, etag }] };
}

for (const versioning of [undefined, "Enabled"]) {
  test(`a change that is denied after its commit is undone (versioning: ${versioning})`, async (it) => {
    {
      await using store = await it.open();
      await store.updateBucket(BUCKET, { versioning });
      const { meta } = await store.head(at("a"));
      await put(store, "a", "old", { meta: { ...meta, tags: { kept: "yes" } } });
      it.disk.error = new Deno.errors.PermissionDenied();
      for (const key of ["a", "new"]) await assertCode(put(store, key, "new"), "AccessDenied");
      for (const key of ["a", "a", "b"]) await assertCode(store.delete(at(key)), "AccessDenied");
      assertEquals([await listNames(store), await store.index.listProblems()], [KEYS, []]);
      it.disk.error = undefined;
    }
    await using store = await it.open();
    assertEquals([await listNames(store), await readText(store, "a")], [KEYS, "old"]);
    assertEquals((await store.head(at("a"))).meta.tags, { kept: "yes" });
  });
}

test("overwriting another program's file in a versioned bucket fails no other change", async (it) => {
  await using store = await it.open();
  await listNames(store);
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  // The changes of one turn share a commit, which fails if one of them writes and then starts over.
  const keys = Array.from({ length: 40 }, (_, n) => `${n}`);
  for (let round = 0; round < 5; round++) {
    for (const key of keys.slice(20)) {
      Deno.writeTextFileSync(`${it.path}/${key}`, `by hand ${round}`);
    }
    await listNames(store);
    await Promise.all(keys.map((_, n) => put(store, keys[n * 7 % keys.length], "new")));
  }
  for (const key of keys) assertEquals(await readText(store, key), "new");
});

test("the retry of a completion that was denied after its commit fails too", async (it) => {
  await using store = await it.open();
  const request = await beginUpload(store, "a");
  it.disk.error = new Deno.errors.PermissionDenied();
  await assertCode(store.completeUpload(request), "AccessDenied");
  await assertCode(store.completeUpload(request), "NoSuchUpload");
  assertEquals(await readText(store, "a"), "old");
});

test("the refused changes that 1.0.0-rc.1 has left destroy neither version", async (it) => {
  {
    await using store = await it.open();
    it.disk.error = new Error("EIO");
    await assertRejects(() => put(store, "a", "new"));
    await assertRejects(() => store.delete(at("b")));
  }
  const catalog = openDatabase(`${it.dataDir}/.index/catalog.db`);
  catalog.exec("UPDATE journal SET baseline = json_remove(baseline, '$[3]')");
  catalog.close();
  it.disk.error = undefined;
  await (await it.open())[Symbol.asyncDispose]();
  await using store = await it.open();
  assertEquals([await listNames(store), await readText(store, "a")], [KEYS, "old"]);
  const saved = `${it.dataDir}/.replaced/journal`;
  assertEquals(Deno.readTextFileSync(`${saved}/${readdirSync(saved).sort()[0]}`), "new");
});

test("an overwrite that is denied halfway is completed", async (it) => {
  await using store = await it.open();
  Object.assign(it.disk, { error: new Deno.errors.PermissionDenied(), below: "/%~tmp" });
  await assertCode(put(store, "a", "new"), "ServiceUnavailable");
  assertEquals(await readText(store, "a"), "new");
});

test("an upload whose temp file is cleaned away is not acknowledged", async (it) => {
  await using store = await it.open();
  it.disk.losesTemps = true;
  await assertCode(put(store, "a", "new"), "ServiceUnavailable");
  assertEquals(await readText(store, "a"), "old");
});

test("a multipart upload whose parts are cleaned away cannot continue", async (it) => {
  await using store = await it.open();
  await listNames(store);
  const request = await beginUpload(store, "a");
  it.remove("%~tmp");
  // This part would otherwise create the shared file again, with a hole in place of the first.
  await assertCode(putPart(store, request, 2, "second"), "NoSuchUpload");
  await assertCode(store.completeUpload(request), "NoSuchUpload");
  assertEquals(await readText(store, "a"), "old");
});

// Wine and older versions of Windows cannot remove a folder that contains an open file.
test("a part whose file is cleaned away during its transfer is not acknowledged", async (it) => {
  await using store = await it.open();
  await listNames(store);
  const temps = `${it.path}/%~tmp`;
  const isWritten = (name: string): boolean => Deno.statSync(`${temps}/${name}`).size >= MiB;
  async function* body() {
    // A file that is opened only after the removal would be intact.
    while (!readdirSync(temps).some(isWritten)) yield pattern(MiB);
    it.remove("%~tmp");
    await listNames(store); // This puts the directory back.
  }
  const upload = await createUpload(store, "a");
  await assertCode(putPart(store, upload, 1, body()), "ServiceUnavailable");
}, POSIX_ONLY);

test("files that follow the marker stop a copied bucket that was idle meanwhile", async (it) => {
  await using store = await it.open();
  await listNames(store);
  const replication = JSON.stringify([{ id: "copy", rules: [] }]);
  await store.updateBucket(BUCKET, { settings: { replication } });
  it.remove("%~tmp");
  assertEquals(await listNames(store), KEYS);
  it.remove(...KEYS);
  const { now } = performance;
  performance.now = () => now.call(performance) + 60_000;
  await assertCode(listNames(store), "ServiceUnavailable")
    .finally(() => Reflect.deleteProperty(performance, "now"));
});

test("a copied bucket may be reorganized soon after its marker was put back", async (it) => {
  await using store = await it.open();
  await listNames(store);
  const replication = JSON.stringify([{ id: "copy", rules: [] }]);
  await store.updateBucket(BUCKET, { settings: { replication } });
  it.remove("%~tmp");
  assertEquals(await listNames(store), KEYS);
  const { now } = performance;
  performance.now = () => now.call(performance) + 11_000;
  try {
    assertEquals(await listNames(store), KEYS);
    it.remove("a", "b");
    assertEquals(await listNames(store), ["c"]);
  } finally {
    Reflect.deleteProperty(performance, "now");
  }
});

for (const hasCopy of [true, false]) {
  test(`files that follow the marker ${hasCopy ? "stop a copied" : "empty a"} bucket`, async (it) => {
    await using store = await it.open();
    await listNames(store);
    const replication = JSON.stringify(hasCopy ? [{ id: "copy", rules: [] }] : []);
    await store.updateBucket(BUCKET, { settings: { replication } });
    it.remove("%~tmp", "a");
    assertEquals(await listNames(store), ["b", "c"]);
    assert(existsSync(`${it.path}/%~tmp/bucket-${BUCKET}`));
    await store.delete(at("b"));
    assertEquals(await listNames(store), ["c"]);
    it.remove("c");
    const result = await listNames(store).catch(({ code }) => code);
    assertEquals(result, hasCopy ? "ServiceUnavailable" : []);
    assertEquals(existsSync(`${it.path}/%~tmp/bucket-${BUCKET}`), !hasCopy);
  });
}

test("a marker that was put back during a move does not vouch for the mount point", async (it) => {
  const disk = `${it.path}.disk`;
  const hidden = `${it.path}.hidden`;
  const marker = `%~tmp/bucket-${BUCKET}`;
  const swap = (away: string, here: string, bornMs: number): void => {
    Deno.renameSync(it.path, away);
    Deno.renameSync(here, it.path);
    it.disk.bornMs = bornMs;
  };
  {
    await using store = await it.open();
    await listNames(store);
    Deno.mkdirSync(disk);
    for (const name of ["%~tmp", ...KEYS]) Deno.renameSync(`${it.path}/${name}`, `${disk}/${name}`);
    assertEquals(await listNames(store), []);
    swap(hidden, disk, 2);
    assertEquals(await listNames(store), KEYS);
  }
  swap(disk, hidden, 1);
  await using store = await it.open();
  await assertCode(put(store, "new", "new"), "ServiceUnavailable");
  await assertCode(listNames(store), "ServiceUnavailable");
  Deno.mkdirSync(`${it.path}/${marker}`); // The status advises this for a lost disk.
  assertEquals(await listNames(store), []);
});

test("without creation times, a copy at the same path still needs the marker", async (it) => {
  it.disk.bornMs = undefined;
  await using store = await it.open();
  await listNames(store);
  it.remove("%~tmp");
  it.disk.agingMs = 60_000;
  await assertCode(listNames(store), "ServiceUnavailable");
  it.disk.agingMs = 0;
  assertEquals(await listNames(store), KEYS);
});

Deno.test("scans expire at the start, and once in each maintenance window", async () => {
  const expired = [];
  const { now } = Date;
  let hour = 0;
  const catalog = { read: { listBucketNames: () => [BUCKET] } };
  const scan = { expire: () => Promise.resolve(expired.push(hour)) };
  const indexer = new Indexer(catalog, scan, { startMinute: 180 });
  try {
    Date.now = () => new Date(2027, 0, 1, hour).getTime();
    for (; hour < 48; hour++) await indexer.run({});
  } finally {
    Date.now = now;
  }
  assertEquals(expired, [0, 3, 27]);
});
