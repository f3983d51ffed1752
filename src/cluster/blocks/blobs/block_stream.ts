/** Streams a list of blocks, or a byte range of them. */

import { type ChunkSource, openChunkStream } from "../../../base/http/chunk_stream.ts";
import { KiB } from "../../../base/limits.ts";
import type { ByteRange } from "../../../store/object_store.ts";
import type { BlockRef, BlockSpan } from "../block.ts";
import type { BlockMemory, OpenBlock } from "./open_blocks.ts";

/** A longer range costs more in separate reads of its pieces than its whole block does. */
const SHORT_RANGE_BYTES_MAX = 128 * KiB;

/** The part of a block that lies within the requested range. */
interface Piece extends BlockSpan {
  readonly block: BlockRef;
}

/**
 * Streams the blocks that overlap the range, and disposes of each result of `open`. It prefetches
 * the next block while the current one is sent, unless there are too many readers. The stream
 * errors if a block is unavailable.
 */
export function readBlocks(
  blocks: readonly BlockRef[],
  open: (block: BlockRef) => OpenBlock,
  memory: BlockMemory,
  range?: ByteRange,
): ReadableStream<Uint8Array<ArrayBuffer>> {
  const size = piecesOf(blocks, range).reduce((sum, { start, end }) => sum + end - start, 0);
  const cursors = piecesOf(blocks, range)
    .map(({ block, start, end }) => ({ block: open(block), offset: start, end }));
  return openChunkStream(new BlockSource(size, cursors, memory));
}

/** Converts an inclusive byte range of the object into a half-open range within each block. */
export function* piecesOf(
  blocks: readonly BlockRef[],
  range?: ByteRange,
): Generator<Piece, undefined> {
  let at = 0;
  for (const block of blocks) {
    const start = Math.max(0, (range?.start ?? 0) - at);
    const end = Math.min(block.size, (range?.end ?? Infinity) - at + 1);
    if (end <= 0) return;
    if (start < end) yield { block, start, end };
    at += block.size;
  }
}

/** The unread part of a piece. */
interface Cursor {
  readonly block: OpenBlock;
  offset: number;
  readonly end: number;
}

class BlockSource implements ChunkSource {
  readonly size: number;
  readonly takesTurns = true;
  readonly #cursors: Iterator<Cursor, undefined>;
  readonly #memory: BlockMemory;
  readonly #isShort: boolean;
  #current: Cursor | undefined;
  #next: Cursor | undefined;

  constructor(size: number, cursors: Iterator<Cursor, undefined>, memory: BlockMemory) {
    this.size = size;
    this.#cursors = cursors;
    this.#memory = memory;
    this.#current = cursors.next().value;
    this.#next = cursors.next().value;
    this.#isShort = size <= SHORT_RANGE_BYTES_MAX && size < (this.#current?.block.size ?? 0);
    memory.readers++;
  }

  async read(buffer: Uint8Array): Promise<number> {
    const current = this.#current;
    if (current === undefined) throw new Error("the stream of blocks has been closed");
    const count = Math.min(buffer.length, current.end - current.offset);
    const wanted = buffer.subarray(0, count);
    if (this.#isShort) await current.block.fillShort(wanted, current.offset);
    else await current.block.fill(wanted, current.offset);
    if (current !== this.#current) return count; // The stream was cancelled in the meantime.
    if (this.#memory.allowsPrefetch && !this.#isShort) void this.#next?.block.load();
    current.offset += count;
    if (current.offset < current.end) return count;
    current.block[Symbol.dispose]();
    this.#current = this.#next;
    this.#next = this.#cursors.next().value;
    return count;
  }

  close(): void {
    this.#memory.readers--;
    this.#current?.block[Symbol.dispose]();
    this.#next?.block[Symbol.dispose]();
    this.#current = this.#next = undefined;
  }
}
