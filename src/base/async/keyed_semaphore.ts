import { Semaphore } from "./semaphore.ts";

/** Limits the total weight of the concurrent work of each key, in FIFO order. */
export class KeyedSemaphore {
  readonly #total: number;
  /** The semaphores of the keys that have work. */
  readonly #semaphores = new Map<string, Semaphore>();

  constructor(total: number) {
    this.#total = total;
  }

  /** Runs the work when its key has room. Work that outweighs the total runs alone. */
  async run<T>(key: string, weight: number, work: () => Promise<T>): Promise<T> {
    const semaphore = this.#semaphores.getOrInsertComputed(key, () => new Semaphore(this.#total));
    const held = await semaphore.acquireUpTo(weight);
    try {
      return await work();
    } finally {
      held[Symbol.dispose]();
      if (semaphore.isIdle) this.#semaphores.delete(key);
    }
  }
}
