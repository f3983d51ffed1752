/**
 * Formats `zs3 restore --list` for a terminal. Each change has a line that leads with the flag that
 * undoes it. The oldest line comes first, so that the latest change ends up next to the prompt.
 */

import { count } from "../../base/quantities.ts";
import type { ReportStyle } from "../../base/report_style.ts";
import { shell } from "../../base/shell.ts";
import type { Moment } from "../../copies/restore/moments.ts";
import type { PastState } from "../../copies/restore/plan/restore_contract.ts";

/** Describes the changes of one file. The states are ordered newest first. */
export function describeStates(states: readonly PastState[], style: ReportStyle): string[] {
  const contentOf = ({ size = 0, writtenMs }: PastState): string =>
    style.size(size) + (writtenMs === undefined ? "" : `, written ${style.time(writtenMs)}`);
  const lines = states.flatMap((state, index) => {
    const next = states[index - 1];
    if (state.size === undefined && next?.size === undefined) return [];
    if (state.isLatest) return `the file now has ${contentOf(state)}`;
    const undoes = shell`--at=${style.instant(state.atMs)}  undoes the`;
    const when = next === undefined ? "" : ` at ${style.time(next.fromMs)}`;
    if (state.size === undefined) return `${undoes} creation${when}, if you add --delete`;
    const change = next?.size === undefined ? "deletion" : "replacement";
    return `${undoes} ${change}${when}, back to ${contentOf(state)}`;
  });
  return lines.toReversed();
}

/** Describes the changes of a folder. The moments are ordered oldest first. */
export function describeMoments(moments: readonly Moment[], style: ReportStyle): string[] {
  const lines = moments.map(({ firstMs, lastMs, ...counts }) => {
    if (firstMs === 0) {
      return `the copies' past begins at ${style.time(lastMs)}, with ${
        count(counts.added, "file")
      }`;
    }
    const changes = Object.entries(counts).flatMap(([verb, n]) => n > 0 ? `${n} ${verb}` : []);
    const removal = counts.added > 0 ? " (added files stay unless you add --delete)" : "";
    return shell`--at=${style.instant(firstMs - 1)}` + `  undoes ${changes.join(", ")} at ` +
      style.time(firstMs) + removal;
  });
  const hasSeveral = moments.filter(({ firstMs }) => firstMs > 0).length > 1;
  return hasSeveral ? [...lines, "each --at also undoes the changes on the lines below it"] : lines;
}
