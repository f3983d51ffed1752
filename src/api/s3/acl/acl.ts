/** GetBucketAcl, PutBucketAcl, GetObjectAcl and PutObjectAcl. ACLs are enforced in ../access.ts. */

import { type Call, causeOf, type Handler } from "../call.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import { ownerOfObject } from "../../../store/rules/object_owner.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { authorizeBody } from "../authorize.ts";
import { requireBucket, unlessAnonymous } from "../buckets/bucket.ts";
import { versionHeader } from "../objects/object_headers.ts";
import type { BucketOperation, ObjectOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { type Xml, xmlReply } from "../../protocol/xml.ts";
import { requireAcceptable } from "./accept_acl.ts";
import { aclDocument, parseAclDocument } from "./acl_document.ts";
import { findAcl } from "../../protocol/headers/acl_headers.ts";
import { grantsOf, GROUPS } from "../../protocol/headers/grants.ts";
import { refuseDeleteMarker } from "../objects/object_tagging.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketAcl.html */
export const getBucketAcl: Handler<BucketOperation> = async (call) => {
  const bucket = await requireBucket(call.services.store, call.operation.bucket);
  return xmlReply(describe(bucket.acl, bucket.owner, bucket, call));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketAcl.html */
export const putBucketAcl: Handler<BucketOperation> = async (call) => {
  const { operation, services: { store, keyring } } = call;
  const bucket = await requireBucket(store, operation.bucket);
  const acl = await readAcl(call, bucket.owner);
  await authorizeBody(call, { acl });
  requireAcceptable(acl, bucket, keyring);
  await store.updateBucket(bucket.name, { acl });
  return new Reply(null);
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectAcl.html */
export const getObjectAcl: Handler<ObjectOperation> = async (call) => {
  const { operation, services: { store } } = call;
  const bucket = await requireBucket(store, operation.bucket);
  const info = await store.head(operation);
  const owner = ownerOfObject(bucket, info.meta);
  return xmlReply(describe(info.meta.acl, owner, bucket, call), versionHeader(info));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectAcl.html */
export const putObjectAcl: Handler<ObjectOperation> = async (call) => {
  const { operation, services: { store, keyring } } = call;
  const bucket = await requireBucket(store, operation.bucket);
  const { meta } = await refuseDeleteMarker(store.head(operation));
  const acl = await readAcl(call, ownerOfObject(bucket, meta));
  await authorizeBody(call, { acl });
  requireAcceptable(acl, bucket, keyring);
  const info = await store.update(operation, { acl }, causeOf(call));
  return new Reply(null, { headers: versionHeader(info) });
};

/**
 * Renders an ACL. If the bucket has ACLs disabled, shows a private ACL instead of the stored one.
 */
function describe(
  acl: string,
  owner: string | undefined,
  { owner: bucketOwner, settings }: BucketInfo,
  { caller }: Call,
): Xml {
  const isInForce = settings?.ownership !== "BucketOwnerEnforced";
  const grants = grantsOf(isInForce ? acl : "private", { owner, bucketOwner });
  const shown = grants.map(({ grantee, permission }) => ({
    grantee: GROUPS.includes(grantee) ? grantee : unlessAnonymous(caller, grantee) ?? "",
    permission,
  }));
  return aclDocument(unlessAnonymous(caller, owner), shown);
}

/** Reads the requested ACL from the headers or the body. S3 requires exactly one of the two. */
async function readAcl(
  { request, payload }: Call<BucketOperation | ObjectOperation>,
  owner: string | undefined,
): Promise<string> {
  const named = findAcl(request.headers);
  const body = payload.present ? await readSmallBody(payload) : new Uint8Array(0);
  if (body.length === 0) {
    if (named !== undefined) return named;
    throw new S3Error("MissingSecurityHeader", {
      message: "Specify an ACL with x-amz-acl, grant headers or an AccessControlPolicy body.",
    });
  }
  if (named === undefined) return parseAclDocument(body, owner);
  throw new S3Error("InvalidRequest", {
    message: "Specifying both an ACL by header and an ACL body is not allowed.",
  });
}
