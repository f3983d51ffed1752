/**
 * Walks the directories of a data directory and classifies their entries. An entry that cannot be
 * served never ends a walk: it is returned with the reason, so that the caller can report it.
 */

import { FILLING, SYSTEM_FOLDERS } from "../../base/disk/disk_names.ts";
import {
  type DirectoryEntry,
  type Files,
  isUnreadable,
  requireReadable,
} from "../../base/disk/files.ts";
import { join, nameOf } from "../../base/disk/paths.ts";
import { systemReason } from "../../base/start_error.ts";
import { isStoredBucketName } from "../../store/names.ts";
import { directoryToPrefix, pathToKey } from "./key_path.ts";
import { BUCKET_TEMP, BUCKET_VERSIONS } from "./temp_files.ts";
import type { BucketRoot } from "./bucket_places.ts";
import { look } from "../../base/disk/lookups.ts";

/** An entry that is not served. */
export interface SkippedEntry {
  /** "unreadable" if the system denies access; "skipped" if it cannot be a bucket or an object. */
  readonly kind: "unreadable" | "skipped";
  /** The path, beginning with the bucket or with an entry of the data directory. */
  readonly subject: string;
  /** The reason and the remedy, which complete "subject: …". */
  readonly what: string;
  /** Whether it is a link or a special file in a served folder, which other programs may need. */
  readonly isForeign?: boolean;
}

/** A classified directory entry. `path` is relative to the bucket's directory. */
export type TreeEntry =
  & { readonly path: string }
  & (
    | { readonly kind: "file"; readonly key: string }
    | { readonly kind: "folder" }
    | SkippedEntry
  );

/** The empty file that holds a folder's custom icon on macOS. No key maps to this name. */
const FOLDER_ICON = "Icon\r";

/** Returns whether the relative path leads through a directory that a served folder ignores. */
export function isInSystemFolder(path: string): boolean {
  return path.split("/").some((name) => SYSTEM_FOLDERS.has(name) || /^\.Trash-\d+$/.test(name));
}

/** Deno substitutes this character for invalid bytes in a name, and cannot open such an entry. */
const REPLACEMENT = "\ufffd";

/**
 * Yields the files and skipped entries of a bucket. Links to directories are not followed.
 * `onEmpty` receives the path of each directory in which no file or subdirectory is served, except
 * for top-level system folders such as `lost+found`.
 */
export async function* walkBucket(
  root: BucketRoot,
  path = "",
  onEmpty?: (path: string) => void,
): AsyncGenerator<Exclude<TreeEntry, { kind: "folder" }>> {
  const folders: string[] = [];
  try {
    let hasFile = false;
    for await (const entry of readFolder(root, path)) {
      hasFile ||= entry.kind === "file";
      if (entry.kind === "folder") folders.push(entry.path);
      else yield entry;
    }
    if (onEmpty !== undefined && !hasFile && folders.length === 0 && !SYSTEM_FOLDERS.has(path)) {
      // `readFolder` also yields nothing for a missing directory, which must not count as empty.
      if (await look(() => root.files.stat(join(root.path, path))) !== undefined) onEmpty(path);
    }
  } catch (error) {
    yield unreadableEntry(root, path, error);
  }
  for (const folder of folders) yield* walkBucket(root, folder, onEmpty);
}

/**
 * Yields the entries of one directory, except those of zs3 itself. Throws if it is unreadable.
 * `isWanted` can reject an entry before it is classified, which costs more than reading it.
 */
export async function* readFolder(
  root: BucketRoot,
  path: string,
  isWanted?: (entry: DirectoryEntry) => boolean,
): AsyncGenerator<TreeEntry> {
  const folder = join(root.path, path);
  try {
    // Without search permission the names can be listed, but every file would appear to be missing.
    await look(() => root.files.statExpected(`${folder}/${BUCKET_TEMP}`));
    for await (const entry of root.files.readDirectory(folder)) {
      if (isWanted?.(entry) === false) continue;
      const { name, kind } = entry;
      if (isIgnored(root, path, name)) continue;
      yield look(() => classifyEntry(root, join(path, name), kind));
    }
  } catch (error) {
    // A bucket that is a mount point may contain `lost+found`, which only root can read.
    if (!(SYSTEM_FOLDERS.has(path) && error instanceof Deno.errors.PermissionDenied)) throw error;
  }
}

/** Returns whether an entry of the directory belongs to zs3 itself or to the operating system. */
export function isIgnored(root: BucketRoot, path: string, name: string): boolean {
  const isInternal = name.startsWith(BUCKET_TEMP) || (path === "" && name === BUCKET_VERSIONS);
  return isInternal || name === FOLDER_ICON || (root.isServedFolder && isInSystemFolder(name));
}

/** Decides what an entry is, without opening it. */
export function classifyEntry(
  root: BucketRoot,
  path: string,
  kind: DirectoryEntry["kind"],
): TreeEntry {
  const skipped = (what: string): TreeEntry => {
    return { kind: "skipped", path, subject: join(root.bucket, path), what };
  };
  const special = (what: string): TreeEntry => {
    return { ...skipped(what), ...(root.isServedFolder && { isForeign: true }) };
  };
  if (hasInvalidName(root.files, join(root.path, path))) {
    return skipped("its name is not valid UTF-8; rename it");
  }
  if (kind === "other") return special("it is a device, socket or pipe, not a regular file");
  if (kind === "directory") {
    return directoryToPrefix(path) === undefined
      ? skipped("no object key maps to this directory; rename it")
      : { kind: "folder", path };
  }
  if (path === FILLING) {
    return skipped(
      "it marks an incomplete restore; run that again, or delete this file to accept the loss",
    );
  }
  const key = pathToKey(path)?.key;
  if (key === undefined) return skipped("no object key maps to this path; rename or move the file");
  if (kind === "symlink" && !leadsToOwnFile(root, path)) {
    return special("it is a symbolic link that does not lead to a file in the same bucket");
  }
  return { kind: "file", path, key };
}

/** Opens a file to find out whether it is readable. Returns undefined if it is, or is missing. */
export function findUnreadable(root: BucketRoot, path: string): SkippedEntry | undefined {
  try {
    requireReadable(root.files, join(root.path, path));
    return undefined;
  } catch (error) {
    return unreadableEntry(root, path, error);
  }
}

/** Describes an entry that could not be read. Rethrows an error that is not about the entry. */
export function unreadableEntry(
  { bucket }: Pick<BucketRoot, "bucket">,
  path: string,
  error: unknown,
): SkippedEntry & { readonly path: string } {
  if (!isUnreadable(error)) throw error;
  const what = `it cannot be read: ${systemReason(error)}`;
  return { kind: "unreadable", path, subject: join(bucket, path), what };
}

/**
 * Returns the top-level directories and links that are not buckets. Regular files there are usually
 * configuration or logs, so they are included only on request. Hidden entries are never included.
 */
export function listNonBuckets(
  files: Files,
  dataDir: string,
  { includesFiles = false } = {},
): SkippedEntry[] {
  const reasons = {
    directory: "its name is not a valid bucket name; rename it, using lowercase letters, " +
      "digits, dots and hyphens",
    symlink: "it is a symbolic link, which cannot be a bucket; remove it, and serve its target " +
      "with --buckets=NAME:dir=PATH",
    file: includesFiles ? "it is a file outside of any bucket" : undefined,
    other: undefined,
  };
  return files.readDirectorySync(dataDir).flatMap(({ name, kind }) => {
    const isBucket = kind === "directory" && isStoredBucketName(name);
    const what = reasons[kind];
    const isExpected = isBucket || name.startsWith(".") || SYSTEM_FOLDERS.has(name);
    return isExpected || what === undefined ? [] : { kind: "skipped", subject: name, what };
  });
}

/** Whether a name that a directory listing returned is not valid UTF-8. */
export function hasInvalidName(files: Files, path: string): boolean {
  return nameOf(path).includes(REPLACEMENT) && files.statExpected(path) === undefined;
}

function leadsToOwnFile(root: BucketRoot, path: string): boolean {
  const { files } = root;
  // `stat` also returns undefined for a symlink that dangles, loops or passes through a directory
  // without search permission.
  if (files.stat(join(root.path, path), true) === undefined) return false;
  const target = files.realPath(join(root.path, path));
  return target?.startsWith(`${files.realPath(root.path)}/`) === true &&
    files.stat(target)?.kind === "file";
}
