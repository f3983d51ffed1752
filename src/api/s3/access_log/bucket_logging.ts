/** GetBucketLogging and PutBucketLogging. The logs are written by access_logs.ts. */

import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import { authorizeWrite } from "../authorize.ts";
import { getWith, requireAvailableBucket } from "../buckets/bucket.ts";
import type { BucketCall, Setting } from "../call.ts";
import { Reply } from "../../protocol/reply.ts";
import { findLogging, type Logging, loggingDocument, parseLoggingXml } from "./logging_document.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketLogging.html */
export const LOGGING: Setting = {
  GetBucketLogging: getWith(({ settings }) => loggingDocument(findLogging(settings))),
  async PutBucketLogging(call) {
    const { operation: { bucket }, payload, services: { store, accessLogs } } = call;
    const logging = parseLoggingXml(await readSmallBody(payload));
    if (logging !== undefined) await checkTarget(call, logging);
    const settings = { logging: logging === undefined ? null : JSON.stringify(logging) };
    await store.updateBucket(bucket, { settings });
    accessLogs.updateSource(await requireAvailableBucket(store, bucket));
    return new Reply(null);
  },
};

/**
 * Checks that the target bucket has the same owner as the source and that the caller may write to
 * it. This replaces the policy or ACL that AWS requires for its log delivery service. Throws
 * InvalidTargetBucketForLogging or AccessDenied.
 */
async function checkTarget(call: BucketCall, { bucket, prefix }: Logging): Promise<void> {
  const { operation, services: { store } } = call;
  const source = await requireAvailableBucket(store, operation.bucket);
  const target = await store.findBucket(bucket);
  if (target === undefined || target.owner !== source.owner) {
    throw new S3Error("InvalidTargetBucketForLogging", { details: { TargetBucket: bucket } });
  }
  await authorizeWrite(call, { bucket, key: `${prefix}log` }, { acl: "private", tags: {} });
}
