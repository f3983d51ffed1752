/**
 * Handles contention between proposals for one record. All but one are preempted, and retry after a
 * backoff.
 */

import { backoffMs } from "../../../base/async/backoff.ts";
import type { Random } from "../../../base/async/clock.ts";
import { sleep, type Timers } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import type { VersionClock } from "../records/hybrid_clock.ts";
import type { Timestamp } from "../records/record.ts";

const PROPOSAL_PAUSE_MS = 10; // the initial backoff after a proposal is preempted
const PROPOSAL_PAUSE_MS_MAX = 200;
const SLOW_PROPOSAL_MS = 1_000; // caps the proposal duration that scales the backoff
const BACKOFF_FACTOR_MAX = 4; // the longest backoff, as a multiple of the proposal duration
const RETRIES_MAX = 20;
const BUSY = "Too many requests change this object or bucket at the same time. Please try again.";

export interface Proposer {
  readonly clock: VersionClock;
  readonly timers: Timers;
  readonly random: Random;
}

/** Thrown when a proposal is preempted by one with a higher ballot. */
export class Preempted extends Error {
  constructor(readonly ballot: Timestamp | undefined) {
    super("preempted by a concurrent change of the record");
    this.name = "Preempted";
  }
}

/** Repeats a proposal with higher ballots while it is preempted. Throws ServiceUnavailable. */
export async function propose<T>(
  { clock, timers, random }: Proposer,
  attempt: (ballot: Timestamp) => Promise<T>,
  mayRetry = (retries: number): boolean => retries < RETRIES_MAX,
): Promise<T> {
  let longestMs = 0;
  for (let retries = 0;; retries++) {
    const startMs = timers.elapsed();
    try {
      return await attempt(await clock.next());
    } catch (cause) {
      if (!(cause instanceof Preempted)) throw cause;
      if (!mayRetry(retries)) throw new S3Error("ServiceUnavailable", { message: BUSY, cause });
      if (cause.ballot !== undefined) clock.observe(cause.ballot);
    }
    // An attempt that is preempted early does not show how long the competing one needs.
    longestMs = Math.max(longestMs, timers.elapsed() - startMs);
    await backOff(timers, random, retries, longestMs);
  }
}

/**
 * Sleeps with exponential backoff and jitter, so that competing proposers do not collide again. The
 * backoff scales with `tookMs`, the duration of the longest attempt, to suit slow nodes. That
 * duration is capped, because the machine may have been suspended for minutes.
 */
export function backOff(
  timers: Timers,
  random: Random,
  attempt: number,
  tookMs: number,
): Promise<void> {
  const slowMs = Math.min(tookMs, SLOW_PROPOSAL_MS);
  const firstMs = Math.max(PROPOSAL_PAUSE_MS, slowMs / 2);
  const capMs = Math.max(PROPOSAL_PAUSE_MS_MAX, BACKOFF_FACTOR_MAX * slowMs);
  const msMax = backoffMs(attempt, firstMs, capMs);
  const [byte = 0] = random.bytes(1);
  return sleep(timers, msMax * byte / 256);
}
