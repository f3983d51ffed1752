/**
 * Decides what a move does to one object. The preview and the job both ask here, and the job leaves
 * an object alone if the answers differ.
 */

import { hash } from "node:crypto";
import { S3Error } from "../../../base/errors.ts";
import { findObject } from "../../../store/find_object.ts";
import type { FolderTree } from "../../../store/folder_tree.ts";
import { checkKey } from "../../../store/names.ts";
import type {
  BucketInfo,
  KeyAddress,
  ObjectInfo,
  ObjectStore,
} from "../../../store/object_store.ts";
import { isLocked } from "../../../store/rules/object_lock.ts";
import { isExcludedFromVersioning } from "../../../store/rules/versioning_exclusions.ts";
import { NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import { errorMessage, toS3Error } from "../../protocol/error_reply.ts";
import { authorizeLink } from "../../s3/authorize.ts";
import { isPermitted, type MoveAccess } from "./move_access.ts";
import { isFolder, type MoveOrder, newKeyOf } from "./move_order.ts";
import type { Publicity } from "./public_move.ts";

/** The facts that apply to all objects of a move. */
export interface Move {
  readonly order: MoveOrder;
  readonly access: MoveAccess;
  readonly source: BucketInfo;
  readonly target: BucketInfo;
  readonly publicity: Publicity;
  /** The directories of a single server. */
  readonly tree: FolderTree | undefined;
}

/** A consequence that the user must accept. */
export type Concern =
  | "published"
  | "unpublished"
  | "versionLoss"
  | "lock"
  | "aclReset"
  | "linkCopy";

export interface Assessment {
  readonly object: ObjectInfo;
  readonly to: KeyAddress;
  /** The object that has the new key. The marker of a folder that is merged does not count. */
  readonly existing: ObjectInfo | undefined;
  /** The ACL under the new key. */
  readonly acl: string;
  readonly concerns: readonly Concern[];
}

/** The errors that end a whole job, because every further key would get them too. */
const FATAL = ["InvalidAccessKeyId", "InvalidToken", "ExpiredToken", "NoSuchBucket"];

/** Throws the error with which the object is refused. Without `mayBeTaken`, the new key is free. */
export async function assessFile(
  move: Move,
  object: ObjectInfo,
  mayBeTaken: boolean,
): Promise<Assessment> {
  const { order, access, source, target, publicity } = move;
  const { store, clock } = access.services;
  const { key, meta } = object;
  const to = { bucket: order.toBucket, key: newKeyOf(order, key) };
  const isMove = order.action === "move";
  checkKey(to.key);
  await access.authorizeCopy(object, to, "private", undefined);
  if (isMove) await access.authorizeDeletion(object);
  await move.tree?.requireFolderNames(to);
  const existing = mayBeTaken && !isMarker(object) ? await findObject(store, to) : undefined;
  // Another bucket has its own rules for access, and may not allow ACLs.
  const wantedAcl = isWithinBucket(order) ? meta.acl : "private";
  const keepsAcl = wantedAcl === "private" ||
    await isPermitted(access.authorizeCopy(object, to, wantedAcl, undefined));
  const staysLocked = isMove && isLocked(meta.lock ?? {}, clock.now());
  const isLinkCopy = meta.linkTarget !== undefined &&
    (!isWithinBucket(order) || staysLocked || (existing && order.onConflict === "replace") ||
      !await isPermitted(access.authorizeRename(object, to.key)));
  if (isLinkCopy) await authorizeLink(access.context(), object);
  const before = await publicity.exposureNow(key);
  const after = await publicity.exposureAfter(to.key);
  const concerns: readonly (Concern | false | undefined)[] = [
    after > before && !isMarker(object) && "published",
    isMove && before > 0 && after === 0 && !isMarker(object) && "unpublished",
    (await losesVersion(store, target, to.key) ||
      (isMove && await losesVersion(store, source, key))) && "versionLoss",
    staysLocked && "lock",
    !keepsAcl && "aclReset",
    isLinkCopy && "linkCopy",
  ];
  const acl = keepsAcl ? wantedAcl : "private";
  return { object, to, existing, acl, concerns: concerns.flatMap((it) => it || []) };
}

/** Returns whether the order is a move within one bucket, which the engine may do by renaming. */
export function isWithinBucket({ action, bucket, toBucket }: MoveOrder): boolean {
  return action === "move" && bucket === toBucket;
}

export function isMarker({ key, size }: ObjectInfo): boolean {
  return isFolder(key) && size === 0;
}

/** Returns whether a write or a deletion of the key replaces its noncurrent version "null". */
export async function losesVersion(
  store: ObjectStore,
  bucket: BucketInfo,
  key: string,
): Promise<boolean> {
  if (bucket.versioning !== "Suspended" && !isExcludedFromVersioning(bucket, key)) return false;
  const address = { bucket: bucket.name, key };
  if (await findObject(store, { ...address, versionId: NULL_VERSION }) === undefined) return false;
  const current = await findObject(store, address);
  return current === undefined || versionIdOf(current) !== NULL_VERSION;
}

/** Returns a 52-bit hash, so that a job retains a few bytes for each key, whatever its length. */
export function fingerprintOf(text: string): number {
  return parseInt(hash("sha256", text).slice(0, 13), 16);
}

/**
 * Returns the fingerprint of everything that the user has approved for an object. Its content
 * counts only if its new name is taken, because a growing file could otherwise never move.
 */
export function stateOf({ object, existing, concerns }: Assessment): number {
  return fingerprintOf(JSON.stringify([existing && [object.etag, existing.etag], concerns]));
}

/** Returns the reason why one key failed. Rethrows an error that ends the job. */
export function explainFailure({ access: { services, cause } }: Move, error: unknown): string {
  if (error instanceof S3Error && FATAL.includes(error.code)) throw error;
  return errorMessage(toS3Error(error, cause.requestId ?? "", services.log));
}
