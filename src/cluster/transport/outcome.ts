/** The outcomes that an endpoint can return for an authenticated request. */

import type { JsonObject } from "../../base/json.ts";
import type { PeerFault } from "./transport.ts";

const PEER_FAULT_CHARS_MAX = 1024; // the error message in a response to a peer

export type Outcome =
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

export function refusal({ code, message }: PeerFault): Outcome {
  return { outcome: "refused", code, message: message.slice(0, PEER_FAULT_CHARS_MAX) };
}
