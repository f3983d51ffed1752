/** The metrics of caches and access keys. They cover only this server, also in a cluster. */

import type { AccessKeyStats } from "../../api/admin/cache_stats.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Exposition, Sample } from "../../base/metrics/exposition.ts";
import type { ReportedCache } from "./cache_report.ts";
import type { CacheCounter, CacheSnapshot } from "./node_usage.ts";

/** Adds the first LIMITS.bucketsMeasuredMax caches by name, and the number of all caches. */
export function exposeCaches(
  metrics: Exposition,
  caches: readonly ReportedCache[],
  snapshots: readonly CacheSnapshot[],
): void {
  const measured = snapshots.slice(0, LIMITS.bucketsMeasuredMax);
  const samples = (name: CacheCounter | "usedBytes" | "refused", divisor = 1): Sample[] =>
    measured.flatMap(({ bucket, [name]: value = null }) =>
      value === null ? [] : [[{ bucket }, value / divisor] as const]
    );
  metrics.gauge(
    "zs3_caches",
    "Number of caches. The first 100 by name have the series below.",
    [[{}, caches.length]],
  );
  metrics.counter(
    "zs3_cache_hits_total",
    "Number of GET requests that found their entry, by cache. Bazel's `cas` entries are not counted.",
    samples("hits"),
  );
  metrics.counter(
    "zs3_cache_misses_total",
    "Number of GET requests that did not find their entry, by cache. Bazel's `cas` entries are not counted.",
    samples("misses"),
  );
  metrics.counter(
    "zs3_cache_refused_total",
    "Number of requests that were refused for their credentials, size or form, by cache.",
    samples("refused"),
  );
  metrics.counter(
    "zs3_cache_served_bytes_total",
    "Total size in bytes of the entries that were downloaded, by cache.",
    samples("servedBytes"),
  );
  metrics.gauge(
    "zs3_cache_size_bytes",
    "Size limit in bytes of each cache.",
    caches.slice(0, LIMITS.bucketsMeasuredMax)
      .map(({ name, quota }) => [{ bucket: name }, quota.bytes] as const),
  );
  metrics.gauge(
    "zs3_cache_used_bytes",
    "Stored bytes in each cache, in the whole cluster. Absent until they have been counted.",
    samples("usedBytes"),
  );
  metrics.counter(
    "zs3_cache_evictions_total",
    "Number of entries that were evicted to free space, by cache.",
    samples("evictions"),
  );
  metrics.counter(
    "zs3_cache_evicted_bytes_total",
    "Total size in bytes of the evicted entries, by cache.",
    samples("evictedBytes"),
  );
  metrics.counter(
    "zs3_cache_evicted_age_seconds_total",
    "Total seconds from the last use of each evicted entry to its eviction, by cache. Divide its rate by that of the evictions for the mean age.",
    samples("evictedAgeMsSum", 1000),
  );
  metrics.counter(
    "zs3_cache_expirations_total",
    "Number of entries that expired because they were unused, by cache.",
    samples("expirations"),
  );
}

export function exposeAccessKeys(metrics: Exposition, rows: readonly AccessKeyStats[]): void {
  const samples = (name: Exclude<keyof AccessKeyStats, "accessKey" | "user">): Sample[] =>
    rows.map((row) => [{ access_key: row.accessKey, user: row.user ?? "" }, row[name]]);
  metrics.counter(
    "zs3_access_key_requests_total",
    "Number of requests, by access key and user. The first 200 access keys have their own series, and the rest share `(others)`. Only a request with the `--metrics-token` receives the series of the access keys.",
    samples("requests"),
  );
  metrics.counter(
    "zs3_access_key_received_bytes_total",
    "Total declared size in bytes of the accepted request bodies, by access key and user.",
    samples("receivedBytes"),
  );
  metrics.counter(
    "zs3_access_key_sent_bytes_total",
    "Total declared size in bytes of the response bodies, by access key and user.",
    samples("sentBytes"),
  );
  metrics.counter(
    "zs3_access_key_unmeasured_requests_total",
    "Number of requests whose bytes are not counted because a body had no declared size, by access key and user.",
    samples("unmeasuredRequests"),
  );
}
