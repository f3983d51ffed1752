/**
 * Runs restores in the background, and records them in the system bucket, which all nodes share. A
 * job runs on the node that received its request. It is never resumed unasked, because it would
 * then overwrite whatever users have written since the interruption. A job also runs if its record
 * cannot be stored, because the record only reports on the work.
 */

import { LIMITS } from "../base/limits.ts";
import { type Background, storeBackground } from "../base/async/background.ts";
import { KeyedQueue } from "../base/async/keyed_queue.ts";
import { sleep, systemTimers as timers, waitAtMost } from "../base/async/timers.ts";
import { messageOf } from "../base/errors.ts";
import type { Log } from "../base/log.ts";
import { oneLine } from "../base/one_line.ts";
import { markPublic } from "../base/public_reasons.ts";
import { StartError } from "../base/start_error.ts";
import { changeSystemRecord, findRebuildable } from "../jobs/system_record.ts";
import type { Emit, RestoreEvent, RestoreReport } from "./restore/plan/restore_contract.ts";
import {
  contains,
  overlaps,
  pruneJobs,
  type RestoreClient,
  type RestoreJob,
  type RestoreOrder,
  type RestoreRegistry,
} from "./restore_job.ts";
import type { ObjectStore } from "../store/object_store.ts";

/** Runs the restore until `emit` rejects. `onPlan` receives the number of files to change. */
export type RestoreWork = (emit: Emit, onPlan: (files: number) => void) => Promise<RestoreReport>;

interface Running {
  job: RestoreJob;
  readonly stop: AbortController;
}

const RECORD_KEY = "restores.json";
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
/** A client that is further behind misses events, so that it cannot delay the job. */
const UNSENT_EVENTS_MAX = 10_000;
const FAULT_LENGTH_MAX = 500;
const CANCELED = "the restore was canceled: run it again to finish it";
const OVERLAP = "another restore of these files is running: wait for it, or cancel it in the " +
  "console or with --cancel";
const STOPPED = "the server stopped during the restore: run the command again to resume";

export class RestoreJobs implements RestoreRegistry, AsyncDisposable {
  readonly #store: ObjectStore;
  readonly #nodeId: string | undefined;
  readonly #log: Log;
  readonly #background: Background;
  readonly #running = new Map<string, Running>();
  readonly #changes = new KeyedQueue();
  /** The record as this process last read or wrote it. */
  #known: readonly RestoreJob[] | undefined;
  /** The jobs of this node, while the record cannot be stored. */
  #unsaved: readonly RestoreJob[] = [];
  #ending: Promise<void> | undefined;

  constructor(store: ObjectStore, nodeId: string | undefined, log: Log) {
    this.#store = store;
    this.#nodeId = nodeId;
    this.#log = log;
    this.#background = storeBackground(timers, log);
  }

  /** Runs a job with or without its client. Throws StartError if another job is in the way. */
  run(order: RestoreOrder, client: RestoreClient, work: RestoreWork): Promise<RestoreReport> {
    const { promise, resolve, reject } = Promise.withResolvers<RestoreReport>();
    if (this.#background.isStopping) reject(new StartError(STOPPED));
    this.#background.run("restoring", () => this.#run(order, client, work).then(resolve, reject));
    return promise;
  }

  async list(): Promise<RestoreJob[]> {
    // Without the queue, a job that ends during the read would seem to be interrupted.
    return await this.#changes.run("", async () => {
      const record = await findRebuildable<RestoreJob[]>(this.#store, RECORD_KEY);
      return this.#refresh(this.#known = record?.value ?? []);
    });
  }

  /** A routine call leaves the idle disk of a single server alone. */
  async status(isRoutine = false): Promise<RestoreJob[]> {
    const isAlone = this.#nodeId === undefined;
    const read = async (): Promise<RestoreJob[] | undefined> =>
      isAlone || await this.#store.findOutage("reads") === undefined ? this.list() : undefined;
    const listed = isRoutine && isAlone && this.#known
      ? undefined
      : await waitAtMost(timers, STATUS_MS_MAX, read()).catch(() => undefined);
    return listed ?? this.#refresh(this.#known ?? []);
  }

  async cancel(ids: readonly string[]): Promise<RestoreJob[]> {
    if (ids.length === 0) return [];
    for (const id of ids) this.#running.get(id)?.stop.abort(new StartError(CANCELED));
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
    for (const { stop } of this.#running.values()) stop.abort(new StartError(STOPPED));
    return this.#ending ??= waitAtMost(
      timers,
      STOP_MS_MAX,
      this.#background[Symbol.asyncDispose](),
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.interrupt();
  }

  async #run(
    order: RestoreOrder,
    client: RestoreClient,
    work: RestoreWork,
  ): Promise<RestoreReport> {
    const { running, preempted } = await this.#register(order, client);
    const update = (fields: Partial<RestoreJob>) => running.job = { ...running.job, ...fields };
    const { signal } = running.stop;
    const forward = detach(client.emit, this.#log);
    let progress: RestoreEvent = { kind: "progress", bytes: 0 };
    const emit: Emit = (event) => {
      if (event.kind === "progress") progress = event;
      if (event.kind === "change") update({ changedFiles: running.job.changedFiles + 1 });
      forward(event);
      return signal.aborted ? Promise.reject(markPublic(signal.reason)) : Promise.resolve();
    };
    const ended = new AbortController();
    this.#background.run("restoring", () => this.#beat(running, ended.signal));
    let end: Pick<RestoreJob, "state" | "fault"> = { state: "failed" };
    try {
      await emit(progress);
      const stopped = await this.cancel(preempted);
      if (stopped.some(({ state }) => state === "running")) throw new StartError(OVERLAP);
      const report = await work(emit, (plannedFiles) => update({ plannedFiles }));
      end = endOf(report);
      return report;
    } catch (error) {
      const state = signal.reason?.message === STOPPED ? "interrupted" : "canceled";
      end = signal.aborted ? { state } : { state: "failed", fault: messageOf(error) };
      throw signal.aborted ? signal.reason : error;
    } finally {
      ended.abort();
      // A last event shows whether the client is still there. An interruption is always reported.
      const isSeen = end.state !== "interrupted" && await isDelivered(client.emit(progress));
      const fault = end.fault?.slice(0, FAULT_LENGTH_MAX);
      await this.#finish({ ...running.job, ...end, fault, isSeen }, client.access.isAdmin);
    }
  }

  /** Records a new job. Also returns the ids of the jobs that must stop before it starts. */
  async #register(
    order: RestoreOrder,
    { owner, access }: RestoreClient,
  ): Promise<{ running: Running; preempted: string[] }> {
    const id = crypto.randomUUID();
    const nowMs = timers.now();
    const { bucket, path } = order;
    const mayWrite = await access.mayWrite(path) || await access.mayWrite(`${path}/`);
    const job: RestoreJob = {
      id,
      owner,
      bucket,
      path,
      isPartial: order.entries !== undefined || order.undeletes !== undefined,
      nodeId: this.#nodeId,
      state: "running",
      startedMs: nowMs,
      updatedMs: nowMs,
      changedFiles: 0,
      isOfUser: !access.isAdmin,
      isOfReader: !mayWrite,
    };
    const running = { job, stop: new AbortController() };
    this.#running.set(id, running);
    let preempted: string[] = [];
    try {
      await this.#change((jobs) => {
        preempted = jobs.filter((other) => preempts(job, other)).map(({ id }) => id);
        requireStartable(job, jobs.filter(({ id }) => !preempted.includes(id)));
        return [...jobs, job];
      });
      return { running, preempted };
    } catch (error) {
      this.#running.delete(id);
      throw error;
    }
  }

  /** Stores the progress. A job that the record no longer shows as running has been superseded. */
  async #beat({ job: { id }, stop }: Running, ended: AbortSignal): Promise<void> {
    while (await sleep(timers, HEARTBEAT_MS, ended), !ended.aborted) {
      await this.#change((jobs) => {
        const own = jobs.find((job) => job.id === id);
        if (own?.state !== "running" || own.isCanceling) stop.abort(new StartError(CANCELED));
        return jobs;
      });
    }
  }

  /** Stores the result. A complete restore also settles the unfinished ones that it covers. */
  async #finish(ended: RestoreJob, isAdmin: boolean): Promise<void> {
    const covers = (job: RestoreJob): boolean =>
      ended.state === "done" && !ended.isPartial && job.state !== "running" &&
      (isAdmin || job.owner === ended.owner) && contains(ended, job);
    await this.#change((jobs) => [
      ...jobs.filter(({ id }) => id !== ended.id)
        .map((job) => covers(job) ? { ...job, isSeen: true } : job),
      { ...ended, updatedMs: timers.now() },
    ]);
    this.#running.delete(ended.id);
  }

  /** Throws only what `edit` throws. A change that cannot be stored holds for this node's jobs. */
  #change(edit: (jobs: RestoreJob[]) => RestoreJob[]): Promise<void> {
    return this.#changes.run("", async () => {
      let edited: RestoreJob[] = [];
      const apply = (old: readonly RestoreJob[] = []): RestoreJob[] =>
        edited = pruneJobs(edit(this.#refresh(this.#known = old)));
      try {
        await changeSystemRecord<RestoreJob[]>(this.#store, RECORD_KEY, apply, findRebuildable);
        this.#known = edited;
        this.#unsaved = [];
      } catch (error) {
        const isFirst = this.#unsaved.length === 0;
        this.#unsaved = apply(this.#known).filter(({ nodeId }) => nodeId === this.#nodeId);
        const message = `the state of a restore could not be stored: ${messageOf(error)}`;
        if (isFirst) this.#log.notice(oneLine(message));
      }
    });
  }

  /** Adds the progress of this process's jobs, and marks the jobs that no process runs. */
  #refresh(stored: readonly RestoreJob[]): RestoreJob[] {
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

/**
 * Returns whether a job cancels one that has fewer rights and has found nothing to change. A user
 * who may only read could otherwise block the files for as long as a search takes.
 */
function preempts(job: RestoreJob, other: RestoreJob): boolean {
  const rankOf = (it: RestoreJob): number => it.isOfReader ? 0 : it.isOfUser ? 1 : 2;
  return rankOf(job) > rankOf(other) && other.state === "running" &&
    other.changedFiles === 0 && !other.plannedFiles && overlaps(job, other);
}

/** Refuses an overlap or too many jobs. It names no path, which may be another user's. */
function requireStartable(job: RestoreJob, jobs: readonly RestoreJob[]): void {
  const running = jobs.filter(({ state }) => state === "running");
  if (running.some((other) => overlaps(job, other))) throw new StartError(OVERLAP);
  const limit = job.isOfUser ? RUNNING_PER_USER_MAX : RUNNING_PER_ADMIN_MAX;
  if (running.filter(({ owner }) => owner === job.owner).length < limit) return;
  throw new StartError(`you have ${limit} restores running: wait for one of them`);
}

/** Returns a sender that never waits for the client. Remarks that it misses go to the log. */
function detach(emit: Emit, log: Log): (event: RestoreEvent) => void {
  let unsent = 0;
  return (event) => {
    const onMissed = (): void =>
      void (event.kind === "remark" && log.notice(oneLine(event.message)));
    if (unsent >= UNSENT_EVENTS_MAX) return onMissed();
    unsent++;
    emit(event).then(() => unsent--, onMissed);
  };
}

async function isDelivered(sending: Promise<void>): Promise<boolean> {
  return await waitAtMost(timers, STOP_MS_MAX, sending.then(() => true, () => false)) === true;
}

function endOf({ account }: RestoreReport): Pick<RestoreJob, "state" | "fault"> {
  const { failed, leftOut, notVerified, items } = account;
  const item = items.find(({ outcome }) => outcome !== "notVerified") ?? items[0];
  const others = failed + leftOut + notVerified - 1;
  return {
    state: failed + leftOut > 0 ? "failed" : "done",
    fault: item && `${item.subject}: ${item.reason}${others > 0 ? ` (and ${others} more)` : ""}`,
  };
}
