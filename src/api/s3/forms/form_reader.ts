/**
 * Splits a multipart form at its boundaries, regardless of how the network chunked the bytes. Part
 * headers and fields are parsed by multipart_form.ts.
 */

import { Buffer } from "node:buffer";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Body } from "../../../store/object_store.ts";

const CRLF = "\r\n";
const CLOSE = "--";

/**
 * Reads a form incrementally. Methods throw MalformedPOSTRequest for invalid framing, and
 * MaxPostPreDataLengthExceeded if the fields total more than `LIMITS.postFieldsBytesMax`. Errors
 * from the body propagate unchanged.
 */
export class FormReader {
  readonly #source: AsyncIterator<Uint8Array>;
  /**
   * Bytes received but not yet consumed. The initial CRLF makes the first boundary look like the
   * others.
   */
  #buffer: Buffer = Buffer.from(CRLF);
  /** The body's latest chunk. */
  #received: Uint8Array | undefined;
  /** The number of bytes that the fields may still use. */
  #budgetBytes = LIMITS.postFieldsBytesMax + CRLF.length;

  constructor(body: Body) {
    this.#source = body[Symbol.asyncIterator]();
  }

  /** Returns the bytes before the next `mark`, and consumes the mark. */
  async takeUntil(mark: Buffer): Promise<Buffer> {
    let at = this.#buffer.indexOf(mark);
    while (at === -1) {
      if (this.#buffer.length > this.#budgetBytes) throw tooLong();
      await this.#fill();
      at = this.#buffer.indexOf(mark);
    }
    this.#spend(at + mark.length);
    return this.#skip(at, mark.length);
  }

  /**
   * Streams the bytes before the next `mark`, without counting them against the field limit. The
   * consumer may pass a consumed chunk to `next` to let its buffer be reused.
   */
  async *streamUntil(mark: Buffer): AsyncGenerator<Uint8Array, void, Uint8Array | undefined> {
    const find = searchFor(mark);
    let at = find(this.#buffer);
    while (at === -1) {
      const ready = this.#skip(this.#buffer.length - partialMarkLength(this.#buffer, mark), 0);
      // The partial mark is copied, so that only `ready` still refers to the received chunk.
      this.#buffer = Buffer.from(this.#buffer);
      const isSpare = ready.length === 0 || (yield ready) === ready;
      await this.#fill(isSpare ? this.#received : undefined);
      at = find(this.#buffer);
    }
    const last = this.#skip(at, mark.length);
    if (last.length > 0) yield last;
  }

  /** Consumes the two bytes after a boundary and returns whether another part follows. */
  async isPartNext(): Promise<boolean> {
    while (this.#buffer.length < CRLF.length) await this.#fill();
    this.#spend(CRLF.length);
    const sign = this.#skip(CRLF.length, 0).toString("latin1");
    if (sign === CRLF) return true;
    if (sign === CLOSE) return false;
    throw malformed("A boundary must be followed by a line break.");
  }

  /** Discards the epilogue (RFC 2046), which counts against the field limit. */
  async expectEnd(): Promise<void> {
    this.#spend(this.#buffer.length);
    let chunk = await this.#source.next();
    while (chunk.done !== true) {
      this.#spend(chunk.value.length);
      chunk = await this.#source.next();
    }
  }

  /** Cancels the rest of the body. */
  async close(): Promise<void> {
    await this.#source.return?.();
  }

  /** Returns the next `count` bytes and discards `skipped` bytes after them. */
  #skip(count: number, skipped: number): Buffer {
    const taken = this.#buffer.subarray(0, count);
    this.#buffer = this.#buffer.subarray(count + skipped);
    return taken;
  }

  #spend(bytes: number): void {
    this.#budgetBytes -= bytes;
    if (this.#budgetBytes < 0) throw tooLong();
  }

  async #fill(spare?: Uint8Array): Promise<void> {
    const chunk = await this.#source.next(spare);
    if (chunk.done === true) throw malformed("The form ends before its last boundary.");
    const { buffer, byteOffset, length } = this.#received = chunk.value;
    const received = Buffer.from(buffer, byteOffset, length);
    this.#buffer = this.#buffer.length === 0 ? received : Buffer.concat([this.#buffer, received]);
  }
}

/**
 * Returns Horspool's search for a mark of at most 255 bytes, which usually advances by the mark's
 * length. Deno's `Buffer.indexOf` visits every byte in JavaScript. No input takes more than linear
 * time, because the comparison starts with the CR, which a mark has only once.
 */
function searchFor(mark: Uint8Array): (bytes: Uint8Array) => number {
  const last = mark.length - 1;
  const shifts = new Uint8Array(256).fill(mark.length);
  mark.subarray(0, last).forEach((byte, index) => shifts[byte] = last - index);
  return (bytes) => {
    for (let at = 0; at + last < bytes.length; at += shifts[bytes[at + last] ?? 0] ?? 1) {
      let matched = 0;
      while (matched <= last && bytes[at + matched] === mark[matched]) matched++;
      if (matched > last) return at;
    }
    return -1;
  };
}

/** Returns the length of the longest suffix of `bytes` that is a proper prefix of `mark`. */
function partialMarkLength(bytes: Buffer, mark: Buffer): number {
  for (let length = Math.min(bytes.length, mark.length - 1); length > 0; length--) {
    if (bytes[bytes.length - length] !== mark[0]) continue;
    if (bytes.subarray(bytes.length - length).equals(mark.subarray(0, length))) return length;
  }
  return 0;
}

export function malformed(message: string): S3Error {
  return new S3Error("MalformedPOSTRequest", { message });
}

function tooLong(): S3Error {
  return new S3Error("MaxPostPreDataLengthExceeded", {
    details: { MaxPostPreDataLengthBytes: String(LIMITS.postFieldsBytesMax) },
  });
}
