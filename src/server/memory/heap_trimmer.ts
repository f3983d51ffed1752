/**
 * Keeps a server's resident memory near a target by shrinking V8's heap.
 *
 * Under sustained load, V8 lets 64 MB of dead buffers accumulate in each thread. Unless the
 * launcher limits it, the young generation grows by as much. A full collection releases both, but
 * pauses the thread for tens of milliseconds, so it runs only while the process exceeds its target.
 */

import { getHeapStatistics } from "node:v8";
import type { LoopTracker } from "../../base/async/run_record.ts";
import { TICK_MS, untilNearestTick } from "../../base/async/timers.ts";
import { collectGarbage, collectYoungGarbage } from "../../base/collect_garbage.ts";
import { KiB, MiB } from "../../base/limits.ts";
import { countedLiveBytes, isMemoryTight } from "../../base/memory.ts";

const TRIM_INTERVAL_MS = 100;
const SWEEP_INTERVAL_MS = 10; // the interval while buffers are being allocated, if memory is tight
/** A heap that has changed less since the last check is next checked at the shared tick. */
const QUIET_BYTES_MAX = 512 * KiB;
export const SWEEP_GROWTH_BYTES_MIN = 2 * MiB;
export const TRIM_GROWTH_BYTES_MIN = 10 * MiB; // a heap that has grown less is not worth a pause
export const TIGHT_TRIM_GROWTH_BYTES_MIN = 5 * MiB; // saves up to 8 MB for a tenth more CPU time
/** The minimum growth as a share of the live data, because a larger heap pauses for longer. */
export const TRIM_GROWTH_SHARE = 0.5;
export const TRIM_LIVE_BYTES_MAX = 128 * MiB;
export const TRIM_SHARE = 5; // the minimum interval between trims, as a multiple of their duration

/** The heap of one thread. */
export interface Heap {
  /** Returns the bytes of the heap and of its buffers, including garbage. */
  size(): number;
  /** Returns the bytes of the buffers alone, including garbage. */
  bufferBytes(): number;
  /** Returns the resident memory of the whole process. */
  residentBytes(): number;
  collect(): void;
  collectYoung(): void;
  nowMs(): number;
}

/** Trims the calling thread's heap until the result is disposed. */
export function startHeapTrimmer(targetBytes: () => number, loops: LoopTracker): Disposable {
  const trimmer = new HeapTrimmer(targetBytes, v8Heap);
  const schedule = (delayMs: number) => {
    const next = setTimeout(() => {
      let isBusy = false;
      void loops.track("trimming the heap", () => {
        isBusy = isMemoryTight() && trimmer.sweepBuffers();
        trimmer.check();
      });
      const restMs = trimmer.isQuiet ? untilNearestTick(TICK_MS) : TRIM_INTERVAL_MS;
      timer = schedule(isBusy ? SWEEP_INTERVAL_MS : restMs);
    }, delayMs);
    Deno.unrefTimer(next);
    return next;
  };
  let timer = schedule(TRIM_INTERVAL_MS);
  return { [Symbol.dispose]: () => clearTimeout(timer) };
}

export class HeapTrimmer {
  readonly #targetBytes: () => number;
  readonly #heap: Heap;
  /** The smallest size since the last collection, which approximates the live data. */
  #liveBytes = Infinity;
  #restUntilMs = -Infinity;
  /** The size at the last check, and its difference from the one before. */
  #lastBytes = 0;
  #changeBytes = Infinity;
  /** The smallest size of the buffers since the last sweep. */
  #sweptBytes = Infinity;
  #sweptAtMs = -Infinity;

  constructor(targetBytes: () => number, heap: Heap) {
    this.#targetBytes = targetBytes;
    this.#heap = heap;
  }

  /** Whether the next check may wait. With tight memory, a burst must be noticed sooner. */
  get isQuiet(): boolean {
    return this.#changeBytes < QUIET_BYTES_MAX && !isMemoryTight();
  }

  /**
   * Frees short-lived buffers with a cheap collection if they have accumulated. Returns whether
   * that was recently necessary, so that it will probably soon be necessary again.
   */
  sweepBuffers(): boolean {
    const heap = this.#heap;
    const bytes = heap.bufferBytes();
    this.#sweptBytes = Math.min(this.#sweptBytes, bytes);
    if (bytes - this.#sweptBytes >= SWEEP_GROWTH_BYTES_MIN) {
      heap.collectYoung();
      this.#sweptBytes = heap.bufferBytes();
      this.#sweptAtMs = heap.nowMs();
    }
    return heap.nowMs() - this.#sweptAtMs < TRIM_INTERVAL_MS;
  }

  /** Collects garbage if the process exceeds its target and this thread can release enough. */
  check(): void {
    const heap = this.#heap;
    const size = heap.size();
    this.#changeBytes = Math.abs(size - this.#lastBytes);
    this.#lastBytes = size;
    this.#liveBytes = Math.min(this.#liveBytes, size);
    const growthBytesMin = isMemoryTight()
      ? TIGHT_TRIM_GROWTH_BYTES_MIN
      : Math.max(TRIM_GROWTH_BYTES_MIN, this.#liveBytes * TRIM_GROWTH_SHARE);
    if (size - this.#liveBytes < growthBytesMin) return;
    // The pause is proportional to the live data, so a large heap is left to V8.
    if (this.#liveBytes > TRIM_LIVE_BYTES_MAX) return;
    const startMs = heap.nowMs();
    if (startMs < this.#restUntilMs || heap.residentBytes() <= this.#targetBytes()) return;
    heap.collect();
    this.#liveBytes = heap.size();
    this.#restUntilMs = startMs + (heap.nowMs() - startMs) * TRIM_SHARE;
  }
}

export const v8Heap: Heap = {
  size() {
    // A collection leaves many pages partly used. If only new pages counted as growth, each cycle
    // would add some, until the old generation was four times as large as its live data.
    const { used_heap_size, external_memory } = getHeapStatistics();
    return used_heap_size + external_memory - countedLiveBytes();
  },
  bufferBytes: () => getHeapStatistics().external_memory - countedLiveBytes(),
  residentBytes: () => Deno.memoryUsage().rss,
  collect: collectGarbage,
  collectYoung: collectYoungGarbage,
  nowMs: () => performance.now(),
};
