/**
 * Decides what the times of a file prove about its bytes. A new change time (ctime) is only a
 * reason to read the file. It never proves an edit, because chmod, a hard link and a move to
 * another disk also give a decayed file a new one.
 */

import type { FileStat } from "../../base/disk/files.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import { wasWritten } from "../../store/rows/object_row.ts";
import { HOUR_MS } from "../../base/quantities.ts";

/** Deno 2.9 rounds a change time down to a whole second. */
const CTIME_STEP_MS = 1000;
/** The clock of the file system lags by up to one tick of the kernel. */
export const CLOCK_TICK_MS = 20;
/** The longest time by which a change time precedes the change. */
export const CTIME_LAG_MS = CTIME_STEP_MS + CLOCK_TICK_MS;
/** The amount that marks a recorded change time as provisional. */
const PROVISIONAL_MS = 1;

const SHIFT_MS_MAX = 24 * HOUR_MS;
/** The resolutions of modification times on exFAT, on HFS+ and in tar, and on FAT. */
const MTIME_STEPS_MS = [10, 1000, 2000];
const COARSEST_STEP_MS = Math.max(...MTIME_STEPS_MS);

/**
 * Returns the value of `ObjectRow.ctime` for a file whose reading began at `readMs`. Another change
 * within the same second would be invisible, so such a value is valid only until that second ends.
 */
export function ctimeToRecord({ ctimeMs = 0 }: FileStat, readMs: number): number {
  return ctimeMs + (isSameStep(ctimeMs, readMs) ? PROVISIONAL_MS : 0);
}

/** Returns whether the file may have changed since zs3 last wrote or hashed it. */
export function hasNewCtime(
  { ctime, modified }: Pick<ObjectRow, "ctime" | "modified">,
  { ctimeMs = 0 }: FileStat,
): boolean {
  if (ctime === ctimeMs) return false;
  if (typeof ctime !== "number") return ctimeMs > modified;
  return ctime !== ctimeMs + PROVISIONAL_MS || !isSameStep(ctimeMs, Date.now());
}

/** Returns whether the file changed so recently that the watcher may not have reported it yet. */
export function isJustChanged({ ctimeMs = 0 }: FileStat): boolean {
  return Math.abs(Date.now() - ctimeMs) < 2 * CTIME_STEP_MS;
}

/**
 * Returns the time until a write is sure to change the file's mtime. It is positive only for a file
 * that was just written on a file system with coarse times, such as FAT.
 */
export function msUntilNextMtime({ mtimeMs }: FileStat, nowMs: number): number {
  const isCoarse = mtimeMs % 1000 === 0 && mtimeMs - nowMs <= COARSEST_STEP_MS;
  return isCoarse ? mtimeMs + COARSEST_STEP_MS + CLOCK_TICK_MS - nowMs : -Infinity;
}

/** Returns whether a program has written to the file, so that different bytes are not decay. */
export function isEdited(row: ObjectRow, { mtimeMs }: FileStat): boolean {
  const isRounded = MTIME_STEPS_MS.some((step) => mtimeMs === row.mtime - row.mtime % step);
  return wasWritten(row) || !(isRounded || isSameOrShifted(row.mtime, mtimeMs));
}

/** Compares two times, ignoring the whole hours that FAT adds when the time zone changes. */
export function isSameOrShifted(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= SHIFT_MS_MAX && (aMs - bMs) % HOUR_MS === 0;
}

function isSameStep(ctimeMs: number, nowMs: number): boolean {
  return nowMs >= ctimeMs && nowMs < ctimeMs + CTIME_LAG_MS;
}

/** Returns whether `now` describes the file `before`, either unchanged or with more bytes. */
export function isUnchangedOrGrown(before: FileStat, now: FileStat): boolean {
  if (now.ino !== before.ino) return false;
  return now.size > before.size || (now.size === before.size && now.mtimeMs === before.mtimeMs);
}

/** Returns the ctime. Deno reports its whole seconds, so an mtime in that second is more exact. */
export function findChangedMs({ ctimeMs, mtimeMs }: FileStat): number | undefined {
  return ctimeMs && Math.max(ctimeMs, Math.min(mtimeMs, ctimeMs + CTIME_STEP_MS - 1));
}
