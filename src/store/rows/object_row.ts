/** Converts between catalog rows and the types of ObjectStore. */

import type {
  BucketRow,
  ListedRow,
  ObjectRow,
  PartRow,
  UploadRow,
  VersionRow,
} from "./catalog_rows.ts";
import type { FileStat } from "../../base/disk/files.ts";
import { encryptedSize } from "../encryption/chunk_format.ts";
import { findTypeOfKey } from "../media_type.ts";
import type { Version } from "../model.ts";
import type * as api from "../object_store.ts";
import type { BytesInfo, Encryption } from "../encryption/encryption.ts";
import { NULL_VERSION } from "../version_id.ts";

/** The stored ObjectMeta. It has short field names and no empty values. */
interface StoredMeta {
  readonly e?: Encryption;
  readonly h?: api.ObjectMeta["headers"];
  readonly u?: api.ObjectMeta["user"];
  readonly t?: api.Tags;
  readonly a?: string;
  readonly o?: string;
  readonly l?: api.ObjectLock;
  readonly f?: true;
  readonly x?: string;
  readonly k?: string;
  readonly c?: api.Checksum;
}

/** Encodes the metadata, together with `ObjectInfo.arrivedMs` if that is given. */
export function encodeMeta(meta: api.ObjectMeta, arrivedMs?: number): string {
  return JSON.stringify({
    e: meta.encryption,
    h: unlessEmpty(meta.headers),
    u: unlessEmpty(meta.user),
    t: unlessEmpty(meta.tags),
    a: meta.acl === "private" ? undefined : meta.acl,
    o: meta.owner,
    l: meta.lock,
    f: meta.isHoldOff,
    x: meta.contentHash,
    k: meta.linkTarget,
    r: arrivedMs,
    c: meta.checksum,
  });
}

/** The prefix of an encrypted object's metadata, because `encodeMeta` writes that field first. */
const ENCRYPTION_START = '{"e":';

/**
 * Returns the plaintext size and ETag of an encrypted object. The row's own columns describe the
 * ciphertext, so code that compares a row with its file can ignore encryption.
 */
function findPlainBytes(encodedMeta: string): BytesInfo | undefined {
  if (!encodedMeta.startsWith(ENCRYPTION_START)) return undefined;
  return decodeMeta(encodedMeta).encryption?.bytes?.plain;
}

/**
 * The start of the checksum field. `encodeMeta` writes it last, and no other field named "c" can
 * have an object as its value.
 */
const CHECKSUM_START = '"c":{';

/** The start of the value within the checksum field. */
const VALUE_START = '"value":"';

/** A one-entry cache. Consecutive rows often differ only in the value of the checksum. */
let lastDecoded: { readonly text: string; readonly meta: api.ObjectMeta } | undefined;

/**
 * Cuts out the checksum's value, so that the rest of the text can be found in the cache. A value
 * with an escape sequence, which base64 never needs, is left to the JSON parser.
 */
export function decodeMeta(text: string): api.ObjectMeta {
  const at = text.lastIndexOf(CHECKSUM_START);
  const valueAt = at < 0 ? at : text.indexOf(VALUE_START, at);
  if (valueAt < 0 || text.includes("\\", at)) return decodeShared(text);
  const start = valueAt + VALUE_START.length;
  const end = text.indexOf('"', start);
  const meta = decodeShared(text.slice(0, start) + text.slice(end));
  return { ...meta, checksum: { ...meta.checksum as api.Checksum, value: text.slice(start, end) } };
}

function decodeShared(text: string): api.ObjectMeta {
  if (lastDecoded?.text !== text) {
    const stored: StoredMeta = JSON.parse(text);
    const { h = {}, u = {}, t = {}, a = "private", o, l, f, e, x, k, c } = stored;
    const meta = { headers: h, user: u, tags: t, acl: a };
    const optional = {
      ...(o !== undefined && { owner: o }),
      ...(l && { lock: l }),
      ...(f && { isHoldOff: f }),
      ...(e && { encryption: e }),
      ...(x !== undefined && { contentHash: x }),
      ...(k !== undefined && { linkTarget: k }),
      ...(c && { checksum: c }),
    };
    lastDecoded = { text, meta: { ...meta, ...optional } };
  }
  return lastDecoded.meta;
}

/** Returns `ObjectInfo.arrivedMs`, which is stored with the metadata but is not part of it. */
export function findArrival(encodedMeta: string | null | undefined): number | undefined {
  return encodedMeta?.includes('"r":') ? JSON.parse(encodedMeta).r : undefined;
}

/** Sets or removes the arrival time in encoded metadata. The checksum remains the last field. */
export function withArrival(encodedMeta: string, arrivedMs: number | undefined): string {
  const { c, ...stored } = JSON.parse(encodedMeta);
  return JSON.stringify({ ...stored, r: arrivedMs, c });
}

/**
 * Returns whether the object's file was a symbolic link when it was recorded. A plain file that the
 * server has made from a link, such as a promoted version, has a `linkTarget` but not this mark.
 */
export function hasLinkMark(encodedMeta: string | null | undefined): boolean {
  return encodedMeta?.includes('"s":1') === true;
}

export function withLinkMark(encodedMeta: string, isLink: boolean): string {
  if (hasLinkMark(encodedMeta) === isLink) return encodedMeta;
  const { c, ...stored } = JSON.parse(encodedMeta);
  return JSON.stringify({ ...stored, s: isLink ? 1 : undefined, c });
}

/** Encodes new metadata for a stored object, which keeps its arrival time and its link mark. */
export function updatedMeta(encodedMeta: string | null | undefined, meta: api.ObjectMeta): string {
  const updated = encodeMeta(meta, findArrival(encodedMeta));
  return withLinkMark(updated, hasLinkMark(encodedMeta));
}

/** Sets the link target in encoded metadata, unless `linkTarget` is undefined. */
export function withLinkTarget(encodedMeta: string, linkTarget: string | undefined): string {
  if (linkTarget === undefined) return encodedMeta;
  return updatedMeta(encodedMeta, { ...decodeMeta(encodedMeta), linkTarget });
}

/** Returns the default metadata for a file added by hand, with a type guessed from its name. */
export function guessedMeta(key: string): api.ObjectMeta {
  return {
    headers: { "content-type": findTypeOfKey(key) },
    user: {},
    tags: {},
    acl: "private",
  };
}

/** Returns the row for a newly discovered file, without reading its content. */
export function foundRow(bucket: string, key: string, stat: FileStat): ObjectRow {
  return {
    bucket,
    key,
    etag: null,
    size: stat.size,
    modified: stat.mtimeMs,
    mtime: stat.mtimeMs,
    part_count: null,
    meta: encodeMeta(guessedMeta(key)),
    version: null,
  };
}

/** The columns that are compared with the status of a file. */
export type FileColumns = Pick<ObjectRow, "size" | "modified" | "mtime" | "ctime">;

/** Returns whether the file's size and mtime match the row, and no write has been observed. */
export function describesFile(row: Omit<FileColumns, "modified">, stat: FileStat): boolean {
  return row.size === stat.size && row.mtime === stat.mtimeMs && !wasWritten(row);
}

/** Returns whether another program was seen writing to the file after it was recorded. */
export function wasWritten({ ctime }: Pick<ObjectRow, "ctime">): boolean {
  return (ctime ?? 0) < 0;
}

/** An ObjectInfo that decodes `meta` lazily. Spreading it omits `meta`, which is a getter. */
class RowInfo implements api.ObjectInfo {
  readonly bucket: string;
  readonly key: string;
  readonly size: number;
  readonly etag: string;
  readonly modifiedMs: number;
  readonly partCount: number | undefined;
  readonly versionId: string | undefined;
  readonly #encodedMeta: string;
  #meta: api.ObjectMeta | undefined;

  constructor(
    row: Omit<ObjectRow, "meta" | "version">,
    encodedMeta: string,
    versionId: string | undefined,
  ) {
    const plain = findPlainBytes(encodedMeta);
    this.bucket = row.bucket;
    this.key = row.key;
    this.size = plain?.size ?? row.size;
    this.etag = plain?.etag ?? row.etag ?? "";
    this.modifiedMs = row.modified;
    this.partCount = row.part_count ?? undefined;
    this.versionId = versionId;
    this.#encodedMeta = encodedMeta;
  }

  get meta(): api.ObjectMeta {
    return this.#meta ??= decodeMeta(this.#encodedMeta);
  }

  get arrivedMs(): number | undefined {
    return findArrival(this.#encodedMeta);
  }
}

export function objectInfo(row: ObjectRow, versioning: BucketRow["versioning"]): api.ObjectInfo {
  const versionId = versioning === null ? undefined : row.version ?? NULL_VERSION;
  return new RowInfo(row, row.meta, versionId);
}

/** Converts the row of a noncurrent version or delete marker to a Version. */
export function versionOf(row: VersionRow): Version {
  const versionId = row.is_null === 1 ? NULL_VERSION : row.id;
  if (row.meta !== null) {
    return { kind: "object", info: new RowInfo(row, row.meta, versionId) };
  }
  const { bucket, key, modified: modifiedMs, etag: movedTo } = row;
  const info = { bucket, key, versionId, modifiedMs, ...(movedTo && { movedTo }) };
  return { kind: "marker", info };
}

export function markerRow(
  { bucket, key, movedTo }: Pick<api.DeleteMarker, "bucket" | "key" | "movedTo">,
  id: string,
  isNull: boolean,
  modified: number,
): VersionRow {
  const nothing = { etag: movedTo ?? null, size: 0, mtime: 0, part_count: null, meta: null };
  return { bucket, key, id, is_null: isNull ? 1 : 0, modified, ...nothing };
}

/** Converts an object to a row. `mtime` is the modification time of its file. */
export function objectRow(info: api.ObjectInfo, mtime: number): ObjectRow {
  const { bucket, key, modifiedMs, partCount, meta, versionId } = info;
  const { size, etag } = meta.encryption?.bytes?.stored ?? info;
  return {
    bucket,
    key,
    etag,
    size,
    modified: modifiedMs,
    mtime,
    part_count: partCount ?? null,
    meta: encodeMeta(meta, info.arrivedMs),
    version: versionId === undefined || versionId === NULL_VERSION ? null : versionId,
  };
}

/** An object in a listing, with the size and mtime needed to check that its file is unchanged. */
export class ListedObject implements api.ObjectInfo {
  readonly bucket: string;
  readonly key: string;
  readonly size: number;
  /** The ETag, or "" if the file has not been hashed yet. */
  readonly etag: string;
  readonly modifiedMs: number;
  readonly partCount: number | undefined;
  /** The version id, which only version listings show. */
  readonly versionId: string | undefined;
  readonly #fileSize: number;
  readonly #mtime: number;
  readonly #ctime: ObjectRow["ctime"];
  readonly #encodedMeta: string;
  #meta: api.ObjectMeta | undefined;

  constructor(
    bucket: string,
    [key, etag, size, modified, mtime, partCount, meta, version, ctime]: ListedRow,
    hasVersionId: boolean,
  ) {
    const plain = findPlainBytes(meta);
    this.bucket = bucket;
    this.key = key;
    this.size = plain?.size ?? size;
    this.etag = plain?.etag ?? etag ?? "";
    this.modifiedMs = modified;
    this.partCount = partCount ?? undefined;
    this.versionId = hasVersionId ? version ?? NULL_VERSION : undefined;
    this.#fileSize = size;
    this.#mtime = mtime;
    this.#ctime = ctime;
    this.#encodedMeta = meta;
  }

  get meta(): api.ObjectMeta {
    return this.#meta ??= decodeMeta(this.#encodedMeta);
  }

  get arrivedMs(): number | undefined {
    return findArrival(this.#encodedMeta);
  }

  get hasLinkMark(): boolean {
    return hasLinkMark(this.#encodedMeta);
  }

  /** The recorded size and times, for `describesFile`. */
  get file(): FileColumns {
    return {
      size: this.#fileSize,
      modified: this.modifiedMs,
      mtime: this.#mtime,
      ctime: this.#ctime,
    };
  }
}

/**
 * The parsed settings of cached bucket rows. Every request reads them, some once for each of 1,000
 * keys, and parsing 1,000 lifecycle rules takes 5 ms.
 */
const parsedSettings = new WeakMap<BucketRow, api.BucketSettings>();

export function settingsOf(row: BucketRow): api.BucketSettings | undefined {
  const text = row.settings;
  if (text === null) return undefined;
  return parsedSettings.getOrInsertComputed(row, () => JSON.parse(text));
}

const bucketInfos = new WeakMap<BucketRow, api.BucketInfo>();

/** Returns the same object for the same row, so the caller must not modify it. */
export function bucketInfo(row: BucketRow): api.BucketInfo {
  return bucketInfos.getOrInsertComputed(row, parseBucketRow);
}

function parseBucketRow(row: BucketRow): api.BucketInfo {
  const settings = settingsOf(row);
  return {
    name: row.name,
    createdMs: row.created,
    owner: row.owner ?? undefined,
    acl: row.acl,
    region: row.region ?? undefined,
    policy: row.policy ?? undefined,
    cors: row.cors ?? undefined,
    tags: row.tags === null ? undefined : JSON.parse(row.tags),
    versioning: row.versioning ?? undefined,
    ...(settings !== undefined && { settings }),
  };
}

export function bucketRow(info: api.BucketInfo): BucketRow {
  return {
    name: info.name,
    created: info.createdMs,
    owner: info.owner ?? null,
    acl: info.acl,
    region: info.region ?? null,
    policy: info.policy ?? null,
    cors: info.cors ?? null,
    tags: info.tags === undefined ? null : JSON.stringify(info.tags),
    versioning: info.versioning ?? null,
    settings: info.settings === undefined ? null : JSON.stringify(info.settings),
  };
}

/** The stored form of an object's parts, in ascending order. */
type StoredParts = readonly (readonly [number: number, size: number, checksum?: string])[];

export function encodeParts(parts: readonly api.ObjectPart[]): string {
  return JSON.stringify(
    parts.map(({ number, size, checksum }) =>
      checksum === undefined ? [number, size] : [number, size, checksum]
    ),
  );
}

/** Returns the sizes of the parts in the object's file, including any encryption overhead. */
export function filePartSizes(parts: string | undefined, meta: string): number[] | undefined {
  if (parts === undefined) return undefined;
  const sizes = decodeParts(parts).map(({ size }) => size);
  return meta.startsWith(ENCRYPTION_START) ? sizes.map(encryptedSize) : sizes;
}

export function decodeParts(text: string): api.ObjectPart[] {
  const parts: StoredParts = JSON.parse(text);
  return parts.map(([number, size, checksum]) =>
    checksum === undefined ? { number, size } : { number, size, checksum }
  );
}

export function uploadRow(upload: api.UploadInfo): UploadRow {
  return {
    id: upload.uploadId,
    bucket: upload.bucket,
    key: upload.key,
    initiated: upload.initiatedMs,
    initiator: upload.initiator ?? null,
    meta: encodeMeta(upload.meta),
    checksum: upload.checksum === undefined ? null : JSON.stringify(upload.checksum),
  };
}

export function uploadInfo(row: UploadRow): api.UploadInfo {
  return {
    uploadId: row.id,
    bucket: row.bucket,
    key: row.key,
    initiatedMs: row.initiated,
    initiator: row.initiator ?? undefined,
    meta: decodeMeta(row.meta),
    checksum: row.checksum === null ? undefined : JSON.parse(row.checksum),
  };
}

export function partInfo(row: PartRow): api.PartInfo {
  const part = { number: row.number, size: row.size, etag: row.etag, modifiedMs: row.modified };
  if (row.checksum === null) return part;
  const { size = row.size, stored, access, ...checksum } = JSON.parse(row.checksum);
  return {
    ...part,
    size,
    ...("algorithm" in checksum && { checksum }),
    ...(stored && { stored }),
    ...(access && { access }),
  };
}

/**
 * Encodes the `checksum` column of a part. The row's `size` is that of the file, so the plaintext
 * size of an encrypted part is stored here too, as is the access of a private one.
 */
export function encodePartMeta(
  { size, checksum, stored, access }: Pick<api.PartInfo, "size" | "checksum" | "stored" | "access">,
): string | null {
  if (stored ?? access) return JSON.stringify({ ...checksum, size, stored, access });
  return checksum === undefined ? null : JSON.stringify(checksum);
}

function unlessEmpty<T extends object>(value: T): T | undefined {
  return Object.keys(value).length === 0 ? undefined : value;
}
