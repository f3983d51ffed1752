/** Moves or copies one object. A source is deleted only after its copy is durable. */

import { invalidRequest, S3Error } from "../../../base/errors.ts";
import { findObject } from "../../../store/find_object.ts";
import { checkKey } from "../../../store/names.ts";
import type { KeyAddress, ObjectInfo } from "../../../store/object_store.ts";
import { readEncryption } from "../../protocol/headers/encryption_headers.ts";
import { authorizeLink } from "../../s3/authorize.ts";
import { refuseArchived } from "../../s3/emulator/archives.ts";
import { writtenBy } from "../../s3/objects/object_meta.ts";
import {
  type Assessment,
  isMarker,
  isWithinBucket,
  losesVersion,
  type Move,
} from "./assess_file.ts";
import { isFolder } from "./move_order.ts";

/** An assessed object with its final destination. `existing` is the object that it replaces. */
type Transfer = Assessment;

export const CHANGED = "It was changed by another client, and stays where it is.";
const TAKEN = "Its new name was taken or changed by another client, so it stays where it is.";
const NUMBERED_NAMES_MAX = 100;

/**
 * Returns the object's new key, or undefined if it is skipped because its name is taken.
 * `onCopied` runs between a copy and the deletion of its source.
 */
export async function transferFile(
  move: Move,
  assessment: Assessment,
  onCopied: (newKey: string) => Promise<void>,
): Promise<string | undefined> {
  const { order, access } = move;
  const transfer = await resolveConflict(move, assessment);
  if (transfer === undefined) return undefined;
  const { object, to } = transfer;
  if (await rename(move, transfer)) return to.key;
  const copied = await copy(move, transfer);
  if (order.action === "copy") return to.key;
  await access.authorizeDeletion(object);
  await onCopied(to.key);
  const condition = { ifMatch: copied.etag, ifCurrent: copied };
  const cause = { ...access.cause, movedTo: `${to.bucket}/${to.key}` };
  await access.services.store.delete({ bucket: object.bucket, key: object.key }, condition, cause)
    .catch((error) => {
      if (hasCode(error, "PreconditionFailed")) throw invalidRequest(CHANGED);
      if (!hasCode(error, "NoSuchKey")) throw error;
    });
  return to.key;
}

async function resolveConflict(move: Move, assessment: Assessment): Promise<Transfer | undefined> {
  const { order: { onConflict = "skip" }, access, target } = move;
  const { store } = access.services;
  const { object, to: { bucket, key: wanted }, existing, acl, concerns } = assessment;
  if (existing === undefined || onConflict === "replace") return assessment;
  if (onConflict === "skip" || isFolder(wanted)) return undefined;
  for (let number = 2; number <= NUMBERED_NAMES_MAX; number++) {
    const key = wanted.replace(
      /(?:(?<=[^/])\.[^./]+)?$/,
      (extension) => ` (${number})${extension}`,
    );
    const to = { bucket, key };
    checkKey(key);
    await access.authorizeCopy(object, to, acl, undefined);
    if (await findObject(store, to) || await losesVersion(store, target, key)) continue;
    const isExposed = !concerns.includes("published") &&
      await move.publicity.exposureAfter(key) > await move.publicity.exposureNow(object.key);
    if (isExposed) throw invalidRequest(`It stays where it is, because ${key} would be public.`);
    return { ...assessment, to, existing: undefined };
  }
  throw invalidRequest(`The first ${NUMBERED_NAMES_MAX} numbered names are taken.`);
}

/** Returns false if the object must be copied instead. */
async function rename(move: Move, { object, to, existing, concerns }: Transfer): Promise<boolean> {
  const { order, access } = move;
  const isLinkCopy = concerns.includes("linkCopy");
  // The key of a folder's marker would name the whole folder.
  if (!isWithinBucket(order) || isFolder(object.key) || isLinkCopy) return false;
  try {
    await access.services.store.rename({
      bucket: object.bucket,
      from: object.key,
      to: to.key,
      condition: existing && { ifMatch: existing.etag },
      cause: access.cause,
      repairsLinks: true,
      async admit(found) {
        if (existing && found.etag !== object.etag) throw invalidRequest(CHANGED);
        await access.authorizeRename(found, to.key, existing);
      },
    });
    return true;
  } catch (error) {
    if (hasCode(error, "PreconditionFailed")) throw invalidRequest(TAKEN);
    if (!hasCode(error, "NotImplemented")) throw error;
    if (object.meta.linkTarget === undefined) return false;
    throw invalidRequest("This symbolic link cannot be renamed. Copy it, and then delete it.");
  }
}

/** Copies the object with its date, metadata, tags and encryption. Returns the copied version. */
async function copy({ access }: Move, transfer: Transfer): Promise<ObjectInfo> {
  const { object, to, existing, acl, concerns } = transfer;
  const { services } = access;
  const from: KeyAddress = { bucket: object.bucket, key: object.key };
  if (object.meta.encryption?.kind === "customer") {
    throw invalidRequest("Only a client that has its encryption key (SSE-C) can copy it.");
  }
  const context = access.contextOfCopy(object, existing);
  const encryption = readEncryption(context);
  let copied = object;
  await services.store.copy({
    from,
    to,
    condition: existing ? { ifMatch: existing.etag } : { ifAbsent: true },
    cause: { ...access.cause, keepsFileTime: true },
    ...(encryption && { encryption }),
    plan(found) {
      const { headers, user, tags, linkTarget } = found.meta;
      const isNewLink = linkTarget !== undefined && !concerns.includes("linkCopy");
      const isChanged = found.etag !== object.etag || found.meta.acl !== object.meta.acl;
      if (isChanged || isNewLink) throw invalidRequest(CHANGED);
      refuseArchived(found.meta, services);
      copied = found;
      return { meta: writtenBy(context.caller, { headers, user, tags, acl }), checksum: "keep" };
    },
    async confirm() {
      await authorizeLink(access.context(), copied);
      await access.authorizeCopy(copied, to, acl, existing);
    },
  }).catch((error) => {
    if (!hasCode(error, "PreconditionFailed")) throw error;
    // Folders with the same name are merged.
    if (!isMarker(object)) throw invalidRequest(TAKEN);
  });
  return copied;
}

function hasCode(error: unknown, code: S3Error["code"]): boolean {
  return error instanceof S3Error && error.code === code;
}
