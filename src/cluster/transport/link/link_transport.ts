/**
 * A Transport that multiplexes short calls to a peer over a link, which is one long-lived,
 * full-duplex HTTP request. Such a call costs a sixth of a separate request.
 *
 * Long calls use the inner transport, and so does any call for which no link is open yet. A call
 * never waits for a link, so nodes still work behind a proxy that buffers streams.
 *
 * A link's key is derived from the cluster key and a single-use ticket, so traffic that was
 * recorded on one link cannot be replayed on another. A link is sealed also over TLS, because
 * its pieces need a tag anyway.
 */

import { afterExcludingPauses, type Timers } from "../../../base/async/timers.ts";
import { FRAME_BYTES_MAX } from "../frame.ts";
import type { LinkMessage } from "./link_codec.ts";
import { LinkEnd } from "./link_end.ts";
import { LINK_KIND, linkHead, linkKey } from "./link_ticket.ts";
import { encodeMessage, readReply } from "../message_bytes.ts";
import { LINK_PATH } from "../address.ts";
import type { ProofKey } from "../proof_key.ts";
import {
  type Contact,
  type Message,
  type NodeId,
  nodeStopping,
  PeerError,
  type Reply,
  type Transport,
} from "../transport.ts";
import { type HttpTransport, PEER_CALLS_IN_FLIGHT_MAX } from "../http_transport.ts";
import { LINK_CALL_BYTES_MAX } from "./link_endpoint.ts";

const LINK_OPEN_MS_MAX = 5_000;
const LINK_RETRY_MS = 5_000;
export const LINK_IDLE_MS = 10_000;

export interface LinkTransportOptions {
  /** The underlying transport. Its owner must close it after this one. */
  readonly inner: Transport & Pick<HttpTransport, "openStreams">;
  readonly key: ProofKey;
  readonly timers: Timers;
}

export class LinkTransport implements Transport, AsyncDisposable {
  readonly #options: LinkTransportOptions;
  /** The open links, by address. */
  readonly #links = new Map<string, Link>();
  /** The earliest time to try opening a link, by address. It is Infinity during an attempt. */
  readonly #nextTry = new Map<string, number>();
  readonly #running = new Set<Promise<void>>();
  readonly #closing = new AbortController();

  constructor(options: LinkTransportOptions) {
    this.#options = options;
  }

  identify(address: string, timeoutMs: number): Promise<Contact> {
    return this.#options.inner.identify(address, timeoutMs);
  }

  sendsClearText(to: NodeId): boolean {
    return this.#options.inner.sendsClearText?.(to) ?? false;
  }

  async call(to: Contact, message: Message, timeoutMs: number): Promise<Reply> {
    const { inner } = this.#options;
    const isLong = (message.body?.length ?? 0) > LINK_CALL_BYTES_MAX;
    const link = isLong ? undefined : this.#findLink(to);
    if (link === undefined) return await inner.call(to, message, timeoutMs);
    const bytes = encodeMessage(message);
    if (bytes.length > LINK_CALL_BYTES_MAX) return await inner.call(to, message, timeoutMs);
    return await link.call(bytes, timeoutMs);
  }

  /** Closes the links and aborts their calls in flight. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(nodeStopping());
    await Promise.all(this.#running);
  }

  /**
   * Returns a link that can take a call now. If none is open, starts opening one for later calls.
   */
  #findLink(to: Contact): Link | undefined {
    const link = this.#links.get(to.address);
    if (link?.isUsable && link.to.id === to.id) return link.isFull ? undefined : link;
    if (link !== undefined) {
      link.retire();
      this.#links.delete(to.address);
    }
    const now = this.#options.timers.elapsed();
    if (now >= (this.#nextTry.get(to.address) ?? -Infinity) && !this.#closing.signal.aborted) {
      this.#run(this.#open(to));
    }
    return undefined;
  }

  #run(work: Promise<void>): void {
    const running = work.finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /** Opens a link and serves it until it ends. */
  async #open(to: Contact): Promise<void> {
    const { timers } = this.#options;
    this.#forgetOldTries();
    this.#nextTry.set(to.address, Infinity);
    try {
      const { link, incoming } = await this.#connect(to);
      this.#links.set(to.address, link);
      this.#nextTry.delete(to.address);
      await link.serve(incoming);
      if (this.#links.get(to.address) === link) this.#links.delete(to.address);
    } catch {
      // Calls fall back to the inner transport, which reports any persistent error.
      this.#nextTry.set(to.address, timers.elapsed() + LINK_RETRY_MS);
    }
  }

  async #connect(
    to: Contact,
  ): Promise<{ link: Link; incoming: ReadableStream<Uint8Array<ArrayBuffer>> }> {
    const { inner, key, timers } = this.#options;
    const late = new AbortController();
    const cancel = timers.after(LINK_OPEN_MS_MAX, () => late.abort(nodeStopping()));
    try {
      const ask = { kind: LINK_KIND, data: {} };
      const { data: { ticket } } = await inner.call(to, ask, LINK_OPEN_MS_MAX);
      if (typeof ticket !== "string") throw new PeerError("failed", "the peer returned no ticket");
      const link = new Link(to, linkKey(key, ticket), timers, this.#closing.signal);
      const head = linkHead(key, ticket);
      const signal = AbortSignal.any([link.signal, late.signal]);
      const { outgoing } = link.end;
      const incoming = await inner.openStreams(to.address, LINK_PATH, head, outgoing, signal);
      return { link, incoming };
    } finally {
      cancel();
    }
  }

  #forgetOldTries(): void {
    const now = this.#options.timers.elapsed();
    for (const [address, until] of this.#nextTry) if (until <= now) this.#nextTry.delete(address);
  }
}

interface Call {
  readonly resolve: (bytes: Uint8Array<ArrayBuffer>) => void;
  readonly reject: (error: PeerError) => void;
}

class Link {
  readonly to: Contact;
  readonly end: LinkEnd;
  readonly #timers: Timers;
  readonly #closing = new AbortController();
  readonly #calls = new Map<number, Call>();
  #number = 0;
  #usedAt: number;
  #isRetired = false;

  constructor(to: Contact, key: ProofKey, timers: Timers, stop: AbortSignal) {
    this.to = to;
    this.#timers = timers;
    this.#usedAt = timers.elapsed();
    this.end = new LinkEnd(key, "calls", FRAME_BYTES_MAX);
    const close = () => this.#close();
    stop.addEventListener("abort", close);
    this.signal.addEventListener("abort", () => stop.removeEventListener("abort", close));
    if (stop.aborted) close();
  }

  /** A signal that is aborted when the link closes. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  /**
   * Whether the link accepts calls. A long-idle link does not, because a partition may have broken
   * it.
   */
  get isUsable(): boolean {
    const idleMs = this.#timers.elapsed() - this.#usedAt;
    return !this.#isRetired && (this.#calls.size > 0 || idleMs < LINK_IDLE_MS);
  }

  get isFull(): boolean {
    return this.#calls.size >= PEER_CALLS_IN_FLIGHT_MAX;
  }

  async call(bytes: Uint8Array<ArrayBuffer>, timeoutMs: number): Promise<Reply> {
    const { address } = this.to;
    const reply = readReply(address, await this.#exchange(bytes, timeoutMs));
    if (reply === "unknownSession") {
      throw new PeerError("failed", `${address} failed to handle the call`);
    }
    return reply;
  }

  /** Stops accepting calls, and closes the link when the calls in flight have ended. */
  retire(): void {
    this.#isRetired = true;
    if (this.#calls.size === 0) this.#close();
  }

  /** Receives responses until the link ends. Never rejects. */
  async serve(incoming: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<void> {
    try {
      await this.end.receive(incoming, (messages) => this.#take(messages), this.signal);
    } catch {
      // Closing the link rejects the calls in flight, whose outcome is unknown.
    } finally {
      this.#close();
    }
  }

  #exchange(bytes: Uint8Array<ArrayBuffer>, timeoutMs: number): Promise<Uint8Array<ArrayBuffer>> {
    const number = this.#number = (this.#number + 1) >>> 0;
    this.#usedAt = this.#timers.elapsed();
    return new Promise((resolve, reject) => {
      const cancel = afterExcludingPauses(this.#timers, timeoutMs, () => {
        call.reject(
          new PeerError("timeout", `${this.to.address} didn't answer in ${timeoutMs} ms`),
        );
        // The peer may be slow or the connection may be dead, so the next call uses a new
        // connection.
        this.retire();
      });
      const ended = <T>(settle: (value: T) => void) => (value: T) => {
        cancel();
        this.#calls.delete(number);
        if (this.#isRetired && this.#calls.size === 0) this.#close();
        settle(value);
      };
      const call: Call = { resolve: ended(resolve), reject: ended(reject) };
      this.#calls.set(number, call);
      this.end.send({ number, bytes });
    });
  }

  #take(messages: readonly LinkMessage[]): void {
    this.#usedAt = this.#timers.elapsed();
    for (const { number, bytes } of messages) this.#calls.get(number)?.resolve(bytes);
  }

  #close(): void {
    this.#isRetired = true;
    const error = new PeerError("unreachable", `the link to ${this.to.address} was closed`);
    for (const call of Array.from(this.#calls.values())) call.reject(error);
    this.end.end();
    this.#closing.abort(error);
  }
}
