/**
 * Records that a target lacks copies which the progress counts as sent. The record makes the
 * responsible node send them again, shows in the reports, and prevents their eviction until then.
 */

import { eachLimited } from "../../../base/async/concurrency.ts";
import type { QueuedEvent } from "../../../store/model.ts";
import { compareUtf8 } from "../../../store/names.ts";
import { parseEntry, type QueueEntry, queueOf } from "../../../store/rules/replication_queue.ts";
import {
  holdsVersions,
  type ReplicationTarget,
  targetsOf,
} from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import type { Finding } from "../../../jobs/finding.ts";
import { INSPECT_CONCURRENCY, type OpenTarget } from "../targets/destination.ts";
import { type LocalKey, readVersions, type Versions } from "../format/local_keys.ts";
import { addFailures, loadProgress } from "../targets/progress.ts";
import type { Failure } from "../targets/failures.ts";
import { changeProof, loadProof, proofNameOf } from "../targets/proof.ts";
import { REPLICATION_BATCH_MAX } from "./queue_drain.ts";
import { markChanged, type TargetStore } from "../targets/target_store.ts";
import type { InspectedKey } from "./walk.ts";

export const CHANGING = {
  kind: "unverified",
  reason: "it changed while its copy was read",
} as const;
export const NOT_COPIED_YET = {
  reason: "it waits for its first copy: see zs3 replication wait",
  isPending: true,
} as const;
const CATCHING_UP = ", because the copy is still catching up: see zs3 replication status";

/**
 * Has the missing, different and damaged copies sent again. A copy differs legitimately while its
 * key is changing. Returns the findings, in which such keys count as unverified.
 */
export async function resendLost(
  open: OpenTarget,
  findings: readonly InspectedKey[],
): Promise<readonly InspectedKey[]> {
  const { store, bucket, target } = open;
  if (!findings.some(isLost)) return findings;
  const queued = await readQueue(store, bucket, target);
  const { isBehind, comparison, comparedMs } = await loadProgress(store, bucket, target);
  const changing = new Set<string>();
  const pending = new Set<string>();
  const failures: Failure[] = [];
  await eachLimited(findings, INSPECT_CONCURRENCY, async (found) => {
    if (found.kind === "verified" || !isLost(found)) return;
    const { key, reason, needsBytes } = found;
    const awaitsCatchUp = isBehind && compareUtf8(key, comparison?.after ?? "") > 0;
    if (awaitsCatchUp && !needsBytes) {
      pending.add(key);
      return;
    }
    if (queued.has(key) || await hasChanged(open, found, needsBytes)) changing.add(key);
    else failures.push(failureOf(key, reason, needsBytes));
  });
  await addFailures(store, bucket, target, failures);
  return findings.map((found) => {
    if (changing.has(found.key)) return { ...found, ...CHANGING };
    if (!pending.has(found.key) || found.kind === "verified") return found;
    if (found.kind === "missing" && comparedMs === 0) return { ...found, ...NOT_COPIED_YET };
    return { ...found, reason: found.reason + CATCHING_UP };
  });
}

/** Returns a failure that the replicator retries immediately. */
export function failureOf(key: string, reason: string, isDamaged: boolean | undefined): Failure {
  return { key, kind: "write", reason, isDamaged, attempts: 0, retryAtMs: 0 };
}

/**
 * Starts a new comparison of a target that has lost all copies, unless none counts as sent. The
 * stored progress trails the replicator, so `wasWritten` overrides it. The proof is withdrawn.
 */
export async function recordLostBucket(
  store: Store<unknown>,
  targets: TargetStore,
  bucket: string,
  url: string,
  wasWritten = false,
): Promise<void> {
  const { settings } = await store.findBucket(bucket) ?? {};
  const target = targetsOf(settings).find((each) => each.url === url);
  if (target === undefined) return;
  const { isBehind, comparison } = await loadProgress(store, bucket, target);
  if (!wasWritten && isBehind && comparison?.after === undefined) return;
  const name = proofNameOf(bucket, target);
  const { provedMs, passed = [], checks = [] } = await loadProof(store, name);
  const isOutdated = (it: typeof checks[number]) => it.bucket === bucket && it.result === "passed";
  if (provedMs !== undefined || passed.length > 0 || checks.some(isOutdated)) {
    await changeProof(store, name, (proof) => ({
      provedMs: undefined,
      drilledMs: undefined,
      passed: [],
      checks: (proof.checks ?? []).filter((it) => !isOutdated(it)),
    }));
  }
  await targets.change(
    bucket,
    (all, nowMs) => all.map((each) => each.id === target.id ? markChanged(each, nowMs) : each),
  );
}

/** Returns the queued entries by key. */
export async function readQueue(
  { index }: Store<unknown>,
  bucket: string,
  { id }: Pick<ReplicationTarget, "id">,
): Promise<Map<string, QueueEntry[]>> {
  const keys = new Map<string, QueueEntry[]>();
  let last: QueuedEvent | undefined;
  do {
    const events = await index.listEvents(queueOf(bucket, id), REPLICATION_BATCH_MAX, last);
    for (const event of events) keys.getOrInsert(event.key, []).push(parseEntry(event));
    last = events.at(-1);
  } while (last !== undefined);
  return keys;
}

export function isLost(found: Finding): boolean {
  if (found.kind === "unverified") return found.needsBytes === true;
  return found.kind === "missing" || found.kind === "different";
}

/** Returns whether the key was written, or its copy has arrived, since it was inspected. */
async function hasChanged(
  { store, bucket, target, destination }: OpenTarget,
  { key, versions: before }: LocalKey,
  needsBytes = false,
): Promise<boolean> {
  const isVersioned = holdsVersions(target) &&
    (await store.findBucket(bucket))?.versioning !== undefined;
  const versions = await readVersions(store, { bucket, key }, isVersioned);
  const timesOf = (all: Versions): string =>
    [...all.values()].map(({ info }) => info.modifiedMs).join();
  if (timesOf(versions) !== timesOf(before)) return true;
  return !needsBytes && !isLost(await destination.inspect({ key, versions }, "hash"));
}
