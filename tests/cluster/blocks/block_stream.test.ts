/** Tests the streaming of byte ranges from a list of blocks. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { nextTurn } from "../../../src/base/async/concurrency.ts";
import { piecesOf, readBlocks } from "../../../src/cluster/blocks/blobs/block_stream.ts";
import type { BlockRef } from "../../../src/cluster/blocks/block.ts";
import { withSeed } from "../../support/seed.ts";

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
      for await (const chunk of readBlocks(blocks, { fetch }, { start, end })) got.push(...chunk);
      assertEquals(got, whole.slice(start, end + 1));
      assertEquals(fetched, piecesOf(blocks, { start, end }).map(({ block }) => block.hash));
    }
  });
});

Deno.test("stream: at most two blocks are buffered", async () => {
  const blocks = Array.from({ length: 10 }, (_, i) => ({ hash: String(i), size: 1 }));
  let fetched = 0;
  const stream = readBlocks(blocks, { fetch: () => Promise.resolve(Uint8Array.of(fetched++)) });
  const reader = stream.getReader();
  await reader.read();
  assertEquals(fetched, 2);
  await reader.cancel();
  assertEquals(fetched, 2);
});

Deno.test("stream: an unavailable block errors the stream without an unhandled rejection", async () => {
  const blocks = [{ hash: "a", size: 1 }, { hash: "b", size: 1 }];
  const fetch = ({ hash }: BlockRef) =>
    hash === "a" ? Promise.resolve(Uint8Array.of(1)) : Promise.reject(new Error("gone"));
  const read = async () => {
    for await (const _ of readBlocks(blocks, { fetch }));
  };
  await assertRejects(read, Error, "gone");
  // The reader cancels before the error reaches it.
  await readBlocks(blocks.slice(1), { fetch }).cancel();
});

Deno.test("stream: the blocks are freed, and the delivered chunks are not", async () => {
  const blocks = [1, 2, 3].map((n) => ({ hash: String(n), size: 2 }));
  const buffers = blocks.map(({ hash }) => new Uint8Array(2).fill(Number(hash)));
  const fetch = ({ hash }: BlockRef) => Promise.resolve(buffers[Number(hash) - 1]);
  const chunks = await Array.fromAsync(readBlocks(blocks, { fetch }, { start: 1, end: 4 }));
  assertEquals(chunks.flatMap((chunk) => [...chunk]), [1, 2, 2, 3]);
  assert(buffers.every(({ buffer }) => buffer.detached));
});

Deno.test("stream: a block that arrives after a cancellation is freed, and is the last", async () => {
  for (const isReading of [false, true]) {
    const blocks = [{ hash: "a", size: 1 }, { hash: "b", size: 1 }];
    const arrival = Promise.withResolvers();
    let fetches = 0;
    const reader = readBlocks(blocks, { fetch: () => (fetches++, arrival.promise) }).getReader();
    if (isReading) reader.read();
    await nextTurn();
    await reader.cancel();
    const bytes = Uint8Array.of(1);
    arrival.resolve(bytes);
    await nextTurn();
    assertEquals([bytes.buffer.detached, fetches], [true, 1]);
  }
});

Deno.test("stream: a block that is shorter than its record errors the stream", async () => {
  const stream = readBlocks([{ hash: "a", size: 2 }], {
    fetch: () => Promise.resolve(Uint8Array.of(1)),
  });
  await assertRejects(() => Array.fromAsync(stream), Error, "shorter than recorded");
});
