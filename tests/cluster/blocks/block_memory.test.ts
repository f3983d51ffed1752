/** Tests the bound on the blocks that a node buffers, and the writes around failed holders. */

import { assert, assertEquals } from "@std/assert";
import { Semaphore } from "../../../src/base/async/semaphore.ts";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { KiB, MiB } from "../../../src/base/limits.ts";
import { splitBodyMemory } from "../../../src/base/memory.ts";
import { BLOCK_LAG_MS } from "../../../src/cluster/blocks/exchange/block_pushes.ts";
import { BLOCK_CALL_MS } from "../../../src/cluster/blocks/exchange/block_search.ts";
import { storeBody } from "../../../src/cluster/blocks/blobs/body_intake.ts";
import { placeOfBlock } from "../../../src/cluster/blocks/placement/placement.ts";
import { Bench, indexOf } from "../peers/bench.ts";
import { bodyOf } from "../peers/node_bench.ts";

const BODY_MEMORY_BYTES = 1 * MiB;
const { outgoingBytes } = splitBodyMemory(BODY_MEMORY_BYTES);
const BLOCK_BYTES = 8 * KiB;
const UPLOADS = 12;
const BLOCKS_PER_UPLOAD = 8;

/** Concurrent uploads to node 0, which together are six times as large as its budget. */
class Uploads {
  readonly bench: Bench;
  readonly memory = new Semaphore(outgoingBytes);
  peakBytes = 0;
  readonly #buffers: Uint8Array[] = [];

  constructor(nodes: number) {
    const majority = (nodes + 1) / 2;
    const terms = { replicas: nodes, writeQuorum: majority, readQuorum: majority };
    this.bench = new Bench(nodes, { terms, bodyMemoryBytesMax: BODY_MEMORY_BYTES });
  }

  /** The bytes of the complete blocks that have not been freed. A freed buffer is empty. */
  get bufferedBytes(): number {
    return this.#buffers.reduce((sum, { length }) => sum + length, 0);
  }

  async run(): Promise<string[]> {
    const { bench, memory } = this;
    const { exchange } = bench.node(0);
    const store = (hash, bytes, release) => {
      this.#buffers.push(bytes);
      this.peakBytes = Math.max(this.peakBytes, this.bufferedBytes);
      return exchange.store(hash, bytes, release);
    };
    const options = {
      exchange: { store },
      memory,
      timers: bench.timers,
      leaseMs: Infinity,
      inlineBytes: 0,
    };
    const results = await bench.drive(Promise.allSettled(
      Array.from({ length: UPLOADS }, (_, upload) => {
        const chunks = Array.from(
          { length: BLOCKS_PER_UPLOAD },
          (_, block) => new Uint8Array(BLOCK_BYTES).fill(upload * BLOCKS_PER_UPLOAD + block),
        );
        return storeBody(bodyOf(...chunks), undefined, options, BLOCK_BYTES);
      }),
    ));
    return [...new Set(results.map(({ reason }) => reason === undefined ? "stored" : reason.code))];
  }

  async assertAllFreed(): Promise<void> {
    await this.bench.loop.run(this.bench.loop.nowMs + 2 * BLOCK_CALL_MS);
    assertEquals([this.bufferedBytes, this.memory.isIdle], [0, true]);
  }
}

Deno.test("block memory: uploads fill the budget, never exceed it, and skip no holder", async () => {
  const uploads = new Uploads(3);
  assertEquals(await uploads.run(), ["stored"]);
  assertEquals(uploads.peakBytes, outgoingBytes);
  for (const { blocks } of uploads.bench.nodes) {
    assertEquals(blocks.stats().blocks, UPLOADS * BLOCKS_PER_UPLOAD);
  }
  await uploads.assertAllFreed();
});

Deno.test("block memory: blocks for hung nodes count against the budget, but cannot fill it", async () => {
  for (const [nodes, hung] of [[3, [1]], [5, [1, 2]]]) {
    const uploads = new Uploads(nodes);
    for (const index of hung) uploads.bench.hang(index);
    assertEquals(await uploads.run(), ["stored"]);
    assert(uploads.bench.loop.nowMs < BLOCK_CALL_MS, `took ${uploads.bench.loop.nowMs} ms`);
    assert(uploads.bufferedBytes > 0, "the pushes to the hung nodes still use their blocks");
    assertEquals(uploads.peakBytes, outgoingBytes);
    await uploads.assertAllFreed();
  }
});

Deno.test("block memory: queued blocks do not time out one by one without a quorum", async () => {
  const uploads = new Uploads(3);
  uploads.bench.hang(1);
  uploads.bench.hang(2);
  assertEquals(await uploads.run(), ["ServiceUnavailable"]);
  assert(uploads.bench.loop.nowMs < 3 * BLOCK_CALL_MS, `took ${uploads.bench.loop.nowMs} ms`);
  await uploads.assertAllFreed();
});

Deno.test("blocks: with two replicas, a spare replaces a dead or hung holder", async () => {
  for (const fault of ["kill", "hang"] as const) {
    const bench = new Bench(3, { terms: { replicas: 2, writeQuorum: 2, readQuorum: 1 } });
    const bytes = new Uint8Array(100);
    const hash = blake3Hex(bytes);
    const [sender, failed] = bench.node(0).placement.holders(placeOfBlock(hash)).map(indexOf);
    bench[fault](failed);
    await bench.drive(bench.node(sender).exchange.store(hash, bytes));
    assertEquals(bench.nodes.filter(({ blocks }) => blocks.has(hash)).length, 2);
    assert(bench.loop.nowMs < BLOCK_LAG_MS + 100, `took ${bench.loop.nowMs} ms`);
  }
});
