/**
 * Writes lines to a slow sink, such as a terminal or a pipe, without blocking requests. Lines are
 * batched and stay in order, and the backlog is bounded.
 */

import { MiB } from "../../base/limits.ts";
import { sleep, systemTimers } from "../../base/async/timers.ts";

export const LOG_BACKLOG_BYTES_MAX = 1 * MiB;
const LOG_PAUSE_MS = 20; // the delay for batching log writes

/** An output such as `Deno.stderr`. */
export interface Sink {
  /** Resolves with the number of bytes written, which may be fewer than were given. */
  write(bytes: Uint8Array): Promise<number>;
}

/** Drops the lines that exceed LOG_BACKLOG_BYTES_MAX, and writes their count instead. */
export class LineWriter implements AsyncDisposable {
  readonly #sink: Sink;
  readonly #encoder = new TextEncoder();
  readonly #closing = new AbortController();
  #waiting: string[] = [];
  #waitingChars = 0;
  #dropped = 0;
  #writing: Promise<void> | undefined;

  constructor(sink: Sink) {
    this.#sink = sink;
  }

  /** Queues a line, given without its line feed, and returns immediately. */
  line(text: string): void {
    if (this.#waitingChars + text.length > LOG_BACKLOG_BYTES_MAX) {
      this.#dropped++;
      return;
    }
    this.#waiting.push(text);
    this.#waitingChars += text.length;
    this.#writing ??= this.#writeAll();
  }

  /** Resolves when all queued lines have been written or the sink has failed. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await this.#writing;
  }

  /** Writes the queued lines. Never rejects, because a broken log must not stop the server. */
  async #writeAll(): Promise<void> {
    try {
      while (this.#waiting.length > 0) {
        // Waits to collect a batch. Under load, lines arrive during every write, and writing them
        // immediately would add several percent to the time of a small request.
        await sleep(systemTimers, LOG_PAUSE_MS, this.#closing.signal);
        const bytes = this.#takeWaiting();
        for (let done = 0; done < bytes.length;) {
          done += await this.#sink.write(bytes.subarray(done));
        }
      }
    } catch {
      this.#waiting = [];
      this.#waitingChars = 0;
    } finally {
      this.#writing = undefined;
    }
  }

  #takeWaiting(): Uint8Array {
    const lines = this.#waiting;
    if (this.#dropped > 0) lines.push(`(${this.#dropped} log lines dropped)`);
    this.#waiting = [];
    this.#waitingChars = 0;
    this.#dropped = 0;
    return this.#encoder.encode(lines.join("\n") + "\n");
  }
}
