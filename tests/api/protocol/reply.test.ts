import { assertEquals } from "@std/assert";
import { Reply, REPLY_CHUNK_BYTES } from "../../../src/api/protocol/reply.ts";

Deno.test("a large string body is streamed intact, in chunks that do not share a buffer", async () => {
  const text = "<é>".repeat(REPLY_CHUNK_BYTES);
  const reply = new Reply(text, { headers: { "content-type": "application/xml" } });
  const bytes = new TextEncoder().encode(text);
  assertEquals(reply.heldBytes, bytes.length);
  const response = reply.toResponse();
  assertEquals(response.headers.get("content-length"), String(bytes.length));
  const pieces = await Array.fromAsync(response.body ?? []);
  assertEquals(
    pieces.map(({ buffer }) => buffer.byteLength),
    Array(4).fill(REPLY_CHUNK_BYTES),
  );
  assertEquals(new TextDecoder().decode(await new Blob(pieces).arrayBuffer()), text);
});
