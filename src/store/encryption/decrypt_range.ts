/** Decrypts a range of an object while it streams. */

import { concat } from "@std/bytes/concat";
import type { ByteRange } from "../object_store.ts";
import { decryptChunk, type Piece, piecesOf, type PlainPart } from "./chunk_format.ts";

/** The number of chunks that are decrypted concurrently. */
const CONCURRENT_CHUNKS = 8;

type Bytes = Uint8Array<ArrayBuffer>;

export interface EncryptedObject {
  /** The object's name, for error messages. */
  readonly name: string;
  readonly parts: readonly PlainPart[];
  readonly key: CryptoKey;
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
  const stored = new StoredBytes(object.name, read(storedRange(object.parts, range)));
  const groups = joinChunks(unseal(object, range, stored));
  return new ReadableStream({
    async pull(controller) {
      const next = await groups.next();
      if (next.done) controller.close();
      else controller.enqueue(next.value);
    },
    async cancel() {
      await stored.close(); // the generator closes it only if it has started
      await groups.return(undefined);
    },
  }, { highWaterMark: 0 });
}

/** Returns the stored range that covers all chunks overlapping the plaintext range. */
function storedRange(parts: readonly PlainPart[], range: ByteRange): ByteRange {
  const [first] = piecesOf(parts, range);
  const [last] = piecesOf(parts, { start: Math.max(range.start, range.end), end: range.end });
  if (first === undefined || last === undefined) {
    throw new RangeError("the range is outside the object");
  }
  return { start: first.at, end: last.at + last.storedBytes - 1 };
}

/**
 * Joins chunks into larger writes. The runtime's overhead per response chunk exceeds the cost of
 * copying, and was a quarter of the time for 100 MiB.
 */
async function* joinChunks(chunks: AsyncIterable<Bytes>): AsyncGenerator<Bytes> {
  let group: Bytes[] = [];
  try {
    for await (const chunk of chunks) {
      group.push(chunk);
      if (group.length < CONCURRENT_CHUNKS) continue;
      yield concat(group);
      group = [];
    }
  } catch (error) {
    if (group.length > 0) yield concat(group); // the chunks before the corrupt one are valid
    throw error;
  }
  if (group.length > 0) yield concat(group);
}

async function* unseal(
  object: EncryptedObject,
  range: ByteRange,
  stored: StoredBytes,
): AsyncGenerator<Bytes> {
  const decrypting: Promise<Bytes>[] = [];
  try {
    for (const piece of piecesOf(object.parts, range)) {
      const opening = openPiece(object, piece, await stored.read(piece));
      opening.catch(() => {}); // the error is thrown when this chunk is awaited
      decrypting.push(opening);
      if (decrypting.length === CONCURRENT_CHUNKS) {
        yield await decrypting.shift() ?? new Uint8Array();
      }
    }
    for (const bytes of decrypting) yield await bytes;
  } finally {
    await Promise.allSettled(decrypting);
    await stored.close();
  }
}

async function openPiece(
  { name, key, onDamage }: EncryptedObject,
  piece: Piece,
  stored: Bytes,
): Promise<Bytes> {
  const bytes = await decryptChunk(key, piece, stored);
  if (bytes === undefined) {
    onDamage?.();
    throw new DamagedBytes(name, `chunk ${piece.index} of part ${piece.part}`);
  }
  return bytes.subarray(piece.from, piece.to);
}

/** Reads stored chunks in ascending order, and skips the bytes between them. */
class StoredBytes {
  readonly #name: string;
  readonly #reader: ReadableStreamDefaultReader<Bytes> | undefined;
  #held: Bytes;
  /**
   * The offset of `#held` in the stored object. It is undefined before the first read, because the
   * source starts at the first requested chunk.
   */
  #at: number | undefined;

  constructor(name: string, source: ReadableStream<Bytes> | Bytes) {
    this.#name = name;
    this.#reader = source instanceof ReadableStream ? source.getReader() : undefined;
    this.#held = source instanceof ReadableStream ? new Uint8Array() : source;
  }

  /** Reads one stored chunk. Throws DamagedBytes if the source ends early. */
  async read({ at, storedBytes }: Piece): Promise<Bytes> {
    for (let skipped = at - (this.#at ?? at); skipped > 0;) {
      skipped -= (await this.#take(skipped)).length;
    }
    const piece = new Uint8Array(storedBytes);
    for (let filled = 0; filled < storedBytes;) {
      const bytes = await this.#take(storedBytes - filled);
      piece.set(bytes, filled);
      filled += bytes.length;
    }
    this.#at = at + storedBytes;
    return piece;
  }

  /** Returns the next 1 to `bytesMax` bytes. */
  async #take(bytesMax: number): Promise<Bytes> {
    while (this.#held.length === 0) {
      const next = await this.#reader?.read();
      if (next?.value === undefined) throw new DamagedBytes(this.#name, "they end too early");
      this.#held = next.value;
    }
    const taken = this.#held.subarray(0, bytesMax);
    this.#held = this.#held.subarray(bytesMax);
    return taken;
  }

  async close(): Promise<void> {
    await this.#reader?.cancel().catch(() => {});
  }
}
