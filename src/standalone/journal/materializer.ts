/**
 * Applies durable journal entries to the files.
 *
 * Under light load a file is materialized before the response is sent. Under heavy load only a few
 * entries are materialized until the server is idle or the journal is half full, so a version that
 * is overwritten in the meantime never becomes a file. Deferred entries are applied in batches.
 * The entries of a separate disk are never deferred, because its worker applies them. Neither are
 * appends, so that `tail -f` shows them.
 */

import { TimeSlice, yieldToEventLoop } from "../../base/async/concurrency.ts";
import { TokenBucket } from "../../base/async/token_bucket.ts";
import { MiB } from "../../base/limits.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { directoriesOf, keyToPath } from "../files/key_path.ts";
import type { TreeChange } from "../files/tree_writer.ts";
import type { WriteFaults } from "../files/write_faults.ts";
import { findNeighbor, materialize } from "./apply_entry.ts";
import type { JournalEntries } from "./journal_entries.ts";
import { idOf, type JournaledFiles, type JournalEntry, writesBytes } from "./journal_entry.ts";
import { MATERIALIZE_SLICE_MS, StepBatches } from "./step_batches.ts";
import { SentEntries } from "./sent_entries.ts";

/** The journal's capacity, and the waits for space in it before a write gets SlowDown. */
export const JOURNAL = { entriesMax: 16_384, admitRoundsMax: 200 };
const JOURNAL_BYTES_MAX = 128 * MiB;
export const EAGER_MATERIALIZE_BURST = 64; // the burst of writes that are materialized immediately
const EAGER_MATERIALIZE_PER_SECOND = 64; // the sustained rate of such writes
export const MATERIALIZE_IDLE_MS = 50; // the idle time after which deferred writes are materialized
/** The size of a batch while the queue is due, and of the one per idle time under load. */
const BATCH_ENTRIES = { due: 512, busy: 8 };
const MATERIALIZE_BUSY_DELAY_MS = 1_000; // the age at which a write is materialized under load

export interface MaterializerOptions extends JournaledFiles {
  readonly catalog: Catalog;
  readonly entries: JournalEntries;
  readonly faults: WriteFaults;
  /** Whether bursts may start a `FileThread`, which needs memory and bypasses `files`. */
  readonly usesFileThread?: boolean | undefined;
  /** Called after each attempt, with the entry's effects if it succeeded. */
  readonly onAttempt: (entry: JournalEntry, change: TreeChange | undefined) => void;
}

export class Materializer {
  readonly batches: StepBatches;
  readonly sent: SentEntries;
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
    this.batches = new StepBatches({
      ...options,
      onApplied: (entry, change) => {
        if (this.#isWaiting(entry)) this.#waiting.delete(idOf(entry));
        this.#noteSuccess(entry, change);
        options.onAttempt(entry, change);
      },
    });
    this.sent = new SentEntries({
      ...options,
      onResult: (entry, { change, isOverruled, withdrawal, notices }) => {
        for (const notice of notices) options.onFault(notice, undefined);
        entry.isOverruled = isOverruled;
        entry.withdrawal = withdrawal;
        if (options.entries.isCurrent(entry)) this.#noteSuccess(entry, change);
        options.onAttempt(entry, change);
      },
      onError: (entry, error) => {
        if (options.entries.isCurrent(entry)) this.#noteFailure(entry, error);
        options.onAttempt(entry, undefined);
      },
    });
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

  /** Spends up to `budgetMs` materializing entries on this thread. */
  materializeWaiting(budgetMs: number): void {
    const end = performance.now() + budgetMs;
    for (const entry of this.#waiting.values()) {
      this.materializeNow(entry);
      if (performance.now() > end) break;
    }
  }

  /** Materializes an entry. After a failure, the entry stays pending and is retried later. */
  materializeNow(entry: JournalEntry): void {
    const { entries, tree, onAttempt } = this.#options;
    this.#waiting.delete(idOf(entry));
    if (!entry.isMaterialized) this.batches.recall(entry);
    if (!entries.isCurrent(entry) || entry.isMaterialized || this.sent.find(entry)) return;
    if (entry.action === "append" || tree.disks.isSeparate(entry.bucket)) this.sent.send(entry);
    else onAttempt(entry, this.#attempt(entry));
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
  #isImmediate({ bucket, action, baseline }: JournalEntry): boolean {
    if (baseline !== undefined || this.#options.tree.disks.isSeparate(bucket)) return true;
    if (action === "makeBucket" || action === "removeBucket") return true;
    if (action === "append" || this.#isClosing) return true;
    return this.#waiting.size === 1 && this.#immediateBudget.take(this.#scheduledAtMs);
  }

  #waitForIdle(): void {
    if (this.#waiting.size === 0 || this.#draining !== undefined || this.#isClosing) return;
    this.#waitTimer ??= setTimeout(() => {
      this.#waitTimer = undefined;
      this.#draining ??= this.#drain();
    }, MATERIALIZE_IDLE_MS);
  }

  /** Materializes one batch, and more while the queue is due. */
  async #drain(): Promise<void> {
    await this.#materializeBatch();
    while (this.#waiting.size > 0 && this.#isDue()) {
      await yieldToEventLoop();
      await this.#materializeBatch();
    }
    this.#draining = undefined;
    this.#waitForIdle();
  }

  async #materializeBatch(): Promise<void> {
    const isDue = this.#isDue();
    const sinceMs = isDue ? Infinity : performance.now() - MATERIALIZE_BUSY_DELAY_MS;
    const batch = this.#waiting.values().take(BATCH_ENTRIES[isDue ? "due" : "busy"])
      .filter((entry) => entry.behindSinceMs <= sinceMs).toArray();
    const { catalog, entries } = this.#options;
    const isPending = (entry: JournalEntry): boolean =>
      this.#isWaiting(entry) && entries.isCurrent(entry) && !entry.isMaterialized;
    // The file thread opens the catalog by its path.
    if (batch.length > 1 && catalog.file.isInPlace()) {
      await this.batches.apply(batch, isPending, (entry) => this.materializeNow(entry));
    }
    const turn = new TimeSlice(MATERIALIZE_SLICE_MS);
    for (const entry of batch) {
      if (turn.isOver) await turn.rest();
      if (this.#isWaiting(entry)) this.materializeNow(entry);
    }
  }

  #isWaiting(entry: JournalEntry): boolean {
    return this.#waiting.get(idOf(entry)) === entry;
  }

  #noteSuccess(entry: JournalEntry, change: TreeChange): void {
    const { entries, faults } = this.#options;
    entries.markMaterialized(entry);
    faults.noteSuccess(entry.bucket, entry.key);
    if (entry.action === "removeBucket") faults.forget(entry.bucket);
    const path = writesBytes(entry) ? change.file : undefined;
    entry.written = path === undefined ? undefined : { path };
    if (entry.isOverruled || entry.withdrawal) this.#noteEdit(entry);
  }

  /** The file that won may have the upload's size and time, and must not pass for damage. */
  #noteEdit({ bucket, key, seq }: JournalEntry): void {
    const { catalog, isSnapshot, onFault } = this.#options;
    if (isSnapshot) return;
    catalog.transact((change) => {
      // Only a scan finds a file whose row was deleted, and its directory may be unchanged.
      change.setDirectoryMtime(bucket, directoriesOf(keyToPath(key)).at(-1)?.prefix ?? "", null);
      const row = change.findObject(bucket, key);
      if (row === undefined || change.findJournal(bucket, key)?.seq !== seq) return;
      change.updateObject({ ...row, ctime: -1 });
    }).catch((error) => onFault("recording an edit", error));
  }

  #noteFailure(entry: JournalEntry, error: unknown): void {
    const { catalog, faults } = this.#options;
    this.#failed.push(entry);
    if (catalog.file.isInPlace()) faults.noteFailure(entry.bucket, entry.key, error);
  }

  #attempt(entry: JournalEntry): TreeChange | undefined {
    const { catalog, tree } = this.#options;
    try {
      tree.names.lock();
      const [next] = this.#waiting.values();
      const neighborOf = (prefix: string) => findNeighbor(catalog, entry, prefix, next);
      const change = materialize(entry, this.#options, neighborOf);
      this.#noteSuccess(entry, change);
      return change;
    } catch (error) {
      this.#noteFailure(entry, error);
      return undefined;
    } finally {
      entry.body = undefined;
    }
  }
}
