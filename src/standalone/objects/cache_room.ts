/**
 * Evicts from the caches on a disk before a write to any of its buckets fails for lack of space.
 * Eviction begins when less than twice the disk's reserve would remain. A write waits for it only
 * when it would come close to the reserve.
 *
 * A recorder does not restore the reserve with its unsent objects, because a runaway log would take
 * that space again and again. Each of its writes drops only as many bytes as it adds.
 */

import { KeyedQueue } from "../../base/async/keyed_queue.ts";
import type { DiskReserve } from "../../base/disk/disk_reserve.ts";
import { findDevice, findSpace } from "../../base/disk/disk_usage.ts";
import { unlessUnavailable } from "../../base/disk/files.ts";
import { S3Error } from "../../base/errors.ts";
import { KiB, LIMITS, MiB } from "../../base/limits.ts";
import { type DiskRoom, type Evictable, evictOldest } from "../../jobs/quotas/disk_room.ts";
import { INLINE_BODY_BYTES_MAX } from "../../store/hashed_body.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketFolders } from "./bucket_folders.ts";
import type { Journal } from "../journal/journal.ts";
import type { FileTree } from "../files/file_tree.ts";
import { glance, look, requireAnswers } from "../../base/disk/lookups.ts";

/** The multiples of the reserve below which eviction begins, and below which a write waits. */
const EVICTING_RESERVES = 2;
const WAITING_RESERVES = 1.5;
/** The further space that stays free. Without it, the health check would report a full disk. */
const MARGIN_BYTES = LIMITS.partBytesMin;
/** The limits of one round of eviction, after which the disk is measured again. */
const ROUND_BYTES_MIN = 1 * MiB;
const ROUND_BYTES_MAX = 8 * MiB;
/** The space that a recorder's write needs apart from its body, mainly for the catalog. */
const RECORDER_MARGIN_BYTES = 256 * KiB;
/** The share of the reserve that a recorder leaves free if it has nothing to drop. */
const RECORDER_RESERVES = 0.25;

export interface CacheRoomOptions {
  readonly folders: BucketFolders;
  readonly journal: Journal;
  readonly tree: FileTree;
  /** The reserve of the data directory's disk. */
  readonly reserve: DiskReserve;
  readonly onFault: (what: string, error: unknown) => void;
}

/** Returns whether a write of `bytes` should call `CacheRoom.make` first. */
export function isShortOfRoom(reserve: DiskReserve, bytes: number): boolean {
  return reserve.findShortfall(bytes + MARGIN_BYTES, EVICTING_RESERVES) > 0;
}

export class CacheRoom implements DiskRoom {
  listCaches: DiskRoom["listCaches"] = () => [];
  readonly #options: CacheRoomOptions;
  /** The round in progress on each disk. It resolves to whether it has evicted anything. */
  readonly #rounds = new Map<DiskReserve, Promise<boolean>>();
  readonly #capacities = new Map<string, number | undefined>();
  /** The bytes that each recorder has dropped for this disk, and that its writes have not used. */
  readonly #credits = new WeakMap<Evictable, number>();
  readonly #drops = new KeyedQueue();

  constructor(options: CacheRoomOptions) {
    this.#options = options;
  }

  /** Whether the server has any cache. */
  get isUsed(): boolean {
    return this.listCaches().length > 0;
  }

  /** Returns the multiple of the reserve that a write must leave. `make` decides for a recorder. */
  reservesOf(bucket: string): number {
    return this.#findRecorder(bucket) === undefined ? 1 : 0;
  }

  findCapacity(bucket: string): number | undefined {
    // A separate disk answers in time for the next call.
    Promise.resolve(glance(() => {
      const totalBytes = findSpace(this.#pathOf(bucket))?.totalBytes;
      requireAnswers();
      this.#capacities.set(bucket, totalBytes);
    })).catch(() => {});
    return this.#capacities.get(bucket);
  }

  async maintain(): Promise<void> {
    const { folders } = this.#options;
    for (const { bucket } of this.listCaches()) {
      const isShort = () => folders.exists(bucket) && isShortOfRoom(folders.reserveOf(bucket), 0);
      const runRound = () => unlessUnavailable(isShort) && this.#runRound(bucket, 0);
      while (await glance(runRound));
    }
  }

  /**
   * Prepares for a write that is expected to have `sizeBytes`. Throws StorageFull if it could not
   * fit even without the caches, so that it does not empty them in vain. The write of a part
   * names its upload.
   */
  async admit(bucket: string, sizeBytes = 0, uploadId?: string): Promise<void> {
    // Eviction itself may write to the system bucket, and would wait for itself.
    if (bucket === SYSTEM_BUCKET || !this.isUsed) return;
    const { folders } = this.#options;
    // A recorder that relied on an earlier measurement would fail to write instead of making room.
    if (this.#findRecorder(bucket)) await look(() => folders.reserveOf(bucket).forgetMeasurement());
    const findShortfall = () =>
      look(() => folders.reserveOf(bucket).findShortfall(sizeBytes, this.reservesOf(bucket)));
    if (sizeBytes > MARGIN_BYTES && await findShortfall() > 0) {
      const caches = await this.#listCachesBeside(bucket);
      const cachedBytes = caches.reduce((sum, { bytes }) => sum + bytes, 0);
      if (cachedBytes > 0) await this.#releaseDeleted();
      const isHopeless = cachedBytes > 0 && await findShortfall() > cachedBytes;
      if (isHopeless) throw new S3Error("StorageFull");
    }
    await this.#makeOnDiskOf(bucket, 0);
    // A larger body makes its room as it arrives.
    await this.#dropForWrite(bucket, sizeBytes <= INLINE_BODY_BYTES_MAX ? sizeBytes : 0, uploadId);
    if (folders.isMountPoint(bucket)) await this.#makeOnDiskOf(SYSTEM_BUCKET, 0); // for the catalog
  }

  /** Makes room for `bytes` on the bucket's disk, as far as its caches allow. */
  async make(bucket: string, bytes: number, uploadId?: string): Promise<void> {
    if (bucket === SYSTEM_BUCKET) return;
    await this.#makeOnDiskOf(bucket, bytes);
    await this.#dropForWrite(bucket, bytes, uploadId);
  }

  /**
   * Drops unsent objects for `bytes` that a recorder writes into the reserve. Throws StorageFull.
   */
  async #dropForWrite(bucket: string, bytes: number, uploadId?: string): Promise<void> {
    const recorder = this.#findRecorder(bucket);
    if (recorder === undefined) return;
    const findShortfall = (reserves: number, marginBytes = 0) =>
      look(() =>
        this.#options.folders.reserveOf(bucket).findShortfall(bytes + marginBytes, reserves)
      );
    await this.#drops.run(bucket, async () => {
      if (await findShortfall(1) <= 0) {
        this.#credits.delete(recorder);
        return;
      }
      let credit = this.#credits.get(recorder) ?? 0;
      const findLack = async () =>
        Math.max(
          Math.min(await findShortfall(1), bytes - credit),
          await findShortfall(0, RECORDER_MARGIN_BYTES),
        );
      if (await findLack() > 0) await this.#releaseDeleted();
      const lack = await findLack();
      const freed = lack > 0 ? await recorder.dropForWrite(lack, uploadId) : 0;
      if (freed > 0) await this.#releaseDeleted();
      if (freed < lack && await findShortfall(RECORDER_RESERVES) > 0) {
        throw new S3Error("StorageFull");
      }
      credit += freed;
      this.#credits.set(recorder, Math.max(0, credit - bytes));
    });
  }

  #findRecorder(bucket: string): Evictable | undefined {
    return this.listCaches().find((cache) => cache.bucket === bucket && cache.isRecorder);
  }

  async #makeOnDiskOf(bucket: string, bytes: number): Promise<void> {
    const runRound = (): Promise<boolean> | false => {
      const reserve = this.#options.folders.reserveOf(bucket);
      if (!isShortOfRoom(reserve, bytes)) return false;
      const mustWait = reserve.findShortfall(bytes + MARGIN_BYTES, WAITING_RESERVES) > 0;
      const round = this.#runRound(bucket, bytes);
      return mustWait && round;
    };
    while (this.isUsed && await look(runRound));
  }

  /** Runs a round of eviction, or joins the one in progress. Never rejects. */
  #runRound(bucket: string, bytes: number): Promise<boolean> {
    const reserve = this.#options.folders.reserveOf(bucket);
    requireAnswers();
    const evict = async () => {
      await this.#options.tree.temps.waitForDeletions();
      const shortBytes = await look(() =>
        reserve.findShortfall(bytes + MARGIN_BYTES, EVICTING_RESERVES)
      );
      if (shortBytes <= 0) return true;
      const goal = Math.min(shortBytes + ROUND_BYTES_MIN, ROUND_BYTES_MAX);
      if (await evictOldest(await this.#listCachesBeside(bucket), goal) === 0) return false;
      await this.#releaseDeleted();
      return true;
    };
    return this.#rounds.getOrInsertComputed(reserve, () =>
      evict().catch((error) => {
        if (!(error instanceof S3Error)) this.#options.onFault("evicting for disk space", error);
        return false;
      }).finally(() => this.#rounds.delete(reserve)));
  }

  /** Waits until the files of deleted objects no longer take space. */
  async #releaseDeleted(): Promise<void> {
    await this.#options.journal.flush();
    await this.#options.tree.temps.waitForDeletions();
  }

  /** Lists the caches on the bucket's disk. A served folder may share the data directory's disk. */
  async #listCachesBeside(bucket: string): Promise<Evictable[]> {
    const { folders } = this.#options;
    const device = await look(() => findDevice(this.#pathOf(bucket)));
    return await glance(() =>
      this.listCaches().filter((cache) =>
        // The empty mount point of a missing disk has the device number of the disk below it.
        findDevice(this.#pathOf(cache.bucket)) === device &&
        unlessUnavailable(() => folders.exists(cache.bucket))
      )
    );
  }

  /** Returns a directory on the bucket's disk. The bucket need not exist. */
  #pathOf(bucket: string): string {
    const { folders, tree } = this.#options;
    return folders.isMountPoint(bucket) ? tree.bucketPath(bucket) : tree.temps.folder();
  }
}
