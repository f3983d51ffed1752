/** Counts one thread's requests by access key and bucket, until the main thread collects them. */

import type { AccessKeyStats } from "../../api/admin/cache_stats.ts";
import { LIMITS } from "../../base/limits.ts";
import type { RequestRecord } from "../../base/log.ts";
import { AccessKeyTable } from "./access_key_table.ts";
import { KeyUseCounter, type KeyUseList } from "./key_use_table.ts";

/** The counts since the previous collection. */
export interface UsageBatch {
  readonly accessKeys: readonly AccessKeyStats[];
  readonly buckets: readonly BucketBatch[];
  readonly keyUses: KeyUseList;
}

export interface BucketBatch extends Readonly<Omit<BucketCounts, "accessKeys">> {
  readonly bucket: string;
  readonly accessKeys: readonly AccessKeyStats[];
}

interface BucketCounts extends CacheRequests {
  /** The time at which the latest request ended. */
  lastMs: number;
}

export interface CacheRequests {
  hits: number;
  misses: number;
  refused: number;
  servedBytes: number;
  readonly accessKeys: AccessKeyTable;
}

/**
 * Matches the keys whose downloads are neither hits nor misses. Bazel fetches many blobs for one
 * action that it found under `ac/`, and sccache probes its storage when it starts.
 */
const NOT_A_LOOKUP = /(?:^|\/)(?:cas\/[0-9a-f]{32,128}|\.sccache_check)$/;

/**
 * Counts all buckets, because finding out which ones are caches would cost each request a query.
 * The collector discards the others.
 */
export class UsageCounter {
  /** The times of use, which the caller counts separately because polls count there too. */
  readonly keyUses = new KeyUseCounter();
  #accessKeys = new AccessKeyTable();
  #buckets = new Map<string, BucketCounts>();

  count(record: RequestRecord): void {
    this.#accessKeys.count(record);
    const { bucket, key, status } = record;
    const isMissing = record.errorCode === "NoSuchKey";
    // Only these responses prove that the bucket exists, so invented names take no memory.
    const isAnswered = (status < 400 || isMissing) && record.method !== "OPTIONS";
    const isCounted = record.isCacheRefusal || (key !== undefined && isAnswered);
    if (bucket === undefined || !isCounted) return;
    const counts = this.#buckets.get(bucket) ?? this.#addBucket(bucket);
    if (counts === undefined) return;
    counts.lastMs = record.timeMs + record.durationMs;
    if (record.isCacheRefusal) {
      counts.refused++;
      return;
    }
    counts.accessKeys.count(record);
    if (record.operation !== "GetObject" || key === undefined) return;
    if (!isMissing) counts.servedBytes += record.sentBytes ?? 0;
    if (record.isLaterRange || record.isConsole || NOT_A_LOOKUP.test(key)) return;
    if (isMissing) counts.misses++;
    else counts.hits++;
  }

  /** Returns the counts and resets them. */
  take(): UsageBatch {
    const buckets = [...this.#buckets]
      .map(([bucket, counts]) => ({ ...counts, bucket, accessKeys: counts.accessKeys.list() }));
    const batch = { accessKeys: this.#accessKeys.list(), buckets, keyUses: this.keyUses.take() };
    this.#accessKeys = new AccessKeyTable();
    this.#buckets = new Map();
    return batch;
  }

  #addBucket(bucket: string): BucketCounts | undefined {
    if (this.#buckets.size >= LIMITS.bucketsMax) return undefined;
    return this.#buckets.getOrInsert(bucket, { lastMs: 0, ...noRequests() });
  }
}

export function noRequests(): CacheRequests {
  return { hits: 0, misses: 0, refused: 0, servedBytes: 0, accessKeys: new AccessKeyTable() };
}
