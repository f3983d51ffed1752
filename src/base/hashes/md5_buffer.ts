/** Shared memory that passes a request body to the MD5 worker. */

import type { Md5Piece } from "./md5_program.ts";
import { LIMITS } from "../limits.ts";
import { bodyBufferBytes } from "../memory.ts";

/** The incremental MD5 of one body. */
export interface BodyMd5 extends Disposable {
  /** Adds a chunk. The caller may reuse the chunk once the promise resolves. */
  take(chunk: Uint8Array): Promise<void>;
  /**
   * Marks the end of the body. The remaining bytes may be held back until `digest` is called, so
   * that they can be batched with other bodies.
   */
  end(): void;
  /** Returns the hash in hex. */
  digest(): Promise<string>;
}

/** One body's channel to the MD5 worker. */
export interface Md5Channel {
  /** Submits a piece. Resolves with the hash for the last piece, and with "" for earlier pieces. */
  readonly ask: (piece: Omit<Md5Piece, "body">) => Promise<string>;
  /** Sends the submitted pieces immediately instead of waiting to batch them with other bodies. */
  readonly flush: () => void;
}

/** A pool of reusable shared buffers. */
export class Md5Buffers {
  readonly #unused: SharedArrayBuffer[] = [];

  open(link: Md5Channel): Md5Buffer {
    const memory = this.#unused.pop() ??
      new SharedArrayBuffer(LIMITS.md5Pieces * bodyBufferBytes(LIMITS.md5PieceBytes));
    return new Md5Buffer(memory, link, () => {
      if (this.#unused.length < LIMITS.md5BufferPoolMax) this.#unused.push(memory);
    });
  }
}

/**
 * A ring of fixed-size pieces. The worker hashes full pieces while the next one is being filled.
 */
export class Md5Buffer implements BodyMd5 {
  readonly #link: Md5Channel;
  readonly #release: () => void;
  /**
   * The ring, starting with the piece being filled. `hashed` resolves when the worker has finished
   * with a piece's previous contents.
   */
  readonly #pieces: { readonly bytes: Uint8Array; hashed: Promise<unknown> | undefined }[];
  /** The number of bytes in the piece being filled. */
  #filled = 0;
  #size = 0;
  #isBegun = false;
  #digest: Promise<string> | undefined;

  constructor(memory: SharedArrayBuffer, link: Md5Channel, release: () => void) {
    const size = memory.byteLength / LIMITS.md5Pieces;
    this.#pieces = Array.from({ length: LIMITS.md5Pieces }, (_, index) => ({
      bytes: new Uint8Array(memory, index * size, size),
      hashed: undefined,
    }));
    this.#link = link;
    this.#release = release;
  }

  /** The total number of bytes added so far. */
  get size(): number {
    return this.#size;
  }

  /** The size of half of the ring. */
  get halfBytes(): number {
    return this.#piece.buffer.byteLength / 2;
  }

  /** Copies the chunk into the ring. Awaits `whenFull` before moving on from each full piece. */
  async take(chunk: Uint8Array, whenFull?: () => Promise<void>): Promise<void> {
    for (let at = 0; at < chunk.length;) {
      if (this.#filled === this.#piece.length) {
        await whenFull?.();
        await this.#next();
      }
      const count = Math.min(chunk.length - at, this.#piece.length - this.#filled);
      this.#piece.set(chunk.subarray(at, at + count), this.#filled);
      this.#filled += count;
      this.#size += count;
      at += count;
    }
  }

  /**
   * Returns a view of the last `count` bytes, which must be contiguous in the ring. Each half of
   * the ring is contiguous, and stays valid until the other half has been filled.
   */
  last(count: number): Uint8Array {
    const { buffer, byteOffset } = this.#piece;
    return new Uint8Array(buffer, byteOffset + this.#filled - count, count);
  }

  end(): void {
    this.#digest = this.#send(this.#piece.subarray(0, this.#filled), true);
    this.#digest.catch(() => {}); // `digest` rethrows the error.
  }

  async digest(): Promise<string> {
    this.#link.flush();
    return await this.#digest ?? "";
  }

  [Symbol.dispose](): void {
    const isAborted = this.#isBegun && this.#digest === undefined;
    if (isAborted) this.#link.ask({ isFirst: false, isLast: true }).catch(() => {});
    this.#release();
  }

  get #piece(): Uint8Array {
    return this.#pieces[0]?.bytes ?? new Uint8Array(0);
  }

  /** Submits the full piece and waits until the next piece is free. */
  async #next(): Promise<void> {
    const [filled] = this.#pieces.splice(0, 1);
    if (filled === undefined) return;
    this.#pieces.push(filled);
    filled.hashed = this.#send(filled.bytes, false);
    filled.hashed.catch(() => {}); // The error is rethrown when the piece is reused.
    await this.#pieces[0]?.hashed;
    this.#filled = 0;
  }

  #send(bytes: Uint8Array, isLast: boolean): Promise<string> {
    const isFirst = !this.#isBegun;
    this.#isBegun = true;
    return this.#link.ask({ bytes, isFirst, isLast });
  }
}
