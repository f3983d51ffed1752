/** GetBucketLifecycleConfiguration, PutBucketLifecycleConfiguration, DeleteBucketLifecycle. */

import { readSmallBody } from "../../auth/body/payload.ts";
import { findQuery, type IncomingRequest } from "../../../base/http/incoming_request.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { markup, xmlReply } from "../../protocol/xml.ts";
import { deleteWith, notConfigured, requireBucket } from "./bucket.ts";
import {
  echoLifecycle,
  formatLifecycle,
  lifecycleDocument,
  parseLifecycleXml,
} from "./lifecycle_rules.ts";
import { parseStoredLifecycle } from "../../../store/rules/lifecycle.ts";

/**
 * The header for the minimum size of objects that lifecycle rules transition. zs3 never transitions
 * objects, but stores the value because clients read it back and compare.
 */
const MINIMUM_HEADER = "x-amz-transition-default-minimum-object-size";
const MINIMA = ["all_storage_classes_128K", "varies_by_storage_class"] as const;
/** MinIO's header for the time of the last change, such as 20260102T030405Z. */
const UPDATED_HEADER = "x-minio-lifecycleconfig-updatedat";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketLifecycleConfiguration.html */
export const getBucketLifecycle: Handler<BucketOperation> = async (
  { operation, request, services: { store } },
) => {
  const { settings } = await requireBucket(store, operation.bucket);
  if (settings?.lifecycle === undefined) {
    throw notConfigured("NoSuchLifecycleConfiguration", operation.bucket);
  }
  const { lifecycleDocument: document, transitionMinimum = MINIMA[0] } = settings;
  const updated = findQuery(request, "withUpdatedAt") === "true" && settings.lifecycleUpdated;
  return xmlReply(
    document === undefined
      ? lifecycleDocument(parseStoredLifecycle(settings.lifecycle))
      : markup(document),
    { [MINIMUM_HEADER]: transitionMinimum, ...(updated && { [UPDATED_HEADER]: updated }) },
  );
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketLifecycleConfiguration.html */
export const putBucketLifecycle: Handler<BucketOperation> = async (call) => {
  const { operation: { bucket }, request, payload, services: { store, clock } } = call;
  const body = await readSmallBody(payload);
  const rules = parseLifecycleXml(body);
  const transitionMinimum = readMinimum(request);
  await store.updateBucket(bucket, {
    settings: {
      lifecycle: formatLifecycle(rules),
      lifecycleDocument: echoLifecycle(body, rules),
      lifecycleUpdated: new Date(clock.now()).toISOString().replace(/[-:]|\.\d+/g, ""),
      transitionMinimum,
    },
  });
  return new Reply(null, { headers: { [MINIMUM_HEADER]: transitionMinimum } });
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucketLifecycle.html */
export const deleteBucketLifecycle = deleteWith({
  settings: {
    lifecycle: null,
    lifecycleDocument: null,
    lifecycleUpdated: null,
    transitionMinimum: null,
  },
});

function readMinimum({ headers }: IncomingRequest): string {
  const given = headers.get(MINIMUM_HEADER) ?? MINIMA[0];
  if (MINIMA.some((minimum) => minimum === given)) return given;
  throw invalidArgument(
    `The ${MINIMUM_HEADER} header must be ${MINIMA.join(" or ")}.`,
    MINIMUM_HEADER,
  );
}
