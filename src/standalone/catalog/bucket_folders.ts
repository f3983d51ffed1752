/**
 * Tracks whether each bucket's directory exists and is writable. A missing directory may return
 * soon, for example when its disk is mounted or a script moves it back. Until then the bucket's
 * metadata is retained and its name stays reserved.
 */

import { S3Error } from "../../base/errors.ts";
import type { Catalog } from "./catalog.ts";
import type { FileTree } from "../files/file_tree.ts";
import type { Files, FileStat } from "../../base/disk/files.ts";
import type { Journal } from "../journal/journal.ts";
import { missingBucket } from "../../store/find_object.ts";
import type { Outages } from "../../base/disk/outages.ts";
import { DiskReserve } from "../../base/disk/disk_reserve.ts";
import type { WriteFaults } from "../files/write_faults.ts";

export interface BucketFoldersOptions {
  readonly catalog: Catalog;
  readonly journal: Journal;
  readonly faults: WriteFaults;
  readonly tree: FileTree;
  readonly files: Files;
  /** The free-space reserve of the data directory's disk. */
  readonly reserve: DiskReserve;
  readonly outages: Outages;
  /** How long a directory may be missing before its bucket is removed from the catalog. */
  readonly missingMsMax: number;
}

export class BucketFolders {
  readonly #options: BucketFoldersOptions;
  /** The contents of `TempFiles.mounts` as recorded in the catalog. */
  readonly #recordedMounts: Set<string>;
  /** The reserves of buckets that have their own file system. */
  readonly #reserves = new Map<string, DiskReserve>();
  /** The last observed status of each bucket's directory. */
  readonly #found = new Map<string, FileStat>();
  /**
   * When each directory went missing. Uses `performance.now`, so that a clock adjustment at boot
   * does not end the grace period.
   */
  readonly #missingSinceMs = new Map<string, number>();

  constructor(options: BucketFoldersOptions) {
    this.#options = options;
    this.#recordedMounts = new Set(options.catalog.read.listMounted());
  }

  /** Returns whether the bucket's directory exists, taking pending journal entries into account. */
  exists(bucket: string): boolean {
    const { journal, tree } = this.#options;
    const pending = journal.findPending(bucket, "");
    if (pending !== undefined) return pending.action === "makeBucket";
    const stat = tree.findBucket(bucket);
    if (stat !== undefined) this.#compare(bucket, stat);
    return stat !== undefined;
  }

  /**
   * Throws ServiceUnavailable if the directory is missing, because the state of the bucket's files
   * is then unknown.
   */
  require(bucket: string): void {
    if (!this.exists(bucket)) throw missingBucket();
  }

  /** Records that the directory exists, which ends its outage. */
  noteFound(bucket: string): void {
    if (!this.#missingSinceMs.delete(bucket)) return;
    this.#options.outages.end(bucket, `the directory of the bucket ${bucket} is back`);
  }

  /**
   * Records that the directory is missing. Returns true once the grace period has expired and the
   * bucket should be removed from the catalog, which never happens if `isRetained`.
   */
  noteMissing(bucket: string, isRetained: boolean): boolean {
    const { faults, outages, missingMsMax } = this.#options;
    const now = performance.now();
    const since = this.#missingSinceMs.get(bucket) ?? now;
    this.#missingSinceMs.set(bucket, since);
    if (isRetained || now - since < missingMsMax) {
      const what = this.isMountPoint(bucket) ? "isn't mounted" : "is missing";
      const minutes = Math.round(missingMsMax / 60_000);
      const warning = `; unless it comes back within ${minutes} minutes, its owner, settings ` +
        "and metadata will be deleted";
      outages.begin(
        bucket,
        `the directory of the bucket ${bucket} ${what}: its requests get 503` +
          (isRetained ? "" : warning),
      );
      return false;
    }
    this.#missingSinceMs.delete(bucket);
    faults.forget(bucket);
    outages.end(
      bucket,
      `the bucket ${bucket} was removed from the catalog, because its directory did not come back`,
    );
    return true;
  }

  /**
   * Returns whether the directory is a mount point, or was one until its file system disappeared.
   */
  isMountPoint(bucket: string): boolean {
    return this.#options.tree.temps.mounts.has(bucket);
  }

  /**
   * Checks that the key is writable (see `WriteFaults.require`), and records whether the bucket is
   * a mount point, which determines its temp directory.
   */
  async prepareWrite(bucket: string, key: string): Promise<void> {
    const { catalog, faults } = this.#options;
    faults.require(bucket, key, "write");
    const isMounted = this.isMountPoint(bucket);
    if (isMounted === this.#recordedMounts.has(bucket)) return;
    await catalog.transact((change) => change.setMounted(bucket, isMounted));
    if (isMounted) this.#recordedMounts.add(bucket);
    else this.#recordedMounts.delete(bucket);
  }

  /** Returns the reserve of the disk that holds the bucket's files. */
  reserveOf(bucket: string): DiskReserve {
    const { files, reserve, tree } = this.#options;
    if (!this.isMountPoint(bucket)) return reserve;
    const own = this.#reserves.get(bucket) ?? new DiskReserve(files, tree.bucketPath(bucket));
    this.#reserves.set(bucket, own);
    return own;
  }

  /**
   * Throws AccessDenied for a mount point, whose directory cannot be removed and would become a
   * bucket again. Also throws the errors of `WriteFaults.require`.
   */
  requireRemovable(bucket: string): void {
    this.#options.faults.require(bucket, "", "remove");
    if (!this.isMountPoint(bucket)) return;
    throw new S3Error("AccessDenied", {
      message: "The bucket's directory is a mount point: unmount and remove it on the server.",
    });
  }

  /**
   * Implements `ObjectStore.findOutage("buckets")`. A directory that was simply removed does not
   * count as an outage of the server.
   */
  findOutage(): string | undefined {
    if ([...this.#missingSinceMs.keys()].some((bucket) => this.#isStillUnmounted(bucket))) {
      return "the disk of a bucket isn't mounted";
    }
    const { faults } = this.#options;
    const isBlocked = faults.listBlocked().some((bucket) => {
      if (this.exists(bucket)) faults.try(bucket);
      return faults.isBlocked(bucket);
    });
    if (isBlocked) return "the directory of a bucket is not writable";
    if (faults.hasStuckKeys) return "the files of some objects cannot be materialized";
    return this.#listFull().length > 0 ? "the disk of a bucket is full" : undefined;
  }

  /** Returns a sentence for each bucket that refuses some or all requests. */
  listProblems(): string[] {
    this.findOutage(); // Ends the outages whose cause has disappeared.
    const full = this.#listFull().map((bucket) => `the disk of the bucket ${bucket} is full`);
    return [...this.#options.outages.list(), ...full];
  }

  /**
   * Returns the buckets whose own file system is full. On a disk with no space at all, the probe
   * fails before the bucket is recognized as a mount point.
   */
  #listFull(): string[] {
    const { faults, tree } = this.#options;
    const unprobed = faults.listFull();
    const mounted = [...tree.temps.mounts]
      .filter((bucket) => this.exists(bucket) && this.reserveOf(bucket).isFull);
    return [...new Set([...unprobed, ...mounted])];
  }

  #isStillUnmounted(bucket: string): boolean {
    if (this.exists(bucket)) this.noteFound(bucket);
    return this.#missingSinceMs.has(bucket) && this.isMountPoint(bucket);
  }

  /**
   * Resets the cached state if the directory was replaced, because the new one may be on another
   * disk or have other permissions.
   */
  #compare(bucket: string, stat: FileStat): void {
    const before = this.#found.get(bucket);
    if (before?.ino === stat.ino && before.dev === stat.dev) return;
    this.#found.set(bucket, stat);
    this.#reserves.delete(bucket);
    this.#options.faults.recheck(bucket);
  }
}
