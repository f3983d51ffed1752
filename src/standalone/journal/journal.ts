/**
 * The journal holds the changes that are committed in the SQLite catalog but not yet durable in the
 * files. A pending entry takes precedence over the key's file, so an object changes atomically when
 * its transaction commits.
 *
 * An entry passes through four states:
 * - committed: it is in the catalog, together with the body if that is small.
 * - durable: the catalog has been synced.
 * - materialized: the file has been written, renamed or removed.
 * - settled: the file would survive a power cut, and the entry is deleted.
 *
 * The remaining entries are replayed at startup. A newer entry for a key supersedes the older one.
 *
 * The response waits until the entry is durable, and a busy server materializes it afterward. In a
 * served folder (`dir=`), the response waits until the entry has settled.
 */

import { allSettled } from "../../base/async/concurrency.ts";
import type { LoopRecords } from "../../base/async/run_record.ts";
import { isDiskFull } from "../../base/disk/files.ts";
import { S3Error } from "../../base/errors.ts";
import { objectId } from "../../store/names.ts";
import type { JournalAction, JournalRow } from "../../store/rows/catalog_rows.ts";
import type { CatalogChange, Durability } from "../catalog/catalog.ts";
import type { ChangedKeys } from "../catalog/changed_keys.ts";
import { removeNewFile } from "../files/folder_access.ts";
import { directoryToPrefix } from "../files/key_path.ts";
import type { TreeChange } from "../files/tree_writer.ts";
import { MATERIALIZE_RETRY_MS } from "../files/write_faults.ts";
import { AppendOrder } from "./append_order.ts";
import { findBaseline, findPredecessors } from "./baseline.ts";
import { EmptiedFolders } from "./emptied_folders.ts";
import { JournalEntries } from "./journal_entries.ts";
import {
  bodyOf,
  changesKeyFile,
  fileUnchanged,
  type JournalEntry,
  journalEntry,
  type PlannedAction,
  writeEntry,
} from "./journal_entry.ts";
import { JOURNAL, Materializer, type MaterializerOptions } from "./materializer.ts";
import { NewDirectories } from "./new_directories.ts";
import { SETTLE_INTERVAL_MS, Settler } from "./settler.ts";
import { MATERIALIZE_SLICE_MS } from "./step_batches.ts";
import { RESTORED } from "../files/temp_files.ts";
import { glance, look } from "../../base/disk/lookups.ts";
import { foldersOf } from "../files/new_paths.ts";

export interface JournalOptions extends Omit<MaterializerOptions, "entries" | "onAttempt"> {
  /** Notifies workers which keys have files that lag behind the catalog. */
  readonly movingFiles?: ChangedKeys | undefined;
  readonly durability: Durability;
  readonly loops?: LoopRecords | undefined;
}

export class Journal {
  readonly appends: AppendOrder;
  readonly #options: JournalOptions;
  readonly #entries: JournalEntries;
  readonly #newDirectories: NewDirectories;
  readonly #emptied: EmptiedFolders;
  readonly #materializer: Materializer;
  readonly #settler: Settler;
  /**
   * The keys with an entry in the open transaction or in one that failed. Their state must be read
   * from the catalog.
   */
  readonly #planned = new Set<string>();
  /** The directories of replayed entries that are not in the catalog yet. */
  #replayed: [bucket: string, prefix: string, path: string][] = [];
  #settleTimer: ReturnType<typeof setTimeout> | undefined;
  #isClosing = false;

  constructor(options: JournalOptions) {
    const { catalog, movingFiles, durability } = options;
    this.#options = options;
    this.#entries = new JournalEntries(movingFiles);
    this.#newDirectories = new NewDirectories(catalog, movingFiles);
    this.#emptied = new EmptiedFolders(options);
    this.#materializer = new Materializer({
      ...options,
      entries: this.#entries,
      onAttempt: (entry, change) => this.#noteAttempt(entry, change),
    });
    this.#settler = new Settler({
      ...options,
      entries: this.#entries,
      newDirectories: this.#newDirectories,
      batches: this.#materializer.batches,
      isStrict: durability === "strict",
      rewrite: (entry) => this.#materializer.materializeNow(entry),
    });
    this.appends = new AppendOrder({
      catalog,
      entries: this.#entries,
      settler: this.#settler,
      isStrict: durability === "strict",
      materializeKey: (bucket, key) => this.materializeKey(bucket, key),
    });
  }

  /**
   * Returns the key's entry if it is committed but not yet materialized. Such an entry takes
   * precedence over the file.
   */
  findPending(bucket: string, key: string): JournalEntry | undefined {
    const entry = this.#entries.find(bucket, key);
    return entry === undefined || entry.isMaterialized ? undefined : entry;
  }

  /**
   * Returns the key's pending action as the open transaction sees it, including its own uncommitted
   * entry.
   */
  findPendingAction(change: CatalogChange, bucket: string, key: string): JournalAction | undefined {
    const id = objectId(bucket, key);
    if (!this.#planned.has(id)) return this.findPending(bucket, key)?.action;
    const row = change.findJournal(bucket, key);
    const entry = this.#entries.find(bucket, key);
    const isMaterialized = entry !== undefined && entry.seq === row?.seq && entry.isMaterialized;
    return isMaterialized ? undefined : row?.action;
  }

  /** Returns the names of the temp files that entries refer to. */
  temps(): string[] {
    return this.#entries.temps();
  }

  /** Returns whether an entry refers to the temp file. */
  usesTemp(name: string): boolean {
    return this.#entries.usesTemp(name);
  }

  /** The number of unsettled entries and the total size of their bodies. */
  get load(): { readonly entries: number; readonly bytes: number } {
    return { entries: this.#entries.size, bytes: this.#entries.bytes };
  }

  /** Whether new writes must wait for entries to settle. */
  get isFull(): boolean {
    // The entries of a stalled disk cannot settle, so the other disks get extra room.
    return this.#materializer.isLoaded(1) &&
      (!this.#options.tree.disks.hasStalled || this.#materializer.isLoaded(5 / 4));
  }

  /** Returns the reason why entries cannot be settled, or undefined if they can. */
  findOutage(): string | undefined {
    const { failure } = this.#settler;
    return failure && `files cannot be synced to disk: ${failure}`;
  }

  /** Waits while the journal is full. Throws SlowDown if it stays full. */
  async admit(): Promise<void> {
    for (let round = 0; this.isFull; round++) {
      if (round >= JOURNAL.admitRoundsMax) throw new S3Error("SlowDown");
      if (this.#settler.size === 0) {
        this.#materializer.materializeWaiting(MATERIALIZE_SLICE_MS);
      }
      await this.#settler.settleBatch();
    }
  }

  /**
   * Adds an entry within a transaction. Pass the result to `scheduleFileChange` once the
   * transaction is durable.
   */
  plan(change: CatalogChange, planned: PlannedAction, isVersioned = false): JournalEntry {
    const id = objectId(planned.bucket, planned.key);
    this.#planned.add(id);
    const entry = writeEntry(change, planned, this.#describeFile(planned, isVersioned));
    change.onCommit(() => {
      this.#planned.delete(id);
      // A file that appeared after this entry's response would pass for another program's work.
      const older = this.#entries.find(planned.bucket, planned.key);
      if (older !== undefined) this.#materializer.batches.recall(older);
      this.#entries.add(entry);
    });
    return entry;
  }

  /** Returns the facts by which a late entry recognizes the file that it is meant to replace. */
  #describeFile(planned: PlannedAction, isVersioned: boolean): Parameters<typeof writeEntry>[2] {
    const { tree } = this.#options;
    const { bucket, key } = planned;
    if (!changesKeyFile(planned)) return {};
    if (planned.action === "append") return { predecessors: [planned.predecessor] };
    if (tree.places.folders.has(bucket)) return { baseline: findBaseline(tree, planned) };
    if (!isVersioned) return {};
    return { predecessors: findPredecessors(tree, planned, this.findPending(bucket, key)) };
  }

  /**
   * Replaces the bucket's pending entries with removals within a transaction, so that their files
   * cannot appear in a later bucket with the same name.
   */
  planCancellation(change: CatalogChange, bucket: string): JournalEntry[] {
    const waiting = this.#entries.list().filter((entry) =>
      entry.bucket === bucket && changesKeyFile(entry) &&
      !entry.isMaterialized
    );
    return waiting.map(({ key }) => this.plan(change, { bucket, key, action: "remove" }));
  }

  /** Hands a durable entry to the Materializer. Call this in commit order. */
  scheduleFileChange(entry: JournalEntry): void {
    this.#options.tree.temps.discardInBackground(entry.obsoleteTemps.splice(0));
    this.#materializer.schedule(entry);
    entry.acknowledgedMs = Date.now();
  }

  /**
   * Waits for as much of a scheduled entry as must precede the response: an append, a step on a
   * separate disk, and its settling in a served folder. Throws ServiceUnavailable if the latter fails.
   * The caller must then check `JournalEntry.withdrawal`.
   */
  finish(entry: JournalEntry): Promise<void> | undefined {
    return entry.baseline ? this.#settle(entry) : this.#materializer.sent.find(entry);
  }

  async #settle(entry: JournalEntry): Promise<void> {
    await this.#materializer.sent.find(entry);
    if (entry.isMaterialized) await this.#settler.settleEntry(entry);
    if (!this.#entries.isCurrent(entry) && !entry.isOverruled) return;
    this.#settleSoon();
    if (entry.isOverruled && entry.yieldsToOwner) throw new S3Error("PreconditionFailed");
    throw fileUnchanged();
  }

  /**
   * Materializes the key's pending entry, which must be durable. Throws ServiceUnavailable if that
   * fails.
   */
  async materializeKey(bucket: string, key: string): Promise<void> {
    const entry = this.findPending(bucket, key);
    if (entry === undefined) return;
    this.#materializer.materializeNow(entry);
    await this.#materializer.sent.find(entry);
    const isLeft = !entry.isMaterialized && this.#entries.isCurrent(entry);
    if (isLeft) throw fileUnchanged();
  }

  /**
   * Makes the bytes of the key's file durable, if only the journal has a durable copy so far. Call
   * this before syncing a hard link to the file, because the kernel reports a failure only once.
   */
  async syncFile(bucket: string, key: string): Promise<void> {
    const entry = this.#entries.find(bucket, key);
    if (entry === undefined || this.#options.durability !== "strict") return;
    await this.#settler.syncWritten(entry);
  }

  /** Records in the catalog the directories that materialization has created. */
  recordNewDirectories(): Promise<void> {
    return this.#newDirectories.record();
  }

  /** Returns the body of a pending `write` or small `append`. */
  bodyOf(entry: JournalEntry): Uint8Array<ArrayBuffer> {
    return bodyOf(entry, this.#options.catalog);
  }

  /**
   * Loads the unfinished entries at startup. They are materialized in the background, and reads use
   * the journal until then.
   */
  async replay(): Promise<void> {
    const { catalog } = this.#options;
    const rows = catalog.read.listJournal();
    if (rows.length === 0) return;
    const folders = await glance(() => rows.map((row) => this.#foldersOf(row)));
    rows.forEach((row, at) => this.#noteFolders(row, folders[at] ?? []));
    await this.#recordReplayed();
    const entries = rows.map(journalEntry);
    for (const entry of entries) this.#entries.add(entry);
    this.#materializer.resume(entries);
  }

  /**
   * Materializes and settles all entries. Entries that fail remain for a later retry. It waits for
   * the running fsyncs of a stalled disk only if `bucket` is on it.
   */
  async flush(bucket?: string): Promise<void> {
    this.#materializer.materializeWaiting(Infinity);
    await this.#materializer.sent.idle();
    const disk = bucket === undefined ? undefined : this.#options.tree.disks.of(bucket);
    await this.#settler.settleAll(disk);
    await this.#emptied.idle(bucket);
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    clearTimeout(this.#settleTimer);
    await allSettled([this.#materializer.close(), this.flush()]);
    await this.#settler.idle();
    await this.#emptied.idle();
    this.#materializer.batches[Symbol.dispose]();
    await this.#options.tree.temps.waitForDeletions();
  }

  /** Returns the directories that the entry may have created before a crash. */
  #foldersOf({ bucket, key, action }: JournalRow): string[] {
    const mayCreate = action === "makeBucket" || changesKeyFile({ key, action });
    return mayCreate ? foldersOf(this.#options.tree, bucket, key) : [];
  }

  /** Notes the directories of a replayed entry, and removes an unfinished file from each. */
  #noteFolders({ bucket, action }: JournalRow, paths: string[]): void {
    const { tree } = this.#options;
    // On a separate disk, that file is left to the scan, because the start must not wait for it.
    const isCleaned = (action === "write" || action === "move") && !tree.disks.isSeparate(bucket);
    for (const path of paths) {
      if (isCleaned) removeNewFile(tree, bucket, path);
      const prefix = directoryToPrefix(path);
      if (prefix !== undefined) this.#replayed.push([bucket, prefix, path]);
    }
  }

  /** Makes the next listing scan those directories. On a full disk, they wait for the next call. */
  async #recordReplayed(): Promise<void> {
    try {
      await this.#options.catalog.transact((change) => {
        for (const directory of this.#replayed) change.addDirectory(...directory);
      });
      this.#replayed = [];
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
  }

  #noteAttempt(entry: JournalEntry, change: TreeChange | undefined): void {
    if (change !== undefined) {
      if (change.file !== undefined && !change.hasMtime) {
        this.#recordMtime(entry, change.file).catch((error) =>
          this.#options.onFault("recording the time of a file", error)
        );
      }
      this.#newDirectories.add(change.made);
      this.#settler.add(entry, change.touched);
      if (change.emptied !== undefined) this.#emptied.add(entry.bucket, change.emptied);
      this.#options.tree.temps.discardInBackground(change.trash);
    }
    this.#settleSoon();
  }

  /** Records the mtime of a new file, if the file system has refused or rounded the planned one. */
  async #recordMtime(entry: JournalEntry, path: string): Promise<void> {
    const { catalog, files } = this.#options;
    const { bucket, key } = entry;
    // A restored version may have been edited through a hard link, which only a hash can tell.
    if (entry.temp?.endsWith(RESTORED)) return;
    await look(() => {
      const stat = files.statExpected(path);
      if (stat === undefined || stat.mtimeMs === entry.mtime) return;
      return catalog.transact((change) => {
        const row = change.findObject(bucket, key);
        const isCurrent = change.findJournal(bucket, key)?.seq === entry.seq;
        if (row?.mtime === entry.mtime && isCurrent) {
          change.updateObject({ ...row, mtime: stat.mtimeMs });
        }
      });
    });
  }

  #settleSoon(): void {
    if (this.#settleTimer !== undefined || this.#isClosing) return;
    const delay = this.#hasSettleBacklog() && !this.#settler.isBlocked
      ? 0
      : this.#materializer.hasFailed
      ? MATERIALIZE_RETRY_MS
      : SETTLE_INTERVAL_MS;
    this.#settleTimer = setTimeout(() => {
      this.#settleTimer = undefined;
      void this.#settleAgain();
    }, delay);
  }

  /**
   * Retries failed entries, then settles if the journal is idle or has a large backlog. Syncing
   * earlier would waste work on files that are about to be replaced, and would delay commits under
   * load.
   */
  async #settleAgain(): Promise<void> {
    const settler = this.#settler;
    if (this.#replayed.length > 0) {
      await this.#recordReplayed()
        .catch((error) => this.#options.onFault("recording directories", error));
    }
    this.#materializer.retryFailed();
    while (settler.size > 0 && (this.#hasSettleBacklog() || settler.isQuiet) && !this.#isClosing) {
      const before = settler.size;
      await settler.settleBatch();
      if (settler.isBlocked && settler.size >= before) break;
    }
    const unwritten = this.#materializer.hasFailed ? "some files cannot be written" : undefined;
    this.#options.loops?.noteRun("settling the journal", settler.failure ?? unwritten);
    if (settler.size > 0 || this.#materializer.hasFailed) this.#settleSoon();
  }

  #hasSettleBacklog(): boolean {
    return this.#settler.size >= JOURNAL.entriesMax / 4 || this.#materializer.isLoaded(1 / 2);
  }
}
