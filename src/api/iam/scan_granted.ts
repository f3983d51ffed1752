/**
 * Looks for changes by hand in the folders that a member is about to get. The past dates such a
 * change by its discovery, so a file that was removed just before would seem to outlast the grant.
 */

import { systemTimers, waitAtMost } from "../../base/async/timers.ts";
import { allVersions } from "../../store/all_versions.ts";
import { isOperatorBucketName, parseObjectPath } from "../../store/names.ts";
import type { KeyAddress, ObjectStore } from "../../store/object_store.ts";
import { DATING_ERROR_MS_MAX } from "../../store/rules/replication_queue.ts";
import { holdsVersions, targetsOf } from "../../store/rules/replication_targets.ts";
import { listGrantedPaths } from "./member_grants.ts";

/** The wait for a large folder or a slow disk. It also covers the delay of the folder's watcher. */
const SCAN_MS_MAX = 5_000;

/**
 * Returns the time to add to the grant. It is 0 if the scan has seen every folder. Otherwise, the
 * member's past begins only when no earlier change can still be dated by its discovery, even if the
 * watcher has missed it.
 */
export async function scanGranted(store: ObjectStore, document: string): Promise<number> {
  let isOver = false;
  const folders = listGrantedPaths(document).map(parseObjectPath);
  const unseen = new Set(folders);
  const scan = async ({ bucket, key: prefix }: KeyAddress): Promise<boolean> => {
    const info = isOperatorBucketName(bucket) ? await store.findBucket(bucket) : undefined;
    if (info?.settings?.replication === undefined) return true;
    for await (const _ of allVersions(store, bucket, { prefix, skipsHashing: true })) {
      if (isOver) return false;
    }
    return !info.isMissing;
  };
  // A missing disk must not prevent a change of permissions.
  const scans = folders.map(async (it) => await scan(it).catch(() => false) && unseen.delete(it));
  await waitAtMost(systemTimers, SCAN_MS_MAX, Promise.all(scans));
  isOver = true;
  const buckets = new Set(unseen.values().map(({ bucket }) => bucket));
  for (const bucket of buckets) {
    const hasPast = targetsOf(store.knownSettings(bucket)).some(holdsVersions);
    if (hasPast) await store.doubtWatcher?.(bucket);
  }
  return buckets.size === 0 ? 0 : DATING_ERROR_MS_MAX;
}
