/**
 * The size and the last use of every key in a cache. Changes are buffered in memory, and written
 * in small batches. A crash loses the reads since the last `flush`. Each use is placed after all
 * earlier ones, whatever the clock says.
 */

import { nextTurn } from "../../base/async/concurrency.ts";
import { compareUtf8 } from "../../store/names.ts";
import type { KeyChange } from "../../store/quota.ts";
import {
  type DatedUse,
  type Use,
  UseFile,
  type UseFileOptions,
  type UseTotals,
} from "./use_file.ts";

/** The entries per transaction, which blocks the event loop for about a millisecond. */
const FLUSH_BATCH = 32;
/** The size of the buffer at which a change is followed by a write. */
const BUFFERED_MAX = 20_000;
const PAGE_ENTRIES = 64;
/**
 * The distance between positions while the clock does not lead. It is exact until the year 2248.
 */
const POSITION_STEP = 2 ** -10;

export class UseTable implements Disposable {
  /** The stored entries. Call `flush` before a listing. */
  readonly file: UseFile;
  /** The entries that differ from the file. A removed entry is undefined. */
  readonly #buffer = new Map<string, Use | undefined>();
  #totals: UseTotals;
  #lastPosition: number;
  /** The last position at the start of the previous listing, or when the file was opened. */
  #listedPosition: number;
  /** Whether the last write has failed. */
  #isUnwritable = false;
  #isClosed = false;

  constructor(options: Omit<UseFileOptions, "onReplaced">) {
    this.file = new UseFile({ ...options, onReplaced: () => this.#discardBuffer() });
    this.#totals = this.file.readTotals();
    this.#lastPosition = this.#listedPosition = this.file.findLastPosition();
  }

  get totals(): Readonly<UseTotals> {
    return this.#totals;
  }

  find(key: string): Use | undefined {
    return this.#buffer.has(key) ? this.#buffer.get(key) : this.file.find(key);
  }

  /**
   * Yields the entries after `after`, oldest first. It omits those changed since the flush, unless
   * they cannot be written, because eviction must also work on a full disk.
   */
  *oldest(after: Use | undefined): Generator<Use> {
    const unwritten = (this.#isUnwritable ? [...this.#buffer.values()] : [])
      .flatMap((use) => use && (!after || compareUses(use, after) > 0) ? use : [])
      .sort((a, b) => compareUses(b, a));
    do {
      const page = this.file.listOldest(after, PAGE_ENTRIES);
      for (const use of page.filter(({ key }) => !this.#buffer.has(key))) {
        const newer = unwritten.findLastIndex((other) => compareUses(other, use) > 0);
        yield* unwritten.splice(newer + 1).reverse();
        yield use;
      }
      after = page[PAGE_ENTRIES - 1];
    } while (after !== undefined);
    yield* unwritten.reverse();
  }

  /** Records a use. `bytes` is the size of the key if it has no entry yet. */
  touch(key: string, bytes: number, usedMs: number): void {
    const old = this.find(key);
    this.#append(old, { key, bytes: old?.bytes ?? bytes, usedMs });
  }

  apply({ key, addedBytes, freedBytes, isVersioned, timeMs }: KeyChange): void {
    const old = this.find(key);
    const keptBytes = isVersioned ? Math.max(0, (old?.bytes ?? 0) - freedBytes) : 0;
    if (addedBytes === undefined) {
      this.#replace(key, old, old && keptBytes > 0 ? { ...old, bytes: keptBytes } : undefined);
    } else this.#append(old, { key, bytes: keptBytes + addedBytes, usedMs: timeMs });
  }

  /**
   * Replaces the key's entry, or removes it. A later use is retained. A use that the table has
   * missed is placed by its time, but not before `positionMin`.
   */
  set(key: string, use: DatedUse | undefined, positionMin = -Infinity): void {
    const old = this.find(key);
    if (use === undefined) this.#replace(key, old, undefined);
    else if (old && old.usedMs >= use.usedMs) this.#replace(key, old, { ...old, bytes: use.bytes });
    else {
      const position = Math.max(use.usedMs, old?.position ?? -Infinity, positionMin);
      this.#replace(key, old, { ...use, position });
    }
  }

  /**
   * Returns the earliest position of the writes that a listing discovers. They have happened since
   * the previous listing, whatever their dates are. The first listing has only the dates.
   */
  startListing(): number {
    const position = this.#listedPosition + POSITION_STEP;
    this.#listedPosition = this.#lastPosition;
    return this.#totals.isCounted ? position : -Infinity;
  }

  /**
   * Ends a listing whose discoveries have reached `lastPosition`. `tied` has the entries that got
   * the same position because their dates precede it. They are ordered by those dates.
   */
  endListing(lastPosition: number, tied: readonly Use[]): void {
    for (const [at, use] of tied.toSorted((a, b) => a.usedMs - b.usedMs).entries()) {
      const old = this.find(use.key);
      if (old?.position !== use.position) continue;
      const position = use.position + at * POSITION_STEP;
      this.#replace(use.key, old, { ...old, position });
      lastPosition = Math.max(lastPosition, position);
    }
    this.#listedPosition = Math.max(this.#listedPosition, lastPosition);
  }

  markCounted(): void {
    if (this.#totals.isCounted) return;
    if (this.#buffer.size === 0 || this.#write(Infinity)) this.file.markCounted();
    this.#totals.isCounted = true;
  }

  /** Writes the changes that are buffered now, and yields to the event loop between batches. */
  async flush(): Promise<void> {
    for (let left = this.#buffer.size; left > 0 && this.#buffer.size > 0; left -= FLUSH_BATCH) {
      if (!this.#write(FLUSH_BATCH)) return;
      if (left > FLUSH_BATCH) await nextTurn();
    }
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    if (this.#buffer.size > 0) this.#write(Infinity);
    this.file[Symbol.dispose]();
  }

  #append(old: Use | undefined, { key, bytes, usedMs }: DatedUse): void {
    const position = Math.max(usedMs, this.#lastPosition + POSITION_STEP);
    this.#replace(key, old, { key, bytes, position, usedMs: Math.max(usedMs, old?.usedMs ?? 0) });
  }

  #replace(key: string, old: Use | undefined, use: Use | undefined): void {
    if (this.#isClosed || (old === undefined && use === undefined)) return;
    this.#lastPosition = Math.max(this.#lastPosition, use?.position ?? 0);
    this.#totals.bytes += (use?.bytes ?? 0) - (old?.bytes ?? 0);
    this.#totals.entries += Number(use !== undefined) - Number(old !== undefined);
    this.#buffer.set(key, use);
    if (this.#buffer.size > BUFFERED_MAX && !this.#write(FLUSH_BATCH)) this.#discardBuffer();
  }

  /** Writes the oldest changes. Returns whether it succeeded. */
  #write(limit: number): boolean {
    const changes = this.#buffer.entries().take(limit).toArray();
    this.#isUnwritable = !this.file.write(changes);
    if (this.#isUnwritable) return false;
    for (const [key] of changes) this.#buffer.delete(key);
    return true;
  }

  /** Forgets the changes that cannot be written. The next listing finds them again. */
  #discardBuffer(): void {
    this.#buffer.clear();
    this.#totals = { ...this.file.readTotals(), isCounted: false };
  }
}

/** Orders entries as the file does. */
function compareUses(a: Use, b: Use): number {
  return a.position - b.position || compareUtf8(a.key, b.key);
}
