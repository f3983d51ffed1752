/** Describes the server-wide targets, and the buckets that have no target, for the operator. */

import { bandwidthOf } from "../../../base/bandwidth.ts";
import {
  type Action,
  advise,
  type Problem,
  type ProblemReport,
  reportProblems,
} from "../../../base/problem.ts";
import { count } from "../../../base/quantities.ts";
import { type CheckReport, combineChecks } from "../targets/check.ts";
import type { ServerHealth } from "../targets/site.ts";
import { explainOutage, type TargetReport, unknownState } from "../sync/target_report.ts";
import type { BucketChoice, ServerTarget } from "../targets/server_target.ts";
import { type DeletedPast, type PastReport, sumPasts } from "../sync/past_report.ts";
import { keepSettingsOf, type TargetSummary } from "../../../store/rules/replication_targets.ts";

/**
 * Scripts depend on this type, so fields are added but never changed. The problems replace those of
 * the buckets.
 */
export interface ServerTargetReport extends ProblemReport, TargetSummary, BucketChoice {
  readonly copiesDeletions: boolean;
  /** Present if only the recovery key can read the copy. */
  readonly isEncrypted?: true | undefined;
  /** The worst state among the buckets, the settings and the users. */
  readonly state: TargetReport["state"];
  /** The number of buckets whose objects are copied. */
  readonly buckets: number;
  /** Whether the target is available, and has the present settings and users. */
  readonly isSaved: boolean;
  /** The time at which a change of the settings or users was last copied, in ISO 8601. */
  readonly savedAt: string | null;
  /** The time at which a restore drill last succeeded, in ISO 8601. */
  readonly provedAt: string | null;
  /** The worst of the buckets' last checks. */
  readonly lastCheck: CheckReport | null;
  readonly hasFailedDrill: boolean;
  /** The past of all buckets. It is absent if the copy keeps none, and none is left. */
  readonly past?: PastReport | undefined;
}

const SOURCE = "the server";
const WORST_FIRST = ["down", "behind", "unknown", "copying"] as const;
/** The number of buckets in the same state that are named individually. */
const NAMED_MAX = 5;

export function reportServerTarget(
  server: ServerTarget,
  health: ServerHealth,
  reports: readonly TargetReport[],
  deleted: readonly DeletedPast[],
  advice?: readonly Action[],
): ServerTargetReport {
  const { id, url, region, isDeclared, copiesDeletions, excluded, included } = server;
  const buckets = reports.filter(({ serverTargetId }) => serverTargetId === id);
  const { outage, savedMs } = health;
  const own = stateOf(health);
  const states = new Set([own, ...buckets.map(({ state }) => state)]);
  const pasts = buckets.flatMap(({ past }) => past ?? []);
  const waiting = count(buckets.reduce((sum, { backlog }) => sum + backlog, 0), "change");
  let problems: Problem[];
  if (own === "down") {
    const { cause, actions } = explainOutage(server, "--all", outage);
    problems = [{
      kind: "target-down",
      subject: url,
      message:
        `replication of ${SOURCE} to ${url} is interrupted, with ${waiting} waiting: ${cause}`,
      actions: advice ?? actions,
    }];
  } else if (own === "unknown") {
    problems = [unknownState(url, "the target has not been checked recently", SOURCE, url)];
  } else problems = summarize(url, buckets);
  return {
    id,
    url,
    region,
    ...bandwidthOf(server),
    isDeclared,
    copiesDeletions,
    excluded,
    included,
    state: WORST_FIRST.find((state) => states.has(state)) ?? "current",
    buckets: buckets.length,
    ...(server.isEncrypted && { isEncrypted: true }),
    ...keepSettingsOf(server),
    past: server.keepMs || pasts.length > 0 ? sumPasts(pasts, deleted) : undefined,
    isSaved: own === "current",
    savedAt: savedMs === undefined ? null : new Date(savedMs).toISOString(),
    // A bucket that is newer than the last drill has no proof.
    provedAt: buckets.find(({ provedAt }) => provedAt)?.provedAt ?? null,
    lastCheck: combineChecks(buckets),
    hasFailedDrill: buckets.some(({ hasFailedDrill }) => hasFailedDrill),
    ...reportProblems(problems),
  };
}

function stateOf({ mayWrite, outage, isSaved }: ServerHealth): TargetReport["state"] {
  if (outage !== undefined) return "down";
  if (!mayWrite) return "unknown";
  return isSaved ? "current" : "copying";
}

/** Returns the problems of the buckets, with one line for many buckets in the same state. */
function summarize(url: string, buckets: readonly TargetReport[]): Problem[] {
  const troubled = buckets.filter(({ problems }) => problems.length > 0);
  return [...Map.groupBy(troubled, ({ state }) => state)].flatMap(([state, group]) => {
    const named = group.slice(0, NAMED_MAX).flatMap(({ problemDetails }) => problemDetails);
    if (group.length <= NAMED_MAX) return named;
    const others = count(group.length - NAMED_MAX, "more bucket");
    const isExpected = group.flatMap((it) => it.problemDetails).every((it) => it.isExpected);
    const kind = `more-buckets-${state}` as const;
    return [...named, {
      kind,
      subject: url,
      message: `replication of ${SOURCE} to ${url} needs attention for ${others}`,
      actions: advise(["To list them, run", "zs3 replication status"]),
      ...(isExpected && { isExpected }),
    }];
  });
}
