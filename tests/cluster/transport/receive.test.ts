/** Tests reading a peer's message in chunked encoding, into which a proxy may convert it. */

import { assert, assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { findBytes } from "../../../src/cluster/transport/receive.ts";

const LENGTH = 200_000;
const TIMEOUT_MS = 20_000;

/** Sends chunks of these sizes, and returns the length of the message that was accepted. */
async function receive(sizes: readonly number[]): Promise<number | undefined> {
  const { promise, resolve } = Promise.withResolvers<number | undefined>();
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    async (request) => {
      resolve((await findBytes(request, LENGTH, AbortSignal.timeout(TIMEOUT_MS)))?.length);
      return new Response();
    },
  );
  using connection = await Deno.connect({ hostname: "127.0.0.1", port: server.addr.port });
  const chunks = [...sizes, 0].map((size) => `${size.toString(16)}\r\n${"x".repeat(size)}\r\n`);
  const head = "POST / HTTP/1.1\r\nhost: peer\r\ntransfer-encoding: chunked\r\n\r\n";
  await connection.writable.getWriter().write(new TextEncoder().encode(head + chunks.join("")));
  return await promise;
}

Deno.test("a chunked message is accepted if it has exactly the declared length", async () => {
  assertEquals(await receive([LENGTH]), LENGTH);
  assertEquals(await receive([LENGTH - 1, 1]), LENGTH);
  assertEquals(await receive([LENGTH - 1]), undefined);
  assertEquals(await receive([LENGTH, 1]), undefined);
});

Deno.test("a chunk that is a view of a larger buffer yields only its own bytes", async () => {
  const memory = Uint8Array.from({ length: LENGTH + 2 }, (_, at) => at % 251);
  for (const offset of [0, 2]) {
    const chunk = memory.subarray(offset, offset + LENGTH);
    const incoming = { headers: new Headers(), body: ReadableStream.from([chunk]) };
    const received = await findBytes(incoming, LENGTH, new AbortController().signal);
    assert(received !== undefined && Buffer.compare(received, chunk) === 0);
  }
});
