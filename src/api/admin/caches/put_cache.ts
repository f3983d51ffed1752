/** Creates or updates a cache, for the admin endpoint and for the `caches` setting. */

import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { BucketInfo, ObjectStore } from "../../../store/object_store.ts";
import { findQuota, isCache, type Quota } from "../../../store/quota.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";
import type { Services } from "../../s3/call.ts";
import type { Cache, CacheLimits, CacheRequest } from "./cache_types.ts";
import { putCacheUsers, requireFreeNames, type UserChanges } from "./cache_users.ts";

export type CacheServices = Pick<Services, "store" | "identities" | "clock" | "random">;

export type CacheSpec = Pick<CacheRequest, "name" | "converts"> & CacheLimits & UserChanges;

/**
 * Everything that can be refused is checked before the first change. The call is idempotent, so
 * repeating it completes one that an outage interrupted. `owner` is the owner of a new bucket.
 */
export async function putCache(
  services: CacheServices,
  spec: CacheSpec,
  owner: string | undefined,
): Promise<Cache> {
  const { store, identities: { store: identityStore, configured }, clock, random } = services;
  const { name } = spec;
  requireFreeNames((await identityStore.current()).identities, configured, name);
  const lockout = identityStore.findProblem();
  if (lockout !== undefined) throw new S3Error("ServiceFailure", { message: lockout });
  const { quota: { bytes, unusedMs }, outcome } = await putBucket(store, spec, owner);
  const users = await identityStore.change((identities, dataKey) => {
    requireFreeNames(identities, configured, name);
    return putCacheUsers({ identities, dataKey, nowMs: clock.now(), random }, name, spec);
  });
  const locks = store.knownSettings(name)?.lock === undefined
    ? []
    : [`the bucket ${name} has Object Lock, and locked entries are never evicted`];
  return { name, bytes, unusedMs, outcome, ...users, warnings: [...users.warnings, ...locks] };
}

async function putBucket(
  store: ObjectStore,
  spec: CacheSpec,
  owner: string | undefined,
): Promise<{ readonly quota: Quota; readonly outcome: Cache["outcome"] }> {
  const { name } = spec;
  let bucket = await store.findBucket(name);
  if (bucket === undefined) {
    const quota = quotaOf(spec, undefined);
    if (store.knownBucketCount() >= LIMITS.bucketsMax) throw new S3Error("TooManyBuckets");
    try {
      const settings = { quota: JSON.stringify(quota) };
      await store.createBucket(name, { owner, acl: "private", settings });
      return { quota, outcome: "created" };
    } catch (error) {
      const isConcurrent = error instanceof S3Error && error.code === "BucketAlreadyExists";
      bucket = isConcurrent ? await store.findBucket(name) : undefined;
      if (bucket === undefined) throw error;
    }
  }
  const old = isCache(bucket.settings) ? findQuota(bucket.settings) : undefined;
  if (old === undefined && !spec.converts) await requireEmpty(store, bucket);
  const quota = quotaOf(spec, old);
  if (old?.bytes === quota.bytes && old.unusedMs === quota.unusedMs) {
    return { quota, outcome: "unchanged" };
  }
  await store.updateBucket(name, { settings: { quota: JSON.stringify(quota) } });
  return { quota, outcome: old === undefined ? "converted" : "updated" };
}

function quotaOf(spec: CacheSpec, old: Quota | undefined): Quota {
  const { name, bytes = old?.bytes, unusedMs = old?.unusedMs } = spec;
  if (bytes !== undefined) return { bytes, whenFull: "evict", ...(unusedMs && { unusedMs }) };
  throw invalidArgument(`There is no cache ${name} yet, so it needs a size, such as --size=50G.`);
}

/** Throws BucketNotEmpty if the bucket has any version or incomplete upload. */
async function requireEmpty(store: ObjectStore, { name }: BucketInfo): Promise<void> {
  const query = { prefix: "", delimiter: "", after: undefined, limit: 1 };
  const versions = await store.listVersions(name, { ...query, skipsHashing: true });
  const uploads = await store.listUploads(name, query);
  if (versions.entries.length + uploads.entries.length === 0) return;
  throw new S3Error("BucketNotEmpty", {
    message: `The bucket ${name} is not a cache, and has objects that a cache would evict. ` +
      "Choose another name, or accept their loss with " +
      `\`zs3 cache create ${name} --size=SIZE --force\`.`,
  });
}
