/** Eviction follows the sequence of uses, whatever the clock says. */

import { assert, assertEquals } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import { Eviction } from "../../../src/jobs/quotas/eviction.ts";
import { Quotas } from "../../../src/jobs/quotas/quotas.ts";
import { UseTable } from "../../../src/jobs/quotas/use_table.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { allVersions, infoOf } from "../../../src/store/all_versions.ts";
import { runJob } from "../../support/stores/run_job.ts";
import { TempDir } from "../../support/temp_dir.ts";

const bucket = "rec";

/** Runs a server whose bucket holds nine recordings, and returns the keys that are left. */
async function boot(dataDir: string, wrongMs: number, work, quota = {}) {
  const clock = { now: () => Date.now() + wrongMs };
  const options = { dataDir, durability: "relaxed", objectClock: clock, onFault() {} };
  await using store = await openFileStore(options);
  if (!await store.findBucket(bucket)) await store.createBucket(bucket, { acl: "private" });
  const settings = { quota: JSON.stringify({ bytes: 100, whenFull: "evict", ...quota }) };
  await store.updateBucket(bucket, { settings });
  const folder = `${dataDir}/.index/reads`;
  await using quotas = new Quotas({ store, folder, timers: systemTimers, log: silentLog, clock });
  store.quotas = quotas;
  await runJob(quotas, store);
  await work(async (keys: string) => {
    for (const key of keys) {
      const body = new Blob(["0123456789"]).stream();
      await store.put({ bucket, key, body, finalize: () => NO_META });
    }
  }, store);
  await quotas.maintainCaches({ signal: new AbortController().signal });
  return (await Array.fromAsync(allVersions(store, bucket), ([it]) => infoOf(it).key)).join("");
}

for (const days of [-400, 400]) {
  Deno.test(`a boot with a clock that is off by ${days} days keeps the newest files`, async () => {
    await using dir = await TempDir.make();
    await boot(dir.path, 0, (put) => put("zyxwvutsrq"));
    const left = await boot(dir.path, days * DAY_MS, async (put, store) => {
      await store.head({ bucket, key: "z" });
      await put("fedcba");
    });
    assertEquals(left, "abcdefqrsz");
    assertEquals(await boot(dir.path, 0, (put) => put("123456")), "123456abcd");
  });
}

Deno.test("a write that the table has missed is the newest, whatever its date is", async () => {
  await using dir = await TempDir.make();
  await boot(dir.path, 0, (put) => put("bcdefghij"));
  await Deno.writeTextFile(`${dir.path}/rec/a`, "0123456789");
  await Deno.utime(`${dir.path}/rec/a`, 1e9, 1e9);
  assertEquals(await boot(dir.path, 0, (put) => put("kl")), "adefghijkl");
});

Deno.test("an entry from the future does not keep later entries from expiring", async () => {
  await using dir = await TempDir.make();
  await boot(dir.path, 400 * DAY_MS, (put) => put("a"));
  await boot(dir.path, 0, (put) => put("b"));
  assertEquals(await boot(dir.path, 2 * DAY_MS, () => {}, { unusedMs: DAY_MS }), "a");
});

Deno.test("expiry under a late clock does not read the whole table in one turn", async () => {
  await using dir = await TempDir.make();
  using table = new UseTable({ path: `${dir.path}/uses.db`, onFault() {} });
  for (let key = 0; key < 5000; key++) table.touch(`${key}`, 1, Date.now());
  let reads = 0;
  const oldest = table.oldest.bind(table);
  table.oldest = (after) => oldest(after).filter(() => ++reads);
  const eviction = new Eviction({
    table,
    openFiles: new Set(),
    clock: { now: () => DAY_MS },
    timers: systemTimers,
  });
  await eviction.runBatch({ findBytes: () => Infinity, expiresBeforeMs: 0 });
  assert(reads > 0 && reads < 2500, `${reads}`);
});

Deno.test("the table of release 1.0.0-rc.3 keeps its order", async () => {
  await using dir = await TempDir.make();
  await boot(dir.path, 0, (put) => put("abcdefghij"));
  const table = new DatabaseSync(`${dir.path}/.index/reads/rec@uses.db`);
  table.exec(`ALTER TABLE uses DROP COLUMN usedMs; ALTER TABLE uses RENAME position TO usedMs;
    UPDATE uses SET usedMs = ${Date.now() + 1000} WHERE key = x'61'; PRAGMA user_version = 1`);
  table.close();
  assertEquals(await boot(dir.path, -400 * DAY_MS, (put) => put("kl")), "adefghijkl");
});
