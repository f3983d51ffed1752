/**
 * Implements the rules of PutObject with `x-amz-write-offset-bytes`. An append is not a part. Its
 * result is an ordinary object, whose content hash is the MD5 of all its bytes.
 */

import { invalidArgument, invalidRequest, notImplemented, S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { BlobGone, type Grown } from "../blobs.ts";
import { encryptionOfNew } from "../encryption/bucket_encryption.ts";
import { explainMissingHash, hashStateOf, UNPROVEN } from "../etag_hash.ts";
import type { Rule, Version } from "../model.ts";
import type * as api from "../object_store.ts";
import { isCache } from "../quota.ts";
import { type Draft, isSameObject, putObject } from "./changes.ts";
import { checkCondition } from "./condition.ts";
import { lockOfNew } from "./object_lock.ts";

type Append = Pick<api.AppendRequest, "offset" | "condition" | "encryption">;

/** Returns the object to extend, or undefined if the request creates it. Throws any refusal. */
export function checkAppend(
  bucket: api.BucketInfo,
  newest: Version | undefined,
  { offset, condition, encryption }: Append,
): api.ObjectInfo | undefined {
  if (bucket.versioning !== undefined) {
    throw cannotAppend("in a bucket that has or had versioning, because versions are immutable");
  }
  const current = newest?.kind === "object" ? newest.info : undefined;
  if (current?.meta.encryption ?? encryptionOfNew(bucket.settings, encryption)) {
    throw cannotAppend("with server-side encryption, because an encrypted file has a sealed end");
  }
  if (current === undefined && offset > 0) throw missingObject(bucket);
  checkCondition(current, condition);
  if (current === undefined) return undefined;
  if (current.meta.linkTarget !== undefined) {
    throw cannotAppend("to a symbolic link, because that would change another object");
  }
  if (offset !== current.size) throw new S3Error("InvalidWriteOffset");
  // A new hash would make doubtful bytes look sound.
  if (hashStateOf(current) === UNPROVEN) {
    throw invalidRequest(`Cannot append to this object, because ${explainMissingHash(current)}.`);
  }
  return current;
}

/** Returns the rule for an append that creates its object. It throws BlobGone if one exists. */
export function createByAppend<Blob>(
  draft: Draft<Blob>,
  request: Append,
): Rule<Blob, api.ObjectInfo> {
  return (state, stamp) => {
    if (checkAppend(state.bucket, state.newest, request) !== undefined) throw new BlobGone();
    return putObject(draft, undefined)(state, stamp);
  };
}

/**
 * Returns the rule that replaces `base` with its longer form, which keeps its metadata. It throws
 * BlobGone if the request is still valid, but another object has taken the place of `base`.
 */
export function extendObject<Blob>(
  base: api.ObjectInfo,
  tail: Pick<api.ObjectInfo, "size" | "meta">,
  { blob, md5, checksum }: Grown<Blob>,
  request: Append,
): Rule<Blob, api.ObjectInfo> {
  return (state, stamp) => {
    const current = checkAppend(state.bucket, state.newest, request);
    if (current === undefined || !isSameObject(current, base)) throw new BlobGone();
    // Mountpoint recognizes this error by the start of its message.
    if (tail.size === 0) throw invalidArgument("Request body cannot be empty when appending.");
    const size = base.size + tail.size;
    if (size > LIMITS.objectBytesMax) throw new S3Error("EntityTooLarge");
    lockOfNew(tail.meta.lock, state.bucket, stamp.timeMs); // Refuses a requested retention.
    const info = {
      bucket: base.bucket,
      key: base.key,
      size,
      // Without the suffix, the .NET SDK would compare the ETag with the MD5 of the request's body.
      etag: `${md5}-1`,
      modifiedMs: stamp.timeMs,
      meta: { ...current.meta, contentHash: md5, checksum },
      partCount: undefined,
      versionId: undefined,
    };
    return { change: { add: { kind: "object", info, parts: undefined, blob } }, answer: info };
  };
}

/** Returns whether the object's last change was an append, as `extendObject` records it. */
export function isAppended({ etag, meta }: api.ObjectInfo): boolean {
  // The suffix alone would also match the placeholder ETag of a file that was added by hand.
  return meta.contentHash !== undefined && etag === `${meta.contentHash}-1`;
}

/** Returns the refusal of an append. A request without the offset would overwrite the object. */
export function cannotAppend(reason: string): S3Error {
  return notImplemented(
    `zs3 cannot append ${reason}. Nothing was changed. Store the new bytes under a new key.`,
  );
}

export function cannotAppendTrailer(): S3Error {
  return cannotAppend("these bytes, because the object would then end like an encrypted file");
}

/** Returns NoSuchKey. After an eviction, a new start at offset 0 would replace the only copy. */
function missingObject({ settings }: api.BucketInfo): S3Error {
  if (!isCache(settings)) return new S3Error("NoSuchKey");
  return new S3Error("NoSuchKey", {
    message: "The specified key does not exist. The object may have been evicted. Continue under " +
      "a new key, because starting again at offset 0 would replace any replicated copy.",
  });
}
