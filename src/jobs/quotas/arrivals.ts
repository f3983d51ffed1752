/**
 * Decides how much a recorder must drop for the files that other programs write into its directory.
 * No request can be refused or delayed there, so the bucket makes room after a listing.
 */

import type { Clock } from "../../base/async/clock.ts";
import type { Timers } from "../../base/async/timers.ts";
import type { DatedUse } from "./use_file.ts";
import type { UseTable } from "./use_table.ts";

/** The time after its last change during which a file may still be open for writing. */
export const REST_MS = 30_000;
/** The age at its arrival from which a file counts as restored, and not as recorded. */
const RESTORED_AGE_MS = 600_000;
/** The duration after which an outage, or a bucket above its size, is no longer a brief one. */
export const LASTING_MS = 300_000;

export interface ArrivalsOptions {
  readonly table: UseTable;
  readonly clock: Clock;
  readonly timers: Timers;
}

export class Arrivals {
  readonly #options: ArrivalsOptions;
  /** The modification times of the listed files that were exempt, by key. */
  readonly #exempt = new Map<string, number>();
  /** The quota for which the spared bytes were determined, or undefined before a listing. */
  #quotaBytes: number | undefined;
  /** The bytes by which the bucket may exceed its size while its targets work. */
  #sparedBytes = 0;
  /** The bytes of the restored files that were listed since the last `settle`. */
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

  /**
   * Returns whether a file neither counts nor may be dropped. It may still be open, or is so large
   * that dropping all other files would not make it fit.
   */
  isExempt({ bytes, usedMs }: Omit<DatedUse, "key">, quotaBytes: number): boolean {
    return bytes > quotaBytes || Math.abs(this.#options.clock.now() - usedMs) < REST_MS;
  }

  /** Records a listed file. The table has lacked `addedBytes` of it. */
  noteListed(use: DatedUse, addedBytes: number, quotaBytes: number): void {
    if (this.isExempt(use, quotaBytes)) this.#exempt.set(use.key, use.usedMs);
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

  noteDrop(): void {
    this.#overfullMs = Infinity;
  }

  /**
   * Spares the excess that a lowered quota or restored files have caused, and ends the sparing once
   * the bucket fits or an outage has lasted. Call it before `findLack`.
   */
  settle(quotaBytes: number, isDown: boolean): void {
    const { table, timers } = this.#options;
    const nowMs = timers.elapsed();
    for (const [key, usedMs] of this.#exempt) {
      const bytes = table.find(key)?.bytes;
      if (bytes === undefined || !this.isExempt({ bytes, usedMs }, quotaBytes)) {
        this.#exempt.delete(key);
      }
    }
    const excess = table.totals.bytes - quotaBytes;
    this.#downMs = isDown ? Math.min(this.#downMs, nowMs) : Infinity;
    this.#overfullMs = excess > 0 ? Math.min(this.#overfullMs, nowMs) : Infinity;
    if (excess <= 0 || nowMs >= this.#downMs + LASTING_MS) this.#sparedBytes = 0;
    else if (quotaBytes !== this.#quotaBytes) this.#sparedBytes = excess;
    else if (!isDown) this.#sparedBytes += this.#restoredBytes;
    this.#restoredBytes = 0;
    this.#quotaBytes = quotaBytes;
  }

  /** Returns the bytes that must be freed. A quota that has changed since `settle` needs none. */
  findLack(quotaBytes: number): number {
    const { table } = this.#options;
    if (quotaBytes !== this.#quotaBytes) return 0;
    const exemptBytes = this.#exempt.keys()
      .reduce((sum, key) => sum + (table.find(key)?.bytes ?? 0), 0);
    return table.totals.bytes - exemptBytes - this.#sparedBytes - this.#restoredBytes - quotaBytes;
  }
}
