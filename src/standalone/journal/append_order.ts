/**
 * Orders an append after the key's earlier entry. A newer entry supersedes the older one, but an
 * append has only the new bytes. The earlier bytes must therefore be durable in the file, unless
 * the new entry takes them over.
 */

import { concat } from "@std/bytes/concat";
import { KiB } from "../../base/limits.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import type { Catalog, CatalogChange } from "../catalog/catalog.ts";
import type { JournalEntries } from "./journal_entries.ts";
import {
  type AppendAction,
  bodyOf,
  fileUnchanged,
  type JournalEntry,
  type Tail,
} from "./journal_entry.ts";
import { offsetOf } from "./pending_append.ts";
import type { Settler } from "./settler.ts";

/**
 * The largest entry whose bytes the next append takes over. A series of small appends then needs
 * one fsync each, as PUTs do, and another one for each run of this size.
 */
const CARRIED_BYTES_MAX = 16 * KiB;

export interface AppendOrderOptions {
  readonly catalog: Catalog;
  readonly entries: JournalEntries;
  readonly settler: Settler;
  readonly isStrict: boolean;
  /** See `Journal.materializeKey`. */
  readonly materializeKey: (bucket: string, key: string) => Promise<void>;
}

export class AppendOrder {
  readonly #options: AppendOrderOptions;

  constructor(options: AppendOrderOptions) {
    this.#options = options;
  }

  /** Returns the action that extends the row's file, or undefined if `prepare` must run first. */
  findAction(
    change: CatalogChange,
    row: ObjectRow,
    tail: Tail,
    mtime: number,
  ): AppendAction | undefined {
    const { catalog, entries, isStrict } = this.#options;
    const action = { action: "append", predecessor: [row.size, row.mtime, null], mtime } as const;
    const seq = change.findJournal(row.bucket, row.key)?.seq;
    if (seq === undefined) return { ...action, ...tail };
    const older = entries.find(row.bucket, row.key);
    if (older?.seq !== seq || !isWrittenAppend(older)) return undefined;
    if (older.written?.isSynced || !isStrict) return { ...action, ...tail };
    // Only the row of a file that another program may have written has a change time.
    if (!isCarriable(older) || "temp" in tail || typeof row.ctime === "number") return undefined;
    const body = concat([bodyOf(older, catalog), tail.body]);
    return { ...action, predecessor: [offsetOf(older), row.mtime, null], body };
  }

  /** Makes the key's file durable. Throws ServiceUnavailable. */
  async prepare(target: KeyAddress): Promise<void> {
    const { entries, settler } = this.#options;
    await this.awaitFile(target);
    const entry = entries.find(target.bucket, target.key);
    if (!entry?.isMaterialized) return;
    if (isWrittenAppend(entry)) {
      return await settler.syncWritten(entry).catch(() => Promise.reject(fileUnchanged()));
    }
    // The directories of any other entry must be synced too.
    await settler.settleEntry(entry);
    if (entries.isCurrent(entry)) throw fileUnchanged();
  }

  /** Starts the fsync that the next append will need, so that it overlaps with the upload. */
  syncAhead({ bucket, key }: KeyAddress): void {
    const { entries, settler, isStrict } = this.#options;
    const entry = entries.find(bucket, key);
    if (!isStrict || entry === undefined || !isWrittenAppend(entry) || isCarriable(entry)) return;
    settler.syncWritten(entry).catch(() => {}); // The settler rewrites the file, and retries.
  }

  /** Waits until the key's last change is durable, and materializes it. Throws as that does. */
  async awaitFile({ bucket, key }: KeyAddress): Promise<void> {
    const { catalog, entries, materializeKey } = this.#options;
    const entry = entries.find(bucket, key);
    await catalog.transact(() => {});
    // A later entry may not be durable yet. The caller meets it in its next attempt.
    if (entries.find(bucket, key) === entry) await materializeKey(bucket, key);
  }
}

function isWrittenAppend({ action, isMaterialized, written }: JournalEntry): boolean {
  return action === "append" && isMaterialized && written !== undefined;
}

/** A running fsync may still fail and drop the bytes, so its outcome must be awaited. */
function isCarriable({ temp, size, written }: JournalEntry): boolean {
  return temp === undefined && size <= CARRIED_BYTES_MAX && written?.syncing === undefined;
}
