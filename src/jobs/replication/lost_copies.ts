/**
 * Records that a target lacks copies which the progress counts as sent. The record makes the
 * responsible node send them again, shows in the reports, and prevents their eviction until then.
 */

import { compareUtf8 } from "../../store/names.ts";
import {
  isDirectory,
  type ReplicationTarget,
  targetsOf,
} from "../../store/rules/replication_targets.ts";
import type { Store } from "../../store/store.ts";
import type { Difference } from "../remote/compare_bucket.ts";
import { listQueuedKeys } from "./copy_guard.ts";
import { DAMAGED_COPY } from "./destination.ts";
import { addFailures, type Failure, loadProgress } from "./progress.ts";
import { markChanged, type TargetStore } from "./target_store.ts";

/** Stores the differences that `verify` has found as failures, unless a copy is still to come. */
export async function recordLostCopies(
  store: Store<unknown>,
  bucket: string,
  target: ReplicationTarget,
  differences: readonly Difference[],
): Promise<void> {
  const lost = differences.filter(({ kind }) => kind === "missing" || kind === "different");
  if (lost.length === 0) return;
  const queued = await listQueuedKeys(store, bucket, target);
  const { isBehind, comparison } = await loadProgress(store, bucket, target);
  const isSent = (key: string): boolean =>
    !queued.has(key) && (!isBehind || compareUtf8(key, comparison?.after ?? "") <= 0);
  // A mirror can tell which versions are damaged, so it never replaces an intact copy.
  const retry = {
    kind: "write",
    isDamaged: isDirectory(target),
    attempts: 0,
    retryAtMs: 0,
  } as const;
  const failures = lost.filter(({ key, reason }) => reason === DAMAGED_COPY || isSent(key))
    .map(({ key, reason }): Failure => ({ ...retry, key, reason }));
  await addFailures(store, bucket, target, failures);
}

/** Starts a new comparison of a target that has lost all copies, unless none counts as sent. */
export async function recordLostBucket(
  store: Store<unknown>,
  targets: TargetStore,
  bucket: string,
  url: string,
): Promise<void> {
  const target = targetsOf((await store.findBucket(bucket))?.settings).find((each) =>
    each.url === url
  );
  if (target === undefined) return;
  const { isBehind, comparison } = await loadProgress(store, bucket, target);
  if (isBehind && comparison?.after === undefined) return;
  await targets.change(
    bucket,
    (all, nowMs) => all.map((each) => each.id === target.id ? markChanged(each, nowMs) : each),
  );
}
