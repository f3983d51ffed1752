/**
 * Receives a request body. A small body is stored inline. A larger one is split into blocks, which
 * are sent to their holders while the rest of the body arrives.
 */

import { freeBytes } from "../../../base/bytes.ts";
import { blake3Hex } from "../../../base/hashes/blake3.ts";
import { type BodyMd5, openBodyMd5 } from "../../../base/hashes/body_md5.ts";
import type { Md5Thread } from "../../../base/hashes/md5_thread.ts";
import type { Semaphore } from "../../../base/async/semaphore.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS, MiB } from "../../../base/limits.ts";
import type { BlockRef } from "../block.ts";
import type { Body, BodyDigest } from "../../../store/object_store.ts";
import { forEachChunk } from "../../../store/hashed_body.ts";
import type { Timers } from "../../../base/async/timers.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";
import { BODY_READ_BUFFER_BYTES } from "../../../base/memory.ts";

export const BLOCK_BYTES_IN_FLIGHT_PER_UPLOAD = 4 * MiB;

/**
 * The contents of an object or part. It needs no deletion, because blocks are garbage collected.
 */
export interface BlockBlob {
  readonly blocks: readonly BlockRef[];
  readonly inline: Uint8Array<ArrayBuffer> | undefined;
  /** The time, by `Timers.elapsed`, at which the oldest block lease was last renewed. */
  readonly heldSince: number;
}

export type Content = Omit<BlockBlob, "heldSince">;

export interface Intake {
  readonly blob: BlockBlob;
  readonly digest: BodyDigest;
}

export interface BodyIntakeOptions {
  readonly exchange: Pick<BlockExchange, "store" | "renew">;
  /** The budget for complete blocks that are on their way to their holders. */
  readonly memory: Semaphore;
  readonly timers: Timers;
  /** The minimum time for which an unreferenced block is retained. */
  readonly leaseMs: number;
  /** The size below which a body is stored inline. Zero disables inlining. */
  readonly inlineBytes: number;
  /** The worker that computes MD5 digests. Simulations omit it. */
  readonly md5Thread?: Md5Thread | undefined;
}

/**
 * Reads and stores a body. Throws the body's own errors, ServiceUnavailable, StorageFull or
 * EntityTooLarge. Blocks that were stored before a failure are garbage collected.
 */
export async function storeBody(
  body: Body,
  sizeHint: number | undefined,
  options: BodyIntakeOptions,
  blockBytes: number = LIMITS.blockBytes,
): Promise<Intake> {
  const intake = new BodyIntake(options, blockBytes, sizeHint);
  // A short body arrives in one or two chunks, so reusing a read buffer would gain nothing.
  const isLong = (sizeHint ?? Infinity) > BODY_READ_BUFFER_BYTES;
  try {
    await forEachChunk(body, (chunk) => intake.take(chunk), () => isLong);
    return await intake.end();
  } finally {
    await intake.close();
  }
}

class BodyIntake {
  readonly #options: BodyIntakeOptions;
  readonly #blockBytes: number;
  readonly #md5: BodyMd5;
  readonly #blocks: BlockRef[] = [];
  readonly #storing = new Set<Promise<void>>();
  #fault: { readonly error: unknown } | undefined;
  #size = 0;
  readonly #sizeHint: number | undefined;
  /** The buffer of the block that is being filled. */
  #buffer = new Uint8Array(0);
  #bufferedBytes = 0;
  #heldSince: number;
  #renewing: Promise<void> | undefined;

  constructor(options: BodyIntakeOptions, blockBytes: number, sizeHint: number | undefined) {
    this.#options = options;
    this.#md5 = openBodyMd5(options.md5Thread?.share(sizeHint), sizeHint);
    this.#sizeHint = sizeHint;
    this.#blockBytes = blockBytes;
    this.#heldSince = options.timers.elapsed();
  }

  /** Appends a copy of the chunk, so the caller may reuse its buffer. */
  async take(chunk: Uint8Array): Promise<void> {
    await this.#md5.take(chunk);
    if (this.#blocks.length > 0) this.#renewIfDue();
    for (let rest = chunk; rest.length > 0;) {
      if (this.#bufferedBytes === this.#buffer.length) this.#growBuffer();
      const piece = rest.subarray(0, this.#buffer.length - this.#bufferedBytes);
      this.#buffer.set(piece, this.#bufferedBytes);
      this.#bufferedBytes += piece.length;
      this.#size += piece.length;
      rest = rest.subarray(piece.length);
      if (this.#bufferedBytes === this.#blockBytes) await this.#storeBlock();
    }
  }

  async end(): Promise<Intake> {
    const blob = await this.#finishBlob();
    return { blob, digest: { md5: await this.#md5.digest(), size: this.#size } };
  }

  async #finishBlob(): Promise<BlockBlob> {
    if (this.#blocks.length === 0 && this.#size < this.#options.inlineBytes) {
      const inline = this.#size === 0 ? undefined : this.#takeBuffer();
      return { blocks: [], inline, heldSince: Infinity };
    }
    if (this.#bufferedBytes > 0) await this.#storeBlock();
    await Promise.all(this.#storing);
    await this.#renewing;
    this.#throwFault();
    return { blocks: this.#blocks, inline: undefined, heldSince: this.#heldSince };
  }

  /** Waits for the writes in flight, so that none outlives its request. */
  async close(): Promise<void> {
    this.#md5[Symbol.dispose]();
    await Promise.allSettled([...this.#storing, this.#renewing]);
  }

  async #storeBlock(): Promise<void> {
    if (this.#blocks.length >= LIMITS.objectBlocksMax) throw new S3Error("EntityTooLarge");
    // The bytes in flight are limited, so that one upload leaves memory for others. The next block
    // is received concurrently.
    const concurrency = BLOCK_BYTES_IN_FLIGHT_PER_UPLOAD / this.#blockBytes;
    while (this.#storing.size >= concurrency) await Promise.race(this.#storing);
    // The request's own reservation covers a block while it is being filled. Only complete blocks
    // count against this budget, so a slow client cannot starve others.
    const { memory, exchange } = this.#options;
    const grant = await memory.acquire(Math.min(this.#bufferedBytes, memory.total));
    if (this.#fault !== undefined) grant[Symbol.dispose]();
    this.#throwFault();
    const bytes = this.#takeBuffer();
    const hash = blake3Hex(bytes);
    this.#blocks.push({ hash, size: bytes.length });
    const release = (): void => {
      freeBytes(bytes);
      grant[Symbol.dispose]();
    };
    // The promise resolves when a write quorum of nodes has stored the block.
    const storing: Promise<void> = exchange.store(hash, bytes, release).catch((error) => {
      this.#fault ??= { error };
    }).finally(() => this.#storing.delete(storing));
    this.#storing.add(storing);
  }

  /** Allocates a buffer for the rest of the declared size, or otherwise for a full block. */
  #growBuffer(): void {
    const left = (this.#sizeHint ?? 0) - this.#size;
    const isFirst = this.#bufferedBytes === 0;
    const capacity = isFirst && left > 0 ? Math.min(left, this.#blockBytes) : this.#blockBytes;
    const held = new Uint8Array(capacity);
    held.set(this.#buffer);
    this.#buffer = held;
  }

  #takeBuffer(): Uint8Array<ArrayBuffer> {
    const isWhole = this.#bufferedBytes === this.#buffer.length;
    const bytes = isWhole ? this.#buffer : this.#buffer.slice(0, this.#bufferedBytes);
    if (!isWhole) freeBytes(this.#buffer);
    this.#buffer = new Uint8Array(0);
    this.#bufferedBytes = 0;
    return bytes;
  }

  /** Renews the leases periodically, because an upload may last longer than a lease. */
  #renewIfDue(): void {
    const { timers, leaseMs } = this.#options;
    if (this.#renewing !== undefined || timers.elapsed() - this.#heldSince < leaseMs / 4) return;
    this.#renewing = this.#renew().catch((error) => {
      this.#fault ??= { error };
    }).finally(() => this.#renewing = undefined);
  }

  async #renew(): Promise<void> {
    const { timers, exchange } = this.#options;
    const since = timers.elapsed();
    // A block that is added during the wait may not be stored yet, and its lease is newer anyway.
    const blocks = [...this.#blocks];
    await Promise.all(this.#storing);
    await renewAll(exchange, blocks);
    this.#heldSince = since;
  }

  #throwFault(): void {
    if (this.#fault !== undefined) throw this.#fault.error;
  }
}

/** Renews the blocks' leases. Throws ServiceUnavailable if a block is on too few nodes. */
export async function renewAll(
  exchange: Pick<BlockExchange, "renew">,
  blocks: readonly BlockRef[],
): Promise<void> {
  const hashes = Array.from(new Set(blocks.map(({ hash }) => hash)));
  const missing = await exchange.renew(hashes);
  if (missing.length === 0) return;
  throw new S3Error("ServiceUnavailable", {
    message: `${missing.length} of the blocks of this object are no longer on enough nodes. ` +
      "Please upload it again.",
  });
}
