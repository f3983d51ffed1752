/** Creates or updates a cache, for the admin endpoint and for the `caches` setting. */

import { invalidArgument } from "../../../base/errors.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import { findQuota, isCache, type Quota } from "../../../store/quota.ts";
import type { Cache, CacheLimits, CacheRequest } from "./cache_types.ts";
import type { UserChanges } from "./cache_users.ts";
import { type CacheServices, createUnlessExists, putWithUsers, requireEmpty } from "./provision.ts";

export type CacheSpec = Pick<CacheRequest, "name" | "converts"> & CacheLimits & UserChanges;

/** `owner` is the owner of a new bucket. */
export async function putCache(
  services: CacheServices,
  spec: CacheSpec,
  owner: string | undefined,
): Promise<Cache> {
  const { store } = services;
  const { name } = spec;
  const result = await putWithUsers(services, "cache", spec, () => putBucket(store, spec, owner));
  const { quota: { bytes, unusedMs }, outcome, ...users } = result;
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
  const initial = () => ({ quota: JSON.stringify(quotaOf(spec, undefined)) });
  const bucket = await createUnlessExists(store, name, owner, initial);
  if (bucket === undefined) return { quota: quotaOf(spec, undefined), outcome: "created" };
  const old = isCache(bucket.settings) ? findQuota(bucket.settings) : undefined;
  if (old === undefined && !spec.converts) {
    const message =
      `The bucket ${name} is not a cache, and has objects that a cache would evict. ` +
      "Choose another name, or accept their loss with " +
      `\`zs3 cache create ${name} --size=SIZE --force\`.`;
    await requireEmpty(store, name, message);
  }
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
