/**
 * ListenBucketNotification and ListenNotification, MinIO's extensions for streaming events, which
 * its SDKs and `mc watch` use. The response is a stream of JSON lines, with spaces as heartbeats.
 * https://min.io/docs/minio/linux/developers/go/API.html#ListenBucketNotification
 */

import { S3Error } from "../../../base/errors.ts";
import { eventRecord } from "../../../jobs/events/message.ts";
import { findQuery, type IncomingRequest } from "../../../base/http/incoming_request.ts";
import { LIMITS } from "../../../base/limits.ts";
import {
  BUCKET_EVENT_NAMES,
  type EventFilter,
  matchesEvent,
  type ObjectEvent,
} from "../../../store/events.ts";
import { openLines } from "./event_lines.ts";
import { parseEventName } from "./notification_rules.ts";
import { hasPolicies, isAdmin } from "../access.ts";
import { authorize } from "../authorize.ts";
import { requireAvailableBucket } from "../buckets/bucket.ts";
import type { BucketHandler, Call, Handler, Services } from "../call.ts";
import type { ServiceOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";

export const listenBucketNotification: BucketHandler = async (call) => {
  const { operation, services } = call;
  const { bucket } = operation;
  await requireAvailableBucket(services.store, bucket);
  return await listen(call, bucket, () => {
    // Each check gets a fresh policy evaluation budget. A shared budget would soon run out.
    const request = { ...call.request, effort: { left: LIMITS.policyStepsMax } };
    return authorize(operation, "listAll", { ...call, request });
  });
};

/** Streams the events of all buckets. Only administrators may subscribe. */
export const listenNotification: Handler<ServiceOperation> = async (call) => {
  if (!isAdmin(call.caller) || hasPolicies(call.caller)) throw new S3Error("AccessDenied");
  return await listen(call, undefined, () => Promise.resolve());
};

let listening = 0;

/** Opens the event stream. `checkAccess` throws once the caller has lost permission. */
async function listen(
  { request, caller, services }: Call,
  bucket: string | undefined,
  checkAccess: () => Promise<void>,
): Promise<Reply> {
  const filter = readFilter(request);
  const findCredentials = () =>
    caller.kind === "signed" && caller.identity === undefined
      ? services.keyring.find(caller.accessKeyId)
      : undefined;
  const credentials = findCredentials();
  const confirm = async () => {
    if (findCredentials() !== credentials) throw new S3Error("AccessDenied"); // Changed by a reload.
    await checkAccess();
  };
  if (listening >= LIMITS.listenersMax) {
    throw new S3Error("SlowDown", {
      message: "Too many clients are subscribed to events. Retry later.",
    });
  }
  listening++;
  const { readable, listener, ended } = openLines(
    (event) =>
      (bucket === undefined || event.bucket === bucket) && matchesEvent(filter, event)
        ? lineOf(caller.kind === "anonymous" ? withoutPrincipals(event) : event, services)
        : undefined,
    confirm,
  );
  const end = services.listening.add(listener);
  ended.then(async () => {
    listening--;
    (await end)[Symbol.dispose]();
  });
  await end;
  return new Reply(readable, { headers: { "content-type": "text/event-stream" } });
}

function readFilter(request: IncomingRequest): EventFilter {
  const events = request.query.filter(({ name }) => name === "events")
    .flatMap(({ value }) => value.split(","))
    .map((name) => parseEventName(name, BUCKET_EVENT_NAMES));
  return {
    events,
    prefix: findQuery(request, "prefix") ?? "",
    suffix: findQuery(request, "suffix") ?? "",
  };
}

/** Removes the access key ids, which anonymous callers must not see. */
function withoutPrincipals(event: ObjectEvent): ObjectEvent {
  return { ...event, bucketOwner: undefined, cause: { ...event.cause, accessKeyId: undefined } };
}

/**
 * Formats an event as a JSON line. MinIO's clients expect event names to start with "s3:". Unlike
 * a webhook's message, MinIO's stream does not encode the key.
 */
function lineOf(event: ObjectEvent, { region }: Pick<Services, "region">): string {
  const sequencer = event.timeMs.toString(16).toUpperCase().padStart(16, "0");
  const record = eventRecord(event, { region, notificationId: "", sequencer });
  const s3 = { ...record.s3, object: { ...record.s3.object, key: event.key } };
  return JSON.stringify({
    EventName: `s3:${event.name}`,
    Key: `${event.bucket}/${event.key}`,
    Records: [{ ...record, eventName: `s3:${event.name}`, s3 }],
  }) + "\n";
}
