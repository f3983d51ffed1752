/**
 * The document at `/_zs3/cache-stats`. Scripts depend on it, so fields are added but never changed.
 * A figure that is unknown is null, never 0.
 */

import type { Marked } from "../../base/marks.ts";

/** `?bucket=NAME` selects one cache. If that cache does not exist, the error is NoSuchBucket. */
export const CACHE_STATS_PATH = "/_zs3/cache-stats";

export interface CacheStatsReport {
  /** The start of the counting, in ISO 8601. In a cluster, it is the latest start of a node. */
  readonly since: string;
  /** Complete sentences that say since when the figures are counted, and on which nodes. */
  readonly scope: string;
  /** The marks of `scope`. */
  readonly marks?: Marked["marks"];
  /** The number of cluster nodes, and of those whose figures are included. Absent on one server. */
  readonly nodes?: { readonly total: number; readonly counted: number };
  readonly caches: readonly CacheStats[];
  /** The requests to all buckets and APIs, with the busiest access key first. */
  readonly accessKeys: readonly AccessKeyStats[];
}

export interface CacheStats {
  readonly bucket: string;
  /** The GET requests that found their entry, and those that did not. Bazel's `cas` is left out. */
  readonly hits: number;
  readonly misses: number;
  /** The requests refused for their credentials, size or form. */
  readonly refused: number;
  /** The share of hits from 0 to 1, or null before the first lookup. */
  readonly hitRate: number | null;
  /** The size of all entries that were downloaded, including Bazel's `cas`. */
  readonly servedBytes: number;
  /** The quota. */
  readonly sizeBytes: number;
  /** The time after which an unused entry expires, or null if entries do not expire. */
  readonly unusedSeconds: number | null;
  /** The stored bytes and their share of the quota, or null until they have been counted. */
  readonly usedBytes: number | null;
  readonly fill: number | null;
  /** The entries that were removed to free space. */
  readonly evictions: number;
  readonly evictedBytes: number;
  /** The mean time from the last use of those entries to their eviction, or null without any. */
  readonly evictedAgeSeconds: number | null;
  /** The entries that were removed because they had not been used for `unusedSeconds`. */
  readonly expirations: number;
  /** The requests to this cache, with the busiest access key first. */
  readonly accessKeys: readonly AccessKeyStats[];
  /** The last 24 hours in steps of five minutes, oldest first. Present only with `?bucket=`. */
  readonly history?: readonly CachePoint[];
}

export interface AccessKeyStats {
  /** The access key, or one of "(administrator)", "(temporary)", "(anonymous)" and "(others)". */
  readonly accessKey: string;
  /** The IAM user or role, or null if there is none. */
  readonly user: string | null;
  readonly requests: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /** The requests with a body of undeclared length. If there are any, the bytes are too low. */
  readonly unmeasuredRequests: number;
}

export interface CachePoint
  extends Pick<CacheStats, "hits" | "misses" | "servedBytes" | "evictions"> {
  /** The start of the step, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
}
