/** Converts paths and queries to the canonical encoding of Signature Version 4. */

const UNRESERVED = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~";

/** The encoding of each byte: the character itself if it is unreserved, and otherwise `%XX`. */
const QUERY_FORMS = formsOf(UNRESERVED);
/** The encoding of each byte in a path, where slashes are also preserved. */
const PATH_FORMS = formsOf(UNRESERVED + "/");

/**
 * Returns the canonical query without the signature, sorted by encoded name and then by value. With
 * `keepValueOrder`, the values of a repeated name stay in their original order.
 */
export function canonicalQuery(rawQuery: string, keepValueOrder = false): string {
  if (rawQuery === "") return "";
  const pairs: [name: string, value: string][] = [];
  for (const pair of rawQuery.split("&")) {
    if (pair === "") continue;
    const equals = pair.indexOf("=");
    const name = canonicalQueryText(equals === -1 ? pair : pair.slice(0, equals));
    const value = equals === -1 ? "" : canonicalQueryText(pair.slice(equals + 1));
    if (name !== "X-Amz-Signature") pairs.push([name, value]);
  }
  pairs.sort(keepValueOrder ? byName : byNameThenValue);
  return pairs.map(([name, value]) => `${name}=${value}`).join("&");
}

/** Compares encoded pairs. They are ASCII, so code unit order equals byte order. */
function byNameThenValue(a: readonly [string, string], b: readonly [string, string]): number {
  if (a[0] !== b[0]) return byName(a, b);
  if (a[1] !== b[1]) return a[1] < b[1] ? -1 : 1;
  return 0;
}

export function byName([a]: readonly [string, string], [b]: readonly [string, string]): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/**
 * Decodes the path and encodes everything except unreserved characters and slashes. As a result,
 * `(` and `%28` have the same signature. Dot segments and empty segments are preserved.
 */
export function canonicalPath(rawPath: string): string {
  return canonicalText(rawPath, PATH_FORMS);
}

/**
 * Returns the canonical form of a query name or value, in which slashes are encoded too. As in S3,
 * `+` means a space, because Java, Rust and browsers encode it that way.
 */
export function canonicalQueryText(raw: string): string {
  return canonicalText(raw.includes("+") ? raw.replaceAll("+", "%20") : raw, QUERY_FORMS);
}

function canonicalText(raw: string, forms: readonly string[]): string {
  for (let at = 0; at < raw.length; at++) {
    if (forms[raw.charCodeAt(at)]?.length !== 1) return encodeFrom(raw, at, forms);
  }
  return raw;
}

/** Returns `raw` with the part from `start` onward in canonical form. */
function encodeFrom(raw: string, start: number, forms: readonly string[]): string {
  let text = raw.slice(0, start);
  for (const byte of decodedBytes(raw.slice(start))) text += forms[byte];
  return text;
}

/**
 * Yields the percent-decoded bytes. A stray `%` is passed through, because incoming_request.ts is
 * responsible for rejecting invalid URIs.
 */
function* decodedBytes(raw: string): Iterable<number> {
  const bytes = new TextEncoder().encode(raw);
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0;
    const encoded = byte === 0x25 ? hexByte(bytes[at + 1], bytes[at + 2]) : -1;
    if (encoded >= 0) at += 2;
    yield encoded >= 0 ? encoded : byte;
  }
}

/** Returns the value of two hex digits, or a negative number if either is invalid. */
function hexByte(high = 0, low = 0): number {
  return hexDigit(high) * 16 + hexDigit(low);
}

/** Returns a hex digit's value, or a number so negative that `hexByte` is negative too. */
function hexDigit(code: number): number {
  if (code >= 0x30 && code <= 0x39) return code - 0x30;
  const letter = code | 0x20;
  return letter >= 0x61 && letter <= 0x66 ? letter - 0x61 + 10 : -1000;
}

function formsOf(unescaped: string): readonly string[] {
  return Array.from({ length: 256 }, (_, byte) => {
    const character = String.fromCharCode(byte);
    return unescaped.includes(character)
      ? character
      : "%" + byte.toString(16).toUpperCase().padStart(2, "0");
  });
}
