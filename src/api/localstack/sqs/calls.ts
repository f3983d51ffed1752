/**
 * Translates SQS's calls and responses between a client and the operator's service. Each side sees
 * queue URLs with the address that it knows, and everything else is unchanged.
 */

import { S3Error } from "../../../base/errors.ts";
import type { IncomingRequest } from "../../../base/http/incoming_request.ts";
import { findJsonObject, hasMoreJsonValues } from "../../../base/json.ts";
import { LIMITS } from "../../../base/limits.ts";
import { findUrlRegion, isQueuePath, moveQueueUrl, toClientUrl } from "./queue_urls.ts";

/** A call in the JSON protocol or the query protocol, as it is sent to the service. */
export interface SqsCall {
  readonly action: string;
  /** The region for which the call is signed. */
  readonly region: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

type Received = Pick<IncomingRequest, "headers" | "rawPath" | "rawQuery">;

export const JSON_TYPE = "application/x-amz-json-1.0";
const FORM_TYPE = "application/x-www-form-urlencoded; charset=utf-8";
/** The request headers that affect a response or a message's attributes. */
const PASSED_HEADERS: readonly string[] = ["x-amzn-query-mode", "x-amzn-trace-id"];
/** The parameters of a signature, which is not valid for the service's address. */
const SIGNATURE_PARAMETER = /^(?:X-Amz-.*|AWSAccessKeyId|Signature\w*|SecurityToken)$/i;

/** Matches the names of SQS's actions, none of which IAM or STS has. */
const SQS_ACTION = /^(?:[A-Za-z]*(?:Queue|Message)[A-Za-z]*|(?:Add|Remove)Permission)$/;
const RETURNS_URLS = /^(?:CreateQueue|GetQueueUrl|ListQueues|ListDeadLetterSourceQueues)$/;
const SIGNED_REGION = /\/\d{8}\/([a-z0-9-]{1,64})\/sqs\/aws4_request/;

/**
 * Returns whether the query or the form of an unsigned request names an action of SQS. Throws
 * InvalidRequest.
 */
export function namesSqsAction({ rawQuery }: Received, body: string): boolean {
  return SQS_ACTION.test(parseParameters(rawQuery, body).get("Action") ?? "");
}

/**
 * Returns the call for the service at `endpoint`. As in LocalStack, a region in the queue's URL
 * takes precedence over that of the signature. Throws InvalidAction or InvalidRequest.
 */
export function parseSqsCall(
  request: Received,
  body: string,
  { endpoint, region: defaultRegion }: { readonly endpoint: string; readonly region: string },
): SqsCall {
  const { headers, rawPath, rawQuery } = request;
  const credential = headers.get("authorization") ??
    new URLSearchParams(rawQuery).get("X-Amz-Credential") ?? "";
  const ownUrl = `http://${headers.get("host")}${rawPath}`;
  // Older SDKs send a call to the queue's URL, instead of naming the queue in a parameter.
  const addressed = isQueuePath(rawPath) ? ownUrl : undefined;
  const callerRegion = SIGNED_REGION.exec(credential)?.[1] ?? findUrlRegion(ownUrl) ??
    defaultRegion;
  const passed = Object.fromEntries([...headers].filter(([name]) => PASSED_HEADERS.includes(name)));
  const target = headers.get("x-amz-target");
  if (target === undefined) {
    const parameters = parseParameters(rawQuery, body);
    const action = requireAction(parameters.get("Action") ?? "");
    const queue = parameters.get("QueueUrl") || (rawPath === "/" ? undefined : ownUrl);
    if (queue !== undefined) parameters.set("QueueUrl", moveQueueUrl(queue, endpoint));
    return {
      action,
      region: findUrlRegion(queue) ?? findUrlRegion(addressed) ?? callerRegion,
      headers: { ...passed, "content-type": FORM_TYPE },
      body: `${parameters}`,
    };
  }
  const action = requireAction(target.replace(/^AmazonSQS\./, ""));
  if (hasMoreJsonValues(body, LIMITS.sqsParametersMax)) throw tooManyParameters();
  const fields = findJsonObject(body || "{}");
  if (fields === undefined) {
    throw new S3Error("InvalidRequest", { message: "The body must be a JSON object." });
  }
  const named = fields["QueueUrl"] || addressed;
  const queue = typeof named === "string" ? named : undefined;
  if (queue !== undefined) fields["QueueUrl"] = moveQueueUrl(queue, endpoint);
  const region = findUrlRegion(queue) ?? callerRegion;
  const own = { "content-type": JSON_TYPE, "x-amz-target": `AmazonSQS.${action}` };
  return { action, region, headers: { ...passed, ...own }, body: JSON.stringify(fields) };
}

/** Returns the body of a successful response for a client that reaches this server at `origin`. */
export function translateResponse(
  { action, region }: SqsCall,
  body: string,
  origin: string,
): string {
  // By default, ElasticMQ's ARNs have its name in place of a region, which some tools reject.
  if (action === "GetQueueAttributes") {
    return body.replaceAll("arn:aws:sqs:elasticmq:", `arn:aws:sqs:${region}:`);
  }
  if (!RETURNS_URLS.test(action)) return body;
  const move = (url: unknown): string => toClientUrl(String(url), origin, region);
  const fields = findJsonObject(body);
  if (fields === undefined) return body.replace(/(?<=<QueueUrl>)[^<]+/g, move);
  for (const [name, value] of Object.entries(fields)) {
    if (!/^QueueUrls?$/i.test(name) || value === null) continue;
    fields[name] = Array.isArray(value) ? value.map(move) : move(value);
  }
  return JSON.stringify(fields);
}

function parseParameters(rawQuery: string, body: string): URLSearchParams {
  const { sqsParametersMax: countMax } = LIMITS;
  if (body.split("&", countMax + 1).length > countMax) throw tooManyParameters();
  const all = [...new URLSearchParams(`${rawQuery}&${body}`)];
  return new URLSearchParams(all.filter(([name]) => !SIGNATURE_PARAMETER.test(name)));
}

function tooManyParameters(): S3Error {
  const message = `The call must have at most ${LIMITS.sqsParametersMax} parameters.`;
  return new S3Error("InvalidRequest", { message });
}

function requireAction(name: string): string {
  if (/^[A-Za-z]{1,64}$/.test(name)) return name;
  throw new S3Error("InvalidAction", { message: "The request names no action of SQS." });
}
