/**
 * Applies the entries that take asynchronous calls: all appends, and the entries of separate disks,
 * which run on their workers in the order of their commits. An entry stays pending until its step
 * has ended.
 */

import { Semaphore } from "../../base/async/semaphore.ts";
import type { Disk } from "../../base/disk/disk.ts";
import { STALLED_MS } from "../../base/disk/disk_channel.ts";
import { applyAppend } from "./apply_append.ts";
import { applySentEntry, findNeighbor, type SentResult } from "./apply_entry.ts";
import type { JournalEntries } from "./journal_entries.ts";
import { bodyOf, type JournaledFiles, type JournalEntry } from "./journal_entry.ts";
import { folderPrefixOf } from "../../base/disk/paths.ts";

/** The steps in one disk's queue. A replay would otherwise make a slow disk seem to hang. */
const QUEUED_MAX = 32;

export interface SentEntriesOptions extends JournaledFiles {
  readonly entries: JournalEntries;
  /** Receives the outcome of each step. The entry may have been superseded in the meantime. */
  readonly onResult: (entry: JournalEntry, result: SentResult) => void;
  readonly onError: (entry: JournalEntry, error: unknown) => void;
}

export class SentEntries {
  readonly #options: SentEntriesOptions;
  readonly #sent = new Map<JournalEntry, Promise<void>>();
  readonly #queues = new Map<Disk, Semaphore>();

  constructor(options: SentEntriesOptions) {
    this.#options = options;
  }

  /** Returns a promise for the end of the entry's step, if it has one. It never rejects. */
  find(entry: JournalEntry): Promise<void> | undefined {
    return this.#sent.get(entry);
  }

  send(entry: JournalEntry): void {
    const sending = this.#send(entry).catch((error) => this.#options.onError(entry, error));
    this.#sent.set(entry, sending.finally(() => this.#sent.delete(entry)));
  }

  /** Waits for the present steps, except those of stalled disks. */
  async idle(): Promise<void> {
    const { disks } = this.#options.tree;
    const byDisk = Map.groupBy(this.#sent, ([{ bucket }]) => disks.of(bucket));
    await Promise.all(
      Array.from(
        byDisk,
        ([disk, steps]) => disk.withoutStalling(() => Promise.all(steps.map(([, step]) => step))),
      ),
    );
  }

  async #send(entry: JournalEntry): Promise<void> {
    const { catalog, entries, tree, onResult } = this.#options;
    // A first attempt precedes the response, so only a delay lets another program's edit conflict.
    const { bucket, key, action, acknowledgedMs, baseline } = entry;
    const lateMs = baseline === undefined ? undefined : Date.now() + STALLED_MS;
    const queue = this.#queues.getOrInsertComputed(
      tree.disks.of(bucket),
      () => new Semaphore(QUEUED_MAX),
    );
    using _turn = await queue.acquire(1);
    if (!entries.isCurrent(entry)) return;
    if (action === "append") {
      const isCurrent = () => entries.isCurrent(entry);
      const result = await applyAppend(entry, this.#options, isCurrent)
        .finally(() => entry.body = undefined);
      if (result !== undefined) return onResult(entry, result);
      if (!isCurrent()) return;
    }
    const body = entry.size > 0 || action === "write"
      ? new Uint8Array(bodyOf(entry, catalog))
      : undefined;
    const prefix = folderPrefixOf(key);
    const neighbor = action === "remove" && prefix
      ? findNeighbor(catalog, entry, prefix)
      : undefined;
    const sent = {
      entry: { ...entry, body, acknowledgedMs, lateMs, written: undefined },
      neighbor,
    };
    entry.body = undefined;
    const result = tree.disks.isSeparate(bucket)
      ? await tree.disks.call<SentResult>(bucket, applySentEntry.name, sent)
      : applySentEntry(tree, sent, catalog, this.#options.isSnapshot);
    onResult(entry, result);
  }
}
