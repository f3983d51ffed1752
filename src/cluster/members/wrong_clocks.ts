/** Finds the peers whose clocks are too far from the others' to accept each other's writes. */

import type { JsonObject } from "../../base/json.ts";
import { LIMITS } from "../../base/limits.ts";
import { advise, type Problem } from "../../base/problem.ts";
import { formatDuration } from "../../base/quantities.ts";

/**
 * Returns -1 if a report's time is too far behind `nowMs`, 1 if it is too far ahead, and otherwise
 * 0, also without a report.
 */
export function compareClock(report: JsonObject | undefined, nowMs: number): number {
  const leadMs = Number(report?.["nowMs"]) - nowMs;
  return Math.abs(leadMs) > LIMITS.clockAheadMsMax ? Math.sign(leadMs) : 0;
}

/**
 * Returns one problem for each such peer. The reference is the latest clock that the median one
 * accepts, because versions follow that clock. Of two clocks, the earlier one counts as wrong.
 */
export function findWrongClocks(
  members: readonly { readonly address: string; readonly report: JsonObject | undefined }[],
): Problem[] {
  const clocks = members.map((it) => ({ ...it, nowMs: Number(it.report?.["nowMs"]) }))
    .filter(({ nowMs }) => Number.isFinite(nowMs)).sort((a, b) => a.nowMs - b.nowMs);
  const medianMs = clocks[Math.floor(clocks.length / 2)]?.nowMs ?? 0;
  const reference = clocks.findLast(({ report }) => compareClock(report, medianMs) === 0);
  if (reference === undefined) return [];
  return clocks
    .filter(({ report, nowMs }) =>
      nowMs > reference.nowMs || compareClock(report, reference.nowMs) < 0
    )
    .map(({ address, nowMs }) => {
      // The reports are not simultaneous, so the difference is rounded to minutes.
      const skewMs = Math.round(Math.abs(nowMs - reference.nowMs) / 60_000) * 60_000;
      const side = nowMs < reference.nowMs ? "behind" : "ahead of";
      return {
        kind: "node-clock",
        subject: address,
        message: `the clock of ${address} is ${formatDuration(skewMs)} ${side} that of ` +
          `${reference.address}, so the node counts as failed`,
        actions: advise("Set the clocks of all nodes, and keep them synchronized with NTP"),
      };
    });
}
