/** Exposes the size, the use and the losses of the buckets that have a quota. */

import { LIMITS } from "../../base/limits.ts";
import type { Exposition, Sample } from "../../base/metrics/exposition.ts";
import type { QuotaReport } from "../../jobs/quotas/quota_report.ts";
import { exposeValues } from "./descriptions.ts";

export function exposeQuotas(metrics: Exposition, reports: readonly QuotaReport[]): void {
  // A loss is reported for every bucket.
  const measured = reports.filter(({ drops }, at) => at < LIMITS.bucketsMeasuredMax || drops);
  const samples = (find: (report: QuotaReport) => number | undefined, divisor = 1): Sample[] =>
    measured.flatMap((report) => {
      const value = find(report);
      return value === undefined ? [] : [[{ bucket: report.bucket }, value / divisor] as const];
    });
  exposeValues(metrics, {
    zs3_quota_bytes: samples(({ quota }) => quota.bytes),
    zs3_quota_used_bytes: samples(({ usedBytes }) => usedBytes),
    zs3_quota_refused_total: samples(({ refusedWrites }) => refusedWrites),
    zs3_dropped_unsent_total: samples(({ drops }) => drops?.objects),
    zs3_dropped_unsent_bytes_total: samples(({ drops }) => drops?.bytes),
    zs3_dropped_unsent_from_timestamp_seconds: samples(({ drops }) => drops?.latest?.fromMs, 1000),
    zs3_dropped_unsent_to_timestamp_seconds: samples(({ drops }) => drops?.latest?.toMs, 1000),
  });
}
