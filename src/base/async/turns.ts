import { Semaphore } from "./semaphore.ts";
import type { Timers } from "./timers.ts";

/**
 * Limits the total weight of concurrent work, in FIFO order. Work that takes longer than `turnMs`
 * continues but stops counting, so that a hanging disk or peer delays only the work that needs it.
 * Such work needs another bound: a timeout, or a limit for each disk.
 */
export class Turns {
  readonly #semaphore: Semaphore;
  readonly #timers: Timers;
  readonly #turnMs: number;

  constructor(total: number, timers: Timers, turnMs: number) {
    this.#semaphore = new Semaphore(Math.ceil(total));
    this.#timers = timers;
    this.#turnMs = turnMs;
  }

  /** Runs the work in its turn. Work that outweighs the total runs alone. */
  async run<T>(weight: number, work: () => T | Promise<T>): Promise<T> {
    const turn = await this.#semaphore.acquireUpTo(weight);
    const release = (): void => turn[Symbol.dispose]();
    const cancel = this.#timers.after(this.#turnMs, release);
    try {
      return await work();
    } finally {
      cancel();
      release();
    }
  }
}
