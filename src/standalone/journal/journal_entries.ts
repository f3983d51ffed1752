/** The unsettled entries of the journal in memory, at most one per key. */

import { objectId } from "../../store/names.ts";
import type { ChangedKeys } from "../catalog/changed_keys.ts";
import { idOf, type JournalEntry } from "./journal_entry.ts";

export class JournalEntries {
  readonly #movingFiles: ChangedKeys | undefined;
  readonly #entries = new Map<string, JournalEntry>();
  /** The number of entries that refer to each temp file. */
  readonly #tempUses = new Map<string, number>();
  #bytes = 0;

  /** `movingFiles` notifies workers which keys have files that lag behind the catalog. */
  constructor(movingFiles: ChangedKeys | undefined) {
    this.#movingFiles = movingFiles;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The total size of the bodies. */
  get bytes(): number {
    return this.#bytes;
  }

  list(): JournalEntry[] {
    return [...this.#entries.values()];
  }

  find(bucket: string, key: string): JournalEntry | undefined {
    return this.#entries.size === 0 ? undefined : this.#entries.get(objectId(bucket, key));
  }

  /** Returns the names of the temp files that entries refer to. */
  temps(): string[] {
    return [...this.#tempUses.keys()];
  }

  usesTemp(name: string): boolean {
    return this.#tempUses.has(name);
  }

  /** Returns whether the entry has neither settled nor been superseded. */
  isCurrent(entry: JournalEntry): boolean {
    return this.#entries.get(idOf(entry)) === entry;
  }

  /** Adds a committed entry, which supersedes the key's older one. */
  add(entry: JournalEntry): void {
    const id = idOf(entry);
    const older = this.#entries.get(id);
    if (older !== undefined) {
      this.#count(older, -1);
      older.body = undefined;
      if (!older.isMaterialized) entry.behindSinceMs = older.behindSinceMs;
      // The older temp file is retained until this entry is durable, because a power cut would
      // restore the older entry.
      entry.obsoleteTemps.push(...older.obsoleteTemps);
      const hasTemp = !older.isMaterialized || older.action === "append";
      if (older.temp !== undefined && hasTemp) entry.obsoleteTemps.push(older.temp);
    }
    this.#entries.set(id, entry);
    this.#count(entry, 1);
    this.#movingFiles?.begin(id);
    if (older?.isMaterialized === false) this.#movingFiles?.end(id);
  }

  /** Removes a settled entry, unless it has been superseded. */
  remove(entry: JournalEntry): void {
    if (!this.isCurrent(entry)) return;
    this.#entries.delete(idOf(entry));
    this.#count(entry, -1);
  }

  markMaterialized(entry: JournalEntry): void {
    entry.isMaterialized = true;
    this.#movingFiles?.end(idOf(entry));
  }

  /** Makes a materialized entry take precedence over its file again. */
  markPending(entry: JournalEntry): void {
    entry.isMaterialized = false;
    this.#movingFiles?.begin(idOf(entry));
  }

  #count({ size, temp }: JournalEntry, sign: 1 | -1): void {
    this.#bytes += sign * size;
    if (temp === undefined) return;
    const uses = (this.#tempUses.get(temp) ?? 0) + sign;
    if (uses === 0) this.#tempUses.delete(temp);
    else this.#tempUses.set(temp, uses);
  }
}
