import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  openChunkStream,
  recycleChunks,
  RESPONSE_CHUNK_BYTES_MAX,
  RESPONSE_CHUNK_BYTES_MIN,
  streamResponse,
} from "../../../src/base/http/chunk_stream.ts";
import { patternBytes, sha256 } from "../../support/bytes.ts";

const BYTES = patternBytes(2 * RESPONSE_CHUNK_BYTES_MAX + 1);

function open(failsAt = Infinity) {
  const state = { at: 0, closes: 0 };
  const stream = openChunkStream({
    size: BYTES.length,
    read(buffer) {
      if (state.at >= failsAt) return Promise.reject(new Error("unreadable"));
      buffer.set(BYTES.subarray(state.at, state.at += buffer.length));
      return Promise.resolve(buffer.length);
    },
    close: () => void state.closes++,
  });
  return { stream, response: streamResponse(stream, {}), state };
}

Deno.test("a reader that does not ask for recycling may retain the chunks", async () => {
  const { response, state } = open();
  assertEquals(sha256(await response.bytes()), sha256(BYTES));
  assertEquals(state.closes, 1);
});

Deno.test("every buffer is freed, including the last one before a cancellation", async () => {
  const whole = open();
  assert(recycleChunks(whole.response, "free"));
  const chunks = await Array.fromAsync(whole.stream);
  assertEquals(chunks.map(({ buffer }) => buffer.detached), [true, true, true]);

  const { stream, response, state } = open();
  recycleChunks(response, "free");
  const reader = stream.getReader();
  const { value } = await reader.read();
  assertEquals(value?.buffer.detached, false);
  await reader.cancel();
  assertEquals([value?.buffer.detached, state.closes], [true, 1]);
});

Deno.test("a reused buffer is filled only when the next chunk is requested", async () => {
  const { stream, response, state } = open();
  recycleChunks(response, "reuse");
  const buffers = new Set();
  let received = 0;
  for await (const chunk of stream) {
    await Promise.resolve();
    assertEquals(state.at, received += chunk.length);
    buffers.add(chunk.buffer);
  }
  assertEquals([buffers.size, received], [1, BYTES.length]);
});

Deno.test("a source may read synchronously only for Deno.serve", async () => {
  for (const [recycling, expected] of [["none", false], ["reuse", false], ["free", true]]) {
    const pacings = [];
    const read = (_buffer, isPaced) => Promise.resolve(pacings.push(isPaced));
    const response = streamResponse(openChunkStream({ size: 1, read, close() {} }), {});
    recycleChunks(response, recycling);
    await Array.fromAsync(response.body);
    assertEquals(pacings, [expected], recycling);
  }
});

Deno.test("chunks shrink while many streams are open", async () => {
  const others = Array.from({ length: 100 }, () => open().stream);
  const reader = open().stream.getReader();
  assertEquals((await reader.read()).value?.length, RESPONSE_CHUNK_BYTES_MIN);
  await Promise.all(others.map((stream) => stream.cancel()));
  assertEquals((await reader.read()).value?.length, RESPONSE_CHUNK_BYTES_MAX);
  await reader.cancel();
});

Deno.test("a failed read fails the stream and closes the source", async () => {
  const { response, state } = open(1);
  await assertRejects(() => response.bytes(), Error, "unreadable");
  assertEquals(state.closes, 1);
});
