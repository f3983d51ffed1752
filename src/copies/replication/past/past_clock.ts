/** Places the changes of a copy's past in the sequence of the server's clock, as pure functions. */

import { DAY_MS } from "../../../base/quantities.ts";
import { type ClockSequence, TOLERANCE_MS } from "../../../jobs/clock/clock_sequence.ts";
import type { Dating, Timing } from "./key_past.ts";
import type { Period } from "./retention.ts";

/**
 * Returns the time `ageMs` ago, not counting the skips. The expiry thus advances by at most a day
 * beyond the time for which the server has run, however far the clock jumps.
 */
export function timeAtAge({ nowMs, skips }: ClockSequence, ageMs: number): number {
  return skips.reduceRight((atMs, { fromMs, untilMs }) => {
    // Release 0.6.0 also stored shorter skips.
    return untilMs > atMs && untilMs - fromMs > DAY_MS ? atMs - (untilMs - fromMs) : atMs;
  }, nowMs - ageMs);
}

/** Returns the position of a reading, such as the time of a queued change. */
export function placeReading(clock: ClockSequence, ms: number): number {
  const { nowMs, behind } = clock;
  const isBehind = behind && ms > behind.fromMs - TOLERANCE_MS &&
    ms < behind.untilMs + TOLERANCE_MS;
  return isBehind ? Math.min(nowMs, ms + behind.byMs) : placeRecorded(clock, ms);
}

/** Moves a position that the sequence no longer reaches to the moment when the clock went back. */
export function placeRecorded(clock: ClockSequence | undefined, ms: number): number {
  return clock?.setBackMs && ms > clock.nowMs + TOLERANCE_MS ? clock.setBackMs : ms;
}

/** Places queued changes, and adds the date of the last one if it disagrees with its position. */
export function placeTiming(clock: ClockSequence, timing: Timing): Timing {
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
  clock: ClockSequence | undefined,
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
export function isInDoubt({ nowMs, skips, isBehind }: ClockSequence): boolean {
  return isBehind ||
    skips.some(({ fromMs, untilMs }) => untilMs - fromMs > Math.max(DAY_MS, nowMs - untilMs));
}
