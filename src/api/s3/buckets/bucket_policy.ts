/**
 * GetBucketPolicy, PutBucketPolicy, DeleteBucketPolicy and GetBucketPolicyStatus. Policies are
 * enforced by ../access.ts.
 */

import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { isPublic } from "../../access/policy/evaluate.ts";
import { respellPolicy } from "../../access/policy/minio_spelling.ts";
import { findPolicy } from "../../access/policy/policy_cache.ts";
import {
  parsePolicy,
  principalNames,
  refuseAmbiguousPrincipals,
} from "../../access/policy/policy.ts";
import { noContent, Reply } from "../../protocol/reply.ts";
import { leaf, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { findPolicySource } from "../../../store/minio_origin.ts";
import { deleteWith, notConfigured, requireBucket } from "./bucket.ts";
import { findPublicAccess } from "./public_access.ts";
import { decodeText, TextError } from "../../../base/text.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketPolicy.html */
export const getBucketPolicy: Handler<BucketOperation> = async ({ operation, services }) => {
  const policy = findPolicySource(await requireBucket(services.store, operation.bucket));
  if (policy === undefined) throw notConfigured("NoSuchBucketPolicy", operation.bucket);
  return new Reply(policy, { headers: { "content-type": "application/json" } });
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketPolicy.html */
export const putBucketPolicy: Handler<BucketOperation> = async (call) => {
  const { operation: { bucket: name }, payload, services: { store, keyring } } = call;
  const bytes = await readSmallBody(payload);
  const policy = respellPolicy(decodePolicy(bytes), "bucket");
  const parsed = parsePolicy(policy, { kind: "bucket", bucket: name });
  const bucket = await requireBucket(store, name);
  if (findPublicAccess(bucket).blockPublicPolicy && isPublic(parsed)) {
    throw new S3Error("AccessDenied", {
      message: "The bucket's BlockPublicPolicy setting refuses public policies.",
    });
  }
  // Pins each principal to its unique id, so that a later user or role with the same name does not
  // inherit the access.
  const named = principalNames(parsed);
  const ids = named.length === 0 ? undefined : await keyring.findIds?.(named);
  refuseAmbiguousPrincipals(ids ?? {}, parsed, "MalformedPolicy");
  const policyPrincipals = ids === undefined || Object.keys(ids).length === 0
    ? null
    : JSON.stringify(ids);
  const hadPrincipals = bucket.settings?.policyPrincipals !== undefined;
  await store.updateBucket(name, {
    policy,
    ...((hadPrincipals || policyPrincipals !== null) && { settings: { policyPrincipals } }),
  });
  return noContent();
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketPolicyStatus.html */
export const getBucketPolicyStatus: Handler<BucketOperation> = async ({ operation, services }) => {
  const { name, policy } = await requireBucket(services.store, operation.bucket);
  if (policy === undefined) throw notConfigured("NoSuchBucketPolicy", name);
  const parsed = findPolicy(policy, name);
  const isOpen = parsed !== undefined && isPublic(parsed);
  return xmlReply(xmlDocument("PolicyStatus", [leaf("IsPublic", isOpen)]));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucketPolicy.html */
export const deleteBucketPolicy = deleteWith({ policy: null });

function decodePolicy(bytes: Uint8Array): string {
  try {
    return decodeText(bytes);
  } catch (cause) {
    if (!(cause instanceof TextError)) throw cause;
    throw new S3Error("MalformedPolicy", { message: `The policy ${cause.message}.`, cause });
  }
}
