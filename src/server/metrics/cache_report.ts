/** Sums the figures of all nodes into the document at `/_zs3/cache-stats`. */

import { compose, type Marked, markTime } from "../../base/marks.ts";
import type {
  AccessKeyStats,
  CachePoint,
  CacheStats,
  CacheStatsReport,
} from "../../api/admin/cache_stats.ts";
import type { Quota } from "../../store/quota.ts";
import { AccessKeyTable } from "./access_key_table.ts";
import {
  type Cache,
  type CacheCounter,
  type CacheSnapshot,
  emptyStep,
  STEP_MS,
  STEPS_MAX,
  type UsageSnapshot,
} from "./node_usage.ts";

export interface ReportedCache extends Cache {
  readonly quota: Quota;
}

export interface ReportSources {
  readonly caches: readonly ReportedCache[];
  /** The figures of this server, followed by those of the other nodes that answered. */
  readonly snapshots: readonly UsageSnapshot[];
  /** The addresses of the nodes that did not answer. Undefined on a single server. */
  readonly missing: readonly string[] | undefined;
  /** The time at which the history ends. Undefined for a report without histories. */
  readonly historyEndMs: number | undefined;
}

export function reportCaches(sources: ReportSources): CacheStatsReport {
  const { caches, snapshots, missing, historyEndMs } = sources;
  const starts = snapshots.map(({ sinceMs }) => sinceMs);
  const firstMs = Math.min(...starts);
  const lastMs = Math.max(...starts);
  const byBucket = Map.groupBy(snapshots.flatMap(({ caches }) => caches), ({ bucket }) => bucket);
  const counted = snapshots.length;
  const scope = describeScope(formatTime(firstMs), formatTime(lastMs), counted, missing);
  return {
    since: formatTime(lastMs),
    scope: scope.message,
    marks: scope.marks,
    ...(missing && { nodes: { total: counted + missing.length, counted } }),
    caches: caches.map((cache) => {
      const parts = byBucket.get(cache.name) ?? [];
      const stats = sumCache(cache, parts);
      if (historyEndMs === undefined) return stats;
      // The creation time is in the future if the clock that set it is ahead.
      const createdMs = cache.createdMs <= historyEndMs ? cache.createdMs : 0;
      const startMs = Math.min(Math.max(firstMs, createdMs), historyEndMs);
      return { ...stats, history: sumHistory(parts, startMs, historyEndMs) };
    }),
    accessKeys: sumAccessKeys(snapshots),
  };
}

function sumCache({ name, quota }: ReportedCache, parts: readonly CacheSnapshot[]): CacheStats {
  const sum = (counter: CacheCounter) => parts.reduce((sum, part) => sum + part[counter], 0);
  const hits = sum("hits");
  const misses = sum("misses");
  const evictions = sum("evictions");
  const usedBytes = parts.find(({ usedBytes }) => usedBytes !== null)?.usedBytes ?? null;
  return {
    bucket: name,
    hits,
    misses,
    refused: sum("refused"),
    hitRate: hits + misses === 0 ? null : hits / (hits + misses),
    servedBytes: sum("servedBytes"),
    sizeBytes: quota.bytes,
    unusedSeconds: quota.unusedMs === undefined ? null : quota.unusedMs / 1000,
    usedBytes,
    fill: usedBytes === null ? null : usedBytes / quota.bytes,
    evictions,
    evictedBytes: sum("evictedBytes"),
    evictedAgeSeconds: evictions === 0
      ? null
      : Math.round(sum("evictedAgeMsSum") / evictions) / 1000,
    expirations: sum("expirations"),
    accessKeys: sumAccessKeys(parts),
  };
}

function sumAccessKeys(parts: readonly Pick<UsageSnapshot, "accessKeys">[]): AccessKeyStats[] {
  const table = new AccessKeyTable();
  for (const { accessKeys } of parts) table.add(accessKeys);
  return table.list();
}

/** Returns every step of the period. The time before `startMs` is unknown, and has no steps. */
function sumHistory(parts: readonly CacheSnapshot[], startMs: number, endMs: number): CachePoint[] {
  const last = Math.floor(endMs / STEP_MS);
  const first = Math.max(Math.floor(startMs / STEP_MS), last - STEPS_MAX + 1);
  const steps = Array.from(
    { length: last - first + 1 },
    (_, n) => emptyStep((first + n) * STEP_MS),
  );
  for (const point of parts.flatMap(({ history }) => history)) {
    const step = steps[point.timeMs / STEP_MS - first];
    if (step === undefined) continue;
    step.hits += point.hits;
    step.misses += point.misses;
    step.servedBytes += point.servedBytes;
    step.evictions += point.evictions;
  }
  return steps;
}

function describeScope(
  first: string,
  last: string,
  counted: number,
  missing: readonly string[] | undefined,
): Marked {
  if (missing === undefined) {
    return compose("Counted since the server started at ", markTime(last), ".");
  }
  const nodes = missing.length > 0
    ? `${counted} of ${counted + missing.length} nodes`
    : counted === 1
    ? "the only node"
    : `all ${counted} nodes`;
  const period = first === last
    ? ["at ", markTime(last)]
    : ["between ", markTime(first), " and ", markTime(last)];
  const sentence = compose(
    `Counted on ${nodes} since ${counted === 1 ? "it" : "they"} started `,
    ...period,
    ".",
  );
  if (missing.length === 0) return sentence;
  return compose(sentence, ` The counts are too low, because ${missing.join(", ")} sent none.`);
}

function formatTime(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+Z$/, "Z");
}
