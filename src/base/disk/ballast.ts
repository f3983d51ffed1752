/**
 * The file `.index/ballast` holds disk space for the time when another program has filled the disk.
 * A single server then needs it to record deletions, and a peer to record a membership change.
 * Every function takes the path of the `.index` folder.
 */

import { randomBytes } from "node:crypto";
import { unlessThrown } from "../errors.ts";
import { MiB } from "../limits.ts";
import { createOverwritable } from "./acl_calls.ts";
import { findSpace } from "./disk_usage.ts";
import { isBtrfs } from "./file_system_types.ts";
import { diskFiles } from "./files.ts";

const BALLAST_BYTES = MiB;
/** The free space and inodes below which SQLite may be unable to create or extend its files. */
const NEEDED = { bytes: MiB, files: 8 };
/** The size of the header of SQLite's write-ahead log. Without a valid one, the log is empty. */
const LOG_HEADER_BYTES = 32;

/** Returns whether so little is free that even the reserve for deletions has been used. */
export function isExhausted(folder: string): boolean {
  const space = findSpace(folder);
  return space !== undefined && (space.freeBytes < NEEDED.bytes || space.freeFiles < NEEDED.files);
}

/** Creates the file if it is missing and there is room. Random bytes defeat compression. */
export async function holdBallast(folder: string, freeBytesMin: number): Promise<void> {
  // A crash in `reclaimLog` leaves a log that has not been erased.
  if (diskFiles.stat(linkOf(folder)) !== undefined) diskFiles.remove(linkOf(folder));
  if (diskFiles.stat(pathOf(folder))?.size === BALLAST_BYTES) return;
  if (diskFiles.space(folder).freeBytes < freeBytesMin || isExhausted(folder)) return;
  // The file can become the log only if it can be overwritten without space.
  if (unlessThrown(Error, () => isBtrfs(folder))) createOverwritable(pathOf(folder));
  await Deno.writeFile(pathOf(folder), randomBytes(BALLAST_BYTES));
}

export function dropBallast(folder: string): void {
  diskFiles.remove(pathOf(folder));
}

/**
 * Makes the ballast the write-ahead log at `logPath`, whose database no process may have open.
 * SQLite ignores the bytes after the log's own, and overwrites them without allocating space.
 * Removing the ballast is only the second choice, because a runaway log takes the freed space, and
 * ext4 keeps it for root if root has used its reserved blocks.
 */
export function spendBallastOnLog(folder: string, logPath: string): void {
  const path = pathOf(folder);
  try {
    const logBytes = diskFiles.stat(logPath)?.size ?? 0;
    if (logBytes < (diskFiles.stat(path)?.size ?? 0)) {
      const log = logBytes === 0 ? new Uint8Array(LOG_HEADER_BYTES) : Deno.readFileSync(logPath);
      overwriteStart(path, log);
      diskFiles.rename(path, logPath);
    }
  } catch {
    // A copy-on-write file system cannot overwrite without space. The log is unchanged.
  }
  dropBallast(folder);
}

/**
 * Runs `close`, in which SQLite removes the log at `logPath`. If there is no ballast, the log's
 * space becomes one, so that the next start on the same full disk has it too. The log is
 * erased first, because it holds the bytes of small objects that may have been deleted.
 */
export function reclaimLog(folder: string, logPath: string, close: () => void): void {
  const link = linkOf(folder);
  unlessThrown(Error, () => {
    diskFiles.remove(link);
    if (diskFiles.stat(pathOf(folder)) === undefined) Deno.linkSync(logPath, link);
  });
  close();
  unlessThrown(Error, () => {
    const { nlink, size } = Deno.statSync(link);
    // A log that has remained still holds commits, and must have no second name.
    if (nlink !== 1) return;
    overwriteStart(link, randomBytes(size));
    diskFiles.rename(link, pathOf(folder));
  });
  unlessThrown(Error, () => diskFiles.remove(link));
}

function overwriteStart(path: string, bytes: Uint8Array): void {
  using file = Deno.openSync(path, { write: true });
  for (let at = 0; at < bytes.length;) at += file.writeSync(bytes.subarray(at));
  file.syncSync();
}

function pathOf(folder: string): string {
  return `${folder}/ballast`;
}

function linkOf(folder: string): string {
  return `${pathOf(folder)}.new`;
}
