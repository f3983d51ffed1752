/**
 * Computes and compares the CRC-32s of a file's pieces. These sums are derived data: a match proves
 * a piece, but only the object's own hash proves damage.
 */

import { crc32 } from "node:zlib";
import { KiB } from "../../../base/limits.ts";

export const PIECE_BYTES = 64 * KiB;
/** The pieces of a full run. Their sums fit into a row of SQLite without an overflow page. */
const RUN_PIECES = 128;
const SUM_BYTES = 4;

/** The bytes from `start` up to `end`, which is excluded. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/**
 * The sums of consecutive pieces, of which only the last may be short. A run can start at any
 * offset, so that the runs of an upload's parts can be joined without reading the parts.
 */
export interface Run extends Span {
  /** One big-endian CRC-32 for each piece. */
  readonly sums: Uint8Array;
}

/** Divides the bytes that it is given into runs. */
export class RunBuilder {
  readonly #onRun: (run: Run) => void;
  #sums: number[] = [];
  #start = 0;
  #size = 0;
  #sum = 0;

  constructor(onRun: (run: Run) => void) {
    this.#onRun = onRun;
  }

  /** The sum of the bytes after the last whole piece. */
  get lastSum(): number {
    return this.#sum;
  }

  /** Continues after a run that starts on a piece boundary, as if its bytes had been given. */
  resume({ start, end, sums }: Run): void {
    if (this.#sums.length === 0) this.#start = start;
    this.#size = start;
    const view = new DataView(sums.buffer, sums.byteOffset, sums.length);
    for (let at = start, index = 0; at < end; at += PIECE_BYTES, index += SUM_BYTES) {
      this.#sum = index + SUM_BYTES <= sums.length ? view.getUint32(index) : 0;
      this.#size = Math.min(end, at + PIECE_BYTES);
      if (this.#size % PIECE_BYTES === 0) this.#endPiece();
      if (this.#sums.length === RUN_PIECES) this.#endRun();
    }
  }

  /** Works like `end`, but leaves out a last piece that is short. */
  endWhole(): void {
    this.#size = wholeBytesOf(this.#size);
    this.end();
  }

  update(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      const piece = bytes.subarray(at, at + PIECE_BYTES - this.#size % PIECE_BYTES);
      this.#sum = crc32(piece, this.#sum);
      at += piece.length;
      this.#size += piece.length;
      if (this.#size % PIECE_BYTES === 0) this.#endPiece();
      if (this.#sums.length === RUN_PIECES) this.#endRun();
    }
  }

  end(): void {
    if (this.#size % PIECE_BYTES !== 0) this.#endPiece();
    if (this.#sums.length > 0) this.#endRun();
  }

  #endPiece(): void {
    this.#sums.push(this.#sum);
    this.#sum = 0;
  }

  #endRun(): void {
    const sums = new Uint8Array(this.#sums.length * SUM_BYTES);
    // `sums.buffer` would move a short array out of the heap, which takes longer than this loop.
    for (let at = 0; at < sums.length; at++) {
      sums[at] = (this.#sums[at >> 2] ?? 0) >>> (24 - 8 * (at % SUM_BYTES));
    }
    this.#onRun({ start: this.#start, end: this.#size, sums });
    this.#sums = [];
    this.#start = this.#size;
  }
}

/** Returns the end of the last whole piece. */
export function wholeBytesOf(size: number): number {
  return size - size % PIECE_BYTES;
}

/** Returns the run of the short piece at the end of `size` bytes. */
export function lastPieceOf(size: number, sum: number): Run {
  const sums = Uint8Array.of(sum >>> 24, sum >>> 16, sum >>> 8, sum);
  return { start: wholeBytesOf(size), end: size, sums };
}

/** Returns the pieces of the run that overlap `span`, which must start inside the run. */
export function piecesAround(run: Run, span: Span): Span {
  return {
    start: span.start - (span.start - run.start) % PIECE_BYTES,
    end: Math.min(
      run.end,
      run.start + Math.ceil((span.end - run.start) / PIECE_BYTES) * PIECE_BYTES,
    ),
  };
}

/** Returns whether `bytes`, which are whole pieces from the offset `start` on, have their sums. */
export function matchesRun({ start: first, sums }: Run, start: number, bytes: Uint8Array): boolean {
  let index = (start - first) / PIECE_BYTES * SUM_BYTES;
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    let expected = 0;
    for (let byte = 0; byte < SUM_BYTES; byte++) expected = 256 * expected + (sums[index++] ?? NaN);
    if (crc32(bytes.subarray(at, at + PIECE_BYTES)) !== expected) return false;
  }
  return true;
}
