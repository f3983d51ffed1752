/** Lists, creates and deletes buckets, and reads their totals. */

import { client, pathOf } from "./client.ts";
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

export async function listBuckets(signal?: AbortSignal): Promise<Bucket[]> {
  const root = await client.read({ signal });
  return childrenOf(childOf(root, "Buckets"), "Bucket").map((bucket) => ({
    name: textOf(bucket, "Name"),
    created: new Date(textOf(bucket, "CreationDate")),
  }));
}

/**
 * Returns the server's most recent totals. Throws ServerError unless the user is an administrator.
 */
export async function readTotals(signal?: AbortSignal): Promise<ReadonlyMap<string, BucketTotal>> {
  const reply = await client.send({ path: "/_zs3/metrics", signal });
  const totals = new Map<string, BucketTotal>();
  const text = await reply.text();
  // These metrics have no other label than the bucket, whose name needs no escapes.
  const read = (name: string) => {
    const lines = text.matchAll(new RegExp(`^zs3_${name}(?:{bucket="(.*)"})? (\\S+)$`, "gm"));
    return new Map(Array.from(lines, ([, bucket = "", value]) => [bucket, Number(value)]));
  };
  const bytes = read("bucket_bytes");
  const noncurrent = read("bucket_older_bytes");
  const ageSeconds = read("counted_age_seconds").get("") ?? 0;
  const isLowerBound = ["indexing_folders", "cluster_records_behind"].some((it) =>
    read(it).get("")
  );
  for (const [bucket, value] of read("bucket_objects")) {
    totals.set(bucket, {
      objects: value,
      bytes: bytes.get(bucket) ?? 0,
      noncurrentBytes: noncurrent.get(bucket),
      isLowerBound,
      ageSeconds,
    });
  }
  return totals;
}

/**
 * Counts the first list page of a bucket. This is the fallback when `readTotals` is unavailable.
 */
export async function countObjects(bucket: string, signal?: AbortSignal): Promise<BucketTotal> {
  const { entries, next } = await listObjects({ bucket, delimiter: "", signal });
  const bytes = entries.reduce((sum, entry) => sum + entry.sizeBytes, 0);
  return { objects: entries.length, bytes, isLowerBound: next !== undefined, ageSeconds: 0 };
}

/** Throws if the name is taken, which S3 otherwise reports as a success to the bucket's owner. */
export async function createBucket(name: string, hasLock: boolean): Promise<void> {
  const lock = hasLock && { "x-amz-bucket-object-lock-enabled": "true" };
  const headers = { "x-zs3-must-be-new": "true", ...lock };
  await client.send({ method: "PUT", path: pathOf(name), headers });
}

export async function deleteBucket(name: string): Promise<void> {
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

export function requireValidName(name: string): void {
  const fault = findNameError(name);
  if (fault !== undefined) throw new Error(fault);
}
