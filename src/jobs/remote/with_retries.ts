import { sleep, systemTimers } from "../../base/async/timers.ts";
import { RemoteError } from "./remote_error.ts";

export const REMOTE_PART_ATTEMPTS_MAX = 3; // attempts of one part, listing or comparison
/** Attempts of an import to read from a server that fails temporarily. */
export const REMOTE_READ_ATTEMPTS_MAX = 5;
const REMOTE_RETRY_MS = 500; // the step of the linear backoff between attempts

/** Retries `work` with linear backoff after a failed connection or an error of the server. */
export async function withRetries<T>(
  attemptsMax: number,
  work: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  for (let attempt = 1;; attempt++) {
    try {
      return await work();
    } catch (error) {
      const isTransient = error instanceof RemoteError &&
        (error.code === "Unreachable" || (error.isRetryable && (error.status ?? 0) >= 429));
      if (!isTransient || attempt === attemptsMax || signal?.aborted) throw error;
      await sleep(systemTimers, attempt * REMOTE_RETRY_MS, signal);
    }
  }
}
