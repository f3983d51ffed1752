/** The tags of buckets, through S3's own operations and those of S3 Control. */

import { notImplemented } from "../../../base/errors.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { LIMITS } from "../../../base/limits.ts";
import { deleteWith, getWith, notConfigured, requireAvailableBucket } from "./bucket.ts";
import type { BucketHandler, Setting } from "../call.ts";
import { authorizeBody } from "../authorize.ts";
import { noContent, Reply } from "../../protocol/reply.ts";
import {
  checkTags,
  parseTaggingXml,
  parseTags,
  taggingDocument,
  tagMembers,
} from "../../protocol/headers/tags.ts";
import { isTolerant } from "../../protocol/tolerance.ts";
import { plainXmlDocument } from "../../protocol/xml.ts";
import { type IncomingRequest, percentDecode } from "../../../base/http/incoming_request.ts";
import { malformed, parseXml } from "../../protocol/xml_reader.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketTagging.html */
export const TAGGING: Setting = {
  GetBucketTagging: getWith(({ name, tags = {} }) =>
    Object.keys(tags).length > 0 ? taggingDocument(tags) : notConfigured("NoSuchTagSet", name)
  ),
  async PutBucketTagging(call) {
    const tags = parseTaggingXml(
      await readSmallBody(call.payload),
      LIMITS.bucketTagsMax,
      isTolerant(call.services),
    );
    await authorizeBody(call, { requestTags: tags });
    await call.services.store.updateBucket(call.operation.bucket, { tags });
    // MinIO answers 200, and minio-js rejects the 204 of S3.
    return call.services.replacesMinio ? new Reply(null) : noContent();
  },
  DeleteBucketTagging: deleteWith({ tags: null }),
};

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
    throw notImplemented("Only bucket ARNs are supported.");
  }
  return { ...sent, rawPath: `/${bucket}`, query: [{ name: "resource-tags", value: "" }] };
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_ListTagsForResource.html */
export const listTagsForResource = getWith(({ tags = {} }) =>
  plainXmlDocument("ListTagsForResourceResult", { Tags: tagMembers(tags) })
);

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_TagResource.html */
export const tagResource: BucketHandler = async (call) => {
  const { operation: { bucket }, payload, services: { store } } = call;
  const element = parseXml(await readSmallBody(payload), "TagResourceRequest").find("Tags");
  if (element === undefined) throw malformed("TagResourceRequest must hold Tags.");
  const added = parseTags(element, LIMITS.bucketTagsMax);
  await authorizeBody(call, { requestTags: added });
  const { tags } = await requireAvailableBucket(store, bucket);
  const all = checkTags(Object.entries({ ...tags, ...added }), LIMITS.bucketTagsMax);
  await store.updateBucket(bucket, { tags: all });
  return noContent();
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_UntagResource.html */
export const untagResource: BucketHandler = async (call) => {
  const { operation: { bucket }, request, services: { store } } = call;
  const removed = new URLSearchParams(request.rawQuery).getAll("tagKeys");
  await authorizeBody(call, { removedTagKeys: removed });
  const { tags = {} } = await requireAvailableBucket(store, bucket);
  const left = Object.entries(tags).filter(([key]) => !removed.includes(key));
  await store.updateBucket(bucket, { tags: left.length === 0 ? null : Object.fromEntries(left) });
  return noContent();
};
