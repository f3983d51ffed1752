/** Calls the endpoints that read the server's copies. */

import type { TargetReport } from "../../../copies/replication/sync/target_report.ts";
import type { RestoreEvent } from "../../../copies/restore/plan/restore_contract.ts";
import { readEventLines } from "./event_lines.ts";
import { listTargets } from "./replication.ts";
import { hasCode } from "./server_error.ts";

let mayRestore = true;

/** Returns the copies of a bucket from which the user may restore. */
export async function findCopies(bucket: string): Promise<readonly TargetReport[]> {
  if (!mayRestore) return [];
  const list = await listTargets()
    .catch((error) => hasCode(error, "403", "404") ? undefined : Promise.reject(error));
  mayRestore = list?.canChange === true;
  return list?.targets.filter((target) => mayRestore && target.bucket === bucket) ?? [];
}

/** Yields the events of a response in batches. An abort stops the server's work, except a job. */
export async function* readEvents(
  name: "restore" | "restore/list" | "restore/moments",
  request: object,
  signal?: AbortSignal,
): AsyncGenerator<readonly RestoreEvent[]> {
  for await (const events of readEventLines<RestoreEvent>(name, request, signal)) {
    yield events;
    if (events.some(({ kind }) => kind === "done" || kind === "listed")) return;
  }
}
