/** Determines what a copy has not received. The copy itself would present older states as valid. */

import type { QueuedEvent } from "../../store/model.ts";
import { type ChangeKind, parseEntry, queueOf } from "../../store/rules/replication_queue.ts";
import type { Store } from "../../store/store.ts";
import type { BucketTarget } from "./destination.ts";
import { countFailures, loadProgress } from "./progress.ts";
import { REPLICATION_BATCH_MAX } from "./queue_drain.ts";
import type { TargetReport } from "./target_report.ts";

export interface UnsentChanges {
  /** The keys with unsent changes. The limits of the queue bound their number. */
  readonly keys: ReadonlyMap<string, { readonly firstMs: number; readonly isDeleted: boolean }>;
  /** Whether the copy may also lack changes whose keys or times are unknown. */
  readonly hasOthers: boolean;
}

/** Returns the unsent changes of content that were made up to `atMs`. */
export async function findUnsentChanges(
  store: Store<unknown>,
  { bucket, target, report }: BucketTarget & { readonly report: TargetReport | undefined },
  covers: (key: string) => boolean,
  atMs: number,
): Promise<UnsentChanges> {
  const keys = new Map<string, { firstMs: number; lastMs: number; isDeleted: boolean }>();
  const add = (key: string, kind: ChangeKind, timeMs: number): void => {
    if (kind === "update" || timeMs > atMs || !covers(key)) return;
    const old = keys.get(key);
    const change = { lastMs: timeMs, isDeleted: kind === "delete" || kind === "missing" };
    const firstMs = Math.min(timeMs, old?.firstMs ?? Infinity);
    keys.set(key, { ...(old && old.lastMs > timeMs ? old : change), firstMs });
  };
  // A failure is stored before its entry leaves the queue, so the queue is read first.
  const queue = queueOf(bucket, target.id);
  let events: readonly QueuedEvent[] = [];
  do {
    events = await store.index.listEvents(queue, REPLICATION_BATCH_MAX, events.at(-1));
    for (const event of events) {
      const { kind, timeMs, unseenMs } = parseEntry(event);
      if (unseenMs !== undefined) add(event.key, "write", unseenMs);
      add(event.key, kind, timeMs);
    }
  } while (events.length === REPLICATION_BATCH_MAX);
  // The stored progress has the details, but the report knows sooner that a gap has been closed.
  const progress = await loadProgress(store, bucket, target);
  const failures = report?.failedObjects === 0 ? [] : progress.failures;
  for (const { key, kind, changesMs = [], unseenMs } of failures) {
    if (unseenMs !== undefined) add(key, "write", unseenMs);
    // A failure records only the kind of its last change.
    for (const ms of changesMs) add(key, ms === changesMs.at(-1) ? kind : "write", ms);
  }
  const isBehind = report?.isBehind !== false && (progress.isBehind || target.isOverflowed);
  const hasOthers = isBehind || report?.state === "off" ||
    countFailures(progress) > progress.failures.length ||
    failures.some(({ key, changesMs, isDamaged }) =>
      covers(key) && !changesMs?.length && !isDamaged
    );
  return { keys, hasOthers };
}
