/**
 * Runs users' jobs of one kind in the background, and records them in the system bucket, which all
 * nodes share. A job runs on the node that received its request. It is never resumed unasked,
 * because users may have changed its files since the interruption. A job also runs if its record
 * cannot be stored, because the record only reports on the work.
 */

import { LIMITS } from "../base/limits.ts";
import { type Background, storeBackground } from "../base/async/background.ts";
import { KeyedQueue } from "../base/async/keyed_queue.ts";
import { sleep, systemTimers as timers, waitAtMost } from "../base/async/timers.ts";
import { messageOf } from "../base/errors.ts";
import type { Log } from "../base/log.ts";
import { oneLine } from "../base/one_line.ts";
import { StartError } from "../base/start_error.ts";
import type { ObjectStore } from "../store/object_store.ts";
import { changeSystemRecord, findRebuildable } from "./system_record.ts";
import { type JobEnd, pruneJobs, type UserJob, type UserJobStatus } from "./user_job.ts";

export interface JobKind {
  /** The word for one job in messages. */
  readonly noun: string;
  readonly recordKey: string;
  /** The messages with which a job ends after a cancellation, and at a shutdown. */
  readonly canceled: string;
  readonly stopped: string;
}

export interface JobTask<Job extends UserJob, Result> {
  /** Completes the record of the new job. */
  describe(start: Omit<UserJobStatus, "bucket">): Job;
  /** Throws if another job is in the way. Returns the jobs that `work` will stop first. */
  admit?(job: Job, jobs: readonly Job[]): readonly Job[];
  work(control: JobControl<Job>): Promise<Result>;
  endOf(result: Result): JobEnd;
  /** Sends an event to the client, and rejects if it has disconnected. */
  ping(): Promise<void>;
  /** Returns whether the ended job makes an earlier one obsolete. */
  settles?(ended: Job, other: Job): boolean;
}

export interface JobControl<Job> {
  /** The signal of a cancellation or a shutdown. */
  readonly signal: AbortSignal;
  readonly preempted: readonly Job[];
  /** Changes the job's record, which the next heartbeat stores. */
  update(fields: Partial<Job>): void;
}

interface Running<Job> {
  job: Job;
  readonly stop: AbortController;
}

/** The interval at which a job stores its progress, and learns that another node canceled it. */
const HEARTBEAT_MS = 2_000;
/** The age of its progress at which the job of another node counts as interrupted. */
const SILENCE_MS_MAX = 60_000;
/** The longest wait for a job to stop, or for a client to accept the last event. */
const STOP_MS_MAX = 10_000;
const STOP_POLL_MS = 100;
const STATUS_MS_MAX = 2_000;
const RUNNING_PER_USER_MAX = 4;
const RUNNING_PER_ADMIN_MAX = 64;
const FAULT_LENGTH_MAX = 500;

export class JobRegistry<Job extends UserJob> implements AsyncDisposable {
  readonly #kind: JobKind;
  readonly #store: ObjectStore;
  readonly #nodeId: string | undefined;
  readonly #log: Log;
  readonly #background: Background;
  readonly #running = new Map<string, Running<Job>>();
  readonly #changes = new KeyedQueue();
  /** The record as this process last read or wrote it. */
  #known: readonly Job[] | undefined;
  /** The jobs of this node, while the record cannot be stored. */
  #unsaved: readonly Job[] = [];
  #ending: Promise<void> | undefined;

  constructor(kind: JobKind, store: ObjectStore, nodeId: string | undefined, log: Log) {
    this.#kind = kind;
    this.#store = store;
    this.#nodeId = nodeId;
    this.#log = log;
    this.#background = storeBackground(timers, log);
  }

  /** Runs a job with or without its client. Throws StartError if it cannot start or is stopped. */
  run<Result>(task: JobTask<Job, Result>): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    if (this.#background.isStopping) reject(new StartError(this.#kind.stopped));
    this.#background.run(`a ${this.#kind.noun}`, () => this.#run(task).then(resolve, reject));
    return promise;
  }

  /** Returns the jobs of all nodes, oldest first. */
  async list(): Promise<Job[]> {
    // Without the queue, a job that ends during the read would seem to be interrupted.
    return await this.#changes.run("", async () => {
      const record = await findRebuildable<Job[]>(this.#store, this.#kind.recordKey);
      return this.#refresh(this.#known = record?.value ?? []);
    });
  }

  /**
   * Works like `list`, but falls back on the last known jobs during an outage. A routine call leaves
   * the idle disk of a single server alone.
   */
  async status(isRoutine = false): Promise<Job[]> {
    const isAlone = this.#nodeId === undefined;
    const read = async (): Promise<Job[] | undefined> =>
      isAlone || await this.#store.findOutage("reads") === undefined ? this.list() : undefined;
    const listed = isRoutine && isAlone && this.#known
      ? undefined
      : await waitAtMost(timers, STATUS_MS_MAX, read()).catch(() => undefined);
    return listed ?? this.#refresh(this.#known ?? []);
  }

  /** Stops the running jobs and dismisses the others. Returns them once they have stopped. */
  async cancel(ids: readonly string[]): Promise<Job[]> {
    if (ids.length === 0) return [];
    for (const id of ids) this.#running.get(id)?.stop.abort(new StartError(this.#kind.canceled));
    await this.#change((jobs) =>
      jobs.map((job) =>
        ids.includes(job.id)
          ? { ...job, [job.state === "running" ? "isCanceling" : "isSeen"]: true }
          : job
      )
    );
    for (const endMs = performance.now() + STOP_MS_MAX;; await sleep(timers, STOP_POLL_MS)) {
      const jobs = (await this.list()).filter(({ id }) => ids.includes(id));
      const isOver = performance.now() > endMs || this.#background.isStopping;
      if (isOver || jobs.every(({ state }) => state !== "running")) return jobs;
    }
  }

  /** Ends all jobs for a shutdown. One that hangs is recognized by its record at the next start. */
  interrupt(): Promise<void> {
    for (const { stop } of this.#running.values()) stop.abort(new StartError(this.#kind.stopped));
    return this.#ending ??= waitAtMost(
      timers,
      STOP_MS_MAX,
      this.#background[Symbol.asyncDispose](),
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.interrupt();
  }

  async #run<Result>(task: JobTask<Job, Result>): Promise<Result> {
    const { running, preempted } = await this.#register(task);
    const update = (fields: Partial<Job>): void => {
      running.job = { ...running.job, ...fields };
    };
    const { signal } = running.stop;
    const ended = new AbortController();
    this.#background.run(`a ${this.#kind.noun}`, () => this.#beat(running, ended.signal));
    let end: JobEnd = { state: "failed" };
    try {
      const result = await task.work({ signal, preempted, update });
      end = task.endOf(result);
      return result;
    } catch (error) {
      const state = signal.reason?.message === this.#kind.stopped ? "interrupted" : "canceled";
      end = signal.aborted ? { state } : { state: "failed", fault: messageOf(error) };
      throw signal.aborted ? signal.reason : error;
    } finally {
      ended.abort();
      // A last event shows whether the client is still there. An interruption is always reported.
      const isSeen = end.state !== "interrupted" && await isDelivered(task.ping());
      const fault = end.fault?.slice(0, FAULT_LENGTH_MAX);
      await this.#finish({ ...running.job, ...end, fault, isSeen }, task);
    }
  }

  /** Records a new job. Also returns the jobs that must stop before it starts. */
  async #register(
    task: JobTask<Job, unknown>,
  ): Promise<{ running: Running<Job>; preempted: readonly Job[] }> {
    const nowMs = timers.now();
    const job = task.describe({
      id: crypto.randomUUID(),
      nodeId: this.#nodeId,
      state: "running",
      startedMs: nowMs,
      updatedMs: nowMs,
      changedFiles: 0,
    });
    const running = { job, stop: new AbortController() };
    this.#running.set(job.id, running);
    let preempted: readonly Job[] = [];
    try {
      await this.#change((jobs) => {
        preempted = task.admit?.(job, jobs) ?? [];
        requireRoom(this.#kind, job, jobs.filter((other) => !preempted.includes(other)));
        return [...jobs, job];
      });
      return { running, preempted };
    } catch (error) {
      this.#running.delete(job.id);
      throw error;
    }
  }

  /** Stores the progress. A job that the record no longer shows as running has been superseded. */
  async #beat({ job: { id }, stop }: Running<Job>, ended: AbortSignal): Promise<void> {
    while (await sleep(timers, HEARTBEAT_MS, ended), !ended.aborted) {
      await this.#change((jobs) => {
        const own = jobs.find((job) => job.id === id);
        if (own?.state !== "running" || own.isCanceling) {
          stop.abort(new StartError(this.#kind.canceled));
        }
        return jobs;
      });
    }
  }

  async #finish(ended: Job, task: JobTask<Job, unknown>): Promise<void> {
    await this.#change((jobs) => [
      ...jobs.filter(({ id }) => id !== ended.id)
        .map((job) => task.settles?.(ended, job) ? { ...job, isSeen: true } : job),
      { ...ended, updatedMs: timers.now() },
    ]);
    this.#running.delete(ended.id);
  }

  /** Throws only what `edit` throws. A change that cannot be stored holds for this node's jobs. */
  #change(edit: (jobs: Job[]) => Job[]): Promise<void> {
    return this.#changes.run("", async () => {
      let edited: Job[] = [];
      const apply = (old: readonly Job[] = []): Job[] =>
        edited = pruneJobs(edit(this.#refresh(this.#known = old)));
      try {
        await changeSystemRecord<Job[]>(this.#store, this.#kind.recordKey, apply, findRebuildable);
        this.#known = edited;
        this.#unsaved = [];
      } catch (error) {
        const isFirst = this.#unsaved.length === 0;
        this.#unsaved = apply(this.#known).filter(({ nodeId }) => nodeId === this.#nodeId);
        const message = `the state of a ${this.#kind.noun} could not be stored: ${
          messageOf(error)
        }`;
        if (isFirst) this.#log.notice(oneLine(message));
      }
    });
  }

  /** Adds the progress of this process's jobs, and marks the jobs that no process runs. */
  #refresh(stored: readonly Job[]): Job[] {
    const nowMs = timers.now();
    const jobs = new Map(stored.map((job) => [job.id, job]));
    for (const job of this.#unsaved) {
      // Another node may have canceled or superseded a running job in the record.
      if (job.state !== "running" || !jobs.has(job.id)) jobs.set(job.id, job);
    }
    return Array.from(jobs.values(), (job) => {
      if (job.state !== "running") return job;
      const own = this.#running.get(job.id)?.job;
      if (own !== undefined) return { ...job, ...own, updatedMs: nowMs };
      // A running job keeps renewing its time, so one far in the future is from a wrong clock.
      const isLost = job.nodeId === this.#nodeId || nowMs - job.updatedMs > SILENCE_MS_MAX ||
        job.updatedMs - nowMs > LIMITS.clockSkewMsMax;
      return isLost ? { ...job, state: "interrupted" } : job;
    });
  }
}

function requireRoom({ noun }: JobKind, job: UserJob, jobs: readonly UserJob[]): void {
  const limit = job.isOfUser ? RUNNING_PER_USER_MAX : RUNNING_PER_ADMIN_MAX;
  const own = jobs.filter(({ state, owner }) => state === "running" && owner === job.owner);
  if (own.length < limit) return;
  throw new StartError(`you have ${limit} ${noun}s running: wait for one of them`);
}

async function isDelivered(sending: Promise<void>): Promise<boolean> {
  return await waitAtMost(timers, STOP_MS_MAX, sending.then(() => true, () => false)) === true;
}
