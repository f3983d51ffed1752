/**
 * Accumulates the usage of the caches and access keys over all threads of one server. Everything is
 * held in memory, and starts again from zero with the server.
 */

import type { AccessKeyStats, CachePoint } from "../../api/admin/cache_stats.ts";
import type { CacheState } from "../../jobs/quotas/cache.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { AccessKeyTable } from "./access_key_table.ts";
import {
  type BucketBatch,
  type CacheRequests,
  noRequests,
  type UsageBatch,
} from "./usage_counter.ts";

export const STEP_MS = 300_000; // the resolution of a cache's history
export const STEPS_MAX = 288; // 24 hours, which take at most 20 KB for each cache

/** One server's figures. Nodes exchange it as JSON, so fields are added but never changed. */
export interface UsageSnapshot {
  readonly sinceMs: number;
  readonly accessKeys: readonly AccessKeyStats[];
  readonly caches: readonly CacheSnapshot[];
}

export interface CacheSnapshot extends Readonly<Record<CacheCounter, number>> {
  readonly bucket: string;
  /** The stored bytes in the whole cluster, or null if this server has not counted them. */
  readonly usedBytes: number | null;
  readonly accessKeys: readonly AccessKeyStats[];
  /** The steps in which anything happened. */
  readonly history: readonly CachePoint[];
}

export type CacheCounter =
  | "hits"
  | "misses"
  | "refused"
  | "servedBytes"
  | "evictions"
  | "evictedBytes"
  | "evictedAgeMsSum"
  | "expirations";

export type Cache = Pick<BucketInfo, "name" | "createdMs">;
export type Step = { -readonly [Field in keyof CachePoint]: CachePoint[Field] };

interface CacheTotals extends CacheRequests {
  /** The bucket's creation time, which distinguishes it from an earlier one of the same name. */
  readonly createdMs: number;
  /** The number of evictions that the history already includes. */
  recordedEvictions: number;
  steps: Step[];
}

export class NodeUsage {
  readonly #sinceMs: number;
  readonly #describe: (bucket: string) => CacheState | undefined;
  readonly #accessKeys = new AccessKeyTable();
  #caches = new Map<string, CacheTotals>();

  constructor(sinceMs: number, describe: (bucket: string) => CacheState | undefined) {
    this.#sinceMs = sinceMs;
    this.#describe = describe;
  }

  /** Sets the list of all caches, and forgets those that have been removed or replaced. */
  setCaches(caches: readonly Cache[]): void {
    this.#caches = new Map(caches.map(({ name, createdMs }) => {
      const known = this.#caches.get(name);
      if (known?.createdMs === createdMs) return [name, known];
      return [name, { createdMs, ...noRequests(), recordedEvictions: 0, steps: [] }];
    }));
  }

  /** Adds the threads' counts, and records the evictions since the last call. */
  add(nowMs: number, batches: readonly UsageBatch[]): void {
    for (const { accessKeys, buckets } of batches) {
      this.#accessKeys.add(accessKeys);
      for (const batch of buckets) this.#addBucket(nowMs, batch);
    }
    for (const [bucket, totals] of this.#caches) {
      const evictions = this.#describe(bucket)?.evictedObjects ?? 0;
      const added = evictions - totals.recordedEvictions;
      if (added > 0) stepAt(totals, nowMs).evictions += added;
      totals.recordedEvictions = evictions;
    }
  }

  /** Returns the figures of one cache with its history, or of all caches without theirs. */
  snapshot(only?: string): UsageSnapshot {
    const chosen = [...this.#caches].filter(([bucket]) => only === undefined || bucket === only);
    const caches = chosen.map(([bucket, totals]) => {
      const { hits, misses, refused, servedBytes, accessKeys, steps } = totals;
      const state = this.#describe(bucket);
      return {
        bucket,
        hits,
        misses,
        refused,
        servedBytes,
        usedBytes: state?.isCounted ? state.bytes : null,
        // A cache that this server has not opened has had no evictions here.
        evictions: state?.evictedObjects ?? 0,
        evictedBytes: state?.evictedBytes ?? 0,
        evictedAgeMsSum: state?.evictedAgeMsSum ?? 0,
        expirations: state?.expiredObjects ?? 0,
        accessKeys: accessKeys.list(),
        history: only === undefined ? [] : steps.map((step) => ({ ...step })),
      };
    });
    return { sinceMs: this.#sinceMs, accessKeys: this.#accessKeys.list(), caches };
  }

  #addBucket(nowMs: number, batch: BucketBatch): void {
    const totals = this.#caches.get(batch.bucket);
    if (totals === undefined) return;
    // These requests went to an earlier bucket of the same name. A creation time in the future
    // proves nothing, because it comes from another node's clock or from that of `--testing`.
    if (batch.lastMs < totals.createdMs && totals.createdMs <= nowMs) return;
    totals.refused += batch.refused;
    totals.accessKeys.add(batch.accessKeys);
    for (const counts of [totals, stepAt(totals, nowMs)]) {
      counts.hits += batch.hits;
      counts.misses += batch.misses;
      counts.servedBytes += batch.servedBytes;
    }
  }
}

export function emptyStep(timeMs: number): Step {
  return { timeMs, hits: 0, misses: 0, servedBytes: 0, evictions: 0 };
}

/** Returns the current step. Steps are aligned to the epoch, so that those of all nodes match. */
function stepAt(totals: CacheTotals, nowMs: number): Step {
  const timeMs = nowMs - nowMs % STEP_MS;
  const last = totals.steps.at(-1);
  if (last?.timeMs === timeMs) return last;
  const step = emptyStep(timeMs);
  totals.steps = [...totals.steps.slice(1 - STEPS_MAX), step];
  return step;
}
