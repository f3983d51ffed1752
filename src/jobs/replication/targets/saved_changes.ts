/**
 * Passes the unanswered mass changes through a copy to a restored server, which would otherwise
 * let the content from before them expire.
 */

import { systemTimers } from "../../../base/async/timers.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import type { SavedChange } from "../format/server_state.ts";
import { findHolds, type Hold, Holds } from "./holds.ts";

/** The key of the list in a mirror's system bucket. */
export const MASS_CHANGES_KEY = "mass_changes.json";

/** Omits the counts, so that a copy is not written again while a mass change goes on. */
export async function listSavedChanges(store: ObjectStore): Promise<SavedChange[]> {
  return (await findHolds(store))
    .filter(({ problem, reportedMs }) => problem.kind === "mass-change" && !reportedMs)
    .map(({ problem, sinceMs }) => ({ bucket: problem.subject, sinceMs }))
    .sort((a, b) => a.sinceMs - b.sinceMs);
}

/** Names the mass changes, and holds them in `store`, which a detached restore omits. */
export async function resumeChanges(
  changes: readonly SavedChange[],
  store: ObjectStore | undefined,
  print: (line: string) => void,
): Promise<void> {
  const holds = store && new Holds({ store, timers: systemTimers, isOwn: () => true });
  for (const change of changes) {
    const hold = holdOf(change);
    print(`warning: ${hold.problem.message}. If it was not intended, restore to an earlier --at`);
    await holds?.read();
    if (holds?.has(change.bucket, change.sinceMs) === false) await holds.report(hold, true);
  }
}

function holdOf({ bucket, sinceMs }: SavedChange): Hold {
  const problem = {
    kind: "mass-change",
    subject: bucket,
    message: `an unusually large share of ${bucket} was overwritten or deleted at about ` +
      `${new Date(sinceMs).toISOString()}, and the restore of the server has not undone that`,
    remedy: `If the mass change was not intended, choose a time from zs3 restore ${bucket} ` +
      `--list, and run: zs3 restore ${bucket} --at=TIME`,
  } as const;
  return { sinceMs, problem };
}
