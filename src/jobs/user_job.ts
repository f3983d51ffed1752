/** The record of a job that a user has started, such as a restore or a move. */

import type { AccountReport } from "./account.ts";

/** The part of a job that names no object and no user, and so may appear in the server's status. */
export interface UserJobStatus {
  readonly id: string;
  readonly bucket: string;
  /** "failed" includes a job that reached its end but left something out. */
  readonly state: "running" | "done" | "failed" | "canceled" | "interrupted";
  /** The cluster node that runs the job. Absent on a single server. */
  readonly nodeId?: string | undefined;
  readonly startedMs: number;
  /** The time of the last stored progress, or of the end. */
  readonly updatedMs: number;
  /** The files that were written or removed. */
  readonly changedFiles: number;
  /** The files that the plan changes. Absent while it is made, or if there is none. */
  readonly plannedFiles?: number | undefined;
  /** Whether a client has received the result, or someone has dismissed it. */
  readonly isSeen?: boolean;
}

export interface UserJob extends UserJobStatus {
  /** The id of the principal that started the job. */
  readonly owner: string;
  /** Whether that principal is not the administrator. */
  readonly isOfUser?: boolean;
  /** Whether the node that runs the job has been asked to stop. */
  readonly isCanceling?: boolean;
  /** The error that ended the job, or its first item that is not verified. */
  readonly fault?: string | undefined;
}

export type JobEnd = Pick<UserJob, "state" | "fault">;

const ENDED_PER_OWNER_MAX = 10;
const ENDED_MAX = 100;

/** Bounds the ended jobs. Those that need attention go last, and otherwise the oldest go first. */
export function pruneJobs<Job extends UserJob>(jobs: readonly Job[]): Job[] {
  const ended = jobs.filter(({ state }) => state !== "running").toReversed()
    .sort((a, b) => Number(needsAttention(b)) - Number(needsAttention(a)));
  const retained = new Set(
    Map.groupBy(ended, ({ owner }) => owner).values()
      .flatMap((own) => own.slice(0, ENDED_PER_OWNER_MAX)),
  );
  const newest = ended.filter((job) => retained.has(job)).slice(0, ENDED_MAX);
  return jobs.filter((job) => job.state === "running" || newest.includes(job));
}

export function needsAttention({ state, isSeen }: UserJobStatus): boolean {
  return !isSeen && (state === "failed" || state === "interrupted");
}

export function endOf(account: AccountReport): JobEnd {
  const { failed, leftOut, notVerified, items } = account;
  const item = items.find(({ outcome }) => outcome !== "notVerified") ?? items[0];
  const others = failed + leftOut + notVerified - 1;
  return {
    state: failed + leftOut > 0 ? "failed" : "done",
    fault: item && `${item.subject}: ${item.reason}${others > 0 ? ` (and ${others} more)` : ""}`,
  };
}
