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
