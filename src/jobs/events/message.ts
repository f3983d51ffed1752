/**
 * Formats events as S3 does. See
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-content-structure.html
 */

import { isIPv4 } from "node:net";
import { plainAddress } from "../../base/http/client_address.ts";
import { MINIO_EVENT_NAMES, type ObjectEvent, type SentEvent } from "../../store/events.ts";
import { publicVersionId } from "../../store/version_id.ts";

/** The stand-in for the opaque id of the host at AWS that handled a request. */
const HOST_ID = "zs3";
/** The principal and the address of an event that no client has caused. */
const S3_ITSELF = "s3.amazonaws.com";

export interface EventContext {
  readonly region: string;
  /** The id of the notification rule that matched. */
  readonly notificationId: string;
  readonly sequencer: string;
}

/**
 * Returns the body of a webhook request. `EventName` and `Key` are included for MinIO
 * compatibility.
 */
export function webhookMessage(event: ObjectEvent, context: EventContext): string {
  return JSON.stringify({
    EventName: `s3:${event.name}`,
    Key: `${event.bucket}/${event.key}`,
    Records: [eventRecord(event, context)],
  });
}

/** Returns the body of a request to a webhook that was written for MinIO. */
export function minioWebhookMessage({ event, metadata }: SentEvent, context: EventContext): string {
  const record = eventRecord(event, context);
  const eventName = `s3:${MINIO_EVENT_NAMES[event.name] ?? event.name}`;
  const { userIdentity: { principalId }, requestParameters: { sourceIPAddress }, s3 } = record;
  const object = {
    ...s3.object,
    key: s3.object.key.replace(
      /[/!'()*]/g,
      (it) => `%${it.charCodeAt(0).toString(16).toUpperCase()}`,
    ),
    contentType: metadata?.["content-type"],
    userMetadata: metadata,
  };
  return JSON.stringify({
    EventName: eventName,
    Key: `${event.bucket}/${event.key}`,
    Records: [{
      ...record,
      eventVersion: "2.0",
      eventSource: "minio:s3",
      eventName,
      requestParameters: { principalId, region: context.region, sourceIPAddress },
      s3: { ...s3, object },
      source: { host: sourceIPAddress, port: "", userAgent: "" },
    }],
  });
}

/** Returns the body of an SQS message, which has all of S3's fields and none of MinIO's. */
export function sqsMessage(event: ObjectEvent, context: EventContext): string {
  const { by, address } = event.cause;
  const cause = by === "lifecycle" || !address
    ? { ...event.cause, accessKeyId: event.cause.accessKeyId ?? S3_ITSELF, address: S3_ITSELF }
    : { ...event.cause, address: toIpv4(address) };
  const record = eventRecord({ ...event, cause }, context);
  const responseElements = { ...record.responseElements, "x-amz-id-2": HOST_ID };
  return JSON.stringify({ Records: [{ ...record, responseElements }] });
}

/** Returns the message with which S3 validates the queue of a new rule. */
export function testMessage(bucket: string, requestId: string, timeMs: number): string {
  return JSON.stringify({
    Service: "Amazon S3",
    Event: "s3:TestEvent",
    Time: new Date(timeMs).toISOString(),
    Bucket: bucket,
    RequestId: requestId,
    HostId: HOST_ID,
  });
}

export function eventRecord(
  event: ObjectEvent,
  { region, notificationId, sequencer }: EventContext,
) {
  const { name, timeMs, bucket, key, size, etag, bucketOwner, cause } = event;
  const versionId = event.versionId && publicVersionId(event.versionId);
  const isBasicEvent = /^Object(Created|Removed|Accessed):/.test(name);
  return {
    eventVersion: isBasicEvent ? "2.1" : "2.3",
    eventSource: "aws:s3",
    awsRegion: region,
    eventTime: new Date(timeMs).toISOString(),
    eventName: name,
    userIdentity: { principalId: cause.accessKeyId ?? "" },
    requestParameters: { sourceIPAddress: cause.address ?? "" },
    responseElements: { "x-amz-request-id": cause.requestId ?? "" },
    s3: {
      s3SchemaVersion: "1.0",
      configurationId: notificationId,
      bucket: {
        name: bucket,
        ownerIdentity: { principalId: bucketOwner ?? "" },
        arn: `arn:aws:s3:::${bucket}`,
      },
      object: { key: encodeKey(key), size, eTag: etag, versionId, sequencer },
    },
  };
}

/**
 * Returns an IPv4 address for a client, because the Powertools parser for TypeScript rejects any
 * other. An IPv6 client on another machine gets the unspecified address.
 */
function toIpv4(address: string): string {
  const plain = address === "::1" ? "127.0.0.1" : plainAddress(address);
  return isIPv4(plain) ? plain : "0.0.0.0";
}

/** Form-encodes a key, but preserves its slashes. */
function encodeKey(key: string): string {
  return encodeURIComponent(key).replaceAll("%20", "+").replaceAll("%2F", "/");
}
