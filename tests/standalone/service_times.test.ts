/** Tests which removals by hand belong to a missing bucket's last hour of service. */

import { existsSync } from "node:fs";
import { assertEquals } from "@std/assert";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { BUCKET, createBucket, listNames } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

const MINUTE_MS = 60_000;
const DAY_MINUTES = 24 * 60;

/** Runs a store on a clock that only the test advances. Its bucket has the files a, b and c. */
function test(name: string, run: (fixture) => Promise<void>): void {
  Deno.test(name, async () => {
    await using temp = await TempDir.make();
    const dataDir = temp.path;
    const folder = `${dataDir}/${BUCKET}`;
    let nowMs = Date.now();
    const open = () =>
      openFileStore({ dataDir, durability: "relaxed", clock: { now: () => nowMs } });
    const it = {
      folder,
      record: `${dataDir}/.index/served-${BUCKET}`,
      store: await open(),
      pass: (minutes: number) => nowMs += minutes * MINUTE_MS,
      async fill(keys: string[]) {
        await createBucket(it.store, BUCKET);
        for (const key of keys) Deno.writeTextFileSync(`${folder}/${key}`, key);
        await listNames(it.store);
      },
      async remove(...keys: string[]) {
        for (const key of keys) Deno.removeSync(`${folder}/${key}`);
        await listNames(it.store);
      },
      async serveFor(minutes: number) {
        it.pass(minutes);
        await it.store.findBucket(BUCKET);
      },
      async loseFolder() {
        Deno.removeSync(folder, { recursive: true });
        await it.store.findBucket(BUCKET);
      },
      async restartAfter(work: () => unknown) {
        await it.store[Symbol.asyncDispose]();
        await work();
        it.store = await open();
      },
      listLast: () => [...it.store.recovery.findLastRemovals(BUCKET).list()].map(({ key }) => key),
    };
    try {
      await it.fill(["a", "b", "c"]);
      await run(it);
    } finally {
      await it.store[Symbol.asyncDispose]();
    }
  });
}

test("the last hour of service ends with the outage, and not with the last removal", async (it) => {
  await it.remove("a");
  await it.serveFor(30);
  await it.remove("b");
  await it.serveFor(1);
  await it.remove("c");
  await it.serveFor(40);
  await it.loseFolder();
  assertEquals(it.listLast(), ["c", "b"]);
});

test("the time during which the server was stopped is no service", async (it) => {
  await it.remove("a");
  await it.serveFor(61);
  await it.remove("b");
  await it.restartAfter(() => {
    it.pass(DAY_MINUTES);
    Deno.removeSync(it.folder, { recursive: true });
  });
  assertEquals(it.listLast(), ["b"]);
});

test("a tidy-up stays out if the disk is lost while the server is stopped", async (it) => {
  await it.remove("a");
  await it.serveFor(61);
  await it.restartAfter(() => Deno.removeSync(it.folder, { recursive: true }));
  assertEquals(it.listLast(), []);
});

test("the last removals outlast a long outage, and expire in service", async (it) => {
  await it.remove("a");
  await it.loseFolder();
  await it.restartAfter(() => it.pass(40 * DAY_MINUTES));
  assertEquals(it.listLast(), ["a"]);
  Deno.mkdirSync(it.folder);
  await it.store.index.sweep();
  assertEquals(it.listLast(), []);
});

test("without a record, as after an upgrade, the last removal ends the hour", async (it) => {
  await it.remove("a");
  await it.serveFor(20 * DAY_MINUTES);
  await it.remove("b");
  await it.loseFolder();
  await it.restartAfter(() => {
    Deno.removeSync(it.record);
    it.pass(DAY_MINUTES);
  });
  assertEquals(it.listLast(), ["b"]);
});

for (const isMissing of [false, true]) {
  test(`a new bucket inherits nothing from a ${isMissing ? "missing" : "served"} one`, async (it) => {
    await it.remove("a", "b", "c");
    await it.store.index.sweep();
    assertEquals(existsSync(it.record), true);
    if (isMissing) await it.loseFolder();
    await it.store.deleteBucket(BUCKET);
    assertEquals(existsSync(it.record), false);
    it.pass(1);
    await it.fill(["d"]);
    await it.remove("d");
    assertEquals(it.listLast(), ["d"]);
  });
}

test("more removals in one moment than one query returns are all listed once", async (it) => {
  const keys = Array.from({ length: 1001 }, (_, n) => `${n}`);
  for (const key of keys) Deno.writeTextFileSync(`${it.folder}/${key}`, "");
  await it.store.list(BUCKET, { prefix: "", delimiter: "", limit: 2000, after: { kind: "start" } });
  await it.remove(...keys);
  assertEquals(it.listLast().sort(), keys.sort());
});
