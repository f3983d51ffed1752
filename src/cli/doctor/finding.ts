/** The result of one check by `zs3 doctor`. */

import { oneLine } from "../../base/one_line.ts";
import { describeProblem, explainProblem, type Problem } from "../../base/problem.ts";
import type { ReportStyle } from "../../base/report_style.ts";
import { guideLines } from "../problem_lines.ts";

export interface Finding {
  /** The name of the checked item, in one or two words. */
  readonly subject: string;
  /**
   * The severity. "note" is informational, and "bad" means that a server would not start or could
   * not meet its guarantees.
   */
  readonly state: "ok" | "note" | "bad";
  /** A one-line description, which must not contain secrets. */
  readonly text: string;
  /** The problems that `text` describes, if `zs3 status` would list them too. */
  readonly problems?: readonly Problem[];
}

/** Returns a function for each state, which creates a finding about `subject`. */
export function about(
  subject: string,
): Record<Finding["state"], (found: string | readonly Problem[]) => Finding> {
  const create = (state: Finding["state"]) => (found: string | readonly Problem[]): Finding =>
    typeof found === "string"
      ? { subject, state, text: found }
      : { subject, state, text: found.map(describeProblem).join("; "), problems: found };
  return { ok: create("ok"), note: create("note"), bad: create("bad") };
}

/** Formats a finding. On a terminal, each of its problems has a title and a guide. */
export function findingLines(finding: Finding, style?: ReportStyle): string[] {
  if (!style?.isBrief || finding.problems === undefined) return [oneLine(findingLine(finding))];
  return finding.problems.map(explainProblem).flatMap((problem) => [
    oneLine(findingLine({ ...finding, text: problem.title })),
    ...guideLines(problem, "      "),
  ]);
}

/** Formats a finding as a line of the report. */
export function findingLine({ subject, state, text }: Finding): string {
  return `  ${state.padEnd(5)} ${subject.padEnd(14)} ${text}`;
}
