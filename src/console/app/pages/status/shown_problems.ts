/** Prepares problems for the banner and the cards. The first view includes this, but no card. */

import type { ProblemDetail } from "../../../../base/problem.ts";
import { localize } from "../../parts/localize.ts";

/** Returns the title and the message as one line. */
export function summarize(problem: ProblemDetail): string {
  return `${problem.title}: ${localize(problem)}`;
}
