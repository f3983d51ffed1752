/** Combines the problem of a missing bucket with the reports of its copies. */

import type { Problem } from "../../base/problem.ts";
import { count } from "../../base/quantities.ts";
import type { TargetReport } from "../../copies/replication/sync/target_report.ts";
import { SOURCE_MISSING } from "../../store/rules/replication_targets.ts";

/** Makes the problem of each missing bucket say which of its copies have all its files. */
export function withCopies(
  problems: readonly Problem[],
  all: readonly TargetReport[] = [],
): Problem[] {
  return problems.map((problem) => {
    if (problem.kind !== "directory-outage") return problem;
    const reports = all.filter(({ bucket }) => bucket === problem.subject);
    if (reports.length === 0) return problem;
    const sorted = reports.toSorted((a, b) => Number(!!findGap(a)) - Number(!!findGap(b)));
    // The one-line form for pipes and logs has only the message and the actions.
    return { ...problem, message: [problem.message, ...sorted.map(describeCopy)].join(". ") };
  });
}

/** Omits the unknown states of a missing bucket's targets, which would only repeat its outage. */
export function withoutMissing(
  ofTargets: readonly Problem[],
  others: readonly Problem[],
): Problem[] {
  const missing = others.filter(({ kind }) => kind === "directory-outage");
  return ofTargets.filter(({ kind, subject }) =>
    kind !== "target-unknown" || !missing.some((it) => subject.startsWith(`${it.subject} to `))
  );
}

function describeCopy(report: TargetReport): string {
  const gap = findGap(report);
  const state = gap ? `may lack files, because ${gap}` : "has all the files that zs3 has seen";
  return `The copy in ${report.url} ${state}`;
}

function findGap(report: TargetReport): string | undefined {
  const { state, rules, isBehind, backlog, failedObjects, hasFailedDrill, lastCheck } = report;
  if (state === "off") return "it is turned off";
  if (state === "down" && report.reason !== SOURCE_MISSING) return "it is unavailable";
  if (hasFailedDrill || lastCheck?.result === "failed") return "its last check failed";
  if (!rules.some(({ isEnabled, prefix }) => isEnabled && prefix === "")) {
    return "it has only some prefixes";
  }
  if (isBehind) return "it had not caught up";
  const lacking = backlog + failedObjects;
  return lacking > 0 ? `it has not received ${count(lacking, "change")}` : undefined;
}
