/** The metrics of the scrub and of the repair of damaged objects. */

import type { Exposition } from "../../base/metrics/exposition.ts";
import type { ScrubStatus } from "../../jobs/maintenance/integrity.ts";
import { exposeValues } from "./descriptions.ts";

export function exposeScrub(metrics: Exposition, status: ScrubStatus): void {
  const { running, lastPass, damagedCount, repairedCount } = status;
  exposeValues(metrics, {
    zs3_scrub_running: running === null ? 0 : 1,
    zs3_scrub_last_end_time_seconds: lastPass === null ? 0 : Date.parse(lastPass.ended) / 1000,
    zs3_scrub_last_bytes: lastPass?.bytes,
    zs3_scrub_last_found: lastPass?.found,
    zs3_damaged_objects: damagedCount,
    zs3_repaired_objects_total: repairedCount,
  });
}
