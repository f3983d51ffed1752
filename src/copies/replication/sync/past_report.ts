/** Describes the past of a copy for the operator. */

import type { PastProgress } from "../targets/progress.ts";
import { reachOf } from "../past/bucket_past.ts";

/** Scripts depend on this type, so fields are added but never changed. */
export interface PastReport {
  /** The earliest time that can be restored, in ISO 8601, or null before the first copy. */
  readonly reachesBackTo: string | null;
  /** The number and the total size of the replaced and deleted objects that are saved. */
  readonly objects: number;
  readonly bytes: number;
  /** The part of `bytes` that has stayed in place after a removal. */
  readonly removedBytes: number;
  /** The size of all objects and records of the buckets, counted daily and after growth. */
  readonly storedBytes: number;
  /** The deleted buckets. Their bytes count only toward `storedBytes`. */
  readonly deletedBuckets?: readonly DeletedPast[];
  /** The part of `storedBytes` in excluded buckets and other folders, which never expires. */
  readonly otherBytes?: number | undefined;
}

export interface DeletedPast {
  readonly name: string;
  readonly bytes: number;
}

export function reportPast(past: PastProgress): PastReport {
  const { sinceMs, objects, bytes, removedBytes = 0, storedBytes = 0 } = past;
  const reachesBackTo = sinceMs === undefined
    ? null
    : new Date(reachOf({ ...past, sinceMs }, Date.now())).toISOString();
  return { reachesBackTo, objects, bytes, removedBytes, storedBytes };
}

/** Combines buckets. The earliest reach counts, because a new bucket has no earlier past. */
export function sumPasts(
  pasts: readonly PastReport[],
  deleted: readonly DeletedPast[],
): PastReport {
  const sum = (field: "objects" | "bytes" | "removedBytes" | "storedBytes"): number =>
    pasts.reduce((total, past) => total + past[field], 0);
  return {
    reachesBackTo: pasts.flatMap(({ reachesBackTo }) => reachesBackTo ?? []).sort()[0] ?? null,
    objects: sum("objects"),
    bytes: sum("bytes"),
    removedBytes: sum("removedBytes"),
    storedBytes: deleted.reduce((total, { bytes }) => total + bytes, sum("storedBytes")),
    deletedBuckets: deleted.flatMap(({ name, bytes }) => name === "" ? [] : { name, bytes }),
    otherBytes: deleted.find(({ name }) => name === "")?.bytes,
  };
}
