/** Decides whether a quota is refusing writes, or has only refused an upload that was too large. */

import type { Timers } from "../../base/async/timers.ts";
import { DAY_MS } from "../../base/quantities.ts";

/** The share of the quota above which a write is oversized. */
const OVERSIZED_SHARE = 1 / 4;
/** The oversized writes in a row that count as a problem. rclone tries one upload three times. */
const OVERSIZED_REFUSALS_MIN = 4;
/** The time for which refusals are remembered. It spans the runs of a nightly job. */
const REMEMBERED_MS = 1.5 * DAY_MS;

interface Streak {
  readonly writes: number;
  /** The size of the smallest refused write. */
  readonly bytes: number;
  readonly lastMs: number;
}

export class Refusals {
  /** The number of refused writes since the server's start. */
  total = 0;
  readonly #timers: Timers;
  #streak: Streak | undefined;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  noteRefused(bytes: number): void {
    const old = this.#findStreak();
    this.total++;
    this.#streak = {
      writes: (old?.writes ?? 0) + 1,
      bytes: Math.min(bytes, old?.bytes ?? bytes),
      lastMs: this.#timers.elapsed(),
    };
  }

  /** A small file that still fits does not end the refusal of ordinary ones. */
  noteAdmitted(bytes: number, quotaBytes: number): void {
    const refusedBytes = this.#streak?.bytes ?? 0;
    if (bytes >= refusedBytes || (bytes > 0 && refusedBytes > quotaBytes * OVERSIZED_SHARE)) {
      this.#streak = undefined;
    }
  }

  /** Returns the number of writes that the quota has refused, if it would still refuse them. */
  countLasting(usedBytes: number, quotaBytes: number): number | undefined {
    const streak = this.#findStreak();
    if (streak === undefined || usedBytes + streak.bytes <= quotaBytes) return undefined;
    const isOversized = streak.bytes > quotaBytes * OVERSIZED_SHARE;
    return isOversized && streak.writes < OVERSIZED_REFUSALS_MIN ? undefined : streak.writes;
  }

  #findStreak(): Streak | undefined {
    const streak = this.#streak;
    return streak && this.#timers.elapsed() < streak.lastMs + REMEMBERED_MS ? streak : undefined;
  }
}
