/**
 * Applies durable journal entries to the files.
 *
 * Under light load a file is materialized before the response is sent. Under heavy load
 * materialization gets only a small share of the thread until the server is idle, so a version that
 * is overwritten in the meantime never becomes a file.
 */

import { yieldToEventLoop } from "../../base/async/concurrency.ts";
import { TokenBucket } from "../../base/async/token_bucket.ts";
import { MiB } from "../../base/limits.ts";
import type { TreeChange } from "../files/tree_writer.ts";
import type { WriteFaults } from "../files/write_faults.ts";
import { materialize } from "./apply_entry.ts";
import type { JournalEntries } from "./journal_entries.ts";
import { idOf, type JournaledFiles, type JournalEntry } from "./journal_entry.ts";

/** The journal's capacity, and the waits for space in it before a write gets SlowDown. */
export const JOURNAL = { entriesMax: 16_384, admitRoundsMax: 200 };
const JOURNAL_BYTES_MAX = 128 * MiB;
export const EAGER_MATERIALIZE_BURST = 64; // the burst of writes that are materialized immediately
const EAGER_MATERIALIZE_PER_SECOND = 64; // the sustained rate of such writes
export const MATERIALIZE_IDLE_MS = 50; // the idle time after which deferred writes are materialized
const MATERIALIZE_BUSY_SLICE_MS = 2; // the time slice for materializing under load
const MATERIALIZE_BUSY_DELAY_MS = 1_000; // the age at which a write is materialized under load
export const MATERIALIZE_SLICE_MS = 5; // the time slice for materializing when idle

export interface MaterializerOptions extends JournaledFiles {
  readonly entries: JournalEntries;
  readonly faults: WriteFaults;
  /** Called after each attempt, with the entry's effects if it succeeded. */
  readonly onAttempt: (entry: JournalEntry, change: TreeChange | undefined) => void;
}

export class Materializer {
  readonly #options: MaterializerOptions;
  /** The entries that await materialization, by object id, with the longest-waiting key first. */
  readonly #waiting = new Map<string, JournalEntry>();
  /** The rate limit for materializing files before the response is sent. */
  readonly #immediateBudget = new TokenBucket(
    EAGER_MATERIALIZE_BURST,
    EAGER_MATERIALIZE_PER_SECOND,
  );
  /** The entries whose materialization failed, until `retryFailed` queues them again. */
  readonly #failed: JournalEntry[] = [];
  #waitTimer: ReturnType<typeof setTimeout> | undefined;
  #scheduledAtMs = -Infinity;
  #draining: Promise<void> | undefined;
  #isClosing = false;

  constructor(options: MaterializerOptions) {
    this.#options = options;
  }

  get hasFailed(): boolean {
    return this.#failed.length > 0;
  }

  /** Materializes an entry immediately under light load, and otherwise queues it. */
  schedule(entry: JournalEntry): void {
    this.#scheduledAtMs = performance.now();
    this.#waiting.set(idOf(entry), entry);
    if (this.#isImmediate(entry)) return this.materializeNow(entry);
    // Retaining the bodies of a burst would cost up to JOURNAL_BYTES_MAX of memory.
    entry.body = undefined;
    if (this.isLoaded(1 / 2)) this.#draining ??= this.#drain();
    else this.#waitForIdle();
  }

  /** Starts materializing the entries that an earlier process left. */
  resume(entries: readonly JournalEntry[]): void {
    for (const entry of entries) this.#waiting.set(idOf(entry), entry);
    this.#draining ??= this.#drain();
  }

  /** Queues the failed entries whose backoff has elapsed, and materializes one slice. */
  retryFailed(): void {
    const { entries, faults } = this.#options;
    for (const entry of this.#failed.splice(0)) {
      if (!entries.isCurrent(entry)) continue;
      if (faults.isDue(entry.bucket)) this.#waiting.set(idOf(entry), entry);
      else this.#failed.push(entry);
    }
    if (this.#draining === undefined) this.materializeWaiting(MATERIALIZE_SLICE_MS);
  }

  /**
   * Spends up to `budgetMs` materializing the entries whose files have been outdated since
   * `sinceMs` or earlier.
   */
  materializeWaiting(budgetMs: number, sinceMs = Infinity): void {
    const end = performance.now() + budgetMs;
    for (const entry of this.#waiting.values()) {
      if (entry.behindSinceMs > sinceMs) break;
      this.materializeNow(entry);
      if (performance.now() > end) break;
    }
  }

  /** Materializes an entry. After a failure, the entry stays pending and is retried later. */
  materializeNow(entry: JournalEntry): void {
    const { entries, onAttempt } = this.#options;
    this.#waiting.delete(idOf(entry));
    if (entries.isCurrent(entry) && !entry.isMaterialized) onAttempt(entry, this.#attempt(entry));
  }

  /**
   * Returns whether the journal has reached the given fraction of its limits. Entries that failed
   * to materialize do not count, so that they cannot block other writes.
   */
  isLoaded(part: number): boolean {
    const { entries } = this.#options;
    const failedBytes = this.#failed.reduce((sum, entry) => sum + entry.size, 0);
    return entries.size - this.#failed.length >= part * JOURNAL.entriesMax ||
      entries.bytes - failedBytes >= part * JOURNAL_BYTES_MAX;
  }

  /** Stops deferring entries. Resolves when no background work remains. */
  async close(): Promise<void> {
    this.#isClosing = true;
    clearTimeout(this.#waitTimer);
    await this.#draining;
  }

  /** Returns whether the whole queue should be materialized now. */
  #isDue(): boolean {
    return this.isLoaded(1 / 2) ||
      performance.now() - this.#scheduledAtMs >= MATERIALIZE_IDLE_MS;
  }

  /**
   * Returns whether to materialize the entry immediately. Changes to a bucket's directory are never
   * deferred, because the directory must exist before its files. Neither are the files of a served
   * folder.
   */
  #isImmediate({ action, baseline }: JournalEntry): boolean {
    if (baseline !== undefined) return true;
    if (action === "makeBucket" || action === "removeBucket" || this.#isClosing) return true;
    return this.#waiting.size === 1 && this.#immediateBudget.take(this.#scheduledAtMs);
  }

  #waitForIdle(): void {
    if (this.#waiting.size === 0 || this.#draining !== undefined || this.#isClosing) return;
    this.#waitTimer ??= setTimeout(() => {
      this.#waitTimer = undefined;
      if (this.#isDue()) {
        this.#draining ??= this.#drain();
      } else {
        this.materializeWaiting(
          MATERIALIZE_BUSY_SLICE_MS,
          performance.now() - MATERIALIZE_BUSY_DELAY_MS,
        );
        this.#waitForIdle();
      }
    }, MATERIALIZE_IDLE_MS);
  }

  /** Materializes the queue in slices while it is due, yielding to requests in between. */
  async #drain(): Promise<void> {
    do {
      this.materializeWaiting(MATERIALIZE_SLICE_MS);
      await yieldToEventLoop();
    } while (this.#waiting.size > 0 && this.#isDue());
    this.#draining = undefined;
    this.#waitForIdle();
  }

  #attempt(entry: JournalEntry): TreeChange | undefined {
    const { catalog, entries, faults } = this.#options;
    try {
      const [next] = this.#waiting.values();
      const change = materialize(entry, this.#options, next);
      entries.markMaterialized(entry);
      faults.noteSuccess(entry.bucket, entry.key);
      if (entry.action === "removeBucket") faults.forget(entry.bucket);
      const path = entry.action === "write" ? change.file : undefined;
      entry.written = path === undefined ? undefined : { path };
      return change;
    } catch (error) {
      this.#failed.push(entry);
      if (catalog.file.isInPlace()) faults.noteFailure(entry.bucket, entry.key, error);
      return undefined;
    } finally {
      entry.body = undefined;
    }
  }
}
