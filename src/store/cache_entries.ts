/** Turns the damaged entries of a cache into misses, so that a build writes them again. */

import { S3Error } from "../base/errors.ts";
import { ObjectDamaged } from "./damaged_objects.ts";
import type { ObjectInfo, ObjectStore, Target } from "./object_store.ts";

/**
 * Verifies an entry before any of it is sent, because most tools fail the build if a download
 * breaks off. Drops a damaged entry, and throws NoSuchKey for it as for a missing one.
 */
export async function requireSoundEntry(store: ObjectStore, target: Target): Promise<void> {
  const info = await store.head(target);
  try {
    await store.verifyBeforeRead?.(target);
  } catch (cause) {
    if (!(cause instanceof ObjectDamaged)) throw cause;
    // A replicated entry is left to the repair job, because a deletion could reach its intact copy.
    if (store.knownSettings(info.bucket)?.replication === undefined) await dropEntry(store, info);
    throw new S3Error("NoSuchKey", { message: "The entry is damaged.", cause });
  }
}

/** Deletes an entry as an eviction does, unless it has been replaced or deleted already. */
export async function dropEntry(store: ObjectStore, info: ObjectInfo): Promise<void> {
  const { bucket, key, etag: ifMatch, modifiedMs: ifMatchModifiedMs } = info;
  try {
    await store.delete({ bucket, key }, { ifMatch, ifMatchModifiedMs }, { by: "lifecycle" });
  } catch (error) {
    const code = error instanceof S3Error ? error.code : undefined;
    if (code !== "PreconditionFailed" && code !== "NoSuchKey") throw error;
  }
}
