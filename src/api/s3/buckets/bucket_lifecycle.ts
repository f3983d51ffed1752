/** The operations on a bucket's lifecycle configuration. */

import { invalidArgument } from "../../../base/errors.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { findQuery } from "../../../base/http/incoming_request.ts";
import { Reply } from "../../protocol/reply.ts";
import { markup, xmlReply } from "../../protocol/xml.ts";
import { deleteWith, notConfigured, requireBucket } from "./bucket.ts";
import type { Setting } from "../call.ts";
import {
  echoLifecycle,
  formatLifecycle,
  lifecycleDocument,
  parseLifecycleXml,
} from "./lifecycle_rules.ts";
import { parseStoredLifecycle } from "../../../store/rules/lifecycle.ts";
import { formatTimestamp } from "../../auth/request_time.ts";

/**
 * The header for the minimum size of objects that lifecycle rules transition. zs3 never transitions
 * objects, but stores the value because clients read it back and compare.
 */
const MINIMUM_HEADER = "x-amz-transition-default-minimum-object-size";
const MINIMA = ["all_storage_classes_128K", "varies_by_storage_class"] as const;
/** MinIO's header for the time of the last change, such as 20260102T030405Z. */
const UPDATED_HEADER = "x-minio-lifecycleconfig-updatedat";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketLifecycleConfiguration.html */
export const LIFECYCLE: Setting = {
  async GetBucketLifecycleConfiguration({ operation, request, services }) {
    const { name, settings = {} } = await requireBucket(services.store, operation.bucket);
    const rules = settings.lifecycle ?? notConfigured("NoSuchLifecycleConfiguration", name);
    const { lifecycleDocument: document, transitionMinimum = MINIMA[0] } = settings;
    const updated = findQuery(request, "withUpdatedAt") === "true" && settings.lifecycleUpdated;
    return xmlReply(
      document === undefined ? lifecycleDocument(parseStoredLifecycle(rules)) : markup(document),
      { [MINIMUM_HEADER]: transitionMinimum, ...(updated && { [UPDATED_HEADER]: updated }) },
    );
  },
  async PutBucketLifecycleConfiguration({ operation, request, payload, services }) {
    const body = await readSmallBody(payload);
    const rules = parseLifecycleXml(body);
    const transitionMinimum = request.headers.get(MINIMUM_HEADER) ?? MINIMA[0];
    if (!MINIMA.some((minimum) => minimum === transitionMinimum)) {
      const message = `The ${MINIMUM_HEADER} header must be ${MINIMA.join(" or ")}.`;
      throw invalidArgument(message, MINIMUM_HEADER);
    }
    await services.store.updateBucket(operation.bucket, {
      settings: {
        lifecycle: formatLifecycle(rules),
        lifecycleDocument: echoLifecycle(body, rules),
        lifecycleUpdated: formatTimestamp(services.clock.now()),
        transitionMinimum,
      },
    });
    return new Reply(null, { headers: { [MINIMUM_HEADER]: transitionMinimum } });
  },
  DeleteBucketLifecycle: deleteWith({
    settings: {
      lifecycle: null,
      lifecycleDocument: null,
      lifecycleUpdated: null,
      transitionMinimum: null,
    },
  }),
};
