/** Syncs the files of materialized journal entries, and then deletes the entries. */

import { Batches } from "../../base/async/batches.ts";
import { eachLimited, TimeSlice } from "../../base/async/concurrency.ts";
import type { Disk } from "../../base/disk/disk.ts";
import { look } from "../../base/disk/lookups.ts";
import { isDeep } from "../../base/disk/paths.ts";
import { systemReason } from "../../base/start_error.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { JournalEntries } from "./journal_entries.ts";
import {
  fileUnchanged,
  idOf,
  type JournaledFiles,
  type JournalEntry,
  writesBytes,
} from "./journal_entry.ts";
import type { NewDirectories } from "./new_directories.ts";
import type { StepBatches } from "./step_batches.ts";
import { FSYNC_CONCURRENCY } from "../../base/disk/files.ts";
import { sleep, systemTimers } from "../../base/async/timers.ts";

export const SETTLE_BATCH_MAX = 512; // materialized files flushed per batch
export const SETTLE_INTERVAL_MS = 1_000;
const LOST_DISK = Symbol();
const EMPTY_BATCH_MS = 100; // the pause of a caller that waits for a stalled disk
/** The batches of one disk that requests wait for. The second one syncs while the first commits. */
const AWAITED_BATCHES = 2;

export interface SettlerOptions extends Pick<JournaledFiles, "tree" | "files" | "onFault"> {
  readonly catalog: Catalog;
  readonly entries: JournalEntries;
  readonly newDirectories: NewDirectories;
  readonly batches: StepBatches;
  readonly isStrict: boolean;
  /** Materializes an entry again, because the fsync of its file failed. */
  readonly rewrite: (entry: JournalEntry) => void;
}

/**
 * A materialized entry that has not settled, with the directories to sync for it and for the
 * entries that it superseded.
 */
interface Materialized {
  readonly entry: JournalEntry;
  readonly touched: readonly string[];
}

export class Settler {
  readonly #options: SettlerOptions;
  /** The entries that await settling, by object id, oldest first. */
  readonly #materialized = new Map<string, Materialized>();
  /** The ids of the entries that remain in the journal because settling them failed. */
  readonly #unsettled = new Set<string>();
  #addedAtMs = 0;
  #settling: Promise<void> | undefined;
  /** The parts of batches that are in flight. A part outlives its batch if its disk stalls. */
  readonly #parts = new Map<Promise<void>, Disk>();
  /** The entries of served folders whose requests wait for them, by disk. */
  readonly #awaited = new WeakMap<Disk, Batches<JournalEntry, void>>();
  #failure: string | undefined;
  #hasLostDisk = false;

  constructor(options: SettlerOptions) {
    this.#options = options;
  }

  /** The number of entries that await settling. */
  get size(): number {
    return this.#materialized.size;
  }

  /** The reason why settling fails. It is cleared when the affected entries have settled. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Whether entries have failed to settle, so that an immediate retry would be in vain. */
  get isBlocked(): boolean {
    return this.#failure !== undefined || this.#hasLostDisk;
  }

  /** Whether no entry has been added recently. */
  get isQuiet(): boolean {
    return performance.now() - this.#addedAtMs >= SETTLE_INTERVAL_MS;
  }

  /** Queues a materialized entry. `touched` lists the directories that it modified. */
  add(entry: JournalEntry, touched: readonly string[]): void {
    const id = idOf(entry);
    const older = this.#materialized.get(id);
    this.#materialized.delete(id);
    this.#materialized.set(id, { entry, touched: union(touched, older?.touched) });
    this.#addedAtMs = performance.now();
  }

  /** Settles the oldest entries, or joins the batch in flight. Never rejects. */
  settleBatch(): Promise<void> {
    return this.#settling ??= this.#settleOldest()
      .finally(() => this.#settling = undefined);
  }

  /**
   * Attempts every present entry, even if other callers add entries or start batches meanwhile.
   * Of the stalled disks, it waits only for `own`, so that they delay no other bucket.
   */
  async settleAll(own?: Disk): Promise<void> {
    let left = this.size;
    const parts = Array.from(
      this.#parts,
      ([part, disk]) => disk === own ? part : disk.withoutStalling(() => part),
    );
    await Promise.all([this.#settling, ...parts]);
    while (this.size > 0 || (left > 0 && this.#settling !== undefined)) {
      const before = this.size;
      await this.settleBatch();
      left -= SETTLE_BATCH_MAX;
      if (left <= 0 && this.size >= before) return;
    }
  }

  /** Settles an entry together with the others that requests wait for. Never rejects. */
  settleEntry(entry: JournalEntry): Promise<void> {
    const create = (disk: Disk) =>
      new Batches<JournalEntry, void>({
        run: (entries) => this.#settleAwaited(disk, entries).then(() => entries.map(() => {})),
        concurrency: AWAITED_BATCHES,
        itemsMax: SETTLE_BATCH_MAX,
      });
    const disk = this.#options.tree.disks.of(entry.bucket);
    return this.#awaited.getOrInsertComputed(disk, create).add(entry);
  }

  async #settleAwaited(own: Disk, entries: readonly JournalEntry[]): Promise<void> {
    const batch = entries.flatMap((entry) => this.#materialized.get(idOf(entry)) ?? []);
    const started = batch.length > 0 ? this.#startPart(own, batch) : undefined;
    if (batch.length === entries.length) return await started;
    // A batch of the oldest entries has taken the others.
    await Promise.all(Array.from(this.#parts, ([part, disk]) => disk === own ? part : undefined));
  }

  /** Resolves when no batch is in flight. */
  async idle(): Promise<void> {
    await Promise.all([this.#settling, ...this.#parts.keys()]);
  }

  /**
   * Syncs the file of a `write` or an `append`. The file of a `move` was synced before its commit. After a failed
   * fsync the kernel may drop the pages and let a second fsync succeed, so the file is rewritten
   * from the journal instead.
   */
  async syncWritten(entry: JournalEntry): Promise<void> {
    const { entries, files } = this.#options;
    if (!writesBytes(entry) || !entries.isCurrent(entry)) return;
    if (!entry.isMaterialized) throw fileUnchanged("The object's file could not be synced.");
    const { written } = entry;
    if (written === undefined) return;
    await (written.syncing ??= this.#rewriteOnFailure(entry, files.sync(written.path)));
    written.isSynced = true;
  }

  #rewriteOnFailure(entry: JournalEntry, syncing: Promise<void>): Promise<void> {
    const { entries, rewrite } = this.#options;
    return syncing.catch((error) => {
      // A newer append writes to the same file, and may have taken over the bytes of this entry.
      const current = entries.find(entry.bucket, entry.key);
      if (current === entry || (current?.action === "append" && current.isMaterialized)) {
        entries.markPending(current);
        rewrite(current);
      }
      throw error;
    });
  }

  /** Starts the syncs of the batch on the file thread. Returns false if that is not possible. */
  #startSyncs(batch: readonly Materialized[]): boolean {
    const { batches, entries } = this.#options;
    const files = batch.flatMap(({ entry, entry: { written } }) =>
      written && !written.syncing && entry.isMaterialized && entries.isCurrent(entry)
        ? [[entry, written.path, written] as const]
        : []
    );
    const syncs = batches.sync(files.map(([entry, path]) => [entry, path]));
    files.forEach(([entry, , written], at) => {
      if (syncs?.[at]) written.syncing = this.#rewriteOnFailure(entry, syncs[at]);
    });
    return syncs !== undefined;
  }

  /** Settles the entries of each disk separately, so that a stalled disk holds up no other. */
  async #settleOldest(): Promise<void> {
    const diskOf = ({ entry }: Materialized) => this.#options.tree.disks.of(entry.bucket);
    const ready = this.#materialized.values().filter((one) => !diskOf(one).channel.isStalled);
    const batches = Map.groupBy(ready.take(SETTLE_BATCH_MAX), diskOf);
    if (batches.size === 0) await sleep(systemTimers, EMPTY_BATCH_MS);
    await Promise.all(Array.from(batches, ([disk, batch]) => {
      const part = this.#startPart(disk, batch);
      return disk.withoutStalling(() => part);
    }));
  }

  #startPart(disk: Disk, batch: readonly Materialized[]): Promise<void> {
    const part = this.#settle(batch).finally(() => this.#parts.delete(part));
    this.#parts.set(part, disk);
    return part;
  }

  async #settle(batch: readonly Materialized[]): Promise<void> {
    const { catalog, entries, newDirectories, isStrict, onFault, tree } = this.#options;
    for (const { entry } of batch) this.#materialized.delete(idOf(entry));
    let failed = new Map<Materialized, unknown>();
    try {
      await newDirectories.record();
      if (isStrict) failed = await this.#sync(batch);
      for (const lost of await this.#findOnLostDisks(batch)) failed.set(lost, LOST_DISK);
      const durable = batch.filter((materialized) => !failed.has(materialized));
      await catalog.transact((change) => {
        for (const { entry } of durable) change.deleteJournal(entry.seq);
        // The last batch ends a burst of writes.
        if (this.size === 0 && this.#settling !== undefined) change.releaseCache();
      });
      for (const { entry } of durable) {
        this.#unsettled.delete(idOf(entry));
        if (entry.action === "append" && entry.temp !== undefined && entries.isCurrent(entry)) {
          tree.temps.discardInBackground([entry.temp]);
        }
        entries.remove(entry);
      }
    } catch (error) {
      failed = new Map(batch.map((materialized) => [materialized, error]));
    }
    for (const [materialized, error] of failed) {
      this.#requeue(materialized);
      this.#hasLostDisk ||= error === LOST_DISK;
      // A missing or stalled disk reports its own state.
      if (error === LOST_DISK || tree.disks.of(materialized.entry.bucket).channel.isStalled) {
        continue;
      }
      if (this.#failure === undefined) onFault("syncing files to disk", error);
      this.#failure = systemReason(error);
    }
    if (this.#unsettled.size > 0) return;
    this.#failure = undefined;
    this.#hasLostDisk = false;
  }

  /**
   * Returns the entries whose served folder is no longer there. Their syncs prove nothing, because
   * they have met another disk or no path at all.
   */
  async #findOnLostDisks(batch: readonly Materialized[]): Promise<Materialized[]> {
    const served = batch.filter(({ entry }) => entry.baseline !== undefined);
    const lost: Materialized[] = [];
    for (const [bucket, own] of Map.groupBy(served, ({ entry }) => entry.bucket)) {
      if (!await look(() => this.#options.tree.findBucket(bucket))) lost.push(...own);
    }
    return lost;
  }

  #requeue({ entry, touched }: Materialized): void {
    const id = idOf(entry);
    const newer = this.#materialized.get(id);
    this.#materialized.set(id, {
      entry: newer?.entry ?? entry,
      touched: union(touched, newer?.touched),
    });
    this.#unsettled.add(id);
  }

  /**
   * Syncs the files and directories of a batch. Returns the entries that failed, with the cause.
   */
  async #sync(batch: readonly Materialized[]): Promise<Map<Materialized, unknown>> {
    const failed = new Map<Materialized, unknown>();
    const concurrency = this.#startSyncs(batch) ? batch.length : FSYNC_CONCURRENCY;
    const turn = new TimeSlice();
    await eachLimited(batch, concurrency, async (materialized) => {
      const { key, written } = materialized.entry;
      while (!written?.syncing && isDeep(key) && turn.isOver) await turn.rest();
      await this.syncWritten(materialized.entry).catch((error) => failed.set(materialized, error));
    });
    const folders = new Set(batch.flatMap(({ touched }) => touched));
    await eachLimited([...folders], FSYNC_CONCURRENCY, async (path) => {
      await this.#options.tree.folderSyncs.sync(path).catch((error) => {
        for (const materialized of batch) {
          if (materialized.touched.includes(path)) failed.set(materialized, error);
        }
      });
    });
    return failed;
  }
}

function union(paths: readonly string[], others: readonly string[] | undefined): readonly string[] {
  return others === undefined ? paths : [...new Set([...paths, ...others])];
}
