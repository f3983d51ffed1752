/**
 * Evicts from a cluster's caches when this node's disks are filling up. The blocks of an evicted
 * object remain for the grace period, so a write cannot wait for them. Eviction therefore begins
 * early, and counts the space that earlier deletions will release as free.
 */

import { systemTimers, type Timers } from "../../../base/async/timers.ts";
import type { DiskSpace } from "../../../base/disk/files.ts";
import { MiB } from "../../../base/limits.ts";
import { type DiskRoom, type Evictable, evictOldest } from "../../../jobs/quotas/disk_room.ts";

/** The share of the disks that caches leave free, beyond the room for their own next writes. */
const FREE_SHARE = 0.1;
/** Bounds on the space at which a node refuses blocks: two reserves and a part, with a margin. */
const REFUSING_SHARE = 1 / 16;
const REFUSING_BYTES_MAX = 128 * MiB;
const REFUSING_MARGIN_BYTES = 10 * MiB;
/** The time that the upkeep may take to notice a deletion, and then to remove its blocks. */
const COLLECTION_DELAY_MS = 10_000;

export interface NodeRoomOptions {
  readonly timers?: Pick<Timers, "elapsed">;
  readonly measure: () => Pick<DiskSpace, "totalBytes" | "freeBytes">;
  readonly countNodes: () => number;
  readonly replicas: number;
  /** The longest time between a deletion and the end of its blocks' grace period. */
  readonly graceMs: number;
}

/** The bytes that were written to and deleted from caches between two runs. */
interface Sample {
  readonly timeMs: number;
  readonly writtenBytes: number;
  readonly freedBytes: number;
}

export class NodeRoom implements DiskRoom {
  listCaches: DiskRoom["listCaches"] = () => [];
  readonly #options: NodeRoomOptions;
  readonly #seen = new WeakMap<Evictable, Omit<Sample, "timeMs">>();
  /** The samples of the last grace period. */
  #samples: Sample[] = [];

  constructor(options: NodeRoomOptions) {
    this.#options = options;
  }

  findCapacity(): number | undefined {
    return Math.floor(this.#options.measure().totalBytes / this.#findShare()) || undefined;
  }

  async maintain(): Promise<void> {
    const caches = this.listCaches();
    if (caches.length === 0) return;
    this.#takeSample(caches);
    const { totalBytes, freeBytes } = this.#options.measure();
    if (totalBytes === 0) return; // No disk is in service, or none reports its space.
    const share = this.#findShare();
    const sum = (values: readonly number[]) => share * values.reduce((a, b) => a + b, 0);
    const refusingBytes = Math.min(totalBytes * REFUSING_SHARE, REFUSING_BYTES_MAX);
    const spareBytes = freeBytes + sum(this.#samples.map((sample) => sample.freedBytes)) -
      refusingBytes - REFUSING_MARGIN_BYTES;
    const wantedBytes = totalBytes * FREE_SHARE +
      sum(this.#samples.map((sample) => sample.writtenBytes));
    // A disk that other data has nearly filled would never have that much room. The caches then
    // keep half of what is left, instead of being emptied.
    const halfBytes = (sum(caches.map(({ bytes }) => bytes)) + spareBytes) / 2;
    const shortBytes = Math.min(wantedBytes, halfBytes) - spareBytes;
    if (shortBytes > 0) await evictOldest(caches, shortBytes / share);
  }

  /** Estimates the fraction of the cluster's objects of which this node has a replica. */
  #findShare(): number {
    return Math.min(1, this.#options.replicas / this.#options.countNodes());
  }

  #takeSample(caches: readonly Evictable[]): void {
    const { timers = systemTimers, graceMs } = this.#options;
    const sample = { timeMs: timers.elapsed(), writtenBytes: 0, freedBytes: 0 };
    for (const cache of caches) {
      const { writtenBytes, freedBytes } = cache;
      sample.writtenBytes += writtenBytes - (this.#seen.get(cache)?.writtenBytes ?? 0);
      sample.freedBytes += freedBytes - (this.#seen.get(cache)?.freedBytes ?? 0);
      this.#seen.set(cache, { writtenBytes, freedBytes });
    }
    const startMs = sample.timeMs - graceMs - COLLECTION_DELAY_MS;
    this.#samples = this.#samples.filter(({ timeMs }) => timeMs > startMs);
    if (sample.writtenBytes + sample.freedBytes > 0) this.#samples.push(sample);
  }
}
