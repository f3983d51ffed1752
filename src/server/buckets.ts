/** Creates the buckets that `--buckets` and MINIO_DEFAULT_BUCKETS list. */

import { followsMinioInNewBuckets } from "../api/s3/acl/minio_access.ts";
import type { Config } from "./config/config.ts";
import { ignoreCodes, S3Error } from "../base/errors.ts";
import { isDiskFull } from "../base/disk/files.ts";
import { type Log, silentLog } from "../base/log.ts";
import { MINIO_ACCESS } from "../store/minio_origin.ts";
import type { BucketInfo, ObjectStore } from "../store/object_store.ts";
import { publicPolicy } from "../store/rules/public_policy.ts";
import { targetsOf } from "../store/rules/replication_targets.ts";

/**
 * Creates missing buckets with the administrator as their owner, and applies the configured access
 * and quota. Existing buckets keep their owner, their objects and a custom policy, because
 * replacing that policy could publish what it keeps private.
 */
export async function createBuckets(
  store: ObjectStore,
  config: Pick<Config, "buckets" | "keyPairs">,
  log: Log = silentLog,
): Promise<void> {
  const owner = config.keyPairs.find((pair) => pair.role === "admin")?.accessKeyId;
  for (const { name, isPublic, quota, initialAccess } of config.buckets) {
    try {
      const found = await store.findBucket(name);
      if (found?.isMissing) {
        await recreateDirectory(store, found, log);
        throw new S3Error("BucketAlreadyExists");
      }
      const inherited = await followsMinioInNewBuckets({ store }) && { settings: MINIO_ACCESS };
      await store.createBucket(name, { owner, acl: "private", ...inherited });
    } catch (error) {
      if (!(error instanceof S3Error && error.code === "BucketAlreadyExists")) throw error;
      if (initialAccess !== undefined) continue;
    }
    if (initialAccess !== undefined && initialAccess !== "none") {
      await store.updateBucket(name, { policy: publicPolicy(name, initialAccess) });
      continue;
    }
    const open = publicPolicy(name);
    const { policy, acl, settings } = await store.findBucket(name) ?? {};
    if (isPublic && policy !== undefined && policy !== open) {
      log.notice(
        `--buckets: ${name} keeps its own policy, which decides what is public. ` +
          "To apply :public instead, delete that policy and restart",
      );
    }
    const changes = {
      ...(acl !== "private" && { acl: "private" as const }),
      ...(isPublic && policy === undefined && { policy: open }),
      ...(!isPublic && policy === open && { policy: null }),
      ...(quota && settings?.quota !== JSON.stringify(quota) &&
        { settings: { quota: JSON.stringify(quota) } }),
    };
    await store.updateBucket(name, { acl: "private", ...changes }).catch((error) => {
      // A full disk prevents the start only if the settings would be ignored.
      if (!isDiskFull(error) || Object.keys(changes).length > 0) throw error;
    });
  }
}

/**
 * Gives a bucket an empty directory, unless its copies or its history of versions would record a
 * deletion of all objects. The store refuses if the bucket has its own disk, or if another entry
 * has the name.
 */
async function recreateDirectory(store: ObjectStore, bucket: BucketInfo, log: Log): Promise<void> {
  const { name, owner, acl, settings, versioning } = bucket;
  if (targetsOf(settings).length > 0 || versioning !== undefined) return;
  await store.createBucket(name, { owner, acl }).then(
    () => log.notice(`the directory of the bucket ${name} was missing, so the bucket is now empty`),
    ignoreCodes("BucketAlreadyExists", "InvalidBucketName"),
  );
}
