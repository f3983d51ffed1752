/** Retries work, and computes the delay between attempts. */

import { S3Error } from "../errors.ts";

export const RESTART_BACKOFF_MS_MAX = 1_000; // before a listener or a worker is restarted

/** Returns the exponential backoff after the given number of earlier retries. */
export function backoffMs(retries: number, firstMs: number, msMax: number): number {
  return Math.min(firstMs * 2 ** retries, msMax);
}

/** Repeats `work` immediately while it throws `kind`. Throws SlowDown after `attemptsMax` runs. */
export async function retryOn<T>(
  kind: new (...args: never[]) => Error,
  attemptsMax: number,
  work: () => Promise<T>,
): Promise<T> {
  for (let attempt = 1;; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof kind)) throw error;
      if (attempt >= attemptsMax) throw new S3Error("SlowDown", { cause: error });
    }
  }
}
