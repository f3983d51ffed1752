/** Reads a raw request body, enforcing its declared length and an idle timeout. */

import { openReader } from "../../../base/bytes.ts";
import { S3Error } from "../../../base/errors.ts";
import { SLOW_READ_BYTES } from "../../../base/http/read_pace.ts";
import { bodyReadBytes } from "../../../base/memory.ts";
import { systemTimers } from "../../../base/async/timers.ts";
import type { ByteSource } from "./byte_source.ts";
import { INLINE_BODY_BYTES_MAX } from "../../../store/hashed_body.ts";

/** The size of the next read, which must never decrease for the reason given at `bodyReadBytes`. */
export interface ReadSizing {
  readonly readBytes: number;
}

/**
 * Owns the stream. Disposal cancels the unread data and stops the timer.
 *
 * `read` throws IncompleteBody if the client disconnects or the body does not have `length` bytes
 * (undefined allows any length). It throws RequestTimeout if the client is idle, and the abort
 * reason once `signal` is aborted.
 */
export class TimedReader implements ByteSource, AsyncDisposable {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array> | ReadableStreamBYOBReader;
  readonly #length: number | undefined;
  readonly #idleMsMax: number;
  readonly #sizing: ReadSizing;
  #cancelTick: () => void;
  /** The buffer for the next read. Reusing it reduces garbage collection. */
  #memory: ArrayBuffer | undefined;
  #received = 0;
  #isWaiting = false;
  #isIdle = false;
  #hasEnded = false;
  /** The reason for aborting, and a promise that resolves when the stream has been cancelled. */
  #failure: { readonly reason: unknown; readonly cancelled: Promise<void> } | undefined;

  /** A read times out after the client has been idle for between one and two `idleMsMax`. */
  constructor(
    stream: ReadableStream<Uint8Array>,
    length: number | undefined,
    idleMsMax: number,
    signal?: AbortSignal,
    sizing: ReadSizing = { readBytes: bodyReadBytes() },
  ) {
    // A default reader would allocate 64 KiB for each read, including the one that finds the end.
    this.#reader = openReader(stream);
    this.#length = length;
    this.#sizing = sizing;
    this.#idleMsMax = idleMsMax;
    this.#cancelTick = this.#tickLater();
    if (signal?.aborted) this.#abort(signal.reason);
    signal?.addEventListener("abort", () => this.#abort(signal.reason), { once: true });
  }

  get #readBytes(): number {
    return this.#sizing.readBytes;
  }

  async read(spare?: Uint8Array): Promise<Uint8Array | undefined> {
    for (;;) {
      const { done, value } = await this.#next(spare);
      if (this.#failure !== undefined) throw this.#failure.reason;
      this.#received += value?.byteLength ?? 0;
      this.#checkLength(done);
      if (done || value === undefined) return undefined;
      if (value.byteLength > 0) return value;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancelTick();
    // Frees the buffer now, because it is probably too old for a minor garbage collection.
    if (this.#memory?.byteLength === this.#readBytes) this.#memory.transfer(0);
    this.#memory = undefined;
    await (this.#hasEnded ? this.#failure?.cancelled : this.#reader.cancel());
  }

  async #next(spare: Uint8Array | undefined): Promise<ReadableStreamReadResult<Uint8Array>> {
    this.#isWaiting = true;
    this.#isIdle = false;
    try {
      const result = await this.#readInto(spare);
      this.#hasEnded = result.done;
      return result;
    } catch (cause) {
      this.#hasEnded = true;
      throw new S3Error("IncompleteBody", { cause });
    } finally {
      this.#isWaiting = false;
    }
  }

  async #readInto(spare: Uint8Array | undefined): Promise<ReadableStreamReadResult<Uint8Array>> {
    if (this.#reader instanceof ReadableStreamDefaultReader) return await this.#reader.read();
    if (spare?.buffer instanceof ArrayBuffer) this.#recycle(spare.buffer);
    if (this.#memory?.byteLength === SLOW_READ_BYTES && this.#readBytes > SLOW_READ_BYTES) {
      this.#memory = undefined;
    }
    const memory = this.#memory ?? new ArrayBuffer(this.#bufferBytes());
    const size = memory.byteLength;
    this.#memory = undefined;
    const result = await this.#reader.read(new Uint8Array(memory));
    if (result.value === undefined || result.value.byteLength > size / 2) return result;
    // Copies a short chunk, so that a caller that retains it does not pin a whole buffer.
    this.#memory = result.value.buffer;
    return { done: result.done, value: result.value.slice() };
  }

  /** Keeps a consumed buffer for the next read, or frees it if it is the copy of a short chunk. */
  #recycle(buffer: ArrayBuffer): void {
    if (buffer.byteLength === this.#readBytes) this.#memory = buffer;
    else if (this.#memory !== undefined) buffer.transfer(0);
  }

  /** Returns the size of a new buffer. A small body gets one that it fills exactly. */
  #bufferBytes(): number {
    const length = this.#length ?? Infinity;
    if (length > INLINE_BODY_BYTES_MAX) return this.#readBytes;
    return Math.max(1, Math.min(length - this.#received, this.#readBytes));
  }

  #checkLength(isEnd: boolean): void {
    const length = this.#length ?? this.#received;
    if (this.#received > length || (isEnd && this.#received < length)) {
      throw new S3Error("IncompleteBody");
    }
  }

  /** Records the failure and cancels the stream, which ends the pending read. */
  #abort(reason: unknown): void {
    this.#failure ??= { reason, cancelled: this.#reader.cancel().catch(() => {}) };
  }

  /** Times out if the same read has been pending since the previous tick. */
  #tick(): void {
    if (this.#isWaiting && this.#isIdle) this.#abort(new S3Error("RequestTimeout"));
    this.#isIdle = true;
    this.#cancelTick = this.#tickLater();
  }

  #tickLater(): () => void {
    return systemTimers.after(this.#idleMsMax, () => this.#tick());
  }
}
