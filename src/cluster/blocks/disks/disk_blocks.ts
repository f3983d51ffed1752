/**
 * The block store on a cluster node's disk. The files are authoritative, and every read verifies
 * their hash. An index records which blocks are present. It is reconciled with the files in the
 * background after startup and in an audit, and corrected whenever a block is read.
 */

import { Buffer } from "node:buffer";
import { blake3Hex, isBlake3Hex } from "../../../base/hashes/blake3.ts";
import { BlockFiles, type BlockFilesOptions, FOLDERS } from "./block_files.ts";
import { BlockIndex } from "./block_index.ts";
import type { DiskStore } from "./block_disk.ts";
import { type BlockSpan, type BlockStore, type BlockStoreStats, checkBlock } from "../block.ts";
import type { Database } from "../../../base/disk/database.ts";
import { ignoreUnreadable, isUnreadable, unlessUnavailable } from "../../../base/disk/files.ts";
import type { DiskReserve } from "../../../base/disk/disk_reserve.ts";
import { TimeSlice } from "../../../base/async/concurrency.ts";
import { withoutStalling } from "../../../base/disk/disk.ts";
import { statePath } from "../../../base/disk/state_names.ts";

export interface DiskBlocksOptions extends BlockFilesOptions {
  /** The path of the index, if it is not in the `.index` folder of `dataDir`. */
  readonly indexPath?: string;
  /** The free-space check that runs before a block is written. */
  readonly reserve?: Pick<DiskReserve, "isFull" | "roomBytes" | "uploadRoomBytes"> & {
    require(bytes: number): Promise<void> | void;
  };
  /** Receives the errors of background work. */
  readonly onFault?: (what: string, error: unknown) => void;
  readonly openDatabase?: (path: string) => Database;
}

export class DiskBlocks implements DiskStore {
  generation = 0;
  isReconciling = true;
  isIndexComplete = false;
  onLoss: BlockStore["onLoss"];
  readonly #files: BlockFiles;
  readonly #index: BlockIndex;
  readonly #root: string;
  readonly #isStrict: boolean;
  readonly #reserve: DiskBlocksOptions["reserve"];
  /** The writes in flight, by hash. Concurrent writers of a block share one write. */
  readonly #writing = new Map<string, Promise<void>>();
  /** The tail of each block's queue of serialized operations, by hash. */
  readonly #queues = new Map<string, Promise<unknown>>();
  readonly #reconciling: Promise<void>;
  /** The end of the latest audit. It never rejects. */
  #auditing: Promise<unknown> = Promise.resolve();
  /** The audit that has not begun yet, which further callers share. */
  #nextAudit: Promise<void> | undefined;
  #damaged = 0;
  #isClosing = false;

  /**
   * Creates or opens the store. Files that were added or removed externally are detected in the
   * background; see `reconciled`.
   */
  constructor(options: DiskBlocksOptions) {
    const { dataDir, onFault = () => {} } = options;
    const path = options.indexPath ?? statePath(dataDir, "blocks.db");
    this.#files = new BlockFiles(options);
    this.#index = BlockIndex.open({ ...options, path });
    this.#root = dataDir;
    this.#isStrict = options.durability === "strict";
    this.#reserve = options.reserve;
    this.#reconciling = this.#reconcile(onFault)
      .catch((error) => onFault("reconciling the block index with the files", error))
      .finally(() => this.isReconciling = false);
  }

  /** Waits for the operations in flight, and closes the index. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosing = true;
    await this.#reconciling;
    await this.#auditing;
    while (this.#queues.size > 0) await Promise.all(this.#queues.values());
    this.#index.close();
  }

  /** Resolves when the startup reconciliation of the index with the files has finished. */
  async reconciled(): Promise<void> {
    await this.#reconciling;
  }

  audit(): Promise<void> {
    this.#nextAudit ??= Promise.all([this.#reconciling, this.#auditing]).then(async () => {
      this.#nextAudit = undefined;
      await this.#files.testWrite();
      let failure: unknown;
      await this.#reconcile((_, error) => failure ??= error);
      if (!this.isIndexComplete || this.#isClosing) {
        throw failure ?? new Error("the disk was closed");
      }
    });
    this.#auditing = this.#nextAudit.catch(() => {});
    return this.#nextAudit;
  }

  async read(hash: string): Promise<Uint8Array<ArrayBuffer> | undefined> {
    if (!isBlake3Hex(hash)) return undefined;
    const bytes = await this.#files.read(hash);
    if (bytes !== undefined && blake3Hex(bytes) === hash) {
      if (!this.#isClosing && !this.has(hash)) await this.#correct(hash);
      return bytes;
    }
    if (bytes === undefined && !this.#queues.has(hash) && !this.has(hash)) {
      return undefined;
    }
    return await this.#exclusively(hash, () => this.#readOrDrop(hash));
  }

  async readSpan(hash: string, span: BlockSpan): Promise<Uint8Array<ArrayBuffer> | undefined> {
    return isBlake3Hex(hash) ? await this.#files.readSpan(hash, span) : undefined;
  }

  async write(hash: string, bytes: Uint8Array, isChecked = false): Promise<void> {
    if (!isChecked) checkBlock(hash, bytes);
    let writing = this.#writing.get(hash);
    if (writing === undefined) {
      writing = this.#exclusively(hash, () => this.#store(hash, bytes))
        .finally(() => {
          if (this.#writing.get(hash) === writing) this.#writing.delete(hash);
        });
      this.#writing.set(hash, writing);
    }
    await writing;
  }

  has(hash: string): boolean {
    return this.#index.find(hash) !== undefined;
  }

  async hasFile(hash: string): Promise<boolean> {
    if (!this.has(hash)) return false;
    const size = await withoutStalling(this.#root, () => this.#files.sizeOf(hash))
      .catch(ignoreUnreadable);
    return size !== undefined && !this.#isClosing && size === this.#index.find(hash)?.size;
  }

  async verify(hash: string): Promise<boolean> {
    return await this.read(hash) !== undefined;
  }

  async remove(hash: string): Promise<void> {
    if (!isBlake3Hex(hash)) return;
    // A later write must not join an earlier one that this removal undoes.
    this.#writing.delete(hash);
    await this.#exclusively(hash, () => this.#drop(hash));
  }

  list(after: string, limit: number): readonly string[] {
    return this.#index.list(after, limit);
  }

  listUnreadableDisks(): readonly string[] {
    return this.isReconciling || this.isIndexComplete ? [] : [this.#root];
  }

  stats(): BlockStoreStats {
    return { ...this.#index.totals, damaged: this.#damaged };
  }

  findOutage(): string | undefined {
    return this.#files.findOutage();
  }

  /** See `BlockFiles.testFolders`. */
  testFolders(): Promise<string | undefined> {
    return this.#files.testFolders();
  }

  get roomBytes(): number | undefined {
    return unlessUnavailable(() => this.#reserve?.roomBytes);
  }

  get uploadRoomBytes(): number | undefined {
    return unlessUnavailable(() => this.#reserve?.uploadRoomBytes);
  }

  get isFull(): boolean {
    return unlessUnavailable(() => this.#reserve?.isFull) ?? false;
  }

  /**
   * Reads the block again with exclusive access, and deletes it if it is corrupt. With exclusive
   * access, a mismatch cannot be caused by a concurrent replacement.
   */
  async #readOrDrop(hash: string): Promise<Uint8Array<ArrayBuffer> | undefined> {
    const bytes = await this.#files.read(hash);
    if (bytes !== undefined && blake3Hex(bytes) === hash) return bytes;
    if (bytes !== undefined) await this.#noteDamaged(hash);
    const wasHeld = this.has(hash);
    await this.#drop(hash);
    if (wasHeld) this.onLoss?.(hash);
    return undefined;
  }

  async #store(hash: string, bytes: Uint8Array): Promise<void> {
    // A copy that cannot be read is replaced, like a damaged one.
    const held = await this.#files.read(hash).catch(ignoreUnreadable);
    const isWhole = held !== undefined && Buffer.compare(held, bytes) === 0;
    if (held !== undefined && !isWhole) await this.#noteDamaged(hash);
    // With strict durability, an intact copy that may never have been fsynced is written again.
    if (isWhole && (!this.#isStrict || this.#index.find(hash)?.isSynced)) return;
    await this.#reserve?.require(bytes.length);
    // If the write fails after its rename, a retry must not assume that the new file is durable.
    const known = this.#index.find(hash);
    if (known?.isSynced) this.#index.put(hash, { ...known, isSynced: false });
    await this.#files.write(hash, bytes);
    this.#index.put(hash, { size: bytes.length, isSynced: this.#isStrict });
  }

  async #noteDamaged(hash: string): Promise<void> {
    this.#damaged++;
    await this.#files.keepAside(hash);
  }

  async #drop(hash: string): Promise<void> {
    const temp = await this.#files.take(hash);
    try {
      this.#index.delete(hash);
    } finally {
      if (temp !== undefined) await this.#files.discard(temp);
    }
  }

  /** Adds or deletes the block's row if it disagrees with the file. Returns whether it did. */
  #correct(hash: string): Promise<boolean> {
    return this.#exclusively(hash, async () => {
      const size = await this.#files.sizeOf(hash);
      if ((size !== undefined) === this.has(hash)) return false;
      if (size === undefined) this.#index.delete(hash);
      else this.#index.put(hash, { size, isSynced: false });
      return true;
    });
  }

  /** Reconciles the index with the files, one directory at a time. */
  async #reconcile(onFault: (what: string, error: unknown) => void): Promise<void> {
    const turn = new TimeSlice();
    await turn.rest();
    let corrections = 0;
    let isComplete = true;
    for (const folder of FOLDERS) {
      if (turn.isOver) await turn.rest();
      if (this.#isClosing) return;
      try {
        corrections += await this.#reconcileFolder(folder, turn);
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        isComplete = false;
        onFault(`reading the blocks in .cas/${folder}`, error);
      }
    }
    this.isIndexComplete = isComplete && !this.#isClosing;
    if (corrections > 0) this.generation++;
  }

  /**
   * Returns the number of rows that were added or deleted. The listing may be out of date, so each
   * difference is checked again before it is corrected.
   */
  async #reconcileFolder(folder: string, turn: TimeSlice): Promise<number> {
    const files = new Set(await this.#files.listFolder(folder));
    const differences = files.symmetricDifference(new Set(this.#index.listFolder(folder)));
    let corrections = 0;
    for (const hash of differences) {
      if (turn.isOver) await turn.rest();
      if (this.#isClosing) break;
      if (!this.#writing.has(hash) && await this.#correct(hash)) corrections++;
    }
    return corrections;
  }

  /** Runs `work` after all earlier operations on the same block have settled. */
  #exclusively<T>(hash: string, work: () => Promise<T>): Promise<T> {
    const before = this.#queues.get(hash) ?? Promise.resolve();
    const result = before.then(work);
    const end = result.then(() => {}, () => {}).then(() => {
      if (this.#queues.get(hash) === end) this.#queues.delete(hash);
    });
    this.#queues.set(hash, end);
    return result;
  }
}
