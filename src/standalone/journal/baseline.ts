/**
 * Decides between a journal entry that is applied late and a file that another program may have
 * written since the request. In a served folder, such an entry was never acknowledged, so it
 * replaces only the exact file that it found. Other entries are ordered by the file's times.
 *
 * In a versioned bucket, a key's file shares its inode with a file in `.versions`, so zs3's own
 * links and removals there give it a new change time. Such an entry records its predecessors.
 */

import { type FileStat, isUnreadable } from "../../base/disk/files.ts";
import { readSmallFile } from "../../base/disk/small_files.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import { exactly } from "../../store/rows/catalog_rows.ts";
import { CLOCK_TICK_MS, CTIME_LAG_MS, isSameOrShifted } from "../catalog/file_evidence.ts";
import type { FileTree, FoundFile } from "../files/file_tree.ts";
import { keyToPath } from "../files/key_path.ts";
import { RESTORED } from "../files/temp_files.ts";
import {
  bodyOf,
  type JournaledFiles,
  type JournalEntry,
  type Predecessor,
} from "./journal_entry.ts";
import { DiskStalled } from "../../base/disk/disk_channel.ts";

/** The time for which a transaction is assumed to stay open. A longer one can cost a saved copy. */
const TRANSACTION_MS = 250;
/** The age up to which a file is assumed to come from a deferred upload. */
const DEFERRAL_MS = 60_000;

/**
 * Makes the baselines of 1.0.0-rc.1 and earlier match no file. Those releases kept the entries of
 * requests that they had refused, which must not take effect once the permission is there.
 */
const BASELINE_FORMAT = 2;

/** A file that the request may not have seen. The content that loses must be saved. */
export interface Conflict {
  readonly found: FoundFile;
  /** The file wins if it appears to be the later state, and the entry wins if that is unknown. */
  readonly winner: "file" | "entry";
}

/** The order of a file's content relative to a request. */
type Order = "earlier" | "later" | "unknown";

/** Describes the key's file. Throws only DiskStalled, which `FileTree.expectKeys` rules out. */
export function findBaseline(tree: FileTree, { bucket, key }: KeyAddress): string {
  try {
    return baselineOf(tree.findUnrecorded(bucket, key)?.stat);
  } catch (error) {
    if (error instanceof DiskStalled) throw error; // The present file would pass for a later edit.
    return baselineOf(undefined); // Materializing the entry reports the error.
  }
}

/**
 * Describes the files that a new entry may find: the key's present one, and that of the `pending`
 * entry, which can appear until the new one is committed. Throws as `findBaseline` does.
 */
export function findPredecessors(
  tree: FileTree,
  { bucket, key }: KeyAddress,
  pending: JournalEntry | undefined,
): Predecessor[] {
  const describe = (find: () => FileStat | undefined): Predecessor[] => {
    try {
      const stat = find();
      return stat === undefined ? [] : [[stat.size, stat.mtimeMs, stat.bornMs ?? null]];
    } catch (error) {
      if (error instanceof DiskStalled) throw error;
      return []; // The file's times decide.
    }
  };
  // An extra disk must not be examined on this thread, beyond the lookup of `expectKeys`.
  const temp = tree.disks.isAsked(bucket) ? undefined : pending?.temp;
  // The temp file is examined first, because the file thread may move it into place meanwhile.
  const next: Predecessor[] = pending?.action === "write"
    ? [[pending.size, pending.mtime, null]]
    : describe(() => temp === undefined ? undefined : tree.files.stat(tree.temps.path(temp)));
  return [...next, ...describe(() => tree.findFile(bucket, key, true)?.stat)];
}

export function baselineOf(stat: FileStat | undefined): string {
  return JSON.stringify(stat ? [stat.size, stat.mtimeMs, stat.ctimeMs, BASELINE_FORMAT] : []);
}

/** Returns undefined if the entry can be applied without destroying another program's work. */
export function findConflict(
  entry: JournalEntry,
  found: FoundFile,
  parts: JournaledFiles,
): Conflict | undefined {
  const { baseline, acknowledgedMs } = entry;
  if (acknowledgedMs === undefined) {
    const isEdited = entry.yieldsToOwner && baseline && !hasStampOf(baseline, found.stat);
    return isEdited && !isLink(parts.tree, entry, found) ? { found, winner: "file" } : undefined;
  }
  if (isLink(parts.tree, entry, found)) return undefined;
  const order = baseline
    ? (baseline === baselineOf(found.stat) ? "earlier" : "later")
    : isPredecessor(entry, parts, found.stat)
    ? "earlier"
    : entry.isReplayed
    ? orderByTimes(entry, parts, found.stat)
    : orderByResponse(acknowledgedMs, found.stat);
  if (order === "earlier") return undefined;
  const content = compareContent(entry, parts, found);
  if (content === "own") return undefined;
  const isLater = baseline !== undefined || (order === "later" && content === "other");
  return { found, winner: isLater ? "file" : "entry" };
}

/** Ignores the change time, which the same batch alters if it replaces another link to the file. */
function hasStampOf(baseline: string, stat: FileStat): boolean {
  const [size, mtimeMs] = JSON.parse(baseline);
  return size === stat.size && mtimeMs === stat.mtimeMs;
}

function isPredecessor(entry: JournalEntry, { catalog }: JournaledFiles, stat: FileStat): boolean {
  const { action, bucket, key, predecessors = [] } = entry;
  const isKnown = predecessors.some(([size, mtimeMs, bornMs]) =>
    size === stat.size && mtimeMs === stat.mtimeMs && (bornMs === null || bornMs === stat.bornMs)
  );
  // A removed key has a row again only if its file has been put back.
  return isKnown &&
    !(action === "remove" && entry.isReplayed && catalog.read.findObject(bucket, key));
}

/**
 * Orders a file without a baseline, which would cost each request a `stat`. The files of zs3 are
 * recognized by their mtime, which is a whole second (see `backdatedMtime`).
 */
function orderByResponse(responseMs: number, { mtimeMs, ctimeMs = 0 }: FileStat): Order {
  const isBackdated = mtimeMs % 1000 === 0;
  if (isSince(mtimeMs, responseMs)) return isBackdated ? "unknown" : "later";
  const isRecent = !isBackdated && isSince(mtimeMs, responseMs - CLOCK_TICK_MS);
  return isRecent || isSince(ctimeMs, responseMs) ? "unknown" : "earlier";
}

/** Works like `orderByResponse` in a replay, which must estimate the time of the request. */
function orderByTimes(entry: JournalEntry, parts: JournaledFiles, stat: FileStat): Order {
  const { catalog, tree, files } = parts;
  const { bucket, key, temp } = entry;
  const { mtimeMs, ctimeMs = 0 } = stat;
  const isBackdated = mtimeMs % 1000 === 0;
  const row = catalog.read.findObject(bucket, key);
  if (entry.action === "remove") {
    if (row?.size === stat.size && row.mtime === mtimeMs) return "later";
    // Before 0.5.0, a removal did not record its time.
    if (entry.mtime === 0) {
      return isBackdated && !tree.places.folders.has(bucket) ? "earlier" : "unknown";
    }
  }
  // The row has the time of the request, unless it has been updated from the file since.
  const isReconciled = row !== undefined &&
    (row.mtime !== entry.mtime || typeof row.ctime === "number");
  const restored = temp?.endsWith(RESTORED) ? files.stat(tree.temps.path(temp)) : undefined;
  const timeMs = restored?.ctimeMs ?? Math.max(entry.mtime, isReconciled ? 0 : row?.modified ?? 0);
  if (Math.max(mtimeMs, ctimeMs + CTIME_LAG_MS) <= timeMs) return "earlier";
  if (!isReconciled && ctimeMs <= timeMs + (restored ? CTIME_LAG_MS : TRANSACTION_MS)) {
    if (isBackdated && mtimeMs <= ctimeMs && mtimeMs > timeMs - DEFERRAL_MS) return "earlier";
    // The hard link that preserves a noncurrent version gives the file a new change time.
    const versions = catalog.read.scanVersions(bucket, exactly(key), undefined, 2);
    if (versions.some(({ size, mtime }) => size === stat.size && mtime === mtimeMs)) {
      return "earlier";
    }
  }
  const isWritten = isSince(mtimeMs, timeMs) && mtimeMs < ctimeMs + CTIME_LAG_MS;
  return isWritten && !isBackdated && restored === undefined ? "later" : "unknown";
}

/** Returns whether the file is the result of an earlier attempt to apply the entry. */
function compareContent(
  entry: JournalEntry,
  { catalog, tree, files }: JournaledFiles,
  { path, stat }: FoundFile,
): "own" | "other" | "unknown" {
  if (entry.temp !== undefined) {
    // An interrupted move may already have renamed or copied its file.
    const source = files.stat(tree.temps.path(entry.temp));
    if (source === undefined) return "own";
    return isSameState(stat, source) ? "unknown" : "other";
  }
  if (entry.action !== "write" || stat.size > entry.size) return "other";
  try {
    const bytes = readSmallFile(files, path, stat.size);
    const body = bodyOf(entry, catalog);
    if (bytes === undefined || bytes.equals(body)) return "own";
    if (bytes.some((byte, at) => byte !== 0 && byte !== body[at])) return "other";
    // A power cut can leave zs3's own file truncated or with holes, but so can the owner.
    return stat.mtimeMs === entry.mtime && bytes.every((byte) => byte === 0) ? "own" : "unknown";
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    return "unknown";
  }
}

function isSameState(a: FileStat, b: FileStat): boolean {
  return a.size === b.size && isSameOrShifted(a.mtimeMs, b.mtimeMs);
}

function isSince(timeMs: number, startMs: number): boolean {
  return timeMs > startMs && timeMs <= Date.now();
}

/** Detects a symbolic link, whose target changes with another key and is never replaced. */
function isLink(tree: FileTree, { bucket, key }: KeyAddress, { plainPath }: FoundFile): boolean {
  return plainPath === undefined && tree.findEntry(bucket, keyToPath(key))?.kind === "symlink";
}
