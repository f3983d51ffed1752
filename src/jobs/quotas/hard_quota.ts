/**
 * Enforces a quota that refuses writes. The bucket's usage is counted on first use, when it appears
 * full, and periodically. The interval between counts grows with their duration.
 *
 * Between counts, this server's writes and deletions adjust the usage. The estimate errs on the
 * high side, so a single server never exceeds the quota. Files added by hand and writes through
 * other cluster nodes are noticed at the next count. Only a bucket that was large at its last count
 * refuses a write on the estimate alone.
 */

import { sleep, type Timers } from "../../base/async/timers.ts";
import { allVersions } from "../../store/all_versions.ts";
import type { FileSearch } from "../../store/key_index.ts";
import type { ObjectStore } from "../../store/object_store.ts";
import type { Quota, Reservation } from "../../store/quota.ts";
import { measureUploads, quotaExceeded, sizeOf } from "./bucket_size.ts";
import type { Listing } from "./saved_listings.ts";

/** The interval between the counts that writers start, as a multiple of their duration. */
const QUOTA_COUNT_SHARE = 20;
const QUOTA_IDLE_SHARE = 200; // the corresponding multiple for background counts
const QUOTA_COUNT_WAIT_MS = 500; // the longest that a write waits for the next count to be due
/** A bucket within these limits is cheap to count, even if load has made its last count slow. */
const SMALL_BUCKET = { versionsMax: 1_000, uploadsMax: 20 };

export interface HardQuotaOptions {
  readonly store: ObjectStore;
  readonly bucket: string;
  readonly timers: Timers;
  /** Skips a background count while the files are unchanged. */
  readonly search: FileSearch;
}

export class HardQuota {
  readonly #options: HardQuotaOptions;
  /** The bytes found by the last count, less those freed since. */
  #counted: number;
  /** The bytes written since the last count began. */
  #written = 0;
  /** The bytes reserved by writes in flight. */
  #reserved = 0;
  #isCounting = false;
  #countedAt: number;
  #tookMs: number;
  #isSmall = false;
  /**
   * The time at which a writer's next count is due. A background count does not postpone it,
   * because that count may have missed concurrent deletions.
   */
  #dueForWriterAt = -Infinity;
  /** The pending count. Two at once would both subtract the same bytes from `#written`. */
  #working: Promise<void> | undefined;

  constructor(options: HardQuotaOptions, resumed: Listing | undefined) {
    this.#options = options;
    this.#counted = resumed?.bytes ?? 0;
    this.#countedAt = resumed?.endedMs ?? -Infinity;
    this.#tookMs = resumed?.tookMs ?? 0;
  }

  get listing(): Listing {
    const bytes = this.#counted + this.#written + this.#reserved;
    return { endedMs: this.#countedAt, tookMs: this.#tookMs, bytes };
  }

  async reserve(quota: Quota, bytes: number): Promise<Reservation> {
    const isFull = () => this.#counted + this.#written + this.#reserved + bytes > quota.bytes;
    const needsCount = () => isFull() || this.#countedAt === -Infinity;
    // A count that began before this write may include bytes that were freed since.
    if (needsCount() && this.#isCounting) await this.#working?.catch(() => {});
    if (needsCount()) await this.#joinOrStart(() => this.#recountForWriter());
    if (isFull()) throw quotaExceeded(quota);
    this.#reserved += bytes;
    let isFilled = false;
    return {
      fill: () => void (isFilled = true),
      [Symbol.dispose]: () => {
        this.#reserved -= bytes;
        if (isFilled) this.#written += bytes;
      },
    };
  }

  free(bytes: number): void {
    // A running count may already exclude these bytes, so they must not be subtracted twice.
    if (!this.#isCounting) this.#counted -= bytes;
  }

  /** Counts the bucket in the background, if that is due. */
  async refresh(): Promise<void> {
    const { timers, search } = this.#options;
    const isDue = this.#countedAt + this.#tookMs * QUOTA_IDLE_SHARE < timers.elapsed();
    if (this.#working !== undefined || !isDue) return;
    await search(() => this.#joinOrStart(() => this.#recount()));
  }

  #joinOrStart(count: () => Promise<void>): Promise<void> {
    return this.#working ??= count().finally(() => this.#working = undefined);
  }

  /** Counts the bucket. If that is not due yet, waits briefly or skips a large bucket. */
  async #recountForWriter(): Promise<void> {
    const { timers } = this.#options;
    const waitMs = this.#dueForWriterAt - timers.elapsed();
    if (waitMs > QUOTA_COUNT_WAIT_MS && !this.#isSmall) return;
    if (waitMs > 0) await sleep(timers, Math.min(waitMs, QUOTA_COUNT_WAIT_MS));
    await this.#recount();
    this.#dueForWriterAt = this.#countedAt + this.#tookMs * QUOTA_COUNT_SHARE;
  }

  async #recount(): Promise<void> {
    const { timers } = this.#options;
    const startMs = timers.elapsed();
    const before = this.#written;
    this.#isCounting = true;
    try {
      const { bytes, isSmall } = await this.#count();
      this.#counted = bytes;
      this.#isSmall = isSmall;
    } finally {
      this.#isCounting = false;
    }
    this.#written -= before;
    this.#countedAt = timers.elapsed();
    this.#tookMs = this.#countedAt - startMs;
  }

  async #count(): Promise<{ bytes: number; isSmall: boolean }> {
    const { store, bucket } = this.#options;
    let [bytes, uploadCount, versionCount] = [0, 0, 0];
    for await (const [, partBytes] of measureUploads(store, bucket)) {
      bytes += partBytes;
      uploadCount++;
    }
    // Versions are counted last, so an upload that completes in between is never missed.
    for await (const versions of allVersions(store, bucket, { skipsHashing: true })) {
      bytes += sizeOf(versions);
      versionCount += versions.length;
    }
    const { versionsMax, uploadsMax } = SMALL_BUCKET;
    return { bytes, isSmall: versionCount <= versionsMax && uploadCount <= uploadsMax };
  }
}
