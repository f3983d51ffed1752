/**
 * Stores the contents of a cluster's objects. A small object is stored inline in its record. A
 * larger one is split into blocks, which are placed on the nodes closest to their hashes.
 */

import { S3Error } from "../../../base/errors.ts";
import { type BodyMd5, openBodyMd5 } from "../../../base/hashes/body_md5.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Blobs, BlobTarget, ReadPurpose } from "../../../store/blobs.ts";
import { ObjectDamaged } from "../../../store/damaged_objects.ts";
import { hashBytes, READ_WHOLE_BYTES_MAX } from "../../../store/hashed_body.ts";
import { isInlineDamaged } from "./inline_hash.ts";
import type { Body, BodyDigest, ObjectInfo, OpenObject } from "../../../store/object_store.ts";
import { ignoreUnavailable } from "../../members/unavailable.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";
import { blockBytesFor, countBlocksToMerge } from "./block_sizes.ts";
import { readBlocks } from "./block_stream.ts";
import { type BlockBlob, type BodyIntakeOptions, renewAll, storeBody } from "./body_intake.ts";
import { BlockMemory, type Fetcher, OpenBlock } from "./open_blocks.ts";
import type { BlockRef } from "../block.ts";

export type { BlockBlob };

export interface BlockBlobsOptions {
  readonly exchange: Fetcher & Pick<BlockExchange, "requireStored">;
  readonly intake: BodyIntakeOptions;
  /** Fails fast before the body is read, by throwing the error that the write would throw now. */
  readonly prepare: (target: BlobTarget) => Promise<void>;
  /** Receives the objects whose inline bytes are damaged. */
  readonly onDamaged?: ((info: ObjectInfo) => void) | undefined;
}

export class BlockBlobs implements Blobs<BlockBlob> {
  readonly #options: BlockBlobsOptions;
  readonly #memory: BlockMemory;

  constructor(options: BlockBlobsOptions) {
    this.#options = options;
    this.#memory = new BlockMemory(options.intake.timers);
  }

  async write(target: BlobTarget, body: Body): Promise<{ blob: BlockBlob; digest: BodyDigest }> {
    const { intake, prepare } = this.#options;
    await prepare(target);
    // A part is never inline, because a multipart object is a list of blocks.
    const options = target.part === undefined ? intake : { ...intake, inlineBytes: 0 };
    const blockBytes = blockBytesFor(target.sizeHint, target.part?.number);
    return await storeBody(body, target.sizeHint, options, blockBytes);
  }

  openMd5(sizeHint: number | undefined): BodyMd5 {
    return openBodyMd5(this.#options.intake.md5Thread?.share(sizeHint), sizeHint);
  }

  /** Copies no bytes, because the copy refers to the same blocks as the source. */
  async copy(source: BlockBlob): Promise<BlockBlob> {
    await this.#options.exchange.requireStored(source.blocks);
    return source;
  }

  /** Copies no bytes, unless the parts have more blocks than a record can list. */
  async join(parts: readonly BlockBlob[]): Promise<BlockBlob> {
    const blocks = parts.flatMap((part) => part.blocks);
    const mergeCount = countBlocksToMerge(blocks);
    if (mergeCount === undefined) throw new S3Error("EntityTooLarge");
    const { exchange, intake } = this.#options;
    await exchange.requireStored(blocks);
    const heldSince = Math.min(...parts.map((part) => part.heldSince));
    if (mergeCount === 0) return { blocks, inline: undefined, heldSince };
    const open = (block: BlockRef) => new OpenBlock(block, exchange, this.#memory);
    const body = readBlocks(blocks.slice(0, mergeCount), open, this.#memory);
    const options = { ...intake, inlineBytes: 0 };
    const { blob: merged } = await storeBody(body, undefined, options, LIMITS.blockBytesMax);
    return {
      blocks: merged.blocks.concat(blocks.slice(mergeCount)),
      inline: undefined,
      heldSince: Math.min(heldSince, merged.heldSince),
    };
  }

  async open(info: ObjectInfo, blob: BlockBlob, purpose?: ReadPurpose): Promise<OpenObject> {
    const mustVerify = purpose === "verification";
    const { exchange } = this.#options;
    const { blocks, inline } = blob;
    const openedMs = this.#options.intake.timers.elapsed();
    if (mustVerify) this.requireSound(info, blob);
    const [first] = blocks;
    const only = blocks.length === 1 ? first : undefined;
    if (
      inline !== undefined || first === undefined || (only && only.size <= READ_WHOLE_BYTES_MAX)
    ) {
      const whole = inline ?? (only ? await exchange.fetch(only) : new Uint8Array());
      return {
        info,
        isVerified: true,
        body: (range) => range === undefined ? whole : whole.subarray(range.start, range.end + 1),
        [Symbol.dispose]: () => {},
      };
    }
    const fetcher = mustVerify ? exchange : this.#leasing(blob, openedMs);
    // A single-block object is fetched before the response starts, so that an unavailable block
    // causes an error response instead of a truncated body. `body` takes over the block.
    // A block that has served a short range is left to the download's own first read, which also
    // precedes the response, and may need only a piece.
    const isSummed = only && purpose === "download" && this.#memory.sums.has(only.hash);
    let fetched = only && !isSummed ? new OpenBlock(only, fetcher, this.#memory) : undefined;
    await fetched?.load();
    const open = (block: BlockRef): OpenBlock => {
      const opened = fetched ?? new OpenBlock(block, fetcher, this.#memory);
      fetched = undefined;
      return opened;
    };
    return {
      info,
      isVerified: fetched !== undefined,
      body: (range) => readBlocks(blocks, open, this.#memory, range),
      [Symbol.dispose]: () => fetched?.[Symbol.dispose](),
    };
  }

  /** Verifies inline bytes. Blocks are verified when they are read. */
  requireSound(info: ObjectInfo, { inline }: BlockBlob): void {
    if (!isInlineDamaged(info, inline)) return;
    this.#options.onDamaged?.(info);
    throw new ObjectDamaged();
  }

  /** Moves inline bytes into a block. */
  async withOwnHash(blob: BlockBlob): Promise<BlockBlob> {
    if (blob.inline === undefined) return blob;
    const options = { ...this.#options.intake, inlineBytes: 0 };
    return (await storeBody(hashBytes([blob.inline]), blob.inline.length, options)).blob;
  }

  discard(): Promise<void> {
    return Promise.resolve();
  }

  /**
   * Returns a fetcher that leases the blocks of a slow download, so that they outlast the grace
   * period if the object is deleted or evicted in the meantime.
   */
  #leasing(blob: BlockBlob, openedMs: number): Fetcher {
    const { exchange, intake } = this.#options;
    let renewedMs = openedMs;
    const renewIfDue = async (): Promise<void> => {
      const nowMs = intake.timers.elapsed();
      if (nowMs - renewedMs < intake.leaseMs / 4) return;
      renewedMs = nowMs;
      await renewAll(intake.exchange, blob.blocks).catch(ignoreUnavailable);
    };
    return {
      fetch: (block) => renewIfDue().then(() => exchange.fetch(block)),
      fetchSpan: (hash, span) => renewIfDue().then(() => exchange.fetchSpan?.(hash, span)),
    };
  }
}

/**
 * Renews the leases of the blob's blocks if at least 1/`part` of the lease period has passed.
 *
 * Call this before a write that references the blob, and again before the write is acknowledged.
 * The second call guarantees that the blocks have not been garbage collected, even if this process
 * was suspended in between.
 */
export async function renewLeases(
  blob: BlockBlob,
  part: number,
  { exchange, timers, leaseMs }: BodyIntakeOptions,
): Promise<BlockBlob> {
  const { blocks, heldSince } = blob;
  if (blocks.length === 0 || timers.elapsed() - heldSince < leaseMs / part) return blob;
  const now = timers.elapsed();
  await renewAll(exchange, blocks);
  return { ...blob, heldSince: now };
}
