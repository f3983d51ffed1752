/**
 * Text in HTTP headers. Header values are bytes, which the runtime represents as one Latin-1 code
 * unit each, in requests and responses. Metadata is stored in that form, so that clients get back
 * exactly the bytes they sent, in whatever encoding.
 */

import { Buffer } from "node:buffer";
import { invalidArgument, unlessThrown } from "../errors.ts";

const ASCII = /^[\x20-\x7e]*$/;
// RFC 9110 §5.1 and §5.5.
const NAME = /^[A-Za-z0-9!#$%&'*+.^_`|~-]+$/;
const VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
const strictUtf8 = new TextDecoder("utf-8", { fatal: true });

/** Encodes a string as a header value: its UTF-8 bytes as Latin-1 code units. */
export function toHeaderText(text: string): string {
  return ASCII.test(text) ? text : Buffer.from(text).toString("latin1");
}

/** Decodes a header value as UTF-8. Returns it unchanged if it is not valid UTF-8. */
export function fromHeaderText(value: string): string {
  if (ASCII.test(value)) return value;
  const bytes = Uint8Array.from(value, (unit) => unit.charCodeAt(0));
  return unlessThrown(TypeError, () => strictUtf8.decode(bytes)) ?? value;
}

export function isHeaderName(name: string): boolean {
  return NAME.test(name);
}

/**
 * Returns whether a Latin-1 string is a valid header value. Control characters are rejected because
 * they could corrupt the response or inject headers.
 */
export function isHeaderValue(value: string): boolean {
  return VALUE.test(value);
}

/** Returns `value`, or throws InvalidArgument if it is not a valid header value. */
export function checkHeaderText(name: string, value: string): string {
  if (isHeaderValue(value)) return value;
  throw invalidArgument(`The value of ${name} must not hold control characters.`, name);
}

/** Removes surrounding spaces and tabs, as `Headers` does. `trim` would also remove byte 0xA0. */
export function trimHeaderValue(value: string): string {
  let start = 0;
  let end = value.length;
  while (value[start] === " " || value[start] === "\t") start++;
  while (end > start && (value[end - 1] === " " || value[end - 1] === "\t")) end--;
  return value.slice(start, end);
}

/**
 * Lists the headers to send. `Headers` lowercases names, but some clients recognize only `ETag` in
 * this spelling.
 */
export function listHeaders({ headers }: Response): [name: string, value: string][] {
  const list: [string, string][] = [];
  // `forEach` takes a third of the time of an iterator.
  headers.forEach((value, name) => list.push([name === "etag" ? "ETag" : name, value]));
  return list;
}
