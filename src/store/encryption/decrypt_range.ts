/** Decrypts a range of an object while it streams. */

import { concat } from "@std/bytes/concat";
import type { ByteRange } from "../object_store.ts";
import { decryptChunk, type Piece, piecesOf, type PlainPart } from "./chunk_format.ts";
import { ByteReader } from "../../base/bytes.ts";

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
  const source = read(storedRange(object.parts, range));
  const reader = source instanceof Uint8Array ? undefined : source.getReader();
  const stored = new ByteReader(
    reader ? { next: () => reader.read() } : [source as Bytes].values(),
  );
  const close = async (): Promise<void> => await reader?.cancel().catch(() => {});
  const groups = joinChunks(unseal(object, range, stored, close));
  return new ReadableStream({
    async pull(controller) {
      const next = await groups.next();
      if (next.done) controller.close();
      else controller.enqueue(next.value);
    },
    async cancel() {
      await close(); // the generator closes it only if it has started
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
  stored: ByteReader,
  close: () => Promise<void>,
): AsyncGenerator<Bytes> {
  const decrypting: Promise<Bytes>[] = [];
  let at: number | undefined; // The source starts at the first chunk.
  try {
    for (const piece of piecesOf(object.parts, range)) {
      // A trailer lies between the chunks of two parts.
      const skipped = piece.at - (at ?? piece.at);
      const bytes = (await stored.read(skipped + piece.storedBytes)).subarray(skipped);
      if (bytes.length < piece.storedBytes) {
        throw new DamagedBytes(object.name, "they end too early");
      }
      at = piece.at + piece.storedBytes;
      const opening = openPiece(object, piece, bytes);
      opening.catch(() => {}); // the error is thrown when this chunk is awaited
      decrypting.push(opening);
      if (decrypting.length === CONCURRENT_CHUNKS) {
        yield await decrypting.shift() ?? new Uint8Array();
      }
    }
    for (const bytes of decrypting) yield await bytes;
  } finally {
    await Promise.allSettled(decrypting);
    await close();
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
