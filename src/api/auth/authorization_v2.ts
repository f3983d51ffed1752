/**
 * Parses the Signature Version 2 `Authorization` header, `AWS key:signature`, without verifying it.
 */

import { fromHeaderText } from "../../base/http/header_text.ts";
import type { IncomingRequest } from "../../base/http/incoming_request.ts";
import { invalidArgument } from "../protocol/invalid_argument.ts";
import type { HeaderClaimV2 } from "./signature_v2.ts";
import { requireRequestTime } from "./request_time.ts";

/** The prefix of a Version 2 header. */
export const SCHEME_V2 = "AWS ";

/** Returns whether the request has a Version 2 Authorization header. */
export function hasAuthorizationV2({ headers }: IncomingRequest): boolean {
  return headers.get("authorization")?.startsWith(SCHEME_V2) ?? false;
}

/**
 * Parses the header. Throws InvalidArgument if the access key or signature is missing, and
 * AccessDenied if the request has no date.
 */
export function parseAuthorizationV2(request: IncomingRequest): HeaderClaimV2 {
  const parameters = request.headers.get("authorization")?.slice(SCHEME_V2.length) ?? "";
  const colon = parameters.lastIndexOf(":");
  if (colon < 1 || colon === parameters.length - 1) {
    throw invalidArgument(
      "AWS authorization header is invalid.  Expected AwsAccessKeyId:signature",
      "Authorization",
    );
  }
  const time = requireRequestTime(request);
  return {
    form: "header",
    accessKeyId: fromHeaderText(parameters.slice(0, colon)),
    signature: parameters.slice(colon + 1),
    // x-amz-date is signed among the x-amz-* headers.
    dateLine: request.headers.has("x-amz-date") ? "" : time.sent,
    timestamp: time.timestamp,
    timeMs: time.ms,
  };
}
