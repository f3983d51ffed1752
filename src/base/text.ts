/**
 * Decodes the text that users supply, in files and in request bodies. Invalid bytes are always an
 * error: replacing them would silently change a secret, a key name or the resource of a Deny.
 */

import { Buffer, isUtf8 } from "node:buffer";
import { LIMITS } from "./limits.ts";
import { systemReason } from "./start_error.ts";

/** The message completes a sentence about the input ("is not UTF-8…") and never quotes it. */
export class TextError extends Error {
  override readonly name = "TextError";
}

const LINE_FEED = 0x0a;
const READ_BYTES = 16 * 1024;
const utf8 = new TextDecoder("utf-8", { fatal: true });

/**
 * Reads a configuration, policy, secret or PEM file as `decodeText` does, and converts its line
 * endings to LF. The path may name a pipe. Throws a TextError whose message starts with the path.
 */
export function readTextFile(path: string): string {
  try {
    return decodeText(readLimited(path)).replace(/\r\n?/g, "\n");
  } catch (cause) {
    const problem = cause instanceof TextError
      ? cause.message
      : `can't be read: ${systemReason(cause)}`;
    throw new TextError(`${path} ${problem}`, { cause });
  }
}

/**
 * Decodes a document in UTF-8, or in UTF-16 with a byte order mark as Windows PowerShell writes it,
 * and drops the mark. Throws TextError.
 */
export function decodeText(bytes: Uint8Array): string {
  const text = decodeUnicode(bytes);
  if (!text.includes("\0")) return text;
  throw new TextError("is not UTF-8 text: it contains NUL bytes. Save it as UTF-8");
}

/** Decodes as `decodeText` does, but accepts NUL, which an object key in XML can contain. */
export function decodeUnicode(bytes: Uint8Array): string {
  const encoding = findUtf16Encoding(bytes);
  return encoding === undefined ? decodeUtf8(bytes) : decodeUtf16(bytes, encoding);
}

/** Decodes UTF-8 and drops a byte order mark. Throws a TextError that names the invalid line. */
export function decodeUtf8(bytes: Uint8Array): string {
  if (isUtf8(bytes)) return utf8.decode(bytes);
  throw new TextError(
    `is not UTF-8: line ${invalidLine(bytes)} has invalid bytes. Save it as UTF-8`,
  );
}

/** Parses `application/x-www-form-urlencoded`. Throws TextError for escapes that are not UTF-8. */
export function parseForm(text: string): URLSearchParams {
  // A multi-byte sequence consists only of bytes from 0x80 up, so each run must be valid alone.
  for (const [escapes] of text.matchAll(/(?:%[89a-f][0-9a-f])+/gi)) {
    if (!isUtf8(Buffer.from(escapes.replaceAll("%", ""), "hex"))) {
      throw new TextError("has a percent-encoded value that is not UTF-8");
    }
  }
  return new URLSearchParams(text);
}

function readLimited(path: string): Uint8Array {
  using file = Deno.openSync(path);
  const chunks: Uint8Array[] = [];
  for (let total = 0; total <= LIMITS.textFileBytesMax;) {
    const chunk = new Uint8Array(READ_BYTES);
    const count = file.readSync(chunk);
    if (count === null) return Buffer.concat(chunks);
    chunks.push(chunk.slice(0, count));
    total += count;
  }
  throw new TextError(`is larger than ${LIMITS.textFileBytesMax / 1024 / 1024} MiB`);
}

/** Returns the encoding that a byte order mark of UTF-16 declares. */
function findUtf16Encoding(bytes: Uint8Array): "utf-16le" | "utf-16be" | undefined {
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : undefined;
}

function decodeUtf16(bytes: Uint8Array, encoding: string): string {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new TextError("is neither UTF-8 nor valid UTF-16. Save it as UTF-8", { cause });
  }
}

/** Returns the number of the first line that is not UTF-8, counting from 1. */
function invalidLine(bytes: Uint8Array): number {
  let line = 1;
  let start = 0;
  let isAscii = true;
  for (let at = 0; at < bytes.length; at++) {
    if ((bytes[at] ?? 0) >= 0x80) isAscii = false;
    if (bytes[at] !== LINE_FEED) continue;
    if (!isAscii && !isUtf8(bytes.subarray(start, at))) break;
    line++;
    start = at + 1;
    isAscii = true;
  }
  return line;
}

/** Drops the CR of a script or env file with Windows line endings, and the LF that `echo` adds. */
export function dropLineEnd(text: string): string {
  return text.replace(/[\r\n]+$/, "");
}
