/** Parses the query of a Signature Version 4 presigned URL, without verifying it. */

import { S3Error } from "../../base/errors.ts";
import type { IncomingRequest, QueryParameter } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import { findTimestampMs } from "./request_time.ts";
import {
  ALGORITHM,
  type ErrorFactory,
  type ExpectedRegion,
  parseCredential,
  parseSignedHeaders,
  type PresignedClaim,
  refuseEcdsa,
} from "./signature_claim.ts";

export const UNSIGNED_PAYLOAD = "UNSIGNED-PAYLOAD";

/** Returns which signature versions a query carries. */
export function signatureOfQuery(
  query: readonly QueryParameter[],
): "none" | "v2" | "v4" | "both" {
  let isV2 = false;
  let isV4 = false;
  for (const { name } of query) {
    if (name === "AWSAccessKeyId" || name === "Signature") isV2 = true;
    if (name === "X-Amz-Algorithm" || name === "X-Amz-Credential" || name === "X-Amz-Signature") {
      isV4 = true;
    }
  }
  if (isV2 && isV4) return "both";
  if (isV2) return "v2";
  return isV4 ? "v4" : "none";
}

/** Parses the query. Throws AuthorizationQueryParametersError, or NotImplemented for ECDSA. */
export function parsePresignedQuery(
  request: IncomingRequest,
  region: ExpectedRegion,
): PresignedClaim {
  checkAlgorithm(requiredParameter(request, "X-Amz-Algorithm"));
  const credentialText = requiredParameter(request, "X-Amz-Credential");
  const signature = requiredParameter(request, "X-Amz-Signature");
  const timestamp = requiredParameter(request, "X-Amz-Date");
  const signedHeadersText = requiredParameter(request, "X-Amz-SignedHeaders");
  const expiresSeconds = parseExpires(requiredParameter(request, "X-Amz-Expires"));
  const { timeMs, credential } = parseScope(credentialText, timestamp, region);
  const signedHeaders = parseSignedHeaders(signedHeadersText, badQuery);
  const contentSha256 = contentSha256Of(request, signedHeaders);
  return {
    form: "presigned",
    credential,
    timestamp,
    sentTimestamp: timestamp,
    timeMs,
    expiresSeconds,
    signedHeaders,
    signature,
    contentSha256,
  };
}

/** Returns a parameter's value. Throws if it is missing, empty or repeated. */
function requiredParameter(request: IncomingRequest, name: string): string {
  const value = optionalParameter(request, name);
  if (value !== undefined && value !== "") return value;
  throw badQuery(
    "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, " +
      "X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.",
  );
}

function optionalParameter(request: IncomingRequest, name: string): string | undefined {
  let found: string | undefined;
  for (const parameter of request.query) {
    if (parameter.name !== name) continue;
    if (found !== undefined) throw badQuery(`${name} must be given only once.`);
    found = parameter.value;
  }
  return found;
}

/** Validates the X-Amz-Algorithm of a URL or form. */
export function checkAlgorithm(algorithm: string): void {
  refuseEcdsa(algorithm);
  if (algorithm !== ALGORITHM) throw badQuery(`X-Amz-Algorithm only supports "${ALGORITHM}".`);
}

/** Parses the X-Amz-Credential and X-Amz-Date of a URL or form. */
export function parseScope(credential: string, timestamp: string, region: ExpectedRegion) {
  const timeMs = findTimestampMs(timestamp);
  if (timeMs === undefined) {
    throw badQuery(`X-Amz-Date must be in the ISO8601 Long Format "yyyyMMdd'T'HHmmss'Z'"`);
  }
  return { timeMs, credential: parseCredential(credential, timestamp, region, badCredential) };
}

/** Parses X-Amz-Expires. Like S3, this accepts 0, which yields an already expired URL. */
function parseExpires(text: string): number {
  if (!/^-?\d{1,19}$/.test(text)) throw badQuery("X-Amz-Expires should be a number");
  const seconds = Number(text);
  if (seconds < 0) throw badQuery("X-Amz-Expires must be non-negative");
  if (seconds <= LIMITS.presignedExpiresSecondsMax) return seconds;
  throw badQuery(
    "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be " +
      `less than ${LIMITS.presignedExpiresSecondsMax} seconds`,
  );
}

/**
 * Returns the body hash from a signed header or from the query, where some SDKs put it and MinIO
 * accepts it. Most presigned URLs leave the payload unsigned.
 */
function contentSha256Of(request: IncomingRequest, signedHeaders: readonly string[]): string {
  const header = signedHeaders.includes("x-amz-content-sha256")
    ? request.headers.get("x-amz-content-sha256")
    : undefined;
  return header ?? optionalParameter(request, "X-Amz-Content-Sha256") ?? UNSIGNED_PAYLOAD;
}

const badQuery: ErrorFactory = (reason, details = {}) =>
  new S3Error("AuthorizationQueryParametersError", { message: reason, details });

const badCredential: ErrorFactory = (reason, details) =>
  badQuery(`Error parsing the X-Amz-Credential parameter; ${reason}`, details);
