/** Shared memory that passes a request body to the MD5 worker. */

import type { Md5Piece } from "./md5_program.ts";
import { LIMITS } from "../limits.ts";
import { bodyBufferBytes, isMemoryTight } from "../memory.ts";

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

/** Shared memory that holds either one wide ring or several narrow ones. */
interface Slab {
  readonly memory: SharedArrayBuffer;
  /** The offsets of the unused narrow rings. */
  readonly free: number[];
}

/**
 * A pool of rings. A wide ring needs fewer messages and writes, which saves a fifth of the CPU time
 * of a multipart upload. Both kinds share their memory, because shared memory is freed only after
 * every thread that has seen it has collected its garbage.
 */
export class Md5Buffers {
  readonly #slabs = new Set<Slab>();
  #wideRings = 0;

  /** A body that is known to be long gets a wide ring, unless too many others have one. */
  open(link: Md5Channel, isLong = false): Md5Buffer {
    const isWide = isLong && !isMemoryTight() && this.#wideRings < LIMITS.md5WideRingsMax;
    const count = isWide ? LIMITS.md5RingsPerSlab : 1;
    const slab = this.#slabs.values().find(({ free }) => free.length >= count) ?? this.#addSlab();
    const offsets = slab.free.splice(0, count);
    const size = count * slab.memory.byteLength / LIMITS.md5RingsPerSlab;
    if (isWide) this.#wideRings++;
    return new Md5Buffer(new Uint8Array(slab.memory, Math.min(...offsets), size), link, () => {
      if (isWide) this.#wideRings--;
      slab.free.push(...offsets);
      const isSurplus = this.#slabs.size * LIMITS.md5RingsPerSlab > LIMITS.md5BufferPoolMax;
      if (isSurplus && slab.free.length === LIMITS.md5RingsPerSlab) this.#slabs.delete(slab);
    });
  }

  #addSlab(): Slab {
    const ringBytes = LIMITS.md5Pieces * bodyBufferBytes(LIMITS.md5PieceBytes);
    const free = Array.from({ length: LIMITS.md5RingsPerSlab }, (_, index) => index * ringBytes);
    const slab = { memory: new SharedArrayBuffer(free.length * ringBytes), free };
    this.#slabs.add(slab);
    return slab;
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
  #isDisposed = false;
  #digest: Promise<string> | undefined;

  constructor(memory: Uint8Array, link: Md5Channel, release: () => void) {
    const size = memory.byteLength / LIMITS.md5Pieces;
    this.#pieces = Array.from({ length: LIMITS.md5Pieces }, (_, index) => ({
      bytes: memory.subarray(index * size, (index + 1) * size),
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
    return this.#piece.length * this.#pieces.length / 2;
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
    if (this.#isDisposed) return;
    this.#isDisposed = true;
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
