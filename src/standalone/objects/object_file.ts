/** Describes the file of an object, and decides whether a wrong hash means that it is damaged. */

import type { FileStat } from "../../base/disk/files.ts";
import { look } from "../../base/disk/lookups.ts";
import { BlobGone } from "../../store/blobs.ts";
import { ObjectDamaged, WRONG_HASH } from "../../store/damaged_objects.ts";
import { findContentHash } from "../../store/etag_hash.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import type { VersionRow } from "../../store/rows/catalog_rows.ts";
import {
  describesFile,
  filePartSizes,
  versionOf,
  wasWritten,
} from "../../store/rows/object_row.ts";
import { isJustChanged, isUnchangedOrGrown, msUntilNextMtime } from "../catalog/file_evidence.ts";
import type { HotObject } from "../catalog/hot_objects.ts";
import { findGrowth } from "../catalog/saved_growth.ts";
import type { PendingAppend } from "../journal/pending_append.ts";
import type { Content } from "../files/sums/sum_store.ts";
import type { FileTree } from "../files/file_tree.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { DamagedObjects } from "../../store/damaged_objects.ts";
import type { Files } from "../../base/disk/files.ts";

/** The time in which the reconciler repeats a hash that it took within a coarse mtime. */
const RECHECK_MS = 5_000;

/**
 * An object's file. With `hot` it is the current version, and is valid until the object changes.
 * With `noncurrent` it is a noncurrent version. With only `stat`, it starts with a pinned version.
 */
export interface ObjectFile {
  readonly kind: "file";
  readonly path: string;
  /** The status that the lookup saw at the path of a key. */
  readonly stat?: FileStat;
  /** Whether the file was longer than the object when it was opened. */
  hasGrown?: boolean;
  /** The object's last bytes, which the file may still lack. */
  readonly append?: PendingAppend | undefined;
  readonly hot?: HotObject;
  readonly noncurrent?: VersionRow;
}

/** An object's file with its recorded hash. */
export interface HashedFile {
  readonly blob: ObjectFile;
  readonly info: ObjectInfo;
  readonly content: Content;
}

export interface DamageContext {
  readonly catalog: Catalog;
  readonly files: Files;
  readonly damaged: DamagedObjects;
  readonly tree: FileTree;
}

/** Returns undefined if no hash of the file is recorded. */
export function findHashedFile(blob: ObjectFile): HashedFile | undefined {
  const row = blob.hot?.row ?? blob.noncurrent;
  const info = infoOf(blob);
  const hash = info && findContentHash(info);
  if (row === undefined || info === undefined || hash === undefined) return undefined;
  return { blob, info, content: { hash, size: row.size, grown: findGrowth(row)?.sums } };
}

/** Returns the identity of a noncurrent version, or undefined for a delete marker. */
export function noncurrentInfo(row: VersionRow): ObjectInfo | undefined {
  const version = versionOf(row);
  return version.kind === "object" ? version.info : undefined;
}

/** Returns the sizes of the parts in a multipart object's file. Throws BlobGone. */
export function findPartSizes(
  context: DamageContext,
  blob: ObjectFile,
): number[] | undefined {
  const { read } = context.catalog;
  const { hot, noncurrent } = blob;
  const row = hot?.row ?? noncurrent;
  if (row === undefined || row.part_count === null) return undefined;
  const parts = noncurrent === undefined
    ? read.findObjectParts(row.bucket, row.key)
    : read.findVersionParts(row.bucket, row.key, noncurrent.id);
  if (parts === undefined || !hasSameRow(context, blob)) throw new BlobGone();
  return filePartSizes(parts, row.meta ?? "");
}

/** Throws ObjectDamaged if the version is known to be damaged. */
export function requireSound({ damaged, tree }: DamageContext, info: ObjectInfo): void {
  if (damaged.has(info)) throw new ObjectDamaged(tree.places.folders.has(info.bucket));
}

/** Records a wrong hash and throws ObjectDamaged, unless the file may have been edited instead. */
export function throwIfDamaged(
  context: DamageContext,
  blob: ObjectFile,
  foundHash: string | undefined,
): void | Promise<void> {
  return look(() => {
    if (!recordDamage(context, blob, foundHash)) return;
    throw new ObjectDamaged(context.tree.places.folders.has(infoOf(blob)?.bucket ?? ""));
  });
}

/**
 * Records that a read found wrong bytes. Returns false if the file may have been edited instead.
 */
export function recordDamage(
  context: DamageContext,
  blob: ObjectFile,
  foundHash?: string,
): boolean {
  const { files, damaged, tree } = context;
  const { path, stat: seen, hot } = blob;
  const stat = files.stat(path);
  const info = infoOf(blob);
  if (stat === undefined || info === undefined) return false;
  if (seen !== undefined && !isUnchangedOrGrown(seen, stat)) return false;
  if (hot !== undefined && !describesFile(hot.row, stat)) return false;
  // An edit with the same size and mtime may have been recorded during the read.
  if (!hasSameRow(context, blob)) return false;
  // Only the row of a file that another program wrote has a change time.
  const isRacy = typeof hot?.row.ctime === "number" &&
    msUntilNextMtime(stat, Date.now()) > -RECHECK_MS;
  const mayBeEdit = isRacy || (tree.places.folders.has(info.bucket) && isJustChanged(stat));
  if (hot !== undefined && mayBeEdit && !damaged.has(info)) {
    hot.isSuspect = true;
    return false;
  }
  damaged.add({ ...info, foundHash }, WRONG_HASH);
  return true;
}

function infoOf({ hot, noncurrent }: ObjectFile): ObjectInfo | undefined {
  return hot?.info ?? (noncurrent && noncurrentInfo(noncurrent));
}

/** Returns whether the catalog still expects the same bytes in the file. */
function hasSameRow(
  { catalog: { read } }: DamageContext,
  { hot, noncurrent }: ObjectFile,
): boolean {
  if (noncurrent !== undefined) {
    const { bucket, key, id, etag } = noncurrent;
    return read.findVersionAt(bucket, key, id)?.etag === etag;
  }
  const row = hot && read.findObject(hot.row.bucket, hot.row.key);
  return row !== undefined && row.etag === hot?.row.etag && !wasWritten(row);
}
