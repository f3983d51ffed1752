/**
 * The interfaces of a node's local storage: records by name, and blocks by content hash.
 * Replication is implemented above these interfaces.
 */

import type { ClusterRecord, RecordHead, RecordKind, RecordName } from "./record.ts";
import type { BlockRef, BlockStore } from "../../blocks/block.ts";
import type { Json } from "../../../base/json.ts";
import type { References } from "../../blocks/references.ts";

export const RECORD_SCAN_BATCH = 500; // local records or names read at a time

/**
 * A range of records of one kind in one bucket, ordered by the UTF-8 bytes of `key` and then `sub`.
 */
export interface RecordRange {
  readonly kind: RecordKind;
  readonly bucket: string;
  /**
   * The lower bound. "from" includes all records of `key`, and "after" starts after the given name.
   */
  readonly from:
    | { readonly kind: "from"; readonly key: string }
    | { readonly kind: "after"; readonly key: string; readonly sub: string };
  /** The exclusive upper bound on keys, or undefined for no bound. */
  readonly before: string | undefined;
  /** Whether to scan in descending order. */
  readonly isDescending?: boolean;
}

/** An entry in the change feed. The feed holds only the latest change of each record. */
export interface Change {
  readonly name: RecordName;
  readonly stamp: string;
  /**
   * The sequence number, which increases with every change in this store. It is never reused, even
   * if a crash rolls the change back.
   */
  readonly seq: number;
}

/**
 * A position in the order of names, which compares kind, bucket, key and sub by their UTF-8 bytes.
 * Undefined means unbounded.
 */
export type NameBound = RecordName | undefined;

/**
 * A digest of the live records in a range. It excludes tombstones, because nodes purge them at
 * different times.
 */
export interface RangeDigest {
  readonly count: number;
  /** The sum of a 48-bit hash of each record's name and stamp, modulo 2^48. */
  readonly sum: number;
}

export interface RecordStoreStats {
  /** The number of live records of each kind. */
  readonly live: { readonly [kind in RecordKind]: number };
  readonly tombstones: number;
  /** The logical size of all live records that are stored in blocks. */
  readonly referencedBytes: number;
  /** The total size of the referenced blocks after deduplication. */
  readonly distinctBytes: number;
}

/**
 * A node's local record store.
 * - `apply` merges records (record.ts), so it is idempotent and order-independent.
 * - Reads see applied records even before they are durable.
 */
export interface RecordStore extends AsyncDisposable {
  /** Works like ObjectStore.findOutage, for this node's disk. */
  findOutage(of: "reads" | "writes"): string | undefined;
  /**
   * The id of the change feed. It changes when the store is recreated, which invalidates other
   * nodes' cursors.
   */
  readonly feedId: string;
  find(name: RecordName): ClusterRecord | undefined;
  /**
   * Merges records into the store. Resolves when all of them are durable, including those that
   * changed nothing. Throws StorageFull.
   */
  apply(records: readonly ClusterRecord[]): Promise<void>;
  /** Returns the first `limit` live records in the range. */
  scan(range: RecordRange, limit: number): readonly ClusterRecord[];
  /** Works like `scan`, but skips inline content and block lists. Listings use it. */
  scanHeads(range: RecordRange, limit: number): readonly RecordHead[];
  /** Returns the live bucket records, ordered by name. */
  listBuckets(): readonly ClusterRecord[];
  /** Returns whether the bucket holds any object, noncurrent version or delete marker. */
  hasObjects(bucket: string): boolean;
  /** Returns up to `limit` changes after `seq` in ascending order, including tombstones. */
  changesAfter(seq: number, limit: number): readonly Change[];
  /** The highest sequence number so far. Every later change gets a greater one. */
  readonly lastSeq: number;
  /** Returns the names and stamps in (`after`, `until`] in name order, including tombstones. */
  names(after: NameBound, until: NameBound, limit: number): readonly Omit<Change, "seq">[];
  /** Returns the digest of the live records in (`after`, `until`]. */
  digest(after: NameBound, until: NameBound): RangeDigest;
  /**
   * Returns the ascending names that split (`after`, `until`] into `parts` subranges of similar
   * size, counting tombstones. Each name is the inclusive end of a subrange, and `until` ends the
   * last. A small range yields fewer subranges.
   */
  split(after: NameBound, until: NameBound, parts: number): readonly RecordName[];
  /**
   * Returns the tombstones with a sequence number in (`afterSeq`, `untilSeq`] and a version below
   * `beforeVersion`, in sequence order.
   */
  tombstones(
    afterSeq: number,
    untilSeq: number,
    beforeVersion: string,
    limit: number,
  ): readonly Change[];
  /** Removes records without leaving tombstones. Skips any record whose stamp has changed. */
  purge(records: readonly Pick<Change, "name" | "stamp">[]): Promise<void>;
  /** Receives each block that loses its last reference. */
  onRelease?: (hash: string) => void;
  /** Returns whether a live record refers to the block. */
  isReferenced(hash: string): boolean;
  /** Returns the referenced blocks with hashes greater than `after`, in ascending order. */
  references(after: string, limit: number): readonly BlockRef[];
  stats(): RecordStoreStats;
  /**
   * Reads a piece of node-local state, such as the membership view, the cursors or the clock
   * ceiling. These values are as durable as records.
   */
  getValue(name: string): Json | undefined;
  setValue(name: string, value: Json): Promise<void>;
}

/** A node's complete local storage. */
export interface ContentStore extends AsyncDisposable {
  readonly records: RecordStore;
  readonly blocks: BlockStore;
}

/** Returns the block references of this node's replica of the records. */
export function recordReferences(records: RecordStore, catchUp: () => Promise<void>): References {
  return {
    find: (hashes) => Promise.resolve(new Set(hashes.filter((hash) => records.isReferenced(hash)))),
    catchUp,
    list: (after, limit) => records.references(after, limit).map(({ hash }) => hash),
  };
}
