/**
 * Stores the progress of a target as an object in the system bucket. The node that does the work
 * writes it. It is read after a restart or a handover, and by other nodes and workers for reports.
 */

import type { FolderScope } from "../../../store/folder_tree.ts";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { LIMITS } from "../../../base/limits.ts";
import { allObjects } from "../../../store/all_versions.ts";
import { findObject } from "../../../store/find_object.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { ObjectInfo, ObjectStore } from "../../../store/object_store.ts";
import type { ChangeKind, VersionRemoval } from "../../../store/rules/replication_queue.ts";
import type { ReplicationTarget } from "../../../store/rules/replication_targets.ts";
import {
  changeSystemRecord,
  deleteSystemRecord,
  findRebuildable,
  writeSystemRecord,
} from "../../../jobs/system_record.ts";
import type { Coverage } from "../past/bucket_past.ts";
import type { ManifestState } from "../past/past_manifest.ts";
import type { Timing } from "../past/key_past.ts";
import type { PastUsage } from "../past/past_keeper.ts";
import type { PartialUpload } from "../../remote/partial_uploads.ts";

/** The components of one `Replicator` share and update a single instance. */
export interface Progress {
  /** The target's address, which names the target if its rule is lost. */
  readonly url: string;
  /** The target's `addedMs` and `changedMs` that this progress refers to. */
  addedMs: number;
  changedMs: number;
  /** Whether changes were not queued, and no comparison has caught up with them yet. */
  isBehind: boolean;
  /**
   * Whether an older release has worked on a server-wide target since the last comparison. Release
   * 0.3.0 treats it as a bucket's own target, and so records neither versions nor deletions.
   */
  hasGap?: true | undefined;
  /** Whether files were changed by hand, and the bucket has not been searched for more yet. */
  hasFoundFiles: boolean;
  /** The comparison that is running or was interrupted. */
  comparison?: Comparison | undefined;
  /** The time at which the last comparison ended. */
  comparedMs: number;
  /** The time up to which all queued changes have been processed. */
  syncedMs: number;
  /** The highest value from which `syncedMs` has followed a clock that went back. */
  formerSyncedMs?: number;
  /** Whether the queue had entries. Another peer may not have received them yet. */
  hasBacklog?: boolean;
  /** The reason why nothing can be copied at the moment. */
  outage?: string | undefined;
  /** The objects that could not be copied, and are retried individually. */
  failures: Failure[];
  /** The number of failures that did not fit into `failures`. A comparison retries them. */
  unlistedFailures: number;
  /** The number of deletions and metadata changes that were dropped and will not be retried. */
  lostDeletions: number;
  copiedObjects: number;
  copiedBytes: number;
  /** The uploads that are running or were interrupted. */
  uploads?: readonly PartialUpload[] | undefined;
  /** The default retention that the target had at the last comparison or manifest. */
  lockDays?: number | undefined;
  isGovernance?: boolean | undefined;
  /** The time of the last manifest, if the target has them. */
  manifestMs?: number | undefined;
  /** The other buckets that files were moved to. Erasing in one of them also searches this copy. */
  movedToBuckets?: readonly string[] | undefined;
  /** Present if the target has a `keepMs`. */
  readonly past?: PastProgress | undefined;
}

export interface PastProgress extends PastUsage, ManifestState {
  readonly keepMs: number;
  /** The `Holds.revision` of the last complete expiry. */
  revision?: string | undefined;
  /** The time up to which states may have expired. */
  horizonMs?: number | undefined;
  /** The size of everything that the target had of the bucket at its last count. */
  storedBytes?: number | undefined;
  /** The sum of `bytes` and `Progress.copiedBytes` at that count. */
  countedBytes?: number | undefined;
  /** The `sinceMs` of the bucket's record on the target, once that has been written. */
  sinceMs?: number | undefined;
  coverage?: Coverage | undefined;
  /** Whether the bucket's record on the target lacks the present `coverage`. */
  hasNewCoverage?: true | undefined;
  /** The time from which changes have missed the queue, until a comparison has found them. */
  unqueuedMs?: number | undefined;
  /** The start of the last complete expiry. */
  expiredMs?: number | undefined;
  /** The combined hash of all folders in the last search. */
  foldersHash?: string | undefined;
  /** The start of the search that found a change which is not recorded yet. */
  foldersChangedMs?: number | undefined;
  /** The only folders that have changed, if `timeMs` equals `foldersChangedMs`. */
  changedFolders?: (FolderScope & { readonly timeMs: number }) | undefined;
  hasTooManyFolders?: true | undefined;
  /** The reason why the record cannot be written, or why the expiry fails. */
  error?: string | undefined;
}

/** The current objects that the first comparison has finished, and those that the bucket has. */
export interface FirstCopy {
  readonly objects: number;
  readonly bytes: number;
  readonly totalObjects: number;
  readonly totalBytes: number;
  readonly secondsLeft?: number;
}

export interface Comparison {
  firstCopy?: FirstCopy | undefined;
  readonly startedMs: number;
  /** The last key that was compared and copied. */
  after?: string | undefined;
  /**
   * The value of `unlistedFailures` when this comparison started. The comparison resets that
   * counter and recounts, so reports show the larger of the two numbers until it ends.
   */
  readonly unlistedBefore: number;
  /** The reason why the comparison is not advancing. */
  error?: string | undefined;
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

export interface StoredTarget {
  readonly bucket: string;
  readonly id: string;
}

type ListedProgress = StoredTarget & { readonly etag: string };

const FOLDER = "replication/";
/** Captures the bucket and the target id in the key of a progress object. */
const PROGRESS_KEY = /\/(.+)\.(\w+)\.json$/;

/** Returns the stored progress, or that of a new target if there is none. */
export async function loadProgress(
  store: Pick<ObjectStore, "open" | "head">,
  bucket: string,
  target: ReplicationTarget,
): Promise<Progress> {
  const record = await findRebuildable<Progress>(store, keyOf(bucket, target.id));
  return resume(target, record?.value, record?.isStamped ?? true);
}

/** Returns the stored `PastProgress.horizonMs`, even if the target's settings have changed. */
export async function loadHorizonMs(
  store: Pick<ObjectStore, "open" | "head">,
  bucket: string,
  targetId: string,
): Promise<number> {
  const record = await findRebuildable<Progress>(store, keyOf(bucket, targetId));
  return record?.value?.past?.horizonMs ?? 0;
}

/** Adapts a stored progress to the present settings of its target. */
function resume(
  { url, addedMs, changedMs, serverTargetId, keepMs }: ReplicationTarget,
  stored: Progress | undefined,
  isStamped: boolean,
): Progress {
  if (stored !== undefined && !isStamped && serverTargetId !== undefined) {
    stored = { ...stored, hasGap: true, comparison: undefined };
  }
  const { coverage, unqueuedMs } = (keepMs && stored?.past) || {};
  // The next expiry counts the past again, but a full target may prevent that.
  const { objects = 0, bytes = 0 } = stored?.past ?? {};
  const past = keepMs === undefined ? undefined : { keepMs, objects, bytes, coverage, unqueuedMs };
  if (stored?.addedMs === addedMs) {
    if (stored.past?.keepMs !== keepMs) stored = { ...stored, past };
    if (stored.changedMs === changedMs) return stored;
    return { ...stored, changedMs, isBehind: true, comparison: undefined };
  }
  return {
    url,
    addedMs,
    changedMs,
    isBehind: true,
    ...(stored?.hasGap && { hasGap: true }),
    ...(stored?.movedToBuckets && { movedToBuckets: stored.movedToBuckets }),
    ...(stored?.uploads && { uploads: stored.uploads }),
    hasFoundFiles: false,
    comparedMs: 0,
    syncedMs: 0,
    // The comparison finds all other failures again, but not the times that a past needs.
    failures:
      stored?.failures.filter((it) => hasDeletion(it) || (keepMs && it.changesMs?.length)) ??
        [],
    unlistedFailures: 0,
    lostDeletions: 0,
    copiedObjects: 0,
    copiedBytes: 0,
    ...(past && { past }),
  };
}

/** Stores the progress of one target whenever it has changed. */
export class ProgressWriter {
  readonly #store: ObjectStore;
  readonly #key: string;
  readonly #saves = new KeyedQueue();
  #saved: { readonly text: string; readonly etag: string } | undefined;

  constructor(store: ObjectStore, bucket: string, targetId: string) {
    this.#store = store;
    this.#key = keyOf(bucket, targetId);
  }

  /**
   * Two nodes can briefly work on the same target. Each takes on the failures that the other has
   * stored, because their queue entries are gone. Concurrent saves throw PreconditionFailed.
   */
  save(progress: Progress): Promise<void> {
    return this.#saves.run("", async () => {
      const store = this.#store;
      const key = this.#key;
      // The ETag suffices while nothing changes, so an idle replicator reads no file.
      let etag = this.#saved &&
        (await findObject(store, { bucket: SYSTEM_BUCKET, key }).catch(() => undefined))?.etag;
      if (etag === undefined || etag !== this.#saved?.etag) {
        const other = await findRebuildable<Progress>(store, key);
        adoptFailures(progress, other?.value);
        etag = other?.etag;
      } else if (JSON.stringify(progress) === this.#saved.text) return;
      const text = JSON.stringify(progress);
      const written = await writeSystemRecord(store, key, JSON.parse(text), etag);
      this.#saved = { text, etag: written.etag };
    });
  }
}

/** Stores failures that were found outside the replicator, which adopts and retries them. */
export async function addFailures(
  store: ObjectStore,
  bucket: string,
  target: ReplicationTarget,
  failures: readonly Failure[],
): Promise<void> {
  if (failures.length === 0) return;
  await changeSystemRecord<Progress>(store, keyOf(bucket, target.id), (stored, isStamped) => {
    const progress = resume(target, stored, isStamped);
    const added = mergeKnown(progress, failures);
    const room = Math.max(0, LIMITS.replicationFailuresMax - progress.failures.length);
    progress.failures.push(...added.splice(0, room));
    progress.unlistedFailures += added.length;
    return progress;
  }, findRebuildable);
}

export function deleteProgress(store: ObjectStore, bucket: string, id: string): Promise<void> {
  return deleteSystemRecord(store, keyOf(bucket, id));
}

/** Returns the targets that have a stored progress. On one server, it outlives the catalog. */
export async function listProgress(store: ObjectStore, only = ""): Promise<ListedProgress[]> {
  const found: ListedProgress[] = [];
  if (await store.findBucket(SYSTEM_BUCKET) === undefined) return found;
  const prefix = FOLDER + only;
  for await (const { key, etag } of allObjects(store, SYSTEM_BUCKET, { prefix })) {
    const [, bucket, id] = PROGRESS_KEY.exec(key) ?? [];
    if (bucket !== undefined && id !== undefined) found.push({ bucket, id, etag });
  }
  return found;
}

export async function findProgress(
  store: Pick<ObjectStore, "open" | "head">,
  { bucket, id }: StoredTarget,
): Promise<Progress | undefined> {
  return (await findRebuildable<Progress>(store, keyOf(bucket, id)))?.value;
}

/** Returns whether the changes include a deletion, which no comparison would find again. */
export function hasDeletion({ kind, removals = [] }: DirtyKey): boolean {
  return kind === "delete" || removals.some((removal) => "versionId" in removal);
}

/** Returns the number of objects that could not be copied. */
export function countFailures({ failures, unlistedFailures, comparison }: Progress): number {
  return failures.length + Math.max(unlistedFailures, comparison?.unlistedBefore ?? 0);
}

function adoptFailures(progress: Progress, other: Progress | undefined): void {
  if (other?.addedMs !== progress.addedMs) return;
  progress.failures.push(...mergeKnown(progress, other.failures));
  if (other.movedToBuckets !== undefined) {
    progress.movedToBuckets = [
      ...new Set(other.movedToBuckets.concat(progress.movedToBuckets ?? [])),
    ];
  }
  progress.lostDeletions = Math.max(progress.lostDeletions, other.lostDeletions);
  if (other.unlistedFailures > countFailures(progress) - progress.failures.length) {
    progress.unlistedFailures = other.unlistedFailures;
  }
}

/**
 * Returns the failures of new keys. Damage is added to a key's earlier failure, whose retry would
 * otherwise compare only the metadata. A stored failure can outlast its successful retry.
 */
function mergeKnown({ failures }: Progress, others: readonly Failure[]): Failure[] {
  const added: Failure[] = [];
  for (const other of others) {
    const at = failures.findIndex(({ key }) => key === other.key);
    const known = failures[at];
    if (known === undefined) added.push(other);
    else if (other.isDamaged && !known.isDamaged) {
      failures[at] = { ...known, isDamaged: true, attempts: 0, retryAtMs: 0 };
    }
  }
  return added;
}

function keyOf(bucket: string, targetId: string): string {
  return `${FOLDER}${bucket}.${targetId}.json`;
}

/** Returns the uploads that no queued change, comparison or retry is known to continue. */
export function listIdleUploads(progress: Readonly<Progress>): PartialUpload[] {
  const { uploads = [], failures, isBehind, hasBacklog, comparison, outage } = progress;
  if (isBehind || hasBacklog || comparison !== undefined || outage !== undefined) return [];
  return uploads.filter(({ key }) => !failures.some((failure) => failure.key === key));
}

/** Returns whether every unsent change is either in the queue or among the listed failures. */
export function isProgressComplete(
  target: ReplicationTarget,
  progress: Readonly<Progress>,
): boolean {
  return findBehindCause(target, progress) === undefined &&
    countFailures(progress) === progress.failures.length;
}

/** Returns whether the queue has passed a version. The caller checks the listed failures. */
export function isSent(
  { modifiedMs, arrivedMs = modifiedMs }: Pick<ObjectInfo, "modifiedMs" | "arrivedMs">,
  target: ReplicationTarget,
  progress: Readonly<Progress>,
): boolean {
  // A copy onto the same key renews the date, but not the time of arrival.
  const changedMs = Math.max(modifiedMs, arrivedMs);
  return changedMs <= progress.syncedMs && isProgressComplete(target, progress);
}

/** Returns why changes are missing from the queue, or undefined if none are. */
export function findBehindCause(
  target: ReplicationTarget,
  progress: Readonly<Progress>,
): "overflow" | "comparison" | "files" | undefined {
  if (target.isOverflowed) return "overflow";
  if (progress.isBehind) return "comparison";
  return progress.hasFoundFiles ? "files" : undefined;
}
