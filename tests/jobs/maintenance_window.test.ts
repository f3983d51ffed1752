/** Tests that lifecycle rules and the scrub read the disks only in the maintenance window. */

import { assertEquals } from "@std/assert";
import { silentLog as log } from "../../src/base/log.ts";
import { Lifecycle } from "../../src/jobs/lifecycle.ts";
import { Scrub } from "../../src/jobs/maintenance/scrub.ts";
import { parseDailyWindow } from "../../src/server/config/flags/values.ts";
import { BUCKET, createBucket, listNames, put } from "../contract/object_store/support.ts";
import { changedStore, openMemoryStore } from "../support/stores/memory_store.ts";
import { runJob } from "../support/stores/run_job.ts";
import { TempDir } from "../support/temp_dir.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;
const START_MS = new Date(2027, 0, 1, 12).getTime();
const stamp = (ms: number) => `${new Date(ms).getDate()} at ${new Date(ms).getHours()}`;

Deno.test("lifecycle lists a bucket in the window, and daily only when something is due soon", async () => {
  const clock = { nowMs: START_MS, now: () => clock.nowMs };
  const inner = await openMemoryStore({ clock });
  await createBucket(inner, BUCKET);
  const rule = { id: "r", isEnabled: true, filter: {}, expiration: { kind: "days", days: 17 } };
  await inner.updateBucket(BUCKET, { settings: { lifecycle: JSON.stringify([rule]) } });
  await put(inner, "key", "text");
  const listed = new Set();
  const store = changedStore(inner, {
    listVersions: (...all) => (listed.add(stamp(clock.nowMs)), inner.listVersions(...all)),
  });
  const window = parseDailyWindow("03:00");
  const fileChanges = { revisionOf: () => 0 };
  const job = new Lifecycle({ store, clock, log, dayMs: DAY_MS, window, fileChanges });
  for (; clock.nowMs < START_MS + 21 * DAY_MS; clock.nowMs += HOUR_MS) await runJob(job, store);
  assertEquals([...listed].slice(0, 5), ["1 at 12", "8 at 3", "14 at 3", "15 at 3", "16 at 3"]);
  assertEquals(await listNames(inner), []);
});

Deno.test("a scheduled scrub pauses outside the window, and a requested one does not", async () => {
  await using temp = await TempDir.make();
  await Deno.mkdir(`${temp.path}/.index`);
  let nowMs = START_MS;
  const reads = [];
  // Each of three objects takes an hour.
  const check = (watch, from) =>
    Promise.try(() => {
      for (let next = from?.next ?? 0; next < 3;) {
        reads.push(stamp(nowMs));
        nowMs += HOUR_MS;
        watch.passed({ next: ++next });
      }
    });
  const scrub = new Scrub({
    integrity: { check },
    dataDir: temp.path,
    intervalMs: 3 * DAY_MS,
    window: parseDailyWindow("03:00-05:00"),
    createPace: () => {},
    timers: { now: () => nowMs, elapsed: () => nowMs },
    log,
  });
  const pass = { listBuckets: () => Promise.resolve([]), report() {} };
  for (; nowMs < START_MS + 7 * DAY_MS; nowMs += HOUR_MS) await scrub.run(pass);
  assertEquals(reads.splice(0), ["5 at 3", "5 at 4", "6 at 3", "8 at 3", "8 at 4"]);
  scrub.start();
  await scrub.run(pass);
  assertEquals([reads, scrub.status().running], [["8 at 12"], null]);
});

Deno.test("a scrub under a clock that was ahead does not postpone the next one", async () => {
  await using temp = await TempDir.make();
  await Deno.mkdir(`${temp.path}/.index`);
  const time = { elapsedMs: 0, aheadMs: 400 * DAY_MS };
  const passes = [];
  const open = () =>
    new Scrub({
      integrity: { check: () => Promise.resolve(void passes.push(time.elapsedMs / HOUR_MS)) },
      dataDir: temp.path,
      intervalMs: DAY_MS,
      createPace: () => {},
      timers: {
        now: () => START_MS + time.aheadMs + time.elapsedMs,
        elapsed: () => time.elapsedMs,
      },
      log,
    });
  const pass = { listBuckets: () => Promise.resolve([]), report() {} };
  const first = open();
  first.start();
  await first.run(pass);
  time.aheadMs = 0;
  const scrub = open();
  for (; time.elapsedMs < 2 * DAY_MS; time.elapsedMs += HOUR_MS) await scrub.run(pass);
  // The first hour lets a clock that is only late after a boot be set.
  assertEquals(passes, [0, 1, 25]);
});
