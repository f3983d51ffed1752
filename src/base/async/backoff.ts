export const RESTART_BACKOFF_MS_MAX = 1_000; // the maximum backoff before a restart

/** Returns the exponential backoff after the given number of earlier retries. */
export function backoffMs(retries: number, firstMs: number, msMax: number): number {
  return Math.min(firstMs * 2 ** retries, msMax);
}
