/**
 * Finds the changes that the queue does not contain. A comparison with the target covers new rules,
 * overflows and the time under an older release. It never deletes an ordinary copy.
 */

import { backoffMs } from "../../../base/async/backoff.ts";
import { eachLimited } from "../../../base/async/concurrency.ts";
import { admits, type DailyWindow } from "../../../jobs/daily_window.ts";
import {
  type KeyCopier,
  pauseBeforeRetry,
  reasonOf,
  REPLICATION_CONCURRENCY,
  REPLICATION_RETRY_MS,
  type TargetContext,
} from "./key_copier.ts";
import { advance, countObjects } from "./first_copy.ts";
import { readQueue } from "./lost_copies.ts";
import { closeGap } from "./queue_gaps.ts";
import { mergeEntries, noteSynced, REPLICATION_SMALL_PER_SLOT } from "./queue_drain.ts";
import { countFailures, type Progress } from "../targets/progress.ts";
import type { Comparison, ComparisonRecord, FirstCopy } from "../targets/progress_records.ts";
import { type DirtyKey, resetUnlisted } from "../targets/failures.ts";
import { isManifestDue, updateManifest } from "./update_manifest.ts";
import { walk } from "./walk.ts";
import { findRemote } from "../targets/destination.ts";
import { type LocalKey, sizeOf } from "../format/local_keys.ts";
import { REMOTE_PART_BYTES } from "../../remote/source_bytes.ts";
import { Semaphore } from "../../../base/async/semaphore.ts";
import { REMOTE_OPTIMISTIC_BYTES_MAX } from "../../remote/copy_object.ts";

const COMPARE_RETRY_MS_MAX = 86_400_000;
/** The interval of routine comparisons. Each costs one request per object on the target. */
const REPLICATION_COMPARE_INTERVAL_MS = 30 * 86_400_000;

export interface CatchUpOptions extends TargetContext {
  readonly copier: KeyCopier;
  /** The time for which writes that started under the previous rules may still commit. */
  readonly settleMs: number;
}

/** Returns whether the routine comparison is due. A future time counts as one in the past. */
export function isRoutineDue(
  { comparedMs }: Progress,
  window: DailyWindow | undefined,
  nowMs: number,
): boolean {
  const sinceMs = Math.abs(nowMs - comparedMs);
  return admits(window, nowMs - sinceMs + REPLICATION_COMPARE_INTERVAL_MS, nowMs);
}

export class CatchUp {
  readonly #options: CatchUpOptions;
  readonly #record: ComparisonRecord;
  /** The number of consecutive comparisons that were interrupted or left unlisted failures. */
  #retries = 0;
  /** The progress of the first copy at `Comparison.after`. */
  #firstCopy: FirstCopy | undefined;
  /** The sequence number up to which the first comparison copies the new files in the queue. */
  coveredSequence = 0;

  constructor(options: CatchUpOptions) {
    this.#options = options;
    this.#record = options.progress;
    if (this.#record.hasGap) this.#record.isBehind = true;
  }

  /** Resumes an interrupted comparison, or runs a new one if due. Keeps the manifest fresh. */
  async compare(): Promise<void> {
    const { progress, copier, timers, signal } = this.#options;
    if (progress.comparison === undefined && this.#isComparisonDue()) {
      const unlistedBefore = resetUnlisted(progress);
      this.#record.comparison = { startedMs: timers.now(), unlistedBefore };
    }
    const { comparison } = progress;
    if (comparison === undefined) return await this.#renewManifest();
    try {
      await copier.ready();
      await this.#copyDifferences(comparison);
    } catch (error) {
      if (signal.aborted || await copier.pauseIfDown()) return;
      comparison.error = reasonOf(error);
      return await pauseBeforeRetry(this.#options, this.#retries++);
    }
    this.#record.comparison = undefined;
    this.#record.isBehind = false;
    this.#record.hasGap = undefined;
    this.#record.comparedMs = timers.now();
    noteSynced(progress, comparison.startedMs);
    this.#retries = progress.unlistedFailures > 0 ? this.#retries + 1 : 0;
  }

  async #renewManifest(): Promise<void> {
    const { progress, copier, timers, window, signal } = this.#options;
    if (progress.isBehind || !isManifestDue(progress, window, timers.now())) return;
    await copier.ready();
    try {
      await this.#readLock();
      await updateManifest(this.#options);
    } catch {
      // A comparison also ends with a manifest. It retries with backoff, and reports its error.
      if (!signal.aborted && !await copier.pauseIfDown()) this.#record.isBehind = true;
    }
  }

  async #readLock(): Promise<void> {
    const remote = await findRemote(this.#options);
    const { lockDays, isGovernance } = (await remote?.features())?.lock ?? {};
    this.#record.lockDays = lockDays;
    this.#record.isGovernance = isGovernance;
  }

  #isComparisonDue(): boolean {
    const { progress, target, timers, settleMs, window } = this.#options;
    if (progress.isBehind) return Math.abs(timers.now() - target.changedMs) >= settleMs;
    if (progress.unlistedFailures === 0) return isRoutineDue(progress, window, timers.now());
    const retryMs = backoffMs(this.#retries, REPLICATION_RETRY_MS, COMPARE_RETRY_MS_MAX);
    return Math.abs(timers.now() - progress.comparedMs) >= retryMs;
  }

  async #copyDifferences(comparison: Comparison): Promise<void> {
    const { destination, copier, progress, signal } = this.#options;
    const sync = async (dirty: DirtyKey): Promise<void> => {
      while (!signal.aborted && !await copier.sync(dirty));
    };
    await copier.loadCoverage();
    await this.#count(comparison);
    await this.#readLock();
    await this.#copyKeys(comparison, sync);
    if (destination.kind !== "bucket") {
      await destination.complete((key) => sync({ key, kind: "write" }), progress.hasGap === true);
    }
    await closeGap(this.#options, comparison.startedMs, sync);
    await updateManifest(this.#options);
    signal.throwIfAborted();
    if (destination.kind === "mirror" && countFailures(progress) === 0) {
      await destination.recordCompleteTime(comparison.startedMs);
    }
  }

  async #count({ after }: Comparison): Promise<void> {
    const { store: { index: { moves } }, progress: { comparedMs, past } } = this.#options;
    if (comparedMs !== 0 || this.#firstCopy !== undefined) return;
    // A past that already exists needs the times of the entries.
    const coversAll = after === undefined && past?.coverage?.completeMs === undefined;
    this.coveredSequence = coversAll ? Infinity : 0;
    this.#firstCopy = await countObjects(this.#options, after);
    if (coversAll) this.coveredSequence = moves?.lastSequence() ?? 0;
  }

  async #copyKeys(comparison: Comparison, sync: (dirty: DirtyKey) => Promise<void>): Promise<void> {
    const { progress, timers, signal } = this.#options;
    const start = comparison.firstCopy = progress.comparedMs === 0 ? this.#firstCopy : undefined;
    const startMs = timers.elapsed();
    for await (const batch of walk(this.#options, "record", comparison.after)) {
      const outdated = batch.filter(({ kind }) => kind !== "verified").map(({ key }) => key);
      const work = new Map((await this.#addTimes(outdated)).map((dirty) => [dirty.key, dirty]));
      await this.#eachKey(withLargestFirst(batch), async (local) => {
        const dirty = work.get(local.key);
        if (dirty !== undefined) await sync(dirty);
        if (start === undefined || signal.aborted) return;
        const elapsedMs = timers.elapsed() - startMs;
        comparison.firstCopy &&= advance(comparison.firstCopy, local, start, elapsedMs);
      });
      signal.throwIfAborted();
      comparison.after = batch.at(-1)?.key;
      comparison.error = undefined;
      this.#firstCopy = comparison.firstCopy;
    }
  }

  /** Visits more small keys at a time on another server, where each waits for a round trip. */
  #eachKey(keys: readonly LocalKey[], visit: (local: LocalKey) => Promise<void>): Promise<void> {
    const weight = this.#options.destination.kind === "mirror" ? 1 : REPLICATION_SMALL_PER_SLOT;
    const slots = new Semaphore(REPLICATION_CONCURRENCY * weight);
    return eachLimited(keys, slots.total, async (local) => {
      using _slots = await slots.acquire(sizeOf(local) > REMOTE_OPTIMISTIC_BYTES_MAX ? weight : 1);
      await visit(local);
    });
  }

  /** Adds the times that the past needs, because a comparison can overtake the queue. */
  async #addTimes(keys: readonly string[]): Promise<DirtyKey[]> {
    const { store, bucket, target, progress: { past, syncedMs } } = this.#options;
    if (past?.coverage?.completeMs === undefined || keys.length === 0) {
      // The queue can hold every key during the first copy, which is too much to read repeatedly.
      return keys.map((key) => ({ key, kind: "write", unqueuedMs: past && syncedMs }));
    }
    const queued = await readQueue(store, bucket, target);
    return keys.map((key) => {
      const entries = queued.get(key);
      const dirty = entries && mergeEntries(key, entries);
      return { ...dirty, key, kind: dirty?.kind === "found" ? "found" : "write" };
    });
  }
}

/** Moves the largest file to the front, so that the others use the line while it is verified. */
function withLargestFirst(keys: readonly LocalKey[]): readonly LocalKey[] {
  const [largest] = keys.filter((it) => sizeOf(it) > REMOTE_PART_BYTES).sort((a, b) =>
    sizeOf(b) - sizeOf(a)
  );
  return largest ? [largest, ...keys.filter((it) => it !== largest)] : keys;
}
