/** Parses a Signature Version 2 `Authorization` header or presigned URL, without verifying it. */

import { accessDenied, invalidArgument } from "../../base/errors.ts";
import { fromHeaderText } from "../../base/http/header_text.ts";
import type { IncomingRequest } from "../../base/http/incoming_request.ts";
import type { HeaderClaimV2, PresignedClaimV2 } from "./signature_v2.ts";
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

/**
 * Parses the query. Like S3, this throws AccessDenied for a missing, empty or repeated parameter,
 * and for a malformed Expires. The lifetime is not limited, because the URL has no signing time.
 */
export function parsePresignedV2(request: IncomingRequest): PresignedClaimV2 {
  const accessKeyId = requiredParameter(request, "AWSAccessKeyId");
  const signature = requiredParameter(request, "Signature");
  const expires = requiredParameter(request, "Expires");
  if (!/^\d{1,12}$/.test(expires)) {
    throw accessDenied(`Invalid date (should be seconds since epoch): ${expires}`);
  }
  const expiresMs = Number(expires) * 1000;
  return { form: "presigned", accessKeyId, signature, dateLine: expires, expiresMs };
}

function requiredParameter(request: IncomingRequest, name: string): string {
  const [parameter, another] = request.query.filter((each) => each.name === name);
  if (parameter !== undefined && parameter.value !== "" && another === undefined) {
    return parameter.value;
  }
  throw accessDenied(
    "Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters",
  );
}
