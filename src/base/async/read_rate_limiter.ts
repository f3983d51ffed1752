/** Limits the read rate, to leave disk bandwidth for other processes. */

import { sleep, type Timers } from "./timers.ts";

export class ReadRateLimiter {
  readonly #bytesPerSecondMax: () => number;
  readonly #timers: Timers;
  #freeAtMs = 0;

  /** A function gives a limit that changes over time. */
  constructor(bytesPerSecondMax: number | (() => number), timers: Timers) {
    this.#bytesPerSecondMax = typeof bytesPerSecondMax === "number"
      ? () => bytesPerSecondMax
      : bytesPerSecondMax;
    this.#timers = timers;
  }

  /**
   * Accounts for bytes that were read, and resolves when reading may continue. Unused allowance
   * does not accumulate.
   */
  async spend(bytes: number, stop: AbortSignal): Promise<void> {
    const now = this.#timers.elapsed();
    this.#freeAtMs = Math.max(now, this.#freeAtMs) + (1000 * bytes) / this.#bytesPerSecondMax();
    const ms = this.#freeAtMs - now;
    // Timers fire about 1 ms late, so short waits are combined into a longer one.
    if (ms >= SLEEP_MS_MIN) await sleep(this.#timers, ms, stop);
  }
}

const SLEEP_MS_MIN = 10;
