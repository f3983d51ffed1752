/**
 * Derives MinIO's common metrics from those of zs3, so that existing dashboards and alerts keep
 * working. A value that this deployment does not measure is omitted, not reported as zero.
 */

import type { Exposition, Labels, Sample } from "../../base/metrics/exposition.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { parseQuota } from "../../store/quota.ts";
import type { Status } from "../admin/status.ts";
import { BUCKET_OPERATIONS, COPIES, OBJECT_OPERATIONS } from "../s3/operations.ts";

export interface MetricSources {
  /** The metrics of `/_zs3/metrics`. */
  readonly own: Exposition;
  status(): Promise<Status>;
  buckets(): Promise<readonly BucketInfo[]>;
  isHealthy(): Promise<boolean>;
}

type Expose = (metrics: Exposition, sources: MetricSources) => Promise<void>;

export const METRIC_GROUPS: ReadonlyMap<string, Expose> = new Map([
  ["/minio/v2/metrics/cluster", exposeCluster],
  ["/minio/v2/metrics/node", exposeNode],
  ["/minio/v2/metrics/bucket", exposeBuckets],
]);

/** The metrics that differ only in name: MinIO's name, the type, the name in zs3 and the help. */
const RENAMED = [
  ["s3_traffic_received_bytes", "counter", "zs3_received_bytes_total", "Bytes received."],
  ["s3_traffic_sent_bytes", "counter", "zs3_sent_bytes_total", "Bytes sent."],
  ["s3_requests_inflight_total", "gauge", "zs3_requests_in_flight", "Requests in progress."],
  ["notify_events_sent_total", "counter", "zs3_events_delivered_total", "Events delivered."],
  ["notify_events_errors_total", "counter", "zs3_events_failed_total", "Failed deliveries."],
  ["notify_events_skipped_total", "counter", "zs3_events_dropped_total", "Events dropped."],
  [
    "node_process_resident_memory_bytes",
    "gauge",
    "process_resident_memory_bytes",
    "Memory in use.",
  ],
  ["node_process_starttime_seconds", "gauge", "process_start_time_seconds", "Start time."],
  ["software_version_info", "gauge", "zs3_info", "The version of zs3."],
] as const;

const S3_OPERATIONS: ReadonlySet<string> = new Set([
  "ListBuckets",
  ...[...BUCKET_OPERATIONS, ...OBJECT_OPERATIONS, ...COPIES].map(({ name }) => name),
]);

/** The values of the label `api` that are not simply the operation's name in lowercase. */
const API_NAMES: Readonly<Record<string, string>> = {
  CreateBucket: "putbucket",
  CreateMultipartUpload: "newmultipartupload",
  DeleteObjects: "deletemultipleobjects",
  GetBucketLifecycleConfiguration: "getbucketlifecycle",
  GetBucketNotificationConfiguration: "getbucketnotification",
  GetObjectLockConfiguration: "getbucketobjectlockconfig",
  ListObjects: "listobjectsv1",
  ListParts: "listobjectparts",
  PostObject: "postpolicybucket",
  PutBucketLifecycleConfiguration: "putbucketlifecycle",
  PutBucketNotificationConfiguration: "putbucketnotification",
  PutObjectLockConfiguration: "putbucketobjectlockconfig",
  UploadPart: "putobjectpart",
  UploadPartCopy: "copyobjectpart",
};

async function exposeCluster(metrics: Exposition, sources: MetricSources): Promise<void> {
  const { own } = sources;
  const status = await sources.status();
  const gauge = (name: string, help: string, value: number | undefined) =>
    metrics.gauge(`minio_cluster_${name}`, help, value);
  const { online, offline } = exposeServer(metrics, own, status);
  gauge("health_status", "1 if reads and writes succeed.", Number(await sources.isHealthy()));
  gauge("drive_online_total", "Reachable data directories, one for each node.", online);
  gauge("drive_offline_total", "Unreachable data directories.", offline);
  gauge("drive_total", "Data directories.", online + offline);
  const { freeBytes, totalBytes, nodes, objects, bytes, olderBytes = 0 } = status;
  const rawFreeBytes = nodes?.reduce((sum, node) => sum + (node.freeBytes ?? 0), 0) ?? freeBytes;
  gauge("capacity_raw_free_bytes", "Free bytes on the disks of reachable nodes.", rawFreeBytes);
  gauge("capacity_raw_total_bytes", "Size of a single server's disk.", totalBytes);
  gauge("capacity_usable_free_bytes", "Free bytes on a single server's disk.", freeBytes);
  gauge("capacity_usable_total_bytes", "Size of a single server's disk.", totalBytes);
  gauge("bucket_total", "Buckets.", status.buckets);
  gauge("usage_object_total", "Current objects.", objects);
  const allBytes = bytes === undefined ? undefined : bytes + olderBytes;
  gauge("usage_total_bytes", "Size of all versions.", allBytes);
}

async function exposeNode(metrics: Exposition, { own, status }: MetricSources): Promise<void> {
  exposeServer(metrics, own, await status());
  const [free, total] = ["zs3_disk_free_bytes", "zs3_disk_bytes"]
    .map((name) => own.samplesOf(name)[0]?.[1]);
  if (free === undefined || total === undefined) return;
  const drive = { drive: "data" };
  metrics.gauge("minio_node_drive_free_bytes", "Free bytes on the disk.", [[drive, free]]);
  metrics.gauge("minio_node_drive_used_bytes", "Used bytes on the disk.", [[drive, total - free]]);
  metrics.gauge("minio_node_drive_total_bytes", "Size of the disk.", [[drive, total]]);
}

async function exposeBuckets(metrics: Exposition, sources: MetricSources): Promise<void> {
  const buckets = await sources.buckets();
  const versioned = new Set(buckets.filter((bucket) => bucket.versioning).map(({ name }) => name));
  const sum = (...names: string[]) =>
    sumByLabels(names.flatMap((name) => sources.own.samplesOf(`zs3_bucket_${name}`)));
  const versions = sum("objects", "older_versions")
    .filter(([{ bucket = "" }]) => versioned.has(bucket));
  const quotas = buckets.flatMap(({ name: bucket, settings }): Sample[] =>
    settings?.quota === undefined ? [] : [[{ bucket }, parseQuota(settings.quota).bytes]]
  );
  const bytes = sum("bytes", "older_bytes");
  metrics.gauge("minio_bucket_usage_object_total", "Current objects.", sum("objects"));
  metrics.gauge("minio_bucket_usage_total_bytes", "Size of all versions.", bytes);
  metrics.gauge("minio_bucket_usage_version_total", "Versions in a versioned bucket.", versions);
  metrics.gauge("minio_bucket_quota_total_bytes", "Quota in bytes.", quotas);
}

/** Adds the metrics that the cluster and node endpoints share, and returns the node counts. */
function exposeServer(
  metrics: Exposition,
  own: Exposition,
  { nodes }: Status,
): { readonly online: number; readonly offline: number } {
  for (const [name, type, ownName, help] of RENAMED) {
    metrics[type](`minio_${name}`, help, own.samplesOf(ownName));
  }
  metrics.gauge(
    "minio_node_process_uptime_seconds",
    "Seconds since the start.",
    own.samplesOf("process_start_time_seconds").map(([, start]) => [{}, Date.now() / 1000 - start]),
  );
  exposeRequests(metrics, own);
  const offline = nodes?.filter(({ isReachable }) => !isReachable).length ?? 0;
  const online = (nodes?.length ?? 1) - offline;
  metrics.gauge("minio_cluster_nodes_online_total", "Reachable nodes.", online);
  metrics.gauge("minio_cluster_nodes_offline_total", "Unreachable nodes.", offline);
  return { online, offline };
}

function exposeRequests(metrics: Exposition, own: Exposition): void {
  const byApi = (name: string) =>
    own.samplesOf(name).flatMap(([{ operation = "", ...rest }, value]): Sample[] => {
      const api = API_NAMES[operation] ?? operation.toLowerCase();
      return S3_OPERATIONS.has(operation) ? [[{ api, ...rest }, value]] : [];
    });
  const requests = byApi("zs3_requests_total");
  const count = (name: string, help: string, pattern: RegExp) => {
    const matching = requests.flatMap(([{ status = "", ...labels }, value]): Sample[] =>
      pattern.test(status) ? [[labels, value]] : []
    );
    metrics.counter(`minio_s3_requests_${name}`, help, sumByLabels(matching));
  };
  count("total", "S3 requests.", /^/);
  count("errors_total", "S3 requests with a 4xx or 5xx status.", /^[45]/);
  count("4xx_errors_total", "S3 requests with a 4xx status.", /^4/);
  count("5xx_errors_total", "S3 requests with a 5xx status.", /^5/);
  // MinIO exposes the cumulative buckets of this histogram as a gauge.
  metrics.gauge(
    "minio_s3_requests_ttfb_seconds_distribution",
    "S3 requests by the seconds until the response headers were ready.",
    byApi("zs3_request_seconds_bucket").flatMap(([labels, value]): Sample[] => {
      const bound = Number(labels["le"]);
      if (bound < 0.05) return []; // MinIO's lowest bound
      return [[Number.isNaN(bound) ? labels : { ...labels, le: bound.toFixed(3) }, value]];
    }),
  );
}

function sumByLabels(samples: readonly Sample[]): Sample[] {
  const sums = new Map<string, [Labels, number]>();
  for (const [labels, value] of samples) {
    const id = JSON.stringify(labels);
    sums.set(id, [labels, (sums.get(id)?.[1] ?? 0) + value]);
  }
  return [...sums.values()];
}
