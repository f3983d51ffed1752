/** The banner above every screen while the server needs attention. */

import type { Status } from "../../../api/admin/status.ts";
import { formatCount } from "../parts/format.ts";
import { linkTo } from "../parts/route.ts";
import { isRefusal, useReport } from "../parts/use_polling.ts";
import { withLocalTimes } from "./status/time.tsx";

const EVERY_MS = 30_000;

/** Shows nothing to a user who may not read the status. Polling ends at the first refusal. */
export function StatusBanner() {
  const { value, error } = useReport<Status>("status", EVERY_MS);
  if (value === undefined || isRefusal(error)) return null;
  const [first, ...others] = error === undefined
    ? value.problems
    : ["The status cannot be read, so the state of the server is unknown."];
  if (first === undefined) return null;
  return (
    <div class="banner" role="alert">
      <strong>Needs attention</strong>
      <span>{withLocalTimes(first)}</span>
      <a href={linkTo({ page: "status" })}>
        {others.length === 0 ? "Details" : `${formatCount(others.length)} more`}
      </a>
    </div>
  );
}
