/**
 * Enforces a quota that refuses writes. The store reports this server's writes, deletions and
 * uploads, so their effect is immediate. Counts of the bucket find the rest: files that were
 * changed by hand, and requests to other cluster nodes. The bucket is counted on first use,
 * periodically, and when a write does not fit.
 */

import { type Timers, waitAtMost } from "../../base/async/timers.ts";
import { allVersions } from "../../store/all_versions.ts";
import type { FileSearch } from "../../store/key_index.ts";
import type { ObjectStore } from "../../store/object_store.ts";
import type { KeyChange, Quota, Reservation } from "../../store/quota.ts";
import { measureUploads, quotaExceeded, sizeOf } from "./bucket_size.ts";
import type { Listing } from "./saved_listings.ts";

/** The interval between the counts that writers start, as a multiple of their duration. */
const QUOTA_COUNT_SHARE = 20;
const QUOTA_IDLE_SHARE = 200; // the corresponding multiple for background counts
const QUOTA_COUNT_BURST_MS = 1_000; // the time that writers' counts may take without an interval
const QUOTA_COUNT_WAIT_MS = 500; // the longest that a write waits for any count but the first

export interface HardQuotaOptions {
  readonly store: ObjectStore;
  readonly bucket: string;
  readonly timers: Timers;
  /** Skips a background count while the files are unchanged. */
  readonly search: FileSearch;
}

/** The changes during a count, each of which the count may or may not have seen. */
interface ConcurrentChanges {
  addedBytes: number;
  freedBytes: number;
  /** The size of the new parts of each upload, by id. */
  readonly uploads: Map<string, number | "ended">;
}

export class HardQuota {
  readonly #options: HardQuotaOptions;
  /** The size of all versions. It is infinite until the first count, so that no write fits. */
  #versionBytes: number;
  /** The size of each incomplete upload, by id. A replaced part counts until the next count. */
  readonly #uploads = new Map<string, number>();
  #uploadBytes = 0;
  /** The bytes reserved by writes in flight. */
  #reservedBytes = 0;
  #countedAt: number;
  #tookMs: number;
  /** The time from which a writer may start a count. Background counts do not postpone it. */
  #dueForWriterAt = -Infinity;
  #counting: Promise<void> | undefined;
  #concurrent: ConcurrentChanges | undefined;

  constructor(options: HardQuotaOptions, resumed: Listing | undefined) {
    this.#options = options;
    this.#versionBytes = resumed?.bytes ?? Infinity;
    this.#countedAt = resumed?.endedMs ?? -Infinity;
    this.#tookMs = resumed?.tookMs ?? 0;
  }

  get listing(): Listing {
    return { endedMs: this.#countedAt, tookMs: this.#tookMs, bytes: this.#bytes };
  }

  /** The size of the bucket without the writes in flight, or undefined until it is counted. */
  get usedBytes(): number | undefined {
    return this.#versionBytes === Infinity ? undefined : this.#versionBytes + this.#uploadBytes;
  }

  async reserve(quota: Quota, bytes: number): Promise<Reservation> {
    const fits = (): boolean => this.#bytes + bytes <= quota.bytes;
    if (this.#versionBytes === Infinity) await this.#count();
    // The background job reports a count that fails.
    const recount = () => this.#recountForWriter(fits).catch(() => {});
    if (!fits()) await waitAtMost(this.#options.timers, QUOTA_COUNT_WAIT_MS, recount());
    if (!fits()) throw quotaExceeded(quota);
    this.#reservedBytes += bytes;
    return { [Symbol.dispose]: () => void (this.#reservedBytes -= bytes) };
  }

  noteChange({ addedBytes = 0, freedBytes }: Pick<KeyChange, "addedBytes" | "freedBytes">): void {
    this.#versionBytes += addedBytes - freedBytes;
    if (this.#concurrent === undefined) return;
    this.#concurrent.addedBytes += addedBytes;
    this.#concurrent.freedBytes += freedBytes;
  }

  /** Records a new part, or with undefined the end of the upload. */
  noteUpload(uploadId: string, partBytes: number | undefined): void {
    const before = this.#uploads.get(uploadId) ?? 0;
    this.#setUpload(uploadId, partBytes === undefined ? 0 : before + partBytes);
    const uploads = this.#concurrent?.uploads;
    const added = uploads?.get(uploadId) ?? 0;
    if (added === "ended") return;
    uploads?.set(uploadId, partBytes === undefined ? "ended" : added + partBytes);
  }

  /** Counts the bucket in the background, if that is due. */
  async refresh(): Promise<void> {
    const { timers, search } = this.#options;
    const isDue = this.#countedAt + this.#tookMs * QUOTA_IDLE_SHARE < timers.elapsed();
    if (this.#counting === undefined && isDue) await search(() => this.#count());
  }

  get #bytes(): number {
    return this.#versionBytes + this.#uploadBytes + this.#reservedBytes;
  }

  #setUpload(uploadId: string, bytes: number): void {
    this.#uploadBytes += bytes - (this.#uploads.get(uploadId) ?? 0);
    if (bytes === 0) this.#uploads.delete(uploadId);
    else this.#uploads.set(uploadId, bytes);
  }

  /** Counts the bucket, unless writers have used up their share of the time. */
  async #recountForWriter(fits: () => boolean): Promise<void> {
    // A count that began before this write may include bytes that were freed since.
    await this.#counting;
    const { timers } = this.#options;
    const startMs = timers.elapsed();
    if (fits()) return;
    if (this.#counting !== undefined || startMs < this.#dueForWriterAt) return await this.#counting;
    const from = Math.max(this.#dueForWriterAt, startMs - QUOTA_COUNT_BURST_MS * QUOTA_COUNT_SHARE);
    await this.#count().finally(() => {
      this.#dueForWriterAt = from + (timers.elapsed() - startMs) * QUOTA_COUNT_SHARE;
    });
  }

  /** Starts a count, or joins the running one. */
  #count(): Promise<void> {
    return this.#counting ??= this.#measure().finally(() => {
      this.#counting = this.#concurrent = undefined;
    });
  }

  async #measure(): Promise<void> {
    const { store, bucket, timers } = this.#options;
    const startMs = timers.elapsed();
    const changes: ConcurrentChanges = { addedBytes: 0, freedBytes: 0, uploads: new Map() };
    this.#concurrent = changes;
    const uploads = new Map(await Array.fromAsync(measureUploads(store, bucket)));
    // Versions are counted last, so an upload that completes in between is never missed.
    let bytes = 0;
    for await (const versions of allVersions(store, bucket, { skipsHashing: true })) {
      bytes += sizeOf(versions);
    }
    this.#versionBytes = reconcile(this.#versionBytes, bytes, changes);
    for (const id of new Set([...this.#uploads.keys(), ...uploads.keys()])) {
      const addedBytes = changes.uploads.get(id) ?? 0;
      this.#setUpload(id, addedBytes === "ended" ? 0 : (uploads.get(id) ?? 0) + addedBytes);
    }
    this.#countedAt = timers.elapsed();
    this.#tookMs = this.#countedAt - startMs;
  }
}

/**
 * Corrects a size by as much as a count proves. A count is no snapshot, so it only bounds the size.
 * An exact size lies within those bounds, and so stays exact however busy the bucket is.
 */
function reconcile(known: number, counted: number, changes: ConcurrentChanges): number {
  return Math.min(Math.max(known, counted - changes.freedBytes), counted + changes.addedBytes);
}
