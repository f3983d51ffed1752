/**
 * Decides whether an extra copy may be deleted. An object that only the target has may have been
 * removed on purpose, but it may also be the last copy of one that the server has yet to get back.
 */

import { DAY_MS } from "../../../base/quantities.ts";
import { acceptCommand } from "../../../base/answer.ts";
import { allVersions } from "../../../store/all_versions.ts";
import type { Store } from "../../../store/store.ts";
import { needsAttention } from "../../../jobs/user_job.ts";
import { contains, type RestoreJob } from "../../restore_job.ts";
import type { ChangeCounter } from "../sync/change_counter.ts";
import { isEncrypted, type OpenTarget, usePastOf } from "../targets/destination.ts";
import { type Holds, LAPSE_MS } from "../targets/holds.ts";
import { hasReappeared } from "../past/key_past.ts";
import { findIntactPast } from "../past/past_storage.ts";

export interface GuardedTarget extends OpenTarget {
  readonly holds: Holds;
  readonly listRestores: () => Promise<readonly RestoreJob[]>;
  readonly counter: ChangeCounter;
}

/** A reason to keep a copy, with the operator's next step. */
export interface Objection {
  readonly reason: string;
  /** Whether only the operator can know that the objection is unfounded, and says so with --yes. */
  readonly isDoubt?: true;
}

const UNCOUNTED = { reason: "recent removals are still being counted: try again" };
/** The time for which a restore protects copies after it has failed or was canceled. */
const STOPPED_RESTORE_MS = DAY_MS;

/** Returns the objection that concerns a whole bucket, once its queued changes are counted. */
export async function findUnanswered(
  { bucket, holds, counter }: Pick<GuardedTarget, "bucket" | "holds" | "counter">,
): Promise<Objection | undefined> {
  const isCounted = await counter.settle(bucket);
  await holds.update();
  const problem = holds.listProblems(LAPSE_MS).find(({ subject }) => subject === bucket);
  if (problem === undefined) return isCounted ? undefined : UNCOUNTED;
  return {
    reason: `${problem.message}. Restore what you need, and then run ` +
      acceptCommand(problem.kind, bucket),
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
  acceptsUnexplained = false,
): Promise<boolean> {
  return await usePastOf(destination, async (storage) => {
    const past = await findIntactPast(storage, key);
    const last = past?.states[0];
    if (!past || !last || last.id !== undefined) return false;
    if (last.isUnexplained && !acceptsUnexplained) return false;
    return !isEncrypted(destination) || !hasReappeared(past, (await storage.findKey(key)).current);
  }) ?? false;
}
