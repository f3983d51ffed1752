/**
 * Follows the system clock with a sequence that never runs backward, whatever it does. A position
 * in that sequence is a time, which equals the clock's reading unless the clock has gone back.
 * These pure functions never decide which of two readings was right. Only the owner does that.
 */

import { DAY_MS, HOUR_MS } from "../../base/quantities.ts";

export interface ClockSequence {
  /** The present position. While the system clock is behind, it advances with the running time. */
  readonly nowMs: number;
  /** The stops of the server and the forward jumps of the clock that exceeded a day. */
  readonly skips: readonly Span[];
  readonly isBehind?: boolean;
  readonly behind?: Trailing | undefined;
  /** The last period whose changes may be later than their positions, which omit any stop. */
  readonly doubt?: Span | undefined;
  /** The reading to which the clock went back, if the owner has accepted that. */
  readonly setBackMs?: number | undefined;
  /** The form of `setBackMs` in release 0.6.0: the last wrong reading, and its error. */
  readonly ahead?: { readonly untilMs: number; readonly byMs: number } | undefined;
}

export interface Span {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** The last run of readings that trailed the sequence. */
interface Trailing extends Span {
  readonly byMs: number;
  /** The reading since which the clock has trailed by that same amount. */
  readonly steadyMs?: number | undefined;
}

/** The largest step back that is ignored. */
export const TOLERANCE_MS = 10_000;
/** A smaller step back needs no answer, and the sequence follows it after a day. */
const ANSWERED_MS_MIN = HOUR_MS / 2;
const SKIPS_MAX = 200;

/** Takes a reading of the system clock, after the server has run for `ranMs`. */
export function observeClock(clock: ClockSequence, readMs: number, ranMs: number): ClockSequence {
  const expectedMs = clock.nowMs + ranMs;
  const byMs = expectedMs - readMs;
  const old = clock.isBehind ? clock.behind : undefined;
  if (byMs <= TOLERANCE_MS) {
    const skip = { fromMs: expectedMs, untilMs: readMs };
    const skips = -byMs > DAY_MS ? [...clock.skips, skip].slice(-SKIPS_MAX) : clock.skips;
    // A clock that was behind has jumped past the sequence, so the positions in between are too
    // early by an unknown amount.
    const doubt = old && -byMs > TOLERANCE_MS
      ? { ...skip, fromMs: old.fromMs + old.byMs }
      : clock.doubt;
    return { ...clock, nowMs: readMs, skips, doubt, isBehind: false };
  }
  // Only the last step back can be the correction that the owner later accepts.
  const steadyMs = old && Math.abs(byMs - old.byMs) <= TOLERANCE_MS ? old.steadyMs : readMs;
  const fromMs = Math.min(readMs, old?.fromMs ?? readMs);
  const behind = { fromMs, untilMs: readMs, byMs, steadyMs };
  return byMs < ANSWERED_MS_MIN && readMs - fromMs > DAY_MS
    ? { ...clock, nowMs: readMs, isBehind: false, behind: undefined }
    : { ...clock, nowMs: expectedMs, isBehind: true, behind };
}

/** Returns by how much the clock is behind, if the owner must set it or accept it. */
export function findUnansweredMs({ isBehind, behind }: ClockSequence): number | undefined {
  return isBehind && behind && behind.byMs >= ANSWERED_MS_MIN ? behind.byMs : undefined;
}

/** Continues the sequence from a clock that has gone back, because the owner says it is right. */
export function acceptClock(clock: ClockSequence, nowMs: number): ClockSequence {
  const setBackMs = clock.behind?.steadyMs ?? nowMs;
  return { nowMs, skips: endSpans(clock.skips, setBackMs), setBackMs };
}

/** Returns the parts of the spans that precede `endMs`. */
export function endSpans(spans: readonly Span[], endMs: number): Span[] {
  return spans.filter(({ fromMs }) => fromMs < endMs)
    .map(({ fromMs, untilMs }) => ({ fromMs, untilMs: Math.min(untilMs, endMs) }));
}
