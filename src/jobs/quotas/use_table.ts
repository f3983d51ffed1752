/**
 * The size and the last use of every key in a cache. Changes are buffered in memory, and written
 * in small batches. A crash loses the reads since the last `flush`.
 */

import { nextTurn } from "../../base/async/concurrency.ts";
import type { KeyChange } from "../../store/quota.ts";
import { type Use, UseFile, type UseFileOptions, type UseTotals } from "./use_file.ts";

/** The entries per transaction, which blocks the event loop for about a millisecond. */
const FLUSH_BATCH = 32;
/** The size of the buffer at which a change is followed by a write. */
const BUFFERED_MAX = 20_000;
const PAGE_ENTRIES = 64;

export class UseTable implements Disposable {
  /** The stored entries. Call `flush` before a listing. */
  readonly file: UseFile;
  /** The entries that differ from the file. A removed entry is undefined. */
  readonly #buffer = new Map<string, Use | undefined>();
  #totals: UseTotals;
  #isClosed = false;

  constructor(options: Omit<UseFileOptions, "onReplaced">) {
    this.file = new UseFile({ ...options, onReplaced: () => this.#discardBuffer() });
    this.#totals = this.file.readTotals();
  }

  get totals(): Readonly<UseTotals> {
    return this.#totals;
  }

  find(key: string): Use | undefined {
    return this.#buffer.has(key) ? this.#buffer.get(key) : this.file.find(key);
  }

  /** Yields the entries after `after`, oldest first. It omits those changed since the flush. */
  *oldest(after: Use | undefined): Generator<Use> {
    do {
      const page = this.file.listOldest(after, PAGE_ENTRIES);
      yield* page.filter(({ key }) => !this.#buffer.has(key));
      after = page[PAGE_ENTRIES - 1];
    } while (after !== undefined);
  }

  /** Records a use. `bytes` is the size of the key if it has no entry yet. */
  touch(key: string, bytes: number, usedMs: number): void {
    const old = this.find(key);
    if (old !== undefined && old.usedMs >= usedMs) return;
    this.#replace(key, old, { key, bytes: old?.bytes ?? bytes, usedMs });
  }

  apply({ key, addedBytes, freedBytes, isVersioned, timeMs }: KeyChange): void {
    const old = this.find(key);
    const keptBytes = isVersioned ? Math.max(0, (old?.bytes ?? 0) - freedBytes) : 0;
    if (addedBytes === undefined) {
      this.#replace(key, old, old && keptBytes > 0 ? { ...old, bytes: keptBytes } : undefined);
    } else {
      const usedMs = Math.max(timeMs, old?.usedMs ?? timeMs);
      this.#replace(key, old, { key, bytes: keptBytes + addedBytes, usedMs });
    }
  }

  /** Replaces the key's entry, or removes it. A later time of use is retained. */
  set(key: string, use: Use | undefined): void {
    const old = this.find(key);
    const isOlder = use && old && old.usedMs > use.usedMs;
    this.#replace(key, old, isOlder ? { ...old, bytes: use.bytes } : use);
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

  #replace(key: string, old: Use | undefined, use: Use | undefined): void {
    if (this.#isClosed || (old === undefined && use === undefined)) return;
    this.#totals.bytes += (use?.bytes ?? 0) - (old?.bytes ?? 0);
    this.#totals.entries += Number(use !== undefined) - Number(old !== undefined);
    this.#buffer.set(key, use);
    if (this.#buffer.size > BUFFERED_MAX && !this.#write(FLUSH_BATCH)) this.#discardBuffer();
  }

  /** Writes the oldest changes. Returns whether it succeeded. */
  #write(limit: number): boolean {
    const changes = this.#buffer.entries().take(limit).toArray();
    if (!this.file.write(changes)) return false;
    for (const [key] of changes) this.#buffer.delete(key);
    return true;
  }

  /** Forgets the changes that cannot be written. The next listing finds them again. */
  #discardBuffer(): void {
    this.#buffer.clear();
    this.#totals = { ...this.file.readTotals(), isCounted: false };
  }
}
