/**
 * Handlers for reading bucket settings that zs3 does not implement. They respond as S3 does for a
 * setting that was never configured, with either a specific error or an empty document. Terraform
 * and mc read most of these settings after creating a bucket. Writing them is NotImplemented.
 * Sources: each operation's API reference page, and S3's actual responses.
 */

import { S3Error, type S3ErrorCode } from "../../../base/errors.ts";
import { findQuery } from "../../../base/http/incoming_request.ts";
import { requireBucket } from "./bucket.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { leaf, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";

export function refuseWith(code: S3ErrorCode): Handler<BucketOperation> {
  return async ({ operation: { bucket }, services }) => {
    await requireBucket(services.store, bucket);
    throw new S3Error(code, { details: { BucketName: bucket } });
  };
}

export function answerWith(root: string, ...children: readonly Xml[]): Handler<BucketOperation> {
  const document = xmlDocument(root, children);
  return async ({ operation, services }) => {
    await requireBucket(services.store, operation.bucket);
    return xmlReply(document);
  };
}

/**
 * Returns a handler for a setting of which a bucket can have several, each with an id. The handler
 * returns an empty list, or throws NoSuchConfiguration if the request has an `id`.
 */
export function answerList(root: string): Handler<BucketOperation> {
  const answerNone = answerWith(root, leaf("IsTruncated", false));
  const refuseOne = refuseWith("NoSuchConfiguration");
  return (call) => findQuery(call.request, "id") === undefined ? answerNone(call) : refuseOne(call);
}
