import { assertEquals } from "@std/assert";
import { LIMITS } from "../../../src/base/limits.ts";
import { Reply } from "../../../src/api/protocol/reply.ts";

Deno.test("a large string body is streamed intact, in chunks that do not share a buffer", async () => {
  const text = "<é>".repeat(LIMITS.replyChunkBytes);
  const reply = new Reply(text, { headers: { "content-type": "application/xml" } });
  const bytes = new TextEncoder().encode(text);
  assertEquals(reply.heldBytes, bytes.length);
  const response = reply.toResponse();
  assertEquals(response.headers.get("content-length"), String(bytes.length));
  const pieces = await Array.fromAsync(response.body ?? []);
  assertEquals(
    pieces.map(({ buffer }) => buffer.byteLength),
    Array(4).fill(LIMITS.replyChunkBytes),
  );
  assertEquals(new TextDecoder().decode(await new Blob(pieces).arrayBuffer()), text);
});
