/** Tests what a recorder drops for the files that another program writes into its directory. */

import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { appendFileSync } from "node:fs";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { LASTING_MS } from "../../../src/jobs/quotas/arrivals.ts";
import { REST_MS } from "../../../src/jobs/quotas/open_files.ts";
import { Quotas } from "../../../src/jobs/quotas/quotas.ts";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";

/** Opens a recorder that holds three files of the default size. Time passes only in `pass`. */
async function openRecorder(existing = "", ageMs = 2 * REST_MS) {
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
  const quotas = store.quotas = stack.use(new Quotas(options));
  quotas.describeCache(bucket);
  const recorder = {
    ...local,
    target,
    limit,
    write,
    async upload(keys: string) {
      for (const key of keys) {
        const body = ReadableStream.from([new Uint8Array(100)]);
        await store.put({ bucket, key, body, sizeHint: 100, finalize: () => NO_META });
      }
    },
    kinds: () => quotas.listProblems().map(({ kind }) => kind),
    /** Runs the job after this time, and returns the files that are left. */
    async pass(ms = REST_MS) {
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
  recorder.write("de", { ageMs: REST_MS });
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

Deno.test("a restore into a full recorder drops no recording", async () => {
  await using recorder = await openRecorder("abc");
  const { store, bucket } = recorder;
  const { size, etag, modifiedMs, meta } = await store.head({ bucket, key: "a" });
  const info = { bucket, key: "old", size, etag, modifiedMs, meta };
  const restore = () =>
    store.rewrite(info, undefined, ReadableStream.from([new Uint8Array(100)]), {});
  await assertRejects(restore, Error, "until they are replicated");
  recorder.target.sent = "b";
  await restore();
  assertEquals(await recorder.pass(), "acold");
});

Deno.test("a sent log with a line per minute is evicted only once it has rested", async () => {
  await using recorder = await openRecorder("l", 0);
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

Deno.test("after a start, recent files make room for uploads", async () => {
  await using recorder = await openRecorder("abc", 0);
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
