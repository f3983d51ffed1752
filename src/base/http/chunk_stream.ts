/**
 * A response body whose buffers the listener can release as soon as they are sent. If they are left
 * to the garbage collector, a download at full speed accumulates about 70 MB of them per thread.
 */

import { nextTurn, pollIfDue } from "../async/concurrency.ts";
import { systemTimers } from "../async/timers.ts";
import { Turns } from "../async/turns.ts";
import { ByteReader } from "../bytes.ts";
import { KiB } from "../limits.ts";
import { memoryFor } from "../memory.ts";

export const RESPONSE_CHUNK_BYTES_MIN = 64 * KiB;
/**
 * The chunk of a source that takes turns, once a stream's share is under 4 KiB. `Deno.serve` holds
 * two chunks of each stalled download. Files keep whole pieces, which they would read twice.
 */
const CROWDED_CHUNK_BYTES = 32 * KiB;
const CROWDED_SHARE_BYTES = 4 * KiB;
/** The largest chunk, which still stays in the CPU's cache until it is sent. */
export const RESPONSE_CHUNK_BYTES_MAX = 256 * KiB;
/** The largest body that is read to its end before its response begins. */
const PRELOADED_BYTES_MAX = 128 * KiB;
/** The chunks that `discardChunks` reads before it yields to the event loop. */
const DISCARDED_CHUNKS_PER_TURN = 4;
/** The most reads in progress among the sources that take turns, and the length of a turn. */
export const READS_MAX = 32;
const READ_TURN_MS = 500;
/** The longest pause of those reads for other requests. It must end before the turn does. */
const READ_PAUSE_MS_MAX = READ_TURN_MS / 2;

/** A source of a known number of bytes. */
export interface ChunkSource {
  readonly size: number;
  /** Whether a read waits for other threads or nodes, so that hundreds could be in progress. */
  readonly takesTurns?: boolean;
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
const reads = new Turns(READS_MAX, systemTimers, READ_TURN_MS);

/** Streams `source`, and closes it when the stream ends, fails or is cancelled. */
export function openChunkStream(source: ChunkSource): ReadableStream<Uint8Array<ArrayBuffer>> {
  const reader = new ChunkReader(source);
  const stream = new ReadableStream(reader, { highWaterMark: 0 });
  readers.set(stream, reader);
  abandoned.register(stream, reader);
  return stream;
}

/**
 * Takes over a body that has not been read, for a source that transforms it. A chunk stream gives
 * up its own source, so that no second buffer lies between the two. A read returns 0 at the end.
 */
export function takeSource(
  body: ReadableStream<Uint8Array> | Uint8Array,
): Pick<ChunkSource, "read" | "close"> {
  const reader = body instanceof Uint8Array ? undefined : body.getReader();
  const source = readers.get(body)?.detach();
  if (source !== undefined) return source;
  const bytes = new ByteReader(
    reader ? { next: () => reader.read() } : [body as Uint8Array].values(),
  );
  return {
    async read(buffer) {
      const piece = await bytes.some(buffer.length) ?? [];
      buffer.set(piece);
      return piece.length;
    },
    close: () => void reader?.cancel().catch(() => {}),
  };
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

  preload(): Promise<void> {
    return this.#inTurn(() => this.#preload());
  }

  pull(controller: ReadableStreamDefaultController<Uint8Array<ArrayBuffer>>): Promise<void> {
    const spare = this.#takeSpare();
    const isReady = this.#preloaded !== undefined || this.#left === 0;
    const pull = () => this.#pull(controller, spare);
    return isReady ? pull() : this.#inTurn(pull);
  }

  /**
   * Runs the read in its turn. A reader that waits has no buffer yet. A crowd always has reads
   * ready, which makes every iteration of the event loop long. A call to a peer needs many
   * iterations and would time out, so the crowd pauses regularly to let short ones run.
   */
  #inTurn(read: () => Promise<void>): Promise<void> {
    if (!this.#source.takesTurns || openReaders <= READS_MAX) return read();
    return reads.run(1, async () => {
      await pollIfDue(READ_PAUSE_MS_MAX);
      if (this.#isOpen) await read();
    });
  }

  async #preload(): Promise<void> {
    const size = this.#left <= PRELOADED_BYTES_MAX
      ? this.#left
      : Math.min(this.#left, chunkBytes(this.#source));
    const chunk = new Uint8Array(size);
    for (let at = 0; at < size;) at += await this.#read(chunk.subarray(at), true);
    this.#preloaded = chunk;
  }

  async #pull(
    controller: ReadableStreamDefaultController<Uint8Array<ArrayBuffer>>,
    spare: ArrayBuffer | undefined,
  ): Promise<void> {
    let chunk = this.#preloaded;
    this.#preloaded = undefined;
    if (chunk === undefined) {
      if (this.#left === 0) {
        this.close();
        return controller.close();
      }
      const buffer = spare ?? new ArrayBuffer(Math.min(this.#left, chunkBytes(this.#source)));
      const view = new Uint8Array(buffer, 0, Math.min(this.#left, buffer.byteLength));
      chunk = view.subarray(0, await this.#read(view, this.recycling === "free"));
    }
    if (this.recycling !== "none") this.#spent = chunk.buffer;
    controller.enqueue(chunk);
  }

  async discard(pace?: (bytes: number) => Promise<void>): Promise<void> {
    const buffer = new Uint8Array(Math.min(this.#left, chunkBytes(this.#source)));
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
    this.detach()?.close();
  }

  /** Ends this reader, and returns the source unless it has been closed. */
  detach(): ChunkSource | undefined {
    if (!this.#isOpen) return undefined;
    this.#isOpen = false;
    openReaders--;
    return this.#source;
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
function chunkBytes({ takesTurns }: ChunkSource): number {
  const share = 2 ** Math.floor(Math.log2(memoryFor("chunks") / openReaders));
  if (takesTurns && share < CROWDED_SHARE_BYTES) return CROWDED_CHUNK_BYTES;
  return Math.max(RESPONSE_CHUNK_BYTES_MIN, Math.min(share, RESPONSE_CHUNK_BYTES_MAX));
}
