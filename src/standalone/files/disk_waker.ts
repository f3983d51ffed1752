/**
 * Lets a request wait for a sleeping disk without blocking the thread. The engine's file calls are
 * synchronous, and a hard disk takes seconds to spin up. A request for a bucket with its own disk
 * therefore first makes an asynchronous call that needs the same data. Those calls bypass `Files`
 * and ignore errors, because only their delay matters.
 */

import { Semaphore } from "../../base/async/semaphore.ts";
import { isWithin, join, parentOf } from "../../base/disk/paths.ts";
import { realPath } from "../../base/disk/system_paths.ts";
import { READ_WHOLE_BYTES_MAX } from "../../store/hashed_body.ts";
import type { FileTree } from "./file_tree.ts";
import { keyToPath } from "./key_path.ts";
import { wakeDisk } from "../../base/disk/wake_disk.ts";

/** The time for which a disk is assumed to keep spinning. Drives wait for a minute or more. */
const SPINNING_MS = 30_000;
/** Further reads in the same second skip the wait, which bounds its cost at about 5% of a core. */
const PREFETCHES_PER_SECOND_MAX = 100;
/** The threads of Deno's pool that one sleeping disk may occupy. */
const PREFETCH_CONCURRENCY = 2;
const LISTED_ENTRIES_PREFETCHED = 16;

interface Disk {
  readonly prefetches: Semaphore;
  /** The prefetches that have completed since `secondMs`. */
  completed: number;
  secondMs: number;
  usedMs: number;
  syncedMs: number;
  syncing: Promise<void> | undefined;
}

/** Each method that waits returns undefined if there is nothing to wait for. */
export class DiskWaker {
  readonly #tree: FileTree;
  readonly #disks = new Map<string, Disk>();

  constructor(tree: FileTree) {
    this.#tree = tree;
  }

  /** Returns whether a read of the bucket's files may have to wait for the disk to spin up. */
  maySleep(bucket: string): boolean {
    if (!this.#tree.temps.mounts.has(bucket)) return false;
    const { completed, secondMs } = this.#diskOf(bucket);
    return completed < PREFETCHES_PER_SECOND_MAX || performance.now() - secondMs >= 1000;
  }

  /**
   * Returns whether a report that last looked at the bucket at `lookedMs` may look again. A bucket
   * with its own disk must have been used since then, and so recently that the disk still spins.
   */
  mayLook(bucket: string, lookedMs: number | undefined): boolean {
    if (lookedMs === undefined || !this.#tree.temps.mounts.has(bucket)) return true;
    return this.#diskOf(bucket).usedMs >= Math.max(lookedMs, performance.now() - SPINNING_MS);
  }

  /** Brings the beginning of the key's file into the page cache. */
  forRead(bucket: string, key: string): Promise<void> | undefined {
    if (!this.maySleep(bucket)) return undefined;
    return this.#prefetch(bucket, keyToPath(key), async (path) => {
      if (!(await Deno.lstat(path)).isFile) return;
      using file = await Deno.open(path);
      await file.read(new Uint8Array(READ_WHOLE_BYTES_MAX));
    });
  }

  /** Brings the directory of the prefix and some of its entries into the kernel's caches. */
  forListing(bucket: string, prefix: string): Promise<void> | undefined {
    if (!this.maySleep(bucket)) return undefined;
    return this.#prefetch(bucket, parentOf(keyToPath(`${prefix}x`)), async (path) => {
      let left = LISTED_ENTRIES_PREFETCHED;
      for await (const { name } of Deno.readDir(path)) {
        await Deno.lstat(`${path}/${name}`);
        if (--left === 0) return;
      }
    });
  }

  /** Makes the disk spin, with a synced change that no cache can absorb. */
  forWrite(bucket: string): Promise<void> | undefined {
    const { temps, places } = this.#tree;
    if (!temps.mounts.has(bucket) || places.isReadOnly(bucket)) return undefined;
    const disk = this.#diskOf(bucket);
    const nowMs = performance.now();
    if (nowMs - disk.syncedMs < SPINNING_MS) return void (disk.usedMs = nowMs);
    return disk.syncing ??= wakeDisk(temps.folder(bucket)).then(() => {
      disk.usedMs = disk.syncedMs = performance.now();
      disk.syncing = undefined;
    });
  }

  #prefetch(
    bucket: string,
    path: string,
    read: (absolute: string) => Promise<void>,
  ): Promise<void> {
    const disk = this.#diskOf(bucket);
    const root = this.#tree.bucketPath(bucket);
    return (async () => {
      using _turn = await disk.prefetches.acquire(1);
      try {
        const real = await realPath(join(root, path));
        if (isWithin(root, real)) await read(real);
      } catch {
        // The request itself finds out why.
      }
      disk.usedMs = performance.now();
      if (disk.usedMs - disk.secondMs >= 1000) [disk.completed, disk.secondMs] = [0, disk.usedMs];
      disk.completed++;
    })();
  }

  #diskOf(bucket: string): Disk {
    return this.#disks.getOrInsertComputed(bucket, () => ({
      prefetches: new Semaphore(PREFETCH_CONCURRENCY),
      completed: 0,
      secondMs: -Infinity,
      usedMs: -Infinity,
      syncedMs: -Infinity,
      syncing: undefined,
    }));
  }
}
