/**
 * Tests that acknowledged objects whose files cannot be materialized are not lost and do not affect
 * other buckets.
 */

import { assertEquals, assertMatch } from "@std/assert";
import { diskFiles, type Files } from "../../src/base/disk/files.ts";
import { describeProblem } from "../../src/base/problem.ts";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import {
  assertCode,
  at,
  BUCKET,
  createBucket,
  listNames,
  put,
  readText,
} from "../contract/object_store/support.ts";
import { STUCK_KEYS_PER_BUCKET_MAX } from "../../src/standalone/files/write_faults.ts";

const OTHER = "other";

interface Fixture {
  readonly store: FileStore;
  readonly dataDir: string;
  readonly reports: readonly string[];
  /** Makes writes to the directory `locked` of any bucket fail or succeed. */
  lock(isLocked: boolean): void;
  /** Closes the store and opens it again. */
  reopen(): Promise<FileStore>;
}

function test(name: string, run: (fixture: Fixture) => Promise<void>): void {
  Deno.test(`stuck files: ${name}`, async () => {
    const dataDir = await Deno.makeTempDir({ prefix: "zs3-stuck-" });
    let isLocked = true;
    const files: Files = {
      ...diskFiles,
      rename(from, to) {
        if (isLocked && to.includes("/locked/")) {
          throw Object.assign(new Deno.errors.PermissionDenied("not allowed"), { code: "EACCES" });
        }
        diskFiles.rename(from, to);
      },
    };
    const reports: string[] = [];
    const report = (what: string) => void reports.push(what);
    const log = { onFault: report, onRecovery: report };
    try {
      const open = () => openFileStore({ dataDir, durability: "relaxed", files, ...log });
      let store = await open();
      const reopen = async () => {
        await store[Symbol.asyncDispose]();
        return store = await open();
      };
      try {
        for (const bucket of [BUCKET, OTHER]) await createBucket(store, bucket);
        await run({ store, dataDir, reports, lock: (wanted) => isLocked = wanted, reopen });
      } finally {
        await store[Symbol.asyncDispose]();
      }
    } finally {
      await Deno.remove(dataDir, { recursive: true });
    }
  });
}

test("a single stuck key refuses writes but can be read and deleted", async ({ store, dataDir, reports }) => {
  await put(store, "locked/a", "text");
  await assertCode(put(store, "locked/a", "newer"), "ServiceUnavailable");
  assertEquals(await readText(store, "locked/a"), "text");
  await put(store, "free", "text");
  assertEquals(Deno.readTextFileSync(`${dataDir}/${BUCKET}/free`), "text");
  assertEquals(await listNames(store), ["free", "locked/a"]);
  assertEquals(await store.findOutage("writes"), undefined);
  assertMatch(await store.findOutage("buckets") ?? "", /cannot be materialized/);
  assertMatch(
    (await store.index.listProblems()).map(describeProblem).join(),
    /files of the bucket bucket/,
  );
  await store.delete(at("locked/a"));
  assertEquals(await store.findOutage("buckets"), undefined);
  assertEquals(await store.index.listProblems(), []);
  assertEquals(await listNames(store), ["free"]);
  assertEquals(reports.length, 2, reports.join("\n"));
});

test("many stuck keys block writes to their own bucket only", async ({ store, dataDir, reports, lock }) => {
  const keys = Array.from({ length: STUCK_KEYS_PER_BUCKET_MAX }, (_, n) => `locked/${n}`);
  for (const key of keys) await put(store, key, key);
  while (!await isRefused(put(store, "locked/more", "x"))) await pause();
  await assertCode(put(store, "elsewhere", "x"), "ServiceUnavailable");
  await put(store, "free", "text", { bucket: OTHER });
  for (const key of keys) assertEquals(await readText(store, key), key);
  assertEquals([...Deno.readDirSync(`${dataDir}/.tmp`)].filter(({ isFile }) => isFile), []);
  assertEquals(reports.length, 1, reports.join("\n"));
  lock(false);
  while (reports.length < 2) await pause();
  await put(store, "elsewhere", "x");
  for (const key of keys) assertEquals(Deno.readTextFileSync(`${dataDir}/${BUCKET}/${key}`), key);
});

test("pending entries survive a restart", async ({ store, dataDir, lock, reopen }) => {
  await put(store, "locked/a", "text");
  const again = await reopen();
  assertEquals(await readText(again, "locked/a"), "text");
  assertEquals(await listNames(again), ["locked/a"]);
  lock(false);
  for (let n = 0; n < 2; n++) await reopen(); // Closing materializes pending entries.
  assertEquals(Deno.readTextFileSync(`${dataDir}/${BUCKET}/locked/a`), "text");
});

async function isRefused(request: Promise<unknown>): Promise<boolean> {
  return await request.then(() => false, () => true);
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 20));
}
