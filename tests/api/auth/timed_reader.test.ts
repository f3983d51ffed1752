import { assert, assertEquals } from "@std/assert";
import { concat } from "@std/bytes/concat";
import { AwsChunkedReader } from "../../../src/api/auth/body/aws_chunked.ts";
import { TimedReader } from "../../../src/api/auth/body/timed_reader.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import { patternBytes, sha256 } from "../../support/bytes.ts";
import { BODY_READ_BUFFER_BYTES } from "../../../src/base/memory.ts";

const READS = 100;

/**
 * Simulates an endless Deno request body. Each read returns at most `chunkBytes`, and `asked`
 * records the requested sizes.
 */
function requestBody(chunkBytes: number) {
  const asked: number[] = [];
  const stream = new ReadableStream({
    type: "bytes",
    autoAllocateChunkSize: 64 * 1024, // as in Deno 2.9.6
    pull({ byobRequest }) {
      const size = byobRequest?.view?.byteLength ?? 0;
      asked.push(size);
      byobRequest?.respond(Math.min(size, chunkBytes));
    },
  });
  return { stream, asked };
}

async function readChunks(stream: ReadableStream<Uint8Array>, reusesBuffers: boolean) {
  await using wire = new TimedReader(stream, undefined, LIMITS.bodyIdleMsMax);
  const chunks: Uint8Array[] = [];
  while (chunks.length < READS) {
    const chunk = await wire.read(reusesBuffers ? chunks.at(-1) : undefined);
    if (chunk === undefined) throw new Error("the body has ended");
    chunks.push(chunk);
  }
  return chunks;
}

Deno.test("every read requests the same size, whether or not buffers are reused", async () => {
  for (const chunkBytes of [1, 1500, Infinity]) {
    for (const reusesBuffers of [false, true]) {
      const { stream, asked } = requestBody(chunkBytes);
      await readChunks(stream, reusesBuffers);
      assertEquals(new Set(asked), new Set([BODY_READ_BUFFER_BYTES]));
    }
  }
});

Deno.test("retained chunks use at most twice their size in memory", async () => {
  for (const chunkBytes of [1, 1500, BODY_READ_BUFFER_BYTES / 2 + 1]) {
    const chunks = await readChunks(requestBody(chunkBytes).stream, false);
    const buffers = new Set(chunks.map((chunk) => chunk.buffer));
    const memory = [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0);
    assert(memory <= 2 * READS * chunkBytes, `${memory} bytes for chunks of ${chunkBytes}`);
  }
});

Deno.test("a small body is read into a buffer of its own size", async () => {
  const { stream, asked } = requestBody(Infinity);
  await using wire = new TimedReader(stream, 5000, LIMITS.bodyIdleMsMax);
  assertEquals((await wire.read())?.buffer.byteLength, 5000);
  assertEquals(asked, [5000]);
});

Deno.test("an aws-chunked body reuses a buffer only when its data is returned", async () => {
  const data = patternBytes(600_000);
  const text = (value: string) => new TextEncoder().encode(value);
  const frames = Array.from({ length: 20 }, (_, n) => data.subarray(30_000 * n, 30_000 * (n + 1)))
    .flatMap((frame) => [text(`${frame.length.toString(16)}\r\n`), frame, text("\r\n")]);
  for (const keepsEvery of [1, 7, Infinity]) {
    const bytes = concat([...frames, text("0\r\n\r\n")]);
    await using wire = new TimedReader(new Blob([bytes]).stream(), undefined, LIMITS.bodyIdleMsMax);
    const framing = { signatures: undefined, hasTrailer: false, trailerNames: [] };
    const reader = new AwsChunkedReader(wire, framing);
    const pieces: Uint8Array[] = [];
    const returned: Uint8Array[] = [];
    for (let piece = await reader.read(); piece !== undefined;) {
      const isKept = (pieces.length + 1) % keepsEvery === 0;
      pieces.push(isKept ? piece : piece.slice());
      if (!isKept) returned.push(piece);
      piece = await reader.read(isKept ? undefined : piece);
    }
    assertEquals(sha256(concat(pieces)), sha256(data));
    // Reusing a buffer transfers it, which empties the old views.
    if (keepsEvery === Infinity) assertEquals(returned[0]?.length, 0);
  }
});
