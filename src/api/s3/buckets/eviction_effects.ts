/** Describes what happens when a bucket gets a quota that evicts. */

import { count, formatBytes } from "../../../base/quantities.ts";
import { covers } from "../../../copies/replication/targets/server_target.ts";
import { HEADROOM_SHARE } from "../../../jobs/quotas/cache.ts";
import { allVersions } from "../../../store/all_versions.ts";
import type { BucketInfo, ObjectStore } from "../../../store/object_store.ts";
import { findQuota, isCache, type Quota } from "../../../store/quota.ts";
import { isLocked } from "../../../store/rules/object_lock.ts";
import { targetsOf } from "../../../store/rules/replication_targets.ts";
import { Store } from "../../../store/store.ts";
import { type Announcement, scaleOf } from "../approval.ts";
import type { Services } from "../call.ts";

export async function announceEviction(
  services: Pick<Services, "store" | "clock" | "loadReplication">,
  bucket: BucketInfo,
  { bytes: limitBytes, dropsUnsent }: Pick<Quota, "bytes" | "dropsUnsent">,
): Promise<Announcement> {
  const { name, settings } = bucket;
  const { files, bytes, evictableFiles, evictableBytes } = await measure(services, name);
  const folder = findServedPath(services.store, name);
  const excessBytes = bytes - limitBytes * (1 - HEADROOM_SHARE);
  const lostShare = excessBytes > 0 ? Math.min(1, excessBytes / evictableBytes) : 0;
  const lost = Math.ceil(evictableFiles * lostShare);
  const evicting = { ...settings, quota: JSON.stringify({ bytes: limitBytes, whenFull: "evict" }) };
  const hasServerTargets = targetsOf(settings).some(({ serverTargetId }) => serverTargetId);
  const replication = hasServerTargets ? await services.loadReplication?.() : undefined;
  const left = (await replication?.serverTargets.list() ?? []).filter((server) =>
    covers(server, bucket) && !covers(server, { ...bucket, settings: evicting })
  );
  const immediate = lost > 0
    ? `About ${lost} of ${count(files, "file")} will be deleted now, because ${name} holds ` +
      `${formatBytes(bytes)}, and its limit will be ${formatBytes(limitBytes)}.`
    : excessBytes > 0
    ? "No file is deleted now, because Object Lock protects all of them."
    : `No file is deleted now, because ${name} is below the limit.`;
  const lasting = [
    dropsUnsent
      ? "Whenever the bucket is full, its oldest files are permanently deleted, even those that " +
        "have not been replicated yet."
      : "Whenever the bucket is full, its least recently used files are permanently deleted.",
    ...dropsUnsent && findQuota(settings)?.unusedMs ? ["Unused files will no longer expire."] : [],
    ...folder === undefined ? [] : [`That deletes the files in the folder ${folder}.`],
    ...left.map(({ url }) => `The bucket will no longer be copied to ${url}.`),
  ];
  // The entries of a cache are expendable already, and do not count at all.
  const scale = isCache(settings) ? 0 : scaleOf(lost);
  return { effects: [immediate, ...lasting], terms: [limitBytes, scale, ...lasting] };
}

/** Counts a bucket's versions, and those of them that Object Lock leaves to eviction. */
async function measure({ store, clock }: Pick<Services, "store" | "clock">, bucket: string) {
  const total = { files: 0, bytes: 0, evictableFiles: 0, evictableBytes: 0 };
  for await (const versions of allVersions(store, bucket, { skipsHashing: true })) {
    // Eviction deletes a key's versions oldest first, and stops at one that is locked.
    let isKept = false;
    for (const { object } of versions.filter((it) => it.kind === "object").reverse()) {
      total.files++;
      total.bytes += object.size;
      isKept ||= isLocked(object.meta.lock ?? {}, clock.now());
      if (isKept) continue;
      total.evictableFiles++;
      total.evictableBytes += object.size;
    }
  }
  return total;
}

/** Returns the directory that the configuration serves as this bucket, if there is one. */
export function findServedPath(store: ObjectStore, bucket: string): string | undefined {
  return store instanceof Store ? store.index.tree?.findServedFolder(bucket)?.path : undefined;
}
