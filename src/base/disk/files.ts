/**
 * The file system operations that storage needs, behind an interface so that tests can inject
 * faults.
 */

import { existsSync, rmdirSync, statfsSync } from "node:fs";
import { S3Error } from "../errors.ts";
import { KiB } from "../limits.ts";
import { withSlashes } from "./system_paths.ts";

export const WRITE_BUFFER_BYTES = 512 * KiB; // the buffer size for copying files
export const READ_BUFFER_BYTES = 256 * KiB;
export const FSYNC_CONCURRENCY = 16;
export const DISCARD_CONCURRENCY = 16;

export interface FileStat {
  readonly kind: "file" | "directory" | "symlink" | "other";
  readonly size: number;
  /** Whole milliseconds since the epoch, rounded down. */
  readonly mtimeMs: number;
  /** The time of the last change to the content or the attributes, which programs cannot set. */
  readonly ctimeMs?: number;
  /**
   * The device and inode, which together distinguish an entry from a replacement with the same
   * name. The inode may be unknown, or rounded (see `identityOf`).
   */
  readonly dev: number;
  readonly ino: number | null;
}

/** The POSIX permissions of an entry. */
export interface FileAccess {
  /** The permission bits, including setuid, setgid and sticky. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

export interface DirectoryEntry {
  readonly name: string;
  readonly kind: FileStat["kind"];
}

/**
 * The capacity of a file system, as available to unprivileged users. Both file counts are Infinity
 * if the number of inodes is unlimited.
 */
export interface DiskSpace {
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** The unused space that only root may use, which `freeBytes` does not include. */
  readonly reservedBytes?: number;
  readonly totalFiles: number;
  readonly freeFiles: number;
}

/** An open file. Closing it is idempotent. */
export interface OpenFile extends Disposable {
  /** Reads into `buffer` and returns the number of bytes read, or 0 at the end of the file. */
  readSync(buffer: Uint8Array): number;
  read(buffer: Uint8Array): Promise<number>;
  /** Writes all of `bytes`. Throws StorageFull. */
  write(bytes: Uint8Array): Promise<void>;
  writeSync(bytes: Uint8Array): void;
  seekSync(offset: number): void;
  setMtime(mtimeMs: number): void;
  /** Resolves when the bytes and the size are on stable storage. */
  sync(): Promise<void>;
  close(): void;
}

/**
 * All paths are absolute, and separated by "/" on every system. A path is "missing" if it does not
 * exist or if one of its parents is not a directory.
 */
export interface Files {
  /** The length of the longest path, on a system where the path of a valid key can exceed it. */
  readonly pathBytesMax?: number | undefined;
  /**
   * Returns the entry's status without following a symlink, or undefined if the path is missing.
   */
  stat(path: string): FileStat | undefined;
  /** Works like `stat`, but is faster for an existing path and much slower for a missing one. */
  statExpected(path: string): FileStat | undefined;
  /** Resolves all symlinks. Returns undefined if the path is missing. */
  realPath(path: string): string | undefined;
  /**
   * Opens a file for reading, and with `toSync` also for syncing. Returns undefined if it is
   * missing.
   */
  open(path: string, toSync?: boolean): OpenFile | undefined;
  /**
   * Creates a file for reading and writing. Throws if it exists. `mode` sets the permissions on
   * systems that support them.
   */
  create(path: string, mode?: number): OpenFile;
  /**
   * Opens or creates a file for writing at offset 0. This is asynchronous because creating a file
   * can take a millisecond.
   */
  openWritable(path: string): Promise<OpenFile>;
  /** Creates a hard link. Returns false if that fails for any reason. */
  link(path: string, name: string): boolean;
  /** Renames an entry, replacing any existing entry at `to`. */
  rename(from: string, to: string): void;
  /** Removes a file or symlink. Returns false if it is missing. */
  remove(path: string): boolean;
  /** Removes a file asynchronously, because an unlink can block on the file system's journal. */
  discard(path: string): Promise<void>;
  /**
   * Removes an empty directory. Returns false if the path is missing, not empty, or not a directory
   * (which includes a symlink to one).
   */
  removeDirectory(path: string): boolean;
  /**
   * Creates a directory, or returns false if it exists. Throws NotADirectory if a parent is a file,
   * and NotFound if a parent is missing.
   */
  makeDirectory(path: string, mode?: number): boolean;
  /** Returns the permissions of an existing entry, or undefined on Windows. */
  findAccess(path: string): FileAccess | undefined;
  setMode(path: string, mode: number): void;
  /** Changes the owner and the group. Null leaves one as it is. */
  setOwner(path: string, uid: number | null, gid: number | null): void;
  setMtime(path: string, mtimeMs: number): void;
  /** Yields the entries in no particular order, or nothing if the directory is missing. */
  readDirectory(path: string): AsyncIterable<DirectoryEntry>;
  /** Reads a directory synchronously. Use it for directories that are expected to be small. */
  readDirectorySync(path: string): DirectoryEntry[];
  /** Copies a file inside the kernel, sharing blocks if the file system supports that. */
  copy(from: string, to: string): Promise<void>;
  /** Copies a file synchronously and flushes the copy. Replaces any existing file at `to`. */
  copySync(from: string, to: string): void;
  /**
   * Flushes a file's data or a directory's entries to stable storage. Does nothing if the path is
   * missing.
   */
  sync(path: string): Promise<void>;
  /** Returns the capacity of the file system that contains `path`. */
  space(path: string): DiskSpace;
  /**
   * Takes an exclusive lock until the result is disposed, creating the file if necessary. Returns
   * undefined if another process holds the lock.
   */
  lock(path: string): Disposable | undefined;
}

export const diskFiles: Files = {
  pathBytesMax: Deno.build.os === "darwin" ? 1023 : undefined, // PATH_MAX counts the final NUL.
  stat(path) {
    // Detecting a missing entry costs 1.4 µs with this check, and 15 µs with an exception.
    return existsSync(path) ? ifPresent(() => toStat(Deno.lstatSync(path))) : undefined;
  },
  statExpected: (path) => ifPresent(() => toStat(Deno.lstatSync(path))),
  realPath: (path) => ifPresent(() => withSlashes(Deno.realPathSync(path))),
  open(path, toSync = false) {
    // Windows can only flush files that are open for writing.
    const file = ifPresent(() => Deno.openSync(path, { read: true, write: toSync }));
    return file === undefined ? undefined : new DiskFile(file);
  },
  create: (path, mode) => {
    const options = { read: true, write: true, createNew: true, ...(mode && { mode }) };
    return new DiskFile(guard(() => Deno.openSync(path, options)));
  },
  openWritable: async (path) =>
    new DiskFile(await guardAsync(Deno.open(path, { read: true, write: true, create: true }))),
  link(path, name) {
    try {
      Deno.linkSync(path, name);
      return true;
    } catch {
      // The caller falls back to copying, which either works or reports the cause.
      return false;
    }
  },
  rename: (from, to) => guard(() => Deno.renameSync(from, to)),
  remove: (path) => ifPresent(() => (Deno.removeSync(path), true)) ?? false,
  async discard(path) {
    try {
      await Deno.remove(path);
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
  },
  removeDirectory(path) {
    try {
      // Deno.removeSync would also remove a symlink to a directory.
      rmdirSync(path);
      return true;
    } catch (error) {
      if (["ENOENT", "ENOTDIR", "ENOTEMPTY"].includes(String(errorCodeOf(error)))) return false;
      throw error;
    }
  },
  makeDirectory(path, mode = 0o777) {
    try {
      guard(() => Deno.mkdirSync(path, { mode }));
      return true;
    } catch (error) {
      if (error instanceof Deno.errors.AlreadyExists && Deno.lstatSync(path).isDirectory) {
        return false;
      }
      throw error;
    }
  },
  findAccess(path) {
    const info = Deno.build.os === "windows" ? undefined : ifPresent(() => Deno.lstatSync(path));
    return info && { mode: (info.mode ?? 0) & 0o7777, uid: info.uid ?? 0, gid: info.gid ?? 0 };
  },
  setMode: (path, mode) => Deno.chmodSync(path, mode),
  setOwner: (path, uid, gid) => Deno.chownSync(path, uid, gid),
  setMtime: (path, mtimeMs) => Deno.utimeSync(path, mtimeMs / 1000, mtimeMs / 1000),
  async *readDirectory(path) {
    try {
      for await (const entry of Deno.readDir(path)) yield { name: entry.name, kind: kindOf(entry) };
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
  },
  readDirectorySync: (path) =>
    ifPresent(() =>
      Array.from(Deno.readDirSync(path), (entry) => ({ name: entry.name, kind: kindOf(entry) }))
    ) ?? [],
  copy: (from, to) => guardAsync(copyFile(from, to)),
  copySync: (from, to) =>
    guard(() => {
      Deno.copyFileSync(from, to);
      using file = Deno.openSync(to, { read: true, write: true }); // Windows needs write access.
      file.syncDataSync();
    }),
  async sync(path) {
    const isWindows = Deno.build.os === "windows";
    // Windows documents no way to flush a directory. NTFS journals its changes.
    if (isWindows && diskFiles.stat(path)?.kind !== "file") return;
    // The entry was modified recently, so opening it does not wait for the disk.
    using file = ifPresent(() => Deno.openSync(path, { read: true, write: isWindows }));
    if (file !== undefined) await guardAsync(file.sync());
  },
  space: (path) => toDiskSpace(statfsSync(path)),
  lock(path) {
    const file = Deno.openSync(path, { create: true, write: true, read: true });
    if (!file.tryLockSync(true)) {
      file.close();
      return undefined;
    }
    return {
      [Symbol.dispose]() {
        try {
          // Closing alone may release the lock late, because a forked child shares it until it
          // calls exec.
          file.unlockSync();
        } catch {
          // Wine reports an error although it has unlocked the file.
        }
        file.close();
      },
    };
  },
};

/**
 * Returns a string that is equal for all paths to one entry, or undefined if there is none. An
 * inode number above 2^53, as on NTFS, has been rounded and may equal that of another entry.
 */
export function identityOf(stat: FileStat | undefined): string | undefined {
  return stat?.ino && Number.isSafeInteger(stat.ino) ? `${stat.dev}:${stat.ino}` : undefined;
}

/**
 * Sets a time or a mode, and returns false if only the owner may do that. On FAT, exFAT and NTFS,
 * even a new file belongs to the user for whom the disk is mounted.
 */
export function ifOwner(change: () => void): boolean {
  try {
    change();
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.PermissionDenied) return false;
    throw error;
  }
}

async function copyFile(from: string, to: string): Promise<void> {
  try {
    await Deno.copyFile(from, to);
  } catch (error) {
    // Deno also copies the mode, which only the owner of the copy may set.
    if (errorCodeOf(error) !== "EPERM") throw error;
    using source = await Deno.open(from);
    await Deno.writeFile(to, source.readable, { create: false });
  }
}

/** The fields of statfs(2) that describe capacity. */
interface FileSystemStat {
  readonly bsize: number;
  readonly frsize?: number;
  readonly blocks: number;
  readonly bfree?: number;
  readonly bavail: number;
  readonly files: number;
  readonly ffree: number;
}

/**
 * Converts block counts to bytes. Their unit is `frsize`. `bsize` is the preferred transfer size,
 * which is 256 times larger on the shared folders of Docker Desktop.
 */
export function toDiskSpace(stat: FileSystemStat): DiskSpace {
  const { blocks, bavail, bfree = bavail, files, ffree } = stat;
  const blockBytes = stat.frsize || stat.bsize;
  return {
    totalBytes: blocks * blockBytes,
    freeBytes: bavail * blockBytes,
    ...(bfree > bavail && { reservedBytes: (bfree - bavail) * blockBytes }),
    // btrfs and others allocate inodes on demand and report 0.
    totalFiles: files === 0 ? Infinity : files,
    freeFiles: files === 0 ? Infinity : ffree,
  };
}

class DiskFile implements OpenFile {
  readonly #file: Deno.FsFile;
  #isOpen = true;

  constructor(file: Deno.FsFile) {
    this.#file = file;
  }

  readSync(buffer: Uint8Array): number {
    return this.#file.readSync(buffer) ?? 0;
  }

  async read(buffer: Uint8Array): Promise<number> {
    return await this.#file.read(buffer) ?? 0;
  }

  async write(bytes: Uint8Array): Promise<void> {
    let rest = bytes;
    while (rest.length > 0) rest = rest.subarray(await guardAsync(this.#file.write(rest)));
  }

  writeSync(bytes: Uint8Array): void {
    let rest = bytes;
    while (rest.length > 0) rest = rest.subarray(guard(() => this.#file.writeSync(rest)));
  }

  seekSync(offset: number): void {
    this.#file.seekSync(offset, Deno.SeekMode.Start);
  }

  setMtime(mtimeMs: number): void {
    this.#file.utimeSync(mtimeMs / 1000, mtimeMs / 1000);
  }

  async sync(): Promise<void> {
    await guardAsync(this.#file.syncData());
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#file.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** Returns whether the error means that the disk is full or a disk quota is exceeded. */
export function isDiskFull(error: unknown): boolean {
  if (error instanceof S3Error) return error.code === "StorageFull";
  const code = errorCodeOf(error);
  if (code === "ENOSPC" || code === "EDQUOT" || code === "EFBIG") return true;
  // Matches SQLite's message, because Deno 2.9.6 omits `errcode` from the errors of `exec`.
  return error instanceof Error && error.message === "database or disk is full";
}

/** Converts a disk-full error to StorageFull. Returns other errors unchanged. */
export function asStorageError(error: unknown): unknown {
  return isDiskFull(error) ? new S3Error("StorageFull", { cause: error }) : error;
}

function guard<T>(operation: () => T): T {
  try {
    return operation();
  } catch (error) {
    throw asStorageError(error);
  }
}

async function guardAsync<T>(operation: Promise<T>): Promise<T> {
  try {
    return await operation;
  } catch (error) {
    throw asStorageError(error);
  }
}

function ifPresent<T>(operation: () => T): T | undefined {
  try {
    return operation();
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}

/** Returns whether the error means that a path does not exist. */
export function isMissing(error: unknown): boolean {
  return error instanceof Deno.errors.NotFound || error instanceof Deno.errors.NotADirectory ||
    errorCodeOf(error) === "ENOENT"; // A name that Windows forbids has only this code.
}

/**
 * Error codes that concern a single entry. Process-wide errors such as EMFILE are excluded, because
 * they must not cause an entry to be skipped.
 */
const UNREADABLE_CODES: ReadonlySet<unknown> = new Set([
  ...["EACCES", "EPERM", "EIO", "EISDIR", "ELOOP", "ENAMETOOLONG", "EBUSY"],
  ...["ESTALE", "ENOTCONN", "EHOSTDOWN", "ENXIO", "ENODEV", "ENOKEY", "EUCLEAN", "EBADMSG"],
]);

/** Whether the error means that one file or directory cannot be read, although others may be. */
export function isUnreadable(error: unknown): boolean {
  return error instanceof Deno.errors.PermissionDenied || UNREADABLE_CODES.has(errorCodeOf(error));
}

/** Rethrows the error, unless it means that a file or directory cannot be read. */
export function ignoreUnreadable(error: unknown): undefined {
  if (!isUnreadable(error)) throw error;
}

/** Returns the result of `read`, or undefined if its file or directory cannot be read. */
export function unlessUnreadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    return ignoreUnreadable(error);
  }
}

/** Returns whether a rename failed because the target is on another file system or mount. */
export function isOtherFileSystem(error: unknown): boolean {
  return errorCodeOf(error) === "EXDEV";
}

/** Returns the code of a system error, such as EACCES. */
export function errorCodeOf(error: unknown): unknown {
  return typeof error === "object" && error !== null && "code" in error ? error.code : undefined;
}

function toStat(info: Deno.FileInfo): FileStat {
  const { size, mtime, ctime, dev, ino } = info;
  const mtimeMs = Math.floor(mtime?.getTime() ?? 0);
  return { kind: kindOf(info), size, mtimeMs, ctimeMs: ctime?.getTime() ?? 0, dev, ino };
}

function kindOf(
  entry: { isFile: boolean; isDirectory: boolean; isSymlink: boolean },
): FileStat["kind"] {
  if (entry.isFile) return "file";
  if (entry.isDirectory) return "directory";
  return entry.isSymlink ? "symlink" : "other";
}
