/** GetBucketCors, PutBucketCors and DeleteBucketCors. The rules are applied by ../cors.ts. */

import { STATUS_CODE } from "@std/http/status";
import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { requireBucket } from "./bucket.ts";
import type { Handler } from "../call.ts";
import { corsDocument, formatStoredRules, parseCorsXml, parseStoredRules } from "./cors_rules.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { xmlReply } from "../../protocol/xml.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketCors.html */
export const getBucketCors: Handler<BucketOperation> = async ({ operation, services }) => {
  const { cors } = await requireBucket(services.store, operation.bucket);
  if (cors === undefined) {
    throw new S3Error("NoSuchCORSConfiguration", { details: { BucketName: operation.bucket } });
  }
  return xmlReply(corsDocument(parseStoredRules(cors)));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketCors.html */
export const putBucketCors: Handler<BucketOperation> = async ({ operation, payload, services }) => {
  const body = await readSmallBody(payload, LIMITS.corsConfigurationBytesMax);
  const rules = parseCorsXml(body);
  await services.store.updateBucket(operation.bucket, { cors: formatStoredRules(rules) });
  return new Reply(null);
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucketCors.html */
export const deleteBucketCors: Handler<BucketOperation> = async ({ operation, services }) => {
  await services.store.updateBucket(operation.bucket, { cors: null });
  return new Reply(null, { status: STATUS_CODE.NoContent });
};
