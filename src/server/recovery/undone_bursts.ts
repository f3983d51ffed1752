/** Finds the bursts of a mass change that a restore of the whole bucket has undone. */

import type { Burst } from "../../copies/replication/targets/hold_guide.ts";
import type { RestoreReport } from "../../copies/restore/plan/restore_contract.ts";

/**
 * Returns the `undoMs` of those bursts, given the bursts of each mass change. The time of the
 * restore proves nothing by itself: it may precede the objects, or some of them may have been
 * created between two bursts. So `preview` must show that each undo has nothing left to do.
 */
export async function findUndoneBursts(
  changes: readonly (readonly Burst[])[],
  atMs: number,
  report: RestoreReport,
  preview: (atMs: number) => Promise<RestoreReport>,
): Promise<number[]> {
  const distance = ({ undoMs }: Burst): number => Math.abs(undoMs - atMs);
  const [nearest] = changes.flat().sort((a, b) => distance(a) - distance(b));
  if (nearest === undefined || !isWhole(report)) return [];
  const bursts = changes.find((it) => it.includes(nearest)) ?? [];
  const undone: number[] = [];
  for (const { undoMs, objects } of bursts.slice(bursts.indexOf(nearest))) {
    const left = undoMs === atMs ? undefined : await preview(undoMs);
    // Without newer keys, whatever differs has been returned to an earlier state on purpose.
    const isEarlierState = undone.length > 0 && report.newer === 0;
    if (left && (!isWhole(left) || left.added > 0 || (left.replaced > 0 && !isEarlierState))) {
      continue;
    }
    // A copy without a past offers fewer objects than the burst has changed.
    const { added, replaced, unchanged } = left ?? report;
    if (added + replaced + unchanged >= objects) undone.push(undoMs);
  }
  return undone;
}

/** Returns whether every object has the very state that was asked for. */
function isWhole({ older, account: { failed, leftOut, notVerified } }: RestoreReport): boolean {
  return older + failed + leftOut + notVerified === 0;
}
