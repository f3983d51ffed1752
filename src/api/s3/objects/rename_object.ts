/**
 * RenameObject, which AWS offers only for directory buckets. zs3 also renames a folder if both keys
 * end with a slash, and it replaces an object only if the request has If-Match.
 */

import { accessDenied, invalidRequest, S3Error } from "../../../base/errors.ts";
import type { HeaderMap, IncomingRequest } from "../../../base/http/incoming_request.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";
import { cannotRename } from "../../../store/rename.ts";
import { preconditionFailed } from "../../../store/rules/condition.ts";
import { parseCopySource } from "../../protocol/headers/copy_source.ts";
import { encryptionHeaders } from "../../protocol/headers/encryption_headers.ts";
import { Reply } from "../../protocol/reply.ts";
import { isTolerant } from "../../protocol/tolerance.ts";
import type { AuthorizationContext } from "../access.ts";
import { authorizeDeletion, authorizeRead, authorizeWrite, mayReadTags } from "../authorize.ts";
import { causeOf, type ObjectHandler } from "../call.ts";
import { hasProtection } from "../stray_headers.ts";
import { findFailedCondition, findWriteCondition } from "./conditions.ts";

const SOURCE = "x-amz-rename-source";
/** Matches the `x-amz-*` headers that belong neither to the signature nor to the rename. */
const IGNORED = /^x-amz-(?!date$|content-sha256$|rename-)/;

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_RenameObject.html */
export const renameObject: ObjectHandler = async (call) => {
  const { operation: { bucket, key: to }, request: { headers }, services: { store } } = call;
  const condition = headers.has("if-match")
    ? findWriteCondition(headers, isTolerant(call.services))
    : undefined;
  const source = parseCopySource(headers.get(SOURCE) ?? "", SOURCE);
  if (source.bucket !== bucket || source.versionId !== undefined) {
    throw invalidRequest(`${SOURCE} must name a current object or a folder in the same bucket.`);
  }
  // A folder is not an object, and reading a missing key needs the right to list the whole bucket.
  if (!source.key.endsWith("/")) await authorizeRead(call, source);
  await authorizeDeletion(call, source);
  const admit = (object: ObjectInfo, key: string) =>
    admitObject({ ...call, request: asCopyOf(call.request, object) }, object, key, headers);
  await store.rename({ bucket, from: source.key, to, admit, condition, cause: causeOf(call) });
  return new Reply(null);
};

/** Requires the permissions of a copy and a deletion, so that the caller gains no access. */
export async function admitObject(
  call: AuthorizationContext,
  object: ObjectInfo,
  newKey: string,
  sent: HeaderMap,
): Promise<void> {
  const { bucket, key, versionId, meta: { acl, tags } } = object;
  await authorizeRead(call, { bucket, key });
  await authorizeDeletion(call, { bucket, key });
  if (Object.keys(tags).length > 0 && !await mayReadTags(call, { bucket, key })) {
    throw accessDenied("You may not read the tags of the source.");
  }
  await authorizeWrite(call, { bucket, key: newKey }, { acl, tags }).catch(async (error) => {
    if (acl === "private") throw error;
    await authorizeWrite(call, { bucket, key: newKey }, { tags });
    throw cannotRename("The object may not keep its ACL under the new name");
  });
  const nowMs = call.services.clock.now();
  const failed = findFailedCondition(call.request.headers, object, nowMs, `${SOURCE}-`);
  if (failed !== undefined) throw preconditionFailed(`${SOURCE}-${failed}`);
  if (!hasProtection(object.meta, sent)) throw cannotRename("A rename cannot lock or encrypt");
  if (versionId === undefined) return;
  // The version leaves the old key, whereas a copy and a deletion would retain it there.
  await authorizeDeletion(call, { bucket, key, versionId }).catch((error) => {
    const isDenied = error instanceof S3Error && error.code === "AccessDenied";
    throw isDenied ? cannotRename("Renaming a version needs s3:DeleteObjectVersion") : error;
  });
}

/**
 * Returns the request for which policies are evaluated: a copy that reproduces the object. A rename
 * applies no headers such as those for encryption, so they must not satisfy a condition. Each
 * object has its own budget, because a large folder would exhaust a shared one.
 */
export function asCopyOf(
  request: IncomingRequest,
  { bucket, key, meta }: ObjectInfo,
): IncomingRequest {
  // A policy sees the key's plain name, whichever form the object's writer has used.
  const encryption = meta.encryption && { ...meta.encryption, keyArn: undefined };
  const headers = new Map([
    ...[...request.headers].filter(([name]) => !IGNORED.test(name)),
    ...Object.entries({ ...meta.headers, ...encryptionHeaders(encryption) }).filter(([name]) =>
      name.startsWith("x-amz-")
    ),
    ["x-amz-copy-source", `${bucket}/${encodeURIComponent(key)}`],
  ]);
  return { ...request, headers, effort: { left: LIMITS.policyStepsMax } };
}
