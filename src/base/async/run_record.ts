/** Records the outcomes of recurring background work for `zs3 status`. */

import { S3Error } from "../errors.ts";
import type { Clock } from "./clock.ts";

/** Times are in ISO 8601. */
export interface RunStatus {
  readonly name: string;
  /** The end of the latest run, successful or not. */
  readonly lastRun: string | null;
  /** The end of the latest run without an error. */
  readonly lastSuccess: string | null;
  /** The latest error since the server started. Later successful runs do not clear it. */
  readonly lastError: { readonly time: string; readonly message: string } | null;
}

export class RunRecord {
  readonly #name: string;
  readonly #clock: Clock;
  #runMs: number | undefined;
  #successMs: number | undefined;
  #lastError: RunStatus["lastError"] = null;
  #errors = 0;

  constructor(name: string, clock: Clock) {
    this.#name = name;
    this.#clock = clock;
  }

  /**
   * Runs `work`, and rethrows its error. A run during which an error was noted is no success. A run
   * that its owner has aborted is neither a success nor a failure.
   */
  async track(work: () => Promise<void> | void): Promise<void> {
    const errors = this.#errors;
    try {
      await work();
    } catch (error) {
      if (!(error instanceof DOMException && error.name === "AbortError")) this.noteError(error);
      throw error;
    } finally {
      this.#runMs = this.#clock.now();
    }
    if (this.#errors === errors) this.#successMs = this.#runMs;
  }

  /** Records an error that does not end the run. It must contain no secret. */
  noteError(error: unknown, prefix = ""): void {
    const reason = error instanceof S3Error ? error.message || error.code : String(error);
    this.#errors++;
    this.#lastError = { time: new Date(this.#clock.now()).toISOString(), message: prefix + reason };
  }

  status(): RunStatus {
    const timeOf = (ms: number | undefined) => ms === undefined ? null : new Date(ms).toISOString();
    return {
      name: this.#name,
      lastRun: timeOf(this.#runMs),
      lastSuccess: timeOf(this.#successMs),
      lastError: this.#lastError,
    };
  }
}

/** The receiver of a loop's outcomes. A worker forwards them to the main thread's records. */
export type LoopTracker = Pick<LoopRecords, "track">;

/** Runs the work of a loop that has no server, and therefore no status. */
export const UNTRACKED: LoopTracker = { track: (_name, work) => Promise.try(work) };

/** The records of a server's loops. Names come from a fixed set, because none is ever removed. */
export class LoopRecords {
  readonly #clock: Clock;
  readonly #records = new Map<string, RunRecord>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  track(name: string, work: () => Promise<void> | void): Promise<void> {
    return this.#recordOf(name).track(work);
  }

  /** Records a failure that a loop handles itself, so that its run does not count as a success. */
  noteError(name: string, error: unknown): void {
    this.#recordOf(name).noteError(error);
  }

  /** Records a run that has already ended. `failure` is undefined if the run succeeded. */
  noteRun(name: string, failure: string | undefined): void {
    void this.track(name, () => {
      if (failure !== undefined) this.noteError(name, failure);
    });
  }

  status(): RunStatus[] {
    return Array.from(this.#records.values(), (record) => record.status());
  }

  #recordOf(name: string): RunRecord {
    return this.#records.getOrInsertComputed(name, () => new RunRecord(name, this.#clock));
  }
}
