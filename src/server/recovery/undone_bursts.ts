/** Finds the bursts of a bucket's mass changes that are undone, by comparing the files. */

import type { Burst } from "../../copies/replication/targets/hold_guide.ts";
import type { RestoreReport, Selection } from "../../copies/restore/plan/restore_contract.ts";

/** The result of a restore's preview that has found no file missing. */
export interface Comparison {
  readonly report: RestoreReport;
  /** The first COMPARED_KEYS_MAX keys that the restore would replace. */
  readonly replacedKeys: readonly string[];
}

/** Returns undefined as soon as a file is missing, or more than `replacedMax` files differ. */
export type Compare = (
  selection: Pick<Selection, "path" | "atMs">,
  replacedMax: number,
) => Promise<Comparison | undefined>;

/** The number of files that are compared with an earlier burst one by one. */
export const COMPARED_KEYS_MAX = 100;

/**
 * Returns the `undoMs` of the undone bursts. Each file from before such a burst has its state of
 * that time, or the one from before an earlier burst. It does not matter which restores led there.
 */
export async function findUndoneBursts(
  bursts: readonly Burst[],
  compare: Compare,
): Promise<number[]> {
  const undone: number[] = [];
  /** The latest time whose files are all back, and whether there are others besides them. */
  let earlier: { readonly atMs: number; readonly hasNewer: boolean } | undefined;
  for (const { undoMs: atMs, objects } of bursts.toSorted((a, b) => a.undoMs - b.undoMs)) {
    // Without newer keys, whatever differs has been returned to that earlier state.
    const replacedMax = earlier === undefined ? 0 : earlier.hasNewer ? COMPARED_KEYS_MAX : Infinity;
    const found = await compare({ path: "", atMs }, replacedMax);
    if (found === undefined || !isWhole(found.report)) continue;
    const { replaced, unchanged, newer } = found.report;
    // A copy without a past offers fewer objects than the burst has changed.
    if (replaced + unchanged < objects) continue;
    if (earlier?.hasNewer && !await haveState(found.replacedKeys, earlier.atMs, compare)) continue;
    if (replaced === 0) earlier = { atMs, hasNewer: newer > 0 };
    undone.push(atMs);
  }
  return undone;
}

async function haveState(
  keys: readonly string[],
  atMs: number,
  compare: Compare,
): Promise<boolean> {
  for (const path of keys) {
    const { report } = await compare({ path, atMs }, 0) ?? {};
    if (report === undefined || !isWhole(report) || report.newer > 0) return false;
  }
  return true;
}

/** Returns whether every object has the very state that was asked for. */
function isWhole({ older, account: { failed, leftOut, notVerified } }: RestoreReport): boolean {
  return older + failed + leftOut + notVerified === 0;
}
