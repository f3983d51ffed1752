/**
 * Decides how much a recorder must drop for the files that other programs write into its directory.
 * No request can be refused or delayed there, so the bucket makes room after a listing.
 */

import type { Timers } from "../../base/async/timers.ts";
import type { OpenFiles } from "./open_files.ts";
import type { DatedUse } from "./use_file.ts";
import type { UseTable } from "./use_table.ts";

/** The age at its arrival from which a file counts as restored, and not as recorded. */
const RESTORED_AGE_MS = 600_000;
/** The duration after which an outage, or a bucket above its size, is no longer a brief one. */
export const LASTING_MS = 300_000;

export interface ArrivalsOptions {
  readonly table: UseTable;
  readonly openFiles: OpenFiles;
  readonly timers: Timers;
}

export class Arrivals {
  readonly #options: ArrivalsOptions;
  /** The keys of the listed files that are larger than the bucket. */
  readonly #oversized = new Set<string>();
  /** The quota for which the spared bytes were determined, or undefined before a listing. */
  #quotaBytes: number | undefined;
  /** The bytes by which the bucket may exceed its size while its targets work. */
  #sparedBytes = 0;
  /** The bytes of the restored files that have arrived since the last `settle`. */
  #restoredBytes = 0;
  /** The start of the last complete listing, by the clock. */
  #listedMs = Infinity;
  /** The start of the outage, and of the time above the size without a drop, as elapsed times. */
  #downMs = Infinity;
  #overfullMs = Infinity;

  constructor(options: ArrivalsOptions) {
    this.#options = options;
  }

  /** Whether the bucket has long been above its size, and has dropped nothing meanwhile. */
  get isOverfull(): boolean {
    return this.#options.timers.elapsed() >= this.#overfullMs + LASTING_MS;
  }

  /** Records a listed file. The table has lacked `addedBytes` of it. */
  noteListed(use: DatedUse, addedBytes: number, quotaBytes: number): void {
    if (isOversized(use, quotaBytes)) this.#oversized.add(use.key);
    else if (use.usedMs < this.#listedMs - RESTORED_AGE_MS) this.#restoredBytes += addedBytes;
  }

  /** Records a complete listing that started at this time. The first one spares its excess. */
  noteListing(startedMs: number, quotaBytes: number): void {
    this.#listedMs = startedMs;
    if (this.#quotaBytes !== undefined) return;
    this.#quotaBytes = quotaBytes;
    this.#sparedBytes = Math.max(0, this.#options.table.totals.bytes - quotaBytes);
    this.#restoredBytes = 0;
  }

  /** Records an object that a restore has written although the bucket had no room for it. */
  noteRestored(bytes: number): void {
    this.#restoredBytes += bytes;
  }

  noteDrop(): void {
    this.#overfullMs = Infinity;
  }

  /**
   * Spares the excess that a lowered quota or restored files have caused, and ends the sparing once
   * the bucket and its reserved bytes fit, or an outage has lasted. Call it before `findLack`.
   */
  settle(quotaBytes: number, isDown: boolean, reservedBytes: number): void {
    const { table, timers } = this.#options;
    const nowMs = timers.elapsed();
    for (const key of this.#oversized) {
      const use = table.find(key);
      if (use === undefined || !isOversized(use, quotaBytes)) this.#oversized.delete(key);
    }
    const excess = table.totals.bytes - quotaBytes;
    this.#downMs = isDown ? Math.min(this.#downMs, nowMs) : Infinity;
    this.#overfullMs = excess > 0 ? Math.min(this.#overfullMs, nowMs) : Infinity;
    const expected = excess + reservedBytes;
    if (expected <= 0 || nowMs >= this.#downMs + LASTING_MS) this.#sparedBytes = 0;
    else if (quotaBytes !== this.#quotaBytes) this.#sparedBytes = expected;
    else this.#sparedBytes += this.#restoredBytes;
    this.#restoredBytes = 0;
    this.#quotaBytes = quotaBytes;
  }

  /** Returns the bytes that must be freed. A quota that has changed since `settle` needs none. */
  findLack(quotaBytes: number): number {
    const { table, openFiles } = this.#options;
    if (quotaBytes !== this.#quotaBytes) return 0;
    const exemptBytes = this.#oversized.keys().filter((key) => !openFiles.has(key))
      .reduce((sum, key) => sum + (table.find(key)?.bytes ?? 0), openFiles.countBytes());
    return table.totals.bytes - exemptBytes - this.#sparedBytes - this.#restoredBytes - quotaBytes;
  }
}

/** Returns whether a file is so large that dropping all other files would not make it fit. */
export function isOversized({ bytes }: DatedUse, quotaBytes: number): boolean {
  return bytes > quotaBytes;
}
