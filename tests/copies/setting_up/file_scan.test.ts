/** Tests the intervals between the searches for changed files, in virtual time. */

import { assertEquals, assertMatch } from "@std/assert";
import { FileScan } from "../../../src/copies/replication/sync/file_scan.ts";
import type { WatchGap } from "../../../src/store/key_index.ts";

/** Polls every second, and returns the seconds at which searches began. A whole one takes 20. */
async function simulate(
  gap: WatchGap | undefined,
  changeSeconds: number[],
  endSecond: number,
  keyCount = 20_000,
) {
  const scan = new FileScan();
  const whole = [];
  const reported = [];
  let second = 0;
  let isChanged = false;
  const cursor = {
    findLapse: () => gap || whole.length < 2 ? "unwatched" : undefined,
    hasReports: () => isChanged,
    searchAll: (search) => (whole.push(second), second += 20, search()),
    searchReported(search) {
      reported.push(second);
      isChanged = false;
      return search({ keys: ["log"], trees: [], parents: [] });
    },
  };
  const fileChanges = { findWatchGap: () => gap, countReports: () => 0, openCursor: () => cursor };
  const context = {
    store: {
      index: { fileChanges, find: () => Promise.resolve() },
      list: () => ({ entries: new Array(keyCount) }),
    },
    target: { rules: [{ prefix: "", isEnabled: true }] },
    progress: {},
    timers: { elapsed: () => second * 1000, now: () => second * 1000 },
    signal: new AbortController().signal,
  };
  for (; second < endSecond; second++) {
    isChanged ||= changeSeconds.includes(second);
    await scan.runIfDue(context);
  }
  return { whole, reported, note: scan.note };
}

Deno.test("a reported change is searched at once, however long a whole search takes", async () => {
  assertEquals(
    await simulate(undefined, [70, 71, 72], 3000),
    { whole: [0, 26], reported: [70, 71, 74], note: undefined },
  );
});

Deno.test("only the attributes of covered files make the record of the folders due", async () => {
  const files = ["log", "copied"].map((key) => ({ key, mode: 0o600 }));
  const tree = {
    listFolders: () => [{ prefix: "", mode: 0o755, isEmpty: false, files }],
  };
  const scan = new FileScan();
  const past = {};
  let nowMs = 0;
  const search = async () => {
    nowMs += 60_000;
    await scan.runIfDue({
      store: { index: { tree }, list: () => ({ entries: [] }) },
      target: { rules: [{ prefix: "copied", isEnabled: true }] },
      progress: { past },
      timers: { elapsed: () => nowMs, now: () => nowMs },
      signal: new AbortController().signal,
    });
    return past.foldersChangedMs;
  };
  const firstMs = await search();
  files[0].mode = 0o640;
  assertEquals(await search(), firstMs);
  files[1].mode = 0o640;
  assertEquals(await search(), nowMs);
});

Deno.test("a bucket that is not fully watched is searched at the stated interval", async () => {
  const { note, ...starts } = await simulate({ kind: "failed", reason: "a share" }, [110], 5000);
  assertEquals(starts.whole.slice(0, 4), [0, 80, 160, 240]);
  assertEquals(starts.reported, [110]);
  assertMatch(note, /every 60 seconds, because .*a share/);
});

Deno.test("a change whose path is unknown is never current, and waits a tenth as long", async () => {
  const scan = new FileScan();
  let second = 0;
  let reports = 0;
  let searched = -1;
  const cursor = {
    findLapse: () => searched < reports ? "overflow" : undefined,
    hasReports: () => searched < reports,
    searchAll: (search) => (searched = reports, search()),
    searchReported() {},
  };
  const fileChanges = { findWatchGap() {}, countReports: () => reports, openCursor: () => cursor };
  const context = {
    store: { index: { fileChanges }, list: () => ({ entries: new Array(100_000) }) },
    target: { rules: [{ prefix: "", isEnabled: true }] },
    progress: {},
    timers: { elapsed: () => second * 1000, now: () => second * 1000 },
    signal: new AbortController().signal,
  };
  await scan.runIfDue(context);
  for (reports++; scan.isOutdated(fileChanges, context); await scan.runIfDue(context)) second++;
  assertEquals([second, searched], [30, 1]);
});

Deno.test("slow searches on a busy machine do not delay those of a small bucket", async () => {
  const { whole } = await simulate({ kind: "failed", reason: "a share" }, [], 180, 10);
  assertEquals(whole, [0, 50, 100, 150]);
});
