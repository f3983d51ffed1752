/**
 * One directory of `--block-dirs`. It is in service while it has the expected marker and is
 * writable. Nothing is ever written to a directory without a marker.
 */

import { type DiskSpace, errorCodeOf, isDiskFull } from "../../../base/disk/files.ts";
import { DiskReserve } from "../../../base/disk/disk_reserve.ts";
import { DISK_FULL, type Outages } from "../../../base/disk/outages.ts";
import { systemReason } from "../../../base/start_error.ts";
import { emptyTemp } from "./block_files.ts";
import { DiskBlocks, type DiskBlocksOptions } from "./disk_blocks.ts";
import type { Disk } from "./disk.ts";
import {
  blockIndexPath,
  DATA_DIR_ID,
  type DiskEntry,
  findMismatch,
  MARKER,
  readMarker,
  removeBlockIndex,
  writeMarker,
} from "./disk_list.ts";
import { Disk as Device, NO_RESPONSE } from "../../../base/disk/disk.ts";
import { DiskStalled } from "../../../base/disk/disk_channel.ts";
import { findDevice } from "../../../base/disk/disk_usage.ts";

/** `dataDir` and `reserve` are those of the node's data directory. */
export interface BlockDirOptions extends DiskBlocksOptions {
  readonly entry: DiskEntry;
  readonly nodeId: string;
  /** The number of the node's directories that share this file system, and so its space. */
  readonly sharers: number;
  readonly outages: Outages;
  /** Saves the node's list of disks without this one. */
  readonly onRelease: () => Promise<void>;
}

const FOLDERS = [".cas", ".tmp"];

export class BlockDir implements Disk {
  readonly path: string;
  readonly isDraining: boolean;
  outage: string | undefined;
  space: DiskSpace;
  onLoss: Disk["onLoss"];
  readonly #options: BlockDirOptions;
  readonly #device: Device;
  #store: DiskBlocks | undefined;
  /** Whether the disk has been mounted without interruption since `#store` was opened. */
  #isPresent = false;
  #changes = 0;
  #probing: Promise<void> | undefined;
  #isClosed = false;

  /** The disk is opened by the first `probe`. */
  constructor(options: BlockDirOptions) {
    this.#options = options;
    const { path, isDraining, totalBytes } = options.entry;
    this.path = path;
    this.isDraining = isDraining;
    this.#device = new Device(path);
    this.space = { totalBytes, freeBytes: 0, totalFiles: Infinity, freeFiles: Infinity };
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

  confirm(): DiskBlocks | undefined {
    if (!this.#isPresent) return undefined;
    const { entry, nodeId, files } = this.#options;
    const mismatch = findMismatch(entry, nodeId, files);
    const { isBlocked, isHanging } = this.#device.channel;
    // The marker of a disk that is spinning up cannot be read yet.
    if (mismatch === undefined || (isBlocked && !isHanging)) return this.#store;
    this.#isPresent = false;
    this.#setOutage(mismatch);
    return undefined;
  }

  inspect(): void {
    if (this.confirm() === undefined || this.outage !== undefined) return;
    try {
      this.#measure();
      this.#setOutage(this.#findWriteOutage());
    } catch (error) {
      this.#noteError(error);
    }
  }

  async probe(isSuspect: boolean): Promise<void> {
    if (this.#isClosed) return;
    if (!this.#isPresent) await this.#device.locate(findDevice(this.#options.dataDir));
    if (this.#isClosed) return this.#device[Symbol.dispose]();
    const probing = this.#probing ??= this.#probe(isSuspect)
      .catch((error) => this.#noteError(error))
      .finally(() => this.#probing = undefined);
    await this.#device.withoutStalling(() => probing);
  }

  async release(): Promise<void> {
    const { dataDir, entry, files, onRelease } = this.#options;
    await onRelease();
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

  async #probe(isSuspect: boolean): Promise<void> {
    const isRemoved = (folder: string) => !this.#options.files.stat(`${this.path}/${folder}`);
    const isReopened = this.confirm() === undefined || FOLDERS.some(isRemoved);
    if (isReopened) {
      const mismatch = await this.#open();
      if (mismatch !== undefined) return this.#setOutage(mismatch);
    }
    this.#measure();
    if (!isReopened && !isSuspect && this.outage === undefined) return;
    const outage = this.#findWriteOutage() ?? await this.#testWrite();
    if (this.confirm() !== undefined) this.#setOutage(outage);
  }

  /** Opens the disk, and claims it if its marker is empty. Returns the reason if it is absent. */
  async #open(): Promise<string | undefined> {
    const { dataDir, entry, nodeId, files, durability } = this.#options;
    const { id, path } = entry;
    await this.#close();
    if (id !== DATA_DIR_ID && readMarker(path, files).kind === "empty") {
      removeBlockIndex(dataDir, id, files);
      await writeMarker(entry, nodeId, files);
    }
    const mismatch = findMismatch(entry, nodeId, files);
    if (mismatch !== undefined) return mismatch;
    for (const folder of FOLDERS) files.makeDirectory(`${path}/${folder}`);
    try {
      await emptyTemp(`${path}/.tmp`, files);
      if (durability === "strict") await Promise.all([path, `${path}/.cas`].map(files.sync));
    } catch (error) {
      // A disk that is not writable can still be read, and `#probe` takes it out of service.
      if (await this.#testWrite() === undefined) throw error;
    }
    this.#store = new DiskBlocks({
      ...this.#options,
      dataDir: path,
      indexPath: blockIndexPath(dataDir, id),
      ...(id !== DATA_DIR_ID && { reserve: new DiskReserve(files, path) }),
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

  #measure(): void {
    const { files, sharers } = this.#options;
    const { totalBytes, freeBytes, reservedBytes = 0, ...inodes } = files.space(this.path);
    this.space = {
      ...inodes,
      totalBytes: Math.floor(totalBytes / sharers),
      freeBytes: Math.floor(freeBytes / sharers),
      reservedBytes: Math.floor(reservedBytes / sharers),
    };
  }

  #findWriteOutage(): string | undefined {
    try {
      // This fails on a file system that has become read-only, and writes nothing on any other.
      this.#options.files.open(`${this.path}/${MARKER}`, true)?.close();
    } catch (error) {
      if (errorCodeOf(error) === "EROFS") return "its file system is read-only";
    }
    const outage = this.#store?.findOutage();
    return outage === DISK_FULL ? undefined : outage?.replace(" in the data directory", "");
  }

  /** Writes a file through to the device, because the kernel's cache can hide a dead disk. */
  async #testWrite(): Promise<string | undefined> {
    const { files } = this.#options;
    const path = `${this.path}/.tmp/probe`;
    try {
      files.remove(path);
      {
        using file = files.create(path);
        await file.write(new Uint8Array(1));
        await file.sync();
      }
      files.remove(path);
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
    const remedy = "Mount it again, or replace it (see zs3 help disks)";
    outages.begin(path, `the disk ${path} is out of service, because ${reason}`, remedy);
  }
}
