/** Converts between S3 entities (objects, buckets, uploads and parts) and their records. */

import { nameOf } from "../../../base/disk/paths.ts";
import { publicPolicy } from "../../../store/rules/public_policy.ts";
import { blake3Hex } from "../../../base/hashes/blake3.ts";
import {
  decodeMeta,
  decodeParts,
  encodeMeta,
  encodeParts,
  findArrival,
  updatedMeta,
} from "../../../store/rows/object_row.ts";
import type {
  BucketInfo,
  BucketSettings,
  DeleteMarker,
  ObjectInfo,
  ObjectMeta,
  ObjectPart,
  PartInfo,
  Tags,
  UploadInfo,
  Versioning,
} from "../../../store/object_store.ts";
import type { BytesInfo } from "../../../store/encryption/encryption.ts";
import {
  bucketName,
  type ClusterRecord,
  objectName,
  partName,
  type RecordHead,
  type RecordName,
  type Timestamp,
  tombstone,
  uploadName,
  versionName,
} from "../records/record.ts";
import type { JsonObject } from "../../../base/json.ts";
import type { UploadState, Version as KeyVersion } from "../../../store/model.ts";
import { NULL_VERSION } from "../../../store/version_id.ts";
import type { Content } from "../../blocks/blobs/body_intake.ts";

const NO_CONTENT: Content = { blocks: [], inline: undefined };
const CHANGE_FIELDS = new Set(["changes", "events", "removed", "done", "aborted", "updated"]);

/** Builds the record of a key's current version. */
export function objectRecord(
  info: ObjectInfo,
  parts: readonly ObjectPart[] | undefined,
  content: Content,
  version: Timestamp,
): ClusterRecord {
  const { bucket, key, size, etag, modifiedMs, meta, versionId } = info;
  const data = {
    size,
    etag,
    time: modifiedMs,
    meta: encodeMeta(meta, info.arrivedMs),
    ...(parts && { parts: encodeParts(parts), count: parts.length }),
    ...(versionId !== undefined && versionId !== NULL_VERSION && { id: versionId }),
  };
  return live(objectName(bucket, key), version, data, content);
}

/** An ObjectInfo that decodes its metadata lazily, because listings do not need it. */
class RecordInfo implements ObjectInfo {
  readonly bucket: string;
  readonly key: string;
  readonly size: number;
  readonly etag: string;
  readonly modifiedMs: number;
  readonly partCount: number | undefined;
  readonly versionId: string | undefined;
  readonly #record: RecordHead;
  #meta: ObjectMeta | undefined;

  constructor(record: RecordHead, isVersioned: boolean) {
    const { data } = record;
    this.bucket = record.bucket;
    this.key = record.key;
    this.size = Number(data["size"]);
    this.etag = String(data["etag"]);
    this.modifiedMs = Number(data["time"]);
    this.partCount = data["count"] === undefined ? undefined : Number(data["count"]);
    this.versionId = isVersioned ? String(data["id"] ?? NULL_VERSION) : undefined;
    this.#record = record;
  }

  /** Includes the lazily decoded metadata, for a listing that is sent to another node. */
  toJSON(): ObjectInfo {
    return { ...this, meta: this.meta, arrivedMs: this.arrivedMs };
  }

  get arrivedMs(): number | undefined {
    return findArrival(String(this.#record.data["meta"]));
  }

  get meta(): ObjectMeta {
    return this.#meta ??= patchedMeta(this.#record);
  }
}

export function objectInfo(record: RecordHead, isVersioned = false): ObjectInfo {
  return new RecordInfo(record, isVersioned);
}

/**
 * Returns the current version of a key. Returns undefined if there is none, or if only the history
 * records can determine it.
 */
export function currentVersion(
  record: ClusterRecord | undefined,
  isVersioned: boolean,
): KeyVersion | undefined {
  if (record === undefined) return undefined;
  if (!record.isDeleted) return { kind: "object", info: objectInfo(record, isVersioned) };
  const marker = record.data["marker"] as JsonObject | undefined;
  return marker && decodeMarker(record, marker);
}

/**
 * Builds the key's record for a current version that is a delete marker. Noncurrent versions and
 * markers also have history records. `place` is given if that record does not exist yet.
 */
export function markedTombstone(
  marker: DeleteMarker,
  version: Timestamp,
  place?: string,
): ClusterRecord {
  const { bucket, key, versionId, modifiedMs: time, movedTo } = marker;
  const id = versionId === NULL_VERSION ? null : versionId;
  return tombstone(objectName(bucket, key), version, {
    marker: { id, time, ...(id === null && place && { place }), ...(movedTo && { movedTo }) },
  });
}

/**
 * Derives the history record of the current delete marker from the key's record, because it is
 * written later and may not exist yet. Returns undefined for a null marker without a place.
 */
export function findCurrentMarker(record: ClusterRecord | undefined): ClusterRecord | undefined {
  const newest = currentVersion(record, true);
  if (record === undefined || newest?.kind !== "marker") return undefined;
  const { id, place = id } = record.data["marker"] as JsonObject;
  return typeof place === "string" ? markerVersion(newest.info, place, record.version) : undefined;
}

/**
 * Builds the history record of a version from the key's record. `place` is its sort key in the
 * history, which is the version id except for the null version.
 */
export function noncurrentVersion(newest: ClusterRecord, place: string): ClusterRecord {
  const { bucket, key, data } = newest;
  return { ...newest, ...versionName(bucket, key, place), data: versionData(data) };
}

/** Omits the fields of a key's record that describe its changes instead of its version. */
function versionData(data: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(data).filter(([field]) => !CHANGE_FIELDS.has(field)));
}

/** Builds the history record of a delete marker. */
function markerVersion(
  marker: DeleteMarker,
  place: string,
  version: Timestamp,
): ClusterRecord {
  const { bucket, key, versionId, modifiedMs: time, movedTo } = marker;
  const id = versionId === NULL_VERSION ? {} : { id: versionId };
  const data = { marker: true, time, ...id, ...(movedTo && { movedTo }) };
  return live(versionName(bucket, key, place), version, data);
}

/** Decodes a history record into an object version or a delete marker. */
export function versionOf(record: RecordHead): KeyVersion {
  if (record.data["marker"] === true) return decodeMarker(record, record.data);
  return { kind: "object", info: objectInfo(record, true) };
}

function decodeMarker({ bucket, key }: RecordName, data: JsonObject): KeyVersion {
  const versionId = String(data["id"] ?? NULL_VERSION);
  const { time, movedTo } = data;
  const move = typeof movedTo === "string" && { movedTo };
  return { kind: "marker", info: { bucket, key, versionId, modifiedMs: Number(time), ...move } };
}

/**
 * Returns the BLAKE3 hash of the content, in hex. For several blocks, it is the hash of their
 * concatenated hashes (64 hex digits each).
 */
export function objectHash({ blocks, inline }: Content): string {
  const [first] = blocks;
  if (first === undefined) return blake3Hex(inline ?? new Uint8Array());
  return blocks.length === 1 ? first.hash : blake3Hex(blocks.map(({ hash }) => hash).join(""));
}

export function objectParts(record: ClusterRecord): ObjectPart[] | undefined {
  const parts = record.data["parts"];
  return parts === undefined ? undefined : decodeParts(String(parts));
}

/** Returns a record with the same content and new metadata. */
export function withMetadata(
  record: ClusterRecord,
  info: ObjectInfo,
  version: Timestamp,
): ClusterRecord {
  const meta = updatedMeta(String(record.data["meta"]), info.meta);
  const data = { ...record.data, time: info.modifiedMs, meta };
  return { ...record, version, data, patches: {} };
}

type NewBucket =
  & Pick<BucketInfo, "name" | "createdMs" | "owner" | "acl">
  & Partial<BucketInfo>;

export function bucketRecord(
  { name, createdMs, owner, acl, region, policy, cors, tags, versioning, settings }: NewBucket,
  version: Timestamp,
): ClusterRecord {
  const data = {
    time: createdMs,
    owner: owner ?? null,
    acl,
    region: region ?? null,
    policy: policy ?? null,
    cors: cors ?? null,
    tags: tags ?? null,
    versioning: versioning ?? null,
    ...(settings !== undefined && { settings: { ...settings } }),
  };
  return live(bucketName(name), version, data);
}

/** Decodes a bucket record. Fields that earlier releases did not write are treated as unset. */
export function bucketInfo({ bucket, data, patches }: ClusterRecord): BucketInfo {
  const field = (name: string) => {
    const patch = patches[name];
    return (patch === undefined ? data[name] : patch.value) ?? undefined;
  };
  // In the first release, whose records have no policy field, a public bucket ACL also made the
  // objects public. Every node derives the same policy from it, and the next change of the bucket
  // stores that policy.
  const isPublicByAcl = !("policy" in data || "policy" in patches) &&
    field("acl") === "public-read";
  return {
    name: bucket,
    createdMs: Number(data["time"]),
    owner: field("owner") as string | undefined,
    acl: field("acl") as string,
    region: field("region") as string | undefined,
    policy: isPublicByAcl ? publicPolicy(bucket) : field("policy") as string | undefined,
    cors: field("cors") as string | undefined,
    tags: field("tags") as Tags | undefined,
    versioning: field("versioning") as Versioning | undefined,
    ...(data["settings"] !== undefined && { settings: data["settings"] as BucketSettings }),
  };
}

/**
 * Builds the record of a bucket that is being deleted. `id` identifies the deletion. The bucket
 * rejects writes, but exists until it is verified to be empty.
 */
export function closingBucket(
  bucket: ClusterRecord,
  id: string,
  version: Timestamp,
): ClusterRecord {
  const { data } = bucketRecord(bucketInfo(bucket), version);
  return tombstone(bucket, version, { ...data, closing: id });
}

export function uploadRecord(upload: UploadInfo, version: Timestamp): ClusterRecord {
  const { bucket, key, uploadId, initiator, initiatedMs, meta, checksum } = upload;
  const data = {
    time: initiatedMs,
    initiator: initiator ?? null,
    meta: encodeMeta(meta),
    checksum: checksum === undefined ? null : { ...checksum },
  };
  return live(uploadName(bucket, key, uploadId), version, data);
}

export function uploadInfo({ bucket, key, sub, data }: RecordHead): UploadInfo {
  return {
    bucket,
    key,
    uploadId: sub,
    initiatedMs: Number(data["time"]),
    initiator: data["initiator"]?.toString(),
    meta: decodeMeta(String(data["meta"])),
    checksum: (data["checksum"] ?? undefined) as unknown as UploadInfo["checksum"],
  };
}

/**
 * Builds the tombstone of a completed upload. It describes the resulting object, so that a retried
 * completion gets the same response.
 */
export function completedUpload(
  upload: RecordName,
  object: JsonObject,
  version: Timestamp,
): ClusterRecord {
  return tombstone(upload, version, { object });
}

/**
 * Returns the object data to store for a completed upload. It omits the part list, which can be
 * long.
 */
export function completionData({ data }: ClusterRecord): JsonObject {
  const { parts: _, ...facts } = versionData(data);
  return facts;
}

/** Decodes an upload's record. Returns undefined if the upload is unknown or was aborted. */
export function decodeUploadState(
  upload: ClusterRecord | undefined,
  isVersioned: boolean,
): UploadState | undefined {
  if (upload === undefined) return undefined;
  if (!upload.isDeleted) return { kind: "open", upload: uploadInfo(upload) };
  const data = upload.data["object"] as JsonObject | undefined;
  return data && { kind: "completed", object: objectInfo({ ...upload, data }, isVersioned) };
}

export function partRecord(
  upload: { readonly bucket: string; readonly key: string; readonly uploadId: string },
  part: PartInfo,
  content: Content,
  version: Timestamp,
): ClusterRecord {
  const { number, size, etag, modifiedMs, checksum, stored } = part;
  const data = {
    size,
    etag,
    time: modifiedMs,
    ...(checksum && { checksum: { ...checksum } }),
    ...(stored && { stored: { ...stored } }),
  };
  return live(partName(upload.bucket, upload.key, upload.uploadId, number), version, data, content);
}

export function partInfo({ sub, data }: RecordHead): PartInfo {
  const { checksum, stored } = data;
  return {
    number: Number(nameOf(sub)),
    size: Number(data["size"]),
    etag: String(data["etag"]),
    modifiedMs: Number(data["time"]),
    ...(checksum !== undefined && {
      checksum: checksum as unknown as NonNullable<PartInfo["checksum"]>,
    }),
    ...(stored !== undefined && { stored: stored as unknown as BytesInfo }),
  };
}

function live(
  name: RecordName,
  version: Timestamp,
  data: JsonObject,
  { blocks, inline }: Content = NO_CONTENT,
): ClusterRecord {
  return { ...name, version, isDeleted: false, data, patches: {}, blocks, inline };
}

/**
 * Decodes the metadata and applies the tag and ACL patches that earlier releases stored separately.
 */
function patchedMeta({ data, patches }: RecordHead): ObjectMeta {
  const meta = decodeMeta(String(data["meta"]));
  if (patches["tags"] === undefined && patches["acl"] === undefined) return meta;
  return {
    ...meta,
    tags: (patches["tags"]?.value ?? meta.tags) as Tags,
    acl: (patches["acl"]?.value ?? meta.acl) as string,
  };
}
