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
