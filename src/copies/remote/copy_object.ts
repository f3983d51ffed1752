/**
 * Makes one key on a target match its current state in the store. Both operations are idempotent.
 *
 * An older write never overwrites a newer one, because the target is read before the source, and
 * the upload is conditional on what was read. Some servers ignore conditions, so the caller must
 * also serialize the operations on each key.
 */

import { S3Error } from "../../base/errors.ts";
import { KiB } from "../../base/limits.ts";
import { hashStateOf, UNPROVEN } from "../../store/etag_hash.ts";
import { findObject, requireBucket } from "../../store/find_object.ts";
import type {
  KeyAddress,
  ObjectInfo,
  ObjectMeta,
  PinnedObject,
  VersionAddress,
} from "../../store/object_store.ts";
import { findChange, findNewRetention, type Updatable } from "./find_change.ts";
import { findMarker, isReplica, type Marker, originalOf, originOf } from "./marker.ts";
import { findMovedCopy, findShorterCopy } from "./moved_copy.ts";
import { needsOf } from "./object_names.ts";
import { streamUnitsOf } from "./overlapped.ts";
import { BYPASS_HEADER, LOCK_PERMISSION } from "./permissions.ts";
import { findTransportError, RemoteError, unlessStatus } from "./remote_error.ts";
import type { RemoteBucket } from "./remote_bucket.ts";
import { activeLock, type RemoteObject } from "./remote_object.ts";
import { textElement, xmlDocument } from "./response_xml.ts";
import {
  isBuffered,
  readSource,
  type SourceBytes,
  sourceChanged,
  sourceDamaged,
  type SourceStore,
} from "./source_bytes.ts";
import { isProbeKey } from "./round_trip.ts";
import { acceptsParts, uploadObject } from "./upload_object.ts";
import type { PartialUploads } from "./partial_uploads.ts";

/** Up to this size, a wasted PUT costs no more than a HEAD. */
export const REMOTE_OPTIMISTIC_BYTES_MAX = 64 * KiB;
const REMOTE_CONFLICT_ATTEMPTS_MAX = 4; // attempts to copy a key that changes concurrently

export interface CopyResult {
  /**
   * - "updated": only the tags or the lock were sent.
   * - "newer": the target has a newer object from another writer, which was left in place.
   * - "replica": the object came from this target, or is another server's probe.
   * - "gone": the source has no current object.
   * - "kept": the source has no current object, but a deletion spared another writer's.
   */
  readonly outcome: "copied" | "updated" | "unchanged" | "newer" | "replica" | "gone" | "kept";
  /** The number of object bytes that were sent. */
  readonly bytes: number;
}

/** Runs before `next` replaces an existing copy. A failure leaves that copy in place. */
export type BeforeReplace = (next: ObjectInfo) => Promise<void>;

interface CopyObjectOptions {
  /** Whether to replace a copy although its metadata matches. */
  readonly isResend?: boolean | undefined;
  /** Whether a request has changed the object's metadata. */
  readonly isUpdate?: boolean | undefined;
  readonly beforeReplace?: BeforeReplace | undefined;
  readonly uploads?: PartialUploads | undefined;
  /** The state to copy if the key's file keeps growing. */
  readonly pinned?: PinnedObject | undefined;
}

/** Copies the current version of a key. Throws RemoteError and the errors of the store. */
export async function copyObject(
  store: SourceStore,
  { bucket, key }: KeyAddress,
  remote: RemoteBucket,
  options: CopyObjectOptions = {},
): Promise<CopyResult> {
  const address = { bucket, key, isBackground: true, pinned: options.pinned };
  for (let attempt = 1;; attempt++) {
    try {
      return await attemptCopy(store, address, remote, attempt > 1, options);
    } catch (error) {
      if (error instanceof S3Error && error.code === "NoSuchKey") return result("gone");
      if (!isConflict(error)) throw error;
      if (attempt < REMOTE_CONFLICT_ATTEMPTS_MAX) continue;
      const message = "the object keeps changing during the copy";
      throw new RemoteError("Conflict", message, { isRetryable: true, cause: error });
    }
  }
}

/**
 * Deletes the copy of a key that has no current version in the store. An object that replication
 * did not write is "kept", and so is one whose origin `isOthers`. Throws RemoteError and the errors
 * of the store.
 */
export async function deleteCopy(
  store: SourceStore,
  { bucket, key }: KeyAddress,
  remote: RemoteBucket,
  isOthers: (origin: string) => Promise<boolean> = () => Promise.resolve(false),
): Promise<"deleted" | "absent" | "kept"> {
  const { origin } = await remote.features();
  // Probes the key's capabilities first, so that `head` skips a name that the target would refuse.
  for (const need of needsOf(key)) await remote.can(need);
  const copy = await remote.head(key);
  if (copy === undefined) {
    // A response to HEAD does not tell a missing key from a missing bucket.
    await remote.ping();
    return "absent";
  }
  if (copy.marker === undefined || await isOthers(copy.marker.origin)) return "kept";
  if (await findObject(store, { bucket, key, isBackground: true })) return "kept";
  const headers = origin === undefined ? {} : { "if-match": `"${copy.etag}"` };
  const response = await unlessStatus([404, 412], remote.call(key, { method: "DELETE", headers }));
  if (response === undefined) return "kept";
  // The escaped object may have superseded an earlier copy under the plain key.
  if (remote.forget(key)) await deleteCopy(store, { bucket, key }, remote, isOthers);
  return "deleted";
}

/** Returns the permanent error that forbids copying the object to this target, if there is one. */
export async function findObstacle(
  { meta: { encryption, lock } }: ObjectInfo,
  remote: RemoteBucket,
): Promise<RemoteError | undefined> {
  const { retention, isHeld } = activeLock(lock);
  if ((retention !== undefined || isHeld) && (await remote.features()).isLockDenied) {
    const message = `the object is locked, and the target's credentials lack ${LOCK_PERMISSION}`;
    return new RemoteError("LockDenied", message);
  }
  if (encryption === undefined) return undefined;
  if (encryption.kind === "customer") {
    const message = "the object is encrypted with SSE-C, and the server does not have its key";
    return new RemoteError("CustomerKey", message);
  }
  const insecure = findTransportError(remote.client.origin);
  if (insecure !== undefined) return insecure;
  if (await remote.hasEncryption()) return undefined;
  const message = "the object is encrypted, and the target does not support SSE-S3";
  return new RemoteError("EncryptionUnsupported", message);
}

/** Returns whether the object is a replica whose original write was made on this target. */
export async function cameFrom(remote: RemoteBucket, info: ObjectInfo): Promise<boolean> {
  const marker = findMarker(info);
  return marker !== undefined && marker.origin === (await remote.features()).origin;
}

async function attemptCopy(
  store: SourceStore,
  address: VersionAddress,
  remote: RemoteBucket,
  isRetry: boolean,
  { isResend = false, isUpdate = false, beforeReplace, uploads }: CopyObjectOptions,
): Promise<CopyResult> {
  await remote.features();
  const origin = originOf(await requireBucket(store, address.bucket));
  const first = await store.head(address);
  if (isProbeKey(address.key) || await cameFrom(remote, first)) return result("replica");
  const obstacle = await findObstacle(first, remote);
  if (obstacle !== undefined) throw obstacle;
  await remote.place(address.key);
  using _stream = isBuffered(first)
    ? undefined
    : await remote.streams.acquire(streamUnitsOf(first.size), remote.signal);
  // Most small objects are new, so a conditional PUT without a HEAD halves the requests.
  const isEnforced = await remote.can("hasConditions");
  // Not every server that enforces the condition of a PUT enforces that of CopyObject.
  const mayBeMoved = Boolean(store.index?.moves?.listOldKeys(first).length);
  const skipsHead = first.size <= REMOTE_OPTIMISTIC_BYTES_MAX && isEnforced && !isRetry &&
    !mayBeMoved;
  const copy = skipsHead ? undefined : await remote.head(address.key);
  using object = await store.open(address).catch((error) => {
    // A concurrent write has replaced the object with one that needs an SSE-C key.
    throw error instanceof S3Error && error.code === "InvalidRequest" ? sourceChanged() : error;
  });
  const { info } = object;
  const mtimeMs = store.index?.tree?.findMtime(info) ?? info.modifiedMs;
  const isAsChecked = info.meta.encryption?.kind === first.meta.encryption?.kind &&
    findMarker(info)?.origin === findMarker(first)?.origin;
  if (!isAsChecked) throw sourceChanged();
  let inherited: ObjectMeta | undefined;
  if (copy !== undefined) {
    const isDamaged = copy.isDamaged || isResend;
    const change = await findChange(store, info, origin, { ...copy, isDamaged }, remote, isUpdate);
    if (change === undefined) return result("unchanged");
    if (change.kind === "newer") return result("newer");
    if (change.kind === "update") {
      for (const part of change.parts) await update(remote, info, copy, part);
      return result("updated");
    }
    inherited = change.inherited;
  }
  const bytes = await readSource(
    store,
    object,
    remote.signal,
    (sizes) => acceptsParts(remote, sizes),
    address.pinned,
  );
  const marker = markerOf(info, origin, bytes);
  // A file that had no hash yet may have been damaged since its first copy recorded one.
  const earlier = copy?.marker?.etag === marker.etag ? copy.marker.hash : undefined;
  if (earlier !== undefined && earlier !== (marker.hash ?? earlier)) throw sourceDamaged();
  if (copy !== undefined) await beforeReplace?.(info);
  const mayCopy = mayBeMoved && !isResend && !isRetry;
  const moved = mayCopy ? await findMovedCopy(store, remote, info, bytes) : undefined;
  const shorter = isResend || isRetry || moved
    ? undefined
    : findShorterCopy(remote, info, bytes, copy);
  // The earlier origin lets later comparisons recognize that the metadata is inherited.
  const written = inherited && copy?.marker
    ? { info: { ...info, meta: inherited }, marker: { ...marker, origin: copy.marker.origin } }
    : { info, marker };
  const sent = await uploadObject(remote, {
    ...written,
    mtimeMs: mtimeMs < info.modifiedMs ? mtimeMs : undefined,
    bytes,
    replaces: copy?.etag,
    moved,
    shorter,
    uploads,
  });
  return { outcome: "copied", bytes: sent };
}

/** Adds the hash and the parts, unless the object is a replica or its bytes were never verified. */
function markerOf(info: ObjectInfo, origin: string, { hash, partSizes }: SourceBytes): Marker {
  const marker = originalOf(info, origin);
  return isReplica(info) || hashStateOf(info) === UNPROVEN
    ? marker
    : { ...marker, hash, partSizes };
}

async function update(
  remote: RemoteBucket,
  info: ObjectInfo,
  copy: RemoteObject,
  part: Updatable,
): Promise<void> {
  const { tags, lock } = info.meta;
  const retention = findNewRetention(lock, copy);
  const put = (resource: string, body: string, headers = {}) =>
    remote.call(info.key, { method: "PUT", query: { [resource]: "" }, headers, body });
  if (part === "tags") {
    const list = Object.entries(tags)
      .map(([key, value]) => `<Tag>${textElement("Key", key)}${textElement("Value", value)}</Tag>`);
    if (list.length === 0) {
      await remote.call(info.key, { method: "DELETE", query: { tagging: "" } });
    } else await put("tagging", xmlDocument("Tagging", `<TagSet>${list.join("")}</TagSet>`));
  } else if (part === "legal hold") {
    await put(
      "legal-hold",
      xmlDocument("LegalHold", textElement("Status", lock?.isHeld ? "ON" : "OFF")),
    );
  } else if (retention !== undefined) {
    const until = textElement("RetainUntilDate", new Date(retention.untilMs).toISOString());
    const body = xmlDocument("Retention", textElement("Mode", retention.mode) + until);
    // MinIO requires the bypass for any change of the mode, even to the stricter one.
    const { mode = retention.mode } = activeLock(copy.meta.lock).retention ?? {};
    await put("retention", body, mode === retention.mode ? {} : { [BYPASS_HEADER]: "true" });
  }
}

/** Returns whether either side changed between the reads and the write of one attempt. */
function isConflict(error: unknown): error is RemoteError {
  return error instanceof RemoteError &&
    (error.status === 412 ||
      ["ConditionalRequestConflict", "NoSuchKey", "SourceChanged", "UploadLost"].includes(
        error.code,
      ));
}

function result(outcome: CopyResult["outcome"]): CopyResult {
  return { outcome, bytes: 0 };
}
