/**
 * Runs periodic jobs on a store. The jobs start on a common tick, so those that are due together
 * share one listing of the buckets. They run concurrently, so a slow job delays no other.
 */

import { type Background, storeBackground } from "../base/async/background.ts";
import type { Timers } from "../base/async/timers.ts";
import { S3Error } from "../base/errors.ts";
import type { Log } from "../base/log.ts";
import { advise, type Problem } from "../base/problem.ts";
import { RunRecord, type RunStatus } from "../base/async/run_record.ts";
import type { BucketInfo, ObjectStore } from "../store/object_store.ts";

export interface Job {
  readonly name: string;
  /** Rounded down to a multiple of the shortest interval. A job never overlaps with itself. */
  readonly intervalMs: number;
  run(pass: Pass): Promise<void>;
  /** Counts the waiting items. Defaults to the buckets that `eachBucket` has not finished. */
  backlog?(): number;
}

/** The context of one run of a job. */
export interface Pass {
  /** Aborted when the server closes. */
  readonly signal: AbortSignal;
  listBuckets(): Promise<readonly BucketInfo[]>;
  /** Visits the buckets in turn. An error in one bucket is recorded, and the others still run. */
  eachBucket(visit: (bucket: BucketInfo) => Promise<void>): Promise<void>;
  /** Records an error for `zs3 status`, also after the run has ended. It must contain no secret. */
  report(message: string): void;
}

export interface JobStatus extends RunStatus {
  /** The number of waiting items. A 0 means nothing while `lastRun` is null. */
  readonly backlog: number;
}

export interface SchedulerOptions {
  readonly store: Pick<ObjectStore, "listBuckets">;
  readonly timers: Timers;
  readonly log: Log;
}

interface JobState {
  readonly job: Job;
  /** The run in progress, which never rejects. */
  running: Promise<void> | undefined;
  bucketsLeft: number;
  /** The number of consecutive runs that have failed, in one bucket or as a whole. */
  failedRuns: number;
  readonly record: RunRecord;
}

export class Scheduler implements AsyncDisposable {
  readonly #options: SchedulerOptions;
  readonly #states: readonly JobState[];
  readonly #background: Background;
  #ticks = 0;

  constructor(jobs: readonly Job[], options: SchedulerOptions) {
    this.#options = options;
    this.#states = jobs.map((job) => {
      const record = new RunRecord(job.name, options.timers);
      return { job, record, running: undefined, bucketsLeft: 0, failedRuns: 0 };
    });
    this.#background = storeBackground(options.timers, options.log);
  }

  /** Runs every job now, and then at its interval until the scheduler is disposed. */
  start(): void {
    this.#background.every("scheduling jobs", this.#tickMs, () => {
      this.#background.run("scheduling jobs", () => this.tick());
      return Promise.resolve();
    });
  }

  /** Runs the jobs that are due, which on the first tick is all of them. */
  async tick(): Promise<void> {
    const tick = this.#ticks++;
    const due = this.#states.filter(({ job, running }) =>
      running === undefined && tick % Math.floor(job.intervalMs / this.#tickMs) === 0
    );
    let buckets: Promise<readonly BucketInfo[]> | undefined;
    const listBuckets = () => buckets ??= this.#options.store.listBuckets();
    await Promise.all(due.map((state) => this.#run(state, listBuckets)));
  }

  /** Runs those of the named jobs that exist, each after its run in progress has ended. */
  async runNow(...names: readonly string[]): Promise<void> {
    for (const state of this.#states.filter(({ job }) => names.includes(job.name))) {
      while (state.running !== undefined) await state.running;
      await this.#run(state, () => this.#options.store.listBuckets());
    }
  }

  status(): JobStatus[] {
    return this.#states.map(({ job, bucketsLeft, record }) => {
      return { ...record.status(), backlog: job.backlog?.() ?? bucketsLeft };
    });
  }

  /** Names the jobs that keep failing. A single failure is usually cured by the next run. */
  listProblems(): Problem[] {
    return this.#states.filter(({ failedRuns }) => failedRuns > 1).map((state) => ({
      kind: "job-failing",
      subject: state.job.name,
      message: `the job ${state.job.name} has failed ${state.failedRuns} times in a row: ` +
        state.record.status().lastError?.message,
      actions: advise("Remove that cause, and the job resumes by itself"),
    }));
  }

  /** Aborts the running jobs and waits for them. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#background[Symbol.asyncDispose]();
  }

  get #tickMs(): number {
    return Math.min(...this.#states.map(({ job }) => job.intervalMs));
  }

  async #run(state: JobState, listBuckets: Pass["listBuckets"]): Promise<void> {
    const { log } = this.#options;
    const { signal } = this.#background;
    const { job, record } = state;
    const report = (message: string) => record.noteError(message);
    let hasFailed = false;
    const fail = (error: unknown, where = "") => {
      if (signal.aborted) return;
      hasFailed = true;
      record.noteError(error, where);
      // An S3Error is a temporary refusal, such as a 503. The next run retries it.
      if (!(error instanceof S3Error)) log.fault("-", error);
    };
    const eachBucket: Pass["eachBucket"] = async (visit) => {
      const buckets = await listBuckets();
      state.bucketsLeft = buckets.length;
      for (const bucket of buckets) {
        if (signal.aborted) return;
        await visit(bucket).catch((error) => fail(error, `${bucket.name}: `));
        state.bucketsLeft--;
      }
    };
    state.running = record.track(() =>
      job.run({ signal, listBuckets, eachBucket, report }).catch(fail)
    );
    await state.running;
    state.running = undefined;
    state.failedRuns = hasFailed ? state.failedRuns + 1 : 0;
  }
}
