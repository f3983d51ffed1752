/**
 * Keeps the blocks that downloads are reading within a budget, however many and slow the clients.
 *
 * Only a whole block can be verified by its hash. When the budget is full, the block that was read
 * least recently is therefore replaced by the CRC-32s of its pieces. Its reader then fetches only
 * the pieces that it sends next, and compares them with those sums. No reader waits for a client.
 * The sums also serve repeated short ranges, which would otherwise each read and hash a whole block.
 */

import { crc32 } from "node:zlib";
import { LRUCache } from "lru-cache";
import type { Timers } from "../../../base/async/timers.ts";
import { Turns } from "../../../base/async/turns.ts";
import { freeBytes } from "../../../base/bytes.ts";
import { KiB, LIMITS } from "../../../base/limits.ts";
import { countLiveBuffers, memoryFor } from "../../../base/memory.ts";
import type { BlockRef } from "../block.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";

const FETCH_TURN_MS = 2_000;
const PIECE_BYTES = 16 * KiB;
/** The blocks whose sums a node retains for short ranges. Each takes about 0.5 KiB. */
const SUMMED_BLOCKS_MAX = 4096;
/**
 * Up to this many readers may each hold a block, even beyond a small budget. They use the memory
 * that a crowd's connections would take. Rereading evicted blocks would slow them down.
 */
export const FEW_READERS_MAX = 32;

type Bytes = Uint8Array<ArrayBuffer>;
export type Fetcher = Pick<BlockExchange, "fetch"> & Partial<Pick<BlockExchange, "fetchSpan">>;

/** The budget of one node. */
export class BlockMemory {
  /** The number of downloads that are open. */
  readers = 0;
  /** The fetches, weighted by their bytes. */
  readonly fetches: Turns;
  /** The sums of the verified blocks from which short ranges were read, by hash. */
  readonly sums = new LRUCache<string, Uint32Array>({ max: SUMMED_BLOCKS_MAX });
  readonly #bytesMax: number;
  /** The blocks in memory, with the least recently read one first. */
  readonly #held = new Set<OpenBlock>();
  #heldBytes = 0;

  constructor(timers: Timers, bytesMax: number = memoryFor("heldBlocks")) {
    this.#bytesMax = bytesMax;
    this.fetches = new Turns(memoryFor("fetchedBlocks"), timers, FETCH_TURN_MS);
  }

  /** Whether the budget has room for a second block of every reader. */
  get allowsPrefetch(): boolean {
    return 2 * this.readers * LIMITS.blockBytes <= this.#bytesMax;
  }

  /** Counts the block as the most recently read one, and evicts others to make room for it. */
  touch(block: OpenBlock): void {
    if (!this.#held.delete(block)) this.#count(block.size);
    const ownBytes = this.readers <= FEW_READERS_MAX ? this.readers * LIMITS.blockBytes : 0;
    for (const oldest of this.#held) {
      if (this.#heldBytes <= Math.max(this.#bytesMax, ownBytes)) break;
      oldest.evict();
    }
    this.#held.add(block);
  }

  release(block: OpenBlock): void {
    if (this.#held.delete(block)) this.#count(-block.size);
  }

  #count(bytes: number): void {
    this.#heldBytes += bytes;
    countLiveBuffers(bytes);
  }
}

/** One reader's block. It owns the buffers that the fetcher returns, and lends no view of them. */
export class OpenBlock implements Disposable {
  readonly size: number;
  readonly #block: BlockRef;
  readonly #fetcher: Fetcher;
  readonly #memory: BlockMemory;
  #loading: Promise<unknown> | undefined;
  #bytes: Bytes | undefined;
  /** The sums of the pieces, if the bytes have been verified and are not held. */
  #sums: Uint32Array | undefined;
  #isClosed = false;

  constructor(block: BlockRef, fetcher: Fetcher, memory: BlockMemory) {
    this.size = block.size;
    this.#block = block;
    this.#fetcher = fetcher;
    this.#memory = memory;
  }

  /** Fetches and verifies the block once. If that fails, so does `fill`. */
  load(): Promise<unknown> {
    this.#loading ??= this.#fetch(new Uint8Array(), 0);
    this.#loading.catch(() => {}); // Nothing awaits a prefetch that is never read.
    return this.#loading;
  }

  /** Fills the buffer with the bytes from `offset`. Throws ServiceUnavailable. */
  async fill(buffer: Uint8Array, offset: number): Promise<void> {
    if (this.#loading === undefined) return await (this.#loading = this.#fetch(buffer, offset));
    await this.#loading;
    if (this.#bytes !== undefined) this.#copy(this.#bytes, buffer, offset);
    else if (!await this.#fillFromPieces(buffer, offset)) await this.#fetch(buffer, offset);
  }

  /** Acts like `fill` for a reader that needs little else of the block. */
  async fillShort(buffer: Uint8Array, offset: number): Promise<void> {
    const { hash } = this.#block;
    this.#sums ??= this.#memory.sums.get(hash);
    const isSummed = this.#loading === undefined && this.#sums !== undefined;
    if (isSummed && await this.#fillFromPieces(buffer, offset)) return;
    await this.fill(buffer, offset);
    if (this.#bytes !== undefined) {
      this.#memory.sums.set(hash, this.#sums ??= sumPieces(this.#bytes));
    }
  }

  /** Replaces the bytes with their sums. */
  evict(): void {
    if (this.#bytes !== undefined) this.#sums ??= sumPieces(this.#bytes);
    this.#free();
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.#free();
  }

  /** Fills the buffer in the step that receives the block, so that no eviction comes between. */
  #fetch(buffer: Uint8Array, offset: number): Promise<void> {
    return this.#memory.fetches.run(this.size, async () => {
      this.#requireOpen();
      const bytes = await this.#fetcher.fetch(this.#block);
      if (this.#isClosed) freeBytes(bytes);
      this.#requireOpen();
      if (bytes.length < this.size) {
        throw new Error(`the block ${this.#block.hash} is shorter than recorded`);
      }
      this.#copy(this.#bytes = bytes, buffer, offset);
    });
  }

  #copy(bytes: Bytes, buffer: Uint8Array, offset: number): void {
    buffer.set(bytes.subarray(offset, offset + buffer.length));
    this.#memory.touch(this);
  }

  /** Returns false if the pieces are unavailable or differ from their sums. */
  async #fillFromPieces(buffer: Uint8Array, offset: number): Promise<boolean> {
    this.#requireOpen();
    const first = Math.floor(offset / PIECE_BYTES);
    const start = first * PIECE_BYTES;
    const end = Math.min(
      this.size,
      Math.ceil((offset + buffer.length) / PIECE_BYTES) * PIECE_BYTES,
    );
    const pieces = await this.#fetcher.fetchSpan?.(this.#block.hash, { start, end });
    if (pieces === undefined) return false;
    const isSound = pieces.length === end - start &&
      sumPieces(pieces).every((sum, index) => sum === this.#sums?.[first + index]);
    if (isSound) buffer.set(pieces.subarray(offset - start, offset - start + buffer.length));
    freeBytes(pieces);
    return isSound;
  }

  #free(): void {
    if (this.#bytes !== undefined) freeBytes(this.#bytes);
    this.#bytes = undefined;
    this.#memory.release(this);
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new Error("the stream of blocks has been closed");
  }
}

function sumPieces(bytes: Uint8Array): Uint32Array {
  return new Uint32Array(Math.ceil(bytes.length / PIECE_BYTES))
    .map((_, index) => crc32(bytes.subarray(index * PIECE_BYTES, (index + 1) * PIECE_BYTES)));
}
