/**
 * Passes an authenticated call to its handler and encodes the outcome. Single requests and links
 * share this code.
 */

import { isJsonObject, type JsonObject } from "../../base/json.ts";
import { decodeFrame, encodeFrame } from "./frame.ts";
import type { OpenedFrame } from "./sealed_frame.ts";
import { type Contact, type Message, type MessageHandler, PeerFault } from "./transport.ts";

const PEER_FAULT_CHARS_MAX = 1024; // the error message in a response to a peer

/** The outcomes that an endpoint can return for an authenticated request. */
type Outcome =
  | { readonly outcome: "done"; readonly data: JsonObject }
  | { readonly outcome: "refused"; readonly code: string; readonly message: string }
  /** The handler failed. The cause appears only in the receiver's log. */
  | { readonly outcome: "failed" }
  /**
   * The session is unknown, so the call was not delivered. The caller retries after a handshake.
   */
  | { readonly outcome: "unknownSession" }
  /** The call is a duplicate, or is behind the replay window. */
  | { readonly outcome: "replayed" }
  /** The request body is incomplete, too large, or does not match its header. */
  | { readonly outcome: "broken" }
  /** The call was addressed to a different node. */
  | { readonly outcome: "otherNode"; readonly id: string };

/** An encoded frame. */
export type Answer = Uint8Array<ArrayBuffer>;

export interface Receiver {
  readonly handler: MessageHandler;
  /** Receives any error other than a PeerFault that a handler throws. */
  readonly onFault: (cause: unknown) => void;
}

/** Handles a frame, and never rejects. */
export async function deliver(
  { handler, onFault }: Receiver,
  from: Contact,
  frame: OpenedFrame,
): Promise<Answer> {
  try {
    const { data, body } = await handler(from, parseMessage(frame));
    return encodeFrame({ outcome: "done", data }, body);
  } catch (error) {
    return encodeOutcome(outcomeOfError(error, onFault));
  }
}

export function encodeOutcome(outcome: Outcome): Answer {
  return encodeFrame({ ...outcome });
}

/** Converts a handler's error into an outcome for the caller. Only a PeerFault is disclosed. */
export function outcomeOfError(error: unknown, onFault: Receiver["onFault"]): Outcome {
  if (error instanceof PeerFault) {
    const message = error.message.slice(0, PEER_FAULT_CHARS_MAX);
    return { outcome: "refused", code: error.code, message };
  }
  onFault(error);
  return { outcome: "failed" };
}

/** Throws PeerFault "malformed". */
function parseMessage(frame: OpenedFrame): Message {
  const { json: { kind, data }, body = frame.body } = decodeFrame(frame.bytes);
  if (typeof kind !== "string" || !isJsonObject(data)) {
    throw new PeerFault("malformed", "the message lacks a kind or data");
  }
  if (body === undefined) return { kind, data };
  const { bodyHash } = frame;
  return bodyHash === undefined ? { kind, data, body } : { kind, data, body, bodyHash };
}
