/** Limits the bandwidth of all clients of one target. */

import { ReadRateLimiter } from "../../base/async/read_rate_limiter.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import type { Timers } from "../../base/async/timers.ts";
import { type Bandwidth, scheduleOf } from "../../base/bandwidth.ts";
import { KiB } from "../../base/limits.ts";
import type { Body } from "../../store/object_store.ts";

const SLICE_BYTES = 16 * KiB;

export class Throttle {
  /** The present limit in bytes per second, or Infinity. */
  readonly #limit: () => number;
  /** The slots of the uploads, by the limit under which they started. */
  readonly #slots = new Map<number, Semaphore>();
  readonly #rate: ReadRateLimiter;

  constructor(bandwidth: Bandwidth, timers: Timers) {
    const limitAt = scheduleOf(bandwidth);
    this.#limit = () => limitAt(timers.now());
    this.#rate = new ReadRateLimiter(this.#limit, timers);
  }

  /** Whether a limit holds at this time of day. */
  get isLimited(): boolean {
    return this.#limit() < Infinity;
  }

  /** Admits as many uploads as can send a slice per second, so that the server times none out. */
  async admit(signal: AbortSignal): Promise<Disposable | undefined> {
    const limit = this.#limit();
    if (limit === Infinity) return undefined;
    const create = (): Semaphore => new Semaphore(Math.ceil(limit / SLICE_BYTES));
    return await this.#slots.getOrInsertComputed(limit, create).acquire(1, signal);
  }

  async *pace(body: Body | Iterable<Uint8Array>, signal: AbortSignal): Body {
    for await (const chunk of body) {
      const step = this.isLimited ? SLICE_BYTES : chunk.length;
      for (let at = 0; at < chunk.length; at += step) {
        const slice = chunk.subarray(at, at + step);
        await this.#rate.spend(slice.length, signal);
        signal.throwIfAborted();
        yield slice;
      }
    }
  }
}
