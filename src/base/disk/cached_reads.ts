/**
 * Reads files synchronously while they appear to be in the page cache. An asynchronous read
 * switches threads twice, which takes a third of the CPU time of a download.
 */

import { MiB } from "../limits.ts";
import type { OpenFile } from "./files.ts";

/** A slower read has probably waited for the disk. */
export const CACHED_READ_BYTES_PER_MS_MIN = 1 * MiB;
// After a slow read, reads are asynchronous for this multiple of the slow read's duration.
export const SLOW_READ_BACKOFF_FACTOR = 10;

export class CachedReads {
  readonly #nowMs: () => number;
  #asynchronousUntilMs = -Infinity;

  /** `nowMs` must be monotonic. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /**
   * Works like `OpenFile.read`. After a slow read, all reads are asynchronous for a multiple of its
   * duration, so that a slow disk blocks the thread only for a small share of the time. The caller
   * must yield to the event loop between reads.
   */
  read(file: Pick<OpenFile, "read" | "readSync">, buffer: Uint8Array): number | Promise<number> {
    const startMs = this.#nowMs();
    if (startMs < this.#asynchronousUntilMs) return file.read(buffer);
    try {
      return file.readSync(buffer);
    } finally {
      const tookMs = this.#nowMs() - startMs;
      if (tookMs > buffer.length / CACHED_READ_BYTES_PER_MS_MIN) {
        this.#asynchronousUntilMs = startMs + tookMs * SLOW_READ_BACKOFF_FACTOR;
      }
    }
  }
}
