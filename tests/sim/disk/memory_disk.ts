/** One of a node's several disks, in memory. It can be unmounted, mounted again and replaced. */

import type { BlockDisk } from "../../../src/cluster/blocks/disks/block_disk.ts";
import { MemoryBlocks } from "./memory_blocks.ts";
import type { SyncDelayOptions } from "./sync_delay.ts";

export class MemoryDisk implements BlockDisk {
  readonly space = { totalBytes: 1e12, freeBytes: 1e12, totalFiles: Infinity, freeFiles: Infinity };
  onLoss: BlockDisk["onLoss"];
  outage: string | undefined;
  generation = 0;
  isMounted = true;
  isReleased = false;
  /** The durable contents, which an unmount does not change. */
  readonly stored: MemoryBlocks;

  constructor(readonly path: string, stored: MemoryBlocks, readonly isDraining = false) {
    this.stored = Object.assign(stored, { isIndexComplete: true, reconciled: async () => {} });
    stored.onLoss = (hash) => this.onLoss?.(hash);
  }

  static make(path: string, options: SyncDelayOptions): MemoryDisk {
    return new MemoryDisk(path, MemoryBlocks.make(options));
  }

  /** Returns the disk as the next process finds it after a power failure. */
  reopen(isDraining = this.isDraining): MemoryDisk {
    const disk = new MemoryDisk(this.path, this.stored.crash(), isDraining);
    disk.isMounted = this.isMounted;
    disk.confirm();
    return disk;
  }

  get blocks() {
    return this.outage === undefined ? this.stored : undefined;
  }

  confirm() {
    if (!this.isMounted) this.#setOutage("it is not mounted");
    return this.blocks;
  }

  probe(): Promise<void> {
    this.#setOutage(this.isMounted ? undefined : "it is not mounted");
    return Promise.resolve();
  }

  retire(): Promise<void> {
    this.isReleased = true;
    return Promise.resolve();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stored[Symbol.asyncDispose]();
  }

  #setOutage(outage: string | undefined): void {
    if (outage !== this.outage) this.generation++;
    this.outage = outage;
  }
}
