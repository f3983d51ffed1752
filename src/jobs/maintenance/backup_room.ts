/** Decides whether a backup fits on its disk, and which `--keep` would. These functions are pure. */

import { MiB } from "../../base/limits.ts";
import { DAY_MS } from "../../base/quantities.ts";
import { KEEP_MS_DEFAULT } from "./backup.ts";

export interface BackupSpace {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

/** The files that one run drops or replaces. */
export interface DroppedFiles {
  readonly timeMs: number;
  /** The space that their removal frees. */
  readonly bytes: number;
  /** Their number and size in each bucket. */
  readonly buckets: ReadonlyMap<string, { readonly files: number; readonly bytes: number }>;
}

/** One directory of `.missing`. */
export interface KeptRun extends DroppedFiles {
  readonly path: string;
}

/** The effect that a run will have on the backup's disk. */
export interface BackupNeed {
  /** Whether the server stores data on that disk too. */
  readonly isServerDisk: boolean;
  /** The space that the run takes while the previous backup still exists. */
  readonly writtenBytes: number;
  /** The size of the files that become links or reflinks, and take space once they are replaced. */
  readonly sharedBytes: number;
  /** The space that the previous backup frees at the end, as it does in every run. */
  readonly releasedBytes: number;
  /** The space that it frees once, because hard links replace its copies. */
  readonly relinkedBytes: number;
  /** The part of `writtenBytes` that replaces its hard links to the server's files. */
  readonly unlinkedBytes: number;
  /** The files that this run moves to `.missing`, at the present time. */
  readonly dropped: DroppedFiles;
  readonly kept: readonly KeptRun[];
  /** Returns the part of `kept` that this run expires with the given `--keep`. */
  listDue(keepMs: number | undefined): readonly KeptRun[];
}

/** The share of the server's disk that a backup leaves free. It is that of the default alert. */
const SPARED_SHARE = 0.1;
/** A run needs almost no space if it takes this share of the free space, or `SMALL_BYTES`. */
const SMALL_SHARE = 0.01;
const SMALL_BYTES = MiB;
/** The periods that zs3 suggests. Half a day keeps the files of one nightly run. */
const KEEP_DAYS = [365, 180, 90, 60, 30, 21, 14, 10, 7, 5, 4, 3, 2, 1, 0.5];
/** The margins for a job whose output grows, and for one whose time of day varies. */
const CHANGE_MARGIN = 1.1;
const SCHEDULE_MARGIN_MS = DAY_MS / 4;
const RECENT_DAYS = 7;

/** Returns the space that the run lacks with this `--keep`, or 0 if it fits. */
export function findMissingBytes(
  need: BackupNeed,
  { totalBytes, freeBytes }: BackupSpace,
  keepMs: number | undefined,
): number {
  const { writtenBytes, releasedBytes, sharedBytes, dropped, kept } = need;
  const dueBytes = sumBytes(need.listDue(keepMs));
  const missingAtPeak = Math.max(0, writtenBytes - dueBytes - freeBytes);
  const expiredBytes = dueBytes + (keepMs === 0 ? dropped.bytes : 0);
  const addedBytes = writtenBytes - releasedBytes - need.relinkedBytes - expiredBytes;
  // A link is free, but a new file that is linked while its predecessor is kept is a copy's worth.
  const pinnedBytes = Math.min(sharedBytes, sumBytes([...kept, dropped]) - expiredBytes);
  if (!need.isServerDisk || isSmall(addedBytes + pinnedBytes, freeBytes)) return missingAtPeak;
  // Replacing a linked file frees nothing, so the server needs room to repeat this run's changes.
  const takenBytes = addedBytes + Math.min(pinnedBytes, dropped.bytes);
  return Math.max(missingAtPeak, totalBytes * SPARED_SHARE + takenBytes - freeBytes);
}

/**
 * Returns the longest period up to `keepMs` with which this run fits, and the later ones too if
 * the recent changes keep recurring. Returns undefined if not even `--keep=off` fits.
 */
export function findLongestKeep(
  need: BackupNeed,
  space: BackupSpace,
  keepMs: number | undefined,
): { readonly keepMs: number | undefined } | undefined {
  const shorter = KEEP_DAYS.map((days) => days * DAY_MS)
    .filter((ms) => ms <= (keepMs ?? KEEP_MS_DEFAULT));
  const dailyBytes = estimateDailyBytes(need);
  for (const candidate of [keepMs, ...shorter, 0]) {
    if (findMissingBytes(need, space, candidate) > 0) continue;
    if (candidate === 0 || fitsLater(need, space, candidate, dailyBytes)) {
      return { keepMs: candidate };
    }
  }
  return undefined;
}

/** The factor between two amounts that `findDailyRoom` tries, and so its precision. */
const ROOM_STEP = 0.7;

/** Returns how much a nightly job can drop or replace in each run, rounded down. */
export function findDailyRoom(
  need: BackupNeed,
  space: BackupSpace,
  keepMs: number | undefined,
): number {
  let bytes = space.freeBytes;
  while (bytes > 0 && !fitsLater(need, space, keepMs, bytes)) bytes = Math.floor(bytes * ROOM_STEP);
  return bytes;
}

/** Follows a nightly job until all files that are kept now have expired, or for a year. */
function fitsLater(
  need: BackupNeed,
  space: BackupSpace,
  keepMs: number | undefined,
  changedBytes: number,
): boolean {
  const { dropped, kept, writtenBytes, releasedBytes } = need;
  const runs = [...kept, dropped];
  const dailyBytes = CHANGE_MARGIN * changedBytes;
  // On its own disk, the server also needs the room to receive the next day's files.
  const sparedBytes = need.isServerDisk && !isSmall(dailyBytes, space.freeBytes)
    ? space.totalBytes * SPARED_SHARE + dailyBytes
    : 0;
  const unusedBytes = space.freeBytes + sumBytes(runs) - writtenBytes + releasedBytes +
    need.relinkedBytes;
  // Each run writes its changes, and again what the previous one releases, such as the catalog.
  const roomBytes = unusedBytes - sparedBytes - dailyBytes - releasedBytes;
  const lifeMs = (keepMs ?? KEEP_MS_DEFAULT) + SCHEDULE_MARGIN_MS;
  const nightsMax = Math.min(Math.floor(lifeMs / DAY_MS) + 1, 366);
  for (let nights = 0; nights <= nightsMax; nights++) {
    // A run expires files as of the run before it.
    const nowMs = dropped.timeMs + nights * DAY_MS;
    const staying = runs.filter(({ timeMs }) => !(timeMs + lifeMs < nowMs));
    if (sumBytes(staying) + nights * dailyBytes > roomBytes) return false;
  }
  return true;
}

/**
 * Returns the most that was dropped on each of two days, now or in the week up to the last kept
 * run. A single clean-up says nothing about later nights.
 */
function estimateDailyBytes({ kept, dropped }: BackupNeed): number {
  const runs = [...kept, dropped];
  const dayOf = ({ timeMs }: DroppedFiles): number =>
    Math.floor((dropped.timeMs - timeMs + SCHEDULE_MARGIN_MS) / DAY_MS);
  const lastDay = Math.min(...kept.map(dayOf).filter((day) => day >= 0));
  const days = Map.groupBy(runs.filter((run) => dayOf(run) < lastDay + RECENT_DAYS), dayOf);
  return [...days.values()].map(sumBytes).sort((a, b) => b - a)[1] ?? 0;
}

function isSmall(bytes: number, freeBytes: number): boolean {
  return bytes <= Math.max(SMALL_BYTES, freeBytes * SMALL_SHARE);
}

function sumBytes(runs: readonly DroppedFiles[]): number {
  return runs.reduce((sum, { bytes }) => sum + bytes, 0);
}
