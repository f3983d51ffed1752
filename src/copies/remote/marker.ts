/**
 * Defines the user metadata entry that marks an object as a replica and records the original write.
 * It orders the writes of different servers, and stops a replica from returning to its origin.
 */

import { hash as digest } from "node:crypto";
import { LIMITS } from "../../base/limits.ts";
import type { BucketInfo, ObjectInfo } from "../../store/object_store.ts";

/** The name of the entry, without `x-amz-meta-`. */
export const MARKER_NAME = "zs3-source";

/** The request header that asks a zs3 server for the next four response headers. */
export const REPLICATION_HEADER = "x-zs3-replication";
/** The `originOf` a bucket, in the response to HeadBucket. */
export const ORIGIN_HEADER = "x-zs3-origin";
/** The time of the write in milliseconds, in the response to HeadObject. */
export const MODIFIED_HEADER = "x-zs3-modified-ms";
/** The `plainHashStateOf` an object, in the response to HeadObject. */
export const HASH_HEADER = "x-zs3-content-hash";
/** The header that marks an object that is known to be damaged, in the response to HeadObject. */
export const DAMAGED_HEADER = "x-zs3-damaged";

export interface Marker {
  /** The bucket that received the original write. See `originOf`. */
  readonly origin: string;
  readonly modifiedMs: number;
  /** The original's ETag. The replica's differs if it was uploaded in different parts. */
  readonly etag: string;
  /**
   * The hash of the original's plaintext: an ETag over `partSizes`, or else an MD5. It is omitted
   * if it is unknown, or if it equals the ETag of an unencrypted original. Release 0.3.0 omits it.
   */
  readonly hash?: string | undefined;
  /** The sizes of the original's parts, if `canRecordParts`. Release 0.3.0 omits them. */
  readonly partSizes?: readonly number[] | undefined;
  /** Whether the original is encrypted. Some servers encrypt every object. */
  readonly isEncrypted: boolean;
  /** Whether the original has a composite checksum. Garage does not return the type. */
  readonly isComposite: boolean;
}

type Place = Pick<ObjectInfo, "bucket" | "key" | "size">;
type Marked = Place & Pick<ObjectInfo, "etag"> & {
  readonly meta: Pick<ObjectInfo["meta"], "user">;
};

const FORMAT = /^(\w{12}) (\d{1,15}) ([\w-]{1,128}) (plain|encrypted)(,composite)? (\w{12})$/;
/**
 * The hash and the part sizes are appended to the ETag, so that release 0.3.0 still recognizes a
 * replica. The sizes are run-length encoded: `p8388608x2p100` is two parts of 8 MiB and a short
 * one.
 */
const CONTENT = /^(.+?)(?:_([0-9a-f]{32}(?:-\d+)?))?(?:_((?:p\d+(?:x\d{1,5})?)+))?$/;
/** The room for the part sizes that the longest ETag and hash leave in FORMAT. */
const PARTS_CHARS_MAX = 50;
/**
 * Precedes the time if the ETag of an encrypted original is its hash. Release 0.3.0 would ignore
 * the marker of a small object if the hash were appended, but it parses a leading zero.
 */
const ETAG_IS_HASH = "0";

/** Returns whether a user metadata entry has the name and the format of a marker. */
export function isMarkerEntry(name: string, value: string): boolean {
  return name === MARKER_NAME && FORMAT.test(value);
}

/** Identifies a bucket among those that have had its name. */
export interface BucketId extends Pick<BucketInfo, "name" | "createdMs"> {
  /** The result of `originOf`, if the bucket was found on a target without its `createdMs`. */
  readonly origin?: string | undefined;
}

/** Identifies a bucket among the buckets of all servers. */
export function originOf({ name, createdMs, origin }: BucketId): string {
  return origin ?? shortHash(`${name}/${createdMs}`);
}

/** Formats the marker for a replica that is stored at `place`. */
export function formatMarker(marker: Marker, place: Place): string {
  const { origin, modifiedMs, etag, hash, partSizes, isEncrypted, isComposite } = marker;
  const kind = (isEncrypted ? "encrypted" : "plain") + (isComposite ? ",composite" : "");
  const time = `${isEncrypted && hash === etag ? ETAG_IS_HASH : ""}${modifiedMs}`;
  const content = [etag, hash !== etag && hash, partSizes && formatPartSizes(partSizes)];
  return `${origin} ${time} ${content.filter(Boolean).join("_")} ${kind} ${placeHash(place)}`;
}

/** Returns whether a marker has room for the part sizes. Most clients use one or two sizes. */
export function canRecordParts(sizes: readonly number[]): boolean {
  return formatPartSizes(sizes).length <= PARTS_CHARS_MAX;
}

/**
 * Returns an object's marker. Clients preserve user metadata when they copy or rewrite an object,
 * so a marker that was made for another key or for other bytes is ignored. `hasOpaqueEtag` states
 * that the server does not use the MD5 as this object's ETag.
 */
export function findMarker(object: Marked, hasOpaqueEtag = false): Marker | undefined {
  const text = object.meta.user[MARKER_NAME];
  if (text === undefined) return undefined;
  const [, origin = "", time = "", content = "", kind, composite, place] = FORMAT.exec(text) ?? [];
  if (place !== placeHash(object)) return undefined;
  const [, etag = "", appended, runs] = CONTENT.exec(content) ?? [];
  const hash = appended ?? (time.length > 1 && time.startsWith(ETAG_IS_HASH) ? etag : undefined);
  const partSizes = runs === undefined ? undefined : findPartSizes(runs, object.size);
  const expected = hash ?? etag;
  const areComparable = !hasOpaqueEtag && !expected.includes("-") && !object.etag.includes("-");
  if (areComparable && expected !== object.etag) return undefined;
  const isEncrypted = kind === "encrypted";
  const isComposite = composite !== undefined;
  return {
    origin,
    modifiedMs: Number(time),
    etag,
    ...(hash && { hash }),
    ...(partSizes && { partSizes }),
    isEncrypted,
    isComposite,
  };
}

/** Returns whether replication wrote the object. */
export function isReplica(info: ObjectInfo): boolean {
  return findMarker(info) !== undefined;
}

/** Returns the original write of a local object in the bucket `origin`. */
export function originalOf(info: ObjectInfo, origin: string): Marker {
  return findMarker(info) ?? {
    origin,
    modifiedMs: Math.max(0, Math.floor(info.modifiedMs)),
    etag: info.etag,
    isEncrypted: info.meta.encryption !== undefined,
    isComposite: info.meta.checksum?.type === "COMPOSITE",
  };
}

export function withoutMarker(user: Marked["meta"]["user"]): Record<string, string> {
  const { [MARKER_NAME]: _, ...others } = user;
  return others;
}

function formatPartSizes(sizes: readonly number[]): string {
  let text = "";
  let repeats = 0;
  for (const [index, size] of sizes.entries()) {
    repeats++;
    if (size === sizes[index + 1]) continue;
    text += repeats === 1 ? `p${size}` : `p${size}x${repeats}`;
    repeats = 0;
  }
  return text;
}

/** Returns undefined unless the parts add up to the object's size. */
function findPartSizes(text: string, objectSize: number): number[] | undefined {
  const sizes: number[] = [];
  for (const run of text.split("p").slice(1)) {
    const [size = 0, repeats = 1] = run.split("x").map(Number);
    if (sizes.length + repeats > LIMITS.partNumberMax) return undefined;
    sizes.push(...Array<number>(repeats).fill(size));
  }
  return sizes.reduce((sum, size) => sum + size, 0) === objectSize ? sizes : undefined;
}

function placeHash({ bucket, key, size }: Place): string {
  return shortHash(`${bucket}/${key}/${size}`);
}

function shortHash(text: string): string {
  return digest("sha256", text).slice(0, 12);
}
