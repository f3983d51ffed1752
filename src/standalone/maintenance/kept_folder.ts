/**
 * Reads, fills and verifies the folder in which a backup keeps what it has dropped or replaced:
 *
 *     .missing/TIME/BUCKET/PATH
 *     .missing/TIME/.index/catalog.db   the earlier catalog, if the files need it
 *     .missing/TIME/.record.json        a `KeptRecord`
 */

import { eachLimited } from "../../base/async/concurrency.ts";
import { catalogPath } from "../../base/disk/data_dir.ts";
import {
  type Files,
  type FileStat,
  FSYNC_CONCURRENCY,
  ignoreUnreadable,
  isMissing,
} from "../../base/disk/files.ts";
import { parentOf } from "../../base/disk/paths.ts";
import { readJsonFile } from "../../base/disk/small_files.ts";
import { KEEP_MS_DEFAULT, KEPT_FOLDER } from "../../jobs/maintenance/backup.ts";
import type { CheckWatch } from "../../jobs/maintenance/check.ts";
import { hashFile } from "../files/file_hash.ts";

export const KEPT_RECORD = "/.record.json";
export const KEPT_CATALOG = catalogPath("");

/** The resolution of modification times on FAT. */
const MTIME_STEP_MS = 2000;
const DAMAGED = "this copy of a dropped or replaced file is damaged; delete it";
const UNHASHED = "no hash is recorded for this copy of a dropped or replaced file";

export interface KeptRecord {
  /** The retention period, counted from `TIME`. Releases up to 1.0.0-rc.1 did not record it. */
  readonly keepMs?: number;
  /** Whether the files were objects of the previous backup, and not among its kept files. */
  readonly isNew: boolean;
  /**
   * The hash and the modification time of each file when it was first kept, by path. The hash of an
   * unreadable file is empty.
   */
  readonly hashes: Readonly<Record<string, readonly [hash: string, mtimeMs: number]>>;
}

/** A file of the previous backup that is kept, or is about to be. */
export interface KeptFile {
  /** The absolute path in the previous backup. */
  readonly from: string;
  /** The path below the folder of its time, as `/BUCKET/PATH`. */
  readonly path: string;
  readonly stat: FileStat;
  readonly hash: string | undefined;
}

/** The files that one run of the backup has dropped or replaced. */
export interface KeptTime {
  readonly stamp: string;
  readonly files: readonly KeptFile[];
}

/** Returns the times under which a backup keeps files, oldest first. */
export function listStamps(files: Files, backup: string): string[] {
  return files.readDirectorySync(`${backup}/${KEPT_FOLDER}`)
    .filter(({ kind }) => kind === "directory").map(({ name }) => name).sort();
}

/** Groups the times of a backup by expiry. `keepMs` is the value of `--keep`, if it is given. */
export function groupStamps(
  files: Files,
  backup: string,
  keepMs: number | undefined,
): Record<"expired" | "current", string[]> {
  // The backup's date counts too, so that one run with a wrong clock expires nothing.
  const nowMs = Math.min(files.statExpected(catalogPath(backup))?.mtimeMs ?? 0, Date.now());
  const isExpired = (stamp: string): boolean =>
    keepMs === 0 || timeOfStamp(stamp) + (keepMs ?? readKeepMs(backup, stamp)) < nowMs;
  const groups = Map.groupBy(listStamps(files, backup), isExpired);
  return { expired: groups.get(true) ?? [], current: groups.get(false) ?? [] };
}

/**
 * Returns the retention period of one time for a run without `--keep`, which never shortens it. If
 * none is recorded, the default period starts now, so that the usual run can still set its own.
 */
export function readKeepMs(backup: string, stamp: string): number {
  const record = readJsonFile<KeptRecord>(`${backup}/${KEPT_FOLDER}/${stamp}${KEPT_RECORD}`);
  const ageMs = Date.now() - timeOfStamp(stamp);
  return Math.max(KEEP_MS_DEFAULT, record?.keepMs ?? ageMs + KEEP_MS_DEFAULT);
}

export function readKeptTimes(files: Files, backup: string, stamps: string[]): Promise<KeptTime[]> {
  return Array.fromAsync(stamps, (stamp) => readKeptTime(files, backup, stamp));
}

export async function readKeptTime(files: Files, backup: string, stamp: string): Promise<KeptTime> {
  const root = `${backup}/${KEPT_FOLDER}/${stamp}`;
  const record = readJsonFile<Partial<KeptRecord>>(root + KEPT_RECORD);
  const found: KeptFile[] = [];
  for await (const path of walkFiles(files, root, "")) {
    const stat = files.statExpected(root + path);
    if (stat === undefined || path === KEPT_RECORD) continue;
    const [hash, mtimeMs = 0] = record?.hashes?.[path] ?? [];
    // A hard link to a file that has left the bucket follows the edits of that file.
    const isEdited = Math.abs(stat.mtimeMs - mtimeMs) >= MTIME_STEP_MS;
    found.push({ from: root + path, path, stat, hash: isEdited ? undefined : hash || undefined });
  }
  return { stamp, files: found };
}

/**
 * Moves the files that the records of `backup` name out of the backup that it has `replaced`. A
 * move needs no space, even on a disk without hard links. This is idempotent.
 */
export async function moveKept(
  files: Files,
  replaced: string,
  backup: string,
): Promise<void> {
  const folders = new Set<string>();
  for (const stamp of listStamps(files, backup)) {
    const root = `${backup}/${KEPT_FOLDER}/${stamp}`;
    const record = readJsonFile<Partial<KeptRecord>>(root + KEPT_RECORD);
    const origin = record?.isNew ? replaced : `${replaced}/${KEPT_FOLDER}/${stamp}`;
    for (const path of Object.keys(record?.hashes ?? {})) {
      try {
        if (files.stat(root + path) === undefined) files.rename(origin + path, root + path);
        folders.add(parentOf(root + path));
      } catch (error) {
        if (!isMissing(error)) throw error; // The user may delete kept files at any time.
      }
    }
  }
  await eachLimited([...folders], FSYNC_CONCURRENCY, (path) => files.sync(path));
}

/** Compares the kept files of a backup with their recorded hashes. */
export async function checkKept(files: Files, backup: string, watch: CheckWatch): Promise<void> {
  const pace = (bytes: number): Promise<void> => watch.pace(bytes);
  for (const stamp of listStamps(files, backup)) {
    for (const { from, path, stat, hash } of (await readKeptTime(files, backup, stamp)).files) {
      const subject = `${KEPT_FOLDER}/${stamp}${path}`;
      const found = await hashFile(files, from, stat.size, { pace }).catch(ignoreUnreadable);
      if (found === undefined || found !== (hash ?? found)) {
        watch.problem({ kind: "changed", subject, what: DAMAGED, isRepaired: false });
      } else if (hash !== undefined) watch.verified();
      else watch.skipped({ outcome: "notVerified", subject, reason: UNHASHED });
    }
  }
}

/** Compares the size and the time, which a rename and `cp -a` keep, to the resolution of FAT. */
export function isAlike(found: FileStat | undefined, stat: FileStat): boolean {
  return found?.size === stat.size && Math.abs(found.mtimeMs - stat.mtimeMs) < MTIME_STEP_MS;
}

export function sumBytes(files: readonly KeptFile[]): number {
  return files.reduce((sum, { stat }) => sum + stat.size, 0);
}

/** Returns a name that sorts by time, and that every file system accepts. */
export function stampOf(timeMs: number): string {
  return new Date(timeMs).toISOString().replaceAll(":", "");
}

/** Returns NaN for a folder that zs3 has not named, which therefore does not expire. */
export function timeOfStamp(stamp: string): number {
  return Date.parse(stamp.replace(/T(\d\d)(\d\d)/, "T$1:$2:"));
}

async function* walkFiles(files: Files, root: string, folder: string): AsyncGenerator<string> {
  for await (const { name, kind } of files.readDirectory(root + folder)) {
    if (kind === "directory") yield* walkFiles(files, root, `${folder}/${name}`);
    else if (kind === "file") yield `${folder}/${name}`;
  }
}
