/**
 * Tracks the periods in which changes missed the queue, as in an overflow. A comparison finds their
 * results but not their times, so a restore must not trust the past within such a gap.
 */

import { eachLimited } from "../../../base/async/concurrency.ts";
import type { Timers } from "../../../base/async/timers.ts";
import { targetsOf } from "../../../store/rules/replication_targets.ts";
import {
  INSPECT_CONCURRENCY,
  listExtras,
  type OpenTarget,
  usePastOf,
} from "../targets/destination.ts";
import type { PastProgress, Progress } from "../targets/progress.ts";
import type { Coverage } from "../past/bucket_past.ts";
import { isCopied } from "../past/past_keeper.ts";
import { eachPast, findIntactBucketPast } from "../past/past_storage.ts";
import { findDetachedMs, findRemoval, forgetRemoval } from "../targets/removed_targets.ts";
import type { CoverageRecord } from "../targets/progress_records.ts";

interface GapContext extends OpenTarget {
  readonly progress: Progress;
  readonly timers: Timers;
  readonly signal: AbortSignal;
}

type Sync = (dirty: { key: string; kind: "write" | "missing" }) => Promise<void>;

/** Records that changes from this time on may be missing from the queue. */
export function openGap(past: PastProgress | undefined, fromMs: number): void {
  if (!past?.keepMs) return;
  setUnqueued(past, Math.min(fromMs, past.unqueuedMs ?? Infinity));
  const gaps = past.coverage?.gaps ?? [];
  if (gaps.some((gap) => gap.untilMs === undefined && gap.fromMs <= fromMs)) return;
  const closed = gaps.filter(({ untilMs }) => untilMs !== undefined);
  setCoverage(past, { ...past.coverage, gaps: [{ fromMs }, ...closed] });
}

/** Reads the coverage from a target that may be new, emptied, or added again after a removal. */
export async function loadCoverage(
  { store, bucket, destination, target, progress }: GapContext,
): Promise<void> {
  const { past, isBehind } = progress;
  if (!past?.keepMs || !isBehind) return;
  const record = await usePastOf(destination, findIntactBucketPast);
  const { gaps = [], completeMs: knownMs } = past.coverage ?? {};
  if (!record?.keepMs) return setCoverage(past, { gaps });
  if (knownMs !== undefined || record.coverage?.completeMs === undefined) return;
  const { completeMs, gaps: recorded } = record.coverage;
  const own: CoverageRecord = past;
  own.coverage = { completeMs, gaps: [...gaps, ...recorded] };
  const removal = await findRemoval(store, bucket, target.id);
  if (removal !== undefined) return openGap(past, removal.unsentMs);
  if (completeMs >= target.addedMs) return;
  const detachedMs = await findDetachedMs(store) ?? 0;
  const isRecorded = recorded.some(({ fromMs }) => fromMs >= detachedMs);
  if (detachedMs > completeMs && !isRecorded) openGap(past, detachedMs);
  // A server that has replaced a lost one does not know when the copy stopped receiving changes.
  setUnqueued(past, completeMs);
}

/** Ends the first copy and the open gap, after a comparison that started at `startedMs`. */
export async function closeGap(context: GapContext, startedMs: number, sync: Sync): Promise<void> {
  const { store, bucket, target, progress, timers, signal } = context;
  const { past } = progress;
  const isFirst = past?.coverage?.completeMs === undefined;
  if (!past?.keepMs || (!isFirst && past.unqueuedMs === undefined)) return;
  if (past.unqueuedMs !== undefined) await syncPresence(context, sync);
  const isQueuing = targetsOf((await store.findBucket(bucket))?.settings)
    .some((it) => it.id === target.id && it.changedMs === target.changedMs && !it.isOverflowed);
  signal.throwIfAborted();
  // Another comparison follows in each of these cases.
  if (!isQueuing || progress.unlistedFailures > 0 || (past.unqueuedMs ?? 0) > startedMs) return;
  const nowMs = timers.now();
  const { completeMs = nowMs, gaps = [] } = past.coverage ?? {};
  const closed = gaps.map(({ fromMs, untilMs = nowMs }) => ({ fromMs, untilMs }));
  const kept = closed.filter((it) => it.untilMs > (past.horizonMs ?? 0));
  setCoverage(past, { completeMs, gaps: kept });
  setUnqueued(past, undefined);
  await forgetRemoval(store, bucket, target.id);
}

/** Notes that the bucket's record has this coverage. A later coverage stays due. */
export function noteCoverageRecorded(past: CoverageRecord, coverage: Coverage | undefined): void {
  if (past.coverage === coverage) past.hasNewCoverage = undefined;
}

/** Notes that the bucket's record may lack the present coverage. */
export function noteCoverageDue(past: CoverageRecord): void {
  past.hasNewCoverage = true;
}

function setUnqueued(past: CoverageRecord, unqueuedMs: number | undefined): void {
  past.unqueuedMs = unqueuedMs;
}

function setCoverage(past: CoverageRecord, coverage: Coverage): void {
  past.coverage = coverage;
  noteCoverageDue(past);
}

/** Records the keys that vanished or returned. A comparison skips them, as their copies remain. */
async function syncPresence(
  { store, bucket, target, destination, signal }: GapContext,
  sync: Sync,
): Promise<void> {
  await usePastOf(destination, async (storage) => {
    await eachPast(storage, signal, async ({ key, states: [last] }) => {
      const exists = (await store.index.find({ bucket, key }))?.kind === "object";
      if (exists === (last?.id === undefined)) {
        await sync({ key, kind: exists ? "write" : "missing" });
      }
    });
    for await (const keys of listExtras(destination, target)) {
      await eachLimited(keys, INSPECT_CONCURRENCY, async (key) => {
        if (await isCopied(storage, key)) await sync({ key, kind: "missing" });
      });
    }
  });
}
