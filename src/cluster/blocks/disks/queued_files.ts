/**
 * Asynchronous forms of the synchronous file operations that blocks need. On an extra disk they run
 * on that disk's thread. On the data directory's disk they run immediately.
 */

import { findDisk } from "../../../base/disk/disk.ts";
import {
  asStorageError,
  type DiskSpace,
  type Files,
  type FileStat,
  isMissing,
  type OpenFile,
  toDiskSpace,
} from "../../../base/disk/files.ts";
import type { SystemCalls } from "../../../base/disk/system_calls.ts";

export type ReadableFile = Pick<OpenFile, "read" | "seekSync"> & Disposable;

/** Each method works like the one of `Files` that has its name. */
export class QueuedFiles {
  readonly #files: Files;

  constructor(files: Files) {
    this.#files = files;
  }

  async stat(path: string): Promise<FileStat | undefined> {
    if (findDisk(path) === undefined) return this.#files.stat(path);
    return await call(path, "statSync", path, true).catch((error) => {
      if (!isMissing(error) && !(error instanceof Deno.errors.PermissionDenied)) throw error;
      return undefined;
    });
  }

  async space(path: string): Promise<DiskSpace> {
    if (findDisk(path) === undefined) return this.#files.space(path);
    return toDiskSpace(await call(path, "statfsSync", path));
  }

  async open(path: string, toSync = false): Promise<ReadableFile | undefined> {
    const disk = findDisk(path);
    if (disk === undefined) return this.#files.open(path, toSync);
    const file = await disk.calls.open(path, { read: true, write: toSync }).catch((error) => {
      if (!isMissing(error)) throw error;
    });
    return !file ? undefined : {
      read: async (buffer) => await file.read(buffer) ?? 0,
      seekSync: (offset) => void file.seekSync(offset, Deno.SeekMode.Start),
      [Symbol.dispose]: () => file.close(),
    };
  }

  /** Creates a file with this content. The path must be unused. */
  async writeNew(path: string, bytes: Uint8Array, isSynced: boolean): Promise<void> {
    using file = findDisk(path) ? await this.#files.openWritable(path) : this.#files.create(path);
    await file.write(bytes);
    if (isSynced) await file.sync();
  }

  async rename(from: string, to: string): Promise<void> {
    if (findDisk(to) === undefined) return this.#files.rename(from, to);
    await call(to, "renameSync", from, to);
  }

  /** Links the file, or copies it if the file system has no hard links. */
  async linkOrCopy(from: string, to: string): Promise<void> {
    if (findDisk(to) === undefined) {
      if (!this.#files.link(from, to)) this.#files.copySync(from, to);
    } else {
      await call(to, "linkSync", from, to).catch(async () => {
        // A copy onto a link that was made late would truncate both names.
        if (await this.stat(to) === undefined) await call(to, "copyFileSync", from, to);
      });
    }
  }

  async makeDirectory(path: string, mode = 0o777): Promise<void> {
    if (findDisk(path) === undefined) {
      this.#files.makeDirectory(path, mode);
      return;
    }
    await call(path, "mkdirSync", path, { mode }).catch(async (error) => {
      const isTaken = error instanceof Deno.errors.AlreadyExists;
      if (!isTaken || (await this.stat(path))?.kind !== "directory") throw error;
    });
  }

  async removeDirectory(path: string): Promise<void> {
    if (findDisk(path) === undefined) this.#files.removeDirectory(path);
    else await call(path, "rmdirSync", path);
  }
}

/** Makes a system call on the thread of the extra disk that has `path`. Throws StorageFull. */
async function call<Name extends keyof SystemCalls>(
  path: string,
  name: Name,
  ...values: Parameters<SystemCalls[Name]>
): Promise<ReturnType<SystemCalls[Name]>> {
  const channel = findDisk(path)?.channel;
  if (channel === undefined) throw new Error(`the disk of ${path} has been closed`);
  try {
    return await channel.call<ReturnType<SystemCalls[Name]>>(0, name, ...values);
  } catch (error) {
    throw asStorageError(error);
  }
}
