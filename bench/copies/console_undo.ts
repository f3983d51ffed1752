/** Sends the requests of the console's Undo, as `undo_deletion.ts` does in a browser. */

import { COMMAND_HEADER } from "../../src/api/admin/admin_request.ts";
import type { RestoreEvent } from "../../src/copies/restore/plan/restore_contract.ts";
import { clientOf } from "../harness/client.ts";
import { BUCKET, type Subject } from "../harness/subject.ts";

/** The keys of one request. The console's batches of 1.5 MB have about as many. */
const BATCH_KEYS = 75_000;

/** Returns the server's time, which the console reads just before a deletion. */
export async function readReach(server: Subject): Promise<{ readonly nowMs: number }> {
  return JSON.parse(await clientOf(server)("GET", `/_zs3/restore/reach?bucket=${BUCKET}&path=`));
}

/** Restores the deleted keys of a bucket that has a copy. Throws unless all have returned. */
export async function undoDeletion(
  server: Subject,
  keys: readonly string[],
  atMs: number,
): Promise<void> {
  const order = { bucket: BUCKET, path: "", atMs, trustsVersions: false, isDryRun: false };
  const send = clientOf(server);
  for (let at = 0; at < keys.length; at += BATCH_KEYS) {
    const undeletes = keys.slice(at, at + BATCH_KEYS);
    const body = JSON.stringify({ ...order, undeletes });
    const lines = await send("POST", "/_zs3/restore", body, { [COMMAND_HEADER]: "1" });
    const last = lines.trimEnd().split("\n").at(-1) ?? "";
    const event: RestoreEvent = JSON.parse(last);
    if (event.kind !== "done" || event.report.added !== undeletes.length) {
      throw new Error(`Undo has not restored ${undeletes.length} files: ${last.slice(0, 1000)}`);
    }
  }
}
