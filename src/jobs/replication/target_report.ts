/** Describes the state of a target for the operator. A report never contains credentials. */

import { LIMITS } from "../../base/limits.ts";
import { count, formatBytes, formatDuration } from "../../base/quantities.ts";
import { type Problem, type ProblemReport, reportProblems } from "../../base/problem.ts";
import { countFailures, type Progress } from "./progress.ts";
import type { LostTarget } from "./target_store.ts";
import {
  isActive,
  type ReplicationTarget,
  type TargetSummary,
} from "../../store/rules/replication_targets.ts";
import { ATTRIBUTES_MAX } from "./past/bucket_past.ts";
import { type PastReport, reportPast } from "./past/past_report.ts";
import { isRecordDue } from "./past/past_upkeep.ts";

/** Scripts depend on this type, so fields are added but never changed. */
export interface TargetReport
  extends ProblemReport, TargetSummary, Pick<ReplicationTarget, "rules" | "serverTargetId"> {
  readonly bucket: string;
  /**
   * - `current`: nothing is waiting, and the target's server has recently answered. Objects may
   *   have failed nevertheless.
   * - `unknown`: nothing is known to be waiting, but the evidence for `current` is missing.
   * - `copying`: queued changes are being copied.
   * - `behind`: some changes are not in the queue, and a comparison has to find them.
   * - `down`: nothing can be copied at the moment.
   * - `off`: the target has no enabled rule.
   */
  readonly state: "current" | "unknown" | "copying" | "behind" | "down" | "off";
  /** The explanation of the states `unknown`, `behind` and `down`. */
  readonly reason?: string | undefined;
  /** Whether the target is behind, which it can also be while it is down. */
  readonly isBehind: boolean;
  /** The number of queued changes. */
  readonly backlog: number;
  /** The age of the oldest queued change. */
  readonly lagSeconds: number;
  readonly copiedObjects: number;
  readonly copiedBytes: number;
  readonly failedObjects: number;
  /** The past that the copy keeps. It is absent if the copy keeps none. */
  readonly past?: PastReport | undefined;
  /** The first LIMITS.replicationFailuresMax of the failed objects. */
  readonly failures: readonly { readonly key: string; readonly reason: string }[];
  /** The end of the last restore drill or `verify --read` that passed, in ISO 8601. */
  readonly provedAt?: string | null;
  /** Whether a copy could not be restored, and has not been read back successfully since. */
  readonly hasFailedDrill?: boolean;
  /** The gaps of the last drill, or the reason why it reached no result. */
  readonly drillNote?: string | undefined;
  /** The reason why changes by other programs are found late, and the delay. */
  readonly searchNote?: string | undefined;
}

export interface Backlog {
  readonly waiting: number;
  readonly lagMs: number;
  /** The reason why an empty queue does not show that the target is current. */
  readonly doubt?: string | undefined;
}

export function reportTarget(
  bucket: string,
  target: ReplicationTarget,
  progress: Readonly<Progress>,
  { waiting, lagMs, doubt }: Backlog,
): TargetReport {
  const { id, url, region, bytesPerSecond, isDeclared, rules } = target;
  const report = {
    ...{ bucket, id, url, region, bytesPerSecond, isDeclared, rules },
    ...(target.serverTargetId !== undefined && { serverTargetId: target.serverTargetId }),
    ...(target.keepMs !== undefined && { keepMs: target.keepMs }),
    ...(progress.past?.keepMs ? { past: reportPast(progress.past) } : {}),
    ...stateOf(target, progress, waiting, doubt),
    isBehind: isActive(target) && findBehindReason(target, progress) !== undefined,
    backlog: waiting,
    lagSeconds: lagMs / 1000,
    copiedObjects: progress.copiedObjects,
    copiedBytes: progress.copiedBytes,
    failedObjects: countFailures(progress),
    failures: progress.failures.map(({ key, reason }) => ({ key, reason })),
  };
  return {
    ...report,
    ...reportProblems(report.state === "off" ? [] : [...problemsOf(report, progress)]),
  };
}

export const RETRY_REMEDY = "Remove that cause, and zs3 tries again by itself";
export const UNKNOWN_REMEDY = "Run zs3 status again in a minute";

/** Reports a target whose rules and credentials were lost with the catalog. */
export function reportLostTarget({ bucket, id, url }: LostTarget): TargetReport {
  const reason = "its rules were lost with the bucket's settings";
  const message = `replication of ${bucket} to ${url} has stopped, because ${reason}`;
  const remedy = "Use zs3 replication add to resume it, or zs3 replication remove to end it";
  return {
    ...{ bucket, id, url, isDeclared: false, rules: [], state: "down", reason, isBehind: true },
    ...{ backlog: 0, lagSeconds: 0, copiedObjects: 0, copiedBytes: 0, failedObjects: 0 },
    failures: [],
    ...reportProblems([{ kind: "target-lost", subject: `${bucket} to ${url}`, message, remedy }]),
  };
}

/** Says how long ago the copy was last proved restorable. */
export function describeProof({ provedAt }: Pick<TargetReport, "provedAt">): string {
  if (!provedAt) return "not yet";
  return `${formatDuration(Math.max(0, Date.now() - Date.parse(provedAt)))} ago`;
}

/** Returns why changes are missing from the queue, or undefined if none are. */
function findBehindReason(
  target: ReplicationTarget,
  progress: Readonly<Progress>,
): string | undefined {
  if (target.isOverflowed) return "the queue is full, and a comparison will follow when it drains";
  if (progress.isBehind) return "existing objects are being compared and copied";
  return progress.hasFoundFiles ? "files were changed by hand, and are being copied" : undefined;
}

/** Returns whether every unsent change is either in the queue or among the listed failures. */
export function isProgressComplete(
  target: ReplicationTarget,
  progress: Readonly<Progress>,
): boolean {
  return findBehindReason(target, progress) === undefined &&
    countFailures(progress) === progress.failures.length;
}

function stateOf(
  target: ReplicationTarget,
  progress: Readonly<Progress>,
  waiting: number,
  doubt: string | undefined,
): Pick<TargetReport, "state" | "reason"> {
  if (!isActive(target)) return { state: "off" };
  if (progress.outage !== undefined) return { state: "down", reason: progress.outage };
  const reason = findBehindReason(target, progress);
  if (reason !== undefined) return { state: "behind", reason };
  if (waiting === 0 && doubt !== undefined) return { state: "unknown", reason: doubt };
  const isCopying = waiting > 0 || progress.hasBacklog || isRecordDue(progress);
  return { state: isCopying ? "copying" : "current" };
}

function* problemsOf(
  report: Omit<TargetReport, keyof ProblemReport>,
  progress: Readonly<Progress>,
): Generator<Problem> {
  const { comparison, lostDeletions } = progress;
  const { bucket, url, state, reason, backlog, lagSeconds, failedObjects, failures } = report;
  const subject = `${bucket} to ${url}`;
  const name = `replication of ${subject}`;
  const waiting = `${count(backlog, "change")} waiting`;
  if (state === "down") {
    yield {
      kind: "target-down",
      subject,
      message: `${name} is interrupted, with ${waiting}: ${reason}`,
      remedy: RETRY_REMEDY,
    };
  } else if (state === "behind") {
    yield {
      kind: "target-behind",
      subject,
      message: `${name} is behind: ${reason}`,
      remedy: "Keep the server running until it has caught up",
    };
  } else if (state === "unknown") {
    yield {
      kind: "target-unknown",
      subject,
      message: `the state of ${name} is unknown: ${reason}`,
      remedy: UNKNOWN_REMEDY,
    };
  }
  if (state !== "down" && lagSeconds * 1000 > LIMITS.replicationLagMsMax) {
    yield {
      kind: "target-lag",
      subject,
      message: `${name} lags by ${formatDuration(lagSeconds * 1000)}, with ${waiting}`,
      remedy: "If the lag grows, check the target's speed and --bandwidth",
    };
  }
  if (comparison?.error !== undefined) {
    yield {
      kind: "target-comparison",
      subject,
      message: `${name} cannot compare: ${comparison.error}`,
      remedy: RETRY_REMEDY,
    };
  }
  yield* pastProblemsOf(subject, progress);
  if (failedObjects > 0) {
    const [first] = failures;
    const example = first ? `, such as ${JSON.stringify(first.key)}: ${first.reason}` : "";
    yield {
      kind: "copy-failed",
      subject,
      message: `${name} could not copy ${count(failedObjects, "object")}${example}`,
      remedy: RETRY_REMEDY,
    };
  }
  if (lostDeletions > 0) {
    yield {
      kind: "deletions-dropped",
      subject,
      message: `${name} dropped ${count(lostDeletions, "deletion")}`,
      remedy:
        "zs3 replication verify names the objects, and adding the target again clears this message",
    };
  }
}

function* pastProblemsOf(
  subject: string,
  { past, failures }: Readonly<Progress>,
): Generator<Problem> {
  const name = `replication of ${subject}`;
  if (past?.keepMs && failures.some(({ isFull }) => isFull)) {
    const message = `${name} has filled its target, where the past takes ${
      formatBytes(past.bytes)
    }`;
    const remedy = "Add space, or add the target again with a shorter --keep";
    yield { kind: "target-full", subject, message, remedy };
  }
  if (past?.error !== undefined) {
    const message = `${name} cannot record folders or expire old content: ${past.error}`;
    yield { kind: "past-upkeep", subject, message, remedy: RETRY_REMEDY };
  }
  if (past?.hasTooManyFolders) {
    const message = `${name} no longer records modes and empty folders, because more than ` +
      `${ATTRIBUTES_MAX} are unusual`;
    yield { kind: "past-folders", subject, message, remedy: "Divide the bucket" };
  }
}
