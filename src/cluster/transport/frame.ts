/**
 * Encodes messages as frames. A frame is the length of the JSON (4 bytes, big-endian), the JSON,
 * and an optional binary body, so a block needs no encoding. This module checks only sizes and
 * structure.
 */

import { MiB } from "../../base/limits.ts";
import { isJsonObject, type JsonObject } from "../../base/json.ts";
import { PeerFault } from "./transport.ts";

export const PEER_JSON_BYTES_MAX = 32 * MiB;
export const PEER_BODY_BYTES_MAX = 5 * MiB;

export interface Frame {
  readonly json: JsonObject;
  /** The body, or undefined if it is empty. It shares memory with the encoded frame. */
  readonly body: Uint8Array<ArrayBuffer> | undefined;
}

/** An encoded frame whose long body has not been copied behind the JSON. */
export interface SplitFrame {
  /** The length and the JSON. */
  readonly head: Uint8Array<ArrayBuffer>;
  readonly body: Uint8Array<ArrayBuffer>;
  /** The hex BLAKE3 hash of the body. */
  readonly bodyHash: string;
}

const LENGTH_BYTES = 4;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const FRAME_BYTES_MAX = LENGTH_BYTES + PEER_JSON_BYTES_MAX + PEER_BODY_BYTES_MAX;

/** Throws PeerFault "tooLarge". */
export function encodeFrame(
  json: JsonObject,
  body?: Uint8Array<ArrayBuffer>,
): Uint8Array<ArrayBuffer> {
  const text = encoder.encode(JSON.stringify(json));
  const bodyBytes = body?.length ?? 0;
  if (text.length > PEER_JSON_BYTES_MAX || bodyBytes > PEER_BODY_BYTES_MAX) {
    throw new PeerFault("tooLarge", `${text.length} bytes of JSON and ${bodyBytes} of body`);
  }
  const bytes = new Uint8Array(LENGTH_BYTES + text.length + bodyBytes);
  new DataView(bytes.buffer).setUint32(0, text.length);
  bytes.set(text, LENGTH_BYTES);
  if (body !== undefined) bytes.set(body, LENGTH_BYTES + text.length);
  return bytes;
}

/** Returns the offset of the frame's body, without validating the frame. */
export function bodyStart(bytes: Uint8Array): number {
  if (bytes.length < LENGTH_BYTES) return bytes.length;
  return LENGTH_BYTES + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
}

/**
 * Throws PeerFault "malformed" unless the JSON is an object and both parts are within the limits.
 */
export function decodeFrame(bytes: Uint8Array<ArrayBuffer>): Frame {
  if (bytes.length < LENGTH_BYTES) throw malformed();
  const end = bodyStart(bytes);
  const jsonBytes = end - LENGTH_BYTES;
  const bodyBytes = bytes.length - end;
  if (jsonBytes > PEER_JSON_BYTES_MAX || bodyBytes > PEER_BODY_BYTES_MAX || bodyBytes < 0) {
    throw malformed();
  }
  const json = decodeJson(bytes.subarray(LENGTH_BYTES, end));
  return { json, body: bodyBytes === 0 ? undefined : bytes.subarray(end) };
}

/**
 * Throws PeerFault "malformed" unless the bytes are a JSON object in UTF-8. The values are not
 * counted first, because callers have verified that the sender has the cluster's secret.
 */
export function decodeJson(bytes: Uint8Array): JsonObject {
  try {
    const value: unknown = JSON.parse(decoder.decode(bytes));
    if (isJsonObject(value)) return value;
  } catch {
    // Reported below.
  }
  throw malformed();
}

function malformed(): PeerFault {
  return new PeerFault("malformed", "the message can't be read");
}
