/** Tests that the restart of a cluster node does not list large buckets again. */

import { assertEquals, assertRejects } from "@std/assert";
import { systemTimers } from "../../src/base/async/timers.ts";
import { silentLog as log } from "../../src/base/log.ts";
import { Lifecycle } from "../../src/jobs/lifecycle.ts";
import { Quotas } from "../../src/jobs/quotas/quotas.ts";
import { BUCKET, createBucket, put } from "../contract/object_store/support.ts";
import { changedStore, openMemoryStore } from "../support/stores/memory_store.ts";
import { runJob } from "../support/stores/run_job.ts";
import { TempDir } from "../support/temp_dir.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

/** Returns a bucket that lists `keys` objects of four bytes, which takes ten virtual seconds. */
async function openBucket(keys: number) {
  const clock = { nowMs: new Date(2027, 0, 1, 12).getTime(), now: () => clock.nowMs };
  const inner = await openMemoryStore({ clock });
  await createBucket(inner, BUCKET);
  const info = await put(inner, "key", "text");
  const entries = Array.from({ length: keys }, (_, n) => {
    return { kind: "object", isLatest: true, object: { ...info, meta: info.meta, key: `${n}` } };
  });
  let listings = 0;
  const store = changedStore(inner, {
    listVersions() {
      listings++;
      clock.nowMs += 10_000;
      return Promise.resolve({ entries });
    },
  });
  const isListedBy = async (job) => {
    listings = 0;
    await runJob(job, store);
    return listings > 0;
  };
  return { clock, store, isListedBy };
}

Deno.test("the nodes share the daily lifecycle run of a large bucket", async () => {
  const { clock, store, isListedBy } = await openBucket(10_000);
  const setRule = (days) => {
    const rule = { id: "r", isEnabled: true, filter: {}, expiration: { kind: "days", days } };
    return store.updateBucket(BUCKET, { settings: { lifecycle: JSON.stringify([rule]) } });
  };
  const window = { startMinute: 180 };
  const start = () => new Lifecycle({ store, clock, log, dayMs: DAY_MS, window, isCluster: true });
  await setRule(100);
  const interrupted = { run: (pass) => start().run({ ...pass, signal: AbortSignal.abort() }) };
  await runJob(interrupted, store);
  const first = start();
  const second = start();
  assertEquals([await isListedBy(first), await isListedBy(second)], [true, false]);
  clock.nowMs += DAY_MS;
  assertEquals([await isListedBy(second), await isListedBy(first)], [true, false]);
  await setRule(200);
  assertEquals([await isListedBy(start()), await isListedBy(start())], [true, false]);
});

for (const whenFull of ["evict", "refuse"]) {
  Deno.test(`a short, clean restart keeps the count of a quota (${whenFull})`, async () => {
    await using temp = await TempDir.make();
    const { clock, store, isListedBy } = await openBucket(5);
    const quota = { bytes: 30, whenFull };
    await store.updateBucket(BUCKET, { settings: { quota: JSON.stringify(quota) } });
    const folder = `${temp.path}/reads`;
    const start = (isCluster = true) => {
      const startMs = clock.nowMs;
      const timers = { ...systemTimers, now: clock.now, elapsed: () => clock.nowMs - startMs };
      return new Quotas({ store, clock, timers, log, folder, isCluster });
    };
    const isListedAfter = async (minutes, isCluster = true) => {
      clock.nowMs += minutes * MINUTE_MS;
      await using quotas = start(isCluster);
      const isListed = await isListedBy(quotas);
      if (whenFull === "evict") assertEquals(quotas.describeCache(BUCKET).bytes, 20);
      else await assertRejects(() => quotas.reserve(BUCKET, quota, 11), Error, "quota exceeded");
      return isListed;
    };
    assertEquals([await isListedAfter(0), await isListedAfter(1)], [true, false]);
    assertEquals(await isListedAfter(11), true, "after a long absence");
    start(); // This node is never closed.
    assertEquals(await isListedAfter(0), true, "after a crash");
    {
      await using quotas = start();
      clock.nowMs += 33 * MINUTE_MS;
      assertEquals(await isListedBy(quotas), false);
    }
    assertEquals(await isListedAfter(1), true, "when the routine listing is due");
    assertEquals(await isListedAfter(0, false), true, "on a single server");
  });
}
