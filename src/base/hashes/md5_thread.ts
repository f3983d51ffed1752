/**
 * Computes the MD5 of large bodies in a worker while they are being received and written. Hashing
 * four bodies together takes as long as hashing one.
 */

import { createHash, type Hash } from "node:crypto";
import { type BodyMd5, type Md5Buffer, Md5Buffers } from "./md5_buffer.ts";
import { MD5_LAYOUT, md5Module } from "./md5_kernel.ts";
import { type Md5Answer, type Md5Piece, runMd5Program } from "./md5_program.ts";
import { LIMITS } from "../limits.ts";
import { isMemoryTight } from "../memory.ts";
import { startWorker } from "../start_worker.ts";

interface Request {
  readonly piece: Md5Piece;
  readonly answer: PromiseWithResolvers<string>;
}

/**
 * Manages the MD5 worker, which starts on first use and restarts after a failure. Starting it costs
 * 50 ms of CPU time, so the first few short bodies are hashed inline, in less than 1 ms each.
 * It also takes 12 MB, so every body is hashed inline if memory is tight.
 */
export class Md5Thread implements Disposable {
  #worker: Worker | undefined;
  /** The unsent pieces of each body. The map's order is the order in which bodies are served. */
  readonly #waiting = new Map<number, Request[]>();
  readonly #sent: Request[] = [];
  #batchesSent = 0;
  readonly #buffers = new Md5Buffers();
  /** The unfinished hashes of the bodies that are hashed inline. */
  readonly #inline = new Map<number, Hash>();
  #isDisposed = false;
  #bodies = 0;

  /** Returns a buffer for one body. Disposing the buffer returns it to the pool. */
  open(isLong = false): Md5Buffer {
    const body = this.newBody();
    return this.#buffers.open({
      ask: (piece) => this.ask({ body, ...piece }),
      flush: () => this.flush(body),
    }, isLong);
  }

  /**
   * Allocates a body id. A thread that receives a body uses the id to call `ask` and `flush`
   * through its `Md5Channel`.
   */
  newBody(): number {
    return ++this.#bodies;
  }

  /** Stops the worker permanently. Bodies that are still open fail. */
  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#end("the MD5 worker has stopped");
  }

  /** Implements `Md5Channel.ask`. */
  ask(piece: Md5Piece): Promise<string> {
    if (this.#isDisposed) {
      return Promise.reject(new Error("the MD5 worker has stopped"));
    }
    const { body, bytes, isFirst, isLast } = piece;
    const isShort = isFirst && isLast && bytes !== undefined;
    const isEarly = this.#worker === undefined && body <= LIMITS.md5BodiesWithoutThread;
    if (isMemoryTight() || (isShort && isEarly)) return Promise.resolve(this.#hashInline(piece));
    const answer = Promise.withResolvers<string>();
    const request = { piece, answer };
    const waiting = this.#waiting.get(body);
    if (waiting === undefined) this.#waiting.set(body, [request]);
    else waiting.push(request);
    this.#sendDue();
    return answer.promise;
  }

  #hashInline({ body, bytes, isLast }: Md5Piece): string {
    const hash = this.#inline.get(body) ?? createHash("md5");
    if (bytes !== undefined) hash.update(bytes);
    if (isLast) this.#inline.delete(body);
    else this.#inline.set(body, hash);
    return isLast ? hash.digest("hex") : "";
  }

  /** Sends batches with one piece per body, so that the lanes have equal amounts of work. */
  #sendDue(): void {
    while (this.#isDue() && this.#batchesSent < LIMITS.md5BatchesSent) {
      const count = this.#waiting.size;
      const rest = count < MD5_LAYOUT.lanes ? 0 : count % MD5_LAYOUT.lanes;
      const bodies = [...this.#waiting.keys()].slice(0, count - rest);
      this.#send(bodies.flatMap((body) => this.#take(body, 1)));
    }
  }

  /**
   * Returns whether a batch would fill all lanes, or a body is about to use up its four-piece
   * buffer.
   */
  #isDue(): boolean {
    return this.#waiting.size >= MD5_LAYOUT.lanes ||
      this.#waiting.values().some(([, , third]) => third?.piece.isLast === false);
  }

  /** Implements `Md5Channel.flush`. */
  flush(body: number): void {
    const others = [...this.#waiting.keys()].filter((other) => other !== body);
    const requests = this.#take(body, Infinity);
    if (requests.length === 0) return;
    this.#send([...requests, ...others.flatMap((other) => this.#take(other, 1))]);
  }

  #take(body: number, count: number): Request[] {
    const waiting = this.#waiting.get(body) ?? [];
    const taken = waiting.splice(0, count);
    // Moves this body to the back of the queue.
    this.#waiting.delete(body);
    if (waiting.length > 0) this.#waiting.set(body, waiting);
    return taken;
  }

  #send(requests: readonly Request[]): void {
    this.#batchesSent++;
    this.#sent.push(...requests);
    try {
      this.#worker ??= this.#start();
    } catch (cause) {
      return this.#end("the MD5 worker cannot start", { cause });
    }
    this.#worker.postMessage(requests.map(({ piece }) => piece));
  }

  #start(): Worker {
    const places = JSON.stringify(MD5_LAYOUT);
    const start = `{ module: new Uint8Array([${md5Module()}]), places: ${places} }`;
    const program = `(${runMd5Program})(globalThis, ${start});`;
    const url = URL.createObjectURL(new Blob([program], { type: "text/javascript" }));
    const worker = startWorker(url, "md5");
    URL.revokeObjectURL(url);
    worker.onmessage = ({ data }: MessageEvent<readonly Md5Answer[]>) => this.#receive(data);
    worker.onerror = (event) => {
      event.preventDefault();
      this.#end(`the MD5 worker failed: ${event.message}`);
    };
    return worker;
  }

  #receive(answers: readonly Md5Answer[]): void {
    for (const text of answers) {
      const answer = this.#sent.shift()?.answer;
      if (text !== null) answer?.resolve(text);
      else answer?.reject(new Error("the MD5 worker restarted during the upload"));
    }
    this.#batchesSent--;
    this.#sendDue();
  }

  #end(reason: string, options?: ErrorOptions): void {
    this.#worker?.terminate();
    this.#worker = undefined;
    this.#batchesSent = 0;
    const requests = [...this.#sent.splice(0), ...[...this.#waiting.values()].flat()];
    this.#waiting.clear();
    for (const { answer } of requests) answer.reject(new Error(reason, options));
  }
}

/**
 * Opens an MD5 that uses the worker, or an inline MD5 if there is no worker or the body is known to
 * be short.
 */
export function openBodyMd5(thread: Md5Thread | undefined, sizeHint: number | undefined): BodyMd5 {
  const isShort = sizeHint !== undefined && sizeHint <= LIMITS.md5PieceBytes;
  return thread === undefined || isShort ? new PlainMd5() : thread.open();
}

class PlainMd5 implements BodyMd5 {
  readonly #hash: Hash = createHash("md5");

  take(chunk: Uint8Array): Promise<void> {
    this.#hash.update(chunk);
    return Promise.resolve();
  }

  end(): void {}

  digest(): Promise<string> {
    return Promise.resolve(this.#hash.digest("hex"));
  }

  [Symbol.dispose](): void {}
}
