/**
 * Finds the changes that the queue does not contain. A comparison with the target covers new rules
 * and overflows, and a listing of the bucket discovers files that were changed by hand. Neither
 * ever deletes anything on the target.
 */

import { backoffMs } from "../../base/async/backoff.ts";
import { eachLimited, yieldToEventLoop } from "../../base/async/concurrency.ts";
import { sleep } from "../../base/async/timers.ts";
import { LIMITS } from "../../base/limits.ts";
import type { ListPosition } from "../../store/object_store.ts";
import { compareBucket } from "../remote/compare_bucket.ts";
import { type KeyCopier, reasonOf, type TargetContext } from "./key_copier.ts";
import type { Comparison } from "./progress.ts";
import { commonPrefix, findRule } from "../../store/rules/replication_targets.ts";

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
        backoffMs(this.#retries++, LIMITS.replicationRetryMs, LIMITS.replicationProbeMsMax),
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
      ? tookMs * LIMITS.replicationRescanShare
      : Math.max(LIMITS.replicationScanMsMin, tookMs * LIMITS.replicationScanShare);
    const startedMs = timers.elapsed();
    if (startedMs < endedMs + restMs) return;
    const query = { prefix: commonPrefix(target), delimiter: "", limit: LIMITS.rescanBatch };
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
      ? backoffMs(this.#retries, LIMITS.replicationRetryMs, LIMITS.replicationCompareRetryMsMax)
      : LIMITS.replicationCompareIntervalMs;
    return Math.abs(timers.now() - progress.comparedMs) >= intervalMs;
  }

  async #copyDifferences(comparison: Comparison): Promise<void> {
    const { store, bucket, target, remote, copier, signal } = this.#options;
    const { after } = comparison;
    const range = { prefix: commonPrefix(target), after, trustsListing: true };
    for await (const { differences, last } of compareBucket(store, bucket, remote, range)) {
      const outdated = differences.filter(({ key, kind }) =>
        kind !== "extra" && findRule(target, key) !== undefined
      );
      await eachLimited(outdated, LIMITS.replicationConcurrency, async ({ key, kind }) => {
        let isMissing = kind === "missing";
        while (!signal.aborted && !await copier.sync({ key, kind: "write", isMissing })) {
          isMissing = false;
        }
      });
      signal.throwIfAborted();
      comparison.after = last;
      comparison.error = undefined;
    }
  }
}
