/** Retries work that lost a race with a concurrent change. */

import { S3Error } from "../errors.ts";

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
