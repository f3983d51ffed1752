/**
 * Detects how a file system treats file names. Native Linux file systems distinguish all names and
 * accept almost any. macOS, Windows, USB sticks and network shares do not, even when they are
 * mounted into a Linux container. The behavior is therefore probed instead of being derived from
 * the operating system.
 */

import { basename, dirname } from "node:path";
import { succeeds } from "./file_access.ts";
import { type Files, isDiskFull } from "./files.ts";
import { DiskStalled } from "./disk_channel.ts";

/**
 * The ways in which a file system can treat names:
 * - exact: distinct names are distinct files.
 * - folding: names that differ in case or Unicode normalization may be one file, and some names are
 *   reserved.
 * - rewriting: like folding, and a name may be stored in another normalization form (HFS+).
 */
export type DiskNames = "exact" | "folding" | "rewriting";

/**
 * Directories in which operating systems and storage appliances keep indexes, trash or snapshots.
 */
export const SYSTEM_FOLDERS: ReadonlySet<string> = new Set([
  "lost+found",
  "$RECYCLE.BIN",
  "System Volume Information",
  "@eaDir",
  "#recycle",
  "#snapshot",
  "@Recycle",
  "@Recently-Snapshot",
  ".@__thumb",
  ".AppleDouble",
  ".DocumentRevisions-V100",
  ".fseventsd",
  ".Spotlight-V100",
  ".TemporaryItems",
  ".Trashes",
  ".recycle",
  ".snapshots",
  ".zfs",
]);

/** The file that distinguishes a partly restored folder from a surviving one. No key maps to it. */
export const FILLING = "%~restoring";

/** A name that is invalid on Windows, where it denotes an alternate data stream of the file `a`. */
const ODD = "a:b";
const LETTER = "\u00c9";
/** The lowercase and the decomposed form of LETTER. */
const SIMILAR = ["\u00e9", "E\u0301"] as const;

/**
 * Probes the file system in `folder`, which must not exist and is removed afterwards. A file system
 * that is not writable counts as folding.
 */
export function probeDiskNames(files: Files, folder: string): DiskNames {
  try {
    files.makeDirectory(folder);
    try {
      return probeIn(files, folder, "");
    } finally {
      for (const { name } of files.readDirectorySync(folder)) files.remove(`${folder}/${name}`);
      files.removeDirectory(folder);
    }
  } catch (error) {
    if (error instanceof DiskStalled) throw error;
    return isDiskFull(error) ? probeBeside(files, folder) : "folding";
  }
}

/** Probes without a directory, which needs a free block. Empty files need none. */
function probeBeside(files: Files, folder: string): DiskNames {
  try {
    const found = probeIn(files, dirname(folder), basename(folder));
    for (const name of [ODD, LETTER]) files.remove(folder + name);
    return found;
  } catch (error) {
    if (error instanceof DiskStalled) throw error;
    return "folding";
  }
}

function probeIn(files: Files, folder: string, prefix: string): DiskNames {
  const takesOdd = succeeds(() => files.create(`${folder}/${prefix}${ODD}`).close());
  const takesLetter = succeeds(() => files.create(`${folder}/${prefix}${LETTER}`).close());
  const names = new Set(files.readDirectorySync(folder).map((entry) => entry.name));
  if (!takesLetter || !names.has(prefix + LETTER)) return "rewriting";
  const isFolding = SIMILAR.some((name) => files.stat(`${folder}/${prefix}${name}`) !== undefined);
  return takesOdd && names.has(prefix + ODD) && !isFolding ? "exact" : "folding";
}

// deno-lint-ignore no-control-regex -- the pattern must match control characters
const SPECIAL = /[\0-\x1f\x7f\\/:*?"<>|]|[. ]$|\p{Cn}/u;
/**
 * Windows device names, with any extension. The digits may be superscripts. See
 * https://learn.microsoft.com/windows/win32/fileio/naming-a-file
 */
const DEVICE =
  /^(?:con|prn|aux|nul|conin\$|conout\$|(?:com|lpt)[0-9\u00b9\u00b2\u00b3]) *(?:\.|$)/i;

/** Returns whether every operating system can create a file with exactly this name. */
export function isPortableName(name: string, disk: DiskNames): boolean {
  if (SPECIAL.test(name) || DEVICE.test(name)) return false;
  return disk !== "rewriting" || name.normalize("NFC") === name.normalize("NFD");
}

/** Returns whether Windows reserves the name for a device. */
export function isDeviceName(name: string): boolean {
  return DEVICE.test(name);
}
