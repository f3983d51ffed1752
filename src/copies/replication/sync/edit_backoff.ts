/** Spaces out the copies of a large file that keeps being edited, because each sends all of it. */

import { LRUCache } from "lru-cache";
import { MiB } from "../../../base/limits.ts";
import type { QueueEntry } from "../../../store/rules/replication_queue.ts";

const FIRST_PAUSE_MS = 30_000;
const PAUSE_MS_PER_MIB = 10_000;
const PAUSE_MS_MAX = 3_600_000;
const FILES_MAX = 1000;

/** Returns the longest time for which the backoff can delay a change. */
export function longestPauseMs({ kind, size, replacedMs }: QueueEntry): number {
  const isLargeEdit = kind === "found" && replacedMs !== undefined && size > MiB;
  return isLargeEdit ? Math.min(PAUSE_MS_MAX, PAUSE_MS_PER_MIB * size / MiB) : 0;
}

/** All times are elapsed times. */
export class EditBackoff {
  readonly #copies = new LRUCache<string, { timeMs: number; pauseMs: number }>({ max: FILES_MAX });

  has(key: string): boolean {
    return this.#copies.has(key);
  }

  isDue(key: string, entries: readonly QueueEntry[], nowMs: number): boolean {
    const last = this.#copies.get(key);
    return last === undefined ||
      entries.some((it) => nowMs - last.timeMs >= Math.min(last.pauseMs, longestPauseMs(it)));
  }

  /** Doubles the pause, unless the file has rested for its longest pause after the last one. */
  noteCopy(key: string, entry: QueueEntry | undefined, nowMs: number): void {
    const last = this.#copies.get(key);
    const longestMs = entry ? longestPauseMs(entry) : 0;
    if (longestMs === 0) {
      this.#copies.delete(key);
      return;
    }
    const isRepeated = last !== undefined && nowMs - last.timeMs < last.pauseMs + longestMs;
    const pauseMs = Math.min(longestMs, isRepeated ? 2 * last.pauseMs : FIRST_PAUSE_MS);
    this.#copies.set(key, { timeMs: nowMs, pauseMs });
  }
}
