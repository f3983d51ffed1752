/** The metrics of the store, its disk and its background jobs. */

import type { EventCounts } from "../../jobs/events/delivery.ts";
import { LIMITS } from "../../base/limits.ts";
import type { DiskSpace } from "../../base/disk/files.ts";
import type { CommitMetrics } from "../../base/disk/group_commit.ts";
import type { Survey } from "../../standalone/maintenance/store_survey.ts";
import { type BucketTotal, sumOf } from "../../store/totals.ts";
import type { Exposition, Sample } from "../../base/metrics/exposition.ts";

export function exposeCommits(metrics: Exposition, { changes, seconds }: CommitMetrics): void {
  metrics.histogram(
    "zs3_commit_changes",
    "Number of changes in each group commit of the catalog.",
    [[{}, changes]],
  );
  metrics.histogram(
    "zs3_commit_seconds",
    "Time in seconds until a commit of the catalog was durable.",
    [[{}, seconds]],
  );
}

export function exposeJournal(
  metrics: Exposition,
  { entries, bytes }: { readonly entries: number; readonly bytes: number },
): void {
  metrics.gauge(
    "zs3_journal_entries",
    "Number of committed changes in the journal whose object files are not finalized on disk yet.",
    [[{}, entries]],
  );
  metrics.gauge(
    "zs3_journal_bytes",
    "Total size in bytes of the object bodies whose changes are pending in the journal.",
    [[{}, bytes]],
  );
}

export function exposeDisk(metrics: Exposition, { freeBytes, totalBytes }: DiskSpace): void {
  metrics.gauge(
    "zs3_disk_free_bytes",
    "Free space in bytes on the file system of the data directory.",
    [[{}, freeBytes]],
  );
  metrics.gauge("zs3_disk_bytes", "Total size in bytes of the file system of the data directory.", [
    [{}, totalBytes],
  ]);
}

export function exposeRemovals(metrics: Exposition, removed: ReadonlyMap<string, number>): void {
  const samples = Array.from(removed, ([bucket, count]) => [{ bucket }, count] as const);
  metrics.counter(
    "zs3_lifecycle_removed_total",
    "Number of objects, versions and multipart uploads that lifecycle rules removed, by bucket.",
    samples,
  );
}

export function exposeEvictions(metrics: Exposition, evicted: ReadonlyMap<string, number>): void {
  const samples = Array.from(evicted, ([bucket, count]) => [{ bucket }, count] as const);
  metrics.counter(
    "zs3_evicted_total",
    "Number of objects evicted to keep a bucket within its quota, by bucket.",
    samples,
  );
}

export function exposeEvents(metrics: Exposition, counts: EventCounts): void {
  const { waiting, delivered, failed, dropped } = counts;
  metrics.gauge(
    "zs3_events_waiting",
    "Number of event notifications that await delivery, by bucket and webhook, as seen by this server.",
    waiting.slice(0, LIMITS.bucketsMeasuredMax)
      .map(({ bucket, target, waiting }) => [{ bucket, target }, waiting] as const),
  );
  metrics.counter(
    "zs3_events_delivered_total",
    "Number of event notifications delivered to webhooks.",
    [[{}, delivered]],
  );
  metrics.counter(
    "zs3_events_failed_total",
    "Number of failed attempts to deliver an event notification to a webhook.",
    [[{}, failed]],
  );
  metrics.counter(
    "zs3_events_dropped_total",
    "Number of event notifications discarded because a queue was full or a read event could not be delivered.",
    [[{}, dropped]],
  );
}

/**
 * Adds the bucket totals. The first LIMITS.bucketsMeasuredMax buckets by name get their own series,
 * and the rest share one.
 */
export function exposeBuckets(metrics: Exposition, buckets: Survey["buckets"]): void {
  const totals = measuredBuckets(buckets);
  const samples = (name: keyof BucketTotal): Sample[] =>
    totals.map(([bucket, total]) => [{ bucket }, total[name]]);
  metrics.gauge(
    "zs3_bucket_objects",
    "Number of current objects in each bucket at the last count.",
    samples("objects"),
  );
  metrics.gauge(
    "zs3_bucket_bytes",
    "Total size in bytes of the current objects in each bucket at the last count.",
    samples("bytes"),
  );
  metrics.gauge(
    "zs3_bucket_older_versions",
    "Number of noncurrent versions in each bucket at the last count.",
    samples("olderVersions"),
  );
  metrics.gauge(
    "zs3_bucket_older_bytes",
    "Total size in bytes of the noncurrent versions in each bucket at the last count.",
    samples("olderBytes"),
  );
}

export function exposeSurvey(metrics: Exposition, survey: Survey): void {
  exposeBuckets(metrics, survey.buckets);
  metrics.gauge("zs3_uploads", "Number of incomplete multipart uploads.", [[{}, survey.uploads]]);
  metrics.gauge(
    "zs3_temp_files",
    "Number of temporary files, which hold parts of multipart uploads and incoming request bodies.",
    [[{}, survey.tempFiles]],
  );
  metrics.gauge(
    "zs3_temp_bytes",
    "Total size in bytes of the temporary files for multipart uploads and incoming request bodies.",
    [[{}, survey.tempBytes]],
  );
  const ageSeconds = (performance.now() - survey.takenAtMs) / 1000;
  metrics.gauge(
    "zs3_counted_age_seconds",
    "Seconds since objects, multipart uploads and temporary files were last counted.",
    [[{}, ageSeconds]],
  );
}

/** The label of the shared series. It is not a valid bucket name. */
const OTHERS = "(others)";

function measuredBuckets(
  buckets: Survey["buckets"],
): (readonly [name: string, total: Readonly<BucketTotal>])[] {
  const sorted = [...buckets].sort(([a], [b]) => a < b ? -1 : 1);
  const others = sorted.slice(LIMITS.bucketsMeasuredMax).map(([, total]) => total);
  return [
    ...sorted.slice(0, LIMITS.bucketsMeasuredMax),
    ...(others.length === 0 ? [] : [[OTHERS, sumOf(others)] as const]),
  ];
}
