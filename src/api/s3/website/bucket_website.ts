/** GetBucketWebsite, PutBucketWebsite and DeleteBucketWebsite. website.ts serves the pages. */

import { readSmallBody } from "../../auth/body/payload.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import { deleteWith, notConfigured, requireBucket } from "../buckets/bucket.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { xmlReply } from "../../protocol/xml.ts";
import {
  formatStoredWebsite,
  parseWebsiteXml,
  type Website,
  websiteDocument,
} from "./website_document.ts";

/**
 * Returns the bucket's website configuration. Throws NoSuchBucket or NoSuchWebsiteConfiguration.
 */
export async function requireWebsite(
  store: ObjectStore,
  bucket: string,
): Promise<Website> {
  const { settings } = await requireBucket(store, bucket);
  if (settings?.website !== undefined) return JSON.parse(settings.website);
  throw notConfigured("NoSuchWebsiteConfiguration", bucket);
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketWebsite.html */
export const getBucketWebsite: Handler<BucketOperation> = async ({ operation, services }) => {
  return xmlReply(websiteDocument(await requireWebsite(services.store, operation.bucket)));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketWebsite.html */
export const putBucketWebsite: Handler<BucketOperation> = async (call) => {
  const { operation, payload, services } = call;
  const body = await readSmallBody(payload, LIMITS.websiteConfigurationBytesMax);
  const website = formatStoredWebsite(parseWebsiteXml(body));
  await services.store.updateBucket(operation.bucket, { settings: { website } });
  return new Reply(null);
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucketWebsite.html */
export const deleteBucketWebsite = deleteWith({ settings: { website: null } });
