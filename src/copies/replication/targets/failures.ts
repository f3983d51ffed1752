/** Maintains the record of the objects that could not be copied to a target. */

import { LIMITS } from "../../../base/limits.ts";
import type { ChangeKind, VersionRemoval } from "../../../store/rules/replication_queue.ts";
import type { Timing } from "../past/key_past.ts";

/** Owned by failures.ts. */
export interface FailureRecord {
  /** The objects that could not be copied, and are retried individually. */
  failures: readonly Failure[];
  /** The number of failures that did not fit into `failures`. A comparison retries them. */
  unlistedFailures: number;
  /** The number of deletions and metadata changes that were dropped and will not be retried. */
  lostDeletions: number;
}

/** The changes of one key that have not been copied yet. */
export interface DirtyKey extends Timing {
  readonly key: string;
  readonly kind: ChangeKind;
  readonly removals?: readonly VersionRemoval[];
  /** Whether the key's file disappeared in one of the changes, and so may have been moved. */
  readonly hasVanished?: boolean | undefined;
  /** Whether the copy failed a drill, so it is sent again although its metadata matches. */
  readonly isDamaged?: boolean | undefined;
}

export interface Failure extends DirtyKey {
  readonly reason: string;
  /** Whether the target had no room for it. */
  readonly isFull?: boolean | undefined;
  readonly attempts: number;
  readonly retryAtMs: number;
}

/** Returns whether the changes include a deletion, which no comparison would find again. */
export function hasDeletion({ kind, removals = [] }: DirtyKey): boolean {
  return kind === "delete" || removals.some((removal) => "versionId" in removal);
}

/** Replaces the key's earlier failure. Returns false if the list has no room for this one. */
export function listFailure(record: FailureRecord, failure: Failure): boolean {
  const others = record.failures.filter(({ key }) => key !== failure.key);
  const hasRoom = others.length < LIMITS.replicationFailuresMax;
  record.failures = hasRoom ? [...others, failure] : others;
  return hasRoom;
}

/** Counts a failure that the list has no room for. */
export function countUnlisted(record: FailureRecord, dirty: DirtyKey): void {
  if (hasDeletion(dirty)) record.lostDeletions++;
  if (dirty.kind !== "delete") record.unlistedFailures++;
}

export function countLostDeletions(record: FailureRecord, count: number): void {
  record.lostDeletions += count;
}

export function removeFailure(record: FailureRecord, failure: Failure): void {
  record.failures = record.failures.filter((it) => it !== failure);
}

/** Resets the number of unlisted failures, which a comparison counts again, and returns it. */
export function resetUnlisted(record: FailureRecord): number {
  const { unlistedFailures } = record;
  record.unlistedFailures = 0;
  return unlistedFailures;
}

/** Adds failures that were found outside the replicator. */
export function mergeFailures(record: FailureRecord, failures: readonly Failure[]): void {
  const added = mergeKnown(record, failures);
  const room = Math.max(0, LIMITS.replicationFailuresMax - record.failures.length);
  record.failures = [...record.failures, ...added.splice(0, room)];
  record.unlistedFailures += added.length;
}

/** Takes on another writer's failures. A running comparison is recounting `unlistedBefore`. */
export function adoptFailures(
  record: FailureRecord,
  other: Readonly<FailureRecord>,
  unlistedBefore: number,
): void {
  const added = mergeKnown(record, other.failures);
  record.failures = [...record.failures, ...added];
  record.lostDeletions = Math.max(record.lostDeletions, other.lostDeletions);
  if (other.unlistedFailures > Math.max(record.unlistedFailures, unlistedBefore)) {
    record.unlistedFailures = other.unlistedFailures;
  }
}

/**
 * Returns the failures of new keys. Damage is added to a key's earlier failure, whose retry would
 * otherwise compare only the metadata. A stored failure can outlast its successful retry.
 */
function mergeKnown(record: FailureRecord, others: readonly Failure[]): Failure[] {
  const added: Failure[] = [];
  for (const other of others) {
    const at = record.failures.findIndex(({ key }) => key === other.key);
    const known = record.failures[at];
    if (known === undefined) added.push(other);
    else if (other.isDamaged && !known.isDamaged) {
      const damaged = { ...known, isDamaged: true, attempts: 0, retryAtMs: 0 };
      record.failures = record.failures.with(at, damaged);
    }
  }
  return added;
}
