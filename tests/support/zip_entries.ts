/** Reads a small, uncompressed ZIP file through its central directory. */

import { assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";

const END_BYTES = 22;

/** Returns the content of each entry by its name, and asserts that each checksum is right. */
export function readZipEntries(bytes: Uint8Array): Record<string, string> {
  const zip = Buffer.from(bytes);
  const end = zip.length - END_BYTES;
  const entries: Record<string, string> = {};
  for (let at = zip.readUInt32LE(end + 16); at < end;) {
    const nameEnd = at + 46 + zip.readUInt16LE(at + 28);
    const local = zip.readUInt32LE(at + 42);
    const start = local + 30 + zip.readUInt16LE(local + 26) + zip.readUInt16LE(local + 28);
    const content = zip.subarray(start, start + zip.readUInt32LE(at + 24));
    assertEquals(crc32(content), zip.readUInt32LE(at + 16));
    entries[zip.toString("utf8", at + 46, nameEnd)] = content.toString();
    at = nameEnd + zip.readUInt16LE(at + 30) + zip.readUInt16LE(at + 32);
  }
  return entries;
}
