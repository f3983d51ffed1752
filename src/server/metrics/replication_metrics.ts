import { LIMITS } from "../../base/limits.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";
import type { TargetReport } from "../../jobs/replication/sync/target_report.ts";
import { exposeValues } from "./descriptions.ts";

/** Adds one series for each target. All nodes of a cluster report the same values. */
export function exposeReplication(metrics: Exposition, reports: readonly TargetReport[]): void {
  const samples = (measure: (report: TargetReport) => number) =>
    reports.slice(0, LIMITS.bucketsMeasuredMax)
      .map((report) => [{ bucket: report.bucket, target: report.id }, measure(report)] as const);
  exposeValues(metrics, {
    zs3_replication_backlog: samples(({ backlog }) => backlog),
    zs3_replication_lag_seconds: samples(({ lagSeconds }) => lagSeconds),
    zs3_replication_failed_objects: samples(({ failedObjects }) => failedObjects),
    zs3_replication_behind: samples(({ isBehind }) => Number(isBehind)),
    zs3_replication_down: samples(({ state }) => Number(state === "down")),
    zs3_replication_unknown: samples(({ state }) => Number(state === "unknown")),
    zs3_replication_proved_timestamp_seconds: samples(({ provedAt }) =>
      provedAt ? Date.parse(provedAt) / 1000 : 0
    ),
    zs3_replication_drill_failed: samples(({ hasFailedDrill }) => Number(hasFailedDrill === true)),
    zs3_replication_copied_objects_total: samples(({ copiedObjects }) => copiedObjects),
    zs3_replication_copied_bytes_total: samples(({ copiedBytes }) => copiedBytes),
  });
}
