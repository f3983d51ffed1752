/** Prepares problems for the banner and the cards. The first view includes this, but no card. */

import type { ProblemDetail } from "../../../../base/problem.ts";
import { SERVER } from "../../api/server.ts";
import { formatDateTime } from "../../parts/format.ts";
import { withPortInText } from "../../parts/with_port.ts";
import { withLocalTimes } from "./time.tsx";

/** Returns the title and the message as one line. */
export function summarize({ title, message }: ProblemDetail): string {
  return localize(`${title}: ${message}`);
}

export function localize(text: string): string {
  return withLocalTimes(withPortInText(text, SERVER.port), formatDateTime);
}
