/**
 * A response body whose buffers the listener can release as soon as they are sent. If they are left
 * to the garbage collector, a download at full speed accumulates about 70 MB of them per thread.
 */

import { nextTurn } from "../async/concurrency.ts";
import { KiB, MiB } from "../limits.ts";
import { scaleToBudget } from "../memory.ts";

const RESPONSE_CHUNKS_BYTES = 4 * MiB; // per thread: one chunk of each file that is being streamed
export const RESPONSE_CHUNK_BYTES_MIN = 64 * KiB;
/** The largest chunk, which still stays in the CPU's cache until it is sent. */
export const RESPONSE_CHUNK_BYTES_MAX = 256 * KiB;
/** The largest body that is read to its end before its response begins. */
const PRELOADED_BYTES_MAX = 128 * KiB;
/** The chunks that `discardChunks` reads before it yields to the event loop. */
const DISCARDED_CHUNKS_PER_TURN = 4;

/** A source of a known number of bytes. */
export interface ChunkSource {
  readonly size: number;
  /**
   * Reads into `buffer` and returns the number of bytes read, which is at least 1. `isPaced` means
   * that the reader waits for the event loop between chunks, so that a source may read
   * synchronously without starving other requests.
   */
  read(buffer: Uint8Array, isPaced: boolean): Promise<number>;
  close(): void;
}

/**
 * The fate of a chunk's buffer when the reader requests the next chunk or cancels the stream.
 * `free` detaches the buffer. Native code that is still sending it holds its own reference to the
 * memory, which is freed when that reference is dropped.
 *
 * `free` is for `Deno.serve` alone, because it also marks the reads as paced (see `ChunkSource`).
 * `Deno.serve` stops reading while 64 KiB are queued, and drains its queue from the event loop.
 */
type Recycling = "none" | "free" | "reuse";

/** The readers of the streams that `openChunkStream` returned, and of their responses. */
const readers = new WeakMap<object, ChunkReader>();
/** Closes the source of a stream that was dropped without being cancelled. */
const abandoned = new FinalizationRegistry<ChunkReader>((reader) => reader.close());
let openReaders = 0;

/** Streams `source`, and closes it when the stream ends, fails or is cancelled. */
export function openChunkStream(source: ChunkSource): ReadableStream<Uint8Array<ArrayBuffer>> {
  const reader = new ChunkReader(source);
  const stream = new ReadableStream(reader, { highWaterMark: 0 });
  readers.set(stream, reader);
  abandoned.register(stream, reader);
  return stream;
}

/**
 * Reads a small body, or the first chunk of a larger file, while an error can still become the
 * response's status. Returns the body to send. A chunk stream remains one, for `recycleChunks`,
 * unless it is short, because only a body in memory avoids the TLS delay in head_padding.ts.
 */
export async function preloadBody(
  stream: ReadableStream<Uint8Array<ArrayBuffer>>,
  size: number,
): Promise<ReadableStream<Uint8Array<ArrayBuffer>> | Uint8Array<ArrayBuffer>> {
  const reader = readers.get(stream);
  const inMemoryBytesMax = reader === undefined ? PRELOADED_BYTES_MAX : RESPONSE_CHUNK_BYTES_MIN;
  if (size <= inMemoryBytesMax) return new Response(stream).bytes();
  await reader?.preload();
  return stream;
}

/**
 * Creates a response that `recycleChunks` can recognize. Inspecting `Response.body` instead would
 * turn every in-memory body into a stream.
 */
export function streamResponse(body: ReadableStream<Uint8Array>, init: ResponseInit): Response {
  const response = new Response(body, init);
  const reader = readers.get(body);
  if (reader !== undefined) readers.set(response, reader);
  return response;
}

/**
 * Declares that the caller is the only reader of the response or stream, and retains no chunk.
 * Returns false, and does nothing, if the body is not a chunk stream.
 */
export function recycleChunks(response: Response | ReadableStream, recycling: Recycling): boolean {
  const reader = readers.get(response);
  if (reader !== undefined) reader.recycling = recycling;
  return reader !== undefined;
}

/**
 * Reads a stream to its end and drops the bytes, for the sake of its source's checks. `pace`
 * receives the size of each chunk. A chunk stream is read into a single buffer.
 */
export async function discardChunks(
  stream: ReadableStream<Uint8Array>,
  pace?: (bytes: number) => Promise<void>,
): Promise<void> {
  const reader = readers.get(stream);
  if (reader === undefined) {
    for await (const chunk of stream) await pace?.(chunk.length);
    return;
  }
  try {
    await reader.discard(pace);
  } finally {
    await stream.cancel();
  }
}

class ChunkReader implements UnderlyingDefaultSource<Uint8Array<ArrayBuffer>> {
  recycling: Recycling = "none";
  readonly #source: ChunkSource;
  #left: number;
  #isOpen = true;
  /** The buffer of the chunk that was delivered last, if it may be recycled. */
  #spent: ArrayBuffer | undefined;
  /** The first chunk, if it has been read but not delivered. */
  #preloaded: Uint8Array<ArrayBuffer> | undefined;

  constructor(source: ChunkSource) {
    this.#source = source;
    this.#left = source.size;
    openReaders++;
  }

  async preload(): Promise<void> {
    const size = this.#left <= PRELOADED_BYTES_MAX
      ? this.#left
      : Math.min(this.#left, chunkBytes());
    const chunk = new Uint8Array(size);
    for (let at = 0; at < size;) at += await this.#read(chunk.subarray(at), true);
    this.#preloaded = chunk;
  }

  async pull(controller: ReadableStreamDefaultController<Uint8Array<ArrayBuffer>>): Promise<void> {
    const spare = this.#takeSpare();
    let chunk = this.#preloaded;
    this.#preloaded = undefined;
    if (chunk === undefined) {
      if (this.#left === 0) {
        this.close();
        return controller.close();
      }
      const buffer = spare ?? new ArrayBuffer(Math.min(this.#left, chunkBytes()));
      const view = new Uint8Array(buffer, 0, Math.min(this.#left, buffer.byteLength));
      chunk = view.subarray(0, await this.#read(view, this.recycling === "free"));
    }
    if (this.recycling !== "none") this.#spent = chunk.buffer;
    controller.enqueue(chunk);
  }

  async discard(pace?: (bytes: number) => Promise<void>): Promise<void> {
    const buffer = new Uint8Array(Math.min(this.#left, chunkBytes()));
    for (let reads = 1; this.#left > 0; reads++) {
      const count = await this.#source.read(buffer.subarray(0, this.#left), true);
      this.#left -= count;
      await pace?.(count);
      if (reads % DISCARDED_CHUNKS_PER_TURN === 0) await nextTurn();
    }
    buffer.buffer.transfer(0);
  }

  cancel(): void {
    this.#takeSpare();
    this.close();
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    openReaders--;
    this.#source.close();
  }

  /** Closes the source at its end, or if it fails. */
  async #read(buffer: Uint8Array, isPaced: boolean): Promise<number> {
    try {
      const count = await this.#source.read(buffer, isPaced);
      this.#left -= count;
      if (this.#left === 0) this.close();
      return count;
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Recycles the last chunk's buffer, and returns it if it may be filled again. */
  #takeSpare(): ArrayBuffer | undefined {
    const spent = this.#spent;
    this.#spent = undefined;
    if (this.recycling === "reuse") return spent;
    spent?.transfer(0);
    return undefined;
  }
}

/** Returns a power of two that divides the thread's budget among its open streams. */
function chunkBytes(): number {
  const share = 2 ** Math.floor(Math.log2(scaleToBudget(RESPONSE_CHUNKS_BYTES) / openReaders));
  return Math.max(RESPONSE_CHUNK_BYTES_MIN, Math.min(share, RESPONSE_CHUNK_BYTES_MAX));
}
