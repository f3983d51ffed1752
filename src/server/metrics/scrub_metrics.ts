/** The metrics of the scrub and of the repair of damaged objects. */

import type { Exposition } from "../../base/metrics/exposition.ts";
import type { ScrubStatus } from "../../jobs/maintenance/integrity.ts";

export function exposeScrub(metrics: Exposition, status: ScrubStatus): void {
  const { running, lastPass, damagedCount, repairedCount } = status;
  metrics.gauge(
    "zs3_scrub_running",
    "1 while a scrub pass is in progress, otherwise 0.",
    running === null ? 0 : 1,
  );
  metrics.gauge(
    "zs3_scrub_last_end_time_seconds",
    "Unix time at which the last scrub pass ended, or 0 if none has.",
    lastPass === null ? 0 : Date.parse(lastPass.ended) / 1000,
  );
  metrics.gauge(
    "zs3_scrub_last_bytes",
    "Number of bytes that the last scrub pass read.",
    lastPass?.bytes,
  );
  metrics.gauge(
    "zs3_scrub_last_found",
    "Number of damaged or unreadable items that the last scrub pass found.",
    lastPass?.found,
  );
  metrics.gauge(
    "zs3_damaged_objects",
    "Number of objects that are known to be damaged.",
    damagedCount,
  );
  metrics.counter(
    "zs3_repaired_objects_total",
    "Number of damaged objects that became intact again.",
    repairedCount,
  );
}
