/**
 * One end of a link, which is a long-lived, full-duplex channel between two peers. It converts
 * messages to and from byte streams, and is independent of HTTP.
 */

import { setImmediate } from "node:timers";
import { type LinkDirection, type LinkMessage, LinkReader, LinkWriter } from "./link_codec.ts";
import { PEER_CALLS_IN_FLIGHT_MAX } from "../http_transport.ts";
import type { ProofKey } from "../proof_key.ts";

export class LinkEnd {
  /** The byte stream to send to the other end. */
  readonly outgoing: ReadableStream<Uint8Array<ArrayBuffer>>;
  readonly #writer: LinkWriter;
  readonly #reader: LinkReader;
  #wake: () => void = () => {};
  #isWaking = false;
  #isEnded = false;

  /** `key` must be unique to this link, and used for only one end that sends in this direction. */
  constructor(key: ProofKey, sends: LinkDirection, incomingBytesMax: number) {
    const receives = sends === "calls" ? "answers" : "calls";
    this.#writer = new LinkWriter(key, sends);
    this.#reader = new LinkReader(key, receives, incomingBytesMax, PEER_CALLS_IN_FLIGHT_MAX);
    this.outgoing = new ReadableStream({
      pull: async (controller) => {
        // A wake-up may be for a message that an earlier pull has already taken.
        while (this.#writer.isEmpty && !this.#isEnded) {
          await new Promise<void>((resolve) => this.#wake = resolve);
        }
        if (this.#writer.isEmpty) controller.close();
        else controller.enqueue(this.#writer.take());
      },
      cancel: () => this.end(),
    }, { highWaterMark: 0 });
  }

  /**
   * Queues a message. Messages that are queued in one turn of the event loop, or while the
   * connection is busy, are batched.
   */
  send(message: LinkMessage): void {
    if (this.#isEnded) return;
    this.#writer.add(message);
    if (this.#isWaking) return;
    this.#isWaking = true;
    setImmediate(() => {
      this.#isWaking = false;
      this.#wake();
    });
  }

  /** Closes the outgoing stream after the queued messages have been sent. */
  end(): void {
    this.#isEnded = true;
    this.#wake();
  }

  /**
   * Passes incoming messages to `onMessages` until the stream ends or `signal` is aborted. Throws
   * LinkBroken or the stream's error.
   */
  async receive(
    incoming: ReadableStream<Uint8Array<ArrayBuffer>>,
    onMessages: (messages: readonly LinkMessage[]) => void,
    signal?: AbortSignal,
  ): Promise<void> {
    // In Deno 2.9, the signal of a `fetch` no longer aborts its body after a garbage collection.
    const chunks = incoming.getReader();
    const cancel = () => chunks.cancel().catch(() => {});
    signal?.addEventListener("abort", cancel);
    try {
      while (!signal?.aborted) {
        const { done, value } = await chunks.read();
        if (done) return;
        onMessages(this.#reader.read(value));
      }
    } finally {
      await cancel();
    }
  }
}
