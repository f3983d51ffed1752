/** The accounts of `zs3 check`, `zs3 backup` and the scrub on a standalone data directory. */

import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { StartError } from "../../../src/base/start_error.ts";
import { MAINTENANCE } from "../../../src/cli/maintenance.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { describeProblem } from "../../../src/base/problem.ts";
import { createKeyCheck } from "../../../src/store/encryption/key_file.ts";
import { parseMasterKeys } from "../../../src/store/encryption/master_keys.ts";
import { Scrub } from "../../../src/jobs/maintenance/scrub.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { findContentHash, placeholderEtag } from "../../../src/store/etag_hash.ts";
import {
  at,
  BUCKET,
  createBucket,
  createUpload,
  md5Of,
  put,
  putPart,
} from "../../contract/object_store/support.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { versionFile } from "../../support/disks/version_file.ts";

const open = (dataDir) => openFileStore({ dataDir, durability: "relaxed" });
const unpaced = () => Promise.resolve();

/** Creates the objects a and b, a noncurrent version of a, and an unfinished upload. */
async function fill(dataDir) {
  await Deno.mkdir(dataDir);
  await using store = await open(dataDir);
  await createBucket(store, BUCKET);
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  const { versionId } = await put(store, "a", "old");
  for (const key of ["a", "b"]) await put(store, key, `bytes of ${key}`);
  const { uploadId } = await createUpload(store, "u");
  await putPart(store, { ...at("u"), uploadId }, 1, "a part");
  return { versionId, uploadId };
}

async function run(command, dataDir, ...flags) {
  const lines: string[] = [];
  const config = parseConfig([command, `--data-dir=${dataDir}`, ...flags], {});
  const code = await MAINTENANCE[command](config, silentLog, (line) => void lines.push(line));
  return { code, text: lines.join("\n") };
}

/** Returns the number of verified items, and the outcome of each other item. */
function outcomes({ verified, items }) {
  return { verified, ...Object.fromEntries(items.map((item) => [item.subject, item.outcome])) };
}

async function accountOf(command, dataDir, ...flags) {
  const { code, text } = await run(command, dataDir, "--json", ...flags);
  return { code, ...outcomes(JSON.parse(text).account) };
}

function openScrub(dataDir, integrity, pace = unpaced) {
  const options = { dataDir, intervalMs: Infinity, timers: systemTimers, log: silentLog };
  const checkKey = createKeyCheck(dataDir, [], diskFiles);
  const scrub = new Scrub({ ...options, integrity, checkKey, createPace: () => pace });
  const pass = {
    signal: new AbortController().signal,
    listBuckets: () => Promise.resolve([]),
    report() {},
  };
  return Object.assign(scrub, { runPass: () => (scrub.start(), scrub.run(pass)) });
}

async function scrub(dataDir) {
  await using store = await open(dataDir);
  const scrub = openScrub(dataDir, store.index.integrity);
  await scrub.runPass();
  return outcomes(scrub.status().lastPass.account);
}

function changeCatalog(dataDir, sql) {
  using database = new DatabaseSync(`${dataDir}/.index/catalog.db`);
  database.exec(sql);
}

function test(name, work) {
  Deno.test(name, async () => {
    await using temp = await TempDir.make();
    const data = `${temp.path}/data`;
    const backup = `${temp.path}/backup`;
    await work({ data, backup, to: `--to=${backup}`, ...await fill(data) });
  });
}

test("everything in a healthy store is verified", async ({ data, to }) => {
  const verdict = /^[^\n]*: no problems \(4 verified, 0 not verified, 0 left out, 0 failed\)$/;
  assertMatch((await run("check", data)).text, verdict);
  for (let round = 0; round < 2; round++) {
    assertMatch((await run("backup", data, to)).text, verdict);
  }
  assertEquals(await scrub(data), { verified: 4 });
});

test("each item has one outcome", async ({ data, to, versionId, uploadId }) => {
  await flipByte(`${data}/${BUCKET}/a`, 0);
  await Deno.remove(`${data}/${BUCKET}/b`);
  await Deno.remove(versionFile(data, versionId));
  for (const { name } of Deno.readDirSync(`${data}/.tmp`)) {
    await flipByte(`${data}/.tmp/${name}`, 0);
  }
  await Deno.writeTextFile(`${data}/${BUCKET}/hand`, "by hand");
  await Deno.mkdir(`${data}/No Bucket`);
  const gone = "bucket/b";
  const version = `bucket/a (version ${versionId})`;
  const common = {
    verified: 0,
    "bucket/a": "failed",
    [`bucket/u (upload ${uploadId})`]: "failed",
    "bucket/hand": "notVerified",
    "No Bucket": "leftOut",
  };
  assertEquals(await accountOf("backup", data, to), {
    code: 1,
    ...common,
    [gone]: "notVerified",
    [version]: "leftOut",
  });
  assertEquals(await accountOf("check", data), {
    code: 1,
    ...common,
    [gone]: "failed",
    [version]: "failed",
  });
  assertEquals(await scrub(data), { ...common, [gone]: "notVerified", [version]: "failed" });
  assertEquals((await scrub(data)).verified, 1, "the first pass has recorded the new file");
});

test("a noncurrent version whose file has grown cannot be read, so it fails", async ({ data, versionId }) => {
  await Deno.writeTextFile(versionFile(data, versionId), "!", { append: true });
  assertEquals(await accountOf("check", data), {
    code: 1,
    verified: 3,
    [`bucket/a (version ${versionId})`]: "failed",
  });
});

test("a repair verifies only what it has compared with the hash", async ({ data }) => {
  await Deno.utime(`${data}/${BUCKET}/a`, 1, 1);
  await Deno.writeTextFile(`${data}/${BUCKET}/b`, "edited");
  assertEquals(await accountOf("check", data, "--repair"), {
    code: 0,
    verified: 3,
    "bucket/b": "notVerified",
  });
});

test("what release 0.3.0 imported without a hash is never verified", async ({ data, to }) => {
  changeCatalog(data, `UPDATE objects SET etag = '${md5Of("other bytes")}-2' WHERE key = 'b'`);
  const expected = { verified: 3, "bucket/b": "notVerified" };
  {
    await using store = await open(data);
    await store.index.integrity.hashing.run(unpaced);
  }
  assertEquals(await scrub(data), expected);
  await Deno.utime(`${data}/${BUCKET}/b`, 1, 1);
  assertMatch((await run("backup", data, to)).text, /^bucket\/b: not verified: an earlier release/);
  assertEquals(await accountOf("check", data, "--repair"), { code: 0, ...expected });
  assertMatch(
    (await run("check", data)).text,
    /of 13 bytes in 1 bucket, without reading 10 more bytes: not everything was verified/,
  );
});

test("a backup keeps the good copy of a damaged object, and replaces its own damaged copy", async ({ data, backup, to }) => {
  await run("backup", data, to);
  // The files get their own inodes, as on another disk.
  for (const key of ["a", "b"]) {
    const path = `${backup}/${BUCKET}/${key}`;
    const { mtime } = await Deno.stat(path);
    await Deno.copyFile(path, `${path}.new`);
    await Deno.utime(`${path}.new`, mtime, mtime);
    await Deno.rename(`${path}.new`, path);
  }
  await flipByte(`${data}/${BUCKET}/a`, 0);
  await flipByte(`${backup}/${BUCKET}/b`, 0);
  // The difference may be an edit, which the backup's object lacks.
  const kept = { code: 1, "bucket/a": "leftOut" };
  assertEquals(await accountOf("backup", data, to), { ...kept, verified: 3, "bucket/b": "failed" });
  assertEquals(await accountOf("backup", data, to), { ...kept, verified: 4 });
});

test("a backup keeps the good copy of a damaged noncurrent version", async ({ data, backup, to, versionId }) => {
  await run("backup", data, to);
  let newer;
  {
    await using store = await open(data);
    newer = (await store.head(at("a"))).versionId;
    await put(store, "a", "newest");
  }
  for (const id of [versionId, newer]) {
    // The file gets its own inode, as if the backup were on another disk.
    const path = versionFile(data, id);
    const { mtime } = await Deno.stat(path);
    await Deno.copyFile(path, `${path}.new`);
    await Deno.utime(`${path}.new`, mtime, mtime);
    await Deno.rename(`${path}.new`, path);
    await flipByte(path, 0);
  }
  assertEquals(await accountOf("backup", data, to), { code: 0, verified: 5 });
  assertEquals(await Deno.readTextFile(versionFile(backup, versionId)), "old");
});

test("the index names the entries that it cannot list", async ({ data }) => {
  await Deno.mkdir(`${data}/No Bucket`);
  await Deno.writeTextFile(`${data}/No Bucket/file`, "");
  const notices: string[] = [];
  const log = { ...silentLog, notice: (text) => void notices.push(text) };
  await MAINTENANCE.index(parseConfig(["index", `--data-dir=${data}`], {}), log, () => {});
  assertMatch(notices.join(), /No Bucket/);
});

test("a file that was deleted by hand does not fail a backup", async ({ data, to }) => {
  await Deno.remove(`${data}/${BUCKET}/b`);
  assertEquals(await accountOf("backup", data, to), {
    code: 0,
    verified: 3,
    "bucket/b": "notVerified",
  });
});

test("an object is not verified without its master key, and a backup keeps that key", async ({ data, backup, to }) => {
  {
    await using store = await open(data);
    await put(store, "secret", "text", { encryption: { kind: "AES256" } });
  }
  assertEquals(await accountOf("backup", data, to), { code: 0, verified: 5 });
  const keyFile = `${data}/.encryption-keys`;
  const key = (await Deno.readTextFile(keyFile)).trim();
  const expected = { code: 0, verified: 4, "bucket/secret": "notVerified" };
  const sameName = key.replace(/:.*/, `:${new Uint8Array(32).toBase64()}`);
  for (const lose of [() => Deno.writeTextFile(keyFile, sameName), () => Deno.remove(keyFile)]) {
    await lose();
    assertEquals(await accountOf("check", data), expected);
    assertEquals(await scrub(data), { verified: 4, "bucket/secret": "failed" });
    await assertRejects(() => run("backup", data, to), StartError, "may hold its only copy");
  }
  assertEquals(await accountOf("check", backup), { code: 0, verified: 5 });
  assertEquals(await accountOf("backup", data, `${to}2`), expected);
  assertEquals(await accountOf("backup", data, to, `--encryption-keys=${key}`), {
    code: 0,
    verified: 5,
  });
});

test("a check names a noncurrent version that needs an old master key", async ({ data }) => {
  const [old, next] = ["old", "next"].map((name) => `${name}:${new Uint8Array(32).toBase64()}`);
  for (const key of [old, next]) {
    const encryptionKeys = parseMasterKeys(key);
    await using store = await openFileStore({
      dataDir: data,
      durability: "relaxed",
      encryptionKeys,
    });
    await put(store, "secret", "text", { encryption: { kind: "AES256" } });
  }
  const check = async (keys) => (await run("check", data, `--encryption-keys=${keys}`)).text;
  assertMatch(await check(`${next},${old}`), /no problems/);
  const text = await check(next);
  assertMatch(text, /secret.*the master key old is missing/);
  assertNotMatch(text, /no problems/);
});

test("a backup is not replaced while it holds a bucket whose directory is missing", async ({ data, backup, to }) => {
  await run("backup", data, to);
  await Deno.remove(`${data}/${BUCKET}`, { recursive: true });
  await assertRejects(() => run("backup", data, to), StartError, "may hold the only copy");
  assertEquals(await accountOf("check", backup), { code: 0, verified: 4 });
  assertEquals(await scrub(data), { verified: 0, bucket: "leftOut" });
});

test("a backup names the versions that are not in the catalog", async ({ data, to, versionId }) => {
  changeCatalog(data, "DELETE FROM versions");
  assertEquals(await accountOf("backup", data, to), {
    code: 1,
    verified: 3,
    [`bucket/a (version ${versionId})`]: "leftOut",
  });
});

test("a scrub that is interrupted at any step counts each item once, and names the error", async ({ data }) => {
  await using store = await open(data);
  for (let steps = 1, hasEnded = false; !hasEnded; steps++) {
    let left = steps;
    const pace = () => --left === 0 ? Promise.reject(new Error("the disk hangs")) : unpaced();
    const first = openScrub(data, store.index.integrity, pace);
    hasEnded = await first.runPass().then(() => true, () => false);
    assertEquals(
      /the disk hangs/.test(first.listProblems().map(describeProblem).join()),
      !hasEnded,
    );
    const resumed = openScrub(data, store.index.integrity);
    await resumed.runPass();
    assertEquals(outcomes(resumed.status().lastPass.account), { verified: 4 });
  }
});

test("a check or a scrub that release 0.3.0 interrupted starts over", async ({ data }) => {
  const point = {
    place: [BUCKET, "done", ""],
    counts: { buckets: 1, objects: 3, bytes: 23, unrecorded: 0 },
  };
  const check = {
    isRepair: false,
    startedMs: 1,
    point,
    problemCount: 0,
    repairedCount: 0,
    problems: [],
  };
  const pass = { startedMs: 1, bytes: 23, found: 0, unrepairable: 0, percent: 99 };
  const save = (name, state) =>
    Deno.writeTextFile(`${data}/.index/${name}.json`, JSON.stringify({ format: 1, ...state }));
  await save("check", check);
  await save("scrub", { running: { ...pass, point }, last: { ...pass, endedMs: 2 } });
  assertEquals(openScrub(data, undefined).status().lastPass.account, null);
  assertEquals(await accountOf("check", data), { code: 0, verified: 4 });
  assertEquals(await scrub(data), { verified: 4 });
});

test("a file with a placeholder ETag of release 0.3.0 is hashed, also as a noncurrent version", async ({ data }) => {
  for (const [table, key, size] of [["objects", "b", 10], ["versions", "a", 3]]) {
    const etag = placeholderEtag(BUCKET, key, { size, mtimeMs: 5 });
    changeCatalog(data, `UPDATE ${table} SET etag = '${etag}', modified = 5 WHERE key = '${key}'`);
  }
  {
    await using store = await open(data);
    const { etag } = await store.head(at("b"));
    await store.index.integrity.hashing.run(unpaced);
    const info = await store.head(at("b"));
    assertEquals([info.etag, findContentHash(info)], [etag, md5Of("bytes of b")]);
  }
  assertEquals((await scrub(data)).verified, 3);
  assertEquals(await scrub(data), { verified: 4 });
});
