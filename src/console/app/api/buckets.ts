/** Lists, creates and deletes buckets, and reads their totals. */

import { type Client, pathOf } from "./client.ts";
import { parseMetrics } from "./metrics.ts";
import { listObjects } from "./objects.ts";
import { childOf, childrenOf, textOf } from "./xml.ts";

export interface Bucket {
  readonly name: string;
  readonly created: Date;
}

export interface BucketTotal {
  readonly objects: number;
  readonly bytes: number;
  /** The size of the noncurrent versions, or undefined if it is unknown. */
  readonly noncurrentBytes?: number | undefined;
  /** Whether the totals are only lower bounds. */
  readonly isLowerBound: boolean;
  /** The time since the totals were counted. */
  readonly ageSeconds: number;
}

export async function listBuckets(client: Client, signal?: AbortSignal): Promise<Bucket[]> {
  const root = await client.read({ signal });
  return childrenOf(childOf(root, "Buckets"), "Bucket").map((bucket) => ({
    name: textOf(bucket, "Name"),
    created: new Date(textOf(bucket, "CreationDate")),
  }));
}

/**
 * Returns the server's most recent totals. Throws ServerError unless the user is an administrator.
 */
export async function readTotals(
  client: Client,
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, BucketTotal>> {
  const reply = await client.send({ path: "/_zs3/metrics", signal });
  const totals = new Map<string, BucketTotal>();
  const samples = parseMetrics(await reply.text());
  const [age] = samples("zs3_counted_age_seconds");
  const byBucket = (name: string) =>
    new Map(samples(name).map((one) => [one.labels["bucket"], one.value]));
  const [bytes, noncurrent] = [byBucket("zs3_bucket_bytes"), byBucket("zs3_bucket_older_bytes")];
  const isLowerBound = ["zs3_indexing_folders", "zs3_cluster_records_behind"]
    .flatMap(samples).some(({ value }) => value > 0);
  for (const { labels: { bucket = "" }, value } of samples("zs3_bucket_objects")) {
    totals.set(bucket, {
      objects: value,
      bytes: bytes.get(bucket) ?? 0,
      noncurrentBytes: noncurrent.get(bucket),
      isLowerBound,
      ageSeconds: age?.value ?? 0,
    });
  }
  return totals;
}

/**
 * Counts the first list page of a bucket. This is the fallback when `readTotals` is unavailable.
 */
export async function countObjects(
  client: Client,
  bucket: string,
  signal?: AbortSignal,
): Promise<BucketTotal> {
  const { entries, next } = await listObjects(client, { bucket, delimiter: "", signal });
  const bytes = entries.reduce((sum, entry) => sum + entry.sizeBytes, 0);
  return { objects: entries.length, bytes, isLowerBound: next !== undefined, ageSeconds: 0 };
}

export async function createBucket(
  client: Client,
  name: string,
  { hasLock }: { readonly hasLock: boolean },
): Promise<void> {
  await client.send({
    method: "PUT",
    path: pathOf(name),
    headers: hasLock ? { "x-amz-bucket-object-lock-enabled": "true" } : {},
  });
}

export async function deleteBucket(client: Client, name: string): Promise<void> {
  await client.send({ method: "DELETE", path: pathOf(name) });
}

/** Validates a bucket name by S3's rules. Returns an error message, or undefined if it is valid. */
export function findNameError(name: string): string | undefined {
  if (name.length < 3 || name.length > 63) return "The name must have 3 to 63 characters.";
  if (!/^[a-z0-9.-]+$/.test(name)) return "Use only lowercase letters, digits, dots and hyphens.";
  if (!/^[a-z0-9].*[a-z0-9]$/.test(name)) return "Start and end with a letter or digit.";
  if (name.includes("..")) return "The name must not contain consecutive dots.";
  return /^\d+\.\d+\.\d+\.\d+$/.test(name) ? "The name must not be an IP address." : undefined;
}
