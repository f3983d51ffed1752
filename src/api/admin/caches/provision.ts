/** The steps that the creation of a cache and of an artifact bucket share. */

import { S3Error } from "../../../base/errors.ts";
import type { BucketInfo, BucketSettings, ObjectStore } from "../../../store/object_store.ts";
import type { Services } from "../../s3/call.ts";
import {
  type BucketKind,
  putCacheUsers,
  requireFreeNames,
  type UserChanges,
} from "./cache_users.ts";
import { createOrFind } from "../../s3/buckets/create_bucket.ts";

export type CacheServices = Pick<Services, "store" | "identities" | "clock" | "random">;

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

/** Throws BucketNotEmpty with `message` if the bucket has a version or an incomplete upload. */
export async function requireEmpty(store: ObjectStore, name: string, message: string) {
  const query = { prefix: "", delimiter: "", after: undefined, limit: 1 };
  const versions = await store.listVersions(name, { ...query, skipsHashing: true });
  const uploads = await store.listUploads(name, query);
  if (versions.entries.length + uploads.entries.length === 0) return;
  throw new S3Error("BucketNotEmpty", { message });
}
