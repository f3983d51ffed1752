/**
 * Maps S3 operations to the policy actions that they require:
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazons3.html
 */

import type { IncomingRequest } from "../../../base/http/incoming_request.ts";
import { OPERATION_ACTIONS } from "../actions/action_names.ts";
import { hasAclHeader } from "../../protocol/headers/acl_headers.ts";
import type { BucketOperation, ObjectOperation } from "../../protocol/operation.ts";

/** Matches the object actions that have a separate `ObjectVersion` variant. */
const VERSIONED = /^(Get|Put|Delete)Object(|Acl|Tagging|Attributes)$/;

/** Returns all actions that the operation requires, with the primary action first. */
export function actionsOf(
  { name, ...target }: BucketOperation | ObjectOperation,
  { headers }: Pick<IncomingRequest, "headers">,
): readonly string[] {
  const versionId = target.kind === "object" ? target.versionId : undefined;
  const action = nameFor(OPERATION_ACTIONS[name] ?? name, versionId);
  if (name === "CreateBucket") return [action, ...actionsOfInit(headers)];
  if (name === "GetObjectAttributes") return [action, nameFor("GetObject", versionId)];
  if (action !== "PutObject" || name.startsWith("UploadPart")) return [action];
  return [
    action,
    ...(hasAclHeader(headers) ? ["PutObjectAcl"] : []),
    ...(headers.has("x-amz-tagging") ? ["PutObjectTagging"] : []),
    ...(headers.has("x-amz-object-lock-mode") ? ["PutObjectRetention"] : []),
    ...(headers.has("x-amz-object-lock-legal-hold") ? ["PutObjectLegalHold"] : []),
  ];
}

/**
 * Returns the extra actions that the headers of CreateBucket require:
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateBucket.html
 */
function actionsOfInit(headers: IncomingRequest["headers"]): readonly string[] {
  const hasAcl = hasAclHeader(headers) && headers.get("x-amz-acl") !== "private";
  const isLocking = headers.get("x-amz-bucket-object-lock-enabled")?.toLowerCase() === "true";
  return [
    ...(hasAcl ? ["PutBucketAcl"] : []),
    ...(headers.has("x-amz-object-ownership") ? ["PutBucketOwnershipControls"] : []),
    ...(isLocking ? ["PutBucketObjectLockConfiguration", "PutBucketVersioning"] : []),
  ];
}

/** Returns the versioned action, such as "GetObjectVersion", if the request has a version ID. */
export function nameFor(action: string, versionId: string | undefined): string {
  return versionId === undefined ? action : action.replace(VERSIONED, "$1ObjectVersion$2");
}
