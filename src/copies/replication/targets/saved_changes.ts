/**
 * Passes the unanswered mass changes through a copy to the server that replaces a lost one, which
 * would otherwise let the content from before them expire.
 */

import { systemTimers } from "../../../base/async/timers.ts";
import type { Log } from "../../../base/log.ts";
import { systemReason } from "../../../base/start_error.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import type { SavedChange } from "../format/server_state.ts";
import { chooseTimeAction, storedProblem } from "./hold_guide.ts";
import { findHolds, type Hold, Holds } from "./holds.ts";
import { deleteSystemRecord, findSystemRecord } from "../../../jobs/system_record.ts";

/** The key of the list in a mirror's system bucket. */
export const MASS_CHANGES_KEY = "mass_changes.json";

/** Omits the counts, so that a copy is not written again while a mass change goes on. */
export async function listSavedChanges(store: ObjectStore): Promise<SavedChange[]> {
  return (await findHolds(store))
    .filter(({ problem, reportedMs }) => problem.kind === "mass-change" && !reportedMs)
    .map(({ problem, sinceMs }) => ({ bucket: problem.subject, sinceMs }))
    .sort((a, b) => a.sinceMs - b.sinceMs);
}

/** Reads a mirror's list. An unreadable one is reported and skipped, so that recovery continues. */
export async function readMirroredChanges(
  mirror: ObjectStore,
  onUnreadable: (reason: string) => void,
): Promise<SavedChange[]> {
  try {
    return (await findSystemRecord<SavedChange[]>(mirror, MASS_CHANGES_KEY))?.value ?? [];
  } catch (error) {
    onUnreadable(
      `the mirror's list of unanswered mass changes cannot be read (${systemReason(error)}): ` +
        "look for a mass change with zs3 restore BUCKET --list before the earlier states expire",
    );
    return [];
  }
}

/** Names the mass changes, and holds them in `store`, which a trial omits. */
export async function resumeChanges(
  changes: readonly SavedChange[],
  store: ObjectStore | undefined,
  print: (line: string) => void,
): Promise<void> {
  for (const change of changes) {
    print(`warning: ${describe(change)}. To undo it, restore with an --at before it began`);
  }
  if (store === undefined) return;
  await holdAll(new Holds({ store, timers: systemTimers, isOwn: () => true }), changes);
}

/** Holds the listed mass changes, if the server's data directory has been a mirror. */
export async function adoptChanges(store: ObjectStore, holds: Holds, log: Log): Promise<void> {
  const changes = await readMirroredChanges(store, (reason) => log.notice(reason));
  if (changes.length === 0) return;
  await holdAll(holds, changes);
  await deleteSystemRecord(store, MASS_CHANGES_KEY);
}

async function holdAll(holds: Holds, changes: readonly SavedChange[]): Promise<void> {
  for (const change of changes) {
    await holds.read();
    if (!holds.has(change.bucket, change.sinceMs)) await holds.report(holdOf(change), true);
  }
}

function holdOf(change: SavedChange): Hold {
  const { bucket, sinceMs } = change;
  const problem = {
    kind: "mass-change",
    subject: bucket,
    message: describe(change),
    actions: [chooseTimeAction(bucket)],
  } as const;
  return { sinceMs, problem: storedProblem(problem) };
}

/** Subtracts a millisecond, so that `--at` with the printed time precedes a change through S3. */
function describe({ bucket, sinceMs }: SavedChange): string {
  return `an unusually large share of ${bucket} was overwritten or deleted on the original ` +
    `server, which noticed it at ${new Date(sinceMs - 1).toISOString()}`;
}
