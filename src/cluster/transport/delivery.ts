/**
 * Passes an authenticated call to its handler and encodes the outcome. Single requests and links
 * share this code.
 */

import { isJsonObject } from "../../base/json.ts";
import { decodeFrame, encodeFrame } from "./frame.ts";
import { type Outcome, refusal } from "./outcome.ts";
import { type Contact, type Message, type MessageHandler, PeerFault } from "./transport.ts";

/** An encoded frame. */
export type Answer = Uint8Array<ArrayBuffer>;

export interface Receiver {
  readonly handler: MessageHandler;
  /** Receives any error other than a PeerFault that a handler throws. */
  readonly onFault: (cause: unknown) => void;
}

/**
 * Handles the encoded frame in `bytes`, and never rejects. `bodyHash` is the BLAKE3 hash of the
 * frame's body, if known.
 */
export async function deliver(
  { handler, onFault }: Receiver,
  from: Contact,
  bytes: Uint8Array<ArrayBuffer>,
  bodyHash?: string,
): Promise<Answer> {
  try {
    const message = parseMessage(bytes);
    const { data, body } = await handler(
      from,
      bodyHash === undefined ? message : { ...message, bodyHash },
    );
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
  if (error instanceof PeerFault) return refusal(error);
  onFault(error);
  return { outcome: "failed" };
}

/** Throws PeerFault "malformed". */
function parseMessage(bytes: Uint8Array<ArrayBuffer>): Message {
  const { json: { kind, data }, body } = decodeFrame(bytes);
  if (typeof kind !== "string" || !isJsonObject(data)) {
    throw new PeerFault("malformed", "the message lacks a kind or data");
  }
  return body === undefined ? { kind, data } : { kind, data, body };
}
