/** Makes a damaged or incomplete entry of a build cache a miss, so that the tool rebuilds it. */

import { S3Error } from "../../../base/errors.ts";
import { isUnsound, requireSoundEntry } from "../../../store/cache_entries.ts";
import { READ_WHOLE_BYTES_MAX } from "../../../store/hashed_body.ts";
import type { ObjectInfo, OpenObject } from "../../../store/object_store.ts";
import { isCache } from "../../../store/quota.ts";
import { readReaderKey } from "../../protocol/headers/encryption_headers.ts";
import type { ReadCall } from "../call.ts";
import { MANIFESTS, requireLayers } from "./buildkit_manifest.ts";

/** The times that a read opens an entry that is replaced before it has been verified. */
const OPENS_MAX = 8;

/**
 * Opens the requested object. In a cache, it also verifies the entry, and throws NoSuchKey if that
 * fails. `findStart` returns the first byte to send, or throws if the request needs no content.
 */
export async function openVerified(
  call: ReadCall,
  findStart: (info: ObjectInfo) => number,
): Promise<OpenObject> {
  const { operation, services: { store } } = call;
  for (let attempt = 1; attempt <= OPENS_MAX; attempt++) {
    const object = await store.open(operation, readReaderKey(call))
      .catch((error) => failRead(call, error));
    const isSmall = object.info.size <= READ_WHOLE_BYTES_MAX; // Opening has verified it.
    if (!isCacheRead(call) || (isSmall && !MANIFESTS.test(operation.key))) return object;
    using opened = new DisposableStack();
    opened.use(object);
    if (!await verifyEntry(call, object, findStart(object.info))) continue;
    if (MANIFESTS.test(operation.key)) await requireLayers(store, operation, readReaderKey(call));
    opened.move();
    return object;
  }
  throw new S3Error("NoSuchKey", { message: "The entry is replaced too often to verify it." });
}

/** Rethrows the error of a read, but throws NoSuchKey if it concerns a cache's damaged entry. */
export async function failRead(call: ReadCall, error: unknown): Promise<never> {
  const { operation, services: { store } } = call;
  if (isUnsound(error) && isCacheRead(call)) await requireSoundEntry(store, operation);
  throw error;
}

/** Returns false if the entry was replaced, because that proves nothing about the open version. */
async function verifyEntry(
  { operation, services: { store } }: ReadCall,
  { info, isVerified }: OpenObject,
  start: number,
): Promise<boolean> {
  // Opening verified a small object. A download in ranges is verified once, with its first range.
  if (info.size <= READ_WHOLE_BYTES_MAX || isVerified || start > 0) return true;
  const verified = await requireSoundEntry(store, operation);
  return verified.modifiedMs === info.modifiedMs && verified.etag === info.etag;
}

function isCacheRead({ operation: { bucket, versionId }, services: { store } }: ReadCall): boolean {
  return versionId === undefined && isCache(store.knownSettings(bucket));
}
