/**
 * Lets a restore or an import outlast a busy or unreachable server. Replication does not use it,
 * because its queue retries. All clients of one run share an instance.
 */

import { backoffMs } from "../../base/async/backoff.ts";
import { sleep, systemTimers, type Timers } from "../../base/async/timers.ts";
import { formatDuration } from "../../base/quantities.ts";
import { RemoteError } from "./remote_error.ts";

/** Runs before each wait, with a message at most once a minute. A rejection ends all waiting. */
export type OnWait = (message: string | undefined) => Promise<void> | void;

/** The time for which one request is retried. It covers the restart of a router or a server. */
export const OUTAGE_MS_MAX = 15 * 60_000;
const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 3_200;
const MESSAGE_INTERVAL_MS = 60_000;
/** The number of waits after which they are reported, so that a single lost response is not. */
const SILENT_WAITS_MAX = 3;
/** Requests per second. A refusal halves the rate, and each other response adds a step. */
const RATE = { min: 5, first: 100, max: 1000, step: 0.5 };
/** Status 500 is absent, because servers also use it for one damaged object. */
const OUTAGE_STATUSES = [408, 429, 502, 503, 504];

/** Returns the target with retries of its own, whose messages go to `print`. */
export function withOutageRetries<Target extends object>(
  target: Target,
  print: (message: string) => Promise<void> | void,
): Target & { readonly outageRetries: OutageRetries } {
  return {
    ...target,
    outageRetries: new OutageRetries((message) => message ? print(message) : undefined),
  };
}

export class OutageRetries {
  readonly #onWait: OnWait;
  readonly #timers: Timers;
  /** Whether a request has succeeded, which rules out a wrong address or wrong credentials. */
  #hasBegun = false;
  #hasEnded = false;
  #waits = 0;
  #rate = Infinity;
  #sentMs = -Infinity;
  #slowedMs = -Infinity;
  #reportedMs = -Infinity;

  constructor(onWait: OnWait, timers: Timers = systemTimers) {
    this.#onWait = onWait;
    this.#timers = timers;
  }

  /** Whether the time has run out for one request, or the run was canceled. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Repeats `attempt` while the server is busy or unreachable, and then throws its last error. */
  async retry<T>(attempt: () => Promise<T>, signal: AbortSignal): Promise<T> {
    let endMs: number | undefined;
    for (let retries = 0;; retries++) {
      try {
        return await attempt();
      } catch (error) {
        if (signal.aborted || !(error instanceof RemoteError && this.#mayPass(error))) throw error;
        const nowMs = this.#timers.elapsed();
        endMs ??= nowMs + OUTAGE_MS_MAX;
        this.#hasEnded ||= nowMs >= endMs;
        if (!this.#hasEnded) await this.#report(error, endMs).catch(() => this.#hasEnded = true);
        if (this.#hasEnded) throw error;
        await sleep(this.#timers, backoffMs(retries, RETRY_MS_MIN, RETRY_MS_MAX), signal);
      }
    }
  }

  /** Sends a request when the rate allows it, and adapts the rate to the response. */
  async pace<Reply extends { readonly status: number }>(
    send: () => Promise<Reply>,
    signal: AbortSignal,
  ): Promise<Reply> {
    const timers = this.#timers;
    const findWaitMs = (): number => this.#sentMs + 1000 / this.#rate - timers.elapsed();
    while (findWaitMs() >= 1 && !signal.aborted) await sleep(timers, findWaitMs(), signal);
    const sentMs = this.#sentMs = timers.elapsed();
    const response = await send();
    this.#hasBegun ||= response.status < 300;
    if (response.status !== 429 && response.status !== 503) {
      this.#rate = this.#rate < RATE.max ? this.#rate + RATE.step : Infinity;
    } else if (sentMs >= this.#slowedMs) {
      // The requests that were already in flight say nothing about the new rate.
      this.#slowedMs = timers.elapsed();
      this.#rate = this.#rate === Infinity ? RATE.first : Math.max(RATE.min, this.#rate / 2);
    }
    return response;
  }

  #mayPass({ code, status = 0 }: RemoteError): boolean {
    return code === "SlowDown" ||
      (this.#hasBegun && (code === "Unreachable" || OUTAGE_STATUSES.includes(status)));
  }

  async #report({ message }: RemoteError, endMs: number): Promise<void> {
    const nowMs = this.#timers.elapsed();
    if (++this.#waits <= SILENT_WAITS_MAX || nowMs - this.#reportedMs < MESSAGE_INTERVAL_MS) {
      return await this.#onWait(undefined);
    }
    this.#waits = 0;
    this.#reportedMs = nowMs;
    const left = formatDuration(Math.ceil((endMs - nowMs) / 60_000) * 60_000);
    await this.#onWait(`waiting and retrying for up to ${left}, because ${message}`);
  }
}
