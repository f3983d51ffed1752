/**
 * Tracks the files in a recorder that another program has open for writing. That program would lose
 * its later writes without an error if the file were removed. Such a file is therefore neither
 * evicted nor dropped, and no unsent file is dropped for it.
 */

import type { Clock } from "../../base/async/clock.ts";
import type { KeyAddress, ObjectInfo } from "../../store/object_store.ts";
import type { UseTable } from "./use_table.ts";

/** The time after its last change during which a file is recent. It covers a line per minute. */
export const RECENT_MS = 120_000;

type DatedFile = Pick<ObjectInfo, "bucket" | "key" | "modifiedMs" | "arrivedMs">;

export interface OpenFilesOptions {
  readonly table: UseTable;
  readonly clock: Clock;
  /** See `KeyIndex.isOpenForWriting`. */
  readonly isOpenForWriting?: ((file: KeyAddress) => Promise<boolean | undefined>) | undefined;
}

export class OpenFiles {
  readonly #options: OpenFilesOptions;
  /** The files that were open when they were last examined, by key. */
  readonly #files = new Map<string, DatedFile>();

  constructor(options: OpenFilesOptions) {
    this.#options = options;
  }

  has(key: string): boolean {
    return this.#files.has(key);
  }

  countBytes(): number {
    const { table } = this.#options;
    return this.#files.keys().reduce((sum, key) => sum + (table.find(key)?.bytes ?? 0), 0);
  }

  /** Returns whether another program has changed the file recently. */
  isRecent({ modifiedMs, arrivedMs }: DatedFile): boolean {
    return arrivedMs !== undefined && Math.abs(this.#options.clock.now() - modifiedMs) < RECENT_MS;
  }

  /** Returns whether the file is open. If the system does not tell, a recent file counts as open. */
  async examine(file: DatedFile): Promise<boolean> {
    const isOpen = file.arrivedMs !== undefined &&
      (await this.#options.isOpenForWriting?.(file) ?? this.isRecent(file));
    if (isOpen) this.#files.set(file.key, file);
    else this.forget(file.key);
    return isOpen;
  }

  /** Forgets the files that have been closed, which changes nothing that a listing would find. */
  async refresh(): Promise<void> {
    for (const file of this.#files.values()) await this.examine(file);
  }

  forget(key: string): void {
    this.#files.delete(key);
  }
}
