/** Parses the signing time of a request, and checks clock skew and expiry. */

import type { Clock } from "../../base/async/clock.ts";
import { accessDenied, S3Error } from "../../base/errors.ts";
import type { IncomingRequest } from "../../base/http/incoming_request.ts";
import { memoizeLast } from "../../base/memoize_last.ts";
import { LIMITS } from "../../base/limits.ts";
import { findHttpDate } from "../protocol/http_date.ts";

export interface SignedTime {
  /** The signing time as `YYYYMMDDTHHMMSSZ`. */
  readonly timestamp: string;
  readonly timeMs: number;
}

export interface RequestTime extends SignedTime {
  /**
   * The signing time as it was sent. S3 signs a `Date` header verbatim, but some clients convert it
   * to `timestamp` first.
   */
  readonly sentTimestamp: string;
}

/** Returns the time by which to judge the skew, age or expiry of a signature. */
export function nowFor(
  clock: Clock,
  { timeMs, form }: { readonly timeMs?: number | undefined; readonly form: "header" | "presigned" },
): number {
  return clock.nowForSigner?.(timeMs, form) ?? clock.now();
}

/** Parses `x-amz-date`, or else `Date`. Throws AccessDenied if it is missing or invalid. */
export function requireRequestTime({ headers }: IncomingRequest): RequestTime {
  const sent = headers.get("x-amz-date") ?? headers.get("date") ?? "";
  const timeMs = findTimestampMs(sent);
  if (timeMs !== undefined) return { timeMs, timestamp: sent, sentTimestamp: sent };
  const ms = findHttpDate(sent, DATE_FORMS);
  if (ms !== undefined) return { timeMs: ms, timestamp: formatTimestamp(ms), sentTimestamp: sent };
  throw accessDenied("AWS authentication requires a valid Date or x-amz-date header");
}

/** Converts `YYYYMMDDTHHMMSSZ` to epoch milliseconds. Returns undefined for any other string. */
export const findTimestampMs = memoizeLast((text: string): number | undefined => {
  if (!/^\d{8}T\d{6}Z$/.test(text)) return undefined;
  const day = `${text.slice(0, 4)}-${text.slice(4, 6)}-${text.slice(6, 8)}`;
  const ms = Date.parse(`${day}T${text.slice(9, 11)}:${text.slice(11, 13)}:${text.slice(13)}`);
  return Number.isNaN(ms) ? undefined : ms;
});

/** Formats a time as `YYYYMMDDTHHMMSSZ`. */
export function formatTimestamp(ms: number): string {
  return new Date(ms).toISOString().replace(/[-:]|\.\d{3}/g, "");
}

// The date formats of RFC 9110 §5.6.7. In the first format S3 also accepts RFC 5322 time zones,
// such as "+0000" from s3cmd and "-0000" from Python's email.utils.
const DATE_FORMS = [
  /^[A-Z][a-z]{2}, \d{1,2} [A-Z][a-z]{2} \d{4} \d{2}:\d{2}:\d{2} (?:GMT|UTC|[+-]\d{4})$/,
  /^[A-Z][a-z]{5,8}, \d{2}-[A-Z][a-z]{2}-\d{2} \d{2}:\d{2}:\d{2} GMT$/,
];

/**
 * Throws AccessDenied if a Version 4 presigned URL has expired, or was signed further in the future
 * than the allowed clock skew.
 */
export function checkPresignedTime(
  claim: SignedTime & { readonly expiresSeconds: number },
  nowMs: number,
): void {
  if (claim.timeMs - nowMs > LIMITS.clockSkewMsMax) {
    throw new S3Error("AccessDenied", {
      message: "Request is not yet valid",
      details: { "X-Amz-Date": claim.timestamp, ServerTime: formatSeconds(nowMs) },
    });
  }
  const expiresMs = claim.timeMs + claim.expiresSeconds * 1000;
  checkExpiry(expiresMs, nowMs, { "X-Amz-Expires": String(claim.expiresSeconds) });
}

/** Throws AccessDenied at or after `expiresMs`. */
export function checkExpiry(
  expiresMs: number,
  nowMs: number,
  details: Readonly<Record<string, string>> = {},
): void {
  if (nowMs < expiresMs) return;
  throw new S3Error("AccessDenied", {
    message: "Request has expired",
    details: { ...details, Expires: formatSeconds(expiresMs), ServerTime: formatSeconds(nowMs) },
  });
}

/** Throws RequestTimeTooSkewed if the signing time is too far from the server's time. */
export function checkSkew(claim: SignedTime, nowMs: number): void {
  if (Math.abs(nowMs - claim.timeMs) <= LIMITS.clockSkewMsMax) return;
  throw new S3Error("RequestTimeTooSkewed", {
    message: "The difference between the request time and the current time is too large.",
    details: {
      RequestTime: claim.timestamp,
      ServerTime: formatSeconds(nowMs),
      MaxAllowedSkewMilliseconds: String(LIMITS.clockSkewMsMax),
    },
  });
}

/** Formats a time as S3 does in errors, such as `2013-05-24T00:00:00Z`. */
function formatSeconds(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d{3}/, "");
}
