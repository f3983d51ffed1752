/**
 * Translates SQS's calls and responses between a client and the operator's service. Each side sees
 * queue URLs with the address that it knows, and everything else is unchanged.
 */

import { S3Error } from "../../../base/errors.ts";
import type { IncomingRequest } from "../../../base/http/incoming_request.ts";
import { findJsonObject } from "../../../base/json.ts";
import { ACCOUNT } from "../../auth/keyring.ts";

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
/** Matches the end of a queue's URL or a bare name, and captures the account and the name. */
const QUEUE = /(?:^|\/)(?:(\d{12})\/)?([\w-]{1,80}(?:\.fifo)?)\/?$/;
const SIGNED_REGION = /\/\d{8}\/([a-z0-9-]{1,64})\/sqs\/aws4_request/;
/** Matches the region in a host name such as `sqs.REGION.NAME`, or in `/queue/REGION/…`. */
const URL_REGION = /(?:^sqs\.|\/queue\/)([a-z]{2}(?:-[a-z]+)+-\d)[./]/;

/** Returns whether the query or the form of an unsigned request names an action of SQS. */
export function namesSqsAction({ rawQuery }: Received, body: string): boolean {
  return SQS_ACTION.test(parseParameters(rawQuery, body).get("Action") ?? "");
}

/** Returns the call for the service at `endpoint`. Throws InvalidAction or InvalidRequest. */
export function parseSqsCall(
  request: Received,
  body: string,
  { endpoint, region: defaultRegion }: { readonly endpoint: string; readonly region: string },
): SqsCall {
  const { headers, rawPath, rawQuery } = request;
  const credential = headers.get("authorization") ??
    new URLSearchParams(rawQuery).get("X-Amz-Credential") ?? "";
  const region = SIGNED_REGION.exec(credential)?.[1] ??
    URL_REGION.exec(`${headers.get("host")}${rawPath}`)?.[1] ?? defaultRegion;
  const passed = Object.fromEntries([...headers].filter(([name]) => PASSED_HEADERS.includes(name)));
  const target = headers.get("x-amz-target");
  if (target === undefined) {
    const parameters = parseParameters(rawQuery, body);
    const action = requireAction(parameters.get("Action") ?? "");
    // Older SDKs send a call to the queue's URL, instead of naming the queue in a parameter.
    const queue = parameters.get("QueueUrl") ?? (rawPath === "/" ? undefined : rawPath);
    if (queue !== undefined) parameters.set("QueueUrl", moveQueueUrl(queue, endpoint));
    return {
      action,
      region,
      headers: { ...passed, "content-type": FORM_TYPE },
      body: `${parameters}`,
    };
  }
  const action = requireAction(target.replace(/^AmazonSQS\./, ""));
  const fields = findJsonObject(body || "{}");
  if (fields === undefined) {
    throw new S3Error("InvalidRequest", { message: "The body must be a JSON object." });
  }
  if (typeof fields["QueueUrl"] === "string") {
    fields["QueueUrl"] = moveQueueUrl(fields["QueueUrl"], endpoint);
  }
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
  const move = (url: unknown): string => moveQueueUrl(String(url), origin);
  const fields = findJsonObject(body);
  if (fields === undefined) return body.replace(/(?<=<QueueUrl>)[^<]+/g, move);
  for (const [name, value] of Object.entries(fields)) {
    if (!/^QueueUrls?$/i.test(name) || value === null) continue;
    fields[name] = Array.isArray(value) ? value.map(move) : move(value);
  }
  return JSON.stringify(fields);
}

/** Returns the queue's URL below `base`. A malformed URL is left for the service to reject. */
function moveQueueUrl(url: string, base: string): string {
  const [, account = ACCOUNT, name] = QUEUE.exec(url) ?? [];
  return name === undefined ? url : `${base}/${account}/${name}`;
}

function parseParameters(rawQuery: string, body: string): URLSearchParams {
  const all = [...new URLSearchParams(`${rawQuery}&${body}`)];
  return new URLSearchParams(all.filter(([name]) => !SIGNATURE_PARAMETER.test(name)));
}

function requireAction(name: string): string {
  if (/^[A-Za-z]{1,64}$/.test(name)) return name;
  throw new S3Error("InvalidAction", { message: "The request names no action of SQS." });
}
