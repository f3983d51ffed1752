/** Prepares problems for the banner and the cards. The first view includes this, but no card. */

import type { Problem, ProblemGuide, ProblemReport } from "../../../../base/problem.ts";
import { formatDateTime } from "../../parts/format.ts";
import { withLocalTimes } from "./time.tsx";

export type ShownProblem = Problem & ProblemGuide;

/** Completes the problems of a node that runs an earlier release, which sends only sentences. */
export function listProblems({ problems, problemDetails }: ProblemReport): ShownProblem[] {
  return problemDetails.map((problem, at) => ({
    title: "",
    explanation: problems[at] ?? "",
    safety: "",
    actions: [],
    page: "troubleshooting",
    ...problem,
  }));
}

/** Returns the title and the explanation as one line. */
export function summarize({ title, explanation }: ShownProblem): string {
  return localize(title === "" ? explanation : `${title}: ${explanation}`);
}

export function localize(text: string): string {
  return withLocalTimes(text, formatDateTime);
}
