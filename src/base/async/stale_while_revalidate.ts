/**
 * A stale-while-revalidate cache for one expensive value. Reading a stale value triggers a refresh
 * in the background.
 */

const SURVEY_EVERY_MS_MIN = 10_000;
const SURVEY_SHARE = 100; // the interval between measurements, as a multiple of their duration

interface Computed<T> {
  readonly value: T;
  /** The event loop time that the computation used. Costlier values are refreshed less often. */
  readonly tookMs: number;
}

export class StaleWhileRevalidate<T> {
  readonly #compute: () => Promise<Computed<T>>;
  readonly #onFault: (error: unknown) => void;
  #last: (Computed<T> & { readonly atMs: number }) | undefined;
  #refreshing: Promise<T> | undefined;

  constructor(compute: () => Promise<Computed<T>>, onFault: (error: unknown) => void) {
    this.#compute = compute;
    this.#onFault = onFault;
  }

  /**
   * Returns the cached value, even if it is stale. Waits only if no value has been computed yet.
   */
  async latest(): Promise<T> {
    const last = this.#last;
    if (last !== undefined && !isStale(last)) return last.value;
    this.#refreshing ??= this.#refresh().finally(() => this.#refreshing = undefined);
    if (last === undefined) return await this.#refreshing;
    this.#refreshing.catch(this.#onFault);
    return last.value;
  }

  /** Resolves when the refresh in progress, if any, has finished. */
  async idle(): Promise<void> {
    await this.#refreshing?.catch(() => {});
  }

  async #refresh(): Promise<T> {
    const computed = await this.#compute();
    this.#last = { ...computed, atMs: performance.now() };
    return computed.value;
  }
}

function isStale({ atMs, tookMs }: { readonly atMs: number; readonly tookMs: number }): boolean {
  return performance.now() - atMs >= Math.max(SURVEY_EVERY_MS_MIN, tookMs * SURVEY_SHARE);
}
