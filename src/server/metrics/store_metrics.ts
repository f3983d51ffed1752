/** The metrics of the store, its disk and its background jobs. */

import type { EventCounts } from "../../jobs/events/delivery.ts";
import type { BucketDisk } from "../../api/admin/status.ts";
import type { Aged } from "../../base/async/stale_while_revalidate.ts";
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
    entries,
  );
  metrics.gauge(
    "zs3_journal_bytes",
    "Total size in bytes of the object bodies whose changes are pending in the journal.",
    bytes,
  );
}

export function exposeDisk(metrics: Exposition, space: DiskSpace | undefined): void {
  const inodes = space?.totalFiles === Infinity ? undefined : space;
  metrics.gauge(
    "zs3_disk_free_bytes",
    "Free space in bytes on the file system of the data directory.",
    space?.freeBytes,
  );
  metrics.gauge(
    "zs3_disk_bytes",
    "Total size in bytes of the file system of the data directory.",
    space?.totalBytes,
  );
  metrics.gauge(
    "zs3_disk_free_inodes",
    "Number of free inodes on the file system of the data directory, if it has a fixed number.",
    inodes?.freeFiles,
  );
  metrics.gauge(
    "zs3_disk_inodes",
    "Total number of inodes on the file system of the data directory, if it has a fixed number.",
    inodes?.totalFiles,
  );
}

export function exposeBucketDisks(metrics: Exposition, disks: readonly BucketDisk[]): void {
  const measured = disks.slice(0, LIMITS.bucketsMeasuredMax);
  metrics.gauge(
    "zs3_bucket_disk_free_bytes",
    "Free space in bytes for each bucket that has its own file system.",
    measured.map(({ bucket, freeBytes }) => [{ bucket }, freeBytes] as const),
  );
  metrics.gauge(
    "zs3_bucket_disk_bytes",
    "Total size in bytes of the file system of each bucket that has its own.",
    measured.map(({ bucket, totalBytes }) => [{ bucket }, totalBytes] as const),
  );
}

export function exposeIndexing(metrics: Exposition, foldersLeft: number): void {
  metrics.gauge(
    "zs3_indexing_folders",
    "Number of folders with existing files that await indexing. The bucket totals are too low until it is 0.",
    foldersLeft,
  );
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
    delivered,
  );
  metrics.counter(
    "zs3_events_failed_total",
    "Number of failed attempts to deliver an event notification to a webhook.",
    failed,
  );
  metrics.counter(
    "zs3_events_dropped_total",
    "Number of event notifications discarded because a queue was full or a read event could not be delivered.",
    dropped,
  );
}

/**
 * Adds the bucket totals. The first LIMITS.bucketsMeasuredMax buckets by name get their own series,
 * and the rest share one.
 */
export function exposeBuckets(
  metrics: Exposition,
  { value, ageMs }: Aged<Survey["buckets"]>,
): void {
  const totals = measuredBuckets(value);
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
  metrics.gauge(
    "zs3_counted_age_seconds",
    "Seconds since objects, multipart uploads and temporary files were last counted. The counts are absent before the first count.",
    ageMs / 1000,
  );
}

export function exposeSurvey(metrics: Exposition, { value: survey, ageMs }: Aged<Survey>): void {
  exposeBuckets(metrics, { value: survey.buckets, ageMs });
  metrics.gauge("zs3_uploads", "Number of incomplete multipart uploads.", survey.uploads);
  metrics.gauge(
    "zs3_temp_files",
    "Number of temporary files, which hold parts of multipart uploads and incoming request bodies.",
    survey.tempFiles,
  );
  metrics.gauge(
    "zs3_temp_bytes",
    "Total size in bytes of the temporary files for multipart uploads and incoming request bodies.",
    survey.tempBytes,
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
