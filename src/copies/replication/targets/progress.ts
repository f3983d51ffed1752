/**
 * Stores the progress of a target as an object in the system bucket. The node that does the work
 * writes it. It is read after a restart or a handover, and by other nodes and workers for reports.
 */

import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { allObjects } from "../../../store/all_versions.ts";
import { findObject } from "../../../store/find_object.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { ObjectInfo, ObjectStore } from "../../../store/object_store.ts";
import type { ReplicationTarget } from "../../../store/rules/replication_targets.ts";
import {
  changeSystemRecord,
  deleteSystemRecord,
  findRebuildable,
  writeSystemRecord,
} from "../../../jobs/system_record.ts";
import type { ManifestState } from "../past/past_manifest.ts";
import type { PastUsage } from "../past/past_keeper.ts";
import type { PartialUpload, UploadRecord } from "../../remote/partial_uploads.ts";
import {
  adoptFailures,
  type Failure,
  type FailureRecord,
  hasDeletion,
  mergeFailures,
} from "./failures.ts";
import type {
  ComparisonRecord,
  CopyRecord,
  CoverageRecord,
  FoldersRecord,
  ManifestTimeRecord,
  QueueRecord,
  SearchRecord,
  UpkeepRecord,
} from "./progress_records.ts";

/**
 * The records of all tasks, as they are stored. The tasks of one `Replicator` share one instance.
 * Each reads all of it, but changes only its own record, through that record's writable type.
 */
export type Progress = Readonly<
  & TargetRecord
  & ComparisonRecord
  & QueueRecord
  & SearchRecord
  & CopyRecord
  & FailureRecord
  & UploadRecord
  & ManifestTimeRecord
  & MoveRecord
>;

export type PastProgress = Readonly<
  { keepMs: number } & UpkeepRecord & CoverageRecord & FoldersRecord & PastUsage & ManifestState
>;

interface TargetRecord {
  /** The target's address, which names the target if its rule is lost. */
  readonly url: string;
  /** The target's `addedMs` and `changedMs` that this progress refers to. */
  readonly addedMs: number;
  readonly changedMs: number;
  /** Present if the target has a `keepMs`. */
  readonly past?: PastProgress | undefined;
}

interface MoveRecord {
  /** The other buckets that files were moved to. Erasing in one of them also searches this copy. */
  movedToBuckets?: readonly string[] | undefined;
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
        adopt(progress, other?.value);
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
    mergeFailures(progress, failures);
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

/** Returns the number of objects that could not be copied. */
export function countFailures({ failures, unlistedFailures, comparison }: Progress): number {
  return failures.length + Math.max(unlistedFailures, comparison?.unlistedBefore ?? 0);
}

/** Adds buckets that files were moved to, and returns whether any of them is new. */
export function addMovedBuckets(record: MoveRecord, buckets: readonly string[] = []): boolean {
  const added = buckets.filter((bucket) => !record.movedToBuckets?.includes(bucket));
  if (added.length > 0) record.movedToBuckets = [...record.movedToBuckets ?? [], ...added];
  return added.length > 0;
}

function adopt(progress: Progress, other: Progress | undefined): void {
  if (other?.addedMs !== progress.addedMs) return;
  adoptFailures(progress, other, progress.comparison?.unlistedBefore ?? 0);
  addMovedBuckets(progress, other.movedToBuckets);
}

function keyOf(bucket: string, targetId: string): string {
  return `${FOLDER}${bucket}.${targetId}.json`;
}

/** Returns the uploads that no queued change, comparison or retry is known to continue. */
export function listIdleUploads(progress: Progress): PartialUpload[] {
  const { uploads = [], failures, isBehind, hasBacklog, comparison, outage } = progress;
  if (isBehind || hasBacklog || comparison !== undefined || outage !== undefined) return [];
  return uploads.filter(({ key }) => !failures.some((failure) => failure.key === key));
}

/** Returns whether every unsent change is either in the queue or among the listed failures. */
export function isProgressComplete(
  target: ReplicationTarget,
  progress: Progress,
): boolean {
  return findBehindCause(target, progress) === undefined &&
    countFailures(progress) === progress.failures.length;
}

/** Returns whether the queue has passed a version. The caller checks the listed failures. */
export function isSent(
  { modifiedMs, arrivedMs = modifiedMs }: Pick<ObjectInfo, "modifiedMs" | "arrivedMs">,
  target: ReplicationTarget,
  progress: Progress,
): boolean {
  // A copy onto the same key renews the date, but not the time of arrival.
  const changedMs = Math.max(modifiedMs, arrivedMs);
  return changedMs <= progress.syncedMs && isProgressComplete(target, progress);
}

/** Returns why changes are missing from the queue, or undefined if none are. */
export function findBehindCause(
  target: ReplicationTarget,
  progress: Progress,
): "overflow" | "comparison" | "files" | undefined {
  if (target.isOverflowed) return "overflow";
  if (progress.isBehind) return "comparison";
  return progress.hasFoundFiles ? "files" : undefined;
}
