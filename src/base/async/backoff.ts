/** Returns the exponential backoff after the given number of earlier retries. */
export function backoffMs(retries: number, firstMs: number, msMax: number): number {
  return Math.min(firstMs * 2 ** retries, msMax);
}
