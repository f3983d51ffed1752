/** Shared helpers for scanning ranges of records. */

import type { KeyAddress, UploadAddress } from "../../../store/object_store.ts";
import {
  type NameBound,
  RECORD_SCAN_BATCH,
  type RecordRange,
  type RecordStore,
} from "./content_store.ts";
import { partName, type RecordHead, type RecordKind, type RecordName } from "./record.ts";

/** Returns the range of a key's noncurrent versions and delete markers, newest first. */
export function versionRange({ bucket, key }: KeyAddress): RecordRange {
  const from = { kind: "from", key } as const;
  return { kind: "version", bucket, from, before: `${key}\0`, isDescending: true };
}

/** Returns the range of all records of one kind in a bucket. */
export function bucketRange(kind: RecordKind, bucket: string): RecordRange {
  return { kind, bucket, from: { kind: "from", key: "" }, before: undefined };
}

/** Returns a range that starts with an upload's parts above a number. Later uploads follow them. */
export function partRange({ bucket, key, uploadId }: UploadAddress, after = 0): RecordRange {
  const { sub } = partName(bucket, key, uploadId, after);
  return { kind: "part", bucket, from: { kind: "after", key, sub }, before: `${key}\0` };
}

/**
 * Lazily yields all live records of one kind in a bucket, in batches. `scan` is a RecordStore's
 * `scan` or `scanHeads`.
 */
export function* recordPages<Found extends RecordHead>(
  scan: (range: RecordRange, limit: number) => readonly Found[],
  kind: RecordKind,
  bucket: string,
  limit: number,
): Generator<readonly Found[]> {
  for (let range = bucketRange(kind, bucket);;) {
    const page = scan(range, limit);
    yield page;
    const last = page.at(-1);
    if (last === undefined || page.length < limit) return;
    range = { ...range, from: { kind: "after", key: last.key, sub: last.sub } };
  }
}

/** Lazily yields the names of all records of one kind in batches, including tombstones. */
export function* namePages(records: RecordStore, kind: RecordKind): Generator<RecordName[]> {
  const until = { kind, bucket: "\u{10ffff}", key: "", sub: "" };
  for (let after: NameBound = { ...until, bucket: "" }; after !== undefined;) {
    const names: RecordName[] = records.names(after, until, RECORD_SCAN_BATCH).map(({ name }) =>
      name
    );
    yield names;
    after = names.at(-1);
  }
}
