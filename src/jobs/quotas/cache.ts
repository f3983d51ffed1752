/**
 * Keeps one cache within its quota. Every change updates the table of uses, so neither a write nor
 * an eviction needs a listing. Eviction begins in the background shortly before the cache is full,
 * and a writer waits only if it outruns the eviction.
 */

import { sleep, waitAtMost } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import { KiB, MiB } from "../../base/limits.ts";
import { count } from "../../base/quantities.ts";
import type { FileSearch } from "../../store/key_index.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import type { KeyChange, Quota, Reservation } from "../../store/quota.ts";
import { COPY_CHECK_BATCH } from "../copy_check.ts";
import { type AgeOptions, openAges } from "../clock/ages.ts";
import { Arrivals, isOversized } from "./arrivals.ts";
import { quotaExceeded } from "./bucket_size.ts";
import { CacheScan } from "./cache_scan.ts";
import type { Evictable } from "./disk_room.ts";
import type { DropCount } from "./drop_count.ts";
import { Eviction, type EvictionOptions, type Goal, type Skipped } from "./eviction.ts";
import { OpenFiles, type OpenFilesOptions } from "./open_files.ts";
import { loadReadTimes } from "./read_times.ts";
import { Recorder, type RecorderOptions } from "./recorder.ts";
import type { Listing } from "./saved_listings.ts";
import { UploadSizes } from "./upload_sizes.ts";
import { UseTable } from "./use_table.ts";
import type { DatedUse, UseTotals } from "./use_file.ts";

/** The share of the quota that eviction keeps free, rounded down to whole mebibytes. */
export const HEADROOM_SHARE = 0.02;
/** The further space that an eviction frees once it has begun, and its limit. */
const SLACK_SHARE = 0.1;
const SLACK_BYTES_MAX = 1 * MiB;
/** The time for which writers wait for the first listing. Later writes may exceed the quota. */
const FIRST_SCAN_WAIT_MS = 2_000;
const SCAN_SHARE = 200; // the interval between listings, as a multiple of their duration
/** The limit of that interval for a recorder, in which other programs can overfill the bucket. */
const RECORDER_SCAN_MS_PER_KEY = 20;
const SKIPPED_WAIT_MS = 500; // the longest that a write waits for skipped keys to be due again
const ROOM_WAIT_MS = 10_000; // the longest that a write waits for replication or for other writes
const EVICTION_WAIT_MS = 300_000; // the longest that a write waits for a running eviction
const ROOM_POLL_MS = 100;
const OBJECT_OVERHEAD_BYTES = 2 * KiB; // the average unused part of a file's last block
const IDLE_RETRY_MS = 3_600_000; // the pause before skipped keys are examined without a writer
/** The skipped keys that a recorder examines again for every write, in case one has been sent. */
const RECHECKED_KEYS_MAX = 128;

/** The use of reserved space. A retry only finds out whether a refused write would fit now. */
type Purpose = "write" | "restore" | "retry";

export interface CacheOptions
  extends
    Omit<EvictionOptions, "table" | "openFiles" | "onQuota" | "isRecorder">,
    Pick<RecorderOptions, "onDropped">,
    Pick<OpenFilesOptions, "isOpenForWriting">,
    AgeOptions {
  readonly tablePath: string;
  /** The file that counts the objects which were dropped unsent. */
  readonly dropsPath: string;
  /** Whether other nodes share the bucket. A cluster never drops an unsent object. */
  readonly isCluster?: boolean;
  /** The file in which release 0.3.0 saved the read times. */
  readonly savedReadsPath: string;
  /** Skips a listing while the files are unchanged. */
  readonly search: FileSearch;
  readonly runInBackground: (work: () => Promise<void>) => void;
  readonly onExpiryPaused: () => void;
  readonly onFault: (error: unknown) => void;
  readonly onCountFault: (error: unknown) => void;
}

/** The contents are those of the whole cluster. The counters are this server's, since its start. */
export interface CacheState extends Readonly<UseTotals>, Readonly<Eviction["counts"]> {
  /** The size of all versions and of the parts of incomplete uploads. */
  readonly bytes: number;
}

export class Cache implements Evictable, Disposable {
  quota: Quota;
  readonly table: UseTable;
  writtenBytes = 0;
  freedBytes = 0;
  readonly #options: CacheOptions;
  readonly #eviction: Eviction;
  readonly #recorder: Recorder;
  readonly #arrivals: Arrivals;
  readonly #openFiles: OpenFiles;
  readonly #closing = new AbortController();
  readonly #uploads = new UploadSizes();
  #reservedBytes = 0;
  #waitingBytes = 0;
  /** The number of changes so far. */
  #revision = 0;
  #scan: CacheScan | undefined;
  #scanning: Promise<void> | undefined;
  #lastScan = { endedMs: -Infinity, tookMs: 0 };
  #firstScan: Promise<unknown> | undefined;
  /** The batch that makes room. It resolves to its revision if it found nothing to evict. */
  #batch: Promise<number | undefined> | undefined;
  #isTrimming = false;
  #isExpiryPaused = false;
  /** Whether the bucket is still a cache. The job closes a former cache only at its next run. */
  #isCache = true;
  /** The last write that was refused because eviction has to wait for replication. */
  #refused: { readonly bytes: number; readonly reason: string } | undefined;

  constructor(options: CacheOptions, quota: Quota) {
    this.#options = options;
    this.quota = quota;
    this.table = new UseTable({ path: options.tablePath, onFault: options.onFault });
    const onQuota = (stored: Quota | undefined) => this.noteQuota(stored);
    const isRecorder = () => this.isRecorder;
    const openFiles = this.#openFiles = new OpenFiles({ ...options, table: this.table });
    const parts = { ...options, table: this.table, openFiles };
    this.#eviction = new Eviction({ ...parts, onQuota, isRecorder });
    this.#arrivals = new Arrivals(parts);
    const onDropped = (object: ObjectInfo): void => {
      this.#arrivals.noteDrop();
      options.onDropped(object);
    };
    this.#recorder = new Recorder({ ...parts, eviction: this.#eviction, onDropped });
  }

  get bucket(): string {
    return this.#options.bucket;
  }

  get bytes(): number {
    return this.table.totals.bytes + this.#uploads.bytes;
  }

  get uploads(): Pick<UploadSizes, "bytes" | "sizeOf"> {
    return this.#uploads;
  }

  /** The bytes that count against a write. A recorder drops nothing for parts or open files. */
  get #bindingBytes(): number {
    return this.isRecorder ? this.table.totals.bytes - this.#openFiles.countBytes() : this.bytes;
  }

  /** The size that the cache will have after the writes that it has admitted. */
  get #expectedBytes(): number {
    return this.bytes + this.#reservedBytes - this.#uploads.completingBytes;
  }

  get isRecorder(): boolean {
    return this.#isCache && this.quota.dropsUnsent === true && !this.#options.isCluster;
  }

  get dropCount(): Pick<DropCount, "drops" | "isRecent"> {
    return this.#recorder.count;
  }

  /** Whether a recorder stays above its size, because of files that it may not drop. */
  get isOverfull(): boolean {
    return this.isRecorder && this.#arrivals.isOverfull;
  }

  /** The reason why writes are refused until objects are replicated. */
  get refusal(): string | undefined {
    return this.#refused?.reason;
  }

  get listing(): Listing {
    // A table that has lost changes must not be resumed.
    const tookMs = this.table.totals.isCounted ? this.#lastScan.tookMs : 0;
    return { ...this.#lastScan, tookMs, bytes: this.bytes };
  }

  /** Lists the bucket, unless the listing from before a restart still applies. */
  start(resumed: Listing | undefined): Promise<void> {
    if (this.isRecorder) this.#options.runInBackground(() => this.#recorder.maintain());
    if (resumed === undefined || !this.table.totals.isCounted) return this.scan();
    this.#lastScan = resumed;
    return this.#countUploads();
  }

  describe(): CacheState {
    return { ...this.table.totals, bytes: this.bytes, ...this.#eviction.counts };
  }

  findOldestMs(): number {
    const [oldest] = this.#eviction.oldest(this.#eviction.skipped?.last);
    return oldest?.position ?? Number.MAX_SAFE_INTEGER;
  }

  /** Records the bucket's quota. Evictions in progress follow it, and end unless it evicts. */
  noteQuota(quota: Quota | undefined): void {
    this.#isCache = quota?.whenFull === "evict";
    if (quota?.whenFull === "evict") this.quota = quota;
  }

  noteChange(change: KeyChange): void {
    this.#revision++;
    this.writtenBytes += change.addedBytes ?? 0;
    this.freedBytes += change.freedBytes;
    this.#scan?.noteChange(change.key);
    this.table.apply(change);
    this.#openFiles.forget(change.key);
    // After a crash, a listing could order the arrivals only by a clock that may be wrong.
    if (this.isRecorder && change.addedBytes !== undefined) void this.table.flush();
  }

  /** Records a new part, or with undefined the end of the upload. */
  noteUpload(uploadId: string, partBytes: number | undefined): void {
    this.#uploads.note(uploadId, partBytes);
  }

  async reserve(bytes: number, purpose: Purpose = "write"): Promise<Reservation> {
    if (!this.table.totals.isCounted || this.isRecorder) await this.#awaitFirstScan();
    // In a cache that is above its quota, a write waits only until it has made room for itself.
    await this.#take(bytes, Math.max(this.quota.bytes, this.#bindingBytes), purpose);
    if (this.#needsTrim() && !this.#skipsSearch()) {
      this.#options.runInBackground(() => this.#trim());
    }
    return { [Symbol.dispose]: () => void (this.#reservedBytes -= bytes) };
  }

  /** Reserves the object that an upload becomes. Other caches have already reserved its parts. */
  async reserveCompletion(uploadId: string, bytes: number): Promise<Reservation | undefined> {
    if (!this.isRecorder) return undefined;
    await this.#awaitFirstScan();
    return await this.#uploads.reserveOnce(uploadId, () => this.reserve(bytes));
  }

  async giveWay(bytes: number): Promise<number> {
    const { counts } = this.#eviction;
    const measure = () => this.freedBytes + counts.evictedObjects * OBJECT_OVERHEAD_BYTES;
    const before = measure();
    const isDone = () => !this.#isCache || this.#skipsSearch();
    const goal = { findBytes: () => isDone() ? 0 : bytes - (measure() - before) };
    await this.#evictAll(goal);
    // The objects of a new cache may not have been listed yet.
    while (goal.findBytes() > 0 && this.#scanning !== undefined && !this.table.totals.isCounted) {
      await sleep(this.#options.timers, ROOM_POLL_MS);
      await this.#evictAll(goal);
    }
    return measure() - before;
  }

  async dropForWrite(bytes: number, uploadId?: string): Promise<number> {
    await this.#awaitFirstScan();
    // An upload may never end, so it displaces objects only until both take the same space. The
    // parts of other uploads do not count, because abandoned ones would stop the recorder.
    const ownBytes = uploadId === undefined ? 0 : this.#uploads.sizeOf(uploadId);
    if (ownBytes > 0 && ownBytes >= this.table.totals.bytes) return 0;
    const before = this.freedBytes;
    const findBytes = () => this.isRecorder ? bytes - (this.freedBytes - before) : 0;
    while (findBytes() > 0 && await this.#recorder.makeRoom(findBytes));
    return this.freedBytes - before;
  }

  /** Saves the table, expires unused objects, and applies a quota that was lowered. */
  async maintain(): Promise<void> {
    await this.table.flush();
    if (this.isRecorder) return await this.#maintainRecorder();
    const { unusedMs } = this.quota;
    if (unusedMs !== undefined) await this.#expire(unusedMs);
    if (this.#needsTrim()) await this.#trim(IDLE_RETRY_MS);
  }

  /** Lists the bucket if that is due, and retries a refused write, which may end the refusal. */
  async refresh(): Promise<void> {
    const { timers, search } = this.#options;
    const dueMs = this.#lastScan.endedMs + SCAN_SHARE * this.#lastScan.tookMs;
    if (!this.table.totals.isCounted) await this.scan();
    else if (dueMs < timers.elapsed()) await search(() => this.scan());
    else if (this.#uploads.bytes > 0) await this.#countUploads(); // Another node may end an upload.
    if (this.#refused === undefined) return;
    const bytes = Math.min(this.#refused.bytes, this.quota.bytes);
    try {
      await this.#take(bytes, this.quota.bytes, "retry");
      this.#reservedBytes -= bytes;
      this.#refused = undefined;
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
    }
  }

  /** Corrects the table from a listing, or joins the listing in progress. */
  scan(): Promise<void> {
    return this.#scanning ??= this.#runScan().catch((error) => {
      if (!this.#closing.signal.aborted) throw error;
    }).finally(() => this.#scanning = this.#scan = undefined);
  }

  [Symbol.dispose](): void {
    this.#closing.abort();
    this.table[Symbol.dispose]();
  }

  /** Finds the files that other programs have written, and makes room for them. */
  async #maintainRecorder(): Promise<void> {
    const { bucket, timers, search, copies } = this.#options;
    await this.#recorder.maintain();
    await this.#openFiles.refresh();
    const { endedMs, tookMs } = this.#lastScan;
    const restMs = Math.min(
      SCAN_SHARE * tookMs,
      RECORDER_SCAN_MS_PER_KEY * this.table.totals.entries,
    );
    // `refresh` repeats a listing that has failed, and reports the error.
    if (timers.elapsed() >= endedMs + restMs) await search(() => this.scan()).catch(() => {});
    if (!this.#isEnforced() || this.#lastScan.endedMs === -Infinity) return;
    const isAboveSize = () => this.table.totals.bytes > this.quota.bytes;
    if (this.#needsTrim()) await this.#trim(isAboveSize() ? 0 : IDLE_RETRY_MS);
    await using check = isAboveSize() ? await copies?.open(bucket) : undefined;
    const arrivals = this.#arrivals;
    arrivals.settle(this.quota.bytes, check?.isDown === true, this.#reservedBytes);
    const findLack = () =>
      this.isRecorder && this.#isEnforced() ? arrivals.findLack(this.quota.bytes) : 0;
    const isExempt = (use: DatedUse) => isOversized(use, this.quota.bytes);
    while (findLack() > 0 && await this.#recorder.makeRoomForFiles(findLack, isExempt));
  }

  /** Deletes the unused objects. Stops if a node does not answer, because it may have read them. */
  async #expire(unusedMs: number): Promise<void> {
    const eviction = this.#eviction;
    const readAges = await openAges(this.#options, this.bucket);
    const { nowMs, ageFrom } = readAges();
    eviction.lacksPeerUses = false;
    const isDue = () =>
      this.#isCache && this.quota.unusedMs === unusedMs && !eviction.lacksPeerUses &&
      !readAges().isHeld;
    await this.#evictAll({
      findBytes: () => isDue() ? Infinity : 0,
      expiresBeforeMs: nowMs - unusedMs,
      ageFrom,
      retryMs: Math.min(unusedMs, IDLE_RETRY_MS),
    });
    if (eviction.lacksPeerUses && !this.#isExpiryPaused) this.#options.onExpiryPaused();
    this.#isExpiryPaused = eviction.lacksPeerUses;
  }

  /** A recorder also waits for a table that exists, because a crash may have left it too large. */
  async #awaitFirstScan(): Promise<void> {
    if (this.table.totals.isCounted && this.#lastScan.endedMs !== -Infinity) return;
    // The job repeats a listing that has failed, and reports the error.
    const scan = () => this.scan().catch(() => {});
    await (this.#firstScan ??= waitAtMost(this.#options.timers, FIRST_SCAN_WAIT_MS, scan()));
  }

  async #runScan(): Promise<void> {
    const { timers, clock, savedReadsPath } = this.#options;
    const startMs = timers.elapsed();
    const startDateMs = clock.now();
    const savedReads = await loadReadTimes(savedReadsPath);
    await this.#countUploads();
    const { signal } = this.#closing;
    const onListed = (use: DatedUse, addedBytes: number): void => {
      if (this.isRecorder) this.#arrivals.noteListed(use, addedBytes, this.quota.bytes);
    };
    // An older file is examined when its turn comes.
    const onObject = (object: ObjectInfo) =>
      this.isRecorder && this.#openFiles.isRecent(object)
        ? this.#openFiles.examine(object)
        : undefined;
    this.#scan = new CacheScan({
      ...this.#options,
      table: this.table,
      savedReads,
      signal,
      onListed,
      onObject,
    });
    await this.#scan.run();
    this.#arrivals.noteListing(startDateMs, this.quota.bytes);
    if (savedReads !== undefined) await Deno.remove(savedReadsPath);
    this.#lastScan = { endedMs: timers.elapsed(), tookMs: timers.elapsed() - startMs };
  }

  #countUploads(): Promise<void> {
    return this.#uploads.count(this.#options.store, this.bucket);
  }

  /**
   * Evicts until `bytes` fit below `limit`, and adds them to the reserved bytes. A recorder may
   * drop unsent objects for a write. For a restore it exceeds its size instead.
   */
  async #take(bytes: number, limit: number, purpose: Purpose): Promise<void> {
    // If the quota is raised during the wait, eviction stops before it reaches `limit`.
    const findLack = () =>
      this.#isEnforced()
        ? this.#bindingBytes + this.#reservedBytes + bytes - Math.max(limit, this.quota.bytes)
        : 0;
    const isFull = () => findLack() > 0;
    const mayDrop = () => purpose === "write" && this.isRecorder;
    if (bytes > 0 && isFull()) {
      const { timers } = this.#options;
      const arrivedMs = timers.elapsed();
      const { keys = 0 } = this.#eviction.skipped ?? {};
      if (mayDrop() && keys <= RECHECKED_KEYS_MAX) this.#eviction.skipped = undefined;
      this.#waitingBytes += bytes;
      try {
        do {
          if (timers.elapsed() > arrivedMs + EVICTION_WAIT_MS) throw new S3Error("SlowDown");
          const exhaustedAt = this.#skipsSearch() ? this.#revision : await this.#runBatch();
          if (exhaustedAt === undefined || !isFull()) continue;
          if (mayDrop() && await this.#recorder.makeRoom(() => mayDrop() ? findLack() : 0)) {
            continue;
          }
          if (exhaustedAt !== this.#revision || await this.#waitForRoom(arrivedMs)) continue;
          if (purpose !== "restore" || !this.isRecorder) this.#refuse(bytes);
          this.#arrivals.noteRestored(bytes);
          break;
        } while (isFull());
      } finally {
        this.#waitingBytes -= bytes;
      }
      this.#refused = undefined;
    }
    this.#reservedBytes += bytes;
  }

  /** Waits if objects may become evictable soon. Returns whether it did. */
  async #waitForRoom(arrivedMs: number): Promise<boolean> {
    const { timers } = this.#options;
    const { skipped } = this.#eviction;
    const isStale = skipped !== undefined && skipped.startMs < arrivedMs;
    const dueInMs = (skipped?.retryAtMs ?? 0) - timers.elapsed();
    // After one wait in vain for replication, writes fail immediately until an eviction succeeds.
    const isCopying = skipped?.isCopying && this.#refused === undefined;
    const mayWait = timers.elapsed() < arrivedMs + ROOM_WAIT_MS;
    // Objects that were neither evicted nor skipped are in use at this moment.
    const isBusy = this.#reservedBytes > 0 ||
      (skipped === undefined && this.table.totals.bytes > 0);
    if (mayWait && (isCopying || (isStale && dueInMs <= SKIPPED_WAIT_MS))) {
      await sleep(timers, isCopying ? ROOM_POLL_MS : Math.max(0, dueInMs));
      if (this.#eviction.skipped === skipped) this.#eviction.skipped = undefined;
    } else if (mayWait && isBusy) await sleep(timers, ROOM_POLL_MS);
    else return false;
    return true;
  }

  /** Throws XMinioAdminBucketQuotaExceeded, or the error that has stopped the eviction. */
  #refuse(bytes: number): never {
    const { skipped } = this.#eviction;
    this.#refused = skipped?.held ? { bytes, reason: explainHold(skipped) } : undefined;
    throw skipped?.error ?? quotaExceeded(this.quota, this.refusal);
  }

  /** Runs a batch towards the low mark, or joins the one in progress. */
  #runBatch(retryMs = 0): Promise<number | undefined> {
    const revision = this.#revision;
    const findBytes = () => this.#findExcess();
    const findUrgency = () => this.#findUrgency();
    return this.#batch ??= this.#eviction.runBatch({ findBytes, findUrgency, retryMs })
      .then((isBusy) => isBusy ? undefined : revision)
      .finally(() => this.#batch = undefined);
  }

  async #trim(retryMs = 0): Promise<void> {
    this.#isTrimming = true;
    try {
      while (this.#findExcess() > 0 && await this.#runBatch(retryMs) === undefined);
    } finally {
      this.#isTrimming = false;
    }
  }

  async #evictAll(goal: Goal): Promise<void> {
    while (goal.findBytes() > 0 && await this.#eviction.runBatch(goal));
  }

  /** Returns whether the bucket is a cache whose table knows which objects are the oldest. */
  #isEnforced(): boolean {
    return this.#isCache && this.table.totals.isCounted && !this.#closing.signal.aborted;
  }

  /**
   * Returns whether a recorder has so many unsent objects that its writes do not wait for a search
   * for sent ones. `maintain` continues that search.
   */
  #skipsSearch(): boolean {
    const { keys = 0, retryAtMs = 0 } = this.#eviction.skipped ?? {};
    return this.isRecorder && keys > COPY_CHECK_BATCH && this.#options.timers.elapsed() < retryAtMs;
  }

  #needsTrim(): boolean {
    return !this.#isTrimming && this.#isEnforced() &&
      this.#expectedBytes > highMark(this.quota);
  }

  /** Returns the used share of the headroom, so that eviction settles at the pace of the writes. */
  #findUrgency(): number {
    const mark = highMark(this.quota);
    if (this.#waitingBytes > 0 || mark === this.quota.bytes) return 1;
    return Math.min(Math.max(0, (this.bytes - mark) / (this.quota.bytes - mark)), 1);
  }

  /** Returns the bytes above the low mark, including those of the writes in flight. */
  #findExcess(): number {
    if (!this.#isCache) return 0;
    const slackBytes = Math.min(this.quota.bytes * SLACK_SHARE, SLACK_BYTES_MAX);
    const lowMark = highMark(this.quota) - slackBytes;
    return this.#expectedBytes + this.#waitingBytes - lowMark;
  }
}

function highMark({ bytes }: Quota): number {
  return bytes - Math.floor(bytes * HEADROOM_SHARE / MiB) * MiB;
}

function explainHold({ held, holdReason }: Skipped): string {
  return `its objects are not evicted until they are replicated, and ${count(held, "object")} ` +
    `must wait (the oldest because ${holdReason})`;
}
