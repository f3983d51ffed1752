/**
 * Authenticates the opening of a link. The caller requests a ticket in an ordinary call, and then
 * presents it with a MAC on the connection that becomes the link.
 */

import { LRUCache } from "lru-cache";
import type { Random } from "../../../base/async/clock.ts";
import type { Timers } from "../../../base/async/timers.ts";
import { LINK_PATH } from "../address.ts";
import type { ProofKey } from "../proof_key.ts";
import type { Contact } from "../transport.ts";
import { PEER_HEAD_CHARS_MAX } from "../signature.ts";

export const LINK_TICKET_MS_MAX = 10_000;
export const LINK_TICKETS_MAX = 1024;

/**
 * The message kind of a ticket request. The previous release, whose links are not sealed, has
 * another one. It therefore shares no link with this release, and each call is a single request.
 */
export const LINK_KIND = "peer.sealedLink";

const TICKET_BYTES = 16;

/** Returns the header value that presents the ticket. */
export function linkHead(key: ProofKey, ticket: string): string {
  return `${ticket} ${key.prove("link", [LINK_PATH, ticket])}`;
}

/** Returns the ticket in a header value, or undefined if its MAC is invalid. */
export function findTicket(key: ProofKey, head: string | null): string | undefined {
  if (head === null || head.length > PEER_HEAD_CHARS_MAX) return undefined;
  const [ticket = "", proof = ""] = head.split(" ");
  return key.isProof(proof, "link", [LINK_PATH, ticket]) ? ticket : undefined;
}

/** Derives the key of the link that the ticket opens. */
export function linkKey(key: ProofKey, ticket: string): ProofKey {
  return key.derive("linkKey", [ticket]);
}

/** The issued tickets that are still unused. A ticket is single-use and short-lived. */
export class LinkTickets {
  readonly #timers: Pick<Timers, "elapsed">;
  readonly #random: Random;
  readonly #tickets = new LRUCache<string, { readonly from: Contact; readonly endsMs: number }>({
    max: LINK_TICKETS_MAX,
  });

  constructor(timers: Pick<Timers, "elapsed">, random: Random) {
    this.#timers = timers;
    this.#random = random;
  }

  issue(from: Contact): string {
    const ticket = this.#random.bytes(TICKET_BYTES).toHex();
    this.#tickets.set(ticket, { from, endsMs: this.#timers.elapsed() + LINK_TICKET_MS_MAX });
    return ticket;
  }

  /** Redeems the ticket and returns its owner, or undefined if it is unknown, used or expired. */
  take(ticket: string): Contact | undefined {
    const known = this.#tickets.get(ticket);
    this.#tickets.delete(ticket);
    return known !== undefined && this.#timers.elapsed() < known.endsMs ? known.from : undefined;
  }
}
