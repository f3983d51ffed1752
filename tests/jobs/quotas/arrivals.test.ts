/** Tests what a recorder drops for the files that another program writes into its directory. */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { appendFileSync } from "node:fs";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { LASTING_MS } from "../../../src/jobs/quotas/arrivals.ts";
import { RECENT_MS } from "../../../src/jobs/quotas/open_files.ts";
import { Quotas } from "../../../src/jobs/quotas/quotas.ts";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";

/**
 * Opens a recorder that holds three files of the default size. Time passes only in `pass`. Unless
 * it `seesWriters`, it cannot ask the system which files are open.
 */
async function openRecorder(existing = "", { ageMs = 2 * RECENT_MS, seesWriters = false } = {}) {
  const stack = new AsyncDisposableStack();
  const local = stack.use(await openLocalBucket());
  const { store, bucket, dataDir } = local;
  // The first pass ends at the present, so that uploads have recent dates.
  const startMs = Date.now() - 1000;
  let passedMs = 0;
  const now = () => startMs + passedMs;
  const timers = { ...systemTimers, elapsed: () => systemTimers.elapsed() + passedMs };
  const target = { isDown: false, sent: "" };
  const copies = {
    open: () => ({
      isDown: target.isDown,
      findHold: ({ key }) => target.sent.includes(key) ? undefined : "it is not copied",
      isInFlight: () => false,
      forget() {},
      [Symbol.dispose]() {},
    }),
  };
  const limit = (bytes: number) => {
    const quota = JSON.stringify({ bytes, whenFull: "evict", dropsUnsent: true });
    return store.updateBucket(bucket, { settings: { quota } });
  };
  const write = (keys: string, { bytes = 100, ageMs = 0 } = {}) => {
    for (const key of keys) {
      const path = `${dataDir}/${bucket}/${key}`;
      appendFileSync(path, new Uint8Array(bytes));
      passedMs += 10;
      Deno.utimeSync(path, new Date(now() - ageMs), new Date(now() - ageMs));
    }
  };
  write(existing, { ageMs });
  await limit(350);
  const folder = `${dataDir}/.index/reads`;
  const options = { store, folder, timers, log: silentLog, clock: { now }, copies };
  const isOpenForWriting = seesWriters ? (file) => store.index.isOpenForWriting(file) : undefined;
  const quotas = store.quotas = stack.use(new Quotas({ ...options, isOpenForWriting }));
  quotas.describeCache(bucket);
  const recorder = {
    ...local,
    target,
    limit,
    write,
    open: (key: string) => Deno.openSync(`${dataDir}/${bucket}/${key}`, { append: true }),
    async upload(keys: string) {
      for (const key of keys) {
        const body = ReadableStream.from([new Uint8Array(100)]);
        await store.put({ bucket, key, body, sizeHint: 100, finalize: () => NO_META });
      }
    },
    kinds: () => quotas.listProblems().map(({ kind }) => kind),
    /** Runs the job after this time, and returns the files that are left. */
    async pass(ms = RECENT_MS) {
      passedMs += ms;
      await store.index.expireScans(bucket);
      quotas.describeCache(bucket);
      await quotas.maintainCaches({ signal: new AbortController().signal });
      const query = { prefix: "", delimiter: "", limit: 100, after: { kind: "start" } };
      return (await store.list(bucket, query)).entries.map(({ object }) => object.key).join("");
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  await recorder.pass(1000);
  return recorder;
}

for (const isDown of [true, false]) {
  Deno.test(`the oldest files go for new ones, on a ${isDown ? "dead" : "slow"} line`, async () => {
    await using recorder = await openRecorder();
    recorder.target.isDown = isDown;
    recorder.write("zyxwv");
    assertEquals([await recorder.pass(1000), recorder.kinds()], ["vwxyz", []]);
    assertEquals([await recorder.pass(), recorder.kinds()], ["vwx", ["unsent-dropped"]]);
    // A program that never pauses does not stop the drops.
    for (const keys of ["abcd", "efgh"]) {
      await recorder.pass();
      recorder.write(keys);
    }
    assertEquals(await recorder.pass(1000), "bcdefgh");
    recorder.target.sent = "h";
    assertEquals(await recorder.pass(), "efg");
  });
}

Deno.test("files are dropped in the order of their arrival, although their dates are late", async () => {
  await using recorder = await openRecorder("z");
  recorder.target.isDown = true;
  recorder.write("yx", { ageMs: DAY_MS });
  await recorder.pass();
  recorder.write("wv", { ageMs: 2 * DAY_MS });
  await recorder.pass();
  assertEquals(await recorder.pass(LASTING_MS), "vwx");
  recorder.write("ut", { ageMs: 3 * DAY_MS });
  assertEquals(await recorder.pass(), "tuv");
});

Deno.test("an old file that is written again stays, and a huge one costs no other", async () => {
  await using recorder = await openRecorder("abc");
  recorder.target.isDown = true;
  recorder.write("h", { bytes: 400 });
  await recorder.pass();
  assertEquals([await recorder.pass(LASTING_MS), recorder.kinds()], ["abch", [
    "recorder-overfull",
  ]]);
  recorder.write("de", { ageMs: RECENT_MS });
  recorder.write("a", { bytes: 1 });
  assertEquals([await recorder.pass(1000), recorder.kinds()], ["acdeh", ["unsent-dropped"]]);
});

Deno.test("a first scan, restored files and a smaller size drop nothing while the target works", async () => {
  await using recorder = await openRecorder("abcde");
  recorder.write("fg", { ageMs: DAY_MS });
  assertEquals(await recorder.pass(), "abcdefg");
  await recorder.limit(250);
  assertEquals([await recorder.pass(LASTING_MS), recorder.kinds()], ["abcdefg", [
    "recorder-overfull",
  ]]);
  // The camera continues while the backlog is being sent.
  recorder.target.sent = "ab";
  recorder.write("h");
  assertEquals(await recorder.pass(), "cdefgh");
  recorder.target.isDown = true;
  assertEquals(await recorder.pass(), "cdefgh");
  assertEquals([await recorder.pass(LASTING_MS), recorder.kinds()], ["gh", ["unsent-dropped"]]);
});

Deno.test("a restore into a full recorder succeeds, and drops nothing while the target works", async () => {
  await using recorder = await openRecorder("abc");
  const { store, bucket } = recorder;
  const { size, etag, modifiedMs, meta } = await store.head({ bucket, key: "a" });
  const restore = (key: string) => {
    const body = ReadableStream.from([new Uint8Array(100)]);
    return store.rewrite({ bucket, key, size, etag, modifiedMs, meta }, undefined, body, {});
  };
  for (const key of "xy") await restore(key);
  assertEquals([await recorder.pass(), recorder.kinds()], ["abcxy", []]);
  recorder.target.sent = "b";
  await restore("z");
  assertEquals(await recorder.pass(), "acxyz");
  recorder.target.isDown = true;
  await recorder.pass();
  assertEquals(await recorder.pass(LASTING_MS), "xyz");
});

const LINUX = { ignore: Deno.build.os !== "linux" };

for (const sent of ["", "labcdefgh"]) {
  Deno.test(`an idle ${sent ? "sent" : "unsent"} log stays until it is closed`, LINUX, async () => {
    await using recorder = await openRecorder("l", { seesWriters: true });
    recorder.target.sent = sent;
    {
      using _log = recorder.open("l");
      recorder.write("abcd");
      assertEquals(await recorder.pass(DAY_MS), sent ? "cdl" : "bcdl");
      await recorder.upload("efg");
      assertStringIncludes(await recorder.pass(DAY_MS), "fgl");
    }
    recorder.write("h");
    assertEquals(await recorder.pass(DAY_MS), "fgh");
  });
}

Deno.test("closed files count immediately, and an open one costs no recording", LINUX, async () => {
  await using recorder = await openRecorder("", { seesWriters: true });
  recorder.write("abcdefg");
  assertEquals(await recorder.pass(1000), "efg");
  recorder.write("l");
  using _log = recorder.open("l");
  recorder.write("l", { bytes: 200 });
  assertEquals(await recorder.pass(1000), "efgl");
});

Deno.test("a sent log that is reopened for each line waits for its turn", LINUX, async () => {
  await using recorder = await openRecorder("ab", { seesWriters: true });
  recorder.target.sent = "l";
  recorder.write("lc");
  assertEquals(await recorder.pass(61_000), "bcl");
});

Deno.test("a sent log with a line per minute is evicted only once it has rested", async () => {
  await using recorder = await openRecorder("l", { ageMs: 0 });
  recorder.target.sent = "labcdefgh";
  for (const keys of ["abcd", "efgh"]) {
    recorder.write(keys);
    assertStringIncludes(await recorder.pass(61_000), "l");
    recorder.write("l", { bytes: 1 });
  }
  assertEquals(await recorder.pass(61_000), "ghl");
  recorder.write("xyz");
  assertEquals(await recorder.pass(61_000), "xyz");
});

for (const sent of ["", "labcde"]) {
  Deno.test(`uploads displace ${sent ? "sent" : "unsent"} uploads, and no open file`, async () => {
    await using recorder = await openRecorder("l");
    recorder.target.isDown = true;
    // No listing has seen this change when the uploads need room.
    recorder.write("l", { bytes: 100 });
    recorder.target.sent = sent;
    await recorder.upload("abcde");
    assertEquals(await recorder.pass(1000), sent ? "el" : "cdel");
  });
}

Deno.test("a closed log that has just changed outlasts later uploads", LINUX, async () => {
  await using recorder = await openRecorder("l", { ageMs: 0, seesWriters: true });
  recorder.target.sent = "l";
  await recorder.upload("abcde");
  assertEquals(await recorder.pass(1000), "del");
});

Deno.test("after a start, recent files make room for uploads", LINUX, async () => {
  await using recorder = await openRecorder("abc", { ageMs: 0, seesWriters: true });
  await recorder.upload("d");
  assertEquals(await recorder.pass(1000), "bcd");
});

Deno.test("old files that are copied in drop nothing during a brief outage", async () => {
  await using recorder = await openRecorder("abc");
  recorder.target.isDown = true;
  recorder.write("wxyz", { ageMs: DAY_MS });
  assertEquals([await recorder.pass(33_000), recorder.kinds()], ["abcwxyz", []]);
  assertEquals(await recorder.pass(LASTING_MS), "xyz");
});
