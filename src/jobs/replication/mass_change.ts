/**
 * Notices when a large share of a bucket is overwritten or deleted. It reads the replication queue,
 * which has the changes of all nodes and those that were made by hand.
 */

import type { Problem } from "../../base/problem.ts";
import { count, DAY_MS } from "../../base/quantities.ts";
import { allObjects } from "../../store/all_versions.ts";
import type { ObjectStore } from "../../store/object_store.ts";
import { parseQuota } from "../../store/quota.ts";
import type { QueueEntry } from "../../store/rules/replication_queue.ts";

/** The recent replacements in one bucket. They are stored with the progress of a target. */
export interface ChangeCounts {
  /** The overlapping periods of the last hour, oldest first. */
  periods: Period[];
  /** The recent mass changes, oldest first. */
  found: Period[];
  /** The time at which the last one was found. An outage of the target delays that. */
  foundMs?: number;
  /** The count below which the bucket need not be measured again, and the time of that result. */
  threshold?: { readonly objects: number; readonly measuredMs: number };
}

/**
 * A count of the objects that existed at `sinceMs` and were replaced since. A key thus counts once,
 * and a temporary file does not count.
 */
interface Period {
  readonly sinceMs: number;
  /** The time just before the earliest change that was counted. */
  undoMs: number;
  lastMs: number;
  objects: number;
  deleted: number;
}

const OBJECTS_MIN = 20;
const SHARE_MIN = 0.2;
const HOUR_MS = 3_600_000;
/** A period starts after each such pause, and at least every minute. */
const PAUSE_MS = 2_000;
const PERIOD_STEP_MS = 60_000;
const PERIODS_MAX = 64;
/** A mass change is usual after this many of at least half its size within REMEMBERED_MS. */
const USUAL_AFTER = 3;
const REMEMBERED_MS = 30 * DAY_MS;
const FOUND_MAX = 10;

/** Counts the queue entries that replace or delete an object. They may arrive in any order. */
export function countChanges(
  progress: { changes?: ChangeCounts | undefined },
  entries: readonly QueueEntry[],
): void {
  for (const { kind, timeMs, replacedMs, unseenMs = timeMs } of entries) {
    if (replacedMs === undefined) continue;
    const counts = progress.changes ??= { periods: [], found: [] };
    const newest = counts.periods.at(-1);
    const isNew = newest === undefined || timeMs - newest.lastMs >= PAUSE_MS ||
      timeMs - newest.sinceMs >= PERIOD_STEP_MS;
    if (isNew) startPeriod(counts, timeMs);
    const running = counts.found.slice(-1).filter(({ lastMs }) => timeMs - lastMs < HOUR_MS);
    for (const period of [...counts.periods, ...running]) {
      if (replacedMs >= period.sinceMs || timeMs < period.sinceMs - PAUSE_MS) continue;
      period.objects++;
      if (kind === "delete" || kind === "missing") period.deleted++;
      period.lastMs = Math.max(period.lastMs, timeMs);
      period.undoMs = Math.min(unseenMs - 1, period.undoMs);
    }
  }
}

/** Compares the counts with the size of the bucket, and records a mass change. */
export async function detectMassChange(
  store: ObjectStore,
  bucket: string,
  counts: ChangeCounts | undefined,
  nowMs: number,
): Promise<void> {
  if (counts === undefined) return;
  const { periods, threshold, found } = counts;
  const endedMs = found.at(-1)?.lastMs ?? -Infinity;
  const [period] = periods.filter(({ sinceMs }) => sinceMs > endedMs)
    .sort((a, b) => b.objects - a.objects);
  if (period === undefined || period.objects < OBJECTS_MIN) return;
  const isMeasured = threshold !== undefined && period.lastMs - threshold.measuredMs < HOUR_MS;
  if (isMeasured && period.objects < threshold.objects) return;
  const info = await store.findBucket(bucket);
  if (info === undefined || info.isMissing) return;
  const quota = info.settings?.quota;
  if (quota !== undefined && parseQuota(quota).whenFull === "evict") return void periods.splice(0);
  // The listing stops early, so its cost is proportional to the number of changes.
  const sizeMax = 2 * period.objects / SHARE_MIN;
  let size = period.deleted;
  for await (const _ of allObjects(store, bucket)) if (++size >= sizeMax) break;
  counts.threshold = { objects: size * SHARE_MIN, measuredMs: period.lastMs };
  if (period.objects < counts.threshold.objects) return;
  const recent = found.filter(({ lastMs }) => period.sinceMs - lastMs < REMEMBERED_MS);
  counts.found = [...recent, { ...period }].slice(-FOUND_MAX);
  counts.foundMs = nowMs;
}

/** Returns the problem for the hour after an unusual mass change. */
export function findMassChange(
  bucket: string,
  counts: ChangeCounts | undefined,
  nowMs: number,
): Problem | undefined {
  const [last, ...earlier] = counts?.found.toReversed() ?? [];
  if (last === undefined || nowMs - Math.max(last.lastMs, counts?.foundMs ?? 0) >= HOUR_MS) {
    return undefined;
  }
  if (earlier.filter((it) => 2 * it.objects >= last.objects).length >= USUAL_AFTER) {
    return undefined;
  }
  const time = new Date(last.undoMs).toISOString();
  return {
    kind: "mass-change",
    subject: bucket,
    message: `${count(last.objects, "object")} in ${bucket} were overwritten or deleted since ` +
      `${time}, which is an unusually large share`,
    remedy: `If that was not intended, stop its cause and run: zs3 restore ${bucket} --at=${time}`,
  };
}

function startPeriod(counts: ChangeCounts, sinceMs: number): void {
  const periods = counts.periods.filter((period) => sinceMs - period.sinceMs < HOUR_MS);
  // Dropping every other period keeps the whole hour covered.
  counts.periods = periods.length < PERIODS_MAX ? periods : periods.filter((_, at) => at % 2 === 0);
  const undoMs = sinceMs - 1;
  counts.periods.push({ sinceMs, undoMs, lastMs: sinceMs, objects: 0, deleted: 0 });
}
