/**
 * Implements Object Lock retention and legal holds. See
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock.html
 */

import { accessDenied, invalidArgument, invalidRequest, S3Error } from "../../base/errors.ts";
import { DAY_MS } from "../../base/quantities.ts";
import type { BucketInfo, LockPatch, ObjectLock, Retention } from "../object_store.ts";

const YEAR_MS = 365 * DAY_MS;

/** The retention for new versions that request none, as stored in the bucket's settings. */
export type DefaultRetention =
  | { readonly mode: Retention["mode"]; readonly days: number }
  | { readonly mode: Retention["mode"]; readonly years: number };

/**
 * Returns the default retention, null if there is none, or undefined if Object Lock is disabled.
 */
export function findDefaultRetention(
  { settings }: Pick<BucketInfo, "settings">,
): DefaultRetention | null | undefined {
  return settings?.lock === undefined
    ? undefined
    : JSON.parse(settings.lock) as DefaultRetention | null;
}

export function retentionMsOf(defaults: DefaultRetention): number {
  return "days" in defaults ? defaults.days * DAY_MS : defaults.years * YEAR_MS;
}

/**
 * Returns the lock of a new version. A requested date must be later than `requestedMs`. Throws
 * InvalidRequest or InvalidArgument.
 */
export function lockOfNew(
  requested: ObjectLock | undefined,
  bucket: BucketInfo,
  nowMs: number,
  requestedMs = nowMs,
): ObjectLock | undefined {
  const defaults = findDefaultRetention(bucket);
  if (defaults === undefined) {
    if (requested !== undefined) throw objectLockDisabled();
    return undefined;
  }
  if (requested?.retention !== undefined) requireFuture(requested.retention, requestedMs);
  if (requested?.retention !== undefined || defaults === null) return requested;
  const lengthMs = retentionMsOf(defaults);
  return { ...requested, retention: { mode: defaults.mode, untilMs: nowMs + lengthMs } };
}

/**
 * Applies PutObjectRetention or PutObjectLegalHold. Throws AccessDenied if the change would weaken
 * the retention, and the errors of `lockOfNew`.
 */
export function changedLock(
  lock: ObjectLock | undefined,
  patch: LockPatch,
  bucket: BucketInfo,
  nowMs: number,
): ObjectLock | undefined {
  if (findDefaultRetention(bucket) === undefined) throw objectLockDisabled();
  const { retention = lock?.retention, isHeld = lock?.isHeld } = patch;
  if (patch.retention !== undefined) checkRetention(lock?.retention, patch, nowMs);
  const held = isHeld === undefined ? undefined : { isHeld };
  return retention === undefined || retention === null ? held : { retention, ...held };
}

/** Throws AccessDenied if the version is locked. `mayBypass` overrides GOVERNANCE retention. */
export function requireUnlocked(
  lock: ObjectLock | undefined,
  nowMs: number,
  mayBypass: boolean,
): void {
  if (lock !== undefined && isLocked(lock, nowMs, mayBypass)) throw locked();
}

export function isLocked({ retention, isHeld }: ObjectLock, nowMs: number, mayBypass = false) {
  return isHeld === true || (retention !== undefined && isInForce(retention, nowMs, mayBypass));
}

function isInForce({ mode, untilMs }: Retention, nowMs: number, mayBypass: boolean): boolean {
  return untilMs > nowMs && !(mode === "GOVERNANCE" && mayBypass);
}

function checkRetention(
  old: Retention | undefined,
  { retention: next, mayBypassGovernance = false }: LockPatch,
  nowMs: number,
): void {
  if (next !== null && next !== undefined) requireFuture(next, nowMs);
  if (old === undefined || !isInForce(old, nowMs, mayBypassGovernance)) return;
  // Changing GOVERNANCE to COMPLIANCE cannot be undone, so it needs the bypass permission too.
  const isExtension = next?.mode === old.mode && next.untilMs >= old.untilMs;
  if (!isExtension) throw locked();
}

function requireFuture({ untilMs }: Retention, nowMs: number): void {
  if (untilMs > nowMs) return;
  throw invalidArgument("The retain until date must be in the future!");
}

export function objectLockDisabled(): S3Error {
  return invalidRequest("Bucket is missing Object Lock Configuration");
}

function locked(): S3Error {
  return accessDenied("Access Denied because object protected by object lock.");
}
