/**
 * Non-ASCII user metadata as RFC 2047 encoded words, which is how S3 returns it.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingMetadata.html#UserMetadata
 *
 * Stored values are header text: one code unit per byte (see header_text.ts).
 */

import { fromHeaderText, isHeaderValue, toHeaderText } from "./header_text.ts";
import { unlessThrown } from "../errors.ts";

const NON_ASCII = /[\x80-\xff]/;
const ENCODED_WORD = /^=\?UTF-8\?([BQ])\?([^?\s]*)\?=$/i;
const WORD_BOUNDARY = /(?<=\?=)[ \t]*(?==\?UTF-8\?)/i;
/** The bytes that the Q encoding escapes, apart from the space. */
const ESCAPED = /[^\t -~]|[=?_]/g;

/** Returns an ASCII value unchanged. Bytes that are not UTF-8 are read as Latin-1. */
export function encodeWord(value: string): string {
  if (!NON_ASCII.test(value)) return value;
  const escaped = toHeaderText(fromHeaderText(value))
    .replace(ESCAPED, (byte) => `=${byte.charCodeAt(0).toString(16).toUpperCase()}`);
  return `=?UTF-8?Q?${escaped.replaceAll(" ", "_")}?=`;
}

/**
 * Decodes a value that consists of UTF-8 encoded words. AWS splits a long value into several, and
 * the whitespace between them is not content. Returns any other value unchanged, including one
 * whose content would not survive in a header.
 */
export function decodeWord(value: string): string {
  if (!value.startsWith("=?")) return value;
  const words = value.split(WORD_BOUNDARY).map(decodeOne);
  const bytes = words.join("");
  if (words.includes(undefined) || !isHeaderValue(bytes)) return value;
  const isIntact = NON_ASCII.test(bytes) ? fromHeaderText(bytes) !== bytes : bytes.trim() === bytes;
  return isIntact ? bytes : value;
}

export function hasSeveralWords(value: string): boolean {
  return WORD_BOUNDARY.test(value);
}

function decodeOne(word: string): string | undefined {
  const [, encoding, text] = ENCODED_WORD.exec(word) ?? [];
  if (text === undefined) return undefined;
  return encoding?.toUpperCase() === "B" ? unlessThrown(Error, () => atob(text)) : decodeQ(text);
}

function decodeQ(text: string): string {
  return text.replaceAll("_", " ")
    .replace(/=([0-9A-F]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
}
