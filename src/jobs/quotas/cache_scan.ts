/**
 * Corrects a cache's table from a listing of its bucket. That finds the files that were changed by
 * hand, and the changes that a crash lost or that another node did not report.
 */

import { nextTurn } from "../../base/async/concurrency.ts";
import { LIMITS } from "../../base/limits.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import type { ObjectInfo, ObjectStore } from "../../store/object_store.ts";
import { sizeOf } from "./bucket_size.ts";
import type { ReadTimes } from "./read_times.ts";
import type { DatedUse, Use } from "./use_file.ts";
import type { UseTable } from "./use_table.ts";

/** The keys per batch. It is at least a list page, which `#changed` relies on. */
const SCAN_BATCH = LIMITS.listKeysMax;
/** The discoveries with one position that are ordered by date. Further ones are ordered by key. */
const TIED_MAX = 10_000;

export interface CacheScanOptions {
  readonly store: ObjectStore;
  readonly bucket: string;
  readonly table: UseTable;
  /** The read times that release 0.3.0 has saved. */
  readonly savedReads: ReadTimes | undefined;
  readonly signal: AbortSignal;
  /** Receives each listed key, with the bytes by which it is about to grow in the table. */
  readonly onListed: (use: DatedUse, addedBytes: number) => void;
  /** Receives each current version, before its key is passed to `onListed`. */
  readonly onObject: (object: ObjectInfo) => Promise<unknown> | undefined;
}

export class CacheScan {
  readonly #options: CacheScanOptions;
  /** The keys that changed during this batch and the one before. Their listing may be stale. */
  #changed: readonly [Set<string>, Set<string>] = [new Set(), new Set()];
  readonly #positionMin: number;
  #lastPosition = -Infinity;
  readonly #tied: Use[] = [];

  constructor(options: CacheScanOptions) {
    this.#options = options;
    this.#positionMin = options.table.startListing();
  }

  noteChange(key: string): void {
    this.#changed[0].add(key);
  }

  /** Lists the whole bucket. Writes nothing if the table is correct. */
  async run(): Promise<void> {
    const { store, bucket, table, savedReads, onObject } = this.#options;
    const listed = new Map<string, DatedUse>();
    let after = "";
    for await (const versions of allVersions(store, bucket, { skipsHashing: true })) {
      if (versions[0] === undefined) continue;
      const { key, modifiedMs } = infoOf(versions[0]);
      const usedMs = Math.max(modifiedMs, savedReads?.(key) ?? 0);
      listed.set(key, { key, bytes: sizeOf(versions), usedMs });
      if (versions[0].kind === "object") await onObject(versions[0].object);
      if (listed.size < SCAN_BATCH) continue;
      await this.#merge(listed, after, key);
      listed.clear();
      after = key;
      this.#changed = [new Set(), this.#changed[0]];
    }
    await this.#merge(listed, after, undefined);
    table.endListing(this.#lastPosition, this.#tied);
    await table.flush();
    table.markCounted();
  }

  /** Makes the entries in a range of keys agree with `listed`, and retains later times of use. */
  async #merge(
    listed: Map<string, DatedUse>,
    after: string,
    last: string | undefined,
  ): Promise<void> {
    const { table, signal, onListed } = this.#options;
    await table.flush();
    for (let from: string | undefined = after; from !== undefined;) {
      await nextTurn();
      signal.throwIfAborted();
      const stored: Use[] = table.file.listRange(from, last, SCAN_BATCH);
      for (const { key, bytes, usedMs } of stored) {
        const found = listed.get(key);
        if (found?.bytes !== bytes || found.usedMs > usedMs) this.#correct(key, found);
        else onListed(found, 0);
        listed.delete(key);
      }
      from = stored[SCAN_BATCH - 1]?.key;
    }
    for (const [key, found] of listed) this.#correct(key, found);
  }

  #correct(key: string, found: DatedUse | undefined): void {
    if (this.#changed.some((keys) => keys.has(key))) return;
    const { table, onListed } = this.#options;
    if (found) onListed(found, Math.max(0, found.bytes - (table.find(key)?.bytes ?? 0)));
    table.set(key, found, this.#positionMin);
    const placed = table.find(key);
    if (placed === undefined) return;
    this.#lastPosition = Math.max(this.#lastPosition, placed.position);
    if (placed.position === this.#positionMin && this.#tied.length < TIED_MAX) {
      this.#tied.push(placed);
    }
  }
}
