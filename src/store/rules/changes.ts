/**
 * Implements the S3 rules for one key, shared by all engines. Each rule is a pure function from the
 * key's state to a change. See
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/versioning-workflows.html
 */

import { S3Error } from "../../base/errors.ts";
import { checkCondition } from "./condition.ts";
import type { Change, KeyState, NewEvent, NewObject, Rule, Stamp, Version } from "../model.ts";
import { newEntries, type QueueEntry } from "./replication_queue.ts";
import { isRepeatedCompletion } from "./multipart.ts";
import { changedLock, lockOfNew, requireUnlocked } from "./object_lock.ts";
import { ownerOfNew } from "./object_owner.ts";
import type * as api from "../object_store.ts";
import { NULL_VERSION, versionIdOf } from "../version_id.ts";
import { isExcludedFromVersioning } from "./versioning_exclusions.ts";

/** A new object before it is assigned a time and a version id. */
export type Draft<Blob> = Omit<NewObject<Blob>, "kind" | "info"> & {
  readonly info: Omit<api.ObjectInfo, "modifiedMs" | "versionId">;
};

/** Returns the rule for PutObject and CopyObject. `initiatedMs` is for a multipart upload. */
export function putObject<Blob>(
  draft: Draft<Blob>,
  condition: api.WriteCondition | undefined,
  initiatedMs?: number,
): Rule<Blob, api.ObjectInfo> {
  return (state, stamp) => {
    if (condition !== undefined) checkCondition(objectOf(state.newest), condition);
    const modifiedMs = stamp.timeMs;
    const meta = metaOfNew(draft.info.meta, state.bucket, modifiedMs, initiatedMs);
    const versionId = idOfNewVersion(state.bucket, draft.info.key, stamp);
    const info = { ...draft.info, meta, modifiedMs, versionId };
    return { change: { add: { ...draft, kind: "object", info } }, answer: info };
  };
}

/** Returns the rule for CompleteMultipartUpload. A retry after success returns the same object. */
export function completeUpload<Blob>(
  draft: Draft<Blob>,
  request: api.CompleteRequest,
): Rule<Blob, api.ObjectInfo> {
  return (state, stamp) => {
    const completed = findRepeated(state.upload, request);
    if (completed !== undefined) return { change: {}, answer: completed };
    if (state.upload?.kind !== "open") throw new S3Error("NoSuchUpload");
    const put = putObject(draft, request.condition, state.upload.upload.initiatedMs);
    const { change, answer } = put(state, stamp);
    return { change: { ...change, endsUpload: true }, answer };
  };
}

/** Returns a rule that answers a repeated completion, and throws `error` for any other. */
export function repeatCompletion(
  request: api.CompleteRequest,
  error: unknown,
): Rule<never, api.ObjectInfo> {
  return ({ upload }) => {
    const completed = findRepeated(upload, request);
    if (completed === undefined) throw error;
    return { change: {}, answer: completed };
  };
}

/** Returns the resulting object if the upload was already completed with the same parts. */
export function findRepeated(
  upload: KeyState["upload"],
  request: api.CompleteRequest,
): api.ObjectInfo | undefined {
  const isRepeated = upload?.kind === "completed" &&
    isRepeatedCompletion(request, upload.object.etag);
  return isRepeated ? upload.object : undefined;
}

/**
 * Returns the rule for a copy of an object onto itself that changes only the metadata. It answers
 * "moved" if the bytes must be copied after all, because the source is not the current version or
 * the copy must become a new version.
 */
export function replaceMetadata<Blob>(
  source: api.ObjectInfo,
  meta: api.ObjectMeta,
  condition: api.WriteCondition | undefined,
): Rule<Blob, api.ObjectInfo | "moved"> {
  return (state, stamp) => {
    const newest = objectOf(state.newest);
    if (condition !== undefined) checkCondition(newest, condition);
    const isReplaced = newest !== undefined && isSameObject(newest, source) &&
      newest.versionId === idOfNewVersion(state.bucket, source.key, stamp);
    if (!isReplaced) return { change: {}, answer: "moved" };
    const info = withMeta(newest, metaOfNew(meta, state.bucket, stamp.timeMs), stamp.timeMs);
    return { change: { update: info }, answer: info };
  };
}

/**
 * Returns the rule for DeleteObject without a version id. It adds a delete marker in a versioned
 * bucket, and otherwise removes the object. A key that is excluded from versioning gets a marker
 * only if it has other versions to hide.
 */
export function deleteObject<Blob>(
  { bucket, key }: api.KeyAddress,
  condition: api.WriteCondition | undefined,
  movedTo?: string,
): Rule<Blob, api.Deletion> {
  return (state, stamp) => {
    if (condition !== undefined) checkCondition(objectOf(state.newest), condition);
    if (condition?.ifCurrent !== undefined && !isVersion(state.newest, condition.ifCurrent)) {
      throw new S3Error("PreconditionFailed");
    }
    let versionId = idOfNewVersion(state.bucket, key, stamp);
    // The next write would replace a null marker, and so share the moved file's versions again.
    if (movedTo && versionId === NULL_VERSION && hasVersions(state)) versionId = stamp.versionId;
    if (
      versionId === undefined ||
      (isExcludedFromVersioning(state.bucket, key) && !hasVersions(state))
    ) {
      return {
        change: { remove: NULL_VERSION },
        answer: { versionId: undefined, isMarker: false },
      };
    }
    const info = { bucket, key, versionId, modifiedMs: stamp.timeMs, ...(movedTo && { movedTo }) };
    return { change: { add: { kind: "marker", info } }, answer: { versionId, isMarker: true } };
  };
}

/** Returns the rule for DeleteObject with a version id, which permanently removes that version. */
export function deleteVersion<Blob>(
  versionId: string,
  condition: api.WriteCondition | undefined,
): Rule<Blob, api.Deletion> {
  return ({ bucket, newest, named }, { timeMs }) => {
    if (condition !== undefined) checkCondition(objectOf(named), condition);
    const mayBypass = condition?.mayBypassGovernance ?? false;
    requireUnlocked(objectOf(named)?.meta.lock, timeMs, mayBypass);
    const isRefused = (condition?.ifMarker && named?.kind !== "marker") ||
      (condition?.ifNoncurrent && (newest?.info.versionId ?? NULL_VERSION) === versionId) ||
      (condition?.ifCurrent !== undefined && !isVersion(newest, condition.ifCurrent));
    if (isRefused) throw new S3Error("PreconditionFailed");
    if (bucket.versioning === undefined) {
      const change: Change<Blob> = versionId === NULL_VERSION ? { remove: versionId } : {};
      return { change, answer: { versionId: undefined, isMarker: false } };
    }
    return {
      change: { remove: versionId },
      answer: { versionId, isMarker: named?.kind === "marker" },
    };
  };
}

/** Returns the rule that changes a version's metadata. Its id and time stay the same. */
export function updateObject<Blob>(
  target: api.VersionAddress,
  patch: api.ObjectPatch,
): Rule<Blob, api.ObjectInfo> {
  return ({ bucket, newest, named }, { timeMs }) => {
    const info = requireObject(target.versionId === undefined ? newest : named, target);
    const { lock: old, ...meta } = info.meta;
    const { tags = meta.tags, acl = meta.acl } = patch;
    const lock = patch.lock === undefined ? old : changedLock(old, patch.lock, bucket, timeMs);
    const headers = { ...meta.headers, ...patch.headers };
    const next = { ...meta, headers, tags, acl, ...(lock && { lock }) };
    const updated = withMeta(info, next);
    return { change: { update: updated }, answer: updated };
  };
}

/** Returns the version's object. Throws NoSuchKey, NoSuchVersion or MethodNotAllowed. */
export function requireObject<V extends Version>(
  version: V | undefined,
  target: api.VersionAddress,
): Extract<V, { kind: "object" }>["info"] {
  if (version?.kind === "object") return version.info;
  throw notFoundError(version, target);
}

/**
 * Returns the error for a missing object or a delete marker. See
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/DeleteMarker.html
 */
export function notFoundError(
  marker: Version | undefined,
  { key, versionId }: api.VersionAddress,
): S3Error {
  const details = { Key: key };
  if (marker === undefined) {
    if (versionId === undefined) return new S3Error("NoSuchKey", { details });
    return new S3Error("NoSuchVersion", { details: { ...details, VersionId: versionId } });
  }
  const { versionId: markerId = NULL_VERSION, modifiedMs } = marker.info;
  const deleteMarker = { versionId: markerId, modifiedMs };
  if (versionId === undefined) return new S3Error("NoSuchKey", { deleteMarker, details });
  return new S3Error("MethodNotAllowed", {
    deleteMarker,
    details: { ResourceType: "DeleteMarker" },
  });
}

/**
 * Decides what follows when another program writes an object's file of `size` bytes, or removes it.
 * In a versioned bucket a new version replaces the current one, whose data is gone. After a removal
 * that is a delete marker, so that no noncurrent version reappears. A removal deletes no copy.
 */
export function externalChange(
  bucket: api.BucketInfo,
  key: string,
  stamp: Stamp,
  size: number | undefined,
  details: Pick<QueueEntry, "replacedMs" | "unseenMs" | "writtenMs" | "versionId">,
): { readonly versionId: string | undefined; readonly events: readonly NewEvent[] } {
  const versionId = bucket.versioning && stamp.versionId;
  const kind = size === undefined ? "missing" : "found";
  const entry = { kind, timeMs: stamp.timeMs, size: size ?? 0, ...details } as const;
  return { versionId, events: newEntries(bucket.settings, key, entry) };
}

/**
 * Returns the rule for CreateBucket. The owner may recreate a bucket whose directory is missing,
 * and the bucket then keeps its settings.
 */
export function createBucket(
  name: string,
  init: api.BucketInit,
): (bucket: api.BucketInfo | undefined, nowMs: number) => api.BucketInfo {
  return (bucket, nowMs) => {
    if (bucket !== undefined) {
      if (bucket.isMissing !== true || bucket.owner !== init.owner) {
        throw new S3Error("BucketAlreadyExists");
      }
      return { ...bucket, isMissing: false };
    }
    const { owner, acl, region, tags, versioning, settings } = init;
    const unset = { policy: undefined, cors: undefined };
    return { name, createdMs: nowMs, owner, acl, region, tags, versioning, settings, ...unset };
  };
}

export function updateBucket(
  patch: api.BucketPatch,
): (bucket: api.BucketInfo | undefined) => api.BucketInfo {
  return (bucket) => {
    if (bucket === undefined) throw new S3Error("NoSuchBucket");
    const { acl = bucket.acl, policy, cors, tags, versioning = bucket.versioning } = patch;
    const settings = patchedSettings(bucket.settings, patch.settings);
    // Object Lock requires versioning, or a write could overwrite a locked version.
    if (settings?.lock !== undefined && versioning !== "Enabled") {
      throw new S3Error("InvalidBucketState", {
        ...(bucket.settings?.lock === undefined && {
          message:
            "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration",
        }),
      });
    }
    const isConflict = settings?.lock !== undefined && settings.versioningExclusions !== undefined;
    if (isConflict && (patch.settings?.lock ?? patch.settings?.versioningExclusions)) {
      throw new S3Error("InvalidBucketState", {
        message: "A bucket with Object Lock cannot exclude keys from versioning.",
      });
    }
    return {
      ...bucket,
      acl,
      versioning,
      settings,
      policy: patched(bucket.policy, policy),
      cors: patched(bucket.cors, cors),
      tags: patched(bucket.tags, tags),
    };
  };
}

function patchedSettings(
  old: api.BucketInfo["settings"],
  patch: api.BucketPatch["settings"],
): api.BucketInfo["settings"] {
  if (patch === undefined) return old;
  const entries = Object.entries({ ...old, ...patch }).filter(([, value]) => value !== null);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

function patched<T>(old: T | undefined, value: T | null | undefined): T | undefined {
  return value === undefined ? old : value ?? undefined;
}

/** Applies the bucket's default retention and ownership setting to a new object's metadata. */
function metaOfNew(
  requested: api.ObjectMeta,
  bucket: api.BucketInfo,
  nowMs: number,
  requestedMs?: number,
): api.ObjectMeta {
  const lock = lockOfNew(requested.lock, bucket, nowMs, requestedMs);
  if ((lock ?? requested.owner ?? requested.isHoldOff) === undefined) return requested;
  const { owner: _, isHoldOff, ...meta } = requested;
  const owner = ownerOfNew(requested, bucket);
  return {
    ...meta,
    ...(owner !== undefined && { owner }),
    ...(lock && { lock }),
    ...(isHoldOff && bucket.settings?.lock !== undefined && { isHoldOff }),
  };
}

/** Returns the id for a new version, or undefined in an unversioned bucket. */
function idOfNewVersion(bucket: api.BucketInfo, key: string, stamp: Stamp): string | undefined {
  if (bucket.versioning === undefined) return undefined;
  const isNull = bucket.versioning === "Suspended" || isExcludedFromVersioning(bucket, key);
  return isNull ? NULL_VERSION : stamp.versionId;
}

/** Returns whether the key has any version other than a current null version. */
function hasVersions(state: KeyState): boolean {
  const { newest } = state;
  return (newest !== undefined && versionIdOf(newest.info) !== NULL_VERSION) || state.hasHistory;
}

/** Compares the time too, because every write while versioning is off has the same id. */
function isVersion(
  version: Version | undefined,
  expected: Pick<api.ObjectInfo, "versionId" | "modifiedMs">,
): boolean {
  return version?.info.modifiedMs === expected.modifiedMs &&
    versionIdOf(version.info) === versionIdOf(expected);
}

/** Returns the version's object, or undefined for a delete marker. */
function objectOf(version: Version | undefined): api.ObjectInfo | undefined {
  return version?.kind === "object" ? version.info : undefined;
}

export function isSameObject(a: api.ObjectInfo, b: api.ObjectInfo): boolean {
  return a.versionId === b.versionId && a.etag === b.etag && a.modifiedMs === b.modifiedMs &&
    a.size === b.size;
}

/** Copies the fields one by one, because spreading `info` would omit its getters. */
export function withMeta(
  info: api.ObjectInfo,
  meta: api.ObjectMeta,
  modifiedMs: number = info.modifiedMs,
): api.ObjectInfo {
  const { bucket, key, size, etag, partCount, versionId, arrivedMs } = info;
  const arrival = arrivedMs !== undefined && { arrivedMs };
  return { bucket, key, size, etag, modifiedMs, meta, partCount, versionId, ...arrival };
}
