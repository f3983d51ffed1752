/**
 * Looks for changes by hand in the folders that a member is about to get. The past dates such a
 * change by its discovery, so a file that was removed just before would seem to outlast the grant.
 */

import { systemTimers, waitAtMost } from "../../base/async/timers.ts";
import { allVersions } from "../../store/all_versions.ts";
import { isOperatorBucketName, parseObjectPath } from "../../store/names.ts";
import type { ObjectStore } from "../../store/object_store.ts";
import { listGrantedPaths } from "./member_grants.ts";

/** The wait for a large folder or a slow disk. It also covers the delay of the folder's watcher. */
const SCAN_MS_MAX = 5_000;

export async function scanGranted(store: ObjectStore, document: string): Promise<void> {
  let isOver = false;
  const scan = async (path: string): Promise<void> => {
    const { bucket, key: prefix } = parseObjectPath(path);
    const info = isOperatorBucketName(bucket) ? await store.findBucket(bucket) : undefined;
    if (info?.settings?.replication === undefined) return;
    for await (const _ of allVersions(store, bucket, { prefix, skipsHashing: true })) {
      if (isOver) return;
    }
  };
  // A missing disk must not prevent a change of permissions.
  const scans = Promise.allSettled(listGrantedPaths(document).map(scan));
  await waitAtMost(systemTimers, SCAN_MS_MAX, scans);
  isOver = true;
}
