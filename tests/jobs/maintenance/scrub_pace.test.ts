import { assert, assertAlmostEquals, assertRejects } from "@std/assert";
import type { Timers } from "../../../src/base/async/timers.ts";
import {
  createPace,
  REPAIR_BUSY_SHARE,
  SCRUB_BUSY_SHARE,
} from "../../../src/jobs/maintenance/scrub_pace.ts";

const STEPS = 1000;
const STEP_BYTES = 100_000;

/** Returns the virtual milliseconds that the steps take, of which each is 1 ms of work. */
async function measure(
  bytesPerSecondMax: number,
  isBusy: boolean,
  signal?: AbortSignal,
  busyShare?: number,
) {
  let nowMs = 0;
  const timers: Timers = {
    now: () => nowMs,
    elapsed: () => nowMs,
    after(ms, callback) {
      nowMs += ms;
      queueMicrotask(callback);
      return () => {};
    },
  };
  const options = { timers, bytesPerSecondMax, wasBusy: () => isBusy, busyShare };
  const pace = createPace(options, signal ?? new AbortController().signal);
  for (let step = 0; step < STEPS; step++) {
    nowMs++;
    await pace(STEP_BYTES);
  }
  return nowMs;
}

Deno.test("the scrub runs at its rate on an idle server, and yields on a busy one", async () => {
  assertAlmostEquals(await measure(Infinity, false), STEPS, 1);
  assert(await measure(10_000_000, false) >= 0.99 * STEPS * STEP_BYTES / 10_000);
  assertAlmostEquals(await measure(Infinity, true), STEPS / SCRUB_BUSY_SHARE, 50);
  await assertRejects(() => measure(Infinity, true, AbortSignal.abort()), DOMException);
});

Deno.test("object repair runs at half speed on a busy server", async () => {
  assertAlmostEquals(await measure(Infinity, true, undefined, REPAIR_BUSY_SHARE), 2 * STEPS, 50);
});
