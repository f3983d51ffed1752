/** Tells the retention that a target has given a copy from the retention of the original. */

import type { BucketInfo } from "../../store/object_store.ts";
import { findDefaultRetention, retentionMsOf } from "../../store/rules/object_lock.ts";
import type { RemoteObject } from "./remote_object.ts";

/** Servers count a year as 365 days or by the calendar, and date an upload by its start or end. */
const TOLERANCE = 1 / 365;

/** Returns whether the retention of a replica is the default of the target's `bucket`. */
export function hasTargetsRetention(
  { marker, modifiedMs, meta: { lock } }: RemoteObject,
  bucket: Pick<BucketInfo, "settings">,
): boolean {
  const rule = findDefaultRetention(bucket);
  if (!rule || marker === undefined || lock?.retention?.mode !== rule.mode) return false;
  const lengthMs = retentionMsOf(rule);
  const startMs = lock.retention.untilMs - lengthMs;
  // An equal default of the source starts with the original write, which precedes the copy.
  return startMs > marker.modifiedMs && Math.abs(startMs - modifiedMs) <= lengthMs * TOLERANCE;
}
