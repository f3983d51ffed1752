/** A clock that a test can move forward while its clients sign with the real or a mocked time. */

import { type Clock, systemClock } from "../../base/async/clock.ts";
import { LIMITS } from "../../base/limits.ts";

/** A clock this far ahead may have been frozen at the present, and then moved to expire a URL. */
const MOVED_MS_MAX = 366 * 24 * 60 * 60_000;

/** The clients' clock, as the latest signature in a header shows it. */
interface Signer {
  readonly timeMs: number;
  readonly isMocked: boolean;
  /** The time that this clock would show if it followed the advances, less the offset. */
  readonly baseMs: number;
}

export class AdjustableClock implements Clock {
  readonly #real: Clock;
  /** The real time of each advance, and the offset before it, oldest first. */
  #advances: { readonly atMs: number; readonly offsetBeforeMs: number }[] = [];
  #offsetMs = 0;
  #signer: Signer | undefined;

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
    const last = this.#signer;
    const isSameClock = last?.isMocked && timeMs >= last.timeMs - LIMITS.clockSkewMsMax;
    // A test that moves both clocks means one interval, so a move first uses up the advances.
    const baseMs = isSameClock
      ? Math.max(timeMs - this.#offsetMs, Math.min(last.baseMs, timeMs))
      : timeMs - this.#offsetMs;
    const followsServer = this.#offsetMs > 0 && isClose(timeMs, this.now());
    this.#signer = followsServer ? undefined : { timeMs, isMocked: this.#isMocked(timeMs), baseMs };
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
    const signer = this.#signer;
    if (signer?.isMocked && (signedMs === undefined || this.#isMocked(signedMs))) {
      return Math.max(signer.baseMs + this.#offsetMs, signedMs ?? -Infinity);
    }
    const nowMs = this.now() - this.#offsetAt(signedMs);
    const isNear = signer !== undefined && signer.timeMs - realMs <= MOVED_MS_MAX;
    return isNear ? Math.max(nowMs, signer.timeMs) : nowMs;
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
    this.#signer = undefined;
  }

  /** Returns the offset at which a real clock made a signature, or 0 for any other signature. */
  #offsetAt(signedMs: number | undefined): number {
    if (signedMs === undefined || signedMs - this.#real.now() > LIMITS.clockSkewMsMax) return 0;
    return this.#advances.find(({ atMs }) => atMs >= signedMs)?.offsetBeforeMs ?? this.#offsetMs;
  }

  #isMocked(timeMs: number): boolean {
    return !isClose(timeMs, this.#real.now()) && !isClose(timeMs, this.now());
  }
}

function isClose(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= LIMITS.clockSkewMsMax;
}
