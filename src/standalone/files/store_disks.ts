/** Finds the disk of each bucket, which is the data directory's unless the bucket has its own. */

import { Disk } from "../../base/disk/disk.ts";
import { findDevice } from "../../base/disk/disk_usage.ts";
import { join, parentOf } from "../../base/disk/paths.ts";
import type { Problem } from "../../base/problem.ts";
import type { BucketPlaces } from "./bucket_places.ts";
import { keyToPath } from "./key_path.ts";
import type { TempFiles } from "./temp_files.ts";

export class StoreDisks implements Disposable {
  readonly #places: BucketPlaces;
  readonly #temps: TempFiles;
  readonly #home: Disk;
  readonly #own = new Map<string, Disk>();
  readonly #later = new Map<string, ReturnType<typeof setTimeout>>();
  /** The device of the data directory, if the other devices are separated from it. */
  #device: number | undefined;
  #isProbing = false;

  constructor(dataDir: string, places: BucketPlaces, temps: TempFiles) {
    this.#places = places;
    this.#temps = temps;
    this.#home = new Disk(dataDir);
  }

  /** Separates the disks of all buckets for a server. A command waits for its disks instead. */
  async locate(): Promise<void> {
    this.#device = findDevice(this.#home.root);
    this.#isProbing = true;
    await Promise.all(
      this.#places.list().map(async (bucket) => {
        using disk = new Disk(this.#places.pathOf(bucket));
        if (await disk.locate(this.#device)) this.#ownDisk(bucket).setSeparate(true);
      }),
    );
  }

  /** Separates the disks of these buckets for a worker, until `noteDevice` knows better. */
  assumeSeparate(buckets: Iterable<string>): void {
    this.#device ??= findDevice(this.#home.root);
    for (const bucket of buckets) this.#ownDisk(bucket).setSeparate(true);
  }

  /** Records the device of a bucket's directory, on which a disk can be mounted at any time. */
  noteDevice(bucket: string, device: number): void {
    if (device === this.#device) this.#own.get(bucket)?.setSeparate(false);
    else if (this.#device !== undefined) this.#ownDisk(bucket).setSeparate(true);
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
    return this.#own.get(bucket) ??
      (this.#temps.mounts.has(bucket) ? this.#ownDisk(bucket) : this.#home);
  }

  prefetchFile(bucket: string, key: string, bytes: number): Promise<void> {
    const root = this.#places.pathOf(bucket);
    return this.of(bucket).prefetch(root, join(root, keyToPath(key)), bytes);
  }

  async prefetchFolder(bucket: string, prefix: string): Promise<void> {
    const [disk, root] = [this.of(bucket), this.#places.pathOf(bucket)];
    if (disk.isReady) return disk.noteUse();
    await disk.run(() => disk.prefetch(root, join(root, parentOf(keyToPath(`${prefix}x`)))));
  }

  /** Spins up a bucket's own disk for a write. Returns undefined if there is no need to wait. */
  wake(bucket: string): Promise<void> | undefined {
    if (!this.#temps.mounts.has(bucket) || this.#places.isReadOnly(bucket)) return undefined;
    return this.of(bucket).wake(this.#temps.folder(bucket));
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
    this.#isProbing = false;
    for (const timer of this.#later.values()) clearTimeout(timer);
    for (const disk of this.#own.values()) disk[Symbol.dispose]();
  }

  #ownDisk(bucket: string): Disk {
    return this.#own.getOrInsertComputed(bucket, () => {
      const disk = new Disk(this.#places.pathOf(bucket));
      if (this.#isProbing) disk.startProbing();
      return disk;
    });
  }
}
