/**
 * Tests that block boundaries do not depend on how an object arrives, and that large objects fit.
 */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { randomFillSync } from "node:crypto";
import { Semaphore } from "../../../src/base/async/semaphore.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { GiB, LIMITS, MiB } from "../../../src/base/limits.ts";
import type { BlockRef } from "../../../src/cluster/blocks/block.ts";
import { type BlockBlob, BlockBlobs } from "../../../src/cluster/blocks/blobs/block_blobs.ts";
import {
  blockBytesFor,
  countBlocksToMerge,
} from "../../../src/cluster/blocks/blobs/block_sizes.ts";
import { bodyOf } from "../peers/node_bench.ts";

const TARGET = { bucket: "bucket", key: "key" };

function openBlobs(stored = new Map<string, Uint8Array<ArrayBuffer>>()): BlockBlobs {
  const exchange = {
    store: (hash, bytes, release) => {
      stored.set(hash, bytes.slice());
      release();
      return Promise.resolve();
    },
    fetch: ({ hash }) => Promise.resolve(stored.get(hash)),
    renew: () => Promise.resolve([]),
    requireStored: () => Promise.resolve(),
  };
  const memory = new Semaphore(8 * MiB);
  const intake = { exchange, memory, timers: systemTimers, leaseMs: Infinity, inlineBytes: 0 };
  return new BlockBlobs({ exchange, intake, prepare: () => Promise.resolve() });
}

function blobOf(blocks: readonly BlockRef[]): BlockBlob {
  return { blocks, inline: undefined, heldSince: Infinity };
}

/** Returns the blocks of an upload without storing it. Only their sizes are meaningful. */
function blocksOfUpload(objectBytes: number, partBytes: number): BlockRef[] {
  const blocks: BlockRef[] = [];
  for (let number = 1, left = objectBytes; left > 0; number++, left -= partBytes) {
    const sizeHint = Math.min(left, partBytes);
    const size = blockBytesFor(sizeHint, number);
    for (let rest = sizeHint; rest > 0; rest -= size) {
      blocks.push({ hash: "", size: Math.min(size, rest) });
    }
  }
  return blocks;
}

Deno.test("block sizes: one PUT and parts of whole MiB give the same blocks", async () => {
  const blobs = openBlobs();
  const bytes = randomFillSync(new Uint8Array(6 * MiB + 1000));
  const { blob: whole } = await blobs.write(TARGET, bodyOf(bytes));
  for (const sizeHint of [bytes.length, 100 * MiB, 5 * GiB]) {
    assertEquals(
      (await blobs.write({ ...TARGET, sizeHint }, bodyOf(bytes))).blob.blocks,
      whole.blocks,
    );
  }
  const parts: BlockBlob[] = [];
  for (const piece of [bytes.subarray(0, 5 * MiB), bytes.subarray(5 * MiB)]) {
    const part = { uploadId: "id", number: parts.length + 1 };
    parts.push(
      (await blobs.write({ ...TARGET, sizeHint: piece.length, part }, bodyOf(piece))).blob,
    );
  }
  assertEquals((await blobs.join(parts)).blocks, whole.blocks);
});

Deno.test("block sizes: the first 64 GiB have blocks of 1 MiB with any whole part size", () => {
  for (const partMib of [7, 65, 300, 5120]) {
    const blocks = blocksOfUpload(64 * GiB, partMib * MiB);
    assert(blocks.every(({ size }) => size === MiB), `parts of ${partMib} MiB`);
  }
});

Deno.test("block sizes: 800 GiB need no merging, and 1 TiB fits after merging", () => {
  assertEquals(countBlocksToMerge(blocksOfUpload(800 * GiB, 100 * MiB)), 0);
  assertEquals(countBlocksToMerge(blocksOfUpload(1024 * GiB, 512 * MiB)), 64 * 1024);
  assertEquals(countBlocksToMerge(blocksOfUpload(1024 * GiB + 1, 512 * MiB)), undefined);
});

Deno.test("block sizes: a completion with too many blocks merges the first ones", async () => {
  const stored = new Map([1, 2, 3, 4].map((n) => [`block-${n}`, new Uint8Array(n).fill(n)]));
  const first = Array.from(stored, ([hash, { length }]) => ({ hash, size: length }));
  const rest = Array(LIMITS.objectBlocksMax - 2).fill({
    hash: "large",
    size: LIMITS.blockBytesMax,
  });
  const blobs = openBlobs(stored);

  const { blocks } = await blobs.join([blobOf(first), blobOf(rest)]);
  assertEquals(blocks.length, LIMITS.objectBlocksMax);
  const start = Buffer.concat(blocks.slice(0, 2).map(({ hash }) => stored.get(hash)));
  assertEquals([...start], [1, 2, 2, 3, 3, 3, 4, 4, 4, 4]);

  const tooLarge = [blobOf(first), blobOf(rest), blobOf(rest.slice(0, 2))];
  assertEquals((await assertRejects(() => blobs.join(tooLarge), S3Error)).code, "EntityTooLarge");
});
