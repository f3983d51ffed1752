/**
 * Reserves disk space that new data must not use. The catalog needs it to record deletions, and the
 * journal needs it to materialize acknowledged writes. Without a reserve, a full disk could not
 * even be emptied.
 */

import { S3Error } from "../errors.ts";
import { GiB, LIMITS, MiB } from "../limits.ts";
import type { DiskSpace, Files } from "./files.ts";
import { unlessStalled } from "./disk_channel.ts";

const DISK_RESERVE_BYTES_MIN = 1 * MiB; // the reserve is 1/32 of the disk, within these bounds
const DISK_RESERVE_BYTES_MAX = 64 * MiB;
const DISK_RESERVE_FILES_MAX = 1000; // reserved inodes
/**
 * The headroom is this size, but between 1% and 5% of the disk. One upload could use up a fixed
 * headroom, and 5% of a large disk would leave copies missing with hundreds of gigabytes free.
 */
const HEADROOM_BYTES = 1 * GiB;
const DISK_RESERVE_RECHECK_MS = 100;

export class DiskReserve {
  /** The size of the reserve, in bytes. */
  readonly bytes: number;
  /** The number of reserved inodes. */
  readonly #inodes: number;
  readonly #headroomBytes: number;
  readonly #files: Files;
  readonly #path: string;
  readonly #findExtraBytes: () => number;
  /** The free space at the last measurement, minus the extra bytes and the space granted since. */
  #freeBytes = 0;
  #freeFiles = 0;
  #measuredAt = -Infinity;
  #grantedBytes = 0;

  /** `findExtraBytes` enlarges the reserve, which leaves that space to the disk's other users. */
  constructor(files: Files, path: string, findExtraBytes = () => 0) {
    this.#findExtraBytes = findExtraBytes;
    this.#files = files;
    this.#path = path;
    const { totalBytes, totalFiles } = files.space(path);
    const shareBytes = Math.floor(totalBytes / 32);
    this.bytes = Math.min(Math.max(shareBytes, DISK_RESERVE_BYTES_MIN), DISK_RESERVE_BYTES_MAX);
    this.#headroomBytes = Math.floor(
      Math.min(Math.max(HEADROOM_BYTES, totalBytes / 100), totalBytes / 20),
    );
    this.#inodes = Math.min(Math.floor(totalFiles / 32), DISK_RESERVE_FILES_MAX);
  }

  /** The share of the reserve that the catalog's write-ahead log may use. */
  get logBytesMax(): number {
    return Math.floor(this.bytes / 4);
  }

  /** Whether a write of typical size (the minimum size of a part) would be refused. */
  get isFull(): boolean {
    this.#measureIfNeeded(LIMITS.partBytesMin);
    return !this.#fits(LIMITS.partBytesMin, 1);
  }

  /** The space that optional work may fill, which leaves headroom for uploads before `isFull`. */
  get roomBytes(): number {
    return Math.max(0, -this.findShortfall(LIMITS.partBytesMin + this.#headroomBytes, 1));
  }

  /** The space that a block of any size can start to fill without making the disk `isFull`. */
  get uploadRoomBytes(): number {
    return Math.max(0, -this.findShortfall(LIMITS.partBytesMin + LIMITS.blockBytesMax, 1));
  }

  /** Whether space is so low that writers should wait for pending deletions. */
  get isShort(): boolean {
    this.#measureIfNeeded(0);
    return !this.#fits(0, 2);
  }

  /**
   * Returns the bytes that must be freed for `reserves` times the reserve to remain after writing
   * `bytes`. The result is at most 0 if there is room, and at least 1 if inodes are short.
   */
  findShortfall(bytes: number, reserves: number): number {
    this.#measureIfNeeded(bytes);
    const missing = reserves * this.bytes + bytes - this.#freeBytes;
    return this.#fits(bytes, reserves) ? missing : Math.max(missing, 1);
  }

  /**
   * Accounts for a new file of `bytes`. Throws StorageFull if less than `reserves` times the
   * reserve would remain.
   */
  require(bytes: number, reserves = 1): void {
    this.#measureIfNeeded(bytes);
    if (!this.#fits(bytes, reserves)) throw new S3Error("StorageFull");
    this.#freeBytes -= bytes;
    this.#freeFiles--;
    this.#grantedBytes += bytes;
  }

  /** Makes the next check measure the disk, which another program can fill within milliseconds. */
  forgetMeasurement(): void {
    this.#measuredAt = -Infinity;
  }

  /** Returns whether `reserves` times the reserve would remain free after writing `bytes`. */
  #fits(bytes: number, reserves: number): boolean {
    return this.#freeBytes - bytes >= reserves * this.bytes &&
      this.#freeFiles >= reserves * this.#inodes;
  }

  /**
   * Reuses a recent measurement while space is ample, because statfs costs as much as inserting the
   * row of a small PUT. Other threads write too, so heavy writing renews the measurement sooner.
   */
  #measureIfNeeded(bytes: number): void {
    const isOld = performance.now() - this.#measuredAt > DISK_RESERVE_RECHECK_MS ||
      this.#grantedBytes > this.bytes / 2;
    if (!isOld && this.#fits(2 * bytes, 2)) return;
    const measure = (): DiskSpace => this.#files.space(this.#path);
    // An upload in progress relies on the last measurement while its disk stalls.
    const space = this.#fits(2 * bytes, 2) ? unlessStalled(measure) : measure();
    if (space === undefined) return;
    this.#freeBytes = space.freeBytes - this.#findExtraBytes();
    this.#freeFiles = space.freeFiles;
    this.#measuredAt = performance.now();
    this.#grantedBytes = 0;
  }
}
