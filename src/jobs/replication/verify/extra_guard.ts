/**
 * Decides whether an extra copy may be deleted. An object that only the target has may have been
 * removed on purpose, but it may also be the last copy of one that the server has yet to get back.
 */

import { DAY_MS } from "../../../base/quantities.ts";
import { allVersions } from "../../../store/all_versions.ts";
import { targetsOf } from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import { contains, needsAttention, type RestoreJob } from "../../restore_job.ts";
import type { BucketTarget, OpenTarget } from "../targets/destination.ts";
import { findUnaccepted, type Hold, type Holds } from "../targets/holds.ts";
import { detectMassChange } from "../targets/mass_change.ts";
import type { Progress } from "../targets/progress.ts";
import { hasReappeared } from "../past/key_past.ts";
import { findIntactPast } from "../past/past_storage.ts";

export interface GuardedTarget extends OpenTarget {
  readonly holds: Holds;
  readonly listRestores: () => Promise<readonly RestoreJob[]>;
  /** Returns the progress of a running replicator, which the stored one trails. */
  readonly readProgress: (place: BucketTarget) => Promise<Readonly<Progress>>;
}

/** A reason to keep a copy, with the operator's next step. */
export interface Objection {
  readonly reason: string;
  /** Whether only the operator can know that the objection is unfounded, and says so with --yes. */
  readonly isDoubt?: true;
}

/** The time for which a mass change protects copies, although status no longer reports it. */
const MASS_CHANGE_MS = 7 * DAY_MS;
/** The time for which a restore protects copies after it has failed or was canceled. */
const STOPPED_RESTORE_MS = DAY_MS;

/**
 * Returns the objection that concerns a whole bucket. `holdsIt` also stores a hold for each mass
 * change that is found, because `accept` ends only the changes that are held.
 */
export async function findUnanswered(
  open: Omit<GuardedTarget, "destination" | "target">,
  holdsIt: boolean,
): Promise<Objection | undefined> {
  const { store, bucket, holds } = open;
  await holds.update();
  const changes: Hold[] = [];
  for (const target of targetsOf((await store.findBucket(bucket))?.settings)) {
    const progress = structuredClone(await open.readProgress({ bucket, target }));
    // The replicator looks for a mass change only once a second.
    await detectMassChange(
      store,
      bucket,
      progress.changes,
      Date.now(),
      holds.acceptedChanges(bucket),
    );
    const lastMs = progress.changes?.found.at(-1)?.lastMs ?? -Infinity;
    const change = findUnaccepted(holds, bucket, progress, lastMs);
    if (change !== undefined && Date.now() - lastMs < MASS_CHANGE_MS) changes.push(change);
  }
  // A target that lags behind reports an earlier change than the others, or only a part of theirs.
  changes.sort((a, b) => a.sinceMs - b.sinceMs || (b.untilMs ?? 0) - (a.untilMs ?? 0));
  if (holdsIt) {
    for (const change of changes) await holds.confirm(change);
  }
  const problem = changes[0]?.problem ??
    holds.listProblems().find(({ subject }) => subject === bucket);
  return problem && {
    reason:
      `${problem.message}. Restore what you need, and then run zs3 replication accept ${bucket}`,
  };
}

/** Returns the objection of a restore that may still need the key's copy. */
export function findUnfinishedRestore(
  jobs: readonly RestoreJob[],
  bucket: string,
  key: string,
): Objection | undefined {
  const own = jobs.filter((job) => contains(job, { bucket, path: key }));
  if (own.some(({ state }) => state === "running")) {
    return { reason: "a restore of it is running: zs3 status shows the progress" };
  }
  const last = own.findLast(({ state, isPartial }) => state !== "done" || !isPartial);
  if (last === undefined || last.state === "done") return undefined;
  if (!needsAttention(last) && Date.now() - last.updatedMs > STOPPED_RESTORE_MS) return undefined;
  return { reason: "its last restore did not finish", isDoubt: true };
}

/** Returns whether the bucket has neither an object nor a delete marker. */
export async function isEmpty(store: Store<unknown>, bucket: string): Promise<boolean> {
  await using versions = allVersions(store, bucket, { limit: 1, skipsHashing: true });
  return (await versions.next()).done === true;
}

/** Returns whether the copy's past has recorded that the server removed the key. */
export async function isRemovalRecorded(
  { destination }: OpenTarget,
  key: string,
): Promise<boolean> {
  return await destination.usePast?.(async (storage) => {
    const past = await findIntactPast(storage, key);
    const last = past?.states[0];
    if (!past || !last || last.id !== undefined || last.isUnexplained) return false;
    return !destination.isSealed || !hasReappeared(past, (await storage.findKey(key)).current);
  }) ?? false;
}
