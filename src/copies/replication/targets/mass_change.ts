/** Decides when the overwritten and deleted objects are an unusually large share of a bucket. */

import { pollIfDue } from "../../../base/async/concurrency.ts";
import { compose, markTime } from "../../../base/marks.ts";
import { count, DAY_MS, HOUR_MS } from "../../../base/quantities.ts";
import { allObjects } from "../../../store/all_versions.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import { parseQuota } from "../../../store/quota.ts";
import type { QueueEntry } from "../../../store/rules/replication_queue.ts";
import { chooseTimeAction, storedProblem } from "./hold_guide.ts";
import type { Hold } from "./holds.ts";

/** The recent replacements in one bucket. */
export interface ChangeCounts {
  /** The overlapping periods of the last day, oldest first. */
  periods: Period[];
  /** The recent mass changes, oldest first. One that has left the list of holds is accepted. */
  found: (Period & { isListed?: boolean; isAccepted?: boolean })[];
  /** The periods that start a burst, before and during the last mass change, oldest first. */
  moments?: Period[];
  /** The checksums of the last counted entries, which a crash can leave in the queue. */
  batch?: number[];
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
  /** The time without any change before this period. The first period has none. */
  pauseMs?: number | undefined;
  /** The part of `objects` that is older than all recent mass changes. Since release 0.8.0. */
  older?: number;
}

/** The least number and share of the objects that make a mass change. */
const IN_HOUR = { objects: 20, share: 0.2 };
const IN_DAY = { objects: 50, share: 0.5 };
const OFFERED_MAX = 5;
/** The pause that separates two bursts. A period starts with each burst, and every minute. */
const PAUSE_MS = 10_000;
/** The time by which an entry can precede the first one of its period, as on another node. */
const SKEW_MS = 2_000;
const PERIOD_STEP_MS = 60_000;
const PERIODS_MAX = 64;
/** A mass change can be routine after this many of USUAL_SHARE of its size within REMEMBERED_MS. */
const USUAL_AFTER = 3;
const USUAL_SHARE = 0.8;
const REMEMBERED_MS = 30 * DAY_MS;
const FOUND_MAX = 10;

/** Counts the queue entries that replace or delete an object. They may arrive in any order. */
export function countChanges(counts: ChangeCounts, entries: readonly QueueEntry[]): void {
  for (const { kind, timeMs, replacedMs, unseenMs = timeMs } of entries) {
    if (replacedMs === undefined) continue;
    placeInPeriod(counts.periods, timeMs, replacedMs);
    const running = counts.found.slice(-1)
      .find(({ lastMs, isAccepted }) => Math.abs(timeMs - lastMs) < HOUR_MS && !isAccepted);
    const first = counts.found.find(({ lastMs }) => timeMs - lastMs < REMEMBERED_MS);
    const followed = running ? [running, ...extendMoments(counts, running, timeMs)] : [];
    for (const period of [...counts.periods, ...followed]) {
      const ageMs = timeMs - period.sinceMs;
      // A running mass change also takes the entries that a step back of the clock dates before it.
      if (ageMs < -SKEW_MS && period.sinceMs > (running?.sinceMs ?? -Infinity)) continue;
      if (ageMs >= DAY_MS && !followed.includes(period)) continue;
      if (replacedMs >= period.sinceMs) continue;
      period.objects++;
      if (ageMs < HOUR_MS) period.inHour = (period.inHour ?? 0) + 1;
      if (replacedMs < (first?.sinceMs ?? Infinity)) period.older = (period.older ?? 0) + 1;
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
  counts: ChangeCounts,
  nowMs: number,
): Promise<void> {
  forgetFuture(counts, nowMs);
  const { found, size: known } = counts;
  const endedMs = found.slice(-1).find((it) => !it.isAccepted)?.lastMs ?? -Infinity;
  const periods = counts.periods.filter(({ sinceMs }) => sinceMs > endedMs);
  const newestMs = periods.at(-1)?.sinceMs ?? 0;
  counts.periods = periods.filter(({ sinceMs }) => newestMs - sinceMs < DAY_MS);
  const [period] = periods.toSorted((a, b) => weightOf(b) - weightOf(a));
  if (period === undefined || weightOf(period) === 0) return;
  // Listing the bucket is expensive, so a recent size rules out most periods without it.
  const isMeasured = known !== undefined && Math.abs(period.lastMs - known.measuredMs) < HOUR_MS;
  if (isMeasured && weightOf(period) < known.objects) return;
  const info = await store.findBucket(bucket);
  if (info === undefined) return;
  const quota = info.settings?.quota;
  if (quota !== undefined && parseQuota(quota).whenFull === "evict") {
    counts.periods.splice(0);
    return;
  }
  const size = await countAtStart(store, bucket, period, nowMs);
  counts.size = { objects: size, measuredMs: period.lastMs };
  if (weightOf(period) < size) return;
  const recent = found.filter(({ lastMs }) => period.sinceMs - lastMs < REMEMBERED_MS);
  counts.found = [...recent, { ...period }].slice(-FOUND_MAX);
  counts.moments = periods.filter(({ pauseMs = Infinity }, at) => at === 0 || pauseMs >= PAUSE_MS)
    .map((it) => ({ ...it }));
  counts.periods = periods.filter(({ sinceMs }) => sinceMs > period.lastMs);
  delete counts.size; // The mass change may have made the bucket smaller.
}

/** Describes the last mass change, unless it is routine or accepted. */
export function findMassChange(bucket: string, counts: ChangeCounts): Hold | undefined {
  const [last, ...earlier] = counts.found.toReversed();
  if (last === undefined || last.isAccepted || isRoutine(last, earlier)) return undefined;
  const moments = counts.moments?.length ? counts.moments : [last];
  const start = moments.findLast(({ sinceMs }) => sinceMs <= last.sinceMs) ?? last;
  // Nothing shows whether a neighboring burst is part of the mass change or the owner's own work.
  const offered = chooseOffers(moments, start);
  const problem = storedProblem({
    kind: "mass-change",
    subject: bucket,
    ...compose(
      `${count(start.objects, "object")} in ${bucket} were overwritten or deleted since `,
      markTime(start.undoMs),
      ", which is an unusually large share",
    ),
    actions: [chooseTimeAction(bucket)],
  });
  const bursts = offered.filter(({ objects }) => objects > 0).map((
    { sinceMs, undoMs, objects },
  ) => (
    { undoMs, objects, isEarlier: sinceMs < start.sinceMs }
  ));
  return { sinceMs: last.sinceMs, untilMs: last.lastMs, problem, bursts };
}

/**
 * Recognizes a job that regularly replaces its own output, such as a nightly export. Ransomware
 * differs from such a job in that it also replaces old objects.
 */
function isRoutine({ objects, older = 0 }: Period, earlier: readonly Period[]): boolean {
  const similar = earlier.filter((it) => it.objects >= USUAL_SHARE * objects);
  return similar.length >= USUAL_AFTER && older < IN_HOUR.objects;
}

/** Returns the start of the mass change and those of the largest bursts, oldest first. */
function chooseOffers(moments: readonly Period[], start: Period): Period[] {
  const largest = moments.map((it, at) => ({
    it,
    size: it.objects - (moments[at + 1]?.objects ?? 0),
  }))
    .sort((a, b) => b.size - a.size).map(({ it }) => it);
  return [...new Set([start, ...largest])].slice(0, OFFERED_MAX).sort((a, b) =>
    a.sinceMs - b.sinceMs
  );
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
  let all = period.deleted;
  let old = period.objects;
  for await (const { modifiedMs } of allObjects(store, bucket)) {
    await pollIfDue(); // Cached list pages need no I/O, and would keep requests waiting.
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

/** Returns the moments of a running mass change, after adding this time if it follows a pause. */
function extendMoments({ moments = [] }: ChangeCounts, running: Period, timeMs: number): Period[] {
  const pauseMs = timeMs - Math.max(running.lastMs, moments.at(-1)?.lastMs ?? Infinity);
  const times = { sinceMs: timeMs, undoMs: timeMs - 1, lastMs: timeMs, pauseMs };
  if (pauseMs >= PAUSE_MS && moments.length < 2 * PERIODS_MAX) {
    moments.push({ ...times, objects: 0, deleted: 0 });
  }
  return moments;
}

/** Extends the last period that begins by this time, or starts one after a pause or a step. */
function placeInPeriod(periods: Period[], timeMs: number, replacedMs: number): void {
  const at = periods.findLastIndex(({ sinceMs }) => sinceMs - SKEW_MS <= timeMs);
  const last = periods[at];
  const next = periods[at + 1];
  const endMs = last?.endMs ?? -Infinity;
  if (next) next.pauseMs = Math.min(next.pauseMs ?? Infinity, next.sinceMs - timeMs);
  if (last && timeMs - endMs < PAUSE_MS && timeMs - last.sinceMs < PERIOD_STEP_MS) {
    // A key that is rewritten constantly must not join hours of work into one burst.
    if (replacedMs < last.sinceMs) last.endMs = Math.max(endMs, timeMs);
    return;
  }
  // An entry that arrives late starts an earlier period, which includes the next one's counts.
  const later = next && next.lastMs - timeMs < HOUR_MS
    ? next
    : { lastMs: timeMs, objects: 0, deleted: 0 };
  const period = { ...later, sinceMs: timeMs, endMs: timeMs, undoMs: timeMs - 1 };
  periods.splice(at + 1, 0, { ...period, pauseMs: last?.endMs && timeMs - endMs });
  if (periods.length > PERIODS_MAX) thin(periods);
}

/** Drops the period that follows its predecessor most closely for its age, except the heaviest. */
function thin(periods: Period[]): void {
  const newestMs = periods.at(-1)?.sinceMs ?? 0;
  const weights = periods.map(weightOf);
  const gaps = periods.map(({ sinceMs }, at) =>
    (sinceMs - (periods[at - 1]?.sinceMs ?? -Infinity)) / (newestMs - sinceMs)
  );
  gaps[weights.indexOf(Math.max(...weights))] = Infinity;
  const at = gaps.indexOf(Math.min(...gaps));
  const dropped = periods.splice(at, 1)[0];
  const next = periods[at];
  // The pause must stay known, or two bursts would pass for one.
  if (next && (next.pauseMs ?? 0) < PAUSE_MS) {
    next.pauseMs = Math.min(dropped?.pauseMs ?? 0, PAUSE_MS);
  }
}

/** Removes the traces of a clock that was ahead, which would hide all changes until that time. */
function forgetFuture(counts: ChangeCounts, nowMs: number): void {
  const isPast = ({ lastMs }: Period): boolean => lastMs < nowMs + HOUR_MS;
  counts.periods = counts.periods.filter(isPast);
  counts.found = counts.found.filter(isPast);
  if (!counts.moments?.every(isPast)) delete counts.moments;
}
