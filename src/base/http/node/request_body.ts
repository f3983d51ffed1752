/** The body of a request of `node:http`, which is read from the socket only on demand. */

import type { IncomingMessage } from "node:http";
import { concat } from "@std/bytes/concat";
import { nextSharedTurn } from "../../async/concurrency.ts";
import { freeBytes } from "../../bytes.ts";
import type { BodySource } from "../raw_request.ts";

type Bytes = Uint8Array<ArrayBuffer>;

export interface BodyOptions {
  /** Called when the handler first reads the body. */
  readonly onFirstRead: () => void;
  /** Resolves when the response is sent or the connection is closed. */
  readonly completed: Promise<void>;
}

interface Consumer {
  onChunk(chunk: Bytes): void;
  onEnd(): void;
  onError(error: Error): void;
}

/** The most that one read from the socket returns, and the buffer size for default readers. */
const SOCKET_READ_BYTES = 65_536;

/**
 * Unlike with `Readable.toWeb`, cancelling discards the rest of the body and keeps the connection,
 * so that a client that is still sending gets its response.
 */
export class RequestBody implements BodySource {
  readonly #incoming: IncomingMessage;
  readonly #onFirstRead: () => void;
  #consumer: Consumer | undefined;
  #isDiscarded = false;

  constructor(incoming: IncomingMessage, { onFirstRead, completed }: BodyOptions) {
    this.#incoming = incoming;
    this.#onFirstRead = onFirstRead;
    void completed.then(() => {
      if (!incoming.readableEnded) this.#consumer?.onError(endedEarly());
      this.#discard();
    });
  }

  get isUsed(): boolean {
    return this.#consumer !== undefined || this.#isDiscarded;
  }

  /** Reads the whole body without the cost of creating a stream. */
  bytes(): Promise<Bytes> {
    return new Promise((resolve, onError) => {
      const chunks: Bytes[] = [];
      const onEnd = () => resolve(concat(chunks));
      this.#start({ onChunk: (chunk) => chunks.push(chunk), onEnd, onError });
    });
  }

  /**
   * Returns a byte stream that fills a reader's buffer with all chunks that arrive in one turn of
   * the event loop, because each chunk has a fixed cost in the later stages.
   */
  stream(): ReadableStream<Bytes> {
    let filler: BufferFiller;
    return new ReadableStream({
      type: "bytes",
      autoAllocateChunkSize: SOCKET_READ_BYTES,
      start: (controller) => void (filler = new BufferFiller(controller, this.#incoming)),
      pull: () => this.#consumer === filler ? filler.fill() : this.#start(filler),
      cancel: () => {
        filler.stop();
        this.#discard();
      },
    });
  }

  #start(consumer: Consumer): void {
    if (this.isUsed) return consumer.onError(endedEarly());
    this.#consumer = consumer;
    this.#onFirstRead();
    // A body that is cut short closes the connection, which resolves `completed`.
    this.#incoming.on("data", (chunk: Bytes) => consumer.onChunk(chunk))
      .on("end", () => this.#isDiscarded || consumer.onEnd());
  }

  #discard(): void {
    this.#isDiscarded = true;
    if (!this.#incoming.readableEnded) this.#incoming.removeAllListeners("data").resume();
  }
}

/** Copies chunks into the buffers of a stream's reader, and pauses the socket in between. */
class BufferFiller implements Consumer {
  readonly #controller: ReadableByteStreamController;
  readonly #incoming: IncomingMessage;
  /** The chunks that did not fit, of which the first may be partly consumed. */
  readonly #waiting: Bytes[] = [];
  /** The number of bytes in the buffer of the pending read. */
  #filled = 0;
  #isDeliveryDue = false;
  #hasEnded = false;
  #isStopped = false;

  constructor(controller: ReadableByteStreamController, incoming: IncomingMessage) {
    this.#controller = controller;
    this.#incoming = incoming;
  }

  onChunk(chunk: Bytes): void {
    this.#waiting.push(chunk);
    this.fill();
  }

  onEnd(): void {
    this.#hasEnded = true;
    this.fill();
  }

  onError(error: Error): void {
    this.stop();
    this.#controller.error(error);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Serves the pending read, if there is one. */
  fill(): void {
    if (this.#isStopped) return;
    const view = this.#controller.byobRequest?.view as Bytes | undefined;
    if (view !== undefined) this.#copyInto(view);
    if (this.#waiting.length > 0) this.#incoming.pause();
    else this.#incoming.resume();
    if (view === undefined) return;
    if (this.#filled > 0) {
      if (this.#filled === view.length || this.#hasEnded) this.#deliver();
      else this.#deliverAfterTurn();
    } else if (this.#hasEnded) {
      this.stop();
      this.#controller.close();
      this.#controller.byobRequest?.respond(0);
    }
  }

  #copyInto(view: Bytes): void {
    for (let chunk; this.#filled < view.length && (chunk = this.#waiting.shift());) {
      const count = Math.min(chunk.length, view.length - this.#filled);
      view.set(chunk.subarray(0, count), this.#filled);
      this.#filled += count;
      if (count < chunk.length) this.#waiting.unshift(chunk.subarray(count));
      else if (chunk.length === chunk.buffer.byteLength) freeBytes(chunk);
    }
  }

  #deliver(): void {
    const count = this.#filled;
    this.#filled = 0;
    if (count > 0 && !this.#isStopped) this.#controller.byobRequest?.respond(count);
  }

  #deliverAfterTurn(): void {
    if (this.#isDeliveryDue) return;
    this.#isDeliveryDue = true;
    void nextSharedTurn().then(() => {
      this.#isDeliveryDue = false;
      this.#deliver();
    });
  }
}

function endedEarly(): Error {
  return new Error("the request ended before its body was read");
}
