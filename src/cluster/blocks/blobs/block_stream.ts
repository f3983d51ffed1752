/** Streams a list of blocks, or a byte range of them, with at most two blocks in memory. */

import type { ByteRange } from "../../../store/object_store.ts";
import type { BlockRef } from "../block.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";

/** The part of a block that lies within the requested range. */
interface Piece {
  readonly block: BlockRef;
  readonly start: number;
  readonly end: number;
}

type Fetcher = Pick<BlockExchange, "fetch">;

/**
 * Streams the blocks that overlap the range, and prefetches the next block while the current one is
 * sent. The stream errors if a block is unavailable.
 */
export function readBlocks(
  blocks: readonly BlockRef[],
  fetcher: Fetcher,
  range?: ByteRange,
): ReadableStream<Uint8Array<ArrayBuffer>> {
  // The iterator is lazy, so each `next` starts one fetch.
  const fetches = piecesOf(blocks, range).values().map((piece) => fetchPiece(piece, fetcher));
  let ahead = fetches.next().value;
  return new ReadableStream({
    async pull(controller) {
      const bytes = await ahead;
      if (bytes === undefined) return controller.close();
      ahead = fetches.next().value;
      controller.enqueue(bytes);
    },
  }, { highWaterMark: 0 });
}

function fetchPiece(
  { block, start, end }: Piece,
  fetcher: Fetcher,
): Promise<Uint8Array<ArrayBuffer>> {
  const fetching = fetcher.fetch(block)
    .then((bytes) => start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end));
  // The pull that awaits this promise throws its error. If the reader has cancelled, the error must
  // not become an unhandled rejection.
  fetching.catch(() => {});
  return fetching;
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
