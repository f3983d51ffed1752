/** Carries out the request of one client. Only a restore that changes the bucket becomes a job. */

import { pollIfDue } from "../../base/async/concurrency.ts";
import { LIMITS } from "../../base/limits.ts";
import { StartError } from "../../base/start_error.ts";
import type { Emit, RestoreReport } from "../../copies/restore/plan/restore_contract.ts";
import type { RestoreClient, RestoreOrder } from "../../copies/restore_job.ts";
import type { RunningServer } from "./destination.ts";
import { type RestoreServer, type RestoreWork, runRestoreJob } from "../../copies/restore_jobs.ts";
import { restoreOnline } from "./restore_online.ts";
import { withUndoVerdict } from "./undo_verdict.ts";
import { concealFrom } from "./user_limits.ts";

export async function restoreOrder(
  server: RunningServer & RestoreServer,
  order: RestoreOrder,
  client: RestoreClient,
): Promise<RestoreReport> {
  const { bucket, entries, isDryRun, isDownload, trustsVersions } = order;
  const { access } = client;
  // This precedes the job, whose record would be the first write of a blank cluster node.
  if (await server.store.findBucket(bucket) === undefined) {
    throw new StartError(`there is no bucket ${bucket}: for a deleted one, use --from with --to`);
  }
  const restoreEntries: RestoreWork = async (send, onPlan) => {
    const options = { access, trustsVersions, onPlan: entries ? undefined : onPlan };
    let total: RestoreReport | undefined;
    for (const entry of entries ?? [order]) {
      await pollIfDue();
      // This throws after a cancellation, which a series of unchanged entries would not notice.
      if (total !== undefined) await send({ kind: "progress", bytes: total.bytes });
      const request = { ...order, ...entry };
      const run = (emit: Emit) => restoreOnline(server, request, emit, options);
      const report = await concealFrom(access, request, server.log, send, run);
      total = total === undefined ? report : addReports(total, report);
    }
    if (total === undefined) throw new StartError("the list of entries is empty");
    return total;
  };
  const work: RestoreWork = (send, onPlan) =>
    withUndoVerdict(server, order, access, send, (emit) => restoreEntries(emit, onPlan));
  if (isDryRun || isDownload) return await work(client.emit, () => {});
  return await runRestoreJob(server, order, client, work);
}

function addReports(a: RestoreReport, b: RestoreReport): RestoreReport {
  const items = [...a.account.items, ...b.account.items].slice(0, LIMITS.checkProblemsMax);
  return {
    ...addNumbers(a, b),
    olderMs: Math.max(a.olderMs, b.olderMs),
    sources: addNumbers(a.sources, b.sources),
    space: addNumbers(a.space, b.space),
    completeAsOf: undefined,
    account: { ...addNumbers(a.account, b.account), items },
  };
}

/** Adds the numeric fields, and takes the others from `b`. */
function addNumbers<Fields extends object>(a: Fields, b: Fields): Fields {
  const earlier = new Map<string, number>(Object.entries(a));
  const sums = Object.entries(b).map((
    [name, it],
  ) => [name, typeof it === "number" ? it + (earlier.get(name) ?? 0) : it]);
  return { ...a, ...Object.fromEntries(sums) };
}
