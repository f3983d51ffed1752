/** Describes every metric of `/_zs3/metrics`. The manual's list is generated from this table. */

import type { Exposition, Labels, Samples } from "../../base/metrics/exposition.ts";
import type { Histogram } from "../../base/metrics/histogram.ts";

/** The help text of each metric, under the heading of its section in the manual. */
export const METRIC_GROUPS = {
  "Process": {
    zs3_info: "Always 1. The version label gives the running version of zs3.",
    process_start_time_seconds: "Start time of the process in seconds since the Unix epoch.",
    process_resident_memory_bytes: "Resident memory size of the process in bytes.",
    zs3_heap_bytes: "Bytes in use on the JavaScript heap of the main thread.",
    zs3_buffer_bytes: "Bytes of buffers that the main thread holds outside the JavaScript heap.",
    zs3_certificate_expiry_time_seconds:
      "Unix time at which the first certificate of the TLS chain in use expires. Absent without TLS.",
    zs3_problems:
      "Number of problems that zs3 status reports. Absent if the status cannot be determined.",
  },
  "Requests": {
    zs3_requests_in_flight: "Number of requests whose response has not been sent completely.",
    zs3_requests_total: "Number of requests handled, by operation and HTTP status.",
    zs3_request_seconds:
      "Request latency in seconds until the response headers were ready, by operation.",
    zs3_received_bytes_total:
      "Total size in bytes of request bodies, according to their Content-Length.",
    zs3_sent_bytes_total:
      "Total size in bytes of response bodies, according to their Content-Length.",
  },
  "Connections, with `--http=node`": {
    zs3_connections: "Number of open client connections.",
    zs3_connections_accepted_total: "Number of client connections accepted.",
    zs3_connections_closed_total:
      "Number of connections that the server closed, by reason: a timeout (head, idle, reply) or the connection limit (full).",
  },
  "Storage and background jobs": {
    zs3_commit_changes: "Number of changes in each group commit of the catalog.",
    zs3_commit_seconds: "Time in seconds until a commit of the catalog was durable.",
    zs3_journal_entries:
      "Number of committed changes in the journal whose object files are not finalized on disk yet.",
    zs3_journal_bytes:
      "Total size in bytes of the object bodies whose changes are pending in the journal.",
    zs3_disk_free_bytes: "Free space in bytes on the file system of the data directory.",
    zs3_disk_bytes: "Total size in bytes of the file system of the data directory.",
    zs3_disk_free_inodes:
      "Number of free inodes on the file system of the data directory, if it has a fixed number.",
    zs3_disk_inodes:
      "Total number of inodes on the file system of the data directory, if it has a fixed number.",
    zs3_bucket_disk_free_bytes: "Free space in bytes for each bucket that has its own file system.",
    zs3_bucket_disk_bytes:
      "Total size in bytes of the file system of each bucket that has its own.",
    zs3_indexing_folders:
      "Number of folders with existing files that await indexing. The bucket totals are too low until it is 0.",
    zs3_lifecycle_removed_total:
      "Number of objects, versions and multipart uploads that lifecycle rules removed, by bucket.",
    zs3_evicted_total: "Number of objects evicted to keep a bucket within its quota, by bucket.",
    zs3_quota_bytes: "Quota in bytes of each bucket that has one, for the first 100 by name.",
    zs3_quota_used_bytes:
      "Bytes that count towards each bucket's quota. Absent until they have been counted.",
    zs3_quota_refused_total: "Number of writes that a quota refused on this server, by bucket.",
    zs3_dropped_unsent_total:
      "Number of objects that `drop-unsent` removed before they were replicated, by bucket. A restart does not reset it.",
    zs3_dropped_unsent_bytes_total: "Total size in bytes of those objects, by bucket.",
    zs3_dropped_unsent_from_timestamp_seconds:
      "Unix time at which the oldest object of the latest series of drops was written, by bucket.",
    zs3_dropped_unsent_to_timestamp_seconds:
      "Unix time at which the newest object of the latest series of drops was written, by bucket.",
    zs3_events_waiting:
      "Number of event notifications that await delivery, by bucket and webhook, as seen by this server.",
    zs3_events_delivered_total: "Number of event notifications delivered to webhooks.",
    zs3_events_failed_total:
      "Number of failed attempts to deliver an event notification to a webhook.",
    zs3_events_dropped_total:
      "Number of event notifications discarded because a queue was full or a read event could not be delivered.",
    zs3_bucket_objects: "Number of current objects in each bucket at the last count.",
    zs3_bucket_bytes:
      "Total size in bytes of the current objects in each bucket at the last count.",
    zs3_bucket_older_versions: "Number of noncurrent versions in each bucket at the last count.",
    zs3_bucket_older_bytes:
      "Total size in bytes of the noncurrent versions in each bucket at the last count.",
    zs3_counted_age_seconds:
      "Seconds since objects, multipart uploads and temporary files were last counted. The counts are absent before the first count.",
    zs3_uploads: "Number of incomplete multipart uploads.",
    zs3_temp_files:
      "Number of temporary files, which hold parts of multipart uploads and incoming request bodies.",
    zs3_temp_bytes:
      "Total size in bytes of the temporary files for multipart uploads and incoming request bodies.",
  },
  "Build caches and access keys, counted by each server since its start": {
    zs3_caches: "Number of caches. The first 100 by name have the series below.",
    zs3_cache_hits_total:
      "Number of GET requests that found their entry, by cache. Bazel's `cas` entries are not counted.",
    zs3_cache_misses_total:
      "Number of GET requests that did not find their entry, by cache. Bazel's `cas` entries are not counted.",
    zs3_cache_refused_total:
      "Number of requests that were refused for their credentials, size or form, by cache.",
    zs3_cache_served_bytes_total:
      "Total size in bytes of the entries that were downloaded, by cache.",
    zs3_cache_size_bytes: "Size limit in bytes of each cache.",
    zs3_cache_used_bytes:
      "Stored bytes in each cache, in the whole cluster. Absent until they have been counted.",
    zs3_cache_evictions_total: "Number of entries that were evicted to free space, by cache.",
    zs3_cache_evicted_bytes_total: "Total size in bytes of the evicted entries, by cache.",
    zs3_cache_evicted_age_seconds_total:
      "Total seconds from the last use of each evicted entry to its eviction, by cache. Divide its rate by that of the evictions for the mean age.",
    zs3_cache_expirations_total:
      "Number of entries that expired because they were unused, by cache.",
    zs3_access_key_requests_total:
      "Number of requests, by access key and user. The first 200 access keys have their own series, and the rest share `(others)`. Only a request with the `--metrics-token` receives the series of the access keys.",
    zs3_access_key_received_bytes_total:
      "Total declared size in bytes of the accepted request bodies, by access key and user.",
    zs3_access_key_sent_bytes_total:
      "Total declared size in bytes of the response bodies, by access key and user.",
    zs3_access_key_unmeasured_requests_total:
      "Number of requests whose bytes are not counted because a body had no declared size, by access key and user.",
    zs3_access_key_last_use_time_seconds:
      "Unix time of the last request, by access key and user, for any number of enabled access keys. Absent if it is unknown. Every node reports the newest time in its cluster.",
    zs3_access_key_last_write_time_seconds:
      "Unix time at which an object was last stored successfully, by access key and user. Absent if it is unknown.",
  },
  "Replication": {
    zs3_replication_backlog:
      "Number of changes that are queued for a replication target, by bucket and target id.",
    zs3_replication_lag_seconds:
      "Age of the oldest change that is queued for a replication target.",
    zs3_replication_failed_objects:
      "Number of objects that currently cannot be copied to a replication target.",
    zs3_replication_behind:
      "1 if a replication target lacks changes that a comparison has yet to find, otherwise 0.",
    zs3_replication_down:
      "1 if nothing can be copied to a replication target at the moment, otherwise 0.",
    zs3_replication_unknown:
      "1 if nothing is waiting for a replication target but its state is unconfirmed, otherwise 0.",
    zs3_replication_proved_timestamp_seconds:
      "Time at which a replication target was last proved restorable, or 0 without a proof.",
    zs3_replication_drill_failed:
      "1 if a copy on a replication target failed its last restore drill, otherwise 0.",
    zs3_replication_copied_objects_total:
      "Number of objects copied to a replication target since it was added.",
    zs3_replication_copied_bytes_total:
      "Number of bytes copied to a replication target since it was added.",
  },
  "Scrub and repair": {
    zs3_scrub_running: "1 while a scrub pass is in progress, otherwise 0.",
    zs3_scrub_last_end_time_seconds:
      "Unix time at which the last scrub pass ended, or 0 if none has.",
    zs3_scrub_last_bytes: "Number of bytes that the last scrub pass read.",
    zs3_scrub_last_found: "Number of damaged or unreadable items that the last scrub pass found.",
    zs3_damaged_objects: "Number of objects that are known to be damaged.",
    zs3_repaired_objects_total: "Number of damaged objects that became intact again.",
  },
  "Clusters": {
    zs3_cluster_members: "Number of cluster members in each membership state.",
    zs3_cluster_records: "Number of metadata records stored on this node, by kind.",
    zs3_cluster_records_behind:
      "Number of metadata changes on other nodes that this node has not replicated yet. Absent until the node has joined.",
    zs3_cluster_referenced_bytes:
      "Logical size in bytes of the objects and parts that are stored in blocks, before deduplication.",
    zs3_cluster_distinct_bytes:
      "Size in bytes of the blocks that objects and parts reference, after deduplication.",
    zs3_cluster_dedup_saved_bytes:
      "Bytes that deduplication saves in the whole cluster, before replication.",
    zs3_cluster_ready: "1 if this node has joined the cluster and serves requests, otherwise 0.",
    zs3_cluster_member_silent_seconds:
      "Seconds since the last contact with each cluster member. A member counts as unreachable after 10, or after 15 with PostgreSQL.",
    zs3_cluster_under_replicated_blocks:
      "Number of missing block replicas that this node is responsible for restoring. Absent while they are being counted.",
    zs3_cluster_garbage_blocks:
      "Number of unreferenced blocks on this node that await deletion after the grace period.",
    zs3_cluster_blocks: "Number of blocks stored on this node.",
    zs3_cluster_block_bytes: "Total size in bytes of the blocks stored on this node.",
    zs3_cluster_damaged_blocks_total:
      "Number of damaged blocks detected on this node. They are fetched again from other nodes.",
    zs3_cluster_events_total: "Number of internal cluster events on this node, by event name.",
  },
  "Disks of a node, with `--block-dirs`": {
    zs3_cluster_disk_state:
      "1 for the state of each disk in --block-dirs (online, failed, draining or drained), and 0 for the other states.",
    zs3_cluster_disk_blocks: "Number of blocks on each disk.",
    zs3_cluster_disk_block_bytes: "Total size in bytes of the blocks on each disk.",
    zs3_cluster_disk_free_bytes: "Free space in bytes on each disk.",
    zs3_cluster_disk_size_bytes: "Size in bytes of each disk.",
    zs3_cluster_disk_damaged_blocks_total: "Number of damaged blocks detected on each disk.",
  },
};

type KeysOf<Union> = Union extends unknown ? keyof Union : never;
type MetricName = KeysOf<typeof METRIC_GROUPS[keyof typeof METRIC_GROUPS]>;

const HELP: Readonly<Record<MetricName, string>> = Object.assign(
  {},
  ...Object.values(METRIC_GROUPS),
);

const HISTOGRAMS = ["zs3_request_seconds", "zs3_commit_changes", "zs3_commit_seconds"] as const;
type HistogramName = typeof HISTOGRAMS[number];

/** Adds counters and gauges, in the order of `values`. */
export function exposeValues(
  metrics: Exposition,
  values: { readonly [Name in Exclude<MetricName, HistogramName>]?: Samples },
): void {
  for (const [name, samples] of Object.entries(values) as [MetricName, Samples][]) {
    metrics[typeOf(name) === "counter" ? "counter" : "gauge"](name, HELP[name], samples);
  }
}

export function exposeHistogram(
  metrics: Exposition,
  name: HistogramName,
  series: Iterable<readonly [Labels, Histogram]>,
): void {
  metrics.histogram(name, HELP[name], series);
}

/** Follows the Prometheus convention that only the name of a counter ends with `_total`. */
export function typeOf(name: string): "counter" | "gauge" | "histogram" {
  if (HISTOGRAMS.some((histogram) => histogram === name)) return "histogram";
  return name.endsWith("_total") ? "counter" : "gauge";
}
