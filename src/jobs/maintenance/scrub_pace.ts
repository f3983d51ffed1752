/** Slows background reads down to a maximum rate, and much further while requests are arriving. */

import { ReadRateLimiter } from "../../base/async/read_rate_limiter.ts";
import { sleep, type Timers } from "../../base/async/timers.ts";
import type { CheckWatch } from "./check.ts";

const SCRUB_SLICE_MS = 2; // the work between two rests, which bounds the delay that a request sees
export const SCRUB_BUSY_SHARE = 0.04; // the scrub's share of the time while requests are arriving
/** The share of object repair, which is larger because clients cannot read a damaged object. */
export const REPAIR_BUSY_SHARE = 0.5;
/** The longest rest, so that a saturated server still makes progress. */
const SCRUB_REST_MS_MAX = 2_000;

export interface PaceOptions {
  readonly timers: Timers;
  readonly bytesPerSecondMax: number;
  /** Returns whether the server has handled a request since the last call. */
  readonly wasBusy: () => boolean;
  /** The share of the time for the work on a busy server, by default that of the scrub. */
  readonly busyShare?: number;
}

/**
 * Returns the function that a reader awaits after each step. It throws once `signal` is aborted.
 *
 * The time between two calls counts as work, including the waits for the disk and for the event
 * loop. A busier disk or thread therefore causes longer rests.
 */
export function createPace(
  { timers, bytesPerSecondMax, wasBusy, busyShare = SCRUB_BUSY_SHARE }: PaceOptions,
  signal: AbortSignal,
): CheckWatch["pace"] {
  const limiter = new ReadRateLimiter(bytesPerSecondMax, timers);
  let resumedMs = timers.elapsed();
  let workedMs = 0;
  return async (bytes) => {
    workedMs += timers.elapsed() - resumedMs;
    if (workedMs >= SCRUB_SLICE_MS) {
      const restMs = wasBusy() ? workedMs * (1 / busyShare - 1) : 0;
      workedMs = 0;
      await sleep(timers, Math.min(restMs, SCRUB_REST_MS_MAX), signal);
    }
    await limiter.spend(bytes, signal);
    signal.throwIfAborted();
    resumedMs = timers.elapsed();
  };
}
