/**
 * Responses for operations that may take long, such as completing a multipart upload or copying.
 * Clients time out and retry after a minute of silence. S3 therefore sends its 200 status early,
 * followed by whitespace until the result is known. The body of that 200 may be an error:
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_CompleteMultipartUpload.html.
 */

import type { IncomingRequest } from "../../base/http/incoming_request.ts";
import type { Log } from "../../base/log.ts";
import { errorDocument, toS3Error } from "../protocol/error_reply.ts";
import { Reply, type ReplyHeaders } from "../protocol/reply.ts";
import { XML_DECLARATION } from "../protocol/xml.ts";
import { systemTimers, waitAtMost } from "../../base/async/timers.ts";
import type { ObjectCall } from "./call.ts";

/** The delay before the 200 is sent, and the interval between whitespace heartbeats. */
const BEAT_MS = 4_000;
/**
 * The delay, in beats, if the headers will name a version. No client reads it from the body, and a
 * new version gets its id only at commit. The Java SDK has the shortest read timeout, 30 seconds.
 */
const VERSIONED_BEATS = 6;
const encoder = new TextEncoder();

/**
 * Returns the XML reply of `work`. If `work` settles within the delay, its reply or error is
 * passed through. Otherwise its document is streamed in a 200 response, whose headers come from
 * `findHeaders`. `buckets` are those whose versions the reply can name.
 */
export async function slowXmlReply(
  work: Promise<Reply>,
  { request, services: { store, log } }: Pick<ObjectCall, "request" | "services">,
  buckets: readonly string[],
  findHeaders: () => ReplyHeaders | Promise<ReplyHeaders>,
  beatMs: number = BEAT_MS,
): Promise<Reply> {
  if (await settlesWithin(work, beatMs)) return await work;
  const headers = { "content-type": "application/xml" };
  const described = Promise.try(findHeaders).then((known) => Object.assign(headers, known));
  // One timeout covers the lookups too, because they may be as slow as the work.
  const versioned = Promise.all(buckets.map((name) => store.findBucket(name))).then(
    (found) => found.some((bucket) => bucket?.versioning !== undefined) ? work : undefined,
  );
  await settlesWithin(Promise.allSettled([described, versioned]), (VERSIONED_BEATS - 1) * beatMs);
  if (await settlesWithin(work, 0)) return await work;
  const body = ReadableStream.from(beatUntilSettled(work, request, log, beatMs));
  return Object.assign(new Reply(body, { headers }), { pending: work });
}

async function* beatUntilSettled(
  work: Promise<Reply>,
  request: IncomingRequest,
  log: Log,
  beatMs: number,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  yield encoder.encode(XML_DECLARATION);
  while (!(await settlesWithin(work, beatMs))) yield encoder.encode(" ");
  const { id, method, rawPath: resource } = request;
  const { body } = await work.catch((error) =>
    new Reply(errorDocument(toS3Error(error, id, log), { id, method, resource }))
  );
  yield encoder.encode(String(body).slice(XML_DECLARATION.length));
}

async function settlesWithin(work: Promise<unknown>, ms: number): Promise<boolean> {
  const settled = work.then(() => true, () => true);
  return await waitAtMost(systemTimers, ms, settled) ?? false;
}
