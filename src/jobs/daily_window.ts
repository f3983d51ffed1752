/**
 * The time of day that all routine reading of the disks shares, so that they can sleep otherwise.
 */

import { DAY_MS } from "../base/quantities.ts";

/** Times are minutes after local midnight. Without an end, work continues until it is done. */
export interface DailyWindow {
  readonly startMinute: number;
  readonly endMinute?: number | undefined;
}

/** Returns the time at which the window last opened, at or before `nowMs`. */
export function lastOpeningMs({ startMinute }: DailyWindow, nowMs: number): number {
  const today = atMinute(nowMs, 0, startMinute);
  return today <= nowMs ? today : atMinute(nowMs, -1, startMinute);
}

/** Returns the time at which the window next opens, at or after `timeMs`. */
export function nextOpeningMs({ startMinute }: DailyWindow, timeMs: number): number {
  const today = atMinute(timeMs, 0, startMinute);
  return today >= timeMs ? today : atMinute(timeMs, 1, startMinute);
}

export function isOpen(window: DailyWindow, nowMs: number): boolean {
  const { startMinute, endMinute } = window;
  if (endMinute === undefined) return true;
  return nowMs < atMinute(lastOpeningMs(window, nowMs), endMinute > startMinute ? 0 : 1, endMinute);
}

/** Returns whether work that has been due since `dueMs` may run now. No window means any time. */
export function admits(window: DailyWindow | undefined, dueMs: number, nowMs: number): boolean {
  if (window === undefined || dueMs > nowMs) return dueMs <= nowMs;
  return dueMs <= lastOpeningMs(window, nowMs) && isOpen(window, nowMs);
}

/**
 * Returns whether work that runs once in each opening may run again. A last run in the future was
 * dated by a wrong clock, and postpones nothing.
 */
export function admitsAgain(window: DailyWindow, lastMs: number, nowMs: number): boolean {
  return admits(window, lastMs > nowMs ? -Infinity : lastMs + 1, nowMs);
}

/** Returns the window for work with this interval. Work that runs more than daily has none. */
export function windowFor(window: DailyWindow, intervalMs: number): DailyWindow | undefined {
  return intervalMs >= DAY_MS ? window : undefined;
}

function atMinute(timeMs: number, daysLater: number, minute: number): number {
  const date = new Date(timeMs);
  date.setDate(date.getDate() + daysLater);
  return date.setHours(0, minute, 0, 0);
}
