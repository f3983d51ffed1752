/** Encodes calls and decodes their responses. Single requests and links share this code. */

import { isJsonObject, type JsonObject } from "../../base/json.ts";
import type { Answer } from "./delivery.ts";
import { decodeFrame, encodeFrame, PEER_BODY_BYTES_MAX, type SplitFrame } from "./frame.ts";
import { PEER_READ_WHOLE_BYTES_MAX } from "./receive.ts";
import { type Message, PeerError, PeerFault, type Reply } from "./transport.ts";

/** The cached encodings of the messages that are still referenced. */
const encoded = new WeakMap<Message, Uint8Array<ArrayBuffer>>();

/**
 * Encodes a message once, even if it goes to several peers. The caller must not modify the result.
 * Throws PeerError "refused" with the code "tooLarge".
 */
export function encodeMessage(message: Message): Uint8Array<ArrayBuffer> {
  return encoded.getOrInsertComputed(message, encode);
}

/** Works like `encodeMessage`, but does not copy a long body whose hash is known. */
export function encodeRequest(message: Message): Uint8Array<ArrayBuffer> | SplitFrame {
  const { kind, data, body, bodyHash } = message;
  const isSplit = body !== undefined && bodyHash !== undefined &&
    body.length > PEER_READ_WHOLE_BYTES_MAX && body.length <= PEER_BODY_BYTES_MAX;
  return isSplit ? { head: encode({ kind, data }), body, bodyHash } : encodeMessage(message);
}

function encode({ kind, data, body }: Message): Uint8Array<ArrayBuffer> {
  try {
    return encodeFrame({ kind, data }, body);
  } catch (cause) {
    if (!(cause instanceof PeerFault)) throw cause;
    throw new PeerError("refused", `${kind} has ${cause.message}`, cause.code, { cause });
  }
}

/** Runs `decode`, and converts any error into PeerError "failed". */
export function decodeAnswer<T>(address: string, decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    throw new PeerError("failed", `${address} sent a malformed response`, undefined, { cause });
  }
}

/**
 * Returns the reply, or "unknownSession" if a new handshake is needed. Otherwise throws PeerError.
 */
export function readReply(address: string, bytes: Answer): Reply | "unknownSession" {
  const { json, body } = decodeAnswer(address, () => decodeFrame(bytes));
  const { outcome, data } = json;
  if (outcome === "unknownSession") return outcome;
  if (outcome !== "done" || !isJsonObject(data)) throw errorOfOutcome(address, json);
  return body === undefined ? { data } : { data, body };
}

/** Converts an outcome other than "done" into a PeerError. */
export function errorOfOutcome(
  address: string,
  { outcome, code, message, id }: JsonObject,
): PeerError {
  switch (outcome) {
    case "refused":
      return new PeerError("refused", `${address}: ${message}`, String(code));
    case "otherNode":
      return new PeerError("otherNode", `${address} is ${id}`);
    case "replayed":
    case "broken":
      return new PeerError("unreachable", `${address} rejected the call as ${outcome}`);
    default:
      return new PeerError("failed", `${address} failed to handle the call`);
  }
}
