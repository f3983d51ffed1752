/**
 * Runs one-off and periodic background tasks until shutdown. A periodic task never overlaps itself.
 */

import { S3Error } from "../errors.ts";
import type { Log } from "../log.ts";
import { sleep, type Timers } from "./timers.ts";
import type { LoopTracker } from "./run_record.ts";

/**
 * Runs a task once in the background. Unexpected errors are reported, but an unreachable peer does
 * not count as one.
 */
export type RunInBackground = (what: string, work: () => Promise<void>) => void;

export class Background implements AsyncDisposable {
  readonly #timers: Timers;
  readonly #onFault: (what: string, error: unknown) => void;
  readonly #loops: LoopTracker | undefined;
  readonly #stopping = new AbortController();
  readonly #running = new Set<Promise<void>>();

  /** `loops` receives the outcome of every task under its name, for `zs3 status`. */
  constructor(
    timers: Timers,
    onFault: (what: string, error: unknown) => void,
    loops?: LoopTracker,
  ) {
    this.#loops = loops;
    this.#timers = timers;
    this.#onFault = onFault;
  }

  get isStopping(): boolean {
    return this.signal.aborted;
  }

  /** The signal that is aborted when disposal begins. */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /**
   * Runs `work` now, and again about `intervalMs` after each run ends. Returns a function that
   * triggers the next run immediately, or as soon as the current run ends.
   */
  every(what: string, intervalMs: number, work: () => Promise<void>): () => void {
    let wake = new AbortController();
    const loop = async () => {
      while (!this.isStopping) {
        wake = new AbortController();
        const stop = () => wake.abort();
        this.#stopping.signal.addEventListener("abort", stop);
        await this.attempt(what, work);
        await sleep(this.#timers, intervalMs, wake.signal, true);
        this.#stopping.signal.removeEventListener("abort", stop);
      }
    };
    this.#track(loop());
    return () => wake.abort();
  }

  /** Starts `work` once, unless shutdown has begun. */
  run(what: string, work: () => Promise<void>): void {
    if (!this.isStopping) this.#track(this.attempt(what, work));
  }

  /** Runs `work` and never rejects. Errors go to `onFault`, except during shutdown. */
  async attempt(what: string, work: () => Promise<void>): Promise<void> {
    try {
      await (this.#loops?.track(what, work) ?? work());
    } catch (error) {
      if (!this.isStopping) this.#onFault(what, error);
    }
  }

  /** Stops the periodic tasks and waits for all running tasks to finish. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    while (this.#running.size > 0) await Promise.all(this.#running);
  }

  #track(work: Promise<void>): void {
    const tracked: Promise<void> = work.finally(() => this.#running.delete(tracked));
    this.#running.add(tracked);
  }
}

/**
 * Creates a runner for tasks that operate on a store. An S3Error appears only in the status,
 * because the task retries the rejected operation on its next run.
 */
export function storeBackground(timers: Timers, log: Log): Background {
  return new Background(timers, (_, error) => {
    if (!(error instanceof S3Error)) log.fault("-", error);
  }, log.loops);
}
