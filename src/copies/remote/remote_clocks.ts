/**
 * Remembers the servers that disagree with this machine's clock. All clients of the process share
 * this knowledge, because they share the clock.
 */

import { systemTimers } from "../../base/async/timers.ts";
import { LIMITS } from "../../base/limits.ts";

interface Difference {
  /** The server's time, less this machine's. */
  readonly leadMs: number;
  /** The value of `readClockOrigin` when that was measured. */
  readonly originMs: number;
}

/** The difference at which requests are signed with this machine's time again. */
const AGREEMENT_MS = 300_000;
/** The step of this machine's clock that makes a comparison obsolete. */
const STEP_MS = 60_000;

const differences = new Map<string, Difference>();
/** The origins whose certificates were last refused for their period of validity. */
const outOfPeriod = new Set<string>();

/** Returns a number that changes only if the clock is set or the machine is suspended. */
export function readClockOrigin(): number {
  return systemTimers.now() - systemTimers.elapsed();
}

export function hasClockStepped(originMs: number): boolean {
  return Math.abs(readClockOrigin() - originMs) > STEP_MS;
}

/** Returns what must be added to this machine's time to sign a request to the server. */
export function findLeadMs(origin: string): number {
  const difference = differences.get(origin);
  if (difference === undefined) return 0;
  if (!hasClockStepped(difference.originMs)) return difference.leadMs;
  differences.delete(origin);
  return 0;
}

/** Returns the server's lead if it exceeds what S3 tolerates. */
export function findSkewMs(origin: string): number | undefined {
  const leadMs = findLeadMs(origin);
  return Math.abs(leadMs) > LIMITS.clockSkewMsMax ? leadMs : undefined;
}

/** Returns whether the server's time or its certificate suggests that this clock is wrong. */
export function disputesClock(origin: string): boolean {
  return findSkewMs(origin) !== undefined || outOfPeriod.has(origin);
}

/**
 * Returns the server's lead according to a time that it has stated. Returns undefined if that does
 * not explain the refusal of a request that was signed with `signedLeadMs`.
 */
export function findCorrectionMs(
  stated: string | undefined,
  signedLeadMs: number,
): number | undefined {
  const leadMs = Date.parse(stated ?? "") - systemTimers.now();
  return Math.abs(leadMs - signedLeadMs) > AGREEMENT_MS ? leadMs : undefined;
}

export function noteLead(origin: string, leadMs: number): void {
  if (Math.abs(leadMs) > AGREEMENT_MS) {
    differences.set(origin, { leadMs, originMs: readClockOrigin() });
  } else differences.delete(origin);
}

/** Follows the `Date` of a server that is known to differ. Only a refusal starts a difference. */
export function noteResponse(origin: string, date: string | undefined): void {
  outOfPeriod.delete(origin);
  if (date === undefined || findLeadMs(origin) === 0) return;
  const leadMs = Date.parse(date) - systemTimers.now();
  if (Number.isFinite(leadMs)) noteLead(origin, leadMs);
}

/** Records that the server's certificate is invalid at this machine's time, until it responds. */
export function noteOutOfPeriod(origin: string): void {
  outOfPeriod.add(origin);
}
