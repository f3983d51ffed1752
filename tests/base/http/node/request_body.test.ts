import { PassThrough } from "node:stream";
import { assertEquals, assertRejects } from "@std/assert";
import { concat } from "@std/bytes/concat";
import { RequestBody } from "../../../../src/base/http/node/request_body.ts";
import { until } from "../../../support/until.ts";

function open() {
  const incoming = new PassThrough({ highWaterMark: 1 });
  const { promise: completed, resolve: complete } = Promise.withResolvers();
  const reads = { first: 0 };
  const body = new RequestBody(incoming, { completed, onFirstRead: () => reads.first++ });
  return { incoming, body, complete, reads };
}

const bytesOf = (length: number, seed: number) =>
  Uint8Array.from({ length }, (_, index) => index * 7 + seed);

Deno.test("a body arrives whole, whatever the sizes of its chunks and of the reads", async () => {
  const sizes = [1, 999, 1000, 1001, 3, 70_000, 2000];
  const expected = concat(sizes.map(bytesOf));
  const readInto = (size: number) => async (body: RequestBody) => {
    const reader = body.stream().getReader({ mode: "byob" });
    const chunks = [];
    for (let read; !(read = await reader.read(new Uint8Array(size))).done;) chunks.push(read.value);
    return concat(chunks);
  };
  for (
    const read of [
      (body: RequestBody) => body.bytes(),
      async (body: RequestBody) => concat(await Array.fromAsync(body.stream())),
      ...[777, 1000, expected.length, 1 << 20].map(readInto),
    ]
  ) {
    const { incoming, body, reads } = open();
    for (const chunk of sizes.map(bytesOf)) incoming.write(chunk);
    incoming.end();
    assertEquals(await read(body), expected);
    assertEquals([reads.first, body.isUsed], [1, true]);
  }
});

Deno.test("a read returns what has arrived, and nothing is read ahead of it", async () => {
  const { incoming, body, reads } = open();
  const reader = body.stream().getReader({ mode: "byob" });
  assertEquals([reads.first, body.isUsed], [0, false]);
  incoming.write(bytesOf(10, 0));
  assertEquals((await reader.read(new Uint8Array(1000))).value, bytesOf(10, 0));
  incoming.write(bytesOf(10, 1));
  await until(() => incoming.isPaused(), "the pause");
  assertEquals((await reader.read(new Uint8Array(1000))).value, bytesOf(10, 1));
  await reader.cancel();
  incoming.end(bytesOf(10, 2));
  await until(() => incoming.readableEnded, "the rest to be discarded");
});

Deno.test("a body that outlasts its request fails instead of ending", async () => {
  const readers = [(body) => body.bytes(), (body) => Array.fromAsync(body.stream())];
  for (const read of readers) {
    for (const isStarted of [true, false]) {
      const { incoming, body, complete } = open();
      incoming.write(bytesOf(10, 0));
      const reading = isStarted ? read(body) : undefined;
      await complete();
      incoming.end();
      await assertRejects(() => reading ?? read(body), Error, "ended before its body was read");
      await until(() => incoming.readableEnded, "the rest to be discarded");
    }
  }
});
