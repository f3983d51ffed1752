/**
 * Returns a BYOB reader, or a default reader if the stream is not a byte stream. The body of a
 * request that has already arrived in full is not a byte stream.
 */
export function openReader(
  stream: ReadableStream<Uint8Array>,
): ReadableStreamDefaultReader<Uint8Array> | ReadableStreamBYOBReader {
  // Capturing a stack trace for the expected error would take about 50 µs.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return stream.getReader({ mode: "byob" });
  } catch (error) {
    if (error instanceof TypeError) return stream.getReader();
    throw error;
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/**
 * Frees a buffer immediately, which empties all of its views. V8 would let 64 MB of dead buffers
 * accumulate first. The allocator also reuses the freed pages, so allocating and filling the next
 * MiB takes 0.04 ms instead of 0.4 ms.
 */
export function freeBytes(bytes: Uint8Array<ArrayBuffer>): void {
  bytes.buffer.transfer(0);
}
