/**
 * Defines the stored format of encrypted objects. They consist of fixed-size chunks, each encrypted
 * with AES-256-GCM under the object's data key.
 *
 *     part  = one or more chunks, then a trailer for recovery without the index (trailer.ts)
 *     chunk = random nonce (12 bytes), ciphertext (64 KiB, or less if last), tag (16 bytes)
 *     AAD   = part number, chunk index within the part, last-chunk flag
 *
 * A chunk therefore decrypts only at its own position in its own object, and a range read needs
 * only the chunks that it overlaps. An object that is not multipart has a single part. One
 * substitution is not detected: a chunk from an earlier attempt at the same part of the same
 * upload. Larger chunks are no faster.
 */

import { cipherProvider, TAG_BYTES } from "../../base/aead.ts";
import type { ByteRange } from "../object_store.ts";

export const CHUNK_BYTES = 64 * 1024;
const NONCE_BYTES = 12;
const CHUNK_EXTRA_BYTES = NONCE_BYTES + TAG_BYTES;
export const TRAILER_BYTES = 384;

/** The 32 bytes of a key, which must not change. */
export type ChunkKey = Uint8Array<ArrayBuffer>;

/** A part with its plaintext size. */
export interface PlainPart {
  readonly number: number;
  readonly size: number;
}

/** A chunk, and the range of its plaintext that a read needs. */
export interface Piece {
  readonly part: number;
  readonly index: number;
  readonly isLast: boolean;
  /** The chunk's offset in the stored bytes. */
  readonly at: number;
  readonly storedBytes: number;
  /** The start of the half-open range [from, to) within the decrypted chunk. */
  readonly from: number;
  readonly to: number;
}

/** Returns the stored size of a part with `size` bytes of plaintext. */
export function encryptedSize(size: number): number {
  return size + chunkCount(size) * CHUNK_EXTRA_BYTES + TRAILER_BYTES;
}

/**
 * Yields the chunks that a range overlaps, in order. For an empty object it yields the single empty
 * chunk, which authenticates that the object is empty.
 */
export function* piecesOf(
  parts: Iterable<PlainPart>,
  range: ByteRange,
): Generator<Piece, undefined> {
  let plainAt = 0;
  let storedAt = 0;
  for (const { number, size } of parts) {
    const start = range.start - plainAt;
    const end = range.end - plainAt;
    if (end < 0 && range.end >= 0) return;
    if (start < size || range.end < 0) {
      const count = chunkCount(size);
      const last = Math.min(count - 1, Math.max(0, Math.floor(end / CHUNK_BYTES)));
      for (let index = Math.max(0, Math.floor(start / CHUNK_BYTES)); index <= last; index++) {
        const chunkAt = index * CHUNK_BYTES;
        const chunkBytes = Math.min(CHUNK_BYTES, size - chunkAt);
        yield {
          part: number,
          index,
          isLast: index === count - 1,
          at: storedAt + index * (CHUNK_BYTES + CHUNK_EXTRA_BYTES),
          storedBytes: chunkBytes + CHUNK_EXTRA_BYTES,
          from: Math.max(0, start - chunkAt),
          to: Math.min(chunkBytes, end + 1 - chunkAt),
        };
      }
    }
    plainAt += size;
    storedAt += encryptedSize(size);
  }
}

function chunkCount(size: number): number {
  return Math.max(1, Math.ceil(size / CHUNK_BYTES));
}

type ChunkPosition = Pick<Piece, "part" | "index" | "isLast">;

/**
 * Encrypts a chunk, which must not change until the promise settles. The nonce and the tagged
 * ciphertext are returned separately to avoid a copy.
 */
export async function encryptChunk(
  key: ChunkKey,
  position: ChunkPosition,
  bytes: Uint8Array<ArrayBuffer>,
): Promise<[nonce: Uint8Array<ArrayBuffer>, encrypted: Uint8Array<ArrayBuffer>]> {
  const nonce = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
  const inputs = { key, nonce, associatedData: encodeAad(position) };
  return [nonce, await cipherProvider().sealBulk(inputs, bytes)];
}

/** Decrypts a chunk. Returns undefined if it fails authentication for this key and position. */
export async function decryptChunk(
  key: ChunkKey,
  position: ChunkPosition,
  stored: Uint8Array<ArrayBuffer>,
): Promise<Uint8Array<ArrayBuffer> | undefined> {
  const nonce = stored.subarray(0, NONCE_BYTES);
  const inputs = { key, nonce, associatedData: encodeAad(position) };
  return await cipherProvider().openBulk(inputs, stored.subarray(NONCE_BYTES));
}

function encodeAad({ part, index, isLast }: ChunkPosition): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(9);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, part);
  view.setUint32(4, index);
  view.setUint8(8, isLast ? 1 : 0);
  return bytes;
}
