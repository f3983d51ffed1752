/** Defines what all kinds of backup share: progress reporting and the placement of files. */

import { Buffer } from "node:buffer";
import { systemReason } from "../../base/start_error.ts";
import {
  type Files,
  ifOwner,
  isUnreadable,
  type OpenFile,
  unlessUnreadable,
  WRITE_BUFFER_BYTES,
} from "../../base/disk/files.ts";
import type { CheckWatch, DiskTotals } from "./check.ts";
import { applyAccess } from "../../base/disk/file_access.ts";
import { KiB, MiB } from "../../base/limits.ts";

export const BACKUP_CONCURRENCY = 8;

/** The folder in which a backup keeps the files that it has dropped or replaced. */
export const KEPT_FOLDER = ".missing";

/** A file with fewer bytes in holes is copied whole. */
const HOLE_BYTES_MIN = MiB;
/** The smallest hole that common file systems can store. */
const EMPTY_BLOCK = new Uint8Array(4 * KiB);

/** One run of `zs3 backup`. All paths are absolute. */
export interface BackupJob {
  readonly source: string;
  readonly target: string;
  /** The previous backup, whose unchanged files are reused. */
  readonly previous: string | undefined;
  /** Whether the source is a mirror, whose times of arrival can be missing or outdated. */
  readonly isFromMirror?: boolean;
  /** The buckets whose files the backup gives up even after what looks like an accident. */
  readonly acceptedRemovals?: readonly string[];
  readonly files: Files;
  readonly placing: BackupFiles;
  readonly keeping: Keeping;
  readonly watch: BackupWatch;
}

/** The state of `KEPT_FOLDER` that all attempts of one backup share. */
export interface Keeping {
  /** The retention period for all kept files, 0 to keep none, or undefined without `--keep`. */
  readonly keepMs: number | undefined;
  /** The files that `makeRoom` has deleted early, as `TIME/BUCKET/PATH`. */
  readonly evicted: readonly string[];
  /** Deletes kept files of the previous backup if the new one needs their space. */
  makeRoom(): Promise<unknown>;
  /** Returns whether the disk can spare `bytes` for further copies in place of hard links. */
  claimRoom(bytes: number, usage: CopiesUsage): boolean;
  /** Returns whether uploads need the space that such copies already take. */
  needsRoomOf(usage: CopiesUsage): boolean;
  /** Whether `keepMs` is 0 only because the disk has filled up. */
  readonly isOutOfRoom?: boolean;
}

/** The use of a disk that has both served folders and their backup. */
export interface CopiesUsage {
  /** The size of the backup's copies that hard links could replace. */
  readonly heldBytes: number;
  /** The size of the current files of all buckets on that disk. */
  readonly liveBytes: number;
}

export interface BackupWatch extends Pick<CheckWatch, "progress" | "pace"> {
  /** Reports something that is missing from the backup, printed as "subject: what". */
  problem(subject: string, what: string): void;
  /**
   * Reports an object whose file was deleted outside zs3, which is a supported way to delete it.
   * A deletion that the previous backup has recorded is not reported again.
   */
  deleted?(subject: string): void;
  /** Reports an object or version whose copy is a hard link to a file of a served folder. */
  shared?(subject: string): void;
  /** Reports a file or folder whose copy cannot have the same group, mode or ACL. */
  accessDiffers?(subject: string, difference: string): void;
  /**
   * Learns first that the source lacks recorded content or a bucket. May throw to end the backup.
   */
  lacks?(subject: string): void;
}

/** The contents of `KEPT_FOLDER`. */
export interface KeptTotals {
  readonly files: number;
  readonly bytes: number;
  /** The number of files that this run has put there. */
  readonly added: number;
  /** The files that this run has deleted early to save space, as `TIME/BUCKET/PATH`. */
  readonly evicted: readonly string[];
}

/** The contents of a backup. `linked` counts the hard-linked files, and `copied` the others. */
export type BackupSummary =
  & { readonly bytes: number; readonly linked: number; readonly copied: number }
  & (
    | {
      readonly kind: "files";
      readonly buckets: number;
      readonly objects: number;
      /** The number of symbolic links that the backup holds as files, unless it is 0. */
      readonly symlinks?: number;
      readonly kept?: KeptTotals;
    }
    | { readonly kind: "content"; readonly blocks: number; readonly disks?: readonly DiskTotals[] }
  );

/** A source file cannot be read. Unlike a failure of the target, this does not end a backup. */
class UnreadableSource extends Error {}

/** Runs an operation that only reads the source, and marks its failure for `reportUnreadable`. */
export function readSource<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw markUnreadable(error);
  }
}

/** Reports a failure of `readSource` as a problem of the backup. Rethrows any other error. */
export function reportUnreadable(watch: BackupWatch, subject: string, error: unknown): void {
  if (!(error instanceof UnreadableSource)) throw error;
  watch.problem(subject, `not copied, because it cannot be read: ${error.message}`);
}

/** Marks the failure of an asynchronous read of the source, as `readSource` does. */
export function markUnreadable(error: unknown): unknown {
  return isUnreadable(error) ? new UnreadableSource(systemReason(error), { cause: error }) : error;
}

/** Returns the bytes that a copy on the file's own file system saves by keeping the holes. */
export function measureHoles(files: Files, path: string, size: number): number {
  if (size < HOLE_BYTES_MIN) return 0;
  const bytes = unlessUnreadable(() => files.findDetails(path))?.holeBytes ?? 0;
  return bytes < HOLE_BYTES_MIN ? 0 : Math.min(bytes, size);
}

/** Places immutable files into a backup, as hard links if possible and otherwise as copies. */
export class BackupFiles {
  readonly #files: Files;
  readonly #watch: Pick<BackupWatch, "pace">;
  linked = 0;
  copied = 0;

  constructor(files: Files, watch: Pick<BackupWatch, "pace">) {
    this.#files = files;
    this.#watch = watch;
  }

  /**
   * Links or copies `from` to `to`. `isExpected` is called once the file is linked or open, to
   * confirm that it is the wanted one. Returns false if it is not, or if the file is gone. A copy
   * is unaffected by a concurrent replacement of `from`, and is durable when this resolves.
   */
  async place(
    from: string,
    to: string,
    mtimeMs: number,
    isExpected: () => boolean,
    mayLink = true,
  ): Promise<boolean> {
    if (mayLink && this.#files.link(from, to)) {
      if (isExpected()) {
        this.linked++;
        return true;
      }
      this.#files.remove(to);
      return false;
    }
    const access = readSource(() => this.#files.findAccess(from));
    using source = readSource(() => this.#files.open(from));
    if (source === undefined || !isExpected()) return false;
    await this.#copy(source, from, to, mtimeMs);
    try {
      applyAccess(this.#files, to, access);
    } catch {
      // The target's file system has no permissions.
    }
    this.copied++;
    return true;
  }

  /**
   * Copies a file that must not be hard-linked, because its unused ranges may still be written.
   * Returns false if the file is gone.
   */
  async placeCopy(from: string, to: string, mtimeMs: number): Promise<boolean> {
    using source = readSource(() => this.#files.open(from));
    if (source === undefined) return false;
    await this.#copy(source, from, to, mtimeMs);
    return true;
  }

  async write(bytes: Uint8Array, to: string, mtimeMs: number): Promise<void> {
    using target = this.#files.create(to);
    await target.write(bytes);
    ifOwner(() => target.setMtime(mtimeMs));
    await target.sync();
    this.copied++;
  }

  async #copy(source: OpenFile, from: string, to: string, mtimeMs: number): Promise<void> {
    try {
      using target = this.#files.create(to);
      const buffer = new Uint8Array(WRITE_BUFFER_BYTES);
      const keepsHoles = this.#keepsHoles(from, to);
      let offset = 0;
      let lastByte: Uint8Array | undefined;
      while (true) {
        const count = await source.read(buffer).catch((e) => Promise.reject(markUnreadable(e)));
        if (count === 0) break;
        const bytes = buffer.subarray(0, count);
        await (keepsHoles ? writeSparse(target, bytes, offset) : target.write(bytes));
        offset += count;
        if (keepsHoles) lastByte = bytes.slice(-1);
        await this.#watch.pace(count);
      }
      if (lastByte !== undefined) {
        // A hole at the end does not extend the file.
        target.seekSync(offset - 1);
        await target.write(lastByte);
      }
      ifOwner(() => target.setMtime(mtimeMs));
      await target.sync();
    } catch (error) {
      this.#files.remove(to);
      throw error;
    }
  }

  /** Only the source's file system is known to support holes. Some others cannot even seek. */
  #keepsHoles(from: string, to: string): boolean {
    const stat = unlessUnreadable(() => this.#files.stat(from));
    return stat !== undefined && measureHoles(this.#files, from, stat.size) > 0 &&
      this.#files.stat(to)?.dev === stat.dev;
  }
}

/** Writes `bytes` at `offset` of a new file, and skips the blocks that contain only zeros. */
async function writeSparse(target: OpenFile, bytes: Uint8Array, offset: number): Promise<void> {
  const isEmptyAt = (at: number): boolean => {
    const block = bytes.subarray(at, at + EMPTY_BLOCK.length);
    return Buffer.compare(block, EMPTY_BLOCK.subarray(0, block.length)) === 0;
  };
  for (let start = 0; start < bytes.length; start += EMPTY_BLOCK.length) {
    let end = start;
    while (end < bytes.length && !isEmptyAt(end)) end += EMPTY_BLOCK.length;
    if (end === start) continue;
    target.seekSync(offset + start);
    await target.write(bytes.subarray(start, end));
    start = end;
  }
}
