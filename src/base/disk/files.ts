/**
 * The file system operations that storage needs, behind an interface so that tests can inject
 * faults.
 */

import { ignoreThrown, S3Error } from "../errors.ts";
import { KiB, MiB } from "../limits.ts";
import { withSlashes } from "./system_paths.ts";
import type { AclKind, ForeignAclCopy } from "./acl_calls.ts";
import { callsFor, findDisk } from "./disk.ts";
import type { SystemCalls, SystemFile } from "./system_calls.ts";
import { DiskStalled, unlessStalled } from "./disk_channel.ts";
import { look } from "./lookups.ts";
import { remoteFile } from "./remote_calls.ts";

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
  /** The time of creation, if the file system records it. */
  readonly bornMs?: number | undefined;
  /**
   * The device and inode, which together distinguish an entry from a replacement with the same
   * name. The inode may be unknown, or rounded (see `identityOf`).
   */
  readonly dev: number;
  readonly ino: number | null;
  readonly mode?: number;
  readonly uid?: number | null;
}

/** The POSIX permissions of an entry. */
export interface FileAccess {
  /** The permission bits, including setuid, setgid and sticky. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /**
   * The entries of the ACL that the mode does not show, such as "u:1000:rw-,g::---". If there are
   * any, the mode has the mask in place of the group's rights. See acl_calls.ts for the notation.
   */
  readonly acl?: string | undefined;
  /** The whole ACL that a folder passes on to new entries. */
  readonly defaultAcl?: string | undefined;
}

/** The properties of an entry that an object does not have. */
export interface EntryDetails extends FileAccess {
  /** The content of a symbolic link. */
  readonly target: string | undefined;
  /** The result of `identityOf`, if the entry has several hard links. */
  readonly sharedId: string | undefined;
  /** The difference between the size and the allocated space. */
  readonly holeBytes: number;
  readonly size: number;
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
  /** Sets the mtime if that is permitted (see `ifOwner`), without blocking on a busy disk. */
  backdate(mtimeMs: number): Promise<void>;
  /** Resolves when the bytes and the size are on stable storage. */
  sync(): Promise<void>;
  close(): void;
}

/**
 * All paths are absolute, and separated by "/" on every system. A path is "missing" if it does not
 * exist or if one of its parents is not a directory. Any operation can throw DiskStalled, and may
 * then still take effect (see disk_channel.ts). On an extra disk, a server calls the synchronous
 * lookups only within `look`, and leaves the synchronous changes to the disk's thread.
 */
export interface Files {
  /** The length of the longest path, on a system where the path of a valid key can exceed it. */
  readonly pathBytesMax?: number | undefined;
  /**
   * Returns the entry's status without following a symlink. Returns undefined if the path is
   * missing, invalid, forbidden or a broken link, and throws if the disk fails. With `isHint`, a
   * miss takes 5 µs instead of 28, but proves nothing, because it also hides a failure.
   */
  stat(path: string, isHint?: boolean): FileStat | undefined;
  /** Works like `stat`, but returns undefined only if the path is missing. */
  statExpected(path: string): FileStat | undefined;
  /** Resolves all symlinks. Returns undefined if the path is missing. */
  realPath(path: string): string | undefined;
  /**
   * Opens a file for reading, and with `toSync` also for writing and syncing. Returns undefined if it is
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
  /** Describes an entry without following a symlink. Returns undefined if it is missing. */
  findDetails(path: string): EntryDetails | undefined;
  /** Creates a symbolic link at `path`. Throws if the path exists. */
  symlink(target: string, path: string): void;
  setMode(path: string, mode: number): void;
  /** Writes a whole ACL. Throws if the file system or this process cannot do that. */
  setAcl(path: string, kind: AclKind, acl: string): void;
  /** Gives `to` the non-POSIX ACLs of `from` if their groups are equal. Returns each result. */
  copyForeignAcls(from: string, to: string): ForeignAclCopy[];
  /** Changes the owner and the group. Null leaves one as it is. */
  setOwner(path: string, uid: number | null, gid: number | null): void;
  setMtime(path: string, mtimeMs: number): void;
  /** Yields the entries in no particular order, or nothing if the directory is missing. */
  readDirectory(path: string): AsyncIterable<DirectoryEntry>;
  /** Reads a directory synchronously. Use it for directories that are expected to be small. */
  readDirectorySync(path: string): DirectoryEntry[];
  /**
   * Copies a file inside the kernel, sharing blocks if the file system supports that. A directory
   * at `from` counts as a missing file.
   */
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
  stat(path, isHint = false) {
    try {
      const stat = callsFor(path).statSync(path, !isHint);
      return stat?.kind === "symlink" && !callsFor(path).existsSync(path) ? undefined : stat;
    } catch (error) {
      if (error instanceof DiskStalled || FAILURE_CODES.has(errorCodeOf(error))) throw error;
      return undefined;
    }
  },
  statExpected: (path) => ifPresent(() => callsFor(path).statSync(path, true)),
  realPath: (path) => ifPresent(() => withSlashes(callsFor(path).realPathSync(path))),
  open(path, toSync = false) {
    // Windows can only flush files that are open for writing.
    const file = ifPresent(() => callsFor(path).openSync(path, { read: true, write: toSync }));
    return file === undefined ? undefined : new DiskFile(file);
  },
  create: (path, mode) => {
    const options = { read: true, write: true, createNew: true, ...(mode && { mode }) };
    return new DiskFile(guard(() => callsFor(path).openSync(path, options)));
  },
  openWritable: async (path) =>
    new DiskFile(
      await guardAsync(callsFor(path).open(path, { read: true, write: true, create: true })),
    ),
  link(path, name) {
    try {
      callsFor(name, path).linkSync(path, name);
      return true;
    } catch (error) {
      if (error instanceof DiskStalled) throw error; // A copy onto a late link would truncate both.
      // The caller falls back to copying, which either works or reports the cause.
      return false;
    }
  },
  rename: (from, to) => guard(() => callsFor(to, from).renameSync(from, to)),
  remove: (path) => ifPresent(() => (callsFor(path).removeSync(path), true)) ?? false,
  discard: (path) => callsFor(path).remove(path).catch(ignoreMissing),
  removeDirectory(path) {
    try {
      // Deno.removeSync would also remove a symlink to a directory.
      callsFor(path).rmdirSync(path);
      return true;
    } catch (error) {
      if (["ENOENT", "ENOTDIR", "ENOTEMPTY"].includes(String(errorCodeOf(error)))) return false;
      throw error;
    }
  },
  makeDirectory(path, mode = 0o777) {
    try {
      guard(() => callsFor(path).mkdirSync(path, { mode }));
      return true;
    } catch (error) {
      const isTaken = error instanceof Deno.errors.AlreadyExists;
      if (isTaken && diskFiles.stat(path)?.kind === "directory") return false;
      throw error;
    }
  },
  findAccess(path) {
    const info = Deno.build.os === "windows"
      ? undefined
      : ifPresent(() => callsFor(path).inodeSync(path));
    return info && toAccess(info);
  },
  findDetails: (path) =>
    ifPresent(() => {
      const info = callsFor(path).inodeSync(path);
      return {
        ...toAccess(info),
        target: info.isSymlink ? callsFor(path).readLinkSync(path) : undefined,
        sharedId: (info.nlink ?? 1) > 1 ? identityOf(info) : undefined,
        size: info.size,
        holeBytes: info.blocks === null ? 0 : info.size - 512 * info.blocks,
      };
    }),
  symlink: (target, path) => guard(() => callsFor(path).symlinkSync(target, path)),
  setMode: (path, mode) => callsFor(path).chmodSync(path, mode),
  setAcl: (path, kind, acl) => guard(() => callsFor(path).setAclSync(path, kind, acl)),
  copyForeignAcls: (from, to) => guard(() => callsFor(to, from).copyForeignAclsSync(from, to)),
  setOwner: (path, uid, gid) => callsFor(path).chownSync(path, uid, gid),
  setMtime: (path, mtimeMs) => callsFor(path).utimeSync(path, mtimeMs),
  async *readDirectory(path) {
    try {
      yield* callsFor(path).readDir(path);
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
  },
  readDirectorySync: (path) => ifPresent(() => callsFor(path).readDirSync(path)) ?? [],
  copy: (from, to) => guardAsync(callsFor(to, from).copyFile(from, to)),
  copySync: (from, to) => guard(() => callsFor(to, from).copyFileSync(from, to)),
  async sync(path) {
    // Windows documents no way to flush a directory. NTFS journals its changes.
    const isFile = Deno.build.os !== "windows" || look(() => diskFiles.stat(path)?.kind === "file");
    if (isFile !== true && !await isFile) return;
    await guardAsync(callsFor(path).fsync(path).catch(ignoreMissing));
  },
  space: (path) => toDiskSpace(callsFor(path).statfsSync(path)),
  lock(path) {
    const file = callsFor(path).openSync(path, { create: true, write: true, read: true });
    let isLocked = false;
    try {
      isLocked = file.tryLockSync(true);
    } finally {
      if (!isLocked) file.close();
    }
    if (!isLocked) return undefined;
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

/** Works like `Files.open`. On an extra disk, the file has only asynchronous calls. */
export function openToRead(
  files: Pick<Files, "open">,
  path: string,
  alsoToWrite?: true,
): OpenFile | undefined | Promise<OpenFile | undefined> {
  const channel = findDisk(path)?.channel;
  if (channel === undefined) return files.open(path, alsoToWrite);
  // The thread opens the file synchronously, so no later change in its queue can come first.
  return channel.call<number>(0, "openSync", path, { read: true, write: alsoToWrite === true })
    .then((handle) => new DiskFile(remoteFile(channel, handle)), ignoreMissing);
}

/** Throws if the file exists but cannot be opened. This is a lookup (see lookups.ts). */
export function requireReadable(files: Pick<Files, "open">, path: string): void {
  if (findDisk(path) === undefined) files.open(path)?.close();
  else ifPresent(() => callsFor(path).tryOpenSync(path));
}

/**
 * Returns a string that is equal for all paths to one entry, or undefined if there is none. An
 * inode number above 2^53, as on NTFS, has been rounded and may equal that of another entry.
 */
export function identityOf(stat: Pick<FileStat, "dev" | "ino"> | undefined): string | undefined {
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

/** The fields of statfs(2) that describe capacity. */
interface FileSystemStat {
  readonly type?: number;
  readonly bsize: number;
  readonly frsize?: number;
  readonly blocks: number;
  readonly bfree?: number;
  readonly bavail: number;
  readonly files: number;
  readonly ffree: number;
}

/** The types in statfs(2) of FUSE, which includes virtiofs, and of Docker Desktop's fakeowner. */
const HOST_SHARE_TYPES: readonly unknown[] = [0x65735546, 0x6a656a63];

/** Converts block counts to bytes. */
export function toDiskSpace(stat: FileSystemStat): DiskSpace {
  const { blocks, bavail, bfree = bavail, files, ffree } = stat;
  const blockBytes = blockBytesOf(stat);
  // btrfs and others allocate inodes on demand and report 0. exFAT on macOS reports 1.
  // An rclone mount reports a billion, of which none may be free.
  const hasInodeLimit = files > 1 && files !== 1e9 && Deno.build.os !== "darwin";
  return {
    totalBytes: blocks * blockBytes,
    freeBytes: bavail * blockBytes,
    ...(bfree > bavail && { reservedBytes: (bfree - bavail) * blockBytes }),
    totalFiles: hasInodeLimit ? files : Infinity,
    freeFiles: hasInodeLimit ? ffree : Infinity,
  };
}

/**
 * Returns the unit of the block counts. That is `frsize`, but Deno 2.9 sets it to the transfer size
 * `bsize`. The two differ on a folder that a Mac shares with a container: 4 KiB and 1 MiB. A FUSE
 * pool on ZFS can have real blocks of 1 MiB, and ZFS reports one free inode per 512 free bytes.
 */
function blockBytesOf({ type, bsize, frsize, bavail, ffree }: FileSystemStat): number {
  const bytes = frsize || bsize;
  const isZfs = Math.abs(512 * ffree - bavail * bytes) <= bavail * bytes / 100 + bytes;
  return bytes === MiB && HOST_SHARE_TYPES.includes(type) && !isZfs ? 4 * KiB : bytes;
}

class DiskFile implements OpenFile {
  readonly #file: SystemFile;
  #isOpen = true;

  constructor(file: SystemFile) {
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
    // A fractional number of seconds can be rounded down to the previous millisecond.
    this.#file.utimeSync(new Date(mtimeMs), new Date(mtimeMs));
  }

  async backdate(mtimeMs: number): Promise<void> {
    const seconds = mtimeMs / 1000;
    await this.#file.utime(seconds, seconds).catch(ignoreThrown(Deno.errors.PermissionDenied));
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

function guardAsync<T>(operation: Promise<T>): Promise<T> {
  return operation.catch((error) => Promise.reject(asStorageError(error)));
}

function ifPresent<T>(operation: () => T): T | undefined {
  try {
    return operation();
  } catch (error) {
    return ignoreMissing(error);
  }
}

function ignoreMissing(error: unknown): undefined {
  if (!isMissing(error)) throw error;
}

/** Returns whether the error means that a path does not exist. */
export function isMissing(error: unknown): boolean {
  return error instanceof Deno.errors.NotFound || error instanceof Deno.errors.NotADirectory ||
    errorCodeOf(error) === "ENOENT"; // A name that Windows forbids has only this code.
}

/** Returns whether the error means that the user lacks a permission. */
export function isDenied(error: unknown): boolean {
  const code = errorCodeOf(error);
  return error instanceof Deno.errors.PermissionDenied || code === "EACCES" || code === "EPERM";
}

/** Rethrows the error, unless it means that the user lacks a permission. */
export function ignoreDenied(error: unknown): undefined {
  if (!isDenied(error)) throw error;
}

/** The error codes of a disk or a file server that has failed. */
const FAILURE_CODES: ReadonlySet<unknown> = new Set([
  ...["EIO", "ENXIO", "ENODEV", "ENOMEDIUM", "EUCLEAN", "EBADMSG", "EREMOTEIO", "ESHUTDOWN"],
  ...["ESTALE", "ENOTCONN", "ECONNABORTED", "ECONNRESET", "EHOSTDOWN", "EHOSTUNREACH", "ETIMEDOUT"],
]);

/**
 * Error codes that concern a single entry. Process-wide errors such as EMFILE are excluded, because
 * they must not cause an entry to be skipped.
 */
const UNREADABLE_CODES: ReadonlySet<unknown> = new Set([
  ...["EACCES", "EPERM", "EISDIR", "ELOOP", "ENAMETOOLONG", "EBUSY", "ENOKEY"],
  ...FAILURE_CODES,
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

/**
 * Returns the result of `work`, or undefined if its disk stalls, fails or has gone. Work that
 * serves several disks, such as a health check, must use this for each of them.
 */
export function unlessUnavailable<T>(work: () => T): T | undefined {
  return unlessStalled(() => unlessUnreadable(() => ifPresent(work)));
}

/** Returns whether a rename failed because the target is on another file system or mount. */
export function isOtherFileSystem(error: unknown): boolean {
  return errorCodeOf(error) === "EXDEV";
}

/** Returns the code of a system error, such as EACCES. */
export function errorCodeOf(error: unknown): unknown {
  return typeof error === "object" && error !== null && "code" in error ? error.code : undefined;
}

function toAccess(info: ReturnType<SystemCalls["inodeSync"]>): FileAccess {
  const { mode, uid, gid, acl, defaultAcl } = info;
  return {
    mode: (mode ?? 0) & 0o7777,
    uid: uid ?? 0,
    gid: gid ?? 0,
    ...(acl !== undefined && { acl }),
    ...(defaultAcl !== undefined && { defaultAcl }),
  };
}
