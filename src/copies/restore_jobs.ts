/** Runs a restore as a job. Two restores never work on the same files at once. */

import type { Log } from "../base/log.ts";
import { oneLine } from "../base/one_line.ts";
import { markPublic } from "../base/public_reasons.ts";
import { StartError } from "../base/start_error.ts";
import type { JobRegistry } from "../jobs/job_registry.ts";
import { endOf } from "../jobs/user_job.ts";
import type { Emit, RestoreEvent, RestoreReport } from "./restore/plan/restore_contract.ts";
import {
  contains,
  overlaps,
  type RestoreClient,
  type RestoreJob,
  type RestoreOrder,
} from "./restore_job.ts";

/** Runs the restore until `emit` rejects. `onPlan` receives the number of files to change. */
export type RestoreWork = (emit: Emit, onPlan: (files: number) => void) => Promise<RestoreReport>;

export interface RestoreServer {
  readonly restores: JobRegistry<RestoreJob>;
  readonly log: Log;
}

/** A client that is further behind misses events, so that it cannot delay the job. */
const UNSENT_EVENTS_MAX = 10_000;
const OVERLAP = "another restore of these files is running: wait for it, or cancel it in the " +
  "console or with --cancel";

/** Runs a restore with or without its client. Throws StartError if another job is in the way. */
export async function runRestoreJob(
  { restores, log }: RestoreServer,
  order: RestoreOrder,
  client: RestoreClient,
  work: RestoreWork,
): Promise<RestoreReport> {
  const { bucket, path } = order;
  const { owner, access } = client;
  const mayWrite = await access.mayWrite(path) || await access.mayWrite(`${path}/`);
  const isPartial = order.entries !== undefined || order.undeletes !== undefined;
  const fields = {
    owner,
    bucket,
    path,
    isPartial,
    isOfUser: !access.isAdmin,
    isOfReader: !mayWrite,
  };
  const forward = detach(client.emit, log);
  let progress: RestoreEvent = { kind: "progress", bytes: 0 };
  let changedFiles = 0;
  return await restores.run<RestoreReport>({
    describe: (start) => ({ ...start, ...fields }),
    admit,
    async work({ signal, preempted, update }) {
      const emit: Emit = (event) => {
        if (event.kind === "progress") progress = event;
        if (event.kind === "change") update({ changedFiles: ++changedFiles });
        forward(event);
        return signal.aborted ? Promise.reject(markPublic(signal.reason)) : Promise.resolve();
      };
      await emit(progress);
      const stopped = await restores.cancel(preempted.map(({ id }) => id));
      if (stopped.some(({ state }) => state === "running")) throw new StartError(OVERLAP);
      return await work(emit, (plannedFiles) => update({ plannedFiles }));
    },
    endOf: ({ account }) => endOf(account),
    ping: () => client.emit(progress),
    // A complete restore settles the unfinished ones that it covers.
    settles: (ended, job) =>
      ended.state === "done" && !isPartial && job.state !== "running" &&
      (access.isAdmin || job.owner === owner) && contains(ended, job),
  });
}

/** Refuses an overlap with a job that it cannot preempt. It names no path, which may be private. */
function admit(job: RestoreJob, jobs: readonly RestoreJob[]): readonly RestoreJob[] {
  const others = jobs.filter((other) => other.state === "running" && overlaps(job, other));
  if (others.every((other) => preempts(job, other))) return others;
  throw new StartError(OVERLAP);
}

/**
 * Returns whether a job cancels one that has fewer rights and has found nothing to change. A user
 * who may only read could otherwise block the files for as long as a search takes.
 */
function preempts(job: RestoreJob, other: RestoreJob): boolean {
  const rankOf = (it: RestoreJob): number => it.isOfReader ? 0 : it.isOfUser ? 1 : 2;
  return rankOf(job) > rankOf(other) && other.changedFiles === 0 && !other.plannedFiles;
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
