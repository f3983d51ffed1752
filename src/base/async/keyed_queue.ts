/**
 * Serializes tasks by key. Each task starts after the previous task for its key has succeeded or
 * failed.
 */
export class KeyedQueue {
  readonly #last = new Map<string, Promise<unknown>>();

  /** The number of keys that have a task. */
  get size(): number {
    return this.#last.size;
  }

  async run<T>(key: string, work: () => Promise<T>): Promise<T> {
    const previous = this.#last.get(key);
    const running = previous === undefined ? work() : previous.then(work, work);
    this.#last.set(key, running);
    try {
      return await running;
    } finally {
      if (this.#last.get(key) === running) this.#last.delete(key);
    }
  }
}
