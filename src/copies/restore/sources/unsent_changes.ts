/** Determines what a copy has not received. The copy itself would present older states as valid. */

import type { QueuedEvent } from "../../../store/model.ts";
import { parseObjectPath } from "../../../store/names.ts";
import { type ChangeKind, parseEntry, queueOf } from "../../../store/rules/replication_queue.ts";
import { findRule } from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import { REPLICATION_BATCH_MAX } from "../../replication/sync/queue_drain.ts";
import type { TargetReport } from "../../replication/sync/target_report.ts";
import type { BucketTarget } from "../../replication/targets/destination.ts";
import { countFailures, loadProgress } from "../../replication/targets/progress.ts";
import type { VersionMove } from "../../replication/format/moved_versions.ts";
import { isSelected } from "../plan/restore_contract.ts";

export interface UnsentChanges {
  /** The keys with unsent changes. The limits of the queue bound their number. */
  readonly keys: ReadonlyMap<string, UnsentKey>;
  /** Whether the copy may also lack changes whose keys or times are unknown. */
  readonly hasOthers: boolean;
  /** Whether the target's rules exclude some of the selected keys. */
  readonly isPartial: boolean;
  /** The earliest possible time of each key's unsent changes, also after the selected time. */
  readonly pending: ReadonlyMap<string, number>;
  /** The unsent moves of each key in the bucket that deletions have completed, oldest first. */
  readonly moves: ReadonlyMap<string, readonly VersionMove[]>;
  /** Whether each key that only the copy has is known to have a record. */
  readonly isRecorded: boolean;
  /** Whether the manifest of the copy's past lists all records. */
  readonly isListed: boolean;
  /** Whether the watcher's reports replace a comparison of each selected file with the catalog. */
  readonly isWatched: boolean;
  /** See `FolderTree.findRemovedEtag`. */
  findRemovedEtag?(key: string, afterMs: number): string | undefined;
}

export interface UnsentKey {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly isDeleted: boolean;
  /** The time of the latest object that the changes have written, or 0. */
  readonly writtenMs: number;
}

/** A selection of up to this size is compared file by file, which also finds unreported changes. */
const COMPARED_KEYS_MAX = 200;

/** Returns the unsent changes of content that were made to a key or folder up to `atMs`. */
export async function findUnsentChanges(
  store: Store<unknown>,
  { bucket, target, report }: BucketTarget & { readonly report: TargetReport | undefined },
  path: string,
  atMs: number,
): Promise<UnsentChanges> {
  const covers = (key: string): boolean => isSelected(path, key);
  const keys = new Map<string, UnsentKey>();
  const pending = new Map<string, number>();
  const addPending = (key: string, timeMs: number): void =>
    void pending.set(key, Math.min(timeMs, pending.get(key) ?? timeMs));
  const add = (key: string, kind: ChangeKind, timeMs: number, objectMs = timeMs): void => {
    if (kind === "update" || timeMs > atMs || !covers(key)) return;
    const old = keys.get(key);
    const change = { lastMs: timeMs, isDeleted: kind === "delete" || kind === "missing" };
    const firstMs = Math.min(timeMs, old?.firstMs ?? Infinity);
    const writtenMs = Math.max(old?.writtenMs ?? 0, change.isDeleted ? 0 : objectMs);
    keys.set(key, { ...(old && old.lastMs > timeMs ? old : change), firstMs, writtenMs });
  };
  const moves = new Map<string, VersionMove[]>();
  const addMove = (key: string, movedTo: string | undefined, atMs: number): void => {
    if (movedTo !== undefined) {
      moves.getOrInsert(key, []).push({ ...parseObjectPath(movedTo), atMs });
    }
  };
  // A failure is stored before its entry leaves the queue, so the queue is read first.
  const queue = queueOf(bucket, target.id);
  let events: readonly QueuedEvent[] = [];
  do {
    events = await store.index.listEvents(queue, REPLICATION_BATCH_MAX, events.at(-1));
    for (const event of events) {
      const { kind, timeMs, unseenMs, writtenMs, movedTo } = parseEntry(event);
      addMove(event.key, movedTo, timeMs);
      addPending(event.key, unseenMs ?? timeMs);
      if (unseenMs !== undefined) add(event.key, "write", unseenMs, 0);
      add(event.key, kind, timeMs, writtenMs);
    }
  } while (events.length === REPLICATION_BATCH_MAX);
  // The stored progress has the details, but the report knows sooner that a gap has been closed.
  const progress = await loadProgress(store, bucket, target);
  const failures = report?.failedObjects === 0 ? [] : progress.failures;
  for (const { key, kind, changesMs = [], unseenMs, movedTo } of failures) {
    addMove(key, movedTo, changesMs.at(-1) ?? Date.now());
    addPending(key, unseenMs ?? changesMs[0] ?? 0);
    if (unseenMs !== undefined) add(key, "write", unseenMs, 0);
    // A failure records only the kind of its last change.
    for (const ms of changesMs) add(key, ms === changesMs.at(-1) ? kind : "write", ms);
  }
  for (const ofKey of moves.values()) ofKey.sort((a, b) => a.atMs - b.atMs);
  const isBehind = report?.isBehind !== false && (progress.isBehind || target.isOverflowed);
  const hasOthers = isBehind || report?.state === "off" ||
    countFailures(progress) > progress.failures.length ||
    failures.some(({ key, changesMs, isDamaged }) =>
      covers(key) && !changesMs?.length && !isDamaged
    );
  const isPartial = !findRule(target, path) && !(path !== "" && findRule(target, `${path}/`));
  // The expiry that follows a comparison records the keys that only the copy has.
  const isRecorded = (progress.past?.expiredMs ?? -1) >= progress.comparedMs;
  const isListed = progress.past?.manifest === "current";
  const mayTrustWatcher = report?.isWatched && atMs < Infinity && !isPartial &&
    !progress.past?.hasTooManyFolders &&
    store.index.fileChanges?.findReported(bucket, atMs) !== undefined;
  const isWatched = mayTrustWatcher === true &&
    await isLarge(store, bucket, path).catch(() => false); // The restore reports a missing disk.
  const findRemovedEtag = (key: string, afterMs: number): string | undefined =>
    store.index.tree?.findRemovedEtag({ bucket, key }, afterMs);
  const limits = { hasOthers, isPartial, isRecorded, isListed, isWatched };
  return { keys, pending, moves, ...limits, findRemovedEtag };
}

async function isLarge(store: Store<unknown>, bucket: string, prefix: string): Promise<boolean> {
  const query = {
    prefix,
    delimiter: "",
    limit: COMPARED_KEYS_MAX,
    after: { kind: "start" },
  } as const;
  return (await store.list(bucket, query)).next !== undefined;
}
