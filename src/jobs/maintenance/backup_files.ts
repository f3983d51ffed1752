/** Places files into a backup, as copies, reflinks or hard links. */

import { Buffer } from "node:buffer";
import { readEqualBytes } from "../../base/disk/equal_bytes.ts";
import { applyAccess, succeeds } from "../../base/disk/file_access.ts";
import {
  type Files,
  type FileStat,
  ifOwner,
  type OpenFile,
  unlessUnreadable,
  WRITE_BUFFER_BYTES,
} from "../../base/disk/files.ts";
import { KiB, MiB } from "../../base/limits.ts";
import { type BackupWatch, markUnreadable, readSource } from "./backup.ts";

/** A file with fewer bytes in holes is copied whole. */
const HOLE_BYTES_MIN = MiB;
/** The smallest hole that common file systems can store. */
const EMPTY_BLOCK = new Uint8Array(4 * KiB);

export interface PlaceOptions {
  /** Whether a hard link will do. */
  readonly mayLink: boolean;
  /** Confirms that the file is the wanted one, once it is linked or open. */
  readonly isExpected?: () => boolean;
  /** The number of bytes to copy, by default the size of the file when it is opened. */
  readonly size?: number;
  /** Whether the file may be written meanwhile, as long as those bytes stay. The default is true. */
  readonly mayGrow?: boolean;
}

export class BackupFiles {
  readonly #files: Files;
  readonly #watch: Pick<BackupWatch, "pace">;
  readonly #canClone: (path: string, stat: FileStat) => boolean;
  linked = 0;
  copied = 0;

  /** `canClone` says whether the kernel would copy a file into the backup as a reflink. */
  constructor(
    files: Files,
    watch: Pick<BackupWatch, "pace">,
    canClone: (path: string, stat: FileStat) => boolean = () => false,
  ) {
    this.#files = files;
    this.#watch = watch;
    this.#canClone = canClone;
  }

  /**
   * Links or copies `from` to `to`. Returns false if the file is gone, is not the expected one, or
   * was edited during the copy. A copy is unaffected by a concurrent replacement of `from`, and is
   * durable when this resolves.
   */
  async place(from: string, to: string, mtimeMs: number, options: PlaceOptions): Promise<boolean> {
    const { mayLink, isExpected = () => true, mayGrow = true } = options;
    if (mayLink && this.#files.link(from, to)) {
      if (!isExpected()) return this.#reject(to);
      this.linked++;
      return true;
    }
    const access = readSource(() => this.#files.findAccess(from));
    using source = readSource(() => this.#files.open(from));
    const stat = readSource(() => this.#files.statExpected(from));
    if (source === undefined || stat === undefined || !isExpected()) return false;
    const { size = stat.size } = options;
    const isCloned = size === stat.size && await this.#clone(from, to, stat, mtimeMs);
    if (!isCloned) {
      if (await this.#copy(source, from, to, mtimeMs, size) < size) return this.#reject(to);
      const now = unlessUnreadable(() => this.#files.stat(from));
      if (!isSameState(now, stat)) {
        if (!mayGrow && isSameFile(now, stat)) return this.#reject(to);
        if (!await this.#stillHas(source, to, size)) return this.#reject(to);
      }
    }
    succeeds(() => applyAccess(this.#files, to, access)); // The target may have no permissions.
    if (isCloned) await this.#files.sync(to);
    this.copied++;
    return true;
  }

  /**
   * Copies a file whose unused ranges may be written during the copy and after it. Returns false if
   * the file is gone.
   */
  async placeCopy(from: string, to: string, mtimeMs: number): Promise<boolean> {
    using source = readSource(() => this.#files.open(from));
    if (source === undefined) return false;
    await this.#copy(source, from, to, mtimeMs, Infinity);
    return true;
  }

  async write(bytes: Uint8Array, to: string, mtimeMs: number): Promise<void> {
    using target = this.#files.create(to);
    await target.write(bytes);
    ifOwner(() => target.setMtime(mtimeMs));
    await target.sync();
    this.copied++;
  }

  #reject(to: string): false {
    this.#files.remove(to);
    return false;
  }

  /** Returns false after any failure, which an ordinary copy then either avoids or reports. */
  async #clone(from: string, to: string, stat: FileStat, mtimeMs: number): Promise<boolean> {
    if (!this.#canClone(from, stat)) return false;
    const isCopied = await this.#files.copy(from, to).then(() => true, () => false);
    const now = unlessUnreadable(() => this.#files.stat(from));
    if (!isCopied || !isSameState(now, stat)) return this.#reject(to);
    ifOwner(() => this.#files.setMtime(to, mtimeMs));
    return true;
  }

  /** Reads the first `size` bytes again. A larger size alone does not show that they have stayed. */
  async #stillHas(source: OpenFile, to: string, size: number): Promise<boolean> {
    using copy = this.#files.open(to);
    source.seekSync(0);
    return copy !== undefined &&
      await readEqualBytes(source, copy, size, (bytes) => this.#watch.pace(bytes))
        .catch((error) => Promise.reject(markUnreadable(error)));
  }

  /** Returns the number of bytes that it has copied. */
  async #copy(
    source: OpenFile,
    from: string,
    to: string,
    mtimeMs: number,
    sizeMax: number,
  ): Promise<number> {
    try {
      using target = this.#files.create(to);
      const buffer = new Uint8Array(Math.min(sizeMax, WRITE_BUFFER_BYTES));
      const stat = unlessUnreadable(() => this.#files.stat(from));
      const keepsHoles = stat !== undefined &&
        measureHoles(this.#files, from, stat, this.#files.stat(to)?.dev) > 0;
      let offset = 0;
      let lastByte: Uint8Array | undefined;
      while (offset < sizeMax) {
        const count = await source.read(buffer.subarray(0, sizeMax - offset))
          .catch((error) => Promise.reject(markUnreadable(error)));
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
      return offset;
    } catch (error) {
      this.#files.remove(to);
      throw error;
    }
  }
}

/**
 * Returns the bytes that a copy on `device` saves by keeping the file's holes. Only the source's
 * file system is known to support holes. Some others cannot even seek.
 */
export function measureHoles(
  files: Files,
  path: string,
  { size, dev }: FileStat,
  device: number | undefined,
): number {
  if (size < HOLE_BYTES_MIN || dev !== device) return 0;
  const bytes = unlessUnreadable(() => files.findDetails(path))?.holeBytes ?? 0;
  return bytes < HOLE_BYTES_MIN ? 0 : Math.min(bytes, size);
}

/** Returns whether both are the same inode. A deleted file's number may have been used again. */
export function isSameFile(a: FileStat | undefined, b: FileStat | undefined): boolean {
  return !!a?.ino && a.ino === b?.ino && a.dev === b.dev && a.bornMs === b.bornMs;
}

function isSameState(now: FileStat | undefined, before: FileStat): boolean {
  return now?.ino === before.ino && now.size === before.size && now.mtimeMs === before.mtimeMs &&
    now.ctimeMs === before.ctimeMs;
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
