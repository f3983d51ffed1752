/**
 * Protects the files of a served folder from journal entries that are applied late: under load,
 * after a failure, or after a crash. A request may replace only the file that it found.
 */

import type { FileStat } from "../../base/disk/files.ts";
import { readSmallFile } from "../../base/disk/small_files.ts";
import type { Target } from "../../store/object_store.ts";
import { isSameOrShifted } from "../catalog/file_evidence.ts";
import type { FileTree, FoundFile } from "../files/file_tree.ts";
import { keyToPath } from "../files/key_path.ts";
import type { JournaledFiles, JournalEntry } from "./journal_entry.ts";

/** The state of a key's file before its entry. The catalog stores it as JSON. */
export interface Baseline {
  readonly timeMs: number;
  /** The file that the entry replaces or removes, if there is one. */
  readonly file?: Pick<FileStat, "size" | "mtimeMs"> | undefined;
}

/** Returns undefined outside served folders. Never throws, because it runs in a group commit. */
export function findBaseline(tree: FileTree, target: Target): Baseline | undefined {
  if (!tree.places.folders.has(target.bucket)) return undefined;
  try {
    const stat = findOwnFile(tree, target)?.stat;
    return { timeMs: Date.now(), file: stat && { size: stat.size, mtimeMs: stat.mtimeMs } };
  } catch {
    return undefined; // Materializing the entry reports the error.
  }
}

/** Returns whether another program has written the key's file since the entry's baseline. */
export function isSupersededByOwner(
  entry: JournalEntry,
  { tree, files }: Pick<JournaledFiles, "tree" | "files">,
  findBody: () => Uint8Array,
): boolean {
  const { baseline, action, temp } = entry;
  const found = baseline && findOwnFile(tree, entry);
  if (baseline === undefined || found === undefined) return false;
  const { size, mtimeMs, ctimeMs = 0 } = found.stat;
  if (size === baseline.file?.size && isSameOrShifted(mtimeMs, baseline.file.mtimeMs)) return false;
  // A power cut can bring back the file of any earlier upload that had not settled.
  const isLater = [mtimeMs, ctimeMs].some((ms) => ms > baseline.timeMs && ms <= Date.now());
  if (!isLater && (entry.isReplayed || entry.written !== undefined)) return false;
  if (temp !== undefined) {
    // An interrupted move may already have renamed or copied its file.
    const source = files.stat(tree.temps.path(temp));
    return source !== undefined && source.mtimeMs !== mtimeMs;
  }
  if (action !== "write" || size > entry.size) return true;
  // A power cut can leave zs3's own file with a later time, and truncated or with holes.
  const body = findBody();
  return readSmallFile(files, found.path)?.some((byte, at) => byte !== 0 && byte !== body[at]) ??
    false;
}

/** Ignores a symbolic link, because its target changes with another key and is never replaced. */
function findOwnFile(tree: FileTree, { bucket, key }: Target): FoundFile | undefined {
  const found = tree.findFile(bucket, key);
  if (found === undefined || found.plainPath !== undefined) return found;
  return tree.findEntry(bucket, keyToPath(key))?.kind === "symlink" ? undefined : found;
}
