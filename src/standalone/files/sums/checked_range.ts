/** Reads a range of a file, and releases no byte before the sum of its piece has been compared. */

import type { ChunkSource } from "../../../base/http/chunk_stream.ts";
import type { FileReader } from "../file_reader.ts";
import { matchesRun, PIECE_BYTES, piecesAround, type Run, type Span } from "./piece_sums.ts";

/** The source of one file's sums, which also decides what happens without them. */
export interface PieceCheck {
  find(offset: number): Run | undefined;
  /** Returns whether a read without sums may rely on an earlier proof. */
  isProven(): boolean;
  /** Compares the whole file with its hash, and replaces its sums. Throws unless it is sound. */
  prove(): Promise<void>;
  /** Reports that a sum has differed, although `prove` has found the file sound. */
  noteWrongSum(): void;
}

/** Returns a short range without waiting, or undefined unless one run confirms it. */
export function readCheckedSync(
  file: FileReader,
  range: Span,
  check: PieceCheck,
): Uint8Array<ArrayBuffer> | undefined {
  const run = check.find(range.start);
  if (run === undefined || run.end < range.end) return undefined;
  const { start, end } = piecesAround(run, range);
  const pieces = new Uint8Array(end - start);
  file.fillSync(pieces, start);
  const bytes = matchesRun(run, start, pieces)
    ? pieces.slice(range.start - start, range.end - start)
    : undefined;
  pieces.buffer.transfer(0);
  return bytes;
}

export class CheckedRange implements ChunkSource {
  readonly size: number;
  readonly #file: FileReader;
  readonly #check: PieceCheck;
  #offset: number;
  #run: Run | undefined;
  /** The offset of the read at which the file last passed its hash. */
  #provenAt: number | undefined;

  constructor(file: FileReader, { start, end }: Span, check: PieceCheck) {
    this.size = end - start;
    this.#file = file;
    this.#check = check;
    this.#offset = start;
  }

  async read(buffer: Uint8Array, isPaced: boolean): Promise<number> {
    for (;;) {
      const run = this.#findRun();
      const count = run === undefined
        ? await this.#readWithoutSums(buffer, isPaced)
        : await this.#readPieces(run, buffer, isPaced);
      this.#offset += count;
      if (count > 0) return count;
    }
  }

  close(): void {
    this.#file.close();
  }

  #findRun(): Run | undefined {
    if (this.#run === undefined || this.#offset >= this.#run.end) {
      this.#run = this.#check.find(this.#offset);
    }
    return this.#run;
  }

  /** Returns 0 if the read must be repeated with new sums. */
  async #readWithoutSums(buffer: Uint8Array, isPaced: boolean): Promise<number> {
    // The sums of a huge file that has just been proven are missing if the disk is full.
    if (this.#provenAt === undefined && !this.#check.isProven()) await this.#prove();
    if (this.#findRun() !== undefined) return 0;
    await this.#file.fill(buffer, this.#offset, isPaced);
    return buffer.length;
  }

  /** Returns 0 if the read must be repeated with new sums. */
  async #readPieces(run: Run, buffer: Uint8Array, isPaced: boolean): Promise<number> {
    const offset = this.#offset;
    const wanted = Math.min(buffer.length, run.end - offset);
    const whole = offset + wanted === run.end ? wanted : wanted - wanted % PIECE_BYTES;
    const { start, end } = piecesAround(run, { start: offset, end: offset + 1 });
    // A piece at the edge of the range or the buffer is read completely, into a buffer of its own.
    const isEdge = start < offset || whole === 0;
    const pieces = isEdge ? new Uint8Array(end - start) : buffer.subarray(0, whole);
    await this.#file.fill(pieces, start, isPaced);
    if (!matchesRun(run, start, pieces)) {
      await this.#prove();
      this.#check.noteWrongSum();
      return 0;
    }
    if (!isEdge) return whole;
    const count = Math.min(wanted, end - offset);
    buffer.set(pieces.subarray(offset - start, offset - start + count));
    (pieces.buffer as ArrayBuffer).transfer(0);
    return count;
  }

  async #prove(): Promise<void> {
    await this.#check.prove();
    if (this.#provenAt === this.#offset) {
      throw new Error("the disk returns different bytes each time that it reads the file");
    }
    this.#provenAt = this.#offset;
    this.#run = undefined;
  }
}
