/**
 * Keeps a server's resident memory near a target by shrinking V8's heap.
 *
 * Under sustained load, V8 lets 64 MB of dead buffers accumulate in each thread. Unless the
 * launcher limits it, the young generation grows by as much. A full collection releases both, but
 * pauses the thread for tens of milliseconds, so it runs only while the process exceeds its target.
 */

import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { MiB } from "../../base/limits.ts";

const TRIM_INTERVAL_MS = 100;
export const TRIM_GROWTH_BYTES_MIN = 10 * MiB; // a heap that has grown less is not worth a pause
export const TRIM_LIVE_BYTES_MAX = 128 * MiB;
export const TRIM_SHARE = 5; // the minimum interval between trims, as a multiple of their duration

/** The heap of one thread. */
export interface Heap {
  /** Returns the bytes of the heap and of its buffers, including garbage. */
  size(): number;
  /** Returns the resident memory of the whole process. */
  residentBytes(): number;
  collect(): void;
  nowMs(): number;
}

/** Trims the calling thread's heap until the result is disposed. */
export function startHeapTrimmer(targetBytes: number): Disposable {
  const trimmer = new HeapTrimmer(targetBytes, v8Heap);
  const timer = setInterval(() => trimmer.check(), TRIM_INTERVAL_MS);
  Deno.unrefTimer(timer);
  return { [Symbol.dispose]: () => clearInterval(timer) };
}

export class HeapTrimmer {
  readonly #targetBytes: number;
  readonly #heap: Heap;
  /** The smallest size since the last collection, which approximates the live data. */
  #liveBytes = Infinity;
  #restUntilMs = -Infinity;

  constructor(targetBytes: number, heap: Heap) {
    this.#targetBytes = targetBytes;
    this.#heap = heap;
  }

  /** Collects garbage if the process exceeds its target and this thread can release enough. */
  check(): void {
    const heap = this.#heap;
    const size = heap.size();
    this.#liveBytes = Math.min(this.#liveBytes, size);
    if (size - this.#liveBytes < TRIM_GROWTH_BYTES_MIN) return;
    // The pause is proportional to the live data, so a large heap is left to V8.
    if (this.#liveBytes > TRIM_LIVE_BYTES_MAX) return;
    const startMs = heap.nowMs();
    if (startMs < this.#restUntilMs || heap.residentBytes() <= this.#targetBytes) return;
    heap.collect();
    this.#liveBytes = heap.size();
    this.#restUntilMs = startMs + (heap.nowMs() - startMs) * TRIM_SHARE;
  }
}

/** V8's own function, which exists if the launcher has passed `--expose-gc`. */
const { gc } = globalThis as { gc?: (options?: { type: "minor" }) => void };
let emulatedGc: (() => void) | undefined;

export const v8Heap: Heap = {
  size() {
    const { total_physical_size, external_memory } = getHeapStatistics();
    return total_physical_size + external_memory;
  },
  residentBytes: () => Deno.memoryUsage().rss,
  collect() {
    if (gc !== undefined) {
      gc();
      // Dead buffers are freed concurrently, and count in `size` until the next collection.
      return gc({ type: "minor" });
    }
    // Deno emulates this one flag. Its `gc` tells V8 that memory is low, which also shrinks the
    // young generation, but takes five times as long and discards optimized code.
    if (emulatedGc === undefined) setFlagsFromString("--expose-gc");
    (emulatedGc ??= runInNewContext("gc") as () => void)();
  },
  nowMs: () => performance.now(),
};
