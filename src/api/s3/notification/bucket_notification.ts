/** GetBucketNotificationConfiguration, PutBucketNotificationConfiguration. */

import { readSmallBody } from "../../auth/body/payload.ts";
import { findWebhook } from "../../../jobs/events/webhook.ts";
import { parseNotifications } from "../../../store/events.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { xmlReply } from "../../protocol/xml.ts";
import { requireBucket } from "../buckets/bucket.ts";
import { notificationDocument, parseNotificationXml } from "./notification_rules.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketNotificationConfiguration.html */
export const getBucketNotification: Handler<BucketOperation> = async ({ operation, services }) => {
  const { settings } = await requireBucket(services.store, operation.bucket);
  return xmlReply(notificationDocument(parseNotifications(settings?.notification)));
};

/**
 * Replaces the bucket's notification rules. An empty document removes them all.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketNotificationConfiguration.html
 */
export const putBucketNotification: Handler<BucketOperation> = async (call) => {
  const { operation: { bucket }, payload, services: { store, webhooks, readEvents } } = call;
  const body = await readSmallBody(payload);
  const notifications = parseNotificationXml(
    body,
    (arn) => findWebhook(webhooks, arn) !== undefined,
    (arn) => findWebhook(webhooks, arn)?.isMinio === true,
  );
  const notification = notifications.length === 0 ? null : JSON.stringify(notifications);
  await store.updateBucket(bucket, { settings: { notification } });
  readEvents.setNotifications(bucket, notifications);
  return new Reply(null);
};
