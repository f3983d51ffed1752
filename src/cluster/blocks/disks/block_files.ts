/**
 * Stores blocks as plain files, `.cas/ab/<hash>.blob`, which are written atomically. This module
 * does not know which blocks are referenced.
 */

import { type Random, systemRandom } from "../../../base/async/clock.ts";
import { LIMITS } from "../../../base/limits.ts";
import { memoryFor } from "../../../base/memory.ts";
import { eachLimited } from "../../../base/async/concurrency.ts";
import { Semaphore } from "../../../base/async/semaphore.ts";
import {
  DISCARD_CONCURRENCY,
  errorCodeOf,
  type Files,
  isDiskFull,
  isMissing,
} from "../../../base/disk/files.ts";
import { FolderSyncs, PROBE } from "../../../base/disk/folder_syncs.ts";
import { DirectoryProbe } from "../../../base/disk/directory_probe.ts";
import type { Durability } from "../../../base/disk/group_commit.ts";
import { DiskStalled } from "../../../base/disk/disk_channel.ts";
import { systemReason } from "../../../base/start_error.ts";
import type { BlockSpan } from "../block.ts";
import { QueuedFiles, type ReadableFile } from "./queued_files.ts";

export interface BlockFilesOptions {
  /**
   * The absolute path of a directory that contains `.cas` and `.tmp`. With strict durability, the
   * existing entries of `.cas` must already be durable.
   */
  readonly dataDir: string;
  readonly durability: Durability;
  readonly files: Files;
  readonly random?: Random;
  /** The entries of `.cas`. By default the constructor reads them, which blocks the thread. */
  readonly folders?: readonly string[];
}

/** The subdirectories of `.cas`, named after the first two hex digits of a block's hash. */
export const FOLDERS: readonly string[] = Array.from(
  { length: 256 },
  (_, n) => n.toString(16).padStart(2, "0"),
);

const FILE_NAME = /^([0-9a-f]{64})\.blob$/;

export class BlockFiles {
  readonly #dataDir: string;
  readonly #root: string;
  readonly #isStrict: boolean;
  readonly #files: Files;
  readonly #queued: QueuedFiles;
  readonly #random: Random;
  readonly #folderSyncs: FolderSyncs;
  /** The subdirectories that exist. With strict durability, their entries have been fsynced. */
  readonly #folders: Set<string>;
  /** The subdirectories in which a write has failed, and which have not been writable since. */
  readonly #failedFolders = new Set<string>();
  readonly #probes: readonly DirectoryProbe[];
  /** The buffers of the reads in progress, which would accumulate on a slow disk. */
  readonly #readBytes = new Semaphore(memoryFor("fetchedBlocks"));

  constructor(options: BlockFilesOptions) {
    this.#dataDir = options.dataDir;
    this.#root = `${options.dataDir}/.cas`;
    this.#isStrict = options.durability === "strict";
    this.#files = options.files;
    this.#queued = new QueuedFiles(options.files);
    this.#random = options.random ?? systemRandom;
    this.#folderSyncs = new FolderSyncs(options.files);
    this.#probes = [".tmp", ".cas"].map((name) => this.#newProbe(name));
    this.#folders = new Set(
      options.folders ?? options.files.readDirectorySync(this.#root).map(({ name }) => name),
    );
  }

  /** Returns the size of the block's file in bytes, or undefined if there is no file. */
  async sizeOf(hash: string): Promise<number | undefined> {
    const stat = await this.#queued.stat(blockPath(this.#dataDir, hash));
    return stat?.kind === "file" ? stat.size : undefined;
  }

  /**
   * Returns the unverified contents of the block's file, up to the first unreadable sector. Returns
   * undefined if there is no file.
   */
  async read(hash: string): Promise<Uint8Array<ArrayBuffer> | undefined> {
    const size = await this.sizeOf(hash);
    if (size === undefined) return undefined;
    // An oversized file is corrupt. Reading one byte past the limit is enough to fail the hash
    // check.
    return await this.readSpan(hash, { start: 0, end: Math.min(size, LIMITS.blockBytesMax + 1) });
  }

  /** Works like `read` for a part of the file. */
  async readSpan(
    hash: string,
    { start, end }: BlockSpan,
  ): Promise<Uint8Array<ArrayBuffer> | undefined> {
    using file = await this.#queued.open(blockPath(this.#dataDir, hash));
    if (file === undefined) return undefined;
    if (start > 0) file.seekSync(start);
    using _memory = await this.#readBytes.acquireUpTo(end - start);
    const bytes = new Uint8Array(end - start);
    return bytes.subarray(0, await fill(bytes, file));
  }

  /**
   * Writes the block's file atomically, replacing any existing one. With strict durability,
   * resolves after the file and its directory have been fsynced.
   */
  async write(hash: string, bytes: Uint8Array): Promise<void> {
    const folder = hash.slice(0, 2);
    const temp = this.#newTemp();
    try {
      await this.#makeFolder(folder);
      await this.#queued.writeNew(temp, bytes, this.#isStrict);
      await this.#queued.rename(temp, blockPath(this.#dataDir, hash));
    } catch (error) {
      this.#failedFolders.add(folder);
      for (const probe of this.#probes) probe.noteFailure();
      // The subdirectory may have been removed, in which case the next write creates it again.
      if (isMissing(error)) this.#folders.delete(folder);
      await this.discard(temp);
      throw error;
    }
    if (this.#isStrict) await this.#folderSyncs.sync(this.#folder(folder));
  }

  /**
   * Returns the reason why new files cannot be written. To keep the check cheap, a subdirectory of
   * `.cas` is probed only after a write to it has failed. It blocks, so an extra disk uses
   * `testFolders` instead.
   */
  findOutage(): string | undefined {
    for (const probe of this.#probes) {
      const outage = probe.findOutage();
      if (outage !== undefined) return outage;
    }
    for (const folder of this.#failedFolders) {
      const isRemoved = this.#files.stat(this.#folder(folder)) === undefined;
      const folderOutage = isRemoved ? undefined : this.#newProbe(`.cas/${folder}`).findOutage();
      if (folderOutage !== undefined) return folderOutage;
      this.#failedFolders.delete(folder);
    }
    return undefined;
  }

  /** Works like `findOutage`, but always writes, and does not count a full disk. */
  async testFolders(): Promise<string | undefined> {
    for (const folder of [undefined, ...this.#failedFolders]) {
      const name = folder === undefined ? ".cas" : `.cas/${folder}`;
      const probe = `${this.#dataDir}/${name}/${PROBE}`;
      try {
        await this.#queued.makeDirectory(probe);
        await this.#queued.removeDirectory(probe);
      } catch (error) {
        if (error instanceof DiskStalled) throw error;
        const isHarmless = isDiskFull(error) || (folder !== undefined && isMissing(error));
        if (!isHarmless) return `${name} is not writable: ${systemReason(error)}`;
      }
      if (folder !== undefined) this.#failedFolders.delete(folder);
    }
    return undefined;
  }

  /**
   * Moves the block's file to `.tmp` and returns its new path, or undefined if there is no file.
   * Pass the path to `discard` to free the space.
   */
  async take(hash: string): Promise<string | undefined> {
    const path = blockPath(this.#dataDir, hash);
    if (await this.#queued.stat(path) === undefined) return undefined;
    const temp = this.#newTemp();
    await this.#queued.rename(path, temp);
    return temp;
  }

  /** Preserves the block's damaged file in `.damaged`, unless the disk refuses that. */
  async keepAside(hash: string): Promise<void> {
    const folder = `${this.#dataDir}/.damaged`;
    try {
      await this.#queued.makeDirectory(folder);
      const path = `${folder}/${hash}.blob`;
      await this.#files.discard(path);
      await this.#queued.linkOrCopy(blockPath(this.#dataDir, hash), path);
      if (this.#isStrict) {
        for (const each of [folder, this.#dataDir]) await this.#files.sync(each);
      }
    } catch {
      // Replacing the block matters more than preserving its damaged bytes.
    }
  }

  /** Deletes a file in `.tmp` asynchronously. If that fails, the next startup deletes the file. */
  async discard(temp: string): Promise<void> {
    try {
      await this.#files.discard(temp);
    } catch {
      // The leftover file only wastes space.
    }
  }

  /** Returns the hashes of the files in one of `FOLDERS`, in no particular order. */
  async listFolder(folder: string): Promise<string[]> {
    const hashes: string[] = [];
    if (!this.#folders.has(folder)) return hashes;
    for await (const { name, kind } of this.#files.readDirectory(this.#folder(folder))) {
      const hash = kind === "file" ? FILE_NAME.exec(name)?.[1] : undefined;
      if (hash?.startsWith(folder)) hashes.push(hash);
    }
    // The next write must create the subdirectory again if it was removed.
    if (hashes.length === 0 && !await this.#queued.stat(this.#folder(folder))) {
      this.#folders.delete(folder);
    }
    return hashes;
  }

  /** Writes a file through to the device, because the kernel's cache can hide a dead disk. */
  async testWrite(): Promise<void> {
    const temp = this.#newTemp();
    try {
      await this.#queued.writeNew(temp, new Uint8Array(1), true);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    } finally {
      await this.discard(temp);
    }
  }

  async #makeFolder(folder: string): Promise<void> {
    if (this.#folders.has(folder)) return;
    await this.#queued.makeDirectory(this.#folder(folder));
    if (this.#isStrict) await this.#folderSyncs.sync(this.#root);
    this.#folders.add(folder);
  }

  #newProbe(name: string): DirectoryProbe {
    return new DirectoryProbe(this.#files, this.#dataDir, name);
  }

  #newTemp(): string {
    return `${this.#dataDir}/.tmp/${this.#random.bytes(16).toHex()}`;
  }

  #folder(folder: string): string {
    return `${this.#root}/${folder}`;
  }
}

export function blockPath(dataDir: string, hash: string): string {
  return `${dataDir}/.cas/${hash.slice(0, 2)}/${hash}.blob`;
}

/** Deletes the files that an earlier process left in a `.tmp` directory. */
export async function emptyTemp(path: string, files: Files): Promise<void> {
  const entries = await Array.fromAsync(files.readDirectory(path));
  const names = entries.filter(({ kind }) => kind === "file").map(({ name }) => name);
  await eachLimited(names, DISCARD_CONCURRENCY, (name) => files.discard(`${path}/${name}`));
}

/** Reads the file into `bytes` and returns the number of bytes that could be read. */
async function fill(bytes: Uint8Array, file: ReadableFile): Promise<number> {
  let length = 0;
  while (length < bytes.length) {
    const count = await file.read(bytes.subarray(length)).catch((error) => {
      if (errorCodeOf(error) === "EIO") return 0; // A media error is treated like corruption.
      throw error;
    });
    if (count === 0) break;
    length += count;
  }
  return length;
}
