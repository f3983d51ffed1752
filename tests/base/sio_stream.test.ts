import { assertEquals, assertRejects } from "@std/assert";
import { decryptBody, encryptBody } from "../../src/base/sio_stream.ts";
import { S3Error } from "../../src/base/errors.ts";

Deno.test("messages round-trip at fragment boundaries, and truncation is detected", async () => {
  for (const [size, fragments] of [[0, 1], [16_384, 1], [16_385, 2]]) {
    const plaintext = new Uint8Array(size).fill(7);
    const message = await encryptBody(plaintext, "password");
    assertEquals(message.length, 41 + size + 16 * fragments);
    assertEquals(await decryptBody(message, "password"), plaintext);
    await assertRejects(() => decryptBody(message, "another"), S3Error);
    await assertRejects(() => decryptBody(message.subarray(0, -17), "password"), S3Error);
  }
});
