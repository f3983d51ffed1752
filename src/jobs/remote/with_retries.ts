import { sleep, systemTimers } from "../../base/async/timers.ts";
import { LIMITS } from "../../base/limits.ts";
import { RemoteError } from "./remote_error.ts";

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
      await sleep(systemTimers, attempt * LIMITS.remoteRetryMs, signal);
    }
  }
}
