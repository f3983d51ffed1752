/** The effect of a journal entry on the files. */

import { unlessUnreadable } from "../../base/disk/files.ts";
import { missingBucket } from "../../store/find_object.ts";
import type { FileTree, FoundFile } from "../files/file_tree.ts";
import { isProtection } from "../files/protected_files.ts";
import { RESTORED } from "../files/temp_files.ts";
import { type TreeChange, TreeWriter } from "../files/tree_writer.ts";
import { parseVersionPlace, removeVersionFolders, VersionFiles } from "../files/version_files.ts";
import { baselineOf, findConflict } from "./baseline.ts";
import { bodyOf, changesKeyFile, type JournaledFiles, type JournalEntry } from "./journal_entry.ts";
import { saveReplacedContent } from "./replaced_content.ts";

/** An entry for the worker of a separate disk, with what only the main thread knows. */
export interface SentEntry {
  readonly entry: JournalEntry;
  /** The result of `findNeighbor` for the folder of a removed key. */
  readonly neighbor: string | undefined;
}

export interface SentResult {
  readonly change: TreeChange;
  readonly isOverruled: boolean;
  readonly withdrawal: JournalEntry["withdrawal"];
  /** The conflicts to log. */
  readonly notices: readonly string[];
}

/** See `TreeWriter.remove`. */
type FindNeighbor = (prefix: string) => string | undefined;

/** Runs `materialize` for an entry of `SentEntries`, on the worker of a separate disk if it has one. */
export function applySentEntry(
  tree: FileTree,
  { entry, neighbor }: SentEntry,
  catalog: JournaledFiles["catalog"],
  isSnapshot = false,
): SentResult {
  const { files } = tree;
  const writer = new TreeWriter(tree);
  const versions = new VersionFiles(tree);
  const notices: string[] = [];
  const onFault = (what: string): void => void notices.push(what);
  const parts = { catalog, tree, writer, files, versions, isSnapshot, onFault };
  const change = materialize(entry, parts, () => neighbor);
  return { change, isOverruled: entry.isOverruled === true, withdrawal: entry.withdrawal, notices };
}

/** Returns another key with the prefix that probably has a file. `next` is applied afterwards. */
export function findNeighbor(
  { read }: JournaledFiles["catalog"],
  { bucket, key }: JournalEntry,
  prefix: string,
  next?: JournalEntry,
): string | undefined {
  const isSeries = next?.action === "remove" && next.bucket === bucket;
  if (isSeries && next.key.startsWith(prefix)) return next.key;
  const stored = read.scanObjects(bucket, { from: prefix, isFromIncluded: true }, 1)[0]?.key;
  // The keys of one commit have all lost their rows, but the later ones still have files.
  return stored?.startsWith(prefix) ? stored : read.findJournalKeyAfter(bucket, key);
}

/**
 * Applies an entry to the files. An entry of a served folder has not been acknowledged, so it is
 * withdrawn if it lacks a permission. A retry would apply it long after its request has failed.
 */
export function materialize(
  entry: JournalEntry,
  parts: JournaledFiles,
  neighborOf: FindNeighbor,
): TreeChange {
  // Another program can swap in a link between any two entries, so each checks its path once.
  parts.tree.forgetBatch();
  try {
    return parts.tree.inBatch(() => applyUnlessOverruled(entry, parts, neighborOf));
  } catch (error) {
    if (entry.baseline === undefined || parts.isSnapshot) throw error;
    if (!isProtection(parts.tree, entry.bucket, error)) throw error;
    // Once the old file is gone, the entry has the key's only content and must be completed.
    const isGone = () => !parts.tree.findRecorded(entry.bucket, entry.key, undefined);
    if (entry.baseline !== baselineOf(undefined) && unlessUnreadable(isGone)) throw error;
    // No waiting client has the bytes of a late entry or of a restored version.
    const isOnlyCopy = entry.acknowledgedMs !== undefined || entry.temp?.endsWith(RESTORED);
    const touched = isOnlyCopy ? saveReplacedContent(entry, { winner: "file" }, parts) : [];
    entry.withdrawal = "denied";
    return { ...dropped(entry), touched };
  } finally {
    parts.tree.forgetBatch(); // The entry may have removed folders.
  }
}

function applyUnlessOverruled(
  entry: JournalEntry,
  parts: JournaledFiles,
  neighborOf: FindNeighbor,
): TreeChange {
  const { catalog, tree } = parts;
  const { bucket, key } = entry;
  if (key !== "" && tree.findBucket(bucket) === undefined) {
    if (catalog.read.findBucket(bucket) !== undefined) throw missingBucket();
    return dropped(entry);
  }
  if (entry.action === "append") return overruleAppend(entry, parts);
  const found = changesKeyFile(entry) ? findPresentFile(entry, tree) : undefined;
  if (Date.now() > (entry.lateMs ?? Infinity)) entry.acknowledgedMs ??= entry.lateMs;
  const conflict = found && findConflict(entry, found, parts);
  if (conflict === undefined) return apply(entry, found, parts, neighborOf);
  const saved = parts.isSnapshot ? [] : saveReplacedContent(entry, conflict, parts);
  tree.forgetBatch(); // Saving the content may have taken long.
  entry.isOverruled = conflict.winner === "file";
  const change = conflict.winner === "entry"
    ? apply(entry, found, parts, neighborOf)
    : dropped(entry);
  return { ...change, touched: [...change.touched, ...saved] };
}

/** A failed lookup must not hide a file where conflicts are likely. */
function findPresentFile(entry: JournalEntry, tree: FileTree): FoundFile | undefined {
  const { bucket, key, baseline, isReplayed } = entry;
  if (baseline !== undefined) return tree.findUnrecorded(bucket, key);
  return tree.findFile(bucket, key, !isReplayed);
}

/** Saves the bytes of an append that `applyAppend` has declined. The file stays as it is. */
function overruleAppend(entry: JournalEntry, parts: JournaledFiles): TreeChange {
  entry.isOverruled = true;
  const touched = parts.isSnapshot ? [] : saveReplacedContent(entry, { winner: "file" }, parts);
  return { touched, made: [], trash: [] };
}

/** Returns the result for an entry that is not applied, whose temp file must be discarded. */
function dropped({ temp }: JournalEntry): TreeChange {
  return { touched: [], made: [], trash: temp === undefined ? [] : [temp] };
}

function apply(
  entry: JournalEntry,
  found: FoundFile | undefined,
  { catalog, tree, writer, files, versions }: JournaledFiles,
  neighborOf: FindNeighbor,
): TreeChange {
  const { bucket, key, temp, mtime } = entry;
  switch (entry.action) {
    case "write":
      return writer.write(bucket, key, bodyOf(entry, catalog), mtime, found);
    case "move": {
      const path = tree.temps.path(temp ?? "");
      if (files.statExpected(path) !== undefined) return writer.move(bucket, key, path, found);
      // A missing temp file was renamed before a crash, unless another program has removed it.
      const isLost = entry.baseline !== undefined && (entry.acknowledgedMs === undefined ||
        entry.baseline === baselineOf(found?.stat));
      if (isLost) entry.withdrawal = "lost";
      return writer.resumeMove(bucket, key);
    }
    case "append":
      throw new TypeError("an append is applied asynchronously");
    case "remove":
      return writer.remove(bucket, key, neighborOf);
    case "moveVersion": {
      const version = parseVersionPlace(key);
      return versions.replace(bucket, version.key, version.id, tree.temps.path(temp ?? ""));
    }
    case "dropVersion": {
      const version = parseVersionPlace(key);
      return versions.remove(bucket, version.key, version.id);
    }
    case "makeBucket":
      return writer.makeBucket(bucket);
    case "removeBucket":
      removeVersionFolders(tree, bucket);
      return writer.removeBucket(bucket);
  }
}
