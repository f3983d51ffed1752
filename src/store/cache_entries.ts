/** Turns the damaged entries of a cache into misses, so that a build writes them again. */

import { ignoreCodes, S3Error } from "../base/errors.ts";
import { isCache } from "./quota.ts";
import { ObjectDamaged } from "./damaged_objects.ts";
import type { KeyAddress, ObjectInfo, ObjectStore } from "./object_store.ts";

/**
 * Verifies an entry before any of it is sent, because most tools fail the build if a download
 * breaks off. Drops a damaged entry, and throws NoSuchKey for it as for a missing one. A file
 * in a served folder is never dropped, and neither is an entry whose node may only be unreachable.
 * Returns the version that was verified.
 */
export async function requireSoundEntry(
  store: ObjectStore,
  target: KeyAddress,
): Promise<ObjectInfo> {
  // The lookup does not count as a use, which would keep a damaged entry from being evicted.
  const info = await store.head({ ...target, isBackground: true });
  try {
    return await store.verify?.(target) ?? info;
  } catch (cause) {
    if (!isUnsound(cause)) throw cause;
    if (cause instanceof ObjectDamaged && !cause.mayBeEdit) await dropEntry(store, info);
    throw new S3Error("NoSuchKey", { message: "The entry is damaged or unavailable.", cause });
  }
}

/** Returns whether a read found wrong bytes, or no reachable node with an intact block. */
export function isUnsound(error: unknown): boolean {
  return error instanceof ObjectDamaged ||
    (error instanceof S3Error && error.code === "ServiceUnavailable");
}

/**
 * Deletes a damaged object as an eviction does, and returns whether it did. An object outside a
 * cache stays. So does a replicated one, because the deletion could reach its intact copy.
 */
export async function dropEntry(store: ObjectStore, info: ObjectInfo): Promise<boolean> {
  const settings = store.knownSettings(info.bucket);
  if (!isCache(settings) || settings?.replication !== undefined) return false;
  const { bucket, key, etag: ifMatch, modifiedMs: ifMatchModifiedMs } = info;
  const deletion = await store
    .delete({ bucket, key }, { ifMatch, ifMatchModifiedMs }, { by: "lifecycle" })
    .catch(ignoreCodes("PreconditionFailed", "NoSuchKey"));
  return deletion !== undefined;
}
