/**
 * The server side of links. It issues tickets, and answers the calls on connections that present
 * one. A request without a valid ticket receives an empty 403 response.
 */

import { KiB } from "../../../base/limits.ts";
import { deliver, encodeOutcome, type Receiver } from "../delivery.ts";
import type { LinkMessage } from "./link_codec.ts";
import { LinkEnd } from "./link_end.ts";
import { findTicket, LINK_KIND, linkKey, LinkTickets } from "./link_ticket.ts";
import type { ProofKey } from "../proof_key.ts";
import { SIGNATURE_HEADER } from "../signature.ts";
import type { Contact, MessageHandler } from "../transport.ts";
import { type HttpTransportOptions, PEER_CALLS_IN_FLIGHT_MAX } from "../http_transport.ts";

export const LINK_CALL_BYTES_MAX = 64 * KiB;
/** A link that receives nothing for this long is closed. */
export const LINK_RECEIVE_TIMEOUT_MS = 60_000;

export type LinkEndpointOptions =
  & Receiver
  & Pick<HttpTransportOptions, "key" | "timers" | "random">;

export class LinkEndpoint {
  readonly #options: LinkEndpointOptions;
  readonly #tickets: LinkTickets;
  readonly #links = new Set<ServedLink>();

  constructor(options: LinkEndpointOptions) {
    this.#options = options;
    this.#tickets = new LinkTickets(options.timers, options.random);
  }

  /**
   * The handler to install in `PeerEndpoint`. It answers ticket requests and forwards other calls.
   */
  readonly handler: MessageHandler = async (from, message) => {
    if (message.kind !== LINK_KIND) return await this.#options.handler(from, message);
    return { data: { ticket: this.#tickets.issue(from) } };
  };

  get linkCount(): number {
    return this.#links.size;
  }

  /** Answers a POST to LINK_PATH. */
  handle(request: Pick<Request, "headers" | "body" | "method">): Response {
    if (request.method !== "POST") return new Response(null, { status: 405 });
    const { key } = this.#options;
    const ticket = findTicket(key, request.headers.get(SIGNATURE_HEADER));
    const from = ticket === undefined ? undefined : this.#tickets.take(ticket);
    if (ticket === undefined || from === undefined || request.body === null) {
      return new Response(null, { status: 403 });
    }
    const link = new ServedLink(this.#options, from, linkKey(key, ticket));
    this.#links.add(link);
    link.serve(request.body).finally(() => this.#links.delete(link));
    return new Response(link.outgoing, { headers: { "content-type": "application/octet-stream" } });
  }

  /** Closes all links after the calls in flight have been answered. */
  close(): void {
    for (const link of this.#links) link.close();
  }
}

class ServedLink {
  readonly #options: LinkEndpointOptions;
  readonly #from: Contact;
  readonly #end: LinkEnd;
  readonly #stopped = Promise.withResolvers<void>();
  #inFlight = 0;
  #receivedAt: number;
  #isClosing = false;

  constructor(options: LinkEndpointOptions, from: Contact, key: ProofKey) {
    this.#options = options;
    this.#from = from;
    this.#receivedAt = options.timers.elapsed();
    this.#end = new LinkEnd(key, "answers", LINK_CALL_BYTES_MAX);
  }

  get outgoing(): ReadableStream<Uint8Array<ArrayBuffer>> {
    return this.#end.outgoing;
  }

  /** Serves calls until the incoming stream ends, fails authentication or times out. */
  async serve(incoming: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<void> {
    const cancelWatch = this.#watch();
    try {
      await Promise.race([
        this.#end.receive(incoming, (messages) => this.#take(messages)),
        this.#stopped.promise,
      ]);
    } catch {
      // The stream broke or failed authentication, so there is no caller to report the error to.
    } finally {
      cancelWatch();
      this.close();
    }
  }

  close(): void {
    this.#isClosing = true;
    this.#stopped.resolve();
    if (this.#inFlight === 0) this.#end.end();
  }

  #take(messages: readonly LinkMessage[]): void {
    this.#receivedAt = this.#options.timers.elapsed();
    for (const message of messages) void this.#answer(message);
  }

  async #answer({ number, bytes }: LinkMessage): Promise<void> {
    if (this.#isClosing) return;
    this.#inFlight++;
    const isBusy = this.#inFlight > PEER_CALLS_IN_FLIGHT_MAX;
    const answer = isBusy
      ? encodeOutcome({ outcome: "refused", code: "busy", message: "too many concurrent calls" })
      : await deliver(this.#options, this.#from, { bytes });
    this.#end.send({ number, bytes: answer });
    this.#inFlight--;
    if (this.#isClosing && this.#inFlight === 0) this.#end.end();
  }

  /**
   * Closes the link when it is idle, because a vanished caller would otherwise hold it open
   * forever.
   */
  #watch(): () => void {
    const { timers } = this.#options;
    let cancel = () => {};
    const check = () => {
      if (timers.elapsed() - this.#receivedAt > LINK_RECEIVE_TIMEOUT_MS) this.close();
      else cancel = timers.after(LINK_RECEIVE_TIMEOUT_MS / 2, check);
    };
    check();
    return () => cancel();
  }
}
