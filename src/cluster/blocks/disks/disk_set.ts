/**
 * A block store over several disks, which holds each block on one of them. No rule ties a block to
 * a disk, so disks can be added without moving data. The blocks of a disk that is out of service
 * count as absent, and the cluster's repair restores them on the other disks.
 */

import { Background } from "../../../base/async/background.ts";
import { eachLimited } from "../../../base/async/concurrency.ts";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { sleep, type Timers } from "../../../base/async/timers.ts";
import { type DiskStatus, sumFreeBytes } from "../../../base/disk/disk_status.ts";
import { isDiskFull } from "../../../base/disk/files.ts";
import { S3Error } from "../../../base/errors.ts";
import type { LoopRecords } from "../../../base/async/run_record.ts";
import { type BlockSpan, type BlockStore, type BlockStoreStats, checkBlock } from "../block.ts";
import { hashBatches } from "../references.ts";
import type { BlockDisk, DiskStore } from "./block_disk.ts";
import { describeDisk, mergePage, rankForWrite, storeOf } from "./disk_choice.ts";

export interface DiskSetOptions {
  readonly timers: Timers;
  readonly loops?: LoopRecords | undefined;
  /** Receives the errors of background work, which is retried. */
  readonly onFault: (what: string, error: unknown) => void;
}

const PROBE_INTERVAL_MS = 2_000;
const MOVE_RETRY_MS = 60_000;
const MOVE_CONCURRENCY = 4;
const DUPLICATES_PAGE = 1_000;

export class DiskSet implements BlockStore {
  onLoss: BlockStore["onLoss"];
  /** The disks, with the draining ones last. */
  #disks: readonly BlockDisk[];
  readonly #drained: BlockDisk[] = [];
  readonly #timers: Timers;
  readonly #background: Background;
  /** Serializes the writes, moves and removals of each block. */
  readonly #changes = new KeyedQueue();
  /** The generation at which no block was on two disks. */
  #deduplicatedAt: number | undefined;

  /** Takes ownership of the disks, and starts watching and draining them. */
  constructor(disks: readonly BlockDisk[], { timers, onFault, loops }: DiskSetOptions) {
    this.#disks = disks.toSorted((a, b) => Number(a.isDraining) - Number(b.isDraining));
    for (const disk of disks) disk.onLoss = (hash) => this.onLoss?.(hash);
    this.#timers = timers;
    this.#background = new Background(timers, onFault, loops);
    const moveNow = this.#background.every(
      "moving blocks between disks",
      MOVE_RETRY_MS,
      () => this.#moveBlocks(),
    );
    let seen = this.generation;
    this.#background.every("probing the disks", PROBE_INTERVAL_MS, async () => {
      // Idle disks share one thread as long as they are probed in turn.
      for (const disk of this.#disks) await disk.probe(false);
      if (seen !== this.generation) moveNow();
      seen = this.generation;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const stopping = this.#background[Symbol.asyncDispose]();
    // Closing a disk also ends its reconciliation, for which the background work may be waiting.
    await using closing = new AsyncDisposableStack();
    closing.defer(() => stopping);
    for (const disk of this.#disks) closing.use(disk);
  }

  async reconciled(): Promise<void> {
    await Promise.all(this.#stores().map((store) => store.reconciled()));
  }

  get isReconciling(): boolean {
    return this.#stores().some((store) => store.isReconciling);
  }

  async audit(): Promise<void> {
    await Promise.all(this.#disks.map(async (disk) => {
      if (await this.#survives(disk)) await storeOf(disk)?.audit?.();
    }));
  }

  /** Tries every disk, because an index may not know all files yet, and a block may be moving. */
  async read(hash: string): Promise<Uint8Array<ArrayBuffer> | undefined> {
    let failure: unknown;
    for (const disk of new Set([...this.#holders(hash), ...this.#disks])) {
      if (disk.isStalled && disk.blocks?.isIndexComplete && !disk.blocks.has(hash)) continue;
      try {
        const bytes = await (await disk.confirm())?.read(hash);
        if (bytes === undefined) continue;
        // This may be the last copy. If saving it fails, repair finds the block missing.
        if (disk.outage !== undefined) await this.write(hash, bytes, true).catch(() => {});
        return bytes;
      } catch (error) {
        if (await this.#survives(disk)) failure ??= error;
      }
    }
    if (failure !== undefined) throw failure;
    return undefined;
  }

  /** Leaves a failing disk to `read`, which the caller tries next. */
  async readSpan(hash: string, span: BlockSpan): Promise<Uint8Array<ArrayBuffer> | undefined> {
    const [disk] = this.#holders(hash);
    return disk && await storeOf(disk)?.readSpan?.(hash, span).catch(() => undefined);
  }

  async write(hash: string, bytes: Uint8Array, isChecked = false): Promise<void> {
    if (!isChecked) checkBlock(hash, bytes);
    await this.#changes.run(hash, () => this.#store(hash, bytes, this.#disks));
  }

  has(hash: string): boolean {
    return this.#disks.some((disk) => storeOf(disk)?.has(hash));
  }

  async hasFile(hash: string): Promise<boolean> {
    for (const disk of this.#holders(hash)) if (await storeOf(disk)?.hasFile(hash)) return true;
    return false;
  }

  async verify(hash: string): Promise<boolean> {
    return await this.read(hash) !== undefined && this.has(hash);
  }

  remove(hash: string): Promise<void> {
    return this.#changes.run(hash, async () => {
      for (const disk of this.#holders(hash)) {
        await (await disk.confirm())?.remove(hash).catch(async (error) => {
          if (await this.#survives(disk)) throw error;
        });
      }
    });
  }

  list(after: string, limit: number): readonly string[] {
    const hashes = new Set<string>();
    for (let from: string | undefined = after; from !== undefined && hashes.size < limit;) {
      const page = mergePage(this.#stores(), from, limit - hashes.size);
      for (const hash of page) hashes.add(hash);
      from = page.at(-1);
    }
    return [...hashes].slice(0, limit);
  }

  listUnreadableDisks(): readonly string[] {
    return this.#disks.filter((disk) => {
      const store = storeOf(disk);
      return !store?.isReconciling && !store?.isIndexComplete;
    }).map(({ path }) => path);
  }

  stats(): BlockStoreStats {
    const all = this.#stores().map((store) => store.stats());
    const sum = (field: keyof BlockStoreStats) => all.reduce((sum, one) => sum + one[field], 0);
    return { blocks: sum("blocks"), bytes: sum("bytes"), damaged: sum("damaged") };
  }

  findOutage(): string | undefined {
    if (this.#disks.some((disk) => !disk.isDraining && storeOf(disk))) return undefined;
    return "all disks in --block-dirs are out of service";
  }

  get isFull(): boolean {
    const stores = this.#disks.flatMap((disk) => disk.isDraining ? [] : storeOf(disk) ?? []);
    return stores.length > 0 && stores.every(({ isFull }) => isFull);
  }

  get roomBytes(): number {
    return this.#disks.filter(({ isDraining }) => !isDraining)
      .reduce((sum, disk) => sum + (storeOf(disk)?.roomBytes ?? 0), 0);
  }

  get uploadRoomBytes(): number {
    return this.#disks.filter(({ isDraining }) => !isDraining)
      .reduce((sum, disk) => sum + (storeOf(disk)?.uploadRoomBytes ?? 0), 0);
  }

  get generation(): number {
    return [...this.#disks, ...this.#drained]
      .reduce((sum, { generation }) => sum + generation, 0);
  }

  /**
   * The total size of the listed disks. It includes failed disks, because a smaller capacity would
   * make the cluster move blocks that were not lost.
   */
  get capacityBytes(): number {
    return this.#disks.reduce(
      (sum, disk) => sum + (disk.isDraining ? 0 : disk.space.totalBytes),
      0,
    );
  }

  /** The total size of the disks that accept new blocks. */
  get onlineBytes(): number {
    return this.#disks.map(describeDisk).filter(({ state }) => state === "online")
      .reduce((sum, { totalBytes = 0 }) => sum + totalBytes, 0);
  }

  /** The last measured free space of the disks that accept new blocks, or 0 if it is unknown. */
  get freeBytes(): number {
    return sumFreeBytes(this.#disks.map(describeDisk)) ?? 0;
  }

  /** Returns the state of each disk at its last probe or use. */
  describeDisks(): DiskStatus[] {
    return [
      ...this.#disks.map(describeDisk),
      ...this.#drained.map(({ path }): DiskStatus => ({ path, state: "drained" })),
    ];
  }

  #stores(): DiskStore[] {
    return this.#disks.flatMap((disk) => storeOf(disk) ?? []);
  }

  #holders(hash: string): BlockDisk[] {
    return this.#disks.filter((disk) => storeOf(disk)?.has(hash));
  }

  /** Tests a disk after an error, and returns whether it is still in service. */
  async #survives(disk: BlockDisk): Promise<boolean> {
    await disk.probe(true);
    return storeOf(disk) !== undefined;
  }

  /** Writes the block to the first of the disks that takes it. */
  async #store(hash: string, bytes: Uint8Array, disks: readonly BlockDisk[]): Promise<void> {
    let failure: unknown;
    for (const disk of rankForWrite(disks, hash)) {
      try {
        const store = await disk.confirm();
        if (store === undefined) continue;
        await store.write(hash, bytes, true);
        // The disk may have been unmounted, or have failed another write, in the meantime.
        if (storeOf(disk) !== undefined) return;
      } catch (error) {
        if (isDiskFull(error) || await this.#survives(disk)) failure ??= error;
      }
    }
    throw failure ?? new S3Error("ServiceUnavailable", {
      message: "All disks of a node are out of service.",
    });
  }

  async #moveBlocks(): Promise<void> {
    await this.reconciled();
    const { generation } = this;
    if (generation !== this.#deduplicatedAt) await this.#removeDuplicates();
    this.#deduplicatedAt = generation;
    for (const disk of this.#disks.filter(({ isDraining }) => isDraining)) await this.#drain(disk);
  }

  /** Removes the second copies that appear when a disk returns after its blocks were restored. */
  async #removeDuplicates(): Promise<void> {
    for (let after: string | undefined = ""; after !== undefined;) {
      const stores = this.#stores().filter((store) => store.stats().blocks > 0);
      if (stores.length < 2 || this.#background.isStopping) return;
      const page = mergePage(stores, after, DUPLICATES_PAGE);
      for (const hash of page.filter((hash, index) => hash === page[index - 1])) {
        const [, surplus] = this.#holders(hash);
        if (surplus === undefined) continue;
        await this.#background.attempt("moving a block", () => this.#move(hash, surplus));
      }
      after = page.at(-1);
      await sleep(this.#timers, 0);
    }
  }

  /** Moves the disk's blocks to the other disks, and releases the disk once it is empty. */
  async #drain(disk: BlockDisk): Promise<void> {
    const store = storeOf(disk);
    if (store === undefined) return;
    const isGone = () => this.#background.isStopping || storeOf(disk) !== store;
    const isPaused = () => isGone() || this.isFull;
    const list = (after: string, limit: number) => isPaused() ? [] : store.list(after, limit);
    let failure: unknown;
    for await (const hashes of hashBatches(list, this.#timers)) {
      await eachLimited(hashes, MOVE_CONCURRENCY, async (hash) => {
        if (isPaused()) return;
        await this.#move(hash, disk).catch((error) => void (failure ??= error));
      });
    }
    if (failure !== undefined) throw failure;
    const isEmpty = store.isIndexComplete && store.stats().blocks === 0;
    if (!isEmpty || await disk.confirm() === undefined || isGone()) return;
    await disk.retire();
    this.#disks = this.#disks.filter((other) => other !== disk);
    this.#drained.push(disk);
  }

  /** Deletes the block from `source` after another disk has stored or verified it. */
  #move(hash: string, source: BlockDisk): Promise<void> {
    return this.#changes.run(hash, async () => {
      const bytes = await (await source.confirm())?.read(hash);
      if (bytes === undefined) return;
      await this.#store(hash, bytes, this.#disks.filter((disk) => disk !== source));
      await (await source.confirm())?.remove(hash);
    });
  }
}
