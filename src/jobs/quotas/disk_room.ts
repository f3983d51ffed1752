/** Lets caches give way when their disk runs out of space. Each engine decides when that is. */

import { MiB } from "../../base/limits.ts";

/** The most that one cache loses before the oldest objects of all caches are compared again. */
const GIVEN_BYTES_MAX = 4 * MiB;

/** A cache, as the owner of its disk sees it. */
export interface Evictable {
  readonly bucket: string;
  readonly bytes: number;
  /** The bytes that were written and deleted through any node since this server started. */
  readonly writtenBytes: number;
  readonly freedBytes: number;
  /** Returns the position of the least recently used object, which is normally its last use. */
  findOldestMs(): number;
  /** Evicts objects that take about `bytes` on the disk. Returns the space that they took. */
  giveWay(bytes: number): Promise<number>;
  /** Whether the bucket drops unsent objects for its own writes. */
  readonly isRecorder: boolean;
  /**
   * Frees `bytes` for a write to a recorder, or else drops nothing. Returns the freed bytes. The
   * write of a part names its upload.
   */
  dropForWrite(bytes: number, uploadId?: string): Promise<number>;
}

/** The disks of a deployment. */
export interface DiskRoom {
  /** Lists the open caches. The quota accounting installs this function. */
  listCaches: () => readonly Evictable[];
  /** Returns the size of the objects that the bucket's disks could hold, if it is known. */
  findCapacity(bucket: string): number | undefined;
  /** Evicts from the caches whose disk is short of space. */
  maintain(): Promise<void>;
}

/** Evicts about `bytes` from the caches, oldest objects first. Returns the bytes evicted. */
export async function evictOldest(caches: readonly Evictable[], bytes: number): Promise<number> {
  const left = new Set(caches);
  let evicted = 0;
  while (evicted < bytes) {
    const [oldest] = [...left].sort((a, b) => a.findOldestMs() - b.findOldestMs());
    if (oldest === undefined) break;
    const given = await oldest.giveWay(Math.min(bytes - evicted, GIVEN_BYTES_MAX));
    if (given === 0) left.delete(oldest);
    evicted += given;
  }
  return evicted;
}
