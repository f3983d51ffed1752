/**
 * The request-response interface between nodes. A transport does not interpret messages.
 *
 * Every implementation:
 * - MUST deliver a call only to the intended node, which must prove that it has the cluster secret.
 * - MUST NOT deliver a call twice or return the reply to another call, even if the network
 *   duplicates or replays packets.
 * - MUST hide messages from the network, unless `sendsClearText` says otherwise.
 * - MAY deliver a call and still report a failure to the caller, so handlers must be idempotent.
 * - MUST reject with a PeerError if there is no reply within `timeoutMs`.
 */

import type { JsonObject } from "../../base/json.ts";

/** A node's id, as 40 hex digits. */
export type NodeId = string;

export interface Contact {
  readonly id: NodeId;
  /** The address, as `host:port` or `[v6]:port`. */
  readonly address: string;
}

export interface Message {
  /** The message kind, as `area.verb`, for example `record.write` or `dht.findNode`. */
  readonly kind: string;
  readonly data: JsonObject;
  /** A binary payload, such as a block. An empty body may arrive as undefined. */
  readonly body?: Uint8Array<ArrayBuffer>;
  /**
   * The hex BLAKE3 hash of the body, if known. A sender must supply the correct hash. On a received
   * message, it is present only if the transport has computed it.
   */
  readonly bodyHash?: string | undefined;
}

export type Reply = Omit<Message, "kind">;

/**
 * Answers a message from an authenticated peer. The caller receives a thrown PeerFault as PeerError
 * "refused", and any other error as PeerError "failed". The message's body may be freed as soon as
 * the result has settled.
 */
export type MessageHandler = (from: Contact, message: Message) => Promise<Reply>;

export type PeerErrorReason =
  /** The connection failed or broke. The call may or may not have been executed. */
  | "unreachable"
  /** No response arrived in time. The call may or may not have been executed. */
  | "timeout"
  /** Authentication failed in either direction. */
  | "stranger"
  /** A different node of the cluster responded at the address. */
  | "otherNode"
  /** The peer reported an internal error, or sent a malformed response. */
  | "failed"
  /** The peer responded with a `PeerFault`, which `code` identifies. */
  | "refused";

export class PeerError extends Error {
  constructor(
    readonly reason: PeerErrorReason,
    message: string,
    /** The code of the refusal, if any. */
    readonly code?: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.name = "PeerError";
  }
}

/** Returns the error of a call that ends because this node is stopping. */
export function nodeStopping(): PeerError {
  return new PeerError("unreachable", "this node is stopping");
}

/** The error that a handler throws to refuse a call. The caller receives PeerError "refused". */
export class PeerFault extends Error {
  constructor(readonly code: string, message: string) {
    super(message);
    this.name = "PeerFault";
  }
}

export interface Transport {
  /** Returns the authenticated identity of the node at the address. Throws PeerError. */
  identify(address: string, timeoutMs: number): Promise<Contact>;
  call(to: Contact, message: Message, timeoutMs: number): Promise<Reply>;
  /** Returns whether calls to the node are not encrypted, because it runs the previous release. */
  sendsClearText?(to: NodeId): boolean;
}
