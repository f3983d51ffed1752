/** Defines the row types of the catalog tables. The schema is in catalog_schema.ts. */

import type { KeyAddress, Versioning } from "../object_store.ts";

export interface BucketRow {
  readonly name: string;
  readonly created: number;
  readonly owner: string | null;
  readonly acl: string;
  readonly cors: string | null;
  /** The `Tags`, as JSON. */
  readonly tags: string | null;
  readonly region: string | null;
  readonly policy: string | null;
  readonly versioning: Versioning | null;
  /** The `BucketSettings`, as JSON. */
  readonly settings: string | null;
}

export interface ObjectRow extends KeyAddress {
  /** The ETag, or null if the file has not been hashed yet. */
  readonly etag: string | null;
  readonly size: number;
  readonly modified: number;
  /** The mtime of the object's file, in milliseconds. */
  readonly mtime: number;
  /**
   * The change time that the file had when it was last read for its hash, if it has been. A
   * negative value counts the writes by other programs that were observed since then.
   */
  readonly ctime?: number | null | undefined;
  /** The unfinished hashes that an append continues, as JSON. They are derived data. */
  readonly growth?: string | null | undefined;
  readonly part_count: number | null;
  /** The metadata as JSON. See `encodeMeta` in object_row.ts. */
  readonly meta: string;
  /** The version id, or null for the "null" version. */
  readonly version: string | null;
}

/** A noncurrent version or a delete marker. */
export interface VersionRow extends Omit<ObjectRow, "meta" | "version"> {
  /** The ETag. A delete marker has none, and stores its `movedTo` in this column. */
  readonly etag: string | null;
  /**
   * The sort key among the key's versions, oldest first. It equals the version id, except for the
   * "null" version.
   */
  readonly id: string;
  readonly is_null: 0 | 1;
  /** The encoded metadata, or null for a delete marker. */
  readonly meta: string | null;
}

/**
 * A pending file operation. The body of a "write" is in the journal entry, and the body of a "move"
 * or "moveVersion" is in the file `.tmp/<temp>`. An "append" has its bytes in either place. The
 * other actions have no body.
 */
export type JournalAction =
  | "write"
  | "move"
  | "append"
  | "remove"
  | "moveVersion"
  | "dropVersion"
  | "makeBucket"
  | "removeBucket";

export interface JournalRow extends KeyAddress {
  readonly seq: number;
  readonly action: JournalAction;
  /** The size of the body, or null if the action has none. */
  readonly size: number | null;
  readonly temp: string | null;
  readonly mtime: number;
  /** The state of the replaced file as JSON, or null outside served folders and before 0.5.0. */
  readonly baseline: string | null;
}

export interface DirectoryRow {
  readonly bucket: string;
  /** The key prefix of the files in the directory, such as "a/b/", or "" for the bucket's root. */
  readonly prefix: string;
  /** The path relative to the bucket's directory, or "" for the bucket's root. */
  readonly path: string;
  readonly mtime: number | null;
  /** The inode at the last scan, which reveals another directory with the same mtime. */
  readonly ino?: number | null;
}

export interface UploadRow extends KeyAddress {
  readonly id: string;
  readonly initiated: number;
  readonly initiator: string | null;
  readonly meta: string;
  /** The `UploadInit["checksum"]`, as JSON. */
  readonly checksum: string | null;
}

export interface PartRow {
  readonly upload: string;
  readonly number: number;
  readonly size: number;
  readonly etag: string;
  readonly modified: number;
  /** The checksum, and the sizes of an encrypted part, as JSON. See `encodePartMeta`. */
  readonly checksum: string | null;
  /** The name of the part's file in `.tmp`. */
  readonly temp: string;
}

/** The columns of an object row that listings need. */
export type ListedRow = readonly [
  key: string,
  etag: ObjectRow["etag"],
  size: number,
  modified: number,
  mtime: number,
  partCount: number | null,
  meta: string,
  version: ObjectRow["version"],
  ctime: number | null,
];

export interface CompletedRow extends KeyAddress {
  readonly id: string;
  readonly completed: number;
  /** The resulting `ObjectRow`, as JSON. */
  readonly object: string;
}

/** A range of strings that starts at or after `from` and ends before `before`. */
export interface TextRange {
  readonly from: string;
  readonly isFromIncluded: boolean;
  /** The exclusive upper bound, if there is one. */
  readonly before?: string | undefined;
}

/** Returns the range that contains only `text`. */
export function exactly(text: string): TextRange {
  return { from: text, isFromIncluded: true, before: `${text}\0` };
}

export interface EventRow extends KeyAddress {
  readonly seq: number;
  readonly target: string;
  readonly text: string;
}
