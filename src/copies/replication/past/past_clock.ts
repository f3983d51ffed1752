/**
 * Places changes in a sequence that never runs backward, whatever the system clock does. A position
 * in that sequence is a time, which equals the clock's reading unless the clock has gone back.
 * These pure functions never decide which of two readings was right. Only the owner does that.
 */

import { DAY_MS, HOUR_MS } from "../../../base/quantities.ts";
import type { Dating, Timing } from "./key_past.ts";
import type { Period } from "./retention.ts";

export interface PastClock {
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

interface Span extends Period {
  readonly untilMs: number;
}

/** The last run of readings that trailed the sequence. */
interface Trailing extends Span {
  readonly byMs: number;
  /** The reading since which the clock has trailed by that same amount. */
  readonly steadyMs?: number | undefined;
}

/** The largest step back that is ignored. */
const TOLERANCE_MS = 10_000;
/** A smaller step back needs no answer, and the sequence follows it after a day. */
const ANSWERED_MS_MIN = HOUR_MS / 2;
const SKIPS_MAX = 200;

/** Takes a reading of the system clock, after the server has run for `ranMs`. */
export function observeClock(clock: PastClock, readMs: number, ranMs: number): PastClock {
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
export function findUnansweredMs({ isBehind, behind }: PastClock): number | undefined {
  return isBehind && behind && behind.byMs >= ANSWERED_MS_MIN ? behind.byMs : undefined;
}

/** Continues the sequence from a clock that has gone back, because the owner says it is right. */
export function acceptClock(clock: PastClock, nowMs: number): PastClock {
  const setBackMs = clock.behind?.steadyMs ?? nowMs;
  const skips = clock.skips.filter(({ fromMs }) => fromMs < setBackMs)
    .map(({ fromMs, untilMs }) => ({ fromMs, untilMs: Math.min(untilMs, setBackMs) }));
  return { nowMs, skips, setBackMs };
}

/**
 * Returns the time `ageMs` ago, not counting the skips. The expiry thus advances by at most a day
 * beyond the time for which the server has run, however far the clock jumps.
 */
export function timeAtAge({ nowMs, skips }: PastClock, ageMs: number): number {
  return skips.reduceRight((atMs, { fromMs, untilMs }) => {
    // Release 0.6.0 also stored shorter skips.
    return untilMs > atMs && untilMs - fromMs > DAY_MS ? atMs - (untilMs - fromMs) : atMs;
  }, nowMs - ageMs);
}

/** Returns the position of a reading, such as the time of a queued change. */
export function placeReading(clock: PastClock, ms: number): number {
  const { nowMs, behind } = clock;
  const isBehind = behind && ms > behind.fromMs - TOLERANCE_MS &&
    ms < behind.untilMs + TOLERANCE_MS;
  return isBehind ? Math.min(nowMs, ms + behind.byMs) : placeRecorded(clock, ms);
}

/** Moves a position that the sequence no longer reaches to the moment when the clock went back. */
export function placeRecorded(clock: PastClock | undefined, ms: number): number {
  return clock?.setBackMs && ms > clock.nowMs + TOLERANCE_MS ? clock.setBackMs : ms;
}

/** Places queued changes, and adds the date of the last one if it disagrees with its position. */
export function placeTiming(clock: PastClock, timing: Timing): Timing {
  const { changesMs, unseenMs } = timing;
  const clockMs = changesMs?.at(-1) ?? 0;
  const placedMs = placeReading(clock, clockMs);
  const earliestMs = placedMs < clockMs ? 0 : clockMs;
  return {
    ...timing,
    changesMs: changesMs?.map((ms) => placeReading(clock, ms)),
    unseenMs: unseenMs && placeReading(clock, unseenMs),
    dating: clockMs && placedMs !== clockMs ? { clockMs, earliestMs } : undefined,
  };
}

/** Applies `placeRecorded` to states, which are newest first. They keep their order and dates. */
export function placeStates<T extends Period & Dating & { uncertainMs?: number | undefined }>(
  states: readonly T[],
  clock: PastClock | undefined,
): readonly T[] {
  const isAhead = (ms: number): boolean => placeRecorded(clock, ms) !== ms;
  if (!states.some(({ fromMs }) => isAhead(fromMs))) return states;
  let lastMs = -1;
  /** The last position that stays. Nothing shows how soon after it the clock was ahead. */
  const keptMs = states.find(({ fromMs }) => !isAhead(fromMs))?.fromMs ?? 0;
  const placed = states.toReversed().map((state): T => {
    const { fromMs, clockMs = fromMs } = state;
    // A reading from after the step back is one that the owner has accepted.
    const isRight = !isAhead(clockMs) && clockMs >= placeRecorded(clock, fromMs);
    lastMs = Math.max(lastMs + 1, isRight ? clockMs : placeRecorded(clock, fromMs));
    const earliestMs = isRight ? undefined : keptMs;
    return lastMs === fromMs ? state : { ...state, fromMs: lastMs, clockMs, earliestMs };
  }).reverse();
  return placed.map((state, at) => {
    const newerMs = placed[at - 1]?.fromMs ?? Infinity;
    const end = (ms: number | undefined) => ms && Math.min(Math.max(ms, state.fromMs + 1), newerMs);
    return { ...state, untilMs: end(state.untilMs), uncertainMs: end(state.uncertainMs) };
  });
}

/** Returns whether a new object needs a record, because its own time may prove wrong. */
export function isInDoubt({ nowMs, skips, isBehind }: PastClock): boolean {
  return isBehind ||
    skips.some(({ fromMs, untilMs }) => untilMs - fromMs > Math.max(DAY_MS, nowMs - untilMs));
}
