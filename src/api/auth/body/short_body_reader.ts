/**
 * Reads a short request body with one call into the runtime. Reading it chunk by chunk with
 * TimedReader would add about 6% to the CPU time of a small upload (Deno 2.9.6).
 */

import { systemTimers } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import type { ByteSource } from "./byte_source.ts";

/**
 * Returns the whole body as one chunk. `read` throws IncompleteBody if the client disconnects or
 * the body does not have `length` bytes, and RequestTimeout if the body arrives too slowly.
 *
 * The read cannot be cancelled. After a timeout, Deno holds the received bytes until the client
 * finishes the body or disconnects.
 */
export class ShortBodyReader implements ByteSource, Disposable {
  readonly #cancelTimeout: () => void;
  #unread: Promise<Uint8Array | undefined> | undefined;

  /** Starts a timeout of twice `idleMsMax`, which is TimedReader's longest wait for one chunk. */
  constructor(bytes: Promise<Uint8Array>, length: number, idleMsMax: number) {
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array | undefined>();
    this.#unread = promise;
    promise.catch(() => {}); // The caller may fail before it calls `read`.
    this.#cancelTimeout = systemTimers.after(
      2 * idleMsMax,
      () => reject(new S3Error("RequestTimeout")),
    );
    bytes.then((body) => {
      if (body.length !== length) reject(new S3Error("IncompleteBody"));
      else resolve(length === 0 ? undefined : body);
    }, (cause) => reject(new S3Error("IncompleteBody", { cause })));
  }

  read(): Promise<Uint8Array | undefined> {
    const chunk = this.#unread ?? Promise.resolve(undefined);
    this.#unread = undefined;
    return chunk;
  }

  [Symbol.dispose](): void {
    this.#cancelTimeout();
  }
}
