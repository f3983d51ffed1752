import { LIMITS } from "../../base/limits.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";
import type { TargetReport } from "../../jobs/replication/target_report.ts";

/** Adds one series for each target. All nodes of a cluster report the same values. */
export function exposeReplication(metrics: Exposition, reports: readonly TargetReport[]): void {
  const samples = (measure: (report: TargetReport) => number) =>
    reports.slice(0, LIMITS.bucketsMeasuredMax)
      .map((report) => [{ bucket: report.bucket, target: report.id }, measure(report)] as const);
  metrics.gauge(
    "zs3_replication_backlog",
    "Number of changes that are queued for a replication target, by bucket and target id.",
    samples(({ backlog }) => backlog),
  );
  metrics.gauge(
    "zs3_replication_lag_seconds",
    "Age of the oldest change that is queued for a replication target.",
    samples(({ lagSeconds }) => lagSeconds),
  );
  metrics.gauge(
    "zs3_replication_failed_objects",
    "Number of objects that currently cannot be copied to a replication target.",
    samples(({ failedObjects }) => failedObjects),
  );
  metrics.gauge(
    "zs3_replication_behind",
    "1 if a replication target lacks changes that a comparison has yet to find, otherwise 0.",
    samples(({ isBehind }) => Number(isBehind)),
  );
  metrics.gauge(
    "zs3_replication_down",
    "1 if nothing can be copied to a replication target at the moment, otherwise 0.",
    samples(({ state }) => Number(state === "down")),
  );
  metrics.gauge(
    "zs3_replication_unknown",
    "1 if nothing is waiting for a replication target but its state is unconfirmed, otherwise 0.",
    samples(({ state }) => Number(state === "unknown")),
  );
  metrics.gauge(
    "zs3_replication_proved_timestamp_seconds",
    "Time at which a replication target was last proved restorable, or 0 if it never was.",
    samples(({ provedAt }) => provedAt ? Date.parse(provedAt) / 1000 : 0),
  );
  metrics.gauge(
    "zs3_replication_drill_failed",
    "1 if a copy on a replication target failed its last restore drill, otherwise 0.",
    samples(({ hasFailedDrill }) => Number(hasFailedDrill === true)),
  );
  metrics.counter(
    "zs3_replication_copied_objects_total",
    "Number of objects copied to a replication target since it was added.",
    samples(({ copiedObjects }) => copiedObjects),
  );
  metrics.counter(
    "zs3_replication_copied_bytes_total",
    "Number of bytes copied to a replication target since it was added.",
    samples(({ copiedBytes }) => copiedBytes),
  );
}
