/**
 * A stale-while-revalidate cache for one expensive value. Reading a stale value triggers a refresh,
 * which continues in the background if it is slow.
 */

import { systemTimers, waitAtMost } from "./timers.ts";

const REFRESH_SHARE = 100; // the lifetime of a value, as a multiple of the time to compute it
const REFRESH_WAIT_MS = 2_000; // how long a reader waits for a refresh
const CHEAP_MS = 100; // the cost up to which a value is refreshed after every change of its source
const STALE_AGE_MS_MIN = 1_000; // An outdated value must not be rounded to an age of 0 seconds.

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
  readonly #findRevision: (() => string) | undefined;
  #last:
    | (Computed<T> & { readonly startMs: number; readonly revision: string | undefined })
    | undefined;
  #refreshing: Promise<void> | undefined;

  /** `findRevision` returns a string that changes with the source, if the source has one. */
  constructor(
    compute: () => Promise<Computed<T>>,
    onFault: (error: unknown) => void,
    findRevision?: () => string,
  ) {
    this.#findRevision = findRevision;
    this.#compute = compute;
    this.#onFault = onFault;
  }

  /**
   * Returns the newest value with its age, or undefined if none has been computed. Never rejects.
   */
  async latest(): Promise<Aged<T> | undefined> {
    const revision = this.#findRevision?.();
    if (this.#last && revision !== undefined && revision === this.#last.revision) {
      return { value: this.#last.value, ageMs: 0 };
    }
    const calledMs = performance.now();
    const { startMs = -Infinity, tookMs = 0 } = this.#last ?? {};
    const isCheap = revision !== undefined && tookMs < CHEAP_MS;
    if (isCheap || calledMs - startMs >= tookMs * REFRESH_SHARE) {
      this.#refreshing ??= this.#refresh().catch(this.#onFault)
        .finally(() => this.#refreshing = undefined);
      if (tookMs < REFRESH_WAIT_MS) {
        await waitAtMost(systemTimers, REFRESH_WAIT_MS, this.#refreshing);
      }
    }
    const last = this.#last;
    if (last === undefined) return undefined;
    const isOutdated = revision !== last.revision && last.startMs < calledMs;
    const ageMs = performance.now() - last.startMs;
    return { value: last.value, ageMs: Math.max(ageMs, isOutdated ? STALE_AGE_MS_MIN : 0) };
  }

  /** Resolves when the refresh in progress, if any, has finished. */
  async idle(): Promise<void> {
    await this.#refreshing;
  }

  async #refresh(): Promise<void> {
    const startMs = performance.now();
    const revision = this.#findRevision?.();
    this.#last = { ...await this.#compute(), startMs, revision };
  }
}
