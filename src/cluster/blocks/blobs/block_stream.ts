/** Streams a list of blocks, or a byte range of them, with at most two blocks in memory. */

import { freeBytes } from "../../../base/bytes.ts";
import { type ChunkSource, openChunkStream } from "../../../base/http/chunk_stream.ts";
import { READ_WHOLE_BYTES_MAX } from "../../../store/hashed_body.ts";
import type { ByteRange } from "../../../store/object_store.ts";
import type { BlockRef } from "../block.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";

/** The part of a block that lies within the requested range. */
interface Piece {
  readonly block: BlockRef;
  readonly start: number;
  readonly end: number;
}

type Bytes = Uint8Array<ArrayBuffer>;
type Fetcher = Pick<BlockExchange, "fetch">;

/**
 * Streams the blocks that overlap the range, and prefetches the next block while the current one is
 * sent. The stream errors if a block is unavailable. It owns the buffers that `fetcher` returns,
 * and frees each one after copying it, so no reader ever holds a view of a block.
 */
export function readBlocks(
  blocks: readonly BlockRef[],
  fetcher: Fetcher,
  range?: ByteRange,
): ReadableStream<Bytes> {
  return openChunkStream(new BlockSource(piecesOf(blocks, range), fetcher));
}

/** Returns a range of a block that has been fetched already, and takes ownership of its buffer. */
export function readFetchedBlock(
  block: BlockRef,
  bytes: Bytes,
  range?: ByteRange,
): ReadableStream<Bytes> | Bytes {
  const wanted = range === undefined ? bytes : bytes.subarray(range.start, range.end + 1);
  if (wanted.length > READ_WHOLE_BYTES_MAX) {
    return readBlocks([block], { fetch: () => Promise.resolve(bytes) }, range);
  }
  if (bytes.length <= READ_WHOLE_BYTES_MAX) return wanted;
  const copy = new Uint8Array(wanted);
  freeBytes(bytes);
  return copy;
}

/** Converts an inclusive byte range of the object into a half-open range within each block. */
export function piecesOf(blocks: readonly BlockRef[], range?: ByteRange): Piece[] {
  const pieces: Piece[] = [];
  let at = 0;
  for (const block of blocks) {
    const start = Math.max(0, (range?.start ?? 0) - at);
    const end = Math.min(block.size, (range?.end ?? Infinity) - at + 1);
    if (start < end) pieces.push({ block, start, end });
    at += block.size;
  }
  return pieces;
}

class BlockSource implements ChunkSource {
  readonly size: number;
  /** The fetches of the pieces. The iterator is lazy, so each `next` starts one. */
  readonly #fetches: Iterator<Promise<Bytes>, undefined>;
  /** The next piece. The code that clears this field becomes the owner of its buffer. */
  #ahead: Promise<Bytes> | undefined;
  /** The unread part of the current piece, which is never empty. */
  #rest: Bytes | undefined;
  #isClosed = false;

  constructor(pieces: readonly Piece[], fetcher: Fetcher) {
    this.size = pieces.reduce((sum, { start, end }) => sum + end - start, 0);
    this.#fetches = pieces.values().map((piece) => fetchPiece(piece, fetcher));
    this.#ahead = this.#fetches.next().value;
  }

  async read(buffer: Uint8Array): Promise<number> {
    if (this.#rest === undefined) await this.#advance();
    const rest = this.#rest;
    if (rest === undefined) throw new Error("the stream of blocks has been closed");
    const count = Math.min(buffer.length, rest.length);
    buffer.set(rest.subarray(0, count));
    this.#rest = count < rest.length ? rest.subarray(count) : undefined;
    if (this.#rest === undefined) freeBytes(rest);
    return count;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#rest !== undefined) freeBytes(this.#rest);
    this.#ahead?.then(freeBytes, () => {});
    this.#rest = undefined;
    this.#ahead = undefined;
  }

  async #advance(): Promise<void> {
    const ahead = this.#ahead;
    this.#ahead = undefined;
    this.#rest = await ahead;
    if (this.#isClosed) this.close();
    else this.#ahead = this.#fetches.next().value;
  }
}

function fetchPiece({ block, start, end }: Piece, fetcher: Fetcher): Promise<Bytes> {
  const fetching = fetcher.fetch(block).then((bytes) => {
    if (bytes.length < end) throw new Error(`the block ${block.hash} is shorter than recorded`);
    return bytes.subarray(start, end);
  });
  // The read that awaits this promise throws its error. Until then, the error must not become an
  // unhandled rejection.
  fetching.catch(() => {});
  return fetching;
}
