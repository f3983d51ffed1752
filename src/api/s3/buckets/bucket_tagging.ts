/** The tags of buckets, through S3's own operations and those of S3 Control. */

import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { deleteWith, notConfigured, requireBucket } from "./bucket.ts";
import { authorizeBody } from "../authorize.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { noContent } from "../../protocol/reply.ts";
import {
  checkTags,
  parseTaggingXml,
  parseTags,
  tagElements,
  taggingDocument,
} from "../../protocol/headers/tags.ts";
import { group, plainXmlDocument, xmlReply } from "../../protocol/xml.ts";
import { type IncomingRequest, percentDecode } from "../../../base/http/incoming_request.ts";
import { findChild, malformed, parseXml } from "../../protocol/xml_reader.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketTagging.html */
export const getBucketTagging: Handler<BucketOperation> = async ({ operation, services }) => {
  const { tags } = await requireBucket(services.store, operation.bucket);
  if (tags === undefined || Object.keys(tags).length === 0) {
    throw notConfigured("NoSuchTagSet", operation.bucket);
  }
  return xmlReply(taggingDocument(tags));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketTagging.html */
export const putBucketTagging: Handler<BucketOperation> = async (call) => {
  const { operation, payload, services } = call;
  const body = await readSmallBody(payload);
  const tags = parseTaggingXml(body, LIMITS.bucketTagsMax);
  await authorizeBody(call, { requestTags: tags });
  await services.store.updateBucket(operation.bucket, { tags });
  return noContent();
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucketTagging.html */
export const deleteBucketTagging = deleteWith({ tags: null });

/**
 * The path of S3 Control's tagging operations, which zs3 serves only for buckets. Since version
 * 6.23, Terraform's AWS provider reads bucket tags through this API and fails without it
 * (github.com/hashicorp/terraform-provider-aws/issues/46202).
 */
const PATH = /^\/v20180820\/tags\/(arn(?::|%3a).+)$/i;
const BUCKET_ARN = /^arn:[a-z-]+:s3:[a-z0-9-]*:\d*:(?:bucket\/)?([a-z0-9.-]+)$/;

/**
 * Rewrites an S3 Control tagging request as a bucket request. Returns undefined for any other
 * request. The SDKs prefix the host name with the account id, which must not be taken for a bucket.
 */
export function findTagsRequest(sent: IncomingRequest): IncomingRequest | undefined {
  const [, encoded] = PATH.exec(sent.rawPath) ?? [];
  if (encoded === undefined) return undefined;
  const [, bucket] = BUCKET_ARN.exec(percentDecode(encoded)) ?? [];
  if (bucket === undefined) {
    throw new S3Error("NotImplemented", { message: "Only bucket ARNs are supported." });
  }
  return { ...sent, rawPath: `/${bucket}`, query: [{ name: "resource-tags", value: "" }] };
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_ListTagsForResource.html */
export const listTagsForResource: Handler<BucketOperation> = async ({ operation, services }) => {
  const { tags = {} } = await requireBucket(services.store, operation.bucket);
  return xmlReply(
    plainXmlDocument("ListTagsForResourceResult", [group("Tags", tagElements(tags))]),
  );
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_TagResource.html */
export const tagResource: Handler<BucketOperation> = async (call) => {
  const { operation: { bucket }, payload, services: { store } } = call;
  const root = parseXml(await readSmallBody(payload), "TagResourceRequest");
  const element = findChild(root, "Tags");
  if (element === undefined) throw malformed("TagResourceRequest must hold Tags.");
  const added = parseTags(element, LIMITS.bucketTagsMax);
  await authorizeBody(call, { requestTags: added });
  const { tags } = await requireBucket(store, bucket);
  const all = checkTags(Object.entries({ ...tags, ...added }), LIMITS.bucketTagsMax);
  await store.updateBucket(bucket, { tags: all });
  return noContent();
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_UntagResource.html */
export const untagResource: Handler<BucketOperation> = async (call) => {
  const { operation: { bucket }, request, services: { store } } = call;
  const removed = new URLSearchParams(request.rawQuery).getAll("tagKeys");
  await authorizeBody(call, { removedTagKeys: removed });
  const { tags = {} } = await requireBucket(store, bucket);
  const left = Object.entries(tags).filter(([key]) => !removed.includes(key));
  await store.updateBucket(bucket, { tags: left.length === 0 ? null : Object.fromEntries(left) });
  return noContent();
};
