/**
 * Decrypts a range of an object while it streams. Each read decrypts only the chunks that fill the
 * reader's buffer, so a slow download holds no more memory than an unencrypted one.
 */

import { freeBytes } from "../../base/bytes.ts";
import { type ChunkSource, openChunkStream, takeSource } from "../../base/http/chunk_stream.ts";
import type { ByteRange } from "../object_store.ts";
import {
  type ChunkKey,
  decryptChunk,
  type Piece,
  piecesOf,
  type PlainPart,
} from "./chunk_format.ts";

type Bytes = Uint8Array<ArrayBuffer>;

export interface EncryptedObject {
  /** The object's name, for error messages. */
  readonly name: string;
  readonly parts: Iterable<PlainPart>;
  readonly key: ChunkKey;
  /** Called for each chunk that fails its authentication. */
  readonly onDamage?: () => void;
}

/** The stored ciphertext is corrupt or truncated. */
export class DamagedBytes extends Error {
  constructor(name: string, what: string) {
    super(`the encrypted bytes of ${name} are damaged: ${what}`);
    this.name = "DamagedBytes";
  }
}

/**
 * Streams the plaintext of a range. The stream fails with DamagedBytes at the first corrupt chunk.
 * `read` supplies a range of the stored bytes.
 */
export function decryptRange(
  object: EncryptedObject,
  range: ByteRange,
  read: (stored: ByteRange) => ReadableStream<Bytes> | Bytes,
): ReadableStream<Bytes> {
  const stored = storedRange(object.parts, range);
  const source = new Decryption(object, range, takeSource(read(stored)), stored.start);
  if (source.size > 0) return openChunkStream(source);
  // The only chunk of an empty object must be authenticated too.
  return new ReadableStream({
    async pull(controller) {
      await source.read(new Uint8Array(), false).finally(() => source.close());
      controller.close();
    },
    cancel: () => source.close(),
  }, { highWaterMark: 0 });
}

/** Returns the stored range that covers all chunks overlapping the plaintext range. */
function storedRange(parts: Iterable<PlainPart>, range: ByteRange): ByteRange {
  const [first] = piecesOf(parts, range);
  const [last] = piecesOf(parts, { start: Math.max(range.start, range.end), end: range.end });
  if (first === undefined || last === undefined) {
    throw new RangeError("the range is outside the object");
  }
  return { start: first.at, end: last.at + last.storedBytes - 1 };
}

class Decryption implements ChunkSource {
  readonly size: number;
  readonly takesTurns = true;
  readonly #object: EncryptedObject;
  readonly #pieces: Iterator<Piece, undefined>;
  #next: Piece | undefined;
  #stored: Pick<ChunkSource, "read" | "close"> | undefined;
  /** The offset of the next stored byte. */
  #storedAt: number;
  /** The plaintext that did not fit into the last read's buffer. */
  #rest: Bytes | undefined;
  /** The error for the next read. The chunks before a corrupt one are valid, and are sent first. */
  #damage: DamagedBytes | undefined;

  constructor(
    object: EncryptedObject,
    range: ByteRange,
    stored: Pick<ChunkSource, "read" | "close">,
    storedAt: number,
  ) {
    this.size = range.end - range.start + 1;
    this.#object = object;
    this.#pieces = piecesOf(object.parts, range);
    this.#next = this.#pieces.next().value;
    this.#stored = stored;
    this.#storedAt = storedAt;
  }

  async read(buffer: Uint8Array, isPaced: boolean): Promise<number> {
    const rest = this.#rest;
    this.#rest = undefined;
    const chunks = rest ? [rest] : await this.#decrypt(this.#takePieces(buffer.length), isPaced);
    let filled = 0;
    for (const chunk of chunks) {
      const count = Math.min(chunk.length, buffer.length - filled);
      buffer.set(chunk.subarray(0, count), filled);
      filled += count;
      if (count < chunk.length) this.#rest = chunk.subarray(count);
      else freeBytes(chunk);
    }
    if (filled === 0 && this.#damage !== undefined) throw this.#damage;
    return filled;
  }

  close(): void {
    this.#stored?.close();
    this.#stored = undefined;
  }

  /** Returns the next pieces that fit into `bytesMax`, or else the one that exceeds it. */
  #takePieces(bytesMax: number): Piece[] {
    if (this.#damage !== undefined) throw this.#damage;
    if (this.#next === undefined) throw new RangeError("the range is outside the object");
    const pieces: Piece[] = [];
    for (let bytes = 0; this.#next !== undefined; this.#next = this.#pieces.next().value) {
      const length = this.#next.to - this.#next.from;
      if (bytes > 0 && bytes + length > bytesMax) break;
      bytes += length;
      pieces.push(this.#next);
    }
    return pieces;
  }

  /** Decrypts the pieces concurrently, and returns those before the first damaged one. */
  async #decrypt(pieces: readonly Piece[], isPaced: boolean): Promise<Bytes[]> {
    const { name, key, onDamage } = this.#object;
    // The stored bytes include the trailer that lies between the chunks of two parts.
    const start = this.#storedAt;
    this.#storedAt = Math.max(...pieces.map(({ at, storedBytes }) => at + storedBytes));
    const stored = await this.#readStored(this.#storedAt - start, isPaced);
    const whole = pieces.filter(({ at, storedBytes }) => at + storedBytes <= start + stored.length);
    const chunks = await Promise.all(whole.map(async (piece) => {
      const sealed = stored.subarray(piece.at - start, piece.at - start + piece.storedBytes);
      return (await decryptChunk(key, piece, sealed))?.subarray(piece.from, piece.to);
    }));
    freeBytes(stored);
    const damaged = whole[chunks.indexOf(undefined)];
    if (damaged !== undefined) {
      onDamage?.();
      this.#damage = new DamagedBytes(name, `chunk ${damaged.index} of part ${damaged.part}`);
      chunks.length = chunks.indexOf(undefined);
    } else if (whole.length < pieces.length) {
      this.#damage = new DamagedBytes(name, "they end too early");
    }
    return chunks.filter((chunk) => chunk !== undefined);
  }

  /** Returns the next `count` stored bytes, or fewer at their end. */
  async #readStored(count: number, isPaced: boolean): Promise<Bytes> {
    const bytes = new Uint8Array(count);
    let filled = 0;
    while (filled < count) {
      const read = await this.#stored?.read(bytes.subarray(filled), isPaced);
      if (!read) break;
      filled += read;
    }
    return bytes.subarray(0, filled);
  }
}
