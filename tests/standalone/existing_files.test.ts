/** Tests listings and the indexer on directories that other programs have filled. */

import { mkdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { systemClock } from "../../src/base/async/clock.ts";
import { systemTimers } from "../../src/base/async/timers.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { silentLog } from "../../src/base/log.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { Lifecycle } from "../../src/jobs/lifecycle.ts";
import { Quotas } from "../../src/jobs/quotas/quotas.ts";
import { listObjects } from "../../src/store/listing.ts";
import { SCAN_WINDOWS } from "../../src/standalone/objects/directory_scan.ts";
import { compareUtf8 } from "../../src/store/names.ts";
import { put } from "../contract/object_store/support.ts";
import { runJob } from "../support/stores/run_job.ts";
import { withSeed } from "../support/seed.ts";
import { TempDir } from "../support/temp_dir.ts";

const START = { prefix: "", delimiter: "", after: { kind: "start" }, limit: 2 };

async function openWith(keys) {
  const stack = new AsyncDisposableStack();
  stack.adopt({ ...SCAN_WINDOWS }, (usual) => void Object.assign(SCAN_WINDOWS, usual));
  // Small windows make a directory of a few files behave like a huge one.
  Object.assign(SCAN_WINDOWS, { listing: 3, indexing: 8 });
  const { path } = stack.use(await TempDir.make());
  const write = (key) => {
    mkdirSync(dirname(`${path}/bucket/${key}`), { recursive: true });
    writeFileSync(`${path}/bucket/${key}`, key);
  };
  mkdirSync(`${path}/bucket`);
  keys.forEach(write);
  const opened = [];
  const open = (file, ...rest) => (opened.push(file), diskFiles.open(file, ...rest));
  const files = { ...diskFiles, open };
  const store = stack.use(await openFileStore({ dataDir: path, durability: "relaxed", files }));
  const openedKeys = () => [...new Set(opened.flatMap((file) => file.split("/bucket/")[1] ?? []))];
  const remove = (key) => rmSync(`${path}/bucket/${key}`, { force: true });
  return Object.assign(stack, {
    path,
    store,
    indexer: store.index.indexer,
    write,
    remove,
    openedKeys,
  });
}

const namesOf = ({ entries }) => entries.map((entry) => entry.prefix ?? entry.object.key);
const numbered = (count, name) => Array.from({ length: count }, (_, n) => name(100 + n));

Deno.test("a page of a large folder indexes only its window, and the indexer does the rest", async () => {
  await using world = await openWith(numbered(200, (n) => `file${n}`));
  const { store, indexer } = world;
  const after = { kind: "key", key: "file150" };
  assertEquals(namesOf(await store.list("bucket", { ...START, after })), ["file151", "file152"]);
  assertEquals(world.openedKeys().sort(), ["file151", "file152"]);
  assert(indexer.progress.filesAdded <= 2 * SCAN_WINDOWS.listing);
  assertEquals(indexer.progress.foldersLeft, 1);

  await runJob(indexer, store);
  assertEquals(indexer.progress, undefined);
  assertEquals((await store.index.survey()).value.buckets.get("bucket").objects, 200);
  assertEquals(world.openedKeys().length, 2);
});

Deno.test("listing subfolders indexes one file of each, and reads none", async () => {
  await using world = await openWith(numbered(200, (n) => `d${n % 4}/e${n % 7}/file${n}`));
  const page = await world.store.list("bucket", { ...START, delimiter: "/", limit: 10 });
  assertEquals(namesOf(page), ["d0/", "d1/", "d2/", "d3/"]);
  assertEquals([world.indexer.progress.filesAdded, world.openedKeys()], [4, []]);
});

Deno.test("lifecycle lists only the prefixes of its rules, and reads only the files that are due", async () => {
  await using world = await openWith(["logs/new", "logs/old", "logs/sub/old", "other/old"]);
  const { store, path } = world;
  // A file's age starts when it is discovered, unless its date is later.
  const clock = { now: () => Date.now() + 4 * 86_400_000 };
  utimesSync(`${path}/bucket/logs/new`, new Date(), new Date(clock.now()));
  const expiration = { kind: "days", days: 2 };
  const lifecycle = JSON.stringify([
    { id: "nested", isEnabled: true, filter: { prefix: "logs/sub/" }, expiration },
    { id: "logs", isEnabled: true, filter: { prefix: "logs/" }, expiration },
    { id: "disabled", isEnabled: false, filter: {}, expiration },
    { id: "uploads", isEnabled: true, filter: {}, uploadDays: 1 },
  ]);
  await store.updateBucket("bucket", { settings: { lifecycle } });
  const job = new Lifecycle({ store, clock, log: silentLog, dayMs: 86_400_000 });
  await runJob(job, store);
  assertEquals(world.openedKeys().sort(), ["logs/old", "logs/sub/old"]);
  assertEquals(world.indexer.progress.filesAdded, 3);
  const page = await store.list("bucket", { ...START, limit: 10 });
  assertEquals(namesOf(page), ["logs/new", "other/old"]);
});

Deno.test("a quota counts existing files without reading them", async () => {
  await using world = await openWith(numbered(10, (n) => `d${n % 2}/f${n}`));
  const { store, path: folder } = world;
  const options = { store, folder, clock: systemClock, timers: systemTimers, log: silentLog };
  await using quotas = new Quotas(options);
  const quota = { bytes: 10 * "d0/f100".length + 1, whenFull: "refuse" };
  using _lastByte = await quotas.reserve("bucket", quota, 1);
  await assertRejects(() => quotas.reserve("bucket", quota, 1), Error, "quota exceeded");
  assertEquals(world.openedKeys(), []);
});

Deno.test("listings are correct while files change and the indexer runs", () =>
  withSeed(import.meta.url, async (random) => {
    const name = () => random.pick(["a", "b", "b-", "c", "é", "\uffee", "😀"]) + random.below(4);
    const folder = () => random.pick(["", "", "", `${name()}.d/`, `x/${name()}.d/`]);
    const newKey = () => folder() + name();
    for (let round = 0; round < 6; round++) {
      const keys = new Set(Array.from({ length: 80 }, newKey));
      await using world = await openWith([...keys]);
      const { store } = world;
      let indexing = Promise.resolve();
      for (let step = 0; step < 30; step++) {
        const key = newKey();
        const change = random.pick(["write", "remove", "put", "index", "none", "none"]);
        if (change === "index") indexing = indexing.then(() => runJob(world.indexer, store));
        if (change === "write") world.write(key);
        if (change === "put") await put(store, key, "x");
        if (change === "write" || change === "put") keys.add(key);
        if (change === "remove") {
          world.remove(key);
          keys.delete(key);
        }
        const query = {
          prefix: random.pick(["", "", "b", "x/", folder()]),
          delimiter: random.pick(["", "/", "/", "-"]),
          after: random.pick([{ kind: "start" }, { kind: "key", key: newKey() }]),
          limit: random.pick([1, 4, 1000]),
        };
        const actual = await store.list("bucket", query);
        const expected = listModel(keys, query);
        assertEquals([namesOf(actual), actual.next], [namesOf(expected), expected.next]);
      }
      await indexing;
    }
  }));

function listModel(keys, query) {
  const isIn = (key, { from, to }) =>
    (from.kind === "from"
      ? compareUtf8(key, from.key) >= 0
      : compareUtf8(key, from.place.key) > 0) &&
    (to === undefined || compareUtf8(key, to) < 0);
  const sorted = [...keys].sort(compareUtf8);
  const scan = (range, limit) =>
    sorted.filter((key) => isIn(key, range)).slice(0, limit).map((key) => ({ key }));
  return listObjects(scan, query);
}
