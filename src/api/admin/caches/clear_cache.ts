/** Clears and removes a cache in batches, so that no request runs for long. */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { allVersions, infoOf } from "../../../store/all_versions.ts";
import type {
  BucketInfo,
  Cause,
  ListedVersionEntry,
  ObjectStore,
} from "../../../store/object_store.ts";
import { isCache } from "../../../store/quota.ts";
import type { ClearedBatch, RemovedBatch } from "./cache_types.ts";
import { hasCacheUsers, removeCacheUsers } from "./cache_users.ts";
import type { CacheServices } from "./provision.ts";

export interface BatchRequest {
  readonly name: string;
  /** The last key of the previous batch. */
  readonly after: string | undefined;
  readonly cause: Cause;
}

/** Concurrent deletions share their commits. */
const CONCURRENCY = 64;
/** One less than a list page, which then also shows that the last key has no more versions. */
const BATCH_KEYS = LIMITS.listKeysMax - 1;

/** Deletes one batch of entries. Uploads in progress continue, so that no build fails. */
export async function clearCache(store: ObjectStore, request: BatchRequest): Promise<ClearedBatch> {
  const { name, after } = request;
  const bucket = await store.findBucket(name);
  if (!isCache(bucket?.settings)) throw notACache(name, bucket);
  const keys: ListedVersionEntry[][] = [];
  const start = after === undefined ? undefined : { key: after, versionId: undefined };
  let next: string | undefined;
  for await (const versions of allVersions(store, name, { after: start, skipsHashing: true })) {
    if (keys.push(versions) < BATCH_KEYS) continue;
    next = versions.map(infoOf)[0]?.key;
    break;
  }
  const cleared = { objects: 0, bytes: 0, locked: 0, next };
  await eachLimited(keys, CONCURRENCY, async (versions) => {
    // The oldest version goes first, so that a noncurrent version never becomes current.
    for (const version of versions.toReversed()) {
      if (!await deleteUnlessLocked(store, version, request.cause)) cleared.locked++;
      else if (version.kind === "object") {
        cleared.objects++;
        cleared.bytes += version.object.size;
      }
    }
  });
  return cleared;
}

/**
 * Deletes the users first, so that builds stop writing, and the bucket after the last batch. If the
 * bucket was deleted or stopped being a cache, only the users are deleted. A bucket that `isFolder`
 * of the configuration cannot be deleted, and is left empty.
 */
export async function removeCache(
  { store, identities: { store: identityStore } }: CacheServices,
  request: BatchRequest,
  isFolder: boolean,
): Promise<RemovedBatch> {
  const { name } = request;
  const bucket = await store.findBucket(name);
  const hasUsers = hasCacheUsers((await identityStore.current()).identities, name);
  if (!isCache(bucket?.settings) && !hasUsers) throw notACache(name, bucket);
  const users = hasUsers
    ? await identityStore.change((identities) => removeCacheUsers(identities, name))
    : { accessKeys: [], warnings: [] };
  if (!isCache(bucket?.settings)) {
    const kept = bucket === undefined ? [] : [`the bucket ${name} is not a cache, so it remains`];
    const warnings = [...users.warnings, ...kept];
    return { objects: 0, bytes: 0, locked: 0, ...users, warnings, isBucketDeleted: false };
  }
  const cleared = await clearCache(store, request);
  const batch = { ...cleared, ...users, isBucketDeleted: false };
  if (cleared.next !== undefined) return batch;
  if (isFolder) {
    const kept = `the bucket ${name} remains until you remove its folder from the buckets setting`;
    return { ...batch, warnings: [...batch.warnings, kept] };
  }
  await deleteBucket(store, name);
  return { ...batch, isBucketDeleted: true };
}

async function deleteUnlessLocked(
  store: ObjectStore,
  version: ListedVersionEntry,
  cause: Cause,
): Promise<boolean> {
  const { bucket, key, versionId } = infoOf(version);
  try {
    await store.delete({ bucket, key, versionId }, undefined, cause);
    return true;
  } catch (error) {
    const isLocked = version.kind === "object" && version.object.meta.lock !== undefined &&
      error instanceof S3Error && error.code === "AccessDenied";
    if (isLocked) return false;
    throw error;
  }
}

async function deleteBucket(store: ObjectStore, name: string): Promise<void> {
  try {
    await store.deleteBucket(name);
  } catch (cause) {
    if (!(cause instanceof S3Error && cause.code === "BucketNotEmpty")) throw cause;
    const message = `The tokens are revoked, but the bucket ${name} remains, because it has ` +
      "locked entries or another client is writing to it. Remove the cache again later.";
    throw new S3Error("BucketNotEmpty", { message, cause });
  }
}

function notACache(name: string, bucket: BucketInfo | undefined): S3Error {
  return bucket === undefined
    ? new S3Error("NoSuchBucket", { message: `There is no cache ${name}.` })
    : new S3Error("InvalidBucketState", { message: `The bucket ${name} is not a cache.` });
}
