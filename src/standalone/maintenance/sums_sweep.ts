/**
 * Compares the saved sums with the catalog. It removes the sums whose content is gone, and finds
 * the files that have none.
 */

import { forEachBatch, TimeSlice } from "../../base/async/concurrency.ts";
import { StaleWhileRevalidate } from "../../base/async/stale_while_revalidate.ts";
import { LIMITS } from "../../base/limits.ts";
import { findContentHash } from "../../store/etag_hash.ts";
import { READ_WHOLE_BYTES_MAX } from "../../store/hashed_body.ts";
import type { KeyAddress, ObjectInfo } from "../../store/object_store.ts";
import { objectInfo, partInfo } from "../../store/rows/object_row.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";
import { findGrowth } from "../catalog/saved_growth.ts";
import { wholeBytesOf } from "../files/sums/piece_sums.ts";
import { isLiveDraft, sumsIdOf } from "../files/sums/sum_store.ts";
import { checksDownloads, type FileStoreContext } from "../objects/file_store_context.ts";
import { noncurrentInfo } from "../objects/object_file.ts";

const SWEEP_INTERVAL_MS_MIN = 30_000;
/** The time between two sweeps of a large store, as a multiple of the time that one takes. */
const SWEEP_SHARE = 200;

/** Stored bytes that may have sums. */
interface Item {
  readonly hash: string | undefined;
  readonly size: number;
  /** `GrownSums.id`, if the object has been appended to. */
  readonly grownId?: string | undefined;
  /** Whether downloads depend on the sums. */
  readonly needsSums: boolean;
  /** The file of an object. A part has none. */
  readonly file?: FileAddress;
}

export interface FileAddress extends KeyAddress {
  /** The `VersionRow.id` of a noncurrent version. */
  readonly id?: string | undefined;
}

interface Comparison {
  readonly bytesWithoutSums: number;
  readonly unusedIds: readonly number[];
  readonly tookMs: number;
}

export class SumsSweep {
  /** The bytes of the objects whose ranges cannot be checked yet. */
  readonly bytesWithoutSums: StaleWhileRevalidate<number>;
  readonly #context: FileStoreContext;
  #unusedIds: ReadonlySet<number> = new Set();
  #sweptGroup: number | undefined;
  #dueMs = performance.now() + SWEEP_INTERVAL_MS_MIN;

  constructor(context: FileStoreContext) {
    this.#context = context;
    this.bytesWithoutSums = new StaleWhileRevalidate(async () => {
      const { bytesWithoutSums: value, tookMs } = await this.#compare();
      return { value, tookMs };
    }, (error) => context.onFault("counting the bytes without sums", error));
  }

  /** Sweeps if the catalog has changed, unless the last sweep was too recent. */
  async runIfDue(): Promise<void> {
    const isChanged = this.#sweptGroup !== this.#context.catalog.file.groupNumber;
    if (performance.now() >= this.#dueMs && (isChanged || this.#unusedIds.size > 0)) {
      this.#dueMs = performance.now() + SWEEP_INTERVAL_MS_MIN;
      await this.run();
    }
  }

  /**
   * Removes the sums that were unused in the previous sweep too. One sweep misses a body that has
   * not been committed yet, and an object that is renamed while the catalog is read.
   */
  async run(): Promise<void> {
    this.#sweptGroup = this.#context.catalog.file.groupNumber;
    if (this.#context.sums.listSaved(1).next().done) return;
    const { unusedIds, tookMs } = await this.#compare();
    const turn = new TimeSlice();
    const remaining = new Set<number>();
    for (const id of unusedIds) {
      if (this.#unusedIds.has(id)) await this.#context.sums.remove(id, turn);
      else remaining.add(id);
    }
    this.#unusedIds = remaining;
    this.#dueMs = performance.now() + Math.max(SWEEP_INTERVAL_MS_MIN, tookMs * SWEEP_SHARE);
  }

  /** Yields the files that have a hash but lack sums, in batches that can be empty. */
  *listMissing(): Generator<FileAddress[]> {
    const { sums } = this.#context;
    for (const items of this.#listItems()) {
      yield items.flatMap(({ hash, size, needsSums, file }) =>
        file && hash && needsSums && !sums.find({ hash, size }, size - 1) ? file : []
      );
    }
  }

  async #compare(): Promise<Comparison> {
    const turn = new TimeSlice();
    // Sorted arrays need a fifth of the memory of a map.
    const ids: number[] = [];
    const ends: number[] = [];
    let tookMs = await forEachBatch(this.#context.sums.listSaved(RESCAN_BATCH), (page) => {
      ids.push(...page.map(({ id }) => id));
      ends.push(...page.map(({ end }) => end));
    }, turn);
    const isUsed = new Uint8Array(ids.length);
    /** Returns the end of the sums under the name. */
    const markUsed = (name: string | undefined): number => {
      const at = name === undefined ? -1 : indexOfSorted(ids, sumsIdOf(name));
      if (at >= 0) isUsed[at] = 1;
      return ends[at] ?? 0;
    };
    let bytesWithoutSums = 0;
    tookMs += await forEachBatch(this.#listItems(), (items) => {
      for (const { hash, size, grownId, needsSums } of items) {
        const isCovered = [markUsed(hash) >= size, markUsed(grownId) >= wholeBytesOf(size)];
        if (needsSums && !isCovered.includes(true)) bytesWithoutSums += size;
      }
    }, turn);
    const unusedIds = ids.filter((id, at) => !isUsed[at] && !isLiveDraft(id));
    return { bytesWithoutSums, unusedIds, tookMs };
  }

  *#listItems(): Generator<Item[]> {
    const { read } = this.#context.catalog;
    for (const bucket of read.listBucketNames()) {
      const isChecked = checksDownloads(this.#context, bucket);
      const itemOf = (info: ObjectInfo, size: number, id?: string): Item => ({
        file: { bucket, key: info.key, id },
        hash: findContentHash(info),
        size,
        needsSums: isChecked && info.meta.encryption === undefined,
      });
      for (const { id } of read.uploads.listOfBucket(bucket)) {
        yield read.uploads.listParts(id, 0, LIMITS.partNumberMax).map((row) => {
          const { etag: hash, size } = partInfo(row).stored ?? row;
          return { hash, size, needsSums: false };
        });
      }
      for (const rows of read.listLarger(bucket, READ_WHOLE_BYTES_MAX, RESCAN_BATCH)) {
        yield rows.map((row) => ({
          ...itemOf(objectInfo(row, null), row.size),
          grownId: findGrowth(row)?.sums?.id,
        }));
      }
      for (const rows of read.allVersions(bucket, RESCAN_BATCH)) {
        yield rows.flatMap((row) => {
          const info = row.size > READ_WHOLE_BYTES_MAX ? noncurrentInfo(row) : undefined;
          return info === undefined ? [] : itemOf(info, row.size, row.id);
        });
      }
    }
  }
}

/** Returns the index of a value in an ascending array, or -1. */
function indexOfSorted(values: readonly number[], value: number): number {
  let low = 0;
  for (let high = values.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((values[middle] ?? Infinity) < value) low = middle + 1;
    else high = middle;
  }
  return values[low] === value ? low : -1;
}
