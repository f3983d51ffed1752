/**
 * Passes the unanswered mass changes through a copy to the server that replaces a lost one, which
 * would otherwise let the content from before them expire.
 */

import { acceptCommand } from "../../../base/answer.ts";
import { systemTimers } from "../../../base/async/timers.ts";
import type { Log } from "../../../base/log.ts";
import { compose, type Marked, markTime } from "../../../base/marks.ts";
import { systemReason } from "../../../base/start_error.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import { parseEntry, queueOf } from "../../../store/rules/replication_queue.ts";
import { type ReplicationTarget, targetsOf } from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import type { SavedChange } from "../format/server_state.ts";
import type { BucketTarget } from "./destination.ts";
import { countFailures, loadProgress } from "./progress.ts";
import { chooseTimeAction, isUndone, storedProblem } from "./hold_guide.ts";
import { findHolds, type Hold, Holds } from "./holds.ts";
import { deleteSystemRecord, findSystemRecord } from "../../../jobs/system_record.ts";

/** The key of the list in a mirror's system bucket. */
export const MASS_CHANGES_KEY = "mass_changes.json";

/**
 * Omits the counts, so that a copy is not written again while a mass change goes on. `isOfCopy`
 * selects each bucket's target for the copy that stores the list.
 */
export async function listSavedChanges(
  store: Store<unknown>,
  isOfCopy: (target: ReplicationTarget) => boolean,
): Promise<SavedChange[]> {
  const changes: SavedChange[] = [];
  for (const hold of await findHolds(store)) {
    const { problem: { kind, subject: bucket }, sinceMs, reportedMs } = hold;
    if (kind !== "mass-change" || reportedMs) continue;
    const undone = findVerdict(hold);
    const target = undone && targetsOf((await store.findBucket(bucket))?.settings).find(isOfCopy);
    const isCopied = target && await hasReceived(store, { bucket, target }, undone.endedMs);
    changes.push({ bucket, sinceMs, ...(isCopied && { undone }) });
  }
  return changes.sort((a, b) => a.sinceMs - b.sinceMs);
}

/** Returns the mass changes as they were at that time. */
export function changesAt(changes: readonly SavedChange[], atMs = Infinity): SavedChange[] {
  return changes.filter(({ sinceMs }) => sinceMs <= atMs)
    .map(({ undone, ...change }) =>
      undone && undone.endedMs <= atMs ? { ...change, undone } : change
    );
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
  const damaged = new Set(changes.filter(({ undone }) => !undone).map(({ bucket }) => bucket));
  for (const change of changes) {
    const { bucket, undone } = change;
    if (undone === undefined) {
      print(
        `warning: ${describe(change).message}. To undo it, restore with an --at before it began`,
      );
    } else if (!damaged.has(bucket)) {
      // This line advises accepting, which ends all mass changes of the bucket.
      print(describeUndone(bucket, undone));
    }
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

function findVerdict(hold: Hold): SavedChange["undone"] {
  const { endedMs, isOutdated = false } = hold.undo ?? {};
  const { undoMs } = hold.bursts?.find((it) => it.isUndone) ?? {};
  if (!isUndone(hold) || undoMs === undefined || endedMs === undefined) return undefined;
  return { undoMs, endedMs, isOutdated };
}

/** Returns whether the copy has all changes up to that time. */
async function hasReceived(
  store: Store<unknown>,
  { bucket, target }: BucketTarget,
  timeMs: number,
): Promise<boolean> {
  // A failure is stored before its entry leaves the queue, so the queue is read first.
  const [oldest] = await store.index.listEvents(queueOf(bucket, target.id), 1);
  if (target.isOverflowed || (oldest && parseEntry(oldest).timeMs <= timeMs)) return false;
  const progress = await loadProgress(store, bucket, target);
  const later = progress.failures.filter(({ changesMs }) => (changesMs?.[0] ?? 0) > timeMs);
  return !progress.isBehind && countFailures(progress) === later.length;
}

function holdOf(change: SavedChange): Hold {
  const { bucket, sinceMs, undone } = change;
  const problem = {
    kind: "mass-change",
    subject: bucket,
    ...describe(change),
    actions: [chooseTimeAction(bucket)],
  } as const;
  const hold = { sinceMs, problem: storedProblem(problem) };
  if (undone === undefined) return hold;
  const { undoMs, endedMs, isOutdated } = undone;
  // The copy has no counts, and the status shows none for a burst that is undone.
  const bursts = [{ undoMs, objects: 0, isUndone: true }];
  return { ...hold, bursts, undo: { startedMs: endedMs, endedMs, isOutdated } };
}

function describeUndone(
  bucket: string,
  { endedMs, isOutdated }: NonNullable<SavedChange["undone"]>,
): string {
  const later = isOutdated ? ", and the changes since then are restored too" : "";
  return `${bucket}: a mass change was undone at ${new Date(endedMs).toISOString()}${later}. ` +
    "To let its past expire again, start the server and run: " +
    acceptCommand("mass-change", bucket);
}

/** Subtracts a millisecond, so that `--at` with the printed time precedes a change through S3. */
function describe({ bucket, sinceMs }: SavedChange): Marked {
  return compose(
    `an unusually large share of ${bucket} was overwritten or deleted on the original ` +
      "server, which noticed it at ",
    markTime(sinceMs - 1),
  );
}
