/**
 * Notices when a large share of a bucket is overwritten or deleted. It reads the replication queue,
 * which has the changes of all nodes and those that were made by hand.
 */

import { parentOf } from "../../../base/disk/paths.ts";
import type { Problem } from "../../../base/problem.ts";
import { count, DAY_MS, HOUR_MS } from "../../../base/quantities.ts";
import { allObjects } from "../../../store/all_versions.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import { parseQuota } from "../../../store/quota.ts";
import type { QueueEntry } from "../../../store/rules/replication_queue.ts";

/** The recent replacements in one bucket. They are stored with the progress of a target. */
export interface ChangeCounts {
  /** The overlapping periods of the last day, oldest first. */
  periods: Period[];
  /** The recent mass changes, oldest first. */
  found: Period[];
  /** The time at which the last one was found. An outage of the target delays that. */
  foundMs?: number;
  /** A lower bound of the number of objects in the bucket, and the time of that result. */
  size?: { readonly objects: number; readonly measuredMs: number };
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
  /** The part of `objects` in the first hour. Release 0.5.0 stored none of these last fields. */
  inHour?: number;
  /** The time of the last change before the next period. */
  endMs?: number;
  /** The folder of that change, until a later period changes it too. */
  loneFolder?: string | undefined;
}

/** The least number and share of the objects that make a mass change. */
const IN_HOUR = { objects: 20, share: 0.2 };
const IN_DAY = { objects: 50, share: 0.5 };
/** The share of a mass change that is never taken for unrelated, earlier work. */
const CORE_SHARE = 0.75;
/** A period starts after each such pause, and at least every minute. */
const PAUSE_MS = 2_000;
const PERIOD_STEP_MS = 60_000;
const PERIODS_MAX = 64;
/** A mass change is usual after this many of USUAL_SHARE of its size within REMEMBERED_MS. */
const USUAL_AFTER = 3;
const USUAL_SHARE = 0.8;
const REMEMBERED_MS = 30 * DAY_MS;
const FOUND_MAX = 10;
const FOLDER_CHARS_MAX = 100;

/** Counts the queue entries that replace or delete an object. They may arrive in any order. */
export function countChanges(
  progress: { changes?: ChangeCounts | undefined },
  entries: readonly QueueEntry[],
  key = "",
): void {
  for (const { kind, timeMs, replacedMs, unseenMs = timeMs } of entries) {
    if (replacedMs === undefined) continue;
    const counts = progress.changes ??= { periods: [], found: [] };
    const own = placeInPeriod(counts.periods, timeMs);
    const folder = parentOf(key).slice(-FOLDER_CHARS_MAX);
    const running = counts.found.slice(-1).filter(({ lastMs }) => timeMs - lastMs < HOUR_MS);
    for (const period of [...counts.periods, ...running]) {
      const ageMs = timeMs - period.sinceMs;
      if (replacedMs >= period.sinceMs || ageMs < -PAUSE_MS) continue;
      if (ageMs >= DAY_MS && period !== running[0]) continue;
      period.objects++;
      if (ageMs < HOUR_MS) period.inHour = (period.inHour ?? 0) + 1;
      if (period === own) period.loneFolder = folder;
      else if (period.loneFolder === folder) period.loneFolder = undefined;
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
  forgetFuture(counts, nowMs);
  const { found, size: known } = counts;
  const endedMs = found.at(-1)?.lastMs ?? -Infinity;
  const periods = counts.periods.filter(({ sinceMs }) => sinceMs > endedMs);
  const newestMs = periods.at(-1)?.sinceMs ?? 0;
  counts.periods = periods.filter(({ sinceMs }) => newestMs - sinceMs < DAY_MS);
  const [period] = periods.toSorted((a, b) => weightOf(b) - weightOf(a));
  if (period === undefined || weightOf(period) === 0) return;
  const isMeasured = known !== undefined && Math.abs(period.lastMs - known.measuredMs) < HOUR_MS;
  if (isMeasured && weightOf(period) < known.objects) return;
  const info = await store.findBucket(bucket);
  if (info === undefined || info.isMissing) return;
  const quota = info.settings?.quota;
  if (quota !== undefined && parseQuota(quota).whenFull === "evict") {
    return void counts.periods.splice(0);
  }
  const size = await countAtStart(store, bucket, period, nowMs);
  counts.size = { objects: size, measuredMs: period.lastMs };
  if (weightOf(period) < size) return;
  const recent = found.filter(({ lastMs }) => period.sinceMs - lastMs < REMEMBERED_MS);
  counts.found = [...recent, { ...findOnset(periods, period) }].slice(-FOUND_MAX);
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
  if (earlier.filter((it) => it.objects >= USUAL_SHARE * last.objects).length >= USUAL_AFTER) {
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

/**
 * Counts the objects that existed when the period began, because new ones may be the encrypted
 * successors of deleted ones. The listing stops as soon as it rules out a mass change by a wide
 * margin.
 */
async function countAtStart(
  store: ObjectStore,
  bucket: string,
  period: Period,
  nowMs: number,
): Promise<number> {
  // Both sums are upper bounds: the first includes new objects, and the second backdated edits.
  let [all, old] = [period.deleted, period.objects];
  for await (const { modifiedMs } of allObjects(store, bucket)) {
    all++;
    if (modifiedMs < period.sinceMs || modifiedMs > nowMs) old++;
    if (Math.min(all, old) >= 2 * weightOf(period)) break;
  }
  return Math.min(all, old);
}

/** Returns the size of the largest bucket in which the period is a mass change. */
function weightOf({ objects, inHour = 0 }: Period): number {
  return Math.max(
    inHour < IN_HOUR.objects ? 0 : inHour / IN_HOUR.share,
    objects < IN_DAY.objects ? 0 : objects / IN_DAY.share,
  );
}

/**
 * Returns the period with which a mass change began, so that undoing it spares earlier work. Going
 * back from its core, each change adds a point, and each unusually long pause subtracts some.
 */
function findOnset(periods: readonly Period[], mass: Period): Period {
  const coreMin = mass.objects -
    (1 - CORE_SHARE) * Math.min(mass.objects, weightOf(mass) * IN_HOUR.share);
  const core = periods.findLast(({ objects }) => objects >= coreMin) ?? mass;
  const intervalMs = (core.lastMs - core.sinceMs) / core.objects;
  let [onset, next, score] = [core, core, 0];
  for (const period of periods.slice(0, periods.indexOf(core)).reverse()) {
    // Searches notice changes by hand in batches, so a longer pause within a folder is usual.
    const pauseMs = period.loneFolder === undefined ? PERIOD_STEP_MS : PAUSE_MS;
    const usualMs = Math.max(3 * intervalMs, pauseMs);
    score += period.objects - next.objects - (next.sinceMs - period.sinceMs) / usualMs;
    if (score > 0) [onset, score] = [period, 0];
    next = period;
  }
  return onset;
}

/** Returns the last period that begins by this time, or starts one after a pause or a step. */
function placeInPeriod(periods: Period[], timeMs: number): Period {
  const at = periods.findLastIndex(({ sinceMs }) => sinceMs - PAUSE_MS <= timeMs);
  const [last, next] = [periods[at], periods[at + 1]];
  const endMs = last?.endMs ?? -Infinity;
  if (last && timeMs - endMs < PAUSE_MS && timeMs - last.sinceMs < PERIOD_STEP_MS) {
    last.endMs = Math.max(endMs, timeMs);
    return last;
  }
  const later = next && next.lastMs - timeMs < HOUR_MS
    ? next
    : { lastMs: timeMs, objects: 0, deleted: 0 };
  const period = { ...later, sinceMs: timeMs, endMs: timeMs, undoMs: timeMs - 1 };
  periods.splice(at + 1, 0, period);
  if (periods.length > PERIODS_MAX) thin(periods);
  return period;
}

/** Drops the period that follows its predecessor most closely for its age, except the heaviest. */
function thin(periods: Period[]): void {
  const newestMs = periods.at(-1)?.sinceMs ?? 0;
  const weights = periods.map(weightOf);
  const gaps = periods.map(({ sinceMs }, at) =>
    (sinceMs - (periods[at - 1]?.sinceMs ?? -Infinity)) / (newestMs - sinceMs)
  );
  gaps[weights.indexOf(Math.max(...weights))] = Infinity;
  periods.splice(gaps.indexOf(Math.min(...gaps)), 1);
}

/** Removes the traces of a clock that was ahead, which would hide all changes until that time. */
function forgetFuture(counts: ChangeCounts, nowMs: number): void {
  const isPast = ({ lastMs }: Period): boolean => lastMs < nowMs + HOUR_MS;
  counts.periods = counts.periods.filter(isPast);
  counts.found = counts.found.filter(isPast);
  if ((counts.foundMs ?? 0) >= nowMs + HOUR_MS) counts.foundMs = 0;
}
