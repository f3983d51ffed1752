/** Expires the past of deleted buckets on an S3 target, because they have no replicator left. */

import { DAY_MS } from "../../../base/quantities.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { expirePast, type Keeping } from "../past/past_keeper.ts";
import { type BucketId, eachPast, type PastStorage } from "../past/past_storage.ts";
import type { SiteContext } from "../site.ts";
import { covers, type ServerTarget } from "./server_target.ts";

/** A bucket that may have a past on the target. */
export interface PastBucket extends BucketId {
  /** The time of the next expiry. Only a deleted bucket has one. */
  readonly dueMs?: number | undefined;
}

/** Adds the new buckets to the known ones, and schedules an expiry for those that are gone. */
export function trackBuckets(
  known: readonly PastBucket[] | undefined,
  server: ServerTarget,
  buckets: readonly BucketInfo[],
  nowMs: number,
): PastBucket[] | undefined {
  if (!server.keepMs && known === undefined) return undefined;
  const dueMs = nowMs + pauseMsOf(server);
  const tracked = new Map<string, PastBucket>(
    known?.map((bucket) => [idOf(bucket), { ...bucket, dueMs: bucket.dueMs ?? dueMs }]),
  );
  for (const bucket of buckets) {
    const { name, createdMs } = bucket;
    const id = idOf(bucket);
    if (covers(server, bucket) || tracked.has(id)) tracked.set(id, { name, createdMs });
  }
  return [...tracked.values()];
}

/** Sets the time of a bucket's next expiry. Without a time, the bucket is forgotten. */
export function reschedule(
  known: readonly PastBucket[] | undefined,
  bucket: PastBucket,
  dueMs: number | undefined,
): PastBucket[] {
  const others = known?.filter((it) => idOf(it) !== idOf(bucket)) ?? [];
  return dueMs === undefined ? others : [...others, { ...bucket, dueMs }];
}

/** Returns the shortest time between two expiries of a bucket. */
export function pauseMsOf({ keepMs }: ServerTarget): number {
  return Math.min(keepMs || DAY_MS, DAY_MS);
}

/** Drops the states that are no longer due. Returns the time of the next expiry, if any. */
export async function expireDeleted(
  { timers, background: { signal } }: SiteContext,
  server: ServerTarget,
  storage: PastStorage,
): Promise<number | undefined> {
  const [keepMs, nowMs] = [server.keepMs ?? 0, timers.now()];
  const keeping: Keeping = { keepMs, nowMs, usage: { objects: 0, bytes: 0 } };
  await eachPast(storage, signal, ({ key }) => expirePast(storage, key, keeping));
  const { dueMs } = keeping.usage;
  return dueMs === undefined ? undefined : Math.max(dueMs, nowMs + pauseMsOf(server));
}

function idOf({ name, createdMs }: PastBucket): string {
  return `${name}/${createdMs}`;
}
