/** Compares a local object with the object at its key on a target. */

import { isDeepStrictEqual } from "node:util";
import { EtagHash } from "../../store/etag_hash.ts";
import type { ObjectInfo, ObjectLock, ObjectMeta, Retention } from "../../store/object_store.ts";
import { inheritMetadata, mayHaveLostMetadata } from "./lost_metadata.ts";
import { originalOf } from "./marker.ts";
import type { RemoteBucket } from "./remote_bucket.ts";
import {
  activeLock,
  escapeNonAscii,
  metadataHeaders,
  type RemoteObject,
  USER_PREFIX,
  VERBATIM_HEADERS,
} from "./remote_object.ts";
import { chunksOf, findPlainHash, type SourceStore } from "./source_bytes.ts";

/** The change that makes the target match. "newer" means that the target must stay as it is. */
export type Change =
  | { readonly kind: "newer"; readonly reason: string }
  | {
    readonly kind: "upload";
    readonly reason: string;
    /** The metadata to send, if the object has lost its own and only the copy has it. */
    readonly inherited?: ObjectMeta;
  }
  | { readonly kind: "update"; readonly reason: string; readonly parts: readonly Updatable[] };

/** The metadata that S3 can change without an upload. */
export type Updatable = "tags" | "retention" | "legal hold";

/**
 * Returns undefined if the target matches. `origin` identifies the local bucket. `info` must have
 * been read after `copy`: it then supersedes any copy from this bucket, whatever the clocks say.
 * `isUpdate` states that a request has changed the object's metadata.
 */
export async function findChange(
  store: SourceStore,
  info: ObjectInfo,
  origin: string,
  copy: RemoteObject,
  remote: RemoteBucket,
  isUpdate = false,
): Promise<Change | undefined> {
  const hasContent = [info.etag, findPlainHash(info)].includes(copy.etag) ||
    copy.marker?.etag === originalOf(info, origin).etag ||
    (copy.marker?.origin !== origin && await hasBytesOf(store, info, copy));
  if (!hasContent || !mayHaveLostMetadata(info, origin, copy)) {
    return await compare(info, origin, hasContent, copy, remote);
  }
  const inherited = await inheritMetadata(info, copy, remote, isUpdate);
  const change = await compare({ ...info, meta: inherited }, origin, hasContent, copy, remote);
  return change?.kind === "upload" ? { ...change, inherited } : change;
}

async function compare(
  info: ObjectInfo,
  origin: string,
  hasContent: boolean,
  copy: RemoteObject,
  remote: RemoteBucket,
): Promise<Change | undefined> {
  const original = originalOf(info, origin);
  const reason = await findUploadReason(info, hasContent, copy, remote);
  if (reason === undefined && copy.isDamaged) {
    return { kind: "upload", reason: "the copy is damaged on the target" };
  }
  const theirs = copy.marker ?? { ...copy, origin: undefined };
  if (theirs.origin === origin) {
    if (reason !== undefined) return { kind: "upload", reason };
    const isRewritten = theirs.modifiedMs !== original.modifiedMs;
    if (isRewritten) return { kind: "upload", reason: "the target has another write of this key" };
  } else if (reason !== undefined) {
    // The ETag breaks a tie, so that two servers that replicate to each other agree. A replica
    // wins a tie: it may be this write from before a loss of the catalog, which hides any damage.
    const winsTie = copy.marker === undefined
      ? theirs.etag > original.etag
      : theirs.etag !== original.etag;
    const isNewer = theirs.modifiedMs > original.modifiedMs ||
      (theirs.modifiedMs === original.modifiedMs && winsTie);
    if (!isNewer) return { kind: "upload", reason };
    return { kind: "newer", reason: `${reason}, and the target's object is a newer write` };
  }
  const parts = (await remote.features()).hasLock ? lockChanges(info.meta.lock, copy) : [];
  const isTagged = Object.keys(info.meta.tags).length > 0;
  if (copy.savedTags !== undefined || (isTagged && !await remote.can("hasTags"))) {
    const isSame = isDeepStrictEqual(copy.savedTags, { ...info.meta.tags });
    if (!isSame) return { kind: "upload", reason: "the target has different tags" };
  } else if (copy.hasTags || isTagged) {
    const tags = await remote.findTags(info.key);
    if (tags !== undefined && !isDeepStrictEqual(tags, { ...info.meta.tags })) parts.push("tags");
  }
  if (parts.length === 0) return undefined;
  return { kind: "update", reason: `the target has different ${parts.join(" and ")}`, parts };
}

/**
 * Returns whether the object has the hash in a replica's marker. Their ETags can still differ,
 * because a multipart object loses its parts with the catalog.
 */
async function hasBytesOf(
  store: SourceStore,
  { bucket, key, size, etag, partCount }: ObjectInfo,
  { marker, size: copiedSize }: RemoteObject,
): Promise<boolean> {
  if (marker === undefined || size !== copiedSize || partCount !== undefined) return false;
  // Two MD5 digests that differ settle the question.
  if (!etag.includes("-") && !marker.etag.includes("-")) return false;
  using object = await store.open({ bucket, key, isBackground: true });
  const hash = new EtagHash(marker.partSizes);
  for await (const chunk of chunksOf(object.body())) hash.update(chunk);
  return hash.digest() === (marker.hash ?? marker.etag);
}

async function findUploadReason(
  info: ObjectInfo,
  hasContent: boolean,
  copy: RemoteObject,
  remote: RemoteBucket,
): Promise<string | undefined> {
  if (copy.size !== info.size) {
    return `the size is ${info.size} here and ${copy.size} on the target`;
  }
  if (!hasContent) return "the content differs";
  if (info.meta.encryption !== undefined && !copy.isEncrypted) return "the copy is not encrypted";
  const ours = metadataHeaders(info.meta);
  const theirs = metadataHeaders(copy.meta);
  // Servers add a content type to an object that has none.
  if (ours["content-type"] === undefined) delete theirs["content-type"];
  const isAdded = ours["cache-control"] === undefined && "cache-control" in theirs;
  if (isAdded && !await remote.can("hasExactHeaders")) delete theirs["cache-control"];
  const name = Object.keys({ ...ours, ...theirs }).find((name) =>
    (name.startsWith(USER_PREFIX) || VERBATIM_HEADERS.includes(name)) &&
    escapeNonAscii(ours[name]) !== escapeNonAscii(theirs[name])
  );
  return name && `the header ${name} differs`;
}

/**
 * Returns the retention that the copy must be given, or undefined if its own is sufficient. The
 * result has the stricter mode and the later date of both sides, because the target may have a
 * default retention of its own, which must not be weakened.
 */
export function findNewRetention(
  lock: ObjectLock | undefined,
  copy: RemoteObject,
): Retention | undefined {
  const ours = activeLock(lock).retention;
  const theirs = activeLock(copy.meta.lock).retention;
  if (ours === undefined || theirs === undefined) return ours;
  const mode = ours.mode === "COMPLIANCE" ? ours.mode : theirs.mode;
  // Some servers store whole seconds.
  const isLonger = Math.floor(ours.untilMs / 1000) > Math.floor(theirs.untilMs / 1000);
  if (mode === theirs.mode && !isLonger) return undefined;
  return { mode, untilMs: Math.max(ours.untilMs, theirs.untilMs) };
}

function lockChanges(lock: ObjectLock | undefined, copy: RemoteObject): Updatable[] {
  const ours = activeLock(lock);
  const theirs = activeLock(copy.meta.lock);
  const parts: Updatable[] = findNewRetention(lock, copy) === undefined ? [] : ["retention"];
  // A hold that the source never had was placed on the target, and is not released.
  const isHoldChanged = lock?.isHeld !== undefined && ours.isHeld !== theirs.isHeld;
  return isHoldChanged ? [...parts, "legal hold"] : parts;
}
