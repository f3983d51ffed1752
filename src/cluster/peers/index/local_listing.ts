/**
 * Lists buckets, objects and versions from one local record store, whether or not its node is
 * running.
 */

import { infoOf } from "../../../store/all_versions.ts";
import {
  listedEntry,
  type ListedVersion,
  listObjects,
  listVersions,
  mergeVersions,
  NEWEST,
  orderToFollow,
  type ScanRange,
  type VersionPlace,
} from "../../../store/listing.ts";
import type { RecordStore } from "../records/content_store.ts";
import type {
  BucketInfo,
  KeyAddress,
  ListedVersionEntry,
  ListPage,
  ListQuery,
  ObjectInfo,
  VersionPage,
  VersionQuery,
} from "../../../store/object_store.ts";
import { bucketName, objectName, type RecordHead, versionName } from "../records/record.ts";
import { versionRange } from "../records/record_ranges.ts";
import { compareUtf8 } from "../../../store/names.ts";
import { NULL_VERSION } from "../../../store/version_id.ts";
import { bucketInfo, currentVersion, objectHash, objectInfo, versionOf } from "./object_record.ts";

export type ScanHeads = RecordStore["scanHeads"];

export class LocalListing {
  readonly #records: RecordStore;

  constructor(records: RecordStore) {
    this.#records = records;
  }

  listBuckets(): Promise<BucketInfo[]> {
    return Promise.resolve(this.#records.listBuckets().map(bucketInfo));
  }

  list(bucket: string, query: ListQuery): Promise<ListPage> {
    return Promise.resolve(listLocally(this.#records, bucket, query));
  }

  listVersions(bucket: string, query: VersionQuery): Promise<VersionPage> {
    const record = this.#records.find(bucketName(bucket));
    const isVersioned = record !== undefined && bucketInfo(record).versioning !== undefined;
    return Promise.resolve(listVersionsLocally(this.#records, bucket, query, isVersioned));
  }

  /** Returns the content hash of an object, or undefined if this store has no record of it. */
  findHash({ bucket, key }: ObjectInfo): string | undefined {
    const record = this.#records.find(objectName(bucket, key));
    return record && objectHash(record);
  }
}

export function listLocally(records: RecordStore, bucket: string, query: ListQuery): ListPage {
  return listObjects(
    ({ from, to }, limit) =>
      records.scanHeads({
        kind: "object",
        bucket,
        from: from.kind === "from" ? from : { kind: "after", key: from.place.key, sub: "" },
        before: to,
      }, limit).map((record) => objectInfo(record)),
    query,
  );
}

/** `scanHeads` supplies the records to list, in ascending ranges that begin with a whole key. */
export function listVersionsLocally(
  records: RecordStore,
  bucket: string,
  query: VersionQuery,
  isVersioned: boolean,
  scanHeads: ScanHeads = (range, limit) => records.scanHeads(range, limit),
): VersionPage {
  const { after } = query;
  const order = after?.versionId === undefined
    ? undefined
    : orderOf(records, { bucket, key: after.key }, after.versionId);
  return listVersions(
    (range, limit) => scanVersions(records, scanHeads, bucket, range, limit, isVersioned),
    query,
    order,
  );
}

function orderOf(records: RecordStore, { bucket, key }: KeyAddress, versionId: string): string {
  if (versionId === NULL_VERSION) {
    const isNull = (record: RecordHead) => versionOf(record).info.versionId === NULL_VERSION;
    return records.scanHeads(versionRange({ bucket, key }), Number.MAX_SAFE_INTEGER).find(isNull)
      ?.sub ?? NEWEST;
  }
  const version = records.find(versionName(bucket, key, versionId));
  if (version !== undefined && !version.isDeleted) return versionId;
  const newest = currentVersion(records.find(objectName(bucket, key)), true)?.info;
  const isNull = newest?.versionId === NULL_VERSION;
  return orderToFollow(versionId, isNull ? newest.modifiedMs : undefined);
}

function scanVersions(
  records: RecordStore,
  scanHeads: ScanHeads,
  bucket: string,
  { from, to }: ScanRange<VersionPlace>,
  limit: number,
  isVersioned: boolean,
): ListedVersion[] {
  const place = from.kind === "after" ? from.place : undefined;
  const start = { kind: "from", key: from.kind === "after" ? from.place.key : from.key } as const;
  for (let count = limit + 1;; count *= 2) {
    const scan = (kind: "object" | "version") =>
      scanHeads({ kind, bucket, from: start, before: to }, count);
    const objects = scan("object");
    const versions = scan("version");
    // A key's records are scanned from oldest to newest. The last key of a full scan may therefore
    // lack its newest versions, and is left for a larger scan.
    const cuts = [objects, versions].flatMap((found) =>
      found.length < count ? [] : found.at(-1)?.key ?? []
    );
    const isComplete = ({ key }: RecordHead) => cuts.every((cut) => compareUtf8(key, cut) < 0);
    const listed = listedVersions(
      records,
      objects.filter(isComplete),
      versions.filter(isComplete),
      isVersioned,
    ).filter(({ key, order }) => key !== place?.key || order < place.order);
    if (cuts.length === 0 || listed.length >= limit) return listed.slice(0, limit);
  }
}

function listedVersions(
  records: RecordStore,
  objects: readonly RecordHead[],
  versions: readonly RecordHead[],
  isVersioned: boolean,
): ListedVersion[] {
  const newest = objects.map((record): ListedVersion => {
    const object = objectInfo(record, isVersioned);
    const id = object.versionId ?? NULL_VERSION;
    const order = id === NULL_VERSION ? NEWEST : id;
    return { key: record.key, order, entry: { kind: "object", object, isLatest: true } };
  });
  const shown = new Set(newest.map(({ key, entry }) => placeOf(key, entry)));
  const older = versions.toReversed().map((record): ListedVersion => ({
    key: record.key,
    order: record.sub,
    entry: olderEntry(records, record),
  })).filter(({ key, entry }) => {
    const id = placeOf(key, entry);
    const isFirst = !shown.has(id);
    shown.add(id);
    return isFirst;
  });
  return mergeVersions(newest, older, Infinity);
}

function placeOf(key: string, entry: ListedVersionEntry): string {
  const { versionId } = infoOf(entry);
  return `${versionId ?? NULL_VERSION}/${key}`;
}

function olderEntry(records: RecordStore, record: RecordHead): ListedVersionEntry {
  const version = versionOf(record);
  if (version.kind === "object") return listedEntry(version, false);
  const newest = currentVersion(records.find(objectName(record.bucket, record.key)), true);
  const isLatest = newest === undefined
    ? records.scanHeads(versionRange(record), 1)[0]?.sub === record.sub
    : newest.info.versionId === version.info.versionId;
  return listedEntry(version, isLatest);
}
