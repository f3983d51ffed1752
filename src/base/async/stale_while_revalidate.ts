/**
 * A stale-while-revalidate cache for one expensive value. Reading a stale value triggers a refresh,
 * which continues in the background if it is slow.
 */

import { systemTimers } from "./timers.ts";

const REFRESH_SHARE = 100; // the lifetime of a value, as a multiple of the time to compute it
const REFRESH_WAIT_MS = 2_000; // how long a reader waits for a refresh

interface Computed<T> {
  readonly value: T;
  /** The event loop time that the computation used. Costlier values are refreshed less often. */
  readonly tookMs: number;
}

export interface Aged<T> {
  readonly value: T;
  /** The time since the computation of the value began. */
  readonly ageMs: number;
}

export class StaleWhileRevalidate<T> {
  readonly #compute: () => Promise<Computed<T>>;
  readonly #onFault: (error: unknown) => void;
  #last: (Computed<T> & { readonly startMs: number }) | undefined;
  #refreshing: Promise<void> | undefined;

  constructor(compute: () => Promise<Computed<T>>, onFault: (error: unknown) => void) {
    this.#compute = compute;
    this.#onFault = onFault;
  }

  /**
   * Returns the newest value with its age, or undefined if none has been computed. Never rejects.
   */
  async latest(): Promise<Aged<T> | undefined> {
    const { startMs = -Infinity, tookMs = 0 } = this.#last ?? {};
    if (performance.now() - startMs >= tookMs * REFRESH_SHARE) {
      this.#refreshing ??= this.#refresh().catch(this.#onFault)
        .finally(() => this.#refreshing = undefined);
      if (tookMs < REFRESH_WAIT_MS) await this.#awaitRefresh();
    }
    const last = this.#last;
    return last && { value: last.value, ageMs: performance.now() - last.startMs };
  }

  /** Resolves when the refresh in progress, if any, has finished. */
  async idle(): Promise<void> {
    await this.#refreshing;
  }

  async #refresh(): Promise<void> {
    const startMs = performance.now();
    this.#last = { ...await this.#compute(), startMs };
  }

  async #awaitRefresh(): Promise<void> {
    const timeout = Promise.withResolvers<void>();
    const cancel = systemTimers.after(REFRESH_WAIT_MS, timeout.resolve);
    await Promise.race([this.#refreshing, timeout.promise]).finally(cancel);
  }
}
