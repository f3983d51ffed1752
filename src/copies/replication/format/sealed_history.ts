/**
 * Defines how the histories of an encrypted copy differ from those of a plain one. Such a copy has
 * no ordinary objects, so its histories take their two roles: a listing finds the keys below a
 * prefix, and one write stores a small object.
 */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { KiB } from "../../../base/limits.ts";
import { HISTORIES } from "./key_history.ts";
import { decodeDocument, encodeDocument } from "./reserved_objects.ts";

/** The largest content that a history carries for its first version. */
export const INLINE_BYTES_MAX = 64 * KiB;
/** The bytes of a key in its history's name. This number is part of the stored format. */
const NAMED_BYTES_MAX = 100;
const LENGTH_BYTES = 4;

/** Returns the start that the names of all histories with this key prefix share. */
export function sealedPrefixOf(prefix: string): string {
  return HISTORIES + Buffer.from(prefix).toString("hex", 0, NAMED_BYTES_MAX);
}

export function sealedNameOf(key: string): string {
  return `${sealedPrefixOf(key)}.${hash("sha256", key).slice(0, 32)}`;
}

/** Returns the key of a history, unless its name has only the key's start. */
export function findNamedKey(name: string): string | undefined {
  const key = Buffer.from(name.slice(HISTORIES.length, name.indexOf(".")), "hex").toString();
  return sealedNameOf(key) === name ? key : undefined;
}

/** Returns the position after the histories of a folder, unless their names cannot express it. */
export function findFolderEnd(folder: string): string | undefined {
  // "g" follows all hexadecimal digits.
  return Buffer.byteLength(folder) > NAMED_BYTES_MAX ? undefined : `${sealedPrefixOf(folder)}g`;
}

/** The content follows the document uncompressed, so that its size reveals nothing about it. */
export function encodeSealedHistory(document: unknown, content: Uint8Array = Buffer.of()): Buffer {
  const length = Buffer.alloc(LENGTH_BYTES);
  const encoded = encodeDocument(document);
  length.writeUInt32BE(encoded.length);
  return Buffer.concat([length, encoded, content]);
}

/** The document is undefined if the bytes are damaged. */
export function decodeSealedHistory<Document>(
  bytes: Uint8Array,
): { readonly document: Document | undefined; readonly content: Uint8Array } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const end = LENGTH_BYTES + (bytes.length < LENGTH_BYTES ? 0 : view.getUint32(0));
  const document = decodeDocument<Document>(bytes.subarray(LENGTH_BYTES, end));
  return { document, content: bytes.subarray(end) };
}
