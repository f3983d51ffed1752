/**
 * Handles contention between proposals for one record. All but one are preempted, and retry after a
 * backoff.
 */

import { backoffMs } from "../../../base/async/backoff.ts";
import type { Random } from "../../../base/async/clock.ts";
import { sleep, type Timers } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import type { Timestamp } from "../records/record.ts";

const PROPOSAL_PAUSE_MS = 10; // the initial backoff after a proposal is preempted
const PROPOSAL_PAUSE_MS_MAX = 200;
const SLOW_PROPOSAL_MS = 1_000; // caps the proposal duration that scales the backoff

/** Thrown when a proposal is preempted by one with a higher ballot. */
export class Preempted extends Error {
  constructor(readonly ballot: Timestamp | undefined) {
    super("preempted by a concurrent change of the record");
    this.name = "Preempted";
  }
}

/** Returns the error that a client receives when contention does not resolve in time. */
export function busy(cause: unknown): S3Error {
  return new S3Error("ServiceUnavailable", {
    message: "Too many requests change this object or bucket at the same time. Please try again.",
    cause,
  });
}

/**
 * Sleeps with exponential backoff and jitter, so that competing proposers do not collide again. The
 * backoff scales with `tookMs`, the duration of the last attempt, to suit slow nodes. That duration
 * is capped, because the machine may have been suspended for minutes.
 */
export function backOff(
  timers: Timers,
  random: Random,
  attempt: number,
  tookMs: number,
): Promise<void> {
  const slowMs = Math.min(tookMs, SLOW_PROPOSAL_MS);
  const firstMs = Math.max(PROPOSAL_PAUSE_MS, slowMs / 2);
  const msMax = backoffMs(attempt, firstMs, Math.max(PROPOSAL_PAUSE_MS_MAX, 2 * slowMs));
  const [byte = 0] = random.bytes(1);
  return sleep(timers, msMax * byte / 256);
}
