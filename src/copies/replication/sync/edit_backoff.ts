/** Spaces out the copies of a large object that keeps changing, because each reads all of it. */

import { LRUCache } from "lru-cache";
import { MiB } from "../../../base/limits.ts";
import { BUSY_FILE_BYTES_MIN } from "../../../store/key_index.ts";
import type { QueueEntry } from "../../../store/rules/replication_queue.ts";

const FIRST_PAUSE_MS = 30_000;
const PAUSE_MS_PER_MIB = 10_000;
const PAUSE_MS_MAX = 3_600_000;
/** The longest rest between appends that count as frequent. A periodic backup also grows. */
const WRITE_REST_MS_MAX = 120_000;
const FILES_MAX = 1000;

interface LastCopy {
  readonly timeMs: number;
  readonly size: number;
  readonly pauseMs: number;
}

/** Returns the longest time for which the backoff can delay a change. */
export function longestPauseMs({ kind, size }: QueueEntry): number {
  const isLarge = (kind === "found" || kind === "write") && size > BUSY_FILE_BYTES_MIN;
  return isLarge ? Math.min(PAUSE_MS_MAX, PAUSE_MS_PER_MIB * size / MiB) : 0;
}

/** Returns whether the entries of one key show that it is being edited. */
export function isBeingEdited(entries: readonly QueueEntry[]): boolean {
  return entries.filter((it) => longestPauseMs(it) > 0).length > 1 ||
    entries.some(({ kind, replacedMs }) => kind === "found" && replacedMs !== undefined);
}

/** All times are elapsed times. */
export class EditBackoff {
  readonly #copies = new LRUCache<string, LastCopy>({ max: FILES_MAX });

  /** Returns whether a pause has followed the key's last copy. */
  has(key: string): boolean {
    return Boolean(this.#copies.get(key)?.pauseMs);
  }

  isDue(key: string, entries: readonly QueueEntry[], nowMs: number): boolean {
    const last = this.#copies.get(key);
    return last === undefined ||
      entries.some((it) => nowMs - last.timeMs >= Math.min(last.pauseMs, longestPauseMs(it)));
  }

  /** Doubles the pause, unless the key has rested after the last one. A single write has none. */
  noteCopy(key: string, entries: readonly QueueEntry[], nowMs: number): void {
    const last = this.#copies.get(key);
    const entry = entries.at(-1);
    const longestMs = entry ? longestPauseMs(entry) : 0;
    if (entry === undefined || longestMs === 0) {
      this.#copies.delete(key);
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
