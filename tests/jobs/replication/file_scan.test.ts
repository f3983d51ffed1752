/** Tests the intervals between the searches for changed files, in virtual time. */

import { assertEquals, assertMatch } from "@std/assert";
import { FileScan } from "../../../src/jobs/replication/sync/file_scan.ts";
import type { WatchGap } from "../../../src/store/key_index.ts";

/** Polls every second, and returns the seconds at which searches of one second each began. */
async function simulate(gap: WatchGap | undefined, changeSeconds: number[], endSecond: number) {
  const [scan, starts] = [new FileScan(), []];
  let [second, isChanged] = [0, true];
  const fileChanges = {
    findWatchGap: () => gap,
    revisionOf: () => 0,
    countReports: () => 0,
    openSearch: () => async (search, isForced) => {
      if (isChanged || isForced) await search();
      isChanged = false;
    },
  };
  const context = {
    store: { index: { fileChanges }, list: () => (starts.push(second++), {}) },
    target: { rules: [{ prefix: "", isEnabled: true }] },
    progress: {},
    timers: { elapsed: () => second * 1000, now: () => second * 1000 },
    signal: new AbortController().signal,
  };
  for (; second < endSecond; second++) {
    isChanged ||= changeSeconds.includes(second);
    await scan.runIfDue(context);
  }
  return { starts, note: scan.note };
}

Deno.test("a watched bucket is searched right after a change, and not otherwise", async () => {
  assertEquals(await simulate(undefined, [70, 73], 300), { starts: [0, 70, 81], note: undefined });
});

Deno.test("only the attributes of covered files make the record of the folders due", async () => {
  const files = ["log", "copied"].map((key) => ({ key, mode: 0o600 }));
  const tree = {
    listFolders: () => [{ prefix: "", mode: 0o755, isEmpty: false, files }],
  };
  const [scan, past] = [new FileScan(), {}];
  let nowMs = 0;
  const search = async () => {
    nowMs += 60_000;
    await scan.runIfDue({
      store: { index: { tree }, list: () => ({}) },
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

Deno.test("a bucket that cannot be watched is searched at the stated interval", async () => {
  const { starts, note } = await simulate({ kind: "failed", reason: "no watches" }, [], 300);
  assertEquals(starts, [0, 31, 132, 233]);
  assertMatch(note, /every 101 seconds, because .*no watches/);
});
