/**
 * Follows the system clock with pure functions, so that a wrong clock neither expires nor reorders
 * the past. A jump forward cannot be told from a stop of the server, so neither ages the past.
 */

import { DAY_MS, HOUR_MS } from "../../../base/quantities.ts";
import type { KeyState, Timing } from "./key_past.ts";
import type { Period } from "./retention.ts";

export interface PastClock {
  /** The present time. While the system clock is behind, it advances with the running time. */
  readonly nowMs: number;
  /** The periods that the server has not witnessed, oldest first. */
  readonly skips: readonly Skip[];
  /** The last readings that were too late, and the last that were too early. */
  readonly ahead?: WrongReadings | undefined;
  readonly behind?: WrongReadings | undefined;
  readonly isBehind?: boolean;
}

interface Span extends Period {
  readonly untilMs: number;
}

interface Skip extends Span {
  /** The time from which the clock had been behind, if this skip ended that. */
  readonly behindMs?: number | undefined;
}

interface WrongReadings extends Span {
  readonly byMs: number;
  /** The most by which the error exceeds `byMs`, because a stop hides part of a step back. */
  readonly doubtMs?: number;
}

/** The smallest difference that counts as a jump. The clocks of a cluster differ by less. */
const JUMP_MS_MIN = HOUR_MS;
const SKIPS_MAX = 200;

/** Takes a reading of the system clock, after the server has run for `ranMs`. */
export function observeClock(clock: PastClock, readMs: number, ranMs: number): PastClock {
  const expectedMs = clock.nowMs + ranMs;
  const byMs = expectedMs - readMs;
  if (byMs < JUMP_MS_MIN) {
    const skip = { fromMs: expectedMs, untilMs: readMs, behindMs: findBehindMs(clock) };
    const skips = byMs > -JUMP_MS_MIN ? clock.skips : [...clock.skips, skip].slice(-SKIPS_MAX);
    return { ...clock, nowMs: readMs, skips, isBehind: false };
  }
  // A step back that matches a recent skip corrects that skip. Any other needs the owner's answer.
  const undone = clock.skips.findLast(({ fromMs, untilMs }) =>
    Math.abs(untilMs - fromMs - byMs) <= Math.max(JUMP_MS_MIN, byMs / 10) &&
    expectedMs - untilMs <= byMs
  );
  if (undone) return setBack({ ...clock, nowMs: expectedMs }, readMs, undone.untilMs);
  const fromMs = Math.min(readMs, clock.isBehind && clock.behind ? clock.behind.fromMs : readMs);
  return { ...clock, nowMs: expectedMs, isBehind: true, behind: { fromMs, untilMs: readMs, byMs } };
}

/** Adopts an earlier time as the right one. The readings since `fromMs` were too late. */
export function setBack(clock: PastClock, nowMs: number, fromMs = nowMs): PastClock {
  const byMs = clock.nowMs - nowMs;
  const shift = (ms: number): number => ms >= fromMs ? ms - byMs : ms;
  const skips = clock.skips
    .map((it) => ({ ...it, fromMs: shift(it.fromMs), untilMs: shift(it.untilMs) }))
    .filter((skip) => skip.fromMs < skip.untilMs);
  // The clock cannot have been further ahead than the jump that made it wrong.
  const jumpsMs = clock.skips.map((skip) => skip.untilMs - skip.fromMs);
  const doubtMs = Math.max(0, (jumpsMs.findLast((ms) => ms > byMs - JUMP_MS_MIN) ?? 0) - byMs);
  return { nowMs, skips, ahead: { fromMs, untilMs: clock.nowMs, byMs, doubtMs } };
}

/** Returns the time `ageMs` ago, without the skips that exceed a day or a tenth of that age. */
export function timeAtAge({ nowMs, skips }: PastClock, ageMs: number): number {
  return skips.reduceRight((atMs, { fromMs, untilMs }) => {
    const isLeftOut = untilMs > atMs && untilMs - fromMs > Math.min(ageMs / 10, DAY_MS);
    return isLeftOut ? atMs - (untilMs - fromMs) : atMs;
  }, nowMs - ageMs);
}

/** Corrects a time that was recorded while the clock was ahead. It is idempotent. */
export function correctRecorded(clock: PastClock | undefined, ms: number): number {
  if (clock?.ahead === undefined) return ms;
  const { nowMs, ahead } = clock;
  const isWrong = ms > nowMs + JUMP_MS_MIN && ms >= ahead.fromMs - JUMP_MS_MIN;
  return isWrong ? Math.min(nowMs, ms - ahead.byMs) : ms;
}

/** Corrects the times of states, which are newest first, and preserves their order. */
export function redate<T extends Period & Pick<KeyState, "uncertainMs">>(
  states: readonly T[],
  clock: PastClock | undefined,
): readonly T[] {
  if (states.every(({ fromMs }) => correctRecorded(clock, fromMs) === fromMs)) return states;
  let lastMs = 0;
  return states.toReversed().map((state) => {
    const fromMs = Math.max(lastMs, correctRecorded(clock, state.fromMs));
    const after = (ms: number | undefined) =>
      ms && Math.max(fromMs + 1, correctRecorded(clock, ms));
    const untilMs = after(state.untilMs);
    const earliestMs = findEarliestMs(clock, state.uncertainMs ?? state.untilMs);
    lastMs = untilMs ?? fromMs;
    return { ...state, fromMs, untilMs, uncertainMs: after(earliestMs ?? state.uncertainMs) };
  }).reverse();
}

/** Corrects the times of queued changes. */
export function correctTiming(clock: PastClock, timing: Timing): Timing {
  const { changesMs, unseenMs } = timing;
  const earliestMs = findEarliestMs(clock, unseenMs ?? changesMs?.[0]);
  return {
    ...timing,
    changesMs: changesMs?.map((ms) => correctReading(clock, ms)),
    unseenMs: earliestMs ?? (unseenMs && correctReading(clock, unseenMs)),
  };
}

/** Corrects a reading of the system clock, such as the time of a queued change. */
export function correctReading(clock: PastClock, ms: number): number {
  const { nowMs, behind } = clock;
  const marginMs = JUMP_MS_MIN / 2;
  if (behind && ms > behind.fromMs - marginMs && ms < behind.untilMs + marginMs) {
    return Math.min(nowMs, ms + behind.byMs);
  }
  return ms > nowMs + JUMP_MS_MIN ? Math.min(nowMs, correctRecorded(clock, ms)) : ms;
}

/** Returns whether the time of a new object may be wrong. */
export function isInDoubt({ nowMs, skips, isBehind }: PastClock): boolean {
  return isBehind ||
    skips.some(({ fromMs, untilMs }) => untilMs - fromMs > Math.max(DAY_MS, nowMs - untilMs));
}

/**
 * Returns the periods in which a wrong clock may have misdated changes. If a long skip was a jump,
 * the changes before or after it really happened within it. A later long stop can hide the
 * correction of that jump, so the run in between is in doubt too, unless it outlasted the jump.
 */
export function listDoubts(clock: PastClock): Period[] {
  const skips = clock.skips.filter((it) => it.behindMs || it.untilMs - it.fromMs > DAY_MS);
  const doubts = skips.map(({ fromMs, untilMs, behindMs = fromMs }) => {
    const later = skips.findLast((it) => it.fromMs - untilMs < untilMs - fromMs);
    return { fromMs: behindMs, untilMs: Math.max(untilMs, later?.fromMs ?? 0) };
  });
  const behindMs = findBehindMs(clock);
  return behindMs === undefined ? doubts : [...doubts, { fromMs: behindMs }];
}

/** Replaces the recorded doubts, except for those that precede the skips which the clock has. */
export function updateDoubts(recorded: readonly Period[], clock: PastClock): Period[] {
  const doubts = listDoubts(clock);
  const firstMs = Math.min(...[...clock.skips, ...doubts].map(({ fromMs }) => fromMs));
  const isEarlier = ({ fromMs, untilMs = Infinity }: Period): boolean =>
    fromMs < firstMs && untilMs <= clock.nowMs;
  return [...recorded.filter(isEarlier), ...doubts];
}

/** Returns the time from which changes have been dated by the running time, if they still are. */
function findBehindMs({ isBehind, behind }: PastClock): number | undefined {
  return isBehind && behind ? behind.fromMs + behind.byMs : undefined;
}

/** Returns the earliest true time of a reading, if its correction may date it too late. */
function findEarliestMs(clock: PastClock | undefined, ms = 0): number | undefined {
  const { byMs = 0, doubtMs = 0 } = clock?.ahead ?? {};
  return doubtMs > 0 && correctRecorded(clock, ms) !== ms ? ms - byMs - doubtMs : undefined;
}
