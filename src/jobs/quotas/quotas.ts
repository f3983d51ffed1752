/**
 * Enforces bucket quotas. A bucket's usage is counted on first use, when it appears full, and
 * periodically. The interval between counts is at least a fixed multiple of their duration.
 *
 * Between counts, this server's writes and deletions adjust the usage. The estimate errs on the
 * high side, so a single server never exceeds the quota. Files added by hand and writes through
 * other cluster nodes are noticed at the next count.
 */

import type { Clock } from "../../base/async/clock.ts";
import { sleep, type Timers } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Log } from "../../base/log.ts";
import { count } from "../../base/quantities.ts";
import { allUploads, allVersions } from "../../store/all_versions.ts";
import type { Target } from "../../store/object_store.ts";
import { parseQuota, type Quota, type QuotaTracker, type Reservation } from "../../store/quota.ts";
import type { Pass } from "../scheduler.ts";
import { evict, type Evicted, type EvictionOptions, sizeOf } from "./eviction.ts";
import { ReadTimes } from "./read_times.ts";
import type { FileChanges, FileSearch } from "../../store/key_index.ts";

const QUOTA_FILLED_AFTER_EVICTION = 0.9; // eviction frees space down to this fraction
/** The minimum interval between counts, as a multiple of their duration. */
const QUOTA_COUNT_SHARE = 20;
const QUOTA_IDLE_SHARE = 200; // the corresponding multiple for background counts
const QUOTA_COUNT_WAIT_MS = 500; // the longest that a write waits for the next count to be due
const QUOTA_COPY_WAIT_MS = 10_000; // the longest that a write waits for replication to free space
const QUOTA_COPY_POLL_MS = 100;

export interface QuotasOptions extends Pick<EvictionOptions, "store" | "copies"> {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Log;
  readonly fileChanges?: FileChanges | undefined;
  /** The directory in which read times are saved. It is created on demand. */
  readonly folder: string;
  /** Fetches the read times that the other cluster nodes have recorded. */
  readonly fetchPeerReads?: ((bucket: string) => Promise<readonly Uint8Array[]>) | undefined;
}

interface Usage {
  /** The bytes found by the last count, less those freed since. */
  counted: number;
  /** The bytes written since the last count began. */
  written: number;
  /** The bytes reserved by writes in flight. */
  reserved: number;
  isCounting: boolean;
  countedAt: number;
  tookMs: number;
  /** The time until which eviction is suspended, because the last one could not free enough. */
  stuckUntil: number;
  /** The last write that was refused because eviction has to wait for replication. */
  refused: { readonly bytes: number; readonly reason: string } | undefined;
  /** The count or eviction in progress. Other writers that need space wait for it. */
  working: Promise<unknown> | undefined;
  /** Skips a background count while the files are unchanged. */
  readonly search: FileSearch;
}

export class Quotas implements QuotaTracker, AsyncDisposable {
  readonly #options: QuotasOptions;
  readonly #usages = new Map<string, Usage>();
  /** The read times of the buckets whose quota evicts. */
  readonly #reads = new Map<string, ReadTimes>();
  readonly #evicted = new Map<string, number>();

  constructor(options: QuotasOptions) {
    this.#options = options;
  }

  /** The number of evicted objects, by bucket. */
  get evicted(): ReadonlyMap<string, number> {
    return this.#evicted;
  }

  /** Names the buckets in which this server refuses writes until objects are replicated. */
  listProblems(): string[] {
    return [...this.#usages].flatMap(([bucket, { refused }]) =>
      refused === undefined ? [] : `${bucket} is full and refuses writes: ${refused.reason}. ` +
        "See zs3 replication status, or raise the quota"
    );
  }

  /** Picks up changed quotas, recounts the buckets that are due, and saves the times of reads. */
  async run(pass: Pass): Promise<void> {
    const quotas = new Map<string, Quota>();
    for (const { name, settings } of await pass.listBuckets()) {
      if (settings?.quota !== undefined) quotas.set(name, parseQuota(settings.quota));
    }
    for (const name of [...this.#reads.keys(), ...this.#usages.keys()]) {
      if (quotas.get(name)?.whenFull !== "evict") this.#reads.delete(name);
      if (!quotas.has(name)) this.#usages.delete(name);
    }
    await pass.eachBucket(async ({ name }) => {
      const quota = quotas.get(name);
      if (quota === undefined) return;
      if (quota.whenFull === "evict") await this.#readsOf(name);
      const usage = this.#usageOf(name);
      // Retrying the refused write ends the problem even if no client tries again.
      if (usage.refused !== undefined && usage.working === undefined) {
        await this.#makeRoom(name, usage, quota, Math.min(usage.refused.bytes, quota.bytes));
      }
      const dueAt = usage.countedAt + usage.tookMs * QUOTA_IDLE_SHARE;
      const isDue = dueAt < this.#options.timers.elapsed();
      if (usage.working === undefined && isDue) {
        await usage.search(() => this.#recount(name, usage));
      }
    });
    await this.#saveReads();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#saveReads();
  }

  noteRead({ bucket, key }: Target): void {
    if (this.#reads.size > 0) this.#reads.get(bucket)?.note(key, this.#options.clock.now());
  }

  /** Returns this server's read times, serialized for other nodes. */
  readsOf(bucket: string): Uint8Array<ArrayBuffer> | undefined {
    return this.#reads.get(bucket)?.toBytes();
  }

  free(bucket: string, bytes: number): void {
    const usage = this.#usages.get(bucket);
    // A running count may already exclude these bytes, so they must not be subtracted twice.
    if (usage !== undefined && !usage.isCounting) usage.counted -= bytes;
  }

  async reserve(bucket: string, quota: Quota, bytes: number): Promise<Reservation> {
    if (bytes > quota.bytes) throw exceeded(quota);
    if (quota.whenFull === "evict" && !this.#reads.has(bucket)) await this.#readsOf(bucket);
    const usage = this.#usageOf(bucket);
    while (sum(usage) + bytes > quota.bytes || usage.countedAt === -Infinity) {
      if (usage.working !== undefined) await usage.working;
      else if (!await this.#makeRoom(bucket, usage, quota, bytes)) {
        throw exceeded(quota, usage.refused?.reason);
      }
    }
    usage.reserved += bytes;
    let isFilled = false;
    return {
      fill: () => void (isFilled = true),
      [Symbol.dispose]: () => {
        usage.reserved -= bytes;
        if (isFilled) usage.written += bytes;
      },
    };
  }

  /** Recounts the bucket, and evicts if the quota allows it. Returns whether the write fits. */
  async #makeRoom(bucket: string, usage: Usage, quota: Quota, bytes: number): Promise<boolean> {
    const { timers } = this.#options;
    const work = async () => {
      const isFull = () => sum(usage) + bytes > quota.bytes;
      await this.#recount(bucket, usage);
      const isStuck = usage.stuckUntil > timers.elapsed();
      // After one wait in vain, writes fail immediately until an eviction succeeds.
      const deadlineMs = timers.elapsed() + (usage.refused === undefined ? QUOTA_COPY_WAIT_MS : 0);
      while (isFull() && quota.whenFull === "evict" && !isStuck) {
        const goal = quota.bytes * QUOTA_FILLED_AFTER_EVICTION;
        const evicted = await this.#evict(bucket, sum(usage) + bytes - Math.max(goal, bytes));
        usage.countedAt = -Infinity;
        await this.#recount(bucket, usage);
        if (isFull() && evicted.isCopying && timers.elapsed() < deadlineMs) {
          await sleep(timers, QUOTA_COPY_POLL_MS);
          continue;
        }
        usage.refused = evicted.held === 0 ? undefined : { bytes, reason: explainHold(evicted) };
        if (isFull()) usage.stuckUntil = usage.countedAt + usage.tookMs * QUOTA_COUNT_SHARE;
        break;
      }
      if (!isFull() || quota.whenFull !== "evict") usage.refused = undefined;
      return !isFull();
    };
    const working = work();
    usage.working = working.catch(() => {}).finally(() => usage.working = undefined);
    return await working;
  }

  /**
   * Recounts the bucket. If the next count is not due yet, waits for a short delay or else skips
   * it.
   */
  async #recount(bucket: string, usage: Usage): Promise<void> {
    const { timers } = this.#options;
    const waitMs = usage.countedAt + usage.tookMs * QUOTA_COUNT_SHARE - timers.elapsed();
    if (waitMs > QUOTA_COUNT_WAIT_MS) return;
    if (waitMs > 0) await sleep(timers, waitMs);
    const startMs = timers.elapsed();
    const before = usage.written;
    usage.isCounting = true;
    try {
      usage.counted = await this.#count(bucket);
    } finally {
      usage.isCounting = false;
    }
    usage.written -= before;
    usage.countedAt = timers.elapsed();
    usage.tookMs = usage.countedAt - startMs;
  }

  async #count(bucket: string): Promise<number> {
    const { store } = this.#options;
    let bytes = 0;
    for await (const upload of allUploads(store, bucket)) {
      const { parts } = await store.listParts(upload, 0, LIMITS.partNumberMax)
        .catch((error) => {
          if (error instanceof S3Error && error.code === "NoSuchUpload") return { parts: [] };
          throw error;
        });
      bytes += parts.reduce((sum, { size }) => sum + size, 0);
    }
    // Versions are counted last, so an upload that completes in between is never missed.
    for await (const versions of allVersions(store, bucket, { skipsHashing: true })) {
      bytes += sizeOf(versions);
    }
    return bytes;
  }

  async #evict(bucket: string, bytes: number): Promise<Evicted> {
    const { store, copies, log, fetchPeerReads } = this.#options;
    const reads = await this.#readsOf(bucket);
    for (const others of await fetchPeerReads?.(bucket) ?? []) reads.merge(others);
    const findReadMs = (key: string) => reads.find(key);
    const evicted = await evict({ store, bucket, copies, findReadMs }, bytes);
    if (evicted.objects === 0) return evicted;
    this.#evicted.set(bucket, (this.#evicted.get(bucket) ?? 0) + evicted.objects);
    log.notice(
      `${bucket} is full: ${evicted.objects} objects of ${evicted.bytes} bytes were evicted`,
    );
    return evicted;
  }

  #usageOf(bucket: string): Usage {
    const usage = this.#usages.get(bucket) ?? {
      counted: 0,
      written: 0,
      reserved: 0,
      isCounting: false,
      countedAt: -Infinity,
      tookMs: 0,
      stuckUntil: -Infinity,
      refused: undefined,
      working: undefined,
      search: this.#options.fileChanges?.openSearch(bucket) ?? ((count) => count()),
    };
    this.#usages.set(bucket, usage);
    return usage;
  }

  async #readsOf(bucket: string): Promise<ReadTimes> {
    const known = this.#reads.get(bucket);
    if (known !== undefined) return known;
    const reads = new ReadTimes();
    this.#reads.set(bucket, reads);
    try {
      reads.merge(await Deno.readFile(`${this.#options.folder}/${bucket}`));
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
    return reads;
  }

  async #saveReads(): Promise<void> {
    const { folder } = this.#options;
    for (const [bucket, reads] of this.#reads) {
      if (!reads.isChanged) continue;
      reads.isChanged = false;
      await Deno.mkdir(folder, { recursive: true });
      await Deno.writeFile(`${folder}/${bucket}.new`, reads.toBytes());
      await Deno.rename(`${folder}/${bucket}.new`, `${folder}/${bucket}`);
    }
  }
}

function sum({ counted, written, reserved }: Usage): number {
  return counted + written + reserved;
}

function explainHold({ held, holdReason }: Evicted): string {
  return `its objects are not evicted until they are replicated, and ${count(held, "object")} ` +
    `must wait (the oldest because ${holdReason})`;
}

function exceeded({ bytes }: Quota, reason?: string): S3Error {
  const limit = `Bucket quota exceeded: the bucket may hold ${bytes} bytes`;
  const message = reason === undefined ? `${limit}.` : `${limit}; ${reason}.`;
  return new S3Error("XMinioAdminBucketQuotaExceeded", { message });
}
