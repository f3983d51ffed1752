/**
 * An in-memory block store for simulations. It follows the contract of DiskBlocks, and can lose or
 * corrupt blocks.
 */

import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { firstAfter } from "./block_references.ts";
import {
  type BlockStore,
  type BlockStoreStats,
  checkBlock,
} from "../../../src/cluster/blocks/block.ts";
import type { SyncDelayOptions } from "./sync_delay.ts";

const HEADROOM_BYTES = 200_000;

export class MemoryBlocks implements BlockStore {
  readonly #options: SyncDelayOptions;
  /** The durable block files. */
  readonly #files: Map<string, Uint8Array<ArrayBuffer>>;
  /** The block index, which maps each hash to its size. */
  readonly #known: Map<string, number>;
  readonly #writing = new Map<string, Promise<void>>();
  readonly #cancels = new Set<() => void>();
  /** The cached sorted hashes, or undefined after the set has changed. */
  #sorted: readonly string[] | undefined;
  /** Set this to refuse new blocks. A crash resets it. */
  isFull = false;
  #capacityBytes = Infinity;
  generation = 0;
  onLoss: BlockStore["onLoss"];
  #damaged = 0;
  #isDead = false;
  #outage: string | undefined;

  private constructor(options: SyncDelayOptions, files: Map<string, Uint8Array<ArrayBuffer>>) {
    this.#options = options;
    this.#files = files;
    this.#known = new Map(Array.from(files, ([hash, bytes]) => [hash, bytes.length]));
  }

  static make(options: SyncDelayOptions): MemoryBlocks {
    return new MemoryBlocks(options, new Map());
  }

  /**
   * Returns a new store with only the durable state. This store's promises no longer settle, and
   * later writes to it are lost.
   */
  crash(): MemoryBlocks {
    this.#isDead = true;
    for (const cancel of this.#cancels) cancel();
    return this.snapshot();
  }

  snapshot(options = this.#options): MemoryBlocks {
    return new MemoryBlocks(options, new Map(this.#files));
  }

  /** Loses all blocks and refuses new ones, like a `DiskSet` whose only disk has failed. */
  fail(): void {
    this.#outage = "the disk is out of service";
    this.#files.clear();
    for (const hash of this.#known.keys()) this.#forget(hash);
    this.generation++;
  }

  /** Resizes the disk, so that a drain may add `roomBytes`. A crash resets the size. */
  leaveRoom(roomBytes: number): void {
    this.#capacityBytes = this.stats().bytes + roomBytes + HEADROOM_BYTES;
  }

  get roomBytes(): number {
    return Math.max(0, this.#freeBytes - HEADROOM_BYTES);
  }

  get uploadRoomBytes(): number {
    return Math.max(0, this.#freeBytes);
  }

  get #freeBytes(): number {
    return this.#capacityBytes === Infinity ? 1e12 : this.#capacityBytes - this.stats().bytes;
  }

  /** Silently flips one bit of a block. */
  damageBlock(hash: string): void {
    const bytes = this.#files.get(hash)?.slice();
    if (bytes === undefined) throw new TypeError(`block ${hash} isn't held`);
    const middle = bytes.length >>> 1;
    bytes.set([(bytes[middle] ?? 0) ^ 1], middle);
    this.#files.set(hash, bytes);
  }

  /** Silently deletes a block's file. */
  loseBlock(hash: string): void {
    if (!this.#files.delete(hash)) throw new TypeError(`block ${hash} isn't held`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#writing.values());
  }

  async read(hash: string): Promise<Uint8Array<ArrayBuffer> | undefined> {
    await this.#alive();
    return this.#readVerified(hash)?.slice();
  }

  async write(hash: string, bytes: Uint8Array, isChecked = false): Promise<void> {
    if (!isChecked) checkBlock(hash, bytes);
    await this.#alive();
    const writing = this.#writing.get(hash);
    if (writing !== undefined) return await writing;
    if (this.#readVerified(hash) !== undefined) return;
    if (this.#outage !== undefined) throw new S3Error("ServiceUnavailable");
    if (this.isFull || bytes.length > this.#freeBytes) throw new S3Error("StorageFull");
    await this.#place(hash, new Uint8Array(bytes));
  }

  has(hash: string): boolean {
    return this.#known.has(hash);
  }

  hasFile(hash: string): boolean {
    return this.has(hash) && this.#files.has(hash);
  }

  async verify(hash: string): Promise<boolean> {
    await this.#alive();
    return this.#readVerified(hash) !== undefined;
  }

  async remove(hash: string): Promise<void> {
    await this.#alive();
    await this.#writing.get(hash);
    this.#files.delete(hash);
    this.#forget(hash);
  }

  list(after: string, limit: number): readonly string[] {
    this.#sorted ??= Array.from(this.#known.keys()).sort();
    return firstAfter(this.#sorted, after, limit);
  }

  findOutage(): string | undefined {
    return this.#outage;
  }

  stats(): BlockStoreStats {
    const bytes = Array.from(this.#known.values()).reduce((sum, size) => sum + size, 0);
    return { blocks: this.#known.size, bytes, damaged: this.#damaged };
  }

  /** Returns the stored bytes without copying, if they match the hash. */
  #readVerified(hash: string): Uint8Array<ArrayBuffer> | undefined {
    const bytes = this.#files.get(hash);
    if (bytes !== undefined && hashOf(bytes) === hash) return bytes;
    if (this.#files.delete(hash)) this.#damaged++;
    const wasKnown = this.has(hash);
    this.#forget(hash);
    if (wasKnown) this.onLoss?.(hash);
    return undefined;
  }

  #place(hash: string, bytes: Uint8Array<ArrayBuffer>): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    if (this.#isDead) return promise;
    this.#writing.set(hash, promise);
    const { timers, syncDelayMs } = this.#options;
    const cancel = timers.after(syncDelayMs(), () => {
      this.#cancels.delete(cancel);
      this.#writing.delete(hash);
      if (this.#outage !== undefined) return reject(new S3Error("ServiceUnavailable"));
      this.#files.set(hash, bytes);
      this.#known.set(hash, bytes.length);
      this.#sorted = undefined;
      resolve();
    });
    this.#cancels.add(cancel);
    return promise;
  }

  #forget(hash: string): void {
    if (this.#known.delete(hash)) this.#sorted = undefined;
  }

  /** Resolves after a microtask, or never if the store has crashed. */
  async #alive(): Promise<void> {
    await Promise.resolve();
    if (this.#isDead) await new Promise(() => {});
  }
}

/** The hashes of stored files. Damage replaces a file's array, and never modifies it. */
const hashes = new WeakMap<Uint8Array, string>();

function hashOf(bytes: Uint8Array): string {
  const hash = hashes.get(bytes) ?? blake3Hex(bytes);
  hashes.set(bytes, hash);
  return hash;
}
