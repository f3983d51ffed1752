/** Describes the past of a copy for the operator. */

import type { PastProgress } from "../progress.ts";
import { reachOf } from "./bucket_past.ts";

/** Scripts depend on this type, so fields are added but never changed. */
export interface PastReport {
  /** The earliest time that can be restored, in ISO 8601, or null before the first copy. */
  readonly reachesBackTo: string | null;
  /** The number and the total size of the replaced and deleted objects that are saved. */
  readonly objects: number;
  readonly bytes: number;
}

export function reportPast({ sinceMs, keepMs, objects, bytes }: PastProgress): PastReport {
  if (sinceMs === undefined) return { reachesBackTo: null, objects, bytes };
  const reachesBackTo = new Date(reachOf({ sinceMs, keepMs }, Date.now())).toISOString();
  return { reachesBackTo, objects, bytes };
}

/** Combines buckets. The earliest reach counts, because a new bucket has no earlier past. */
export function sumPasts(pasts: readonly PastReport[]): PastReport {
  return {
    reachesBackTo: pasts.flatMap(({ reachesBackTo }) => reachesBackTo ?? []).sort()[0] ?? null,
    objects: pasts.reduce((sum, { objects }) => sum + objects, 0),
    bytes: pasts.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}
