/**
 * Finds the disk of each bucket, which is the data directory's unless the bucket has its own. In a
 * server, an extra disk is separate: only its worker touches it.
 */

import { LRUCache } from "lru-cache";
import { eachLimited } from "../../base/async/concurrency.ts";
import { Disk } from "../../base/disk/disk.ts";
import { findDevice } from "../../base/disk/disk_usage.ts";
import { join, parentOf } from "../../base/disk/paths.ts";
import type { Problem } from "../../base/problem.ts";
import type { BucketPlaces } from "./bucket_places.ts";
import { keyToPath } from "./key_path.ts";
import type { TempFiles } from "./temp_files.ts";
import type { DiskThread } from "../../base/disk/disk_thread.ts";
import type { Call } from "../../base/disk/disk_program.ts";
import { DiskStalled } from "../../base/disk/disk_channel.ts";
import { ask, expect, isLooking, LOOKUP_BATCH, requireAnswers } from "../../base/disk/lookups.ts";
import { needMainThread } from "../../base/main_thread_needed.ts";
import { DiskWorkers, type WorkerKey } from "./disk_workers.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";

/**
 * A late answer counts as another disk, so a lookup must not spend its time behind those of
 * thousands of other buckets.
 */
const CONCURRENT_LOOKUPS = 32;

/** The time for which the kernel is assumed to retain a prefetched file, or its absence. */
const PREFETCHED_MS = 1_000;
const PREFETCHED_FILES_MAX = 512;

interface Prefetch {
  readonly bytes: number;
  readonly done: Promise<void>;
  untilMs: number;
}

export class StoreDisks implements Disposable {
  readonly #places: BucketPlaces;
  readonly #temps: TempFiles;
  readonly #home: Disk;
  readonly #own = new Map<string, Disk>();
  readonly #later = new Map<string, ReturnType<typeof setTimeout>>();
  readonly #prefetches = new LRUCache<string, Prefetch>({
    maxSize: PREFETCHED_FILES_MAX,
    sizeCalculation: () => 1,
  });
  /** The device of the data directory, if the other devices are separated from it. */
  #device: number | undefined;
  /** Undefined unless this is a server's main thread. */
  #workers: DiskWorkers | undefined;
  /** The buckets that a listening worker leaves to the main thread. */
  #forwarded: Set<string> | undefined;

  constructor(dataDir: string, places: BucketPlaces, temps: TempFiles) {
    this.#places = places;
    this.#temps = temps;
    this.#home = new Disk(dataDir);
  }

  /** Separates the disks of all buckets for a server. A command waits for its disks instead. */
  async locate(startThread: () => DiskThread): Promise<void> {
    this.#device = findDevice(this.#home.root);
    const isUsed = (key: WorkerKey): boolean =>
      this.listSeparate().some((bucket) => this.#keyOf(bucket) === key);
    this.#workers = new DiskWorkers(startThread, isUsed);
    await eachLimited(this.#places.list(), CONCURRENT_LOOKUPS, async (bucket) => {
      using disk = new Disk(this.#places.pathOf(bucket));
      if (await disk.locate(this.#device)) this.#separate(bucket, disk.device);
    });
  }

  /** Makes a listening worker forward the requests for these buckets, and for later extra disks. */
  forward(buckets: readonly string[]): void {
    this.#device = findDevice(this.#home.root);
    this.#forwarded = new Set(buckets);
  }

  listSeparate(): string[] {
    return [...this.#own.keys()].filter((bucket) => this.isSeparate(bucket));
  }

  isSeparate(bucket: string): boolean {
    return this.#own.get(bucket)?.isSeparate === true;
  }

  /** Records the device of a bucket's directory, on which a disk can be mounted at any time. */
  noteDevice(bucket: string, device: number): void {
    if (device === this.#device) this.rejoin(bucket);
    else if (this.#forwarded !== undefined) {
      this.#forwarded.add(bucket);
      needMainThread();
    } else if (this.#workers !== undefined) this.#separate(bucket, device);
  }

  /** Returns to direct calls, unless they could overtake the steps in the worker's queue. */
  rejoin(bucket: string): void {
    const disk = this.#own.get(bucket);
    if (!disk?.isSeparate || !disk.channel.isIdle) return;
    disk.setSeparate(false);
    this.#workers?.endUnused();
  }

  /** Queues a step for the worker of a separate disk. */
  call<T>(bucket: string, name: string, ...values: unknown[]): Promise<T> {
    return this.of(bucket).channel.call(...this.#callOf(bucket, name, values));
  }

  /** Returns whether the lookups in the bucket must use `ask`. */
  isAsked(bucket: string): boolean {
    return this.isSeparate(bucket) && isLooking();
  }

  /** Makes a lookup with a method of the worker's FileTree, or with a step (see lookups.ts). */
  ask<T>(bucket: string, name: string, ...values: unknown[]): T {
    return ask(this.of(bucket).channel, this.#callOf(bucket, name, values));
  }

  /** Interrupts `look` until all these calls of `ask` have answers. */
  expect(bucket: string, lookups: readonly (readonly [name: string, ...unknown[]])[]): void {
    const { channel } = this.of(bucket);
    for (const [name, ...values] of lookups) {
      if (expect(channel, this.#callOf(bucket, name, values)) === undefined) {
        throw new DiskStalled();
      }
    }
    requireAnswers();
  }

  /**
   * Splits the items into batches for one `look` each. `size` applies unless the disk is separate.
   */
  *split<T>(bucket: string, items: Iterable<T>, size = RESCAN_BATCH): Generator<T[]> {
    const sizeMax = this.isSeparate(bucket) ? LOOKUP_BATCH : size;
    let batch: T[] = [];
    for (const item of items) {
      if (batch.push(item) < sizeMax) continue;
      yield batch;
      batch = [];
    }
    if (batch.length > 0) yield batch;
  }

  /** Whether clients wait while a read blocks the thread, which is not the case in a command. */
  get isServing(): boolean {
    return this.#device !== undefined;
  }

  /** Lets a server's other requests run before the bucket's `work`. Returns false in a command. */
  runLater(bucket: string, work: () => void): boolean {
    if (!this.isServing) return false;
    clearTimeout(this.#later.get(bucket));
    // The next request for the bucket repeats work that has failed, and reports the error.
    this.#later.set(bucket, setTimeout(() => Promise.try(work).catch(() => {})));
    return true;
  }

  get hasStalled(): boolean {
    return this.#own.values().some(({ channel }) => channel.isStalled);
  }

  of(bucket: string): Disk {
    if (this.#forwarded?.has(bucket)) needMainThread();
    return this.#own.get(bucket) ??
      (this.#temps.mounts.has(bucket) ? this.#ownDisk(bucket) : this.#home);
  }

  /** Prefetches a file only once, although a copy or a restore looks its key up several times. */
  prefetchFile(bucket: string, key: string, bytes: number): Promise<void> {
    const disk = this.of(bucket);
    const root = this.#places.pathOf(bucket);
    const path = join(root, keyToPath(key));
    const last = this.#prefetches.get(path);
    if (last && last.bytes >= bytes && performance.now() < last.untilMs) return last.done;
    const done = disk.prefetch(root, path, bytes)
      .finally(() => prefetch.untilMs = performance.now() + PREFETCHED_MS);
    const prefetch: Prefetch = { bytes, done, untilMs: Infinity };
    this.#prefetches.set(path, prefetch);
    return done;
  }

  async prefetchFolder(bucket: string, prefix: string): Promise<void> {
    const disk = this.of(bucket);
    const root = this.#places.pathOf(bucket);
    if (disk.isReady) return disk.noteUse();
    await disk.prefetch(root, join(root, parentOf(keyToPath(`${prefix}x`))));
  }

  /** Returns whether a report that last read the bucket at `lookedMs` would wake no disk now. */
  mayLook(bucket: string, lookedMs: number | undefined): boolean {
    const disk = this.of(bucket);
    return lookedMs === undefined || disk === this.#home || disk.isUsedSince(lookedMs);
  }

  listProblems(): Problem[] {
    return [...this.#own].flatMap(([bucket, disk]) =>
      disk.findProblem(`the disk of the bucket ${bucket} (${disk.root})`) ?? []
    );
  }

  /** See `Disk.giveUp`. */
  giveUp(): void {
    for (const disk of this.#own.values()) disk.giveUp();
  }

  [Symbol.dispose](): void {
    this.#device = undefined;
    for (const timer of this.#later.values()) clearTimeout(timer);
    for (const disk of this.#own.values()) disk[Symbol.dispose]();
    this.#workers = void this.#workers?.[Symbol.dispose]();
  }

  #separate(bucket: string, device: number | undefined): void {
    const disk = this.#ownDisk(bucket);
    if (disk.isSeparate && disk.device === device) return;
    disk.device = device;
    disk.setSeparate(true);
    this.#workers?.endUnused();
  }

  #keyOf(bucket: string): WorkerKey {
    return this.#own.get(bucket)?.device ?? bucket;
  }

  #callOf(bucket: string, name: string, values: readonly unknown[]): Call {
    return [0, "step", name, bucket, this.#temps.mounts.has(bucket), values];
  }

  #ownDisk(bucket: string): Disk {
    return this.#own.getOrInsertComputed(bucket, () => {
      const disk = new Disk(this.#places.pathOf(bucket), undefined, () => {
        if (this.#workers === undefined) throw new DiskStalled();
        return this.#workers.lend(this.#keyOf(bucket));
      });
      if (this.#workers !== undefined) disk.startProbing();
      return disk;
    });
  }
}
