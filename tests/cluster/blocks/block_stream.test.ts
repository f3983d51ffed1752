/** Tests the streaming of byte ranges from a list of blocks. */

import { assert, assertEquals, assertRejects, fail } from "@std/assert";
import { concat } from "@std/bytes/concat";
import { nextTurn } from "../../../src/base/async/concurrency.ts";
import { piecesOf, readBlocks } from "../../../src/cluster/blocks/blobs/block_stream.ts";
import { type BlockRef, packBlocks, unpackBlocks } from "../../../src/cluster/blocks/block.ts";
import {
  BlockMemory,
  FEW_READERS_MAX,
  OpenBlock,
} from "../../../src/cluster/blocks/blobs/open_blocks.ts";
import { MiB } from "../../../src/base/limits.ts";
import { countedLiveBytes, memoryFor } from "../../../src/base/memory.ts";
import { v8Heap } from "../../../src/server/memory/heap_trimmer.ts";
import { md5, patternBytes } from "../../support/bytes.ts";
import { withSeed } from "../../support/seed.ts";
import { StepTimers } from "../../support/step_timers.ts";

const CROWD = FEW_READERS_MAX + 1;

function stream(blocks, fetcher, range?, memory = new BlockMemory(new StepTimers())) {
  return readBlocks(blocks, (block) => new OpenBlock(block, fetcher, memory), memory, range);
}

/** Opens readers of two blocks under a budget of 4 MiB, and lets each one read a chunk. */
async function stallReaders(count: number, alterSpan = (bytes) => bytes) {
  const whole = patternBytes(2 * MiB);
  const blocks = [0, 1].map((index) => ({ hash: String(index), size: MiB }));
  const bytesOf = (hash, start, end) => whole.slice(hash * MiB + start, hash * MiB + end);
  const fetched = [];
  const fetcher = {
    fetch: ({ hash }) => Promise.resolve(fetched[fetched.length] = bytesOf(hash, 0, MiB)),
    fetchSpan: (hash, { start, end }) => Promise.resolve(alterSpan(bytesOf(hash, start, end))),
  };
  const memory = new BlockMemory(new StepTimers(), 4 * MiB);
  const open = () => stream(blocks, fetcher, { start: 5, end: 2 * MiB - 1 }, memory).values();
  const readers = Array.from({ length: count }, open);
  const firsts = await Promise.all(readers.map((reader) => reader.next()));
  const check = (chunks) => assertEquals(md5(concat(chunks)), md5(whole.subarray(5)));
  return {
    fetched,
    heldBytes: () => fetched.reduce((sum, { length }) => sum + length, 0),
    overtake: async () => check(await Array.fromAsync(open())),
    async finish() {
      for (const [index, reader] of readers.entries()) {
        check([firsts[index].value, ...await Array.fromAsync(reader)]);
      }
    },
  };
}

Deno.test("stream: stalled readers stay in the budget, keep nobody out, and can continue", async () => {
  const { fetched, heldBytes, overtake, finish } = await stallReaders(CROWD);
  assertEquals(heldBytes(), 4 * MiB);
  await overtake();
  await finish();
  // No block was fetched a second time, and all were freed.
  assertEquals([fetched.length, heldBytes()], [2 * (CROWD + 1), 0]);
});

Deno.test("stream: repeated short ranges read only their pieces, and never a damaged one", async () => {
  const whole = patternBytes(2 * MiB);
  const onDisk = whole.slice();
  const blocks = [0, 1].map((index) => ({ hash: String(index), size: MiB }));
  const reads = [];
  const fetcher = {
    fetch: ({ hash }) => (reads.push(MiB), Promise.resolve(whole.slice(hash * MiB).slice(0, MiB))),
    fetchSpan(hash, { start, end }) {
      reads.push(end - start);
      return Promise.resolve(onDisk.slice(hash * MiB + start, hash * MiB + end));
    },
  };
  const memory = new BlockMemory(new StepTimers());
  const readAt = async (start: number) => {
    const chunks = await Array.fromAsync(
      stream(blocks, fetcher, { start, end: start + 4095 }, memory),
    );
    assertEquals(concat(chunks), whole.slice(start, start + 4096));
    return reads.splice(0);
  };
  assertEquals(await readAt(5), [MiB]);
  assertEquals(await readAt(500_000), [16_384]);
  assertEquals(await readAt(MiB - 5), [16_384, MiB]);
  assertEquals(await readAt(MiB - 5), [16_384, 16_384]);
  onDisk[500_001] ^= 1;
  assertEquals(await readAt(500_000), [16_384, MiB]);
});

Deno.test("stream: a few readers keep their blocks under a small budget", async () => {
  const { heldBytes, finish } = await stallReaders(20, () => fail("a piece was read again"));
  assertEquals(heldBytes(), 20 * MiB);
  await finish();
});

Deno.test("stream: a damaged, short or missing piece of an evicted block is never sent", async () => {
  const flip = (bytes) => (bytes[bytes.length - 1] ^= 1, bytes);
  for (const alter of [flip, (bytes) => bytes.subarray(0, 16_384), () => undefined]) {
    const { fetched, finish } = await stallReaders(CROWD, alter);
    await finish();
    assert(fetched.length > 2 * CROWD);
  }
});

Deno.test("stream: fetches take turns, and hanging ones lose theirs", async () => {
  const timers = new StepTimers();
  const memory = new BlockMemory(timers);
  let fetches = 0;
  const fetcher = { fetch: () => (fetches++, new Promise(() => {})) };
  const turns = memoryFor("fetchedBlocks") / MiB;
  for (let n = 0; n <= turns; n++) new OpenBlock({ hash: "a", size: MiB }, fetcher, memory).load();
  await timers.pass(1);
  assertEquals(fetches, turns);
  await timers.pass(10_000);
  assertEquals(fetches, turns + 1);
});

Deno.test("the readers of a large object share its list of blocks", () => {
  const listOf = (size) => Array.from({ length: 300 }, () => ({ hash: "ab".repeat(32), size }));
  const [first, other, second] = [1, 2, 1].map((size) => unpackBlocks(packBlocks(listOf(size))));
  assert(first === second);
  assertEquals([first, other], [listOf(1), listOf(2)]);
});

Deno.test("stream: a range returns exactly its bytes and fetches only its blocks", async () => {
  await withSeed(import.meta.url, async (random) => {
    for (let round = 0; round < 200; round++) {
      const sizes = Array.from({ length: 1 + random.below(5) }, () => 1 + random.below(9));
      const blocks = sizes.map((size, index) => ({ hash: String(index), size }));
      const contents = sizes.map((size) => random.bytes(size));
      const whole = contents.flatMap((bytes) => [...bytes]);
      const start = random.below(whole.length);
      const end = start + random.below(whole.length - start);
      const fetched: string[] = [];
      const fetch = ({ hash }: BlockRef) => {
        fetched.push(hash);
        return Promise.resolve(Uint8Array.from(contents[Number(hash)] ?? []));
      };
      const got: number[] = [];
      for await (const chunk of stream(blocks, { fetch }, { start, end })) got.push(...chunk);
      assertEquals(got, whole.slice(start, end + 1));
      assertEquals(fetched, [...piecesOf(blocks, { start, end })].map(({ block }) => block.hash));
    }
  });
});

Deno.test("stream: at most two blocks are buffered", async () => {
  const blocks = Array.from({ length: 10 }, (_, i) => ({ hash: String(i), size: 1 }));
  let fetched = 0;
  const body = stream(blocks, { fetch: () => Promise.resolve(Uint8Array.of(fetched++)) });
  const reader = body.getReader();
  await reader.read();
  await nextTurn();
  assertEquals(fetched, 2);
  await reader.cancel();
  assertEquals(fetched, 2);
});

Deno.test("stream: an unavailable block errors the stream without an unhandled rejection", async () => {
  const blocks = [{ hash: "a", size: 1 }, { hash: "b", size: 1 }];
  const fetch = ({ hash }: BlockRef) =>
    hash === "a" ? Promise.resolve(Uint8Array.of(1)) : Promise.reject(new Error("gone"));
  const read = async () => {
    for await (const _ of stream(blocks, { fetch }));
  };
  await assertRejects(read, Error, "gone");
  // The reader cancels before the error reaches it.
  const reader = stream(blocks, { fetch }).getReader();
  await reader.read();
  await reader.cancel();
});

Deno.test("stream: the blocks are freed, and the delivered chunks are not", async () => {
  const blocks = [1, 2, 3].map((n) => ({ hash: String(n), size: 2 }));
  const buffers = blocks.map(({ hash }) => new Uint8Array(2).fill(Number(hash)));
  const fetch = ({ hash }: BlockRef) => Promise.resolve(buffers[Number(hash) - 1]);
  const chunks = await Array.fromAsync(stream(blocks, { fetch }, { start: 1, end: 4 }));
  assertEquals(chunks.flatMap((chunk) => [...chunk]), [1, 2, 2, 3]);
  assert(buffers.every(({ buffer }) => buffer.detached));
});

Deno.test("stream: a block that arrives after a cancellation is freed, and is the last", async () => {
  for (const isReading of [false, true]) {
    const blocks = [{ hash: "a", size: 1 }, { hash: "b", size: 1 }];
    const arrival = Promise.withResolvers();
    let fetches = 0;
    const reader = stream(blocks, { fetch: () => (fetches++, arrival.promise) }).getReader();
    if (isReading) reader.read();
    await nextTurn();
    await reader.cancel();
    const bytes = Uint8Array.of(1);
    arrival.resolve(bytes);
    await nextTurn();
    assertEquals([bytes.buffer.detached, fetches], isReading ? [true, 1] : [false, 0]);
  }
});

Deno.test("stream: a block that is shorter than its record errors the stream", async () => {
  const body = stream([{ hash: "a", size: 2 }], {
    fetch: () => Promise.resolve(Uint8Array.of(1)),
  });
  await assertRejects(() => Array.fromAsync(body), Error, "shorter than recorded");
});

Deno.test("stream: the blocks that downloads hold do not count toward a collection", async () => {
  const blocks = [{ hash: "a", size: MiB }];
  const buffers = Array.from({ length: 20 }, () => new Uint8Array(MiB));
  const memory = new BlockMemory(new StepTimers());
  const readers = buffers.map((bytes) =>
    stream(blocks, { fetch: () => Promise.resolve(bytes) }, undefined, memory).getReader()
  );
  const sizeBefore = v8Heap.size();
  const countedBefore = countedLiveBytes();
  for (const reader of readers) await reader.read();
  assertEquals(countedLiveBytes() - countedBefore, 20 * MiB);
  assert(v8Heap.size() < sizeBefore - 10 * MiB);
  for (const reader of readers) await reader.cancel();
  assertEquals(countedLiveBytes(), countedBefore);
});
