/**
 * Defines the unverified Signature Version 4 fields of a request, and parses them from the
 * Authorization header. Presigned URLs are parsed in presigned_query.ts.
 */

import { invalidArgument, invalidRequest, notImplemented, S3Error } from "../../base/errors.ts";
import { fromHeaderText } from "../../base/http/header_text.ts";
import type { IncomingRequest } from "../../base/http/incoming_request.ts";
import { memoizeLast } from "../../base/memoize_last.ts";
import { type RequestTime, requireRequestTime } from "./request_time.ts";
import { EMPTY_SHA256 } from "./signature.ts";

export const ALGORITHM = "AWS4-HMAC-SHA256";

export type SignatureClaim = HeaderClaim | PresignedClaim;

export interface HeaderClaim extends AnyClaim {
  readonly form: "header";
}

export interface PresignedClaim extends AnyClaim {
  readonly form: "presigned";
  /** The lifetime of the URL, counted from its signing time. */
  readonly expiresSeconds: number;
}

interface AnyClaim extends RequestTime {
  readonly credential: Credential;
  /** The signed header names, in lowercase and sorted. */
  readonly signedHeaders: readonly string[];
  /** The signature as it was sent, which may be malformed. */
  readonly signature: string;
  /** The last line of the canonical request, which is a body hash or the name of a payload mode. */
  readonly contentSha256: string;
}

/** A parsed credential, such as `ACCESS_KEY/20130524/us-east-1/s3/aws4_request`. */
export interface Credential {
  readonly accessKeyId: string;
  /** The date as YYYYMMDD. */
  readonly date: string;
  readonly region: string;
  /** The service: "s3", "iam" or "sts". */
  readonly service: string;
  /** The credential scope, `date/region/service/aws4_request`. */
  readonly scope: string;
}

/**
 * Builds the error for a malformed field. Headers, queries and forms each have their own error code
 * and wording.
 */
export type ErrorFactory = (reason: string, details?: Readonly<Record<string, string>>) => S3Error;

/**
 * The region that signatures must name. Undefined accepts any region, including the empty one that
 * some MinIO clients send.
 */
export type ExpectedRegion = string | undefined;

/**
 * Parses the `Authorization` header. `actionSha256` is the body hash of an IAM or STS request.
 *
 * Throws AuthorizationHeaderMalformed, AccessDenied (no date), InvalidRequest (a body without
 * `x-amz-content-sha256`), NotImplemented (ECDSA) or InvalidArgument (an unknown scheme).
 */
export function parseAuthorizationHeader(
  authorization: string,
  request: IncomingRequest,
  region: ExpectedRegion,
  actionSha256?: string,
): HeaderClaim {
  const [scheme = ""] = authorization.split(" ", 1);
  if (scheme !== ALGORITHM) throw unsupportedScheme(scheme);
  const { credential, signedHeaders, signature } = splitComponents(authorization);
  const { timeMs, timestamp, sentTimestamp } = requireRequestTime(request);
  const contentSha256 = actionSha256 ?? request.headers.get("x-amz-content-sha256") ??
    requireEmptyBodyHash(request);
  const services = actionSha256 === undefined ? S3 : ACTIONS;
  return {
    form: "header",
    credential: parseCredential(credential, timestamp, region, malformed, services),
    timestamp,
    sentTimestamp,
    timeMs,
    signedHeaders: parseSignedHeaders(signedHeaders, malformed),
    signature,
    contentSha256,
  };
}

/**
 * Returns the body hash for clients that omit `x-amz-content-sha256`, such as `curl --aws-sigv4`
 * 7.88 in Debian 12. AWS rejects them, but MinIO accepts them. Throws InvalidRequest if there is a
 * body, because the body would be unsigned.
 */
function requireEmptyBodyHash({ headers }: IncomingRequest): string {
  const length = headers.get("content-length") ?? "0";
  if (length === "0" && !headers.has("transfer-encoding")) return EMPTY_SHA256;
  throw invalidRequest(
    "Missing required header for this request: x-amz-content-sha256. With curl, add -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD'.",
  );
}

/** Throws NotImplemented for the algorithm of Signature Version 4A. */
export function refuseEcdsa(algorithm: string): void {
  if (algorithm !== "AWS4-ECDSA-P256-SHA256") return;
  throw notImplemented(
    `Signature Version 4A (${algorithm}) is not implemented. Please use ${ALGORITHM}.`,
  );
}

function unsupportedScheme(scheme: string): S3Error {
  refuseEcdsa(scheme);
  const hint = /^(?:basic|bearer)$/i.test(scheme)
    ? ". A token is accepted only for the entries of a cache. See `zs3 cache list`."
    : "";
  return invalidArgument(`Unsupported Authorization Type${hint}`, "Authorization");
}

interface Components {
  readonly credential: string;
  readonly signedHeaders: string;
  readonly signature: string;
}

/** The format that almost all clients use, which gets a fast path. */
const USUAL_FORM =
  /^AWS4-HMAC-SHA256 Credential=([^,\s]+), ?SignedHeaders=([^,\s]+), ?Signature=([^,\s]+)$/;

/** Splits `Credential=…, SignedHeaders=…, Signature=…`. Each must occur once, in any order. */
function splitComponents(authorization: string): Components {
  const [, usualCredential, usualNames, usualSignature] = USUAL_FORM.exec(authorization) ?? [];
  if (usualCredential !== undefined && usualNames !== undefined && usualSignature !== undefined) {
    return { credential: usualCredential, signedHeaders: usualNames, signature: usualSignature };
  }
  const values = new Map<string, string>();
  for (const part of authorization.slice(ALGORITHM.length).split(",")) {
    const component = part.trim();
    const equals = component.indexOf("=");
    const name = component.slice(0, equals);
    if (equals <= 0 || equals === component.length - 1 || values.has(name)) {
      throw malformed(`the authorization component "${component}" is malformed.`);
    }
    values.set(name, component.slice(equals + 1));
  }
  const credential = values.get("Credential");
  const signedHeaders = values.get("SignedHeaders");
  const signature = values.get("Signature");
  const isComplete = credential !== undefined && signedHeaders !== undefined &&
    signature !== undefined && values.size === 3;
  if (isComplete) return { credential, signedHeaders, signature };
  throw malformed(
    "the authorization header requires three components: Credential, SignedHeaders, and Signature.",
  );
}

const malformed: ErrorFactory = (reason, details = {}) =>
  new S3Error("AuthorizationHeaderMalformed", {
    message: `The authorization header is malformed; ${reason}`,
    details,
  });

const S3 = ["s3"];
const ACTIONS = ["iam", "sts"];

/**
 * Parses a credential, whose access key may contain slashes. Throws the error from `makeError` if
 * it is malformed or has the wrong service, region or date.
 */
export function parseCredential(
  text: string,
  timestamp: string,
  region: ExpectedRegion,
  makeError: ErrorFactory,
  services: readonly string[] = S3,
): Credential {
  const { accessKeyId, date, region: signedRegion, service, terminator, scope } = splitCredential(
    text,
  );
  if (accessKeyId === "" || signedRegion === undefined || !/^\d{8}$/.test(date)) {
    throw makeError(
      `the Credential is mal-formed; expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".`,
    );
  }
  if (service === undefined || !services.includes(service)) {
    throw makeError(
      `incorrect service "${service}". This endpoint belongs to "${services.join('" and "')}".`,
    );
  }
  if (terminator !== "aws4_request") {
    throw makeError(`incorrect terminator "${terminator}". This endpoint uses "aws4_request".`);
  }
  if (region !== undefined && signedRegion !== region) {
    throw makeError(`the region '${signedRegion}' is wrong; expecting '${region}'`, {
      Region: region,
    });
  }
  if (!timestamp.startsWith(date)) {
    const day = timestamp.slice(0, 8);
    throw makeError(
      `Invalid credential date "${date}". This date is not the same as X-Amz-Date: "${day}".`,
    );
  }
  return { accessKeyId, date, region: signedRegion, service, scope };
}

const splitCredential = memoizeLast((text: string) => {
  const parts = text.split("/");
  const [date = "", region, service, terminator] = parts.slice(-4);
  const accessKeyId = fromHeaderText(parts.slice(0, -4).join("/"));
  return { accessKeyId, date, region, service, terminator, scope: parts.slice(-4).join("/") };
});

// A semicolon-separated list of lowercase header names (RFC 9110 §5.6.2).
const HEADER_NAMES = /^[a-z0-9!#$%&'*+.^_`|~;-]+$/;

/**
 * Parses a list such as `host;x-amz-date`. Throws the error from `makeError` unless the names are
 * lowercase and in strictly ascending order.
 */
export function parseSignedHeaders(text: string, makeError: ErrorFactory): readonly string[] {
  const names = findSignedHeaders(text);
  if (names !== undefined) return names;
  throw makeError("SignedHeaders must be lower-case header names in alphabetical order.");
}

const findSignedHeaders = memoizeLast((text: string): readonly string[] | undefined => {
  const names = text.split(";");
  const isInOrder = names.every((name, at) => name > (names[at - 1] ?? ""));
  return isInOrder && HEADER_NAMES.test(text) ? names : undefined;
});
