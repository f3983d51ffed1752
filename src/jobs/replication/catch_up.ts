/**
 * Finds the changes that the queue does not contain. A comparison with the target covers new rules
 * and overflows, and a listing of the bucket discovers files that were changed by hand. Neither
 * ever deletes anything on the target.
 */

import { backoffMs } from "../../base/async/backoff.ts";
import { eachLimited, yieldToEventLoop } from "../../base/async/concurrency.ts";
import { sleep } from "../../base/async/timers.ts";
import type { ListPosition } from "../../store/object_store.ts";
import {
  type KeyCopier,
  reasonOf,
  REPLICATION_CONCURRENCY,
  REPLICATION_PROBE_MS_MAX,
  REPLICATION_RETRY_MS,
  type TargetContext,
} from "./key_copier.ts";
import type { Comparison } from "./progress.ts";
import { commonPrefix, findRule } from "../../store/rules/replication_targets.ts";

const SCAN_BATCH = 1000;
const REPLICATION_COMPARE_RETRY_MS_MAX = 86_400_000;
/** The interval of routine comparisons. Each costs one request per object on the target. */
const REPLICATION_COMPARE_INTERVAL_MS = 30 * 86_400_000;
const REPLICATION_SCAN_MS_MIN = 60_000; // the shortest interval between searches for changed files
const REPLICATION_SCAN_SHARE = 100; // the interval as a multiple of a search's duration
const REPLICATION_RESCAN_SHARE = 10; // the corresponding multiple after a changed file was found

export interface CatchUpOptions extends TargetContext {
  readonly copier: KeyCopier;
  /** The time for which writes that started under the previous rules may still commit. */
  readonly settleMs: number;
}

export class CatchUp {
  readonly #options: CatchUpOptions;
  /** The number of consecutive comparisons that were interrupted or left unlisted failures. */
  #retries = 0;
  #lastScan = { endedMs: -Infinity, tookMs: 0 };

  constructor(options: CatchUpOptions) {
    this.#options = options;
  }

  /** Whether `scanFiles` has completed, and so found the files that changed before the start. */
  get hasScanned(): boolean {
    return this.#lastScan.endedMs > -Infinity;
  }

  /** Resumes an interrupted comparison, or runs a new one if it is due. */
  async compare(): Promise<void> {
    const { progress, copier, timers, signal } = this.#options;
    if (progress.comparison === undefined && this.#isComparisonDue()) {
      progress.comparison = { startedMs: timers.now(), unlistedBefore: progress.unlistedFailures };
      progress.unlistedFailures = 0;
    }
    const { comparison } = progress;
    if (comparison === undefined) return;
    try {
      await copier.ready();
      await this.#copyDifferences(comparison);
    } catch (error) {
      if (signal.aborted || await copier.pauseIfDown()) return;
      comparison.error = reasonOf(error);
      return await sleep(
        timers,
        backoffMs(this.#retries++, REPLICATION_RETRY_MS, REPLICATION_PROBE_MS_MAX),
        signal,
      );
    }
    progress.comparison = undefined;
    progress.isBehind = false;
    progress.comparedMs = timers.now();
    progress.syncedMs = Math.max(progress.syncedMs, comparison.startedMs);
    this.#retries = progress.unlistedFailures > 0 ? this.#retries + 1 : 0;
  }

  /**
   * Lists the bucket if that is due. Listing makes the store compare its catalog with the files,
   * and the store queues every file that is new or changed.
   */
  async scanFiles(): Promise<void> {
    const { store, bucket, target, progress, timers, signal } = this.#options;
    const { endedMs, tookMs } = this.#lastScan;
    const restMs = progress.hasFoundFiles
      ? tookMs * REPLICATION_RESCAN_SHARE
      : Math.max(REPLICATION_SCAN_MS_MIN, tookMs * REPLICATION_SCAN_SHARE);
    const startedMs = timers.elapsed();
    if (startedMs < endedMs + restMs) return;
    const query = { prefix: commonPrefix(target), delimiter: "", limit: SCAN_BATCH };
    for (let after: ListPosition | undefined = { kind: "start" }; after !== undefined;) {
      signal.throwIfAborted();
      after = (await store.list(bucket, { ...query, after })).next;
      await yieldToEventLoop();
    }
    progress.hasFoundFiles = false;
    this.#lastScan = { endedMs: timers.elapsed(), tookMs: timers.elapsed() - startedMs };
  }

  #isComparisonDue(): boolean {
    const { progress, target, timers, settleMs } = this.#options;
    if (progress.isBehind) return Math.abs(timers.now() - target.changedMs) >= settleMs;
    const intervalMs = progress.unlistedFailures > 0
      ? backoffMs(this.#retries, REPLICATION_RETRY_MS, REPLICATION_COMPARE_RETRY_MS_MAX)
      : REPLICATION_COMPARE_INTERVAL_MS;
    return Math.abs(timers.now() - progress.comparedMs) >= intervalMs;
  }

  async #copyDifferences(comparison: Comparison): Promise<void> {
    const { bucket, target, destination, copier, signal } = this.#options;
    const { after } = comparison;
    const covers = (key: string): boolean => findRule(target, key) !== undefined;
    const range = { prefix: commonPrefix(target), after, covers };
    for await (const { differences, last } of destination.compare(bucket, range)) {
      await eachLimited(differences, REPLICATION_CONCURRENCY, async ({ key }) => {
        while (!signal.aborted && !await copier.sync({ key, kind: "write" }));
      });
      signal.throwIfAborted();
      comparison.after = last;
      comparison.error = undefined;
    }
  }
}
