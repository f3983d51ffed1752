/**
 * Defines the history of a key, which records on a server-wide target whatever the key's ordinary
 * copy cannot express: versions, delete markers, ACLs, locks, parts, or that the key was deleted.
 * A key that has only one plain object needs no history, so most writes cost one request.
 */

import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import {
  findContentHash,
  hashStateOf,
  NOT_HASHED,
  storedBytesOf,
  withHashState,
} from "../../../store/etag_hash.ts";
import type { Version } from "../../../store/model.ts";
import type { DeleteMarker, ObjectInfo, ObjectPart } from "../../../store/object_store.ts";
import { NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import { isReplica, originalOf } from "../../remote/marker.ts";
import type { RemoteObject } from "../../remote/remote_object.ts";
import { RESERVED } from "./reserved_objects.ts";

/** The time for which a deleted version of an existing key remains, unless deletions are copied. */
const REMOVED_KEPT_MS = 30 * 86_400_000;
/** The number of such versions per key. Each write of the key rewrites their entries. */
const REMOVED_KEPT_MAX = 1000;

export interface KeyHistory {
  readonly key: string;
  /**
   * The `identityOf` the ordinary copy when the history was written. An ordinary copy with another
   * identity is a later write.
   */
  readonly copy: string | undefined;
  /** The time at which the key was found to have no version left. */
  readonly deletedMs?: number | undefined;
  /** The existing versions, newest first, followed by the removed ones. */
  readonly versions: readonly RecordedVersion[];
  /** Whether the stored history names no bucket, as in release 0.4.0. See `HistoryProof`. */
  readonly lacksOrigin?: true;
  /** The time at which the history was stored. Only an encrypted copy records it. */
  readonly writtenMs?: number | undefined;
}

export type RecordedVersion = (RecordedObject | RecordedMarker) & {
  readonly removedMs?: number;
  /** Whether no queued deletion has named this removed version, so that it may have been lost. */
  readonly isUnexplained?: true | undefined;
};

export interface RecordedObject {
  readonly kind: "object";
  readonly info: ObjectInfo;
  readonly parts?: readonly ObjectPart[] | undefined;
  /** The hash of the saved content. Without it, the ordinary copy has the content. */
  readonly savedHash?: string | undefined;
  /** The digest of each saved chunk. Only an encrypted copy has them, except from release 0.9.0. */
  readonly chunkDigests?: readonly string[] | undefined;
}

interface RecordedMarker {
  readonly kind: "marker";
  readonly info: DeleteMarker;
}

/** Returns the folder of one bucket. A later bucket with the same name has another origin. */
export function bucketFolderOf(bucket: string, origin: string): string {
  return `${RESERVED}buckets/${bucket}/${origin}/`;
}

/** The folder of the histories inside a bucket's folder. */
export const HISTORIES = "keys/";
/** The empty object in a bucket's folder that shows that its first copy was finished. */
export const COMPLETE = "complete";

export function historyNameOf(key: string): string {
  return HISTORIES + hash("sha256", key).slice(0, 32);
}

/** The results of `recordedIdOf`, which one update of a history needs about ten times. */
const recordedIds = new WeakMap<object, string>();

/** Identifies a version and its stored bytes. */
export function recordedIdOf({ kind, info }: RecordedVersion): string {
  return recordedIds.getOrInsertComputed(info, () => {
    const content = kind === "object" ? storedBytesOf(info).etag : kind;
    const fields = [info.key, versionIdOf(info), info.modifiedMs, content];
    return hash("sha256", JSON.stringify(fields)).slice(0, 32);
  });
}

export function identityOf(copy: RemoteObject): string {
  const { modifiedMs, etag } = copy.marker ?? { modifiedMs: "", etag: copy.etag };
  return `${modifiedMs} ${etag}`;
}

/** Returns whether an ordinary copy has the content of a version. */
export function isInCopy(info: ObjectInfo, copy: RemoteObject | undefined): boolean {
  return copy?.size === info.size && (copy.marker ?? copy).etag === originalOf(info, "").etag;
}

/** Returns whether the ordinary copy alone restores a key that has these versions. */
export function isPlain([version, other]: readonly RecordedVersion[]): boolean {
  if (version?.kind !== "object" || other !== undefined) return false;
  const { info } = version;
  const { acl, owner, lock, encryption, tags, headers } = info.meta;
  return versionIdOf(info) === NULL_VERSION && info.partCount === undefined && acl === "private" &&
    (owner ?? lock ?? encryption ?? headers["x-amz-storage-class"]) === undefined &&
    Object.keys(tags).length === 0 && !isReplica(info);
}

/** Converts a version to the form in which it is read back from a history. */
export function toRecorded(version: Version): RecordedVersion {
  const { kind } = version;
  const info = kind === "marker"
    ? version.info
    : { ...version.info, meta: withHashState(version.info, hashStateOf(version.info)) };
  // A restore renews the time of arrival, which must not make the history look outdated.
  const recorded = { ...info, versionId: versionIdOf(info), arrivedMs: undefined };
  return JSON.parse(JSON.stringify({ kind, info: recorded }));
}

export function existingVersions(history: KeyHistory | undefined): RecordedVersion[] {
  return history?.versions.filter(({ removedMs }) => removedMs === undefined) ?? [];
}

export function hasVersions(history: KeyHistory, versions: readonly RecordedVersion[]): boolean {
  const recorded = existingVersions(history);
  return recorded.length === versions.length &&
    recorded.every((version, index) => describes(version, versions[index]));
}

/**
 * Returns whether a recorded version describes a local one. The ciphertext matters only if it is
 * saved, because a restore encrypts the content of an ordinary copy again.
 */
export function describes(recorded: RecordedVersion, local: RecordedVersion | undefined): boolean {
  if (recorded.kind !== local?.kind) return false;
  const factsOf = ({ kind, info }: RecordedVersion): unknown => {
    if (kind === "marker" || info.meta.encryption === undefined || isSaved(recorded)) return info;
    const { kind: encryption, context } = info.meta.encryption;
    return { ...info, context, meta: { ...info.meta, encryption, contentHash: undefined } };
  };
  return isDeepStrictEqual(factsOf(withKnownHash(recorded, local)), factsOf(local));
}

/**
 * Gives a recorded version the hash state of the local one if only one of them has been hashed.
 * Hashing a file that was added by hand is no change, and so does not update its history. Saved
 * content must have the local hash, and an ordinary copy is compared separately.
 */
function withKnownHash(recorded: RecordedVersion, local: RecordedVersion): RecordedVersion {
  if (recorded.kind === "marker" || local.kind === "marker") return recorded;
  const localHash = findContentHash(local.info);
  const isHashedSince = hashStateOf(recorded.info) === NOT_HASHED && localHash !== undefined &&
    localHash === (recorded.savedHash ?? localHash);
  // A rebuilt catalog has to hash its files again.
  const isHashAwaited = hashStateOf(local.info) === NOT_HASHED &&
    findContentHash(recorded.info) !== undefined;
  if (!isHashedSince && !isHashAwaited) return recorded;
  const meta = withHashState(recorded.info, hashStateOf(local.info));
  return { ...recorded, info: { ...recorded.info, meta } };
}

/**
 * Returns the removed versions that remain restorable. An overwritten null version is not among
 * them, and nothing expires once the whole key is gone.
 */
export function keepRemoved(
  old: readonly RecordedVersion[],
  existing: readonly RecordedVersion[],
  copy: RemoteObject | undefined,
  nowMs: number,
  keepMs = REMOVED_KEPT_MS,
): RecordedVersion[] {
  const taken = new Set(existing.map(({ info }) => versionIdOf(info)));
  const kept = old.filter((version) =>
    !taken.has(versionIdOf(version.info)) &&
    (version.kind === "marker" || version.savedHash !== undefined || isInCopy(version.info, copy))
  ).map((version) => ({ ...version, removedMs: version.removedMs ?? nowMs }));
  if (existing.length === 0) return kept;
  const recent = kept.filter(({ removedMs }) => nowMs - removedMs < keepMs);
  // A burst of deletions may be a mistake, so only a key that receives new versions is capped.
  const oldIds = new Set(old.map(recordedIdOf));
  const isWritten = existing.some((version) => !oldIds.has(recordedIdOf(version)));
  return isWritten ? recent.slice(0, REMOVED_KEPT_MAX) : recent;
}

export function isSaved(version: RecordedVersion): version is RecordedObject {
  return version.kind === "object" && version.savedHash !== undefined;
}
