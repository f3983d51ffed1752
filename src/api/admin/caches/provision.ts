/** Creates or updates caches, and the users of caches and artifact buckets. */

import { invalidArgument, S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { compose, markCommand, type Phrase } from "../../../base/marks.ts";
import { count } from "../../../base/quantities.ts";
import { shell } from "../../../base/shell.ts";
import type { BucketInfo, BucketSettings, ObjectStore } from "../../../store/object_store.ts";
import type { Services } from "../../s3/call.ts";
import {
  type BucketKind,
  putCacheUsers,
  requireFreeNames,
  type UserChanges,
} from "./cache_users.ts";
import { findServedPath } from "../../s3/buckets/eviction_effects.ts";
import { createOrFind } from "../../s3/buckets/create_bucket.ts";
import { findQuota, isCache, type Quota } from "../../../store/quota.ts";
import type { Cache, CacheLimits, CacheRequest } from "./cache_types.ts";

export type CacheServices = Pick<Services, "store" | "identities" | "clock" | "random">;
export type CacheSpec =
  & Pick<CacheRequest, "name" | "converts" | "mustBeNew">
  & CacheLimits
  & UserChanges;

/** Serves the admin endpoint and the `caches` setting. `owner` is the owner of a new bucket. */
export async function putCache(
  services: CacheServices,
  spec: CacheSpec,
  owner: string | undefined,
): Promise<Cache> {
  const { store } = services;
  const { name } = spec;
  const result = await putWithUsers(services, "cache", spec, () => putBucket(store, spec, owner));
  const { quota: { bytes, unusedMs, dropsUnsent }, outcome, ...users } = result;
  const locks = store.knownSettings(name)?.lock === undefined
    ? []
    : [`the bucket ${name} has Object Lock, and locked entries are never evicted`];
  const warnings = [...users.warnings, ...locks];
  return {
    name,
    bytes,
    unusedMs,
    ...(dropsUnsent && { dropsUnsent }),
    outcome,
    ...users,
    warnings,
  };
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
  if (spec.mustBeNew) {
    const kind = isCache(bucket.settings) ? "cache" : "bucket";
    throw invalidArgument(`A ${kind} with this name already exists. Choose another name.`);
  }
  const old = isCache(bucket.settings) ? findQuota(bucket.settings) : undefined;
  if (old === undefined && !spec.converts) await requireEmptyForCache(store, name);
  const quota = quotaOf(spec, old);
  if (old?.bytes === quota.bytes && old.unusedMs === quota.unusedMs) {
    return { quota, outcome: "unchanged" };
  }
  await store.updateBucket(name, { settings: { quota: JSON.stringify(quota) } });
  return { quota, outcome: old === undefined ? "converted" : "updated" };
}

export function requireEmptyForCache(store: ObjectStore, name: string): Promise<void> {
  return requireEmpty(
    store,
    name,
    (content) =>
      compose(
        `The bucket ${name} is not a cache, and a cache would evict ${content}. ` +
          "Choose another name, or accept their loss with `",
        markCommand(shell`zs3 cache create ${name} --size=SIZE --force`),
        "`.",
      ),
  );
}

function quotaOf(spec: CacheSpec, old: Quota | undefined): Quota {
  const { name, bytes = old?.bytes, unusedMs = old?.unusedMs } = spec;
  if (old?.dropsUnsent && unusedMs) {
    throw invalidArgument(
      `The bucket ${name} has drop-unsent, which excludes an expiry of unused entries. ` +
        "Use a lifecycle rule to limit the age of its files.",
    );
  }
  if (old?.dropsUnsent) return { ...old, bytes: bytes ?? old.bytes };
  if (bytes !== undefined) return { bytes, whenFull: "evict", ...(unusedMs && { unusedMs }) };
  throw invalidArgument(`There is no cache ${name} yet, so it needs a size, such as --size=50G.`);
}

/**
 * Runs `putBucket`, and then creates the bucket's users. Everything that can be refused is checked
 * before the first change. The call is idempotent, so repeating it completes an interrupted one.
 */
export async function putWithUsers<Result>(
  { identities: { store, configured }, clock, random }: CacheServices,
  kind: BucketKind,
  spec: UserChanges & { readonly name: string },
  putBucket: () => Promise<Result>,
): Promise<Result & ReturnType<typeof putCacheUsers>> {
  const { name } = spec;
  requireFreeNames((await store.current()).identities, configured, name, kind);
  const lockout = store.findProblem();
  if (lockout !== undefined) throw new S3Error("ServiceFailure", { message: lockout });
  const result = await putBucket();
  const users = await store.change((identities, dataKey) => {
    requireFreeNames(identities, configured, name, kind);
    return putCacheUsers({ identities, dataKey, nowMs: clock.now(), random }, name, spec, kind);
  });
  return { ...result, ...users };
}

/** Returns the existing bucket, or creates a private one and returns undefined. */
export async function createUnlessExists(
  store: ObjectStore,
  name: string,
  owner: string | undefined,
  initialSettings: () => BucketSettings,
): Promise<BucketInfo | undefined> {
  return await store.findBucket(name) ??
    await createOrFind(store, name, { owner, acl: "private", settings: initialSettings() });
}

/** Throws BucketNotEmpty if the bucket has a version or an upload. `explain` gets their counts. */
async function requireEmpty(
  store: ObjectStore,
  name: string,
  explain: (content: string) => Phrase,
): Promise<void> {
  const query = { prefix: "", delimiter: "", after: undefined, limit: LIMITS.listKeysMax };
  const versions = await store.listVersions(name, { ...query, skipsHashing: true });
  const uploads = await store.listUploads(name, query);
  if (versions.entries.length + uploads.entries.length === 0) return;
  const describe = (items: readonly unknown[], noun: string) =>
    (items.length < query.limit ? "" : "at least ") + count(items.length, noun);
  const content = [
    ...versions.entries.length > 0 ? [describe(versions.entries, "object version")] : [],
    ...uploads.entries.length > 0 ? [describe(uploads.entries, "incomplete upload")] : [],
  ].join(" and ");
  const folder = findServedPath(store, name);
  const files = folder === undefined ? "" : `, by deleting the files in ${folder}`;
  throw new S3Error("BucketNotEmpty", compose(explain(content + files)));
}
