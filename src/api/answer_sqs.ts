/** Passes SQS's calls to the operator's service. Only `zs3 localstack --sqs-endpoint` loads it. */

import { accessDenied, S3Error } from "../base/errors.ts";
import {
  authorityOf,
  type IncomingRequest,
  openIncomingRequest,
} from "../base/http/incoming_request.ts";
import { rawRequest, streamSource } from "../base/http/raw_request.ts";
import { whenAbandoned } from "../base/http/when_abandoned.ts";
import { LIMITS } from "../base/limits.ts";
import { isBucketName } from "../store/names.ts";
import { openPayload, readSmallBody } from "./auth/body/payload.ts";
import { findService, jsonError } from "./localstack/other_services.ts";
import {
  JSON_TYPE,
  namesSqsAction,
  parseSqsCall,
  translateResponse,
} from "./localstack/sqs/calls.ts";
import type { SqsUpstream } from "./localstack/sqs/sqs_upstream.ts";
import { errorMessage, errorReply, statusOf } from "./protocol/error_reply.ts";
import { Reply, type ReplyHeaders } from "./protocol/reply.ts";
import { findCorsDecision } from "./s3/cors.ts";
import { bucketOfHost } from "./s3/recognize.ts";
import type { Exchange } from "./s3/request_log.ts";
import { foreignHost, hasForeignHost, refuseForeignPage } from "./s3/web_pages.ts";
import type { ServerState } from "./server_state.ts";

const UNVERIFIED = {
  caller: { kind: "anonymous" },
  signing: undefined,
  contentSha256: undefined,
} as const;
/** The response headers that SDKs read. The service's CORS headers must not reach a page. */
const PASSED_HEADERS: readonly string[] = [
  "x-amzn-requestid",
  "x-amzn-errortype",
  "x-amzn-query-error",
];
/** Matches a host that needs no escaping in a queue's URL. */
const AUTHORITY = /^[\w.:[\]-]+$/;

/**
 * Answers a request that satisfies `mayBeSqsCall`. If it turns out to be for S3 or STS, returns the
 * request that the dispatcher must answer instead, with an unread body.
 */
export async function answerSqs(
  state: ServerState,
  exchange: Exchange,
  upstream: SqsUpstream,
): Promise<Reply | Request> {
  const { raw, info, requestId, progress } = exchange;
  const isCertain = findService(raw) === "sqs";
  if (!isCertain && await addressesBucket(state, raw)) return raw;
  const isJson = raw.headers.has("x-amz-target");
  progress.replyToError = (error) =>
    isJson
      ? jsonError(statusOf(error), error.code, errorMessage(error), raw.method)
      : errorReply(error, { id: requestId, method: raw.method, resource: "/", isAction: true });
  const request = openIncomingRequest(raw, requestId, progress.sender);
  // Without a name in the headers, only the body tells SQS from STS, which has its own checks.
  if (isCertain) await admitCaller(state, exchange, request);

  const payload = openPayload(request, UNVERIFIED, { idleMsMax: state.bodyIdleMsMax });
  const bytesMax = LIMITS.sqsRequestBytesMax;
  const length = payload.present ? payload.length : 0;
  using _memory = await state.memory.take(length, UNVERIFIED.caller, bytesMax);
  const bytes = await readSmallBody(payload, bytesMax);
  const body = new TextDecoder().decode(bytes);
  if (!isCertain) {
    if (!namesSqsAction(request, body)) {
      delete progress.replyToError;
      if (raw.method === "GET") return raw;
      return rawRequest(raw.method, raw.url, raw.headers, streamSource(new Blob([bytes]).stream()));
    }
    await admitCaller(state, exchange, request);
  }

  upstream.refuseOwnCall(raw.headers);
  const { endpoint } = upstream;
  const call = parseSqsCall(request, body, { endpoint, region: state.services.region });
  const response = await upstream.send(call, whenAbandoned(raw, info));
  const headers: ReplyHeaders = { "content-type": isJson ? JSON_TYPE : "text/xml" };
  for (const [name, value] of response.headers) {
    if (PASSED_HEADERS.includes(name)) headers[name] = value;
  }
  const { status } = response;
  const origin = `${request.isSecure ? "https" : "http"}://${authorityOf(raw)}`;
  const text = status === 200 ? translateResponse(call, response.body, origin) : response.body;
  return new Reply(text || null, { status, headers });
}

/** Returns whether the URL is in an existing bucket, such as one that is named `queue`. */
async function addressesBucket({ domains, services }: ServerState, raw: Request): Promise<boolean> {
  const bucket = bucketOfHost(authorityOf(raw), domains) ?? raw.url.split(/[/?]/)[3] ?? "";
  return isBucketName(bucket) && await services.store.findBucket(bucket) !== undefined;
}

/** Applies the rules for foreign hosts and pages, and records the CORS decision. */
async function admitCaller(
  { domains, websiteDomains, services }: ServerState,
  { raw, progress }: Exchange,
  request: IncomingRequest,
): Promise<void> {
  const { method, headers } = request;
  progress.operation = "Sqs";
  if (hasForeignHost(raw.url, domains) || !AUTHORITY.test(authorityOf(raw))) throw foreignHost();
  progress.cors = await findCorsDecision(request, { kind: "service", name: "Sqs" }, services);
  refuseForeignPage(request, progress.cors, websiteDomains, { isForBucket: false });
  if (method === "POST") return;
  if (method !== "GET") throw new S3Error("MethodNotAllowed", { headers: { allow: "GET, POST" } });
  // Over plain HTTP, a foreign page's request for an image shows nothing of that page.
  const showsPage = headers.has("origin") || headers.has("sec-fetch-site");
  if (!showsPage && headers.get("user-agent")?.startsWith("Mozilla/")) {
    throw accessDenied("A browser must send this call with POST, so that it shows its page.");
  }
}
