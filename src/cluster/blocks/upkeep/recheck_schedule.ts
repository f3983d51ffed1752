/**
 * Spaces out the visits of blocks that wait for another node. A failed disk can leave millions of
 * blocks on spares for weeks, so the interval grows with their number and the work stays constant.
 */

const RECHECK_SPACING_MS = 10;

export class RecheckSchedule {
  readonly #intervalMsMin: number;
  /** The time at which all planned visits will be done if they run at the highest rate. */
  #endMs = 0;

  constructor(intervalMsMin: number) {
    this.#intervalMsMin = intervalMsMin;
  }

  /** Returns the time of a block's next visit. */
  plan(nowMs: number): number {
    this.#endMs = Math.max(this.#endMs, nowMs) + RECHECK_SPACING_MS;
    return Math.max(this.#endMs, nowMs + this.#intervalMsMin);
  }

  /** Returns whether some blocks wait for longer than the minimum interval. */
  isStretched(nowMs: number): boolean {
    return this.#endMs > nowMs + this.#intervalMsMin;
  }

  /** Forgets the planned visits, because a scan is about to plan them again. */
  reset(): void {
    this.#endMs = 0;
  }
}
