/** Recognizes the requests that may be calls to SQS. Every server loads this file. */

import { splitUrl } from "../../../base/http/incoming_request.ts";
import { findService } from "../other_services.ts";
import { isQueuePath } from "./queue_urls.ts";

/**
 * Returns whether the headers name SQS, or the request has the form of an unsigned call in the
 * query protocol. A request of the second kind may still be for S3 or STS.
 */
export function mayBeSqsCall(request: Request): boolean {
  const { method, headers, url } = request;
  const service = findService(request);
  if (service !== undefined || headers.has("authorization")) return service === "sqs";
  const { rawPath, rawQuery } = splitUrl(url);
  if (rawPath !== "/" && !isQueuePath(rawPath)) return false;
  if (/(?:^|&)Action=/.test(rawQuery)) return method === "GET" || method === "POST";
  return method === "POST" && isForm(headers);
}

function isForm(headers: Headers): boolean {
  return /^application\/x-www-form-urlencoded\b/i.test(headers.get("content-type") ?? "");
}
