/** Byte streams that another thread pulls one chunk at a time. */

import { openReader } from "../../base/bytes.ts";
import type { ReadPace } from "../../base/http/read_pace.ts";
import { bodyReadBytes } from "../../base/memory.ts";
import { type Channel, Transfer } from "./channel.ts";

export type ByteStream = ReadableStream<Uint8Array<ArrayBuffer>>;

type Reader = ReturnType<typeof openReader>;

/** The methods that the owner of the streams exposes to the reading thread. */
export interface StreamMethods {
  /** Returns the next chunk, or undefined at the end of the stream. */
  readStream(id: number): Promise<Transfer<Uint8Array<ArrayBuffer> | undefined>>;
  cancelStream(id: number): Promise<void>;
}

/** The streams that this thread shares. */
export class SharedStreams {
  readonly #streams = new Map<number, ByteStream | Reader>();
  readonly #paces = new Map<number, ReadPace>();
  #lastId = 0;

  /**
   * Registers a stream and returns its id. The stream stays unlocked until the other thread uses
   * it. A request body has a `pace`.
   */
  share(stream: ByteStream, pace?: ReadPace): number {
    this.#streams.set(++this.#lastId, stream);
    if (pace !== undefined) this.#paces.set(this.#lastId, pace);
    return this.#lastId;
  }

  /**
   * Cancels a stream whose request has ended. Further reads fail, so that a truncated body is not
   * mistaken for a complete one.
   */
  forget(id: number): void {
    this.#paces.delete(id);
    void this.methods.cancelStream(id).catch(() => {}); // The client may have disconnected.
  }

  readonly methods: StreamMethods = {
    readStream: async (id) => {
      const reader = this.#readerOf(id);
      const pace = this.#paces.get(id);
      const value = reader && await readChunk(reader, pace?.bytes ?? bodyReadBytes());
      if (value !== undefined && pace?.isFastAfter(value)) pace.enlarge();
      // Checks after the read, because cancelling a stream resolves a pending read as if the stream
      // had ended normally.
      if (!this.#streams.has(id)) throw new Error("the request has ended before its body was read");
      if (value === undefined) this.#streams.delete(id);
      const isWhole = value !== undefined && value.byteLength === value.buffer.byteLength;
      return new Transfer(value, isWhole ? [value.buffer] : []);
    },
    cancelStream: async (id) => {
      const reader = this.#readerOf(id);
      this.#streams.delete(id);
      await reader?.cancel();
    },
  };

  #readerOf(id: number): Reader | undefined {
    const stream = this.#streams.get(id);
    if (!(stream instanceof ReadableStream)) return stream;
    const reader = openReader(stream);
    this.#streams.set(id, reader);
    return reader;
  }
}

/** Reads the next chunk. Byte streams, such as request bodies, are read in `bytesMax`. */
async function readChunk(
  reader: Reader,
  bytesMax: number,
): Promise<Uint8Array<ArrayBuffer> | undefined> {
  if (reader instanceof ReadableStreamDefaultReader) {
    return (await reader.read()).value as Uint8Array<ArrayBuffer> | undefined;
  }
  const { done, value } = await reader.read(new Uint8Array(bytesMax));
  return done ? undefined : new Uint8Array(value.buffer.transferToFixedLength(value.length));
}

/** Opens the other thread's stream with this id. */
export function openShared(channel: Pick<Channel<StreamMethods>, "call">, id: number): ByteStream {
  return new ReadableStream({
    async pull(controller) {
      const chunk = await channel.call("readStream", id);
      if (chunk === undefined) controller.close();
      else controller.enqueue(chunk);
    },
    cancel: () => channel.call("cancelStream", id),
  }, { highWaterMark: 0 });
}
