/**
 * Finds what the copies still lack of the state at the start of `zs3 replication wait`. Later
 * changes do not count, because a busy server always has some in its queues.
 */

import { S3Error } from "../../base/errors.ts";
import { count } from "../../base/quantities.ts";
import { requireBucket } from "../../store/find_object.ts";
import { parseEntry, queueOf } from "../../store/rules/replication_queue.ts";
import { isActive, targetsOf } from "../../store/rules/replication_targets.ts";
import {
  describeReplication,
  listUnstarted,
  type ReplicationOverview,
  type ReportSources,
} from "./reports.ts";
import type { ServerTargetReport } from "./server/server_report.ts";
import type { LeftOut } from "./sync/file_scan.ts";
import { reasonOf } from "./sync/key_copier.ts";
import { hasNewRecord } from "./sync/past_upkeep.ts";
import type { TargetReport } from "./sync/target_report.ts";
import type { BucketTarget } from "./targets/destination.ts";
import { loadProgress } from "./targets/progress.ts";
import { ALL_BUCKETS } from "./targets/server_target.ts";
import { nameOf } from "./upkeep/replicators.ts";

/** The part of the server that one copy lacks. */
export interface Shortfall {
  /** The bucket, or undefined for the users and settings. */
  readonly bucket?: string | undefined;
  readonly url: string;
  readonly reason: string;
  /** Whether the copy is down or has errors, so that waiting alone may not help. */
  readonly isFailing: boolean;
}

/** The response of the endpoint. */
export interface WaitReport extends Pick<ReplicationOverview, "bucketsWithoutTarget"> {
  /** The start of the wait, which each further request repeats. */
  readonly sinceMs: number;
  readonly shortfalls: readonly Shortfall[];
  /** The copies that lack files which zs3 cannot serve. Waiting does not change that. */
  readonly omissions: readonly Shortfall[];
}

type Cause = Pick<Shortfall, "reason" | "isFailing">;

/** The state of a target's own work, apart from its report. */
interface Work {
  /** The reason why changes by hand may not be queued yet. */
  readonly search?: Cause;
  /** The relation of the oldest queued change to the start of the wait. */
  readonly queue?: "earlier" | "later" | undefined;
  readonly hasNewRecord?: boolean;
  readonly error?: string | undefined;
  readonly leftOut?: LeftOut | undefined;
}

/** The number of failed objects that a reason names. */
const NAMED_MAX = 3;
/** The time by which the clock of the node that queued a change may be ahead. */
const CLUSTER_SKEW_MS = 5_000;

/** Starts a search of the files, unless one has followed `sinceMs`. Throws if there is no copy. */
export async function reportWait(
  sources: ReportSources,
  bucket: string | undefined,
  sinceMs: number,
): Promise<WaitReport> {
  const { store } = sources;
  const buckets = bucket === undefined
    ? await store.listBuckets()
    : [await requireBucket(store, bucket)];
  // A failure is stored before its entry leaves the queue, so the queues are read first.
  const works = new Map<string, Work>();
  for (const { name, settings } of buckets) {
    for (const target of targetsOf(settings).filter(isActive)) {
      const each = { bucket: name, target };
      works.set(nameOf(each), await readWork(sources, each, sinceMs));
    }
  }
  const overview = await describeReplication(sources);
  const isChosen = (it: { bucket: string }): boolean => it.bucket === (bucket ?? it.bucket);
  const targets = overview.targets.filter((it) => isChosen(it) && it.state !== "off");
  const servers = overview.serverTargets.filter(({ id }) =>
    bucket === undefined || targets.some((it) => it.serverTargetId === id)
  );
  const unstarted = listUnstarted(sources, overview)
    .filter((it) => it.bucket === ALL_BUCKETS || isChosen(it));
  if (targets.length + servers.length + unstarted.length === 0) {
    const message = `${bucket ?? "The server"} has no copy. See zs3 replication add.`;
    throw new S3Error("InvalidRequest", { message });
  }
  const workOf = (report: TargetReport): Work | undefined =>
    works.get(nameOf({ ...report, target: report }));
  const omissions = targets.flatMap((report) => {
    const { leftOut } = workOf(report) ?? {};
    return leftOut ? { bucket: report.bucket, url: report.url, ...explainLeftOut(leftOut) } : [];
  });
  const shortfalls = [
    ...targets.flatMap((report) => {
      const cause = findCause(report, workOf(report));
      return cause ? { bucket: report.bucket, url: report.url, ...cause } : [];
    }),
    ...servers.flatMap((server) => findUnsavedSettings(server) ?? []),
    ...unstarted.map(({ bucket, url }) => ({
      ...(bucket !== ALL_BUCKETS && { bucket }),
      url,
      ...failing("the copy is configured, but has not started: see zs3 status"),
    })),
  ];
  const bucketsWithoutTarget = bucket === undefined ? overview.bucketsWithoutTarget : [];
  return { sinceMs, shortfalls, omissions, bucketsWithoutTarget };
}

async function readWork(
  { store, replicators, isAlone }: ReportSources,
  each: BucketTarget,
  sinceMs: number,
): Promise<Work> {
  const sequence = isAlone ? replicators.requireSearch(each, sinceMs) : undefined;
  const replica = replicators.find(each);
  if (isAlone && sequence === undefined) {
    const error = replica?.scan.error;
    const search = error === undefined
      ? working("the files are being searched for changes")
      : failing(`the files cannot be searched for changes: ${reasonOf(error)}`);
    return { search };
  }
  const [oldest] = await store.index.listEvents(queueOf(each.bucket, each.target.id), 1);
  // The queue of a cluster is ordered by time.
  const isEarlier = oldest &&
    (sequence === undefined
      ? parseEntry(oldest).timeMs <= sinceMs + CLUSTER_SKEW_MS
      : parseInt(oldest.sequencer, 16) <= sequence);
  const { past, comparison } = (replica?.replicator && replica.progress) ??
    await loadProgress(store, each.bucket, each.target);
  return {
    queue: oldest && (isEarlier ? "earlier" : "later"),
    hasNewRecord: [past, replica?.progress?.past].some((it) => it && hasNewRecord(it)),
    error: comparison?.error ?? past?.error,
    leftOut: replica?.scan.leftOut,
  };
}

/** `work` is undefined for a target that was lost, or that has not reached the bucket yet. */
function findCause(report: TargetReport, work: Work | undefined): Cause | undefined {
  const { state, reason, isBehind, backlog, failedObjects, failures } = report;
  const waiting = `${count(backlog, "change")} waiting`;
  if (state === "down") return failing(`the copy is down, with ${waiting}: ${reason}`);
  if (work === undefined) return working("the copy is starting");
  if (work.search !== undefined) return work.search;
  if (work.error !== undefined && state !== "current") return failing(work.error);
  if (isBehind) return working(reason ?? waiting);
  if (work.queue === "earlier") return working(waiting);
  if (failedObjects > 0) {
    const named = failures.slice(0, NAMED_MAX).map((it) => `; ${it.key}: ${it.reason}`);
    return failing(`${count(failedObjects, "object")} could not be copied${named.join("")}`);
  }
  if (state === "current" || (work.queue === "later" && !work.hasNewRecord)) return undefined;
  return working(reason ?? "the last changes are being recorded");
}

function explainLeftOut({ total, first: { key, reason } }: LeftOut): Cause {
  const others = total > 1 ? `; the copy lacks ${count(total - 1, "more such item")}` : "";
  return failing(`${key}: ${reason}${others}`);
}

function findUnsavedSettings({ url, isSaved, state }: ServerTargetReport): Shortfall | undefined {
  if (isSaved) return undefined;
  const isDown = state === "down";
  return { url, ...isDown ? failing("the copy is down") : working("they are being copied") };
}

function working(reason: string): Cause {
  return { reason, isFailing: false };
}

function failing(reason: string): Cause {
  return { reason, isFailing: true };
}
