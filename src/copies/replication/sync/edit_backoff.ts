/** Spaces out the copies of an object that keeps changing, because each reads all of it. */

import { LRUCache } from "lru-cache";
import { KiB, MiB } from "../../../base/limits.ts";
import { BUSY_FILE_BYTES_MIN } from "../../../store/key_index.ts";
import type { QueueEntry } from "../../../store/rules/replication_queue.ts";

const FIRST_PAUSE_MS = 30_000;
const PAUSE_MS_PER_MIB = 10_000;
const PAUSE_MS_MAX = 3_600_000;
/** The longest rest between appends that count as frequent. A periodic backup also grows. */
const WRITE_REST_MS_MAX = 120_000;
const FILES_MAX = 1000;
/** The size below which a pause would be little longer than the queue's polling interval. */
const PAUSED_BYTES_MIN = 64 * KiB;
/** The growths in a row after which a small object pauses. Overwrites also grow by chance. */
const SMALL_GROWTHS_MIN = 3;

interface LastCopy {
  readonly timeMs: number;
  readonly size: number;
  readonly pauseMs: number;
  /** The number of consecutive copies for which a small object has grown. */
  readonly growths?: number;
}

/** Returns the longest time for which the backoff can delay a change. */
export function longestPauseMs({ kind, size }: QueueEntry): number {
  const mayPause = (kind === "found" || kind === "write") && size >= PAUSED_BYTES_MIN;
  return mayPause ? Math.min(PAUSE_MS_MAX, PAUSE_MS_PER_MIB * size / MiB) : 0;
}

/** Returns whether the entries of one key show that a large object is being edited. */
export function isBeingEdited(entries: readonly QueueEntry[]): boolean {
  return entries.filter((it) => longestPauseMs(it) > 0 && !isSmall(it)).length > 1 ||
    entries.some(({ kind, replacedMs }) => kind === "found" && replacedMs !== undefined);
}

/** All times are elapsed times. */
export class EditBackoff {
  readonly #copies = new LRUCache<string, LastCopy>({ max: FILES_MAX });
  /** The small objects without a pause, which are so many that they would displace the others. */
  readonly #smallCopies = new LRUCache<string, LastCopy>({ max: FILES_MAX });

  /** Returns whether a pause has followed the key's last copy. */
  has(key: string): boolean {
    return Boolean(this.#copies.get(key)?.pauseMs);
  }

  isDue(key: string, entries: readonly QueueEntry[], nowMs: number): boolean {
    const last = this.#copies.get(key);
    return last === undefined || entries.some((it) => isSmall(it) && it.size <= last.size) ||
      entries.some((it) => nowMs - last.timeMs >= Math.min(last.pauseMs, longestPauseMs(it)));
  }

  /** Doubles the pause, unless the key has rested after the last one. A single write has none. */
  noteCopy(key: string, entries: readonly QueueEntry[], nowMs: number): void {
    const last = this.#copies.get(key);
    const lastSmall = this.#smallCopies.get(key);
    this.#copies.delete(key);
    this.#smallCopies.delete(key);
    const entry = entries.at(-1);
    const longestMs = entry ? longestPauseMs(entry) : 0;
    if (entry === undefined || longestMs === 0) return;
    if (isSmall(entry)) {
      const copy = describeSmallCopy(entry, last ?? lastSmall, nowMs);
      (copy.pauseMs > 0 ? this.#copies : this.#smallCopies).set(key, copy);
      return;
    }
    const isEdited = isBeingEdited(entries);
    const isSingleWrite = entry.kind === "write" && !isEdited;
    const restMs = isSingleWrite ? Math.min(longestMs, WRITE_REST_MS_MAX) : longestMs;
    // A write that cannot be an append has cost its client as much as its copy costs.
    const isRepeated = last !== undefined && nowMs - last.timeMs < last.pauseMs + restMs &&
      (!isSingleWrite || entry.size > last.size);
    const wantedMs = Math.max(FIRST_PAUSE_MS, isRepeated ? 2 * last.pauseMs : 0);
    const pauseMs = isRepeated || isEdited ? Math.min(longestMs, wantedMs) : 0;
    this.#copies.set(key, { timeMs: nowMs, size: entry.size, pauseMs });
  }
}

function isSmall({ size }: QueueEntry): boolean {
  return size <= BUSY_FILE_BYTES_MIN;
}

/** Gives a small object a pause only while it keeps growing, so that overwrites do not wait. */
function describeSmallCopy(entry: QueueEntry, last: LastCopy | undefined, nowMs: number): LastCopy {
  const longestMs = longestPauseMs(entry);
  const hasGrown = last !== undefined && entry.size > last.size &&
    nowMs - last.timeMs < last.pauseMs + longestMs;
  const growths = hasGrown ? (last.growths ?? 0) + 1 : 0;
  const pauseMs = growths >= SMALL_GROWTHS_MIN ? longestMs : 0;
  return { timeMs: nowMs, size: entry.size, pauseMs, growths };
}
