/**
 * One directory of `--block-dirs`. It is in service while it has the expected marker and is
 * writable. Nothing is ever written to a directory without a marker.
 */

import { advise } from "../../../base/problem.ts";
import { type DiskSpace, errorCodeOf, isDiskFull } from "../../../base/disk/files.ts";
import { DiskReserve } from "../../../base/disk/disk_reserve.ts";
import type { Outages } from "../../../base/disk/outages.ts";
import { systemReason } from "../../../base/start_error.ts";
import { emptyTemp } from "./block_files.ts";
import { DiskBlocks, type DiskBlocksOptions } from "./disk_blocks.ts";
import type { BlockDisk } from "./block_disk.ts";
import {
  blockIndexPath,
  compareMarker,
  DATA_DIR_ID,
  type DiskEntry,
  fetchMarker,
  MARKER,
  removeBlockIndex,
  writeMarker,
} from "./disk_list.ts";
import { Disk, NO_RESPONSE } from "../../../base/disk/disk.ts";
import { DiskStalled } from "../../../base/disk/disk_channel.ts";
import { findDevice } from "../../../base/disk/disk_usage.ts";
import { queryUnmountedReason } from "../../../base/disk/disk_queries.ts";
import { QueuedFiles } from "./queued_files.ts";
import { PRIVATE_FOLDER } from "../../../base/disk/file_access.ts";

/** `dataDir` and `reserve` are those of the node's data directory. */
export interface BlockDirOptions extends DiskBlocksOptions {
  readonly entry: DiskEntry;
  readonly nodeId: string;
  /** The number of the node's directories that share this file system, and so its space. */
  readonly sharers: number;
  readonly outages: Outages;
  /** Saves the node's list of disks without this one. */
  readonly onRetire: () => Promise<void>;
}

const FOLDERS = [".cas", ".tmp"];

export class BlockDir implements BlockDisk {
  readonly path: string;
  readonly isDraining: boolean;
  outage: string | undefined;
  space: DiskSpace;
  onLoss: BlockDisk["onLoss"];
  readonly #options: BlockDirOptions;
  readonly #device: Disk;
  readonly #queued: QueuedFiles;
  /** The last measurement of the whole file system, of which `space` is a share. */
  #measured: DiskSpace;
  #store: DiskBlocks | undefined;
  /** Whether the disk has been mounted without interruption since `#store` was opened. */
  #isPresent = false;
  #changes = 0;
  #probing: Promise<void> | undefined;
  /** Whether the next round of `#probing` must write. */
  #isSuspect = false;
  #isClosed = false;

  /** The disk is opened by the first `probe`. */
  constructor(options: BlockDirOptions) {
    this.#options = options;
    const { path, isDraining, totalBytes } = options.entry;
    this.path = path;
    this.isDraining = isDraining;
    this.#device = new Disk(path);
    this.#queued = new QueuedFiles(options.files);
    this.space = this.#measured = {
      totalBytes,
      freeBytes: 0,
      totalFiles: Infinity,
      freeFiles: Infinity,
    };
  }

  get entry(): DiskEntry {
    return { ...this.#options.entry, totalBytes: this.space.totalBytes };
  }

  get blocks(): DiskBlocks | undefined {
    return this.#isPresent ? this.#store : undefined;
  }

  get isStalled(): boolean {
    return this.#device.channel.isStalled;
  }

  get generation(): number {
    return this.#changes + (this.#store?.generation ?? 0);
  }

  async confirm(): Promise<DiskBlocks | undefined> {
    const store = this.blocks;
    if (store === undefined) return undefined;
    const mismatch = await this.#findMismatch();
    if (mismatch === undefined || this.blocks !== store) return this.blocks;
    this.#isPresent = false;
    this.#setOutage(mismatch);
    return undefined;
  }

  async probe(isSuspect: boolean): Promise<void> {
    if (this.#isClosed) return;
    if (!this.#isPresent) await this.#device.locate(findDevice(this.#options.dataDir));
    if (this.#isClosed) return this.#device[Symbol.dispose]();
    this.#isSuspect ||= isSuspect;
    const probing = this.#probing ??= this.#probeUntilSure();
    await this.#device.withoutStalling(() => probing);
  }

  async retire(): Promise<void> {
    const { dataDir, entry, files, onRetire } = this.#options;
    await onRetire();
    await this[Symbol.asyncDispose]();
    if (entry.id !== DATA_DIR_ID) removeBlockIndex(dataDir, entry.id, files);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using device = this.#device;
    device.giveUp();
    this.#isClosed = true;
    await this.#probing;
    await this.#close();
  }

  /** A caller that suspects the disk cannot rely on a round that began before its error. */
  async #probeUntilSure(): Promise<void> {
    do {
      const isSuspect = this.#isSuspect;
      this.#isSuspect = false;
      await this.#probe(isSuspect).catch((error) => this.#noteError(error));
    } while (this.#isSuspect && !this.#isClosed);
    this.#probing = undefined;
  }

  async #probe(isSuspect: boolean): Promise<void> {
    const isReopened = await this.confirm() === undefined || await this.#lacksFolder();
    if (isReopened) {
      const mismatch = await this.#open();
      if (mismatch !== undefined) return this.#setOutage(mismatch);
    }
    await this.#measure();
    const needsWrite = isReopened || isSuspect || this.outage !== undefined;
    let outage = await this.#findReadOnly();
    if (needsWrite) outage ??= await this.#testWrite() ?? await this.#store?.testFolders();
    else if (outage === undefined) return;
    if (await this.confirm() !== undefined) this.#setOutage(outage);
  }

  async #lacksFolder(): Promise<boolean> {
    const stats = FOLDERS.map((folder) => this.#queued.stat(`${this.path}/${folder}`));
    return (await Promise.all(stats)).includes(undefined);
  }

  /** Throws DiskStalled if too many calls wait for a disk that may still respond. */
  async #findMismatch(): Promise<string | undefined> {
    const { entry: { id, path }, nodeId, files } = this.#options;
    if (id === DATA_DIR_ID) return undefined;
    return await fetchMarker(path, files).then(
      (marker) => compareMarker(marker, id, nodeId),
      (error) => this.#device.state === "hanging" ? `it ${NO_RESPONSE}` : Promise.reject(error),
    );
  }

  /** Opens the disk, and claims it if its marker is empty. Returns the reason if it is absent. */
  async #open(): Promise<string | undefined> {
    const { dataDir, entry, nodeId, files, durability } = this.#options;
    const { id, path } = entry;
    await this.#close();
    if (id !== DATA_DIR_ID && (await fetchMarker(path, files)).kind === "empty") {
      const unmounted = await queryUnmountedReason(path);
      if (unmounted !== undefined) return unmounted;
      removeBlockIndex(dataDir, id, files);
      await writeMarker(entry, nodeId, files);
    }
    const mismatch = await this.#findMismatch();
    if (mismatch !== undefined) return mismatch;
    for (const folder of FOLDERS) {
      await this.#queued.makeDirectory(`${path}/${folder}`, PRIVATE_FOLDER);
    }
    try {
      await emptyTemp(`${path}/.tmp`, files);
      if (durability === "strict") await Promise.all([path, `${path}/.cas`].map(files.sync));
    } catch (error) {
      // A disk that is not writable can still be read, and `#probe` takes it out of service.
      if (await this.#testWrite() === undefined) throw error;
    }
    const folders = await Array.fromAsync(files.readDirectory(`${path}/.cas`), ({ name }) => name);
    await this.#measure();
    this.#store = new DiskBlocks({
      ...this.#options,
      dataDir: path,
      folders,
      indexPath: blockIndexPath(dataDir, id),
      ...(id !== DATA_DIR_ID && { reserve: this.#openReserve() }),
    });
    this.#store.onLoss = (hash) => {
      this.onLoss?.(hash);
      this.probe(true); // An unreadable block counts as damaged, but the disk may be dead.
    };
    this.#isPresent = true;
    return undefined;
  }

  async #close(): Promise<void> {
    const store = this.#store;
    if (store === undefined) return;
    this.#changes = this.generation + 1;
    this.#store = undefined;
    this.#isPresent = false;
    await store[Symbol.asyncDispose]();
  }

  /** Returns a reserve that reads only the last measurement, which each write renews. */
  #openReserve(): NonNullable<DiskBlocksOptions["reserve"]> {
    const reserve = new DiskReserve(
      { ...this.#options.files, space: () => this.#measured },
      this.path,
    );
    const { sharers } = this.#options;
    return {
      get roomBytes() {
        return Math.floor(reserve.roomBytes / sharers);
      },
      get uploadRoomBytes() {
        return Math.floor(reserve.uploadRoomBytes / sharers);
      },
      get isFull() {
        return reserve.isFull;
      },
      require: (bytes) => this.#measure().then(() => reserve.require(bytes)),
    };
  }

  async #measure(): Promise<void> {
    const { sharers } = this.#options;
    this.#measured = await this.#queued.space(this.path);
    const { totalBytes, freeBytes, reservedBytes = 0, ...inodes } = this.#measured;
    this.space = {
      ...inodes,
      totalBytes: Math.floor(totalBytes / sharers),
      freeBytes: Math.floor(freeBytes / sharers),
      reservedBytes: Math.floor(reservedBytes / sharers),
    };
  }

  async #findReadOnly(): Promise<string | undefined> {
    try {
      // This fails on a file system that has become read-only, and writes nothing on any other.
      using _marker = await this.#queued.open(`${this.path}/${MARKER}`, true);
    } catch (error) {
      if (errorCodeOf(error) === "EROFS") return "its file system is read-only";
    }
    return undefined;
  }

  /** Writes a file through to the device, because the kernel's cache can hide a dead disk. */
  async #testWrite(): Promise<string | undefined> {
    const { files } = this.#options;
    const path = `${this.path}/.tmp/probe`;
    try {
      await files.discard(path);
      await this.#queued.writeNew(path, new Uint8Array(1), true);
      await files.discard(path);
      return undefined;
    } catch (error) {
      if (error instanceof DiskStalled) throw error;
      return isDiskFull(error) ? undefined : `it is not writable: ${systemReason(error)}`;
    }
  }

  #noteError(error: unknown): void {
    if (error instanceof DiskStalled && this.#device.state !== "hanging") return;
    this.#setOutage(`it cannot be used: ${systemReason(error)}`);
  }

  #setOutage(found: string | undefined): void {
    const reason = this.#device.state === "hanging" ? `it ${NO_RESPONSE}` : found;
    const { outages } = this.#options;
    const { path } = this;
    if ((reason === undefined) !== (this.outage === undefined)) this.#changes++;
    this.outage = reason;
    if (reason === undefined) return outages.end(path, `the disk ${path} is in service again`);
    const actions = advise("Mount it again, or replace it (see zs3 help disks)");
    outages.begin(path, `the disk ${path} is out of service, because ${reason}`, actions);
  }
}
