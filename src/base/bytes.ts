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

/** An iterator, or a stream's reader in that form. Its end is the first result without a value. */
interface ChunkIterator {
  next(): Promise<{ value?: Uint8Array | undefined }> | { value?: Uint8Array | undefined };
}

/** Reads a sequence of chunks in pieces of other sizes. The caller closes the source. */
export class ByteReader {
  readonly #chunks: ChunkIterator;
  #rest: Uint8Array = new Uint8Array();

  constructor(chunks: ChunkIterator) {
    this.#chunks = chunks;
  }

  /** Returns a view of the next 1 to `bytesMax` bytes, or undefined at the end. */
  async some(bytesMax: number): Promise<Uint8Array | undefined> {
    while (this.#rest.length === 0) {
      const { value } = await this.#chunks.next();
      if (value === undefined) return undefined;
      this.#rest = value;
    }
    const piece = this.#rest.subarray(0, bytesMax);
    this.#rest = this.#rest.subarray(piece.length);
    return piece;
  }

  /** Returns a copy of the next `count` bytes, or of fewer at the end. */
  async read(count: number): Promise<Uint8Array<ArrayBuffer>> {
    const bytes = new Uint8Array(count);
    for (let filled = 0; filled < count;) {
      const piece = await this.some(count - filled);
      if (piece === undefined) return bytes.subarray(0, filled);
      bytes.set(piece, filled);
      filled += piece.length;
    }
    return bytes;
  }
}
