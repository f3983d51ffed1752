/**
 * Defines the user metadata entry that marks an object as a replica and records the original write.
 * It orders the writes of different servers, and stops a replica from returning to its origin.
 */

import { hash as digest } from "node:crypto";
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
   * The hash of the original's plaintext, in the format of an ETag over the original's parts. It is
   * recorded only if it is known and `etag` is something else. Release 0.3.0 never records it.
   */
  readonly hash?: string | undefined;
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
/** The hash is appended to the ETag, so that release 0.3.0 still recognizes a replica. */
const ETAG_AND_HASH = /^(.+?)(?:_([0-9a-f]{32}(?:-\d+)?))?$/;

/** Returns whether a user metadata entry has the name and the format of a marker. */
export function isMarkerEntry(name: string, value: string): boolean {
  return name === MARKER_NAME && FORMAT.test(value);
}

/** Identifies a bucket among the buckets of all servers. */
export function originOf({ name, createdMs }: Pick<BucketInfo, "name" | "createdMs">): string {
  return shortHash(`${name}/${createdMs}`);
}

/** Formats the marker for a replica that is stored at `place`. */
export function formatMarker(marker: Marker, place: Place): string {
  const { origin, modifiedMs, etag, hash, isEncrypted, isComposite } = marker;
  const kind = (isEncrypted ? "encrypted" : "plain") + (isComposite ? ",composite" : "");
  const content = hash === undefined || hash === etag ? etag : `${etag}_${hash}`;
  return `${origin} ${modifiedMs} ${content} ${kind} ${placeHash(place)}`;
}

/**
 * Returns an object's marker. Clients preserve user metadata when they copy or rewrite an object,
 * so a marker that was made for another key or for other bytes is ignored. `hasOpaqueEtag` states
 * that the server does not use the MD5 as this object's ETag.
 */
export function findMarker(object: Marked, hasOpaqueEtag = false): Marker | undefined {
  const text = object.meta.user[MARKER_NAME];
  if (text === undefined) return undefined;
  const [, origin = "", time, content = "", kind, composite, place] = FORMAT.exec(text) ?? [];
  if (place !== placeHash(object)) return undefined;
  const [, etag = "", hash] = ETAG_AND_HASH.exec(content) ?? [];
  const expected = hash ?? etag;
  const areComparable = !hasOpaqueEtag && !expected.includes("-") && !object.etag.includes("-");
  if (areComparable && expected !== object.etag) return undefined;
  const [isEncrypted, isComposite] = [kind === "encrypted", composite !== undefined];
  return {
    origin,
    modifiedMs: Number(time),
    etag,
    ...(hash && { hash }),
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

function placeHash({ bucket, key, size }: Place): string {
  return shortHash(`${bucket}/${key}/${size}`);
}

function shortHash(text: string): string {
  return digest("sha256", text).slice(0, 12);
}
