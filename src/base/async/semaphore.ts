import type { Timers } from "./timers.ts";

const SHARED_POLL_MS = 10; // the polling interval of a semaphore that threads share

interface Waiter {
  readonly amount: number;
  readonly grant: () => void;
}

/** A weighted semaphore that serves waiters in FIFO order. */
export class Semaphore {
  readonly total: number;
  readonly #waitingMax: number;
  readonly #queue = new Set<Waiter>();
  readonly #taken: Int32Array;
  #pollTimer: ReturnType<typeof setInterval> | undefined;

  /**
   * `taken` is a one-element counter of the amount in use. Threads that share the counter share the
   * capacity, but each thread has its own wait queue.
   */
  constructor(total: number, waitingMax = Infinity, taken: Int32Array = new Int32Array(1)) {
    this.total = total;
    this.#waitingMax = waitingMax;
    this.#taken = taken;
  }

  get isIdle(): boolean {
    return Atomics.load(this.#taken, 0) === 0 && this.#queue.size === 0;
  }

  /**
   * Acquires `amount`, which must not exceed the total. Disposing the result releases the amount
   * and is idempotent. Rejects with the signal's reason if the signal aborts first, and with a
   * RangeError if the wait queue is full.
   */
  async acquire(amount: number, signal?: AbortSignal): Promise<Disposable> {
    signal?.throwIfAborted();
    const taken = this.tryAcquire(amount);
    if (taken !== undefined) return taken;
    await this.#wait(amount, signal);
    return this.#hold(amount);
  }

  /** Works like `acquire`, but an amount that exceeds the total acquires the total. */
  acquireUpTo(amount: number, signal?: AbortSignal): Promise<Disposable> {
    return this.acquire(Math.min(amount, this.total), signal);
  }

  /** Works like `acquireUpTo`, but rejects with the result of `late` after waiting for `ms`. */
  acquireWithin(
    amount: number,
    timers: Timers,
    ms: number,
    late: () => Error,
  ): Promise<Disposable> {
    const waiting = new AbortController();
    const cancel = timers.after(ms, () => waiting.abort(late()));
    return this.acquireUpTo(amount, waiting.signal).finally(cancel);
  }

  /**
   * Acquires `amount` without waiting. Returns undefined if it is unavailable or other callers are
   * queued.
   */
  tryAcquire(amount: number): Disposable | undefined {
    if (this.#queue.size > 0 || !this.#take(amount)) return undefined;
    return this.#hold(amount);
  }

  #hold(amount: number): Disposable {
    let isHeld = true;
    return {
      [Symbol.dispose]: () => {
        if (!isHeld) return;
        isHeld = false;
        Atomics.sub(this.#taken, 0, amount);
        this.#serve();
      },
    };
  }

  #wait(amount: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#queue.size >= this.#waitingMax) throw new RangeError("the wait queue is full");
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const abort = () => {
      this.#queue.delete(waiter);
      reject(signal?.reason);
      this.#serve(); // The next waiter may need a smaller amount.
    };
    const grant = () => {
      signal?.removeEventListener("abort", abort);
      resolve();
    };
    const waiter = { amount, grant };
    signal?.addEventListener("abort", abort, { once: true });
    this.#queue.add(waiter);
    // A shared counter is polled, because a release on another thread does not notify this one.
    if (this.#taken.buffer instanceof SharedArrayBuffer) {
      this.#pollTimer ??= setInterval(() => this.#serve(), SHARED_POLL_MS);
    }
    return promise;
  }

  #serve(): void {
    for (const waiter of this.#queue) {
      if (!this.#take(waiter.amount)) return;
      this.#queue.delete(waiter);
      waiter.grant();
    }
    clearInterval(this.#pollTimer);
    this.#pollTimer = undefined;
  }

  #take(amount: number): boolean {
    const before = Atomics.add(this.#taken, 0, amount);
    if (before + amount <= this.total) return true;
    Atomics.sub(this.#taken, 0, amount);
    return false;
  }
}
