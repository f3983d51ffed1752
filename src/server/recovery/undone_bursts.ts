/** Finds the bursts of a bucket's mass changes that are undone, by comparing the files. */

import type { Burst } from "../../copies/replication/targets/hold_guide.ts";
import type { RestoreAction, RestoreReport } from "../../copies/restore/plan/restore_contract.ts";

/** Previews a restore of the whole bucket. Returns undefined as soon as `admits` returns false. */
export type Preview = (
  request: { readonly atMs: number; readonly removes: boolean },
  admits: (key: string, action: RestoreAction) => boolean,
) => Promise<RestoreReport | undefined>;

/** A restore of the whole bucket that has just ended. */
export interface WholeRestore {
  readonly atMs: number;
  readonly removes: boolean;
  readonly startedMs: number;
  readonly report: RestoreReport;
}

/** A time whose files are all back. */
interface Baseline {
  readonly atMs: number;
  /** The number of files that did not exist at that time. */
  readonly newer: number;
}

/** The number of newer files whose names a comparison holds in memory. */
const NEWER_KEYS_MAX = 100_000;

/**
 * Returns the `undoMs` of the undone bursts. A complete restore that also removes the newer files
 * undoes every burst between its time and its start. Any other burst is undone if each file from
 * before it has its state of that time, or that of an earlier time whose files are all back.
 */
export async function findUndoneBursts(
  bursts: readonly Burst[],
  preview: Preview,
  restore?: WholeRestore,
): Promise<number[]> {
  const complete = restore && isWhole(restore.report) ? restore : undefined;
  const undone: number[] = [];
  let baseline: Baseline | undefined;
  for (const { undoMs: atMs, objects } of bursts.toSorted((a, b) => a.undoMs - b.undoMs)) {
    const isCovered = complete && complete.atMs <= atMs && atMs < complete.startedMs;
    if (isCovered && complete.removes) {
      undone.push(atMs);
      continue;
    }
    if (isCovered && complete.atMs > (baseline?.atMs ?? -Infinity)) {
      baseline = { atMs: complete.atMs, newer: complete.report.newer };
    }
    const report = isCovered && complete.atMs === atMs
      ? afterRestore(complete.report)
      : await compare(preview, atMs, baseline);
    if (report === undefined || !isWhole(report)) continue;
    const { replaced, unchanged, newer } = report;
    // A copy without a past offers fewer objects than the burst has changed.
    if (replaced + unchanged < objects) continue;
    if (replaced === 0) baseline = { atMs, newer };
    undone.push(atMs);
  }
  return undone;
}

/** Returns undefined if a file of that time is missing, or differs and is not of the baseline. */
async function compare(
  preview: Preview,
  atMs: number,
  baseline: Baseline | undefined,
): Promise<RestoreReport | undefined> {
  const newer = baseline && await findNewerKeys(preview, baseline);
  return await preview(
    { atMs, removes: false },
    (key, action) => action === "replaced" && newer?.has(key) === false,
  );
}

/** Returns undefined unless it can name all the files that are newer than the baseline. */
async function findNewerKeys(
  preview: Preview,
  { atMs, newer }: Baseline,
): Promise<ReadonlySet<string> | undefined> {
  const keys = new Set<string>();
  if (newer === 0) return keys;
  const report = await preview(
    { atMs, removes: true },
    (key) => keys.add(key).size <= NEWER_KEYS_MAX,
  );
  return report?.newer === 0 && isWhole(report) ? keys : undefined;
}

/** Returns the report that a preview of the same restore would give now. */
function afterRestore(report: RestoreReport): RestoreReport {
  const { added, replaced, unchanged } = report;
  return { ...report, added: 0, replaced: 0, unchanged: added + replaced + unchanged };
}

/** Returns whether every object has the very state that was asked for. */
function isWhole({ older, account: { failed, leftOut, notVerified } }: RestoreReport): boolean {
  return older + failed + leftOut + notVerified === 0;
}
