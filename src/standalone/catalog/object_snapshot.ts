/**
 * A snapshot of an object's catalog state. Readers that run concurrently with a server compare two
 * snapshots to detect writes.
 */

import { exactly, type ObjectRow, type VersionRow } from "../../store/rows/catalog_rows.ts";
import type { CatalogSession } from "./catalog_session.ts";

export interface ObjectSnapshot {
  readonly row: ObjectRow | undefined;
  /** The parts as stored in the catalog, or undefined if the object is not a multipart object. */
  readonly parts: string | undefined;
  /** The noncurrent versions and delete markers. */
  readonly versions: readonly VersionRow[];
  /** The key's journal entry, if it has one. */
  readonly entry: ReturnType<CatalogSession["findJournal"]>;
}

/**
 * Reads an object's state. Call this inside `CatalogView.inSnapshot`, so that the reads are
 * consistent.
 */
export function takeSnapshot(read: CatalogSession, bucket: string, key: string): ObjectSnapshot {
  const row = read.findObject(bucket, key);
  const isMultipart = row !== undefined && row.part_count !== null;
  const parts = isMultipart ? read.findObjectParts(bucket, key) : undefined;
  const versions = read.scanVersions(bucket, exactly(key), undefined, Number.MAX_SAFE_INTEGER);
  return { row, parts, versions, entry: read.findJournal(bucket, key) };
}

/** Returns whether the object is unchanged between two snapshots. */
export function isSameSnapshot(a: ObjectSnapshot, b: ObjectSnapshot): boolean {
  const names = ["etag", "size", "modified", "mtime", "part_count", "meta", "version"] as const;
  const idsOf = ({ versions }: ObjectSnapshot) => versions.map(({ id, meta }) => id + meta).join();
  return idsOf(a) === idsOf(b) && a.entry?.seq === b.entry?.seq && a.row?.ctime === b.row?.ctime &&
    names.every((name) => a.row?.[name] === b.row?.[name]);
}
