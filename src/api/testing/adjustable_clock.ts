/** A clock that a test can move forward while its clients sign with the real or a mocked time. */

import { type Clock, systemClock } from "../../base/async/clock.ts";
import { LIMITS } from "../../base/limits.ts";

export class AdjustableClock implements Clock {
  readonly #real: Clock;
  /** The real time of each advance, and the offset before it, oldest first. */
  #advances: { readonly atMs: number; readonly offsetBeforeMs: number }[] = [];
  #offsetMs = 0;
  /** The latest signing time while clients use a mocked clock, and the offset when they began. */
  #mocked: { readonly timeMs: number; readonly offsetBeforeMs: number } | undefined;

  constructor(real: Clock = systemClock) {
    this.#real = real;
  }

  get offsetMs(): number {
    return this.#offsetMs;
  }

  now(): number {
    return this.#real.now() + this.#offsetMs;
  }

  noteSigner(timeMs: number): void {
    const offsetBeforeMs = this.#mocked?.offsetBeforeMs ?? this.#offsetMs;
    this.#mocked = this.#isMocked(timeMs) ? { timeMs, offsetBeforeMs } : undefined;
  }

  /**
   * A signature in a header is valid whatever its time. A presigned one ages by the advances since
   * it was made, so that a new URL works after an advance. The request for a URL does not show the
   * client's time, so a mocked clock is known only from the latest signature in a header. Otherwise
   * a signing time far beyond the real time comes from a client that follows this clock.
   */
  nowForSigner(signedMs: number | undefined, form: "header" | "presigned"): number {
    const realMs = this.#real.now();
    if (form === "header" && signedMs !== undefined) {
      return isClose(signedMs, realMs) ? realMs : signedMs;
    }
    if (this.#mocked !== undefined && (signedMs === undefined || this.#isMocked(signedMs))) {
      const { timeMs, offsetBeforeMs } = this.#mocked;
      return Math.max(timeMs, signedMs ?? timeMs) + this.#offsetMs - offsetBeforeMs;
    }
    if (signedMs === undefined || signedMs - realMs > LIMITS.clockSkewMsMax) return this.now();
    const next = this.#advances.find(({ atMs }) => atMs >= signedMs);
    return realMs + this.#offsetMs - (next?.offsetBeforeMs ?? this.#offsetMs);
  }

  /**
   * Returns the real time from which new signatures count as made after this advance. That is the
   * next whole second, because signing times have no fraction.
   */
  advance(ms: number): number {
    const atMs = this.#real.now();
    this.#advances.push({ atMs, offsetBeforeMs: this.#offsetMs });
    this.#offsetMs += ms;
    return (Math.floor(atMs / 1000) + 1) * 1000;
  }

  reset(): void {
    this.#advances = [];
    this.#offsetMs = 0;
    this.#mocked = undefined;
  }

  #isMocked(timeMs: number): boolean {
    return !isClose(timeMs, this.#real.now()) && !isClose(timeMs, this.now());
  }
}

function isClose(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= LIMITS.clockSkewMsMax;
}
