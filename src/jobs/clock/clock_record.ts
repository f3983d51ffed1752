/** Reads and writes the file in which a server records what its clock has done. */

import { dirname } from "node:path";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { StateFile } from "../../base/disk/state_file.ts";
import { unlessThrown } from "../../base/errors.ts";
import type { ClockSequence, Span } from "./clock_sequence.ts";
import type { MisdatedLocks } from "./misdated_locks.ts";
import type { WrongDates } from "./wrong_dates.ts";

export interface ClockRecord {
  readonly sequence: ClockSequence;
  readonly dates: WrongDates;
  /** The wrong dates that have not been searched for locked versions yet. */
  readonly unsearched: readonly Span[];
  readonly locks: readonly MisdatedLocks[];
  /** Whether an earlier record was damaged, and the owner has not accepted that yet. */
  readonly isLost?: boolean;
}

export function newRecord(nowMs: number): ClockRecord {
  return {
    sequence: { nowMs, skips: [] },
    dates: { jumps: [], late: [] },
    unsearched: [],
    locks: [],
  };
}

/** Fails closed: a damaged or unreadable file may have called any earlier date wrong. */
export function loadRecord(path: string, nowMs: number): ClockRecord {
  const stored = unlessThrown(Error, () => fileAt(path).find());
  if (stored && isSound(stored)) return stored;
  const savedMs = unlessThrown(Error, () => diskFiles.stat(path)?.mtimeMs ?? "missing");
  if (savedMs === "missing") return newRecord(nowMs);
  // The file's own time still reveals a clock that is late at this start.
  const lostMs = Math.max(nowMs, Math.floor(savedMs ?? nowMs));
  return { ...newRecord(lostMs), dates: { jumps: [], late: [], lostMs }, isLost: true };
}

/**
 * Saves the record durably, because a damaged file delays every expiry. A full disk may still let
 * the file be overwritten. If that fails halfway, the next start finds the damage and delays
 * expiry. A missing file is created at that risk only if the record `hasNewDates`.
 */
export async function saveRecord(
  path: string,
  record: ClockRecord,
  hasNewDates: boolean,
): Promise<void> {
  const file = fileAt(path);
  try {
    diskFiles.makeDirectory(dirname(path), PRIVATE_FOLDER);
    await file.save(record);
  } catch (error) {
    if (!hasNewDates && !file.exists()) throw error;
    await file.overwrite(record);
  }
}

function fileAt(path: string): StateFile<ClockRecord | null> {
  return new StateFile(diskFiles, path, "clock.json");
}

function isSound({ sequence, dates, unsearched, locks }: ClockRecord): boolean {
  const areSpans = (spans: readonly Span[]) =>
    Array.isArray(spans) &&
    spans.every((span) => [span?.fromMs, span?.untilMs].every(Number.isFinite));
  return [sequence?.nowMs, dates?.lostMs ?? 0].every(Number.isFinite) && Array.isArray(locks) &&
    [sequence.skips, dates?.jumps, dates?.late, unsearched].every(areSpans);
}
