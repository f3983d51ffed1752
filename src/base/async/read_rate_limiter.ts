/** Limits the read rate, to leave disk bandwidth for other processes. */

import type { Clock } from "./clock.ts";
import { sleep, systemTimers } from "./timers.ts";

/** Resolves after `ms` milliseconds, or as soon as `stop` is aborted. */
export type Sleep = (ms: number, stop: AbortSignal) => Promise<void>;

export class ReadRateLimiter {
  readonly #bytesPerSecondMax: number;
  readonly #clock: Clock;
  readonly #sleep: Sleep;
  #freeAtMs = 0;

  constructor(bytesPerSecondMax: number, clock: Clock, sleep: Sleep = systemSleep) {
    this.#bytesPerSecondMax = bytesPerSecondMax;
    this.#clock = clock;
    this.#sleep = sleep;
  }

  /**
   * Accounts for bytes that were read, and resolves when reading may continue. Unused allowance
   * does not accumulate.
   */
  async spend(bytes: number, stop: AbortSignal): Promise<void> {
    const now = this.#clock.now();
    this.#freeAtMs = Math.max(now, this.#freeAtMs) + (1000 * bytes) / this.#bytesPerSecondMax;
    const ms = this.#freeAtMs - now;
    // Timers fire about 1 ms late, so short waits are combined into a longer one.
    if (ms >= SLEEP_MS_MIN) await this.#sleep(ms, stop);
  }
}

const SLEEP_MS_MIN = 10;

const systemSleep: Sleep = (ms, stop) => sleep(systemTimers, ms, stop);
