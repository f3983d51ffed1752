/** The encodings in which editors and shells save the same text. */

import { Buffer } from "node:buffer";
import { fileURLToPath } from "node:url";

const utf16 = (text: string) => Buffer.from(text, "utf16le");

export const SAVED_FORMS: Readonly<Record<string, (text: string) => Uint8Array>> = {
  "UTF-8": (text) => Buffer.from(text),
  "UTF-8 with a BOM": (text) => Buffer.from(`\uFEFF${text}`),
  "CRLF": (text) => Buffer.from(text.replaceAll("\n", "\r\n")),
  "CR": (text) => Buffer.from(text.replaceAll("\n", "\r")),
  "PowerShell's UTF-16": (text) => utf16(`\uFEFF${text.replaceAll("\n", "\r\n")}`),
  "UTF-16BE": (text) => utf16(`\uFEFF${text}`).swap16(),
};

/** Returns the path of a sample input. The suffix `.bin` keeps formatters away from its bytes. */
export function samplePath(name: string): string {
  return fileURLToPath(new URL(`../fixtures/inputs/${name}.bin`, import.meta.url));
}
