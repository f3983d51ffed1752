/** Formats and parses HTTP and S3 dates. Parsing is strict and accepts only known formats. */

import { memoizeLast } from "../../base/memoize_last.ts";

// RFC 9110 §5.6.7: IMF-fixdate, and the two obsolete forms that a recipient must still accept.
const HTTP_DATE_FORMS = [
  /^(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun), \d{2} [A-Z][a-z]{2} \d{4} \d{2}:\d{2}:\d{2} GMT$/,
  /^[A-Z][a-z]{2,5}day, \d{2}-[A-Z][a-z]{2}-\d{2} \d{2}:\d{2}:\d{2} GMT$/,
];
const ASCTIME_FORM = /^[A-Z][a-z]{2} [A-Z][a-z]{2} [ \d]\d \d{2}:\d{2}:\d{2} \d{4}$/;
// ISO 8601 is not an HTTP date format, but some SDKs send it for S3's "timestamp" members.
const ISO_FORM = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(?:\.\d{1,9})?Z$/;

/**
 * Parses a date to milliseconds since the epoch, truncated to whole seconds. Returns undefined for
 * an unknown format.
 */
export function findHttpDate(text: string): number | undefined {
  const parsed = Date.parse(withZone(text));
  return Number.isNaN(parsed) ? undefined : wholeSeconds(parsed);
}

/** Formats a time as `Sun, 06 Nov 1994 08:49:37 GMT`. */
export function formatHttpDate(ms: number): string {
  return httpDateOf(wholeSeconds(ms));
}

/** Formats a time as `1994-11-06T08:49:37.000Z`. S3 truncates to seconds in XML too. */
export function formatXmlDate(ms: number): string {
  return xmlDateOf(wholeSeconds(ms));
}

// The last result is memoized, because consecutive objects often have the same timestamp.
const httpDateOf = memoizeLast((ms: number) => new Date(ms).toUTCString());
const xmlDateOf = memoizeLast((ms: number) => new Date(ms).toISOString());

/** Truncates a time to whole seconds, the precision that clients see. */
export function wholeSeconds(ms: number): number {
  return Math.floor(ms / 1000) * 1000;
}

/** Prepares a string for `Date.parse`, which is too lenient. Returns "" for an unknown format. */
function withZone(text: string): string {
  if (ASCTIME_FORM.test(text)) return `${text} GMT`;
  if (ISO_FORM.test(text) || HTTP_DATE_FORMS.some((form) => form.test(text))) return text;
  return "";
}
