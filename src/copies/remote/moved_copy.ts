/**
 * Has a target copy the bytes that it already has, which spares their upload: a moved file under
 * its earlier key, or the start of a file that has grown.
 */

import { EtagHash } from "../../store/etag_hash.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import type { RemotePlace } from "../import/remote_read.ts";
import { copyPart, REFUSALS, tryCopyObject } from "./copy_within.ts";
import type { RemoteRequest } from "./permissions.ts";
import type { RemoteBucket } from "./remote_bucket.ts";
import { unlessStatus } from "./remote_error.ts";
import { type RemoteObject, unquote } from "./remote_object.ts";
import type { SourceBytes, SourcePart, SourceStore } from "./source_bytes.ts";

export interface MovedCopy extends RemotePlace {
  readonly object: RemoteObject;
}

/** Finds a copy under an earlier key whose recorded hash equals that of `bytes`. */
export async function findMovedCopy(
  store: SourceStore,
  remote: RemoteBucket,
  info: ObjectInfo,
  bytes: SourceBytes,
): Promise<MovedCopy | undefined> {
  if (info.size === 0) return undefined;
  for (const key of store.index?.moves?.listOldKeys(info) ?? []) {
    const object = await unlessStatus(REFUSALS, remote.head(key));
    if (object?.size !== info.size || object.marker === undefined || object.isDamaged) continue;
    const { etag, hash = etag, partSizes } = object.marker;
    const own = partSizes === undefined ? bytes.hash : await hashInParts(bytes, partSizes);
    if (own === hash) return { remote, key, versionId: undefined, object };
  }
  return undefined;
}

/**
 * Returns the copy that is being replaced, if the object may have grown from it by appends. Only
 * the MD5 of a copied part proves that, so the target's ETags must be MD5s.
 */
export function findShorterCopy(
  remote: RemoteBucket,
  { key, size, partCount }: ObjectInfo,
  { parts: [first] }: SourceBytes,
  object: RemoteObject | undefined,
): MovedCopy | undefined {
  if (object?.marker === undefined || object.hasOpaqueEtag || object.isDamaged) return undefined;
  const hasPart = first !== undefined && first.size <= object.size && object.size < size;
  // A multipart upload has replaced the whole object.
  return hasPart && partCount === undefined
    ? { remote, key, versionId: undefined, object }
    : undefined;
}

/** Sends a PUT as CopyObject. Returns the new ETag, or undefined if the target declines. */
export function copyMovedObject(
  from: MovedCopy,
  key: string,
  given: Record<string, string>,
): Promise<string | undefined> {
  // A target without tags refuses the directive.
  const hasTags = from.object.hasTags || "x-amz-tagging" in given;
  const headers = { ...given, ...(hasTags && { "x-amz-tagging-directive": "REPLACE" }) };
  return tryCopyObject(from, from.object, { method: "PUT", ...from.remote.locate(key), headers });
}

/** Copies the part at `start`. Returns its ETag, or undefined if the part must be uploaded. */
export async function copyMovedPart(
  from: MovedCopy,
  request: RemoteRequest,
  { md5, size, start }: SourcePart,
): Promise<string | undefined> {
  const etag = await unlessStatus(REFUSALS, copyPart(from, request, [start, start + size]));
  return from.object.hasOpaqueEtag || unquote(etag) === Uint8Array.fromBase64(md5).toHex()
    ? etag
    : undefined;
}

async function hashInParts({ parts }: SourceBytes, sizes: readonly number[]): Promise<string> {
  const hash = new EtagHash(sizes);
  for (const { body } of parts) {
    for await (const chunk of body instanceof Uint8Array ? [body] : body.open()) hash.update(chunk);
  }
  return hash.digest();
}
