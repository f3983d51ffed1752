/** Prepares problems for the banner and the cards. The first view includes this, but no card. */

import type { ProblemDetail } from "../../../../base/problem.ts";
import { formatDateTime } from "../../parts/format.ts";
import { withLocalTimes } from "./time.tsx";

/** Returns the title and the message as one line. */
export function summarize({ title, message }: ProblemDetail): string {
  return localize(`${title}: ${message}`);
}

export function localize(text: string): string {
  return withLocalTimes(text, formatDateTime);
}
