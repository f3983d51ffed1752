/** The banner above every screen while the server needs attention, or makes a first copy. */

import type { Status } from "../../../api/admin/status.ts";
import { formatCount } from "../parts/format.ts";
import { linkTo } from "../parts/route.ts";
import { isRefusal, useReport } from "../parts/use_polling.ts";
import { summarize } from "./status/shown_problems.ts";

const EVERY_MS = 30_000;

/** Shows nothing once the user may not read the status. Polling ends at the first refusal. */
export function StatusBanner() {
  const { value, error } = useReport<Status>("status", EVERY_MS);
  if (value === undefined || isRefusal(error)) return null;
  const all = value.problemDetails;
  const unexpected = all.filter(({ isExpected }) => !isExpected);
  const isExpected = error === undefined && unexpected.length === 0;
  const [first, ...others] = error === undefined
    ? (isExpected ? all : unexpected).map(summarize)
    : ["The status cannot be read, so the state of the server is unknown."];
  if (first === undefined) return null;
  return (
    <div class={isExpected ? "banner expected" : "banner"} role={isExpected ? "status" : "alert"}>
      <strong>{isExpected ? "In progress" : "Needs attention"}</strong>
      <span>{first}</span>
      <a href={linkTo({ page: "status" })}>
        {others.length === 0 ? "Details" : `${formatCount(others.length)} more`}
      </a>
    </div>
  );
}
