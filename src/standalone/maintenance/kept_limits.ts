/** Bounds the space that a backup spends on what it has dropped or replaced. */

import { KEPT_CATALOG, type KeptFile, type KeptTime, sumBytes } from "./kept_folder.ts";

/** The share of the free space for kept files. Other programs cannot make them give way. */
const SHARE = { serverDisk: 0.1, otherDisk: 0.9 } as const;
/** One backup's worth can hold the good files, and the other the garbage that followed them. */
const BACKUP_SIZES_MAX = 2;
/** The size below which saving space on a large disk is not worth the loss of a copy. */
const SMALL_BYTES = 1e9;
/** The margin that keeps the small changes of later nights from displacing part of a large one. */
const CHANGE_MARGIN = 1.1;

export interface BackupDisk {
  /** The size of the new backup, without kept files. */
  readonly backupBytes: number;
  /** The space that would be free without kept files. */
  readonly freeBytes: number;
  readonly isServerDisk: boolean;
}

/** Returns the bytes allowed for the files of one time and of all later times together. */
export type KeptLimit = (timeIndex: number) => number;

/**
 * Allows the space by which the backup has shrunk since each time, plus a common allowance. Later
 * changes, such as a nightly dump, therefore do not displace the rest of an unfinished copy.
 */
export function limitOf(times: readonly KeptTime[], disk: BackupDisk): KeptLimit {
  const { backupBytes, freeBytes, isServerDisk } = disk;
  const shrinkage = (index: number): number =>
    times.slice(index).reduce((most, time) => Math.max(most, time.backupBytes - backupBytes), 0);
  const spare = Math.max(0, freeBytes - shrinkage(0));
  // The disk has already held the files of each time together with their replacements.
  const replaced = Math.max(...times.map(({ files }) => sumBytes(files))) - shrinkage(0);
  const allowance = Math.min(
    spare,
    isServerDisk
      ? spare * SHARE.serverDisk
      : Math.max(spare * SHARE.otherDisk, replaced * CHANGE_MARGIN),
    Math.max(BACKUP_SIZES_MAX * (backupBytes + shrinkage(0)), SMALL_BYTES),
  );
  return (index) => Math.min(shrinkage(index) + allowance, ceilingOf(disk));
}

/**
 * Takes each file that fits, from the last of `times`. Within a time, the files that were unchanged
 * for longest come first, because a recent one is more likely the output of a nightly job.
 */
export function selectKept(times: readonly KeptTime[], limit: KeptLimit): Set<KeptFile> {
  const kept = new Set<KeptFile>();
  // Encrypted files cannot be read without the catalog of their time.
  const rank = ({ path, stat }: KeptFile): number =>
    path === KEPT_CATALOG ? -Infinity : stat.mtimeMs;
  let bytes = 0;
  for (const [index, { files }] of [...times.entries()].reverse()) {
    const bytesMax = limit(index);
    for (const file of files.toSorted((a, b) => rank(a) - rank(b))) {
      if (bytes + file.stat.size <= bytesMax) {
        bytes += file.stat.size;
        kept.add(file);
      } else if (file.path === KEPT_CATALOG) break;
    }
  }
  return kept;
}

/**
 * Adds the files that each bucket lost when it was emptied by hand, even if new files have taken
 * their place. Those of one time may take half of the space that the other kept files leave. A job
 * that replaces its output every night thus costs one output, and displaces no other kept file.
 */
export function withEmptied(
  times: readonly KeptTime[],
  selected: ReadonlySet<KeptFile>,
  disk: BackupDisk,
): Set<KeptFile> {
  const chosen = chooseEmptied(times, selected);
  const kept = new Set(selected);
  for (const time of times) {
    const lost = time.files.filter((file) => chosen.get(bucketOf(file)) === time);
    if (lost.length === 0) continue;
    // Encrypted files cannot be read without the catalog of their time.
    const files = [...time.files.filter(({ path }) => path === KEPT_CATALOG), ...lost];
    let bytes = sumBytes(files.filter((file) => kept.has(file)));
    const freeBytes = disk.freeBytes - sumBytes([...kept]) + bytes;
    const bytesMax = ceilingOf({ ...disk, freeBytes });
    for (const file of files) {
      if (kept.has(file) || bytes + file.stat.size > bytesMax) continue;
      bytes += file.stat.size;
      kept.add(file);
    }
  }
  return kept;
}

/**
 * Returns for each emptied bucket the one time that may exceed the usual limits. That is the last
 * of `times` if it needs to, and otherwise the time of the largest loss that does.
 */
function chooseEmptied(
  times: readonly KeptTime[],
  selected: ReadonlySet<KeptFile>,
): Map<string, KeptTime> {
  const chosen = new Map<string, KeptTime>();
  const largest = new Map<string, number>();
  for (const time of times) {
    for (const bucket of time.emptied ?? []) {
      const files = time.files.filter((file) => bucketOf(file) === bucket);
      const bytes = sumBytes(files);
      if (files.every((file) => selected.has(file))) continue;
      if (time !== times.at(-1) && bytes < (largest.get(bucket) ?? 0)) continue;
      chosen.set(bucket, time);
      largest.set(bucket, bytes);
    }
  }
  return chosen;
}

function bucketOf({ path }: KeptFile): string {
  return path.split("/")[1] ?? "";
}

/** A clean-up must make room for uploads, and an unfinished copy needs room for its own rest. */
function ceilingOf({ freeBytes, isServerDisk }: BackupDisk): number {
  return isServerDisk ? freeBytes / 2 : Infinity;
}
