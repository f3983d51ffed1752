/** The metrics of caches and access keys. They cover only this server, also in a cluster. */

import type { AccessKeyStats } from "../../api/admin/cache_stats.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Exposition, Sample } from "../../base/metrics/exposition.ts";
import type { ReportedCache } from "./cache_report.ts";
import type { CacheCounter, CacheSnapshot } from "./node_usage.ts";
import { exposeValues } from "./descriptions.ts";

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
  exposeValues(metrics, {
    zs3_caches: [[{}, caches.length]],
    zs3_cache_hits_total: samples("hits"),
    zs3_cache_misses_total: samples("misses"),
    zs3_cache_refused_total: samples("refused"),
    zs3_cache_served_bytes_total: samples("servedBytes"),
    zs3_cache_size_bytes: caches.slice(0, LIMITS.bucketsMeasuredMax)
      .map(({ name, quota }) => [{ bucket: name }, quota.bytes]),
    zs3_cache_used_bytes: samples("usedBytes"),
    zs3_cache_evictions_total: samples("evictions"),
    zs3_cache_evicted_bytes_total: samples("evictedBytes"),
    zs3_cache_evicted_age_seconds_total: samples("evictedAgeMsSum", 1000),
    zs3_cache_expirations_total: samples("expirations"),
  });
}

export function exposeAccessKeys(metrics: Exposition, rows: readonly AccessKeyStats[]): void {
  const samples = (name: Exclude<keyof AccessKeyStats, "accessKey" | "user">): Sample[] =>
    rows.map((row) => [{ access_key: row.accessKey, user: row.user ?? "" }, row[name]]);
  exposeValues(metrics, {
    zs3_access_key_requests_total: samples("requests"),
    zs3_access_key_received_bytes_total: samples("receivedBytes"),
    zs3_access_key_sent_bytes_total: samples("sentBytes"),
    zs3_access_key_unmeasured_requests_total: samples("unmeasuredRequests"),
  });
}
