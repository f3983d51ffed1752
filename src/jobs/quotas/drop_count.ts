/**
 * Counts the objects that a recorder has dropped before they were sent. The count is stored in a
 * file of a fixed size that is overwritten in place, so saving it needs no free space.
 */

import { dirname } from "node:path";
import type { Timers } from "../../base/async/timers.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { StateFile } from "../../base/disk/state_file.ts";
import { DAY_MS } from "../../base/quantities.ts";
import type { ObjectInfo } from "../../store/object_store.ts";

/** The size of one sector, which a disk writes atomically. */
const FILE_BYTES = 512;
/**
 * The running time without a drop after which a series of drops has ended. A stop does not count,
 * because it looks the same as the correction of a late clock.
 */
const SERIES_GAP_MS = DAY_MS;
/** The interval for storing the time that a series has left, and so the most that a restart adds. */
const LEFT_INTERVAL_MS = 600_000;

export interface Drops {
  readonly objects: number;
  readonly bytes: number;
  /** The latest series of drops, if there was one. */
  readonly latest?: DropSeries;
}

export interface DropSeries {
  readonly objects: number;
  readonly bytes: number;
  /** The range of the objects' modification times. */
  readonly fromMs: number;
  readonly toMs: number;
  /** The time of the last drop. */
  readonly droppedMs: number;
}

export interface DropCountOptions {
  readonly dropsPath: string;
  readonly timers: Timers;
  readonly onCountFault: (error: unknown) => void;
}

export class DropCount {
  readonly #options: DropCountOptions;
  readonly #file: StateFile<Drops & { readonly leftMs?: number }>;
  #drops: Drops;
  /** The value in the file. It is undefined if there is no file yet. */
  #saved: Drops | undefined;
  /** The end of the latest series, by `Timers.elapsed`, which setting the clock does not move. */
  #endMs: number;
  /** The time that the series had left at the last save. */
  #savedLeftMs: number;
  #isFailing = false;

  constructor(options: DropCountOptions) {
    const { dropsPath, timers } = this.#options = options;
    this.#file = new StateFile(diskFiles, dropsPath, "reads/BUCKET@dropped.json");
    const stored = this.#file.find();
    const { leftMs, ...drops } = stored ?? { objects: 0, bytes: 0 };
    this.#drops = drops;
    this.#saved = stored && drops;
    // Release 1.0.0-rc.4 stored only the date.
    const agoMs = Math.max(0, timers.now() - (this.#drops.latest?.droppedMs ?? -Infinity));
    this.#savedLeftMs = leftMs ?? Math.max(0, SERIES_GAP_MS - agoMs);
    this.#endMs = timers.elapsed() + this.#savedLeftMs;
  }

  get drops(): Drops {
    return this.#drops;
  }

  /** Whether the latest series of drops has not ended yet. */
  get isRecent(): boolean {
    return this.#options.timers.elapsed() < this.#endMs;
  }

  /**
   * Counts the objects, and then runs `remove`, so that no crash can hide a loss. If `remove`
   * resolves to false, or if it fails and `areKept` confirms that it had no effect, only the
   * objects that it has reported stay counted. Calls must not overlap with each other or `save`.
   */
  async add(
    objects: readonly ObjectInfo[],
    remove: (onRemoved: (object: ObjectInfo) => void) => Promise<boolean>,
    areKept: () => Promise<boolean>,
  ): Promise<boolean> {
    const { timers } = this.#options;
    const before = this.#drops;
    const series = this.isRecent ? before.latest : undefined;
    const endMs = this.#endMs;
    this.#drops = withDropped(before, series, objects, timers.now());
    if (this.#drops !== before) this.#endMs = timers.elapsed() + SERIES_GAP_MS;
    await this.save();
    const removed: ObjectInfo[] = [];
    let isRemoved = false;
    try {
      return isRemoved = await remove((object) => removed.push(object));
    } catch (error) {
      // A deletion can fail after its commit, and the journal then completes it later.
      isRemoved = !await areKept().catch(() => false);
      throw error;
    } finally {
      if (!isRemoved) this.#drops = withDropped(before, series, removed, timers.now());
      if (this.#drops === before) this.#endMs = endMs;
      await this.save();
    }
  }

  /** Stores the count unless the file has it. A failure is reported, and the next call retries. */
  async save(): Promise<void> {
    const { dropsPath, timers, onCountFault } = this.#options;
    const drops = this.#drops;
    const leftMs = Math.max(0, Math.round(this.#endMs - timers.elapsed()));
    const isStale = this.#savedLeftMs - leftMs >= (leftMs === 0 ? 1 : LEFT_INTERVAL_MS);
    if (drops === this.#saved && !isStale) return;
    try {
      diskFiles.makeDirectory(dirname(dropsPath), PRIVATE_FOLDER);
      await this.#file.overwrite({ ...drops, leftMs }, FILE_BYTES);
      this.#saved = drops;
      this.#savedLeftMs = leftMs;
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) onCountFault(error);
      this.#isFailing = true;
    }
  }
}

/** Adds the objects to the totals and to `series`, or to a new series if that is undefined. */
function withDropped(
  before: Drops,
  series: DropSeries | undefined,
  objects: readonly ObjectInfo[],
  nowMs: number,
): Drops {
  if (objects.length === 0) return before;
  const bytes = objects.reduce((sum, { size }) => sum + size, 0);
  const times = objects.map(({ modifiedMs }) => modifiedMs);
  return {
    objects: before.objects + objects.length,
    bytes: before.bytes + bytes,
    latest: {
      objects: (series?.objects ?? 0) + objects.length,
      bytes: (series?.bytes ?? 0) + bytes,
      fromMs: times.reduce((a, b) => Math.min(a, b), series?.fromMs ?? Infinity),
      toMs: times.reduce((a, b) => Math.max(a, b), series?.toMs ?? -Infinity),
      droppedMs: nowMs,
    },
  };
}
