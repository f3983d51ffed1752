/** Updates what the status says about a bucket's mass changes after a restore. */

import { FULL_ACCESS } from "../../api/admin/past_access.ts";
import type { PastAccess } from "../../copies/restore/past_access.ts";
import type { Emit, RestoreReport } from "../../copies/restore/plan/restore_contract.ts";
import type { RestoreOrder } from "../../copies/restore_job.ts";
import { findRecovery, type RunningServer } from "./destination.ts";
import { restoreOnline } from "./restore_online.ts";
import { findUndoneBursts, type Preview } from "./undone_bursts.ts";

/** The longest delay of a restore of some files, after which the status stays as it is. */
const PARTIAL_MS_MAX = 10_000;

/** Runs the restore. It has succeeded even if the status cannot say so. */
export async function withUndoVerdict(
  server: RunningServer,
  order: RestoreOrder,
  access: PastAccess,
  send: Emit,
  restore: (emit: Emit) => Promise<RestoreReport>,
): Promise<RestoreReport> {
  if (order.isDownload) return await restore(send);
  const { holds } = server.replication;
  const startedMs = Date.now();
  const isRefill = access.isAdmin && !order.isDryRun &&
    await findRecovery(server.store)?.isMissing(order.bucket) === true;
  let hasReplaced = false;
  let report: RestoreReport;
  try {
    report = await restore((event) => {
      hasReplaced ||= !order.isDryRun && event.kind === "change" && event.action !== "added";
      return send(event);
    });
  } finally {
    // Even an unfinished restore can bring the damage back, and no restore counts as a change.
    if (hasReplaced) {
      await holds.read().then(() => holds.noteReplacement(order.bucket, startedMs)).catch(() => {});
    }
  }
  // A user's report covers only the files that the user may read.
  const isWhole = access.isAdmin && isWholeBucket(order);
  await judge(server, { ...order, isWhole, isRefill }, report, startedMs, send).catch(() => {});
  return report;
}

async function judge(
  server: RunningServer,
  order: RestoreOrder & { readonly isWhole: boolean; readonly isRefill: boolean },
  report: RestoreReport,
  startedMs: number,
  send: Emit,
): Promise<void> {
  const { bucket, atMs, removes = false, isWhole, isRefill } = order;
  const { added, replaced, removed, bytes } = report;
  const hasChanges = added + replaced + removed > 0;
  // A preview that finds nothing to undo counts too, because the operator would not confirm it.
  if (order.isDryRun ? hasChanges || !isWhole : !hasChanges && !isWhole) return;
  const { holds } = server.replication;
  await holds.read();
  const endMs = performance.now() + (isWhole || isRefill ? Infinity : PARTIAL_MS_MAX);
  let interruption: unknown;
  const preview: Preview = async (selection, admits) => {
    let differs = false;
    // A rejection ends the preview. Only an event notices a cancellation.
    const emit: Emit = async (event) => {
      if (event.kind === "change") differs ||= !admits(event.key, event.action);
      else if (event.kind === "progress") {
        await send({ kind: "progress", bytes, totalBytes: bytes }).catch((it) => interruption = it);
      }
      if (performance.now() > endMs) interruption ??= new Error("the comparison takes too long");
      if (differs || interruption) throw new Error("the comparison has ended");
    };
    const options = { access: FULL_ACCESS, onPlan: undefined, trustsRecords: true };
    const request = { bucket, path: "", ...selection, isDryRun: true };
    const previewed = await restoreOnline(server, request, emit, options).catch((error) => {
      if (!differs) throw error;
    });
    if (interruption) throw interruption;
    return previewed && !differs ? previewed : undefined;
  };
  const whole = isWhole && atMs !== undefined ? { atMs, removes, startedMs, report } : undefined;
  const undone = await findUndoneBursts(holds.listBursts(bucket).flat(), preview, whole);
  if (undone.length === 0) return;
  await holds.recordUndone(bucket, undone, startedMs);
  // A refill replaces nothing, so the operator has no choice of a time to confirm.
  const { failed, leftOut, notVerified } = report.account;
  if (isRefill && failed + leftOut + notVerified === 0 && await holds.endUndone(bucket)) {
    const message = `${bucket}: everything is back, so its mass change needs no answer`;
    await send({ kind: "remark", message });
  }
}

function isWholeBucket({ path, atMs, entries, undeletes }: RestoreOrder): boolean {
  return path === "" && atMs !== undefined && entries === undefined && undeletes === undefined;
}
