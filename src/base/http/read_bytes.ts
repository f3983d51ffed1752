import { Buffer } from "node:buffer";

/** Reads a whole response. Returns undefined if it exceeds the limit. */
export async function readBytes(
  body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  bytesMax: number,
): Promise<Buffer | undefined> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of body) {
    if ((size += chunk.length) > bytesMax) return undefined;
    chunks.push(chunk);
  }
  // A decrypted record arrives as one buffer of its own, which needs no copy.
  const whole = chunks.find(({ length, buffer }) => length === size && buffer.byteLength === size);
  return whole === undefined ? Buffer.concat(chunks) : Buffer.from(whole.buffer);
}
