/**
 * Limits the bytes that are being sent to one member. A block occupies memory until its last push
 * has ended, so a member that hangs would otherwise hold the whole budget of the node.
 */

import { Semaphore } from "../../../base/async/semaphore.ts";
import type { Timers } from "../../../base/async/timers.ts";
import { PeerError } from "../../transport/transport.ts";

export class PushWindow {
  readonly #bytes: Semaphore;
  readonly #timers: Timers;
  readonly #stallMs: number;
  /** The time at which a push last ended, or at which the window stopped being empty. */
  #progressAtMs = 0;
  #timeouts = 0;

  constructor(bytesMax: number, timers: Timers, stallMs: number) {
    this.#bytes = new Semaphore(bytesMax);
    this.#timers = timers;
    this.#stallMs = stallMs;
  }

  /** Whether pushes are in flight, and none has ended for `stallMs`. */
  get isStalled(): boolean {
    return !this.#bytes.isIdle && this.#timers.elapsed() - this.#progressAtMs >= this.#stallMs;
  }

  /**
   * Runs `push` when the window has room for `bytes`. Throws the signal's reason if it is aborted
   * before that. A timeout of one push also fails the queued ones, so that they do not time out one
   * after another.
   */
  async send(bytes: number, signal: AbortSignal, push: () => Promise<void>): Promise<void> {
    const timeouts = this.#timeouts;
    if (this.#bytes.isIdle) this.#progressAtMs = this.#timers.elapsed();
    const amount = Math.min(bytes, this.#bytes.total);
    using _room = this.#bytes.tryAcquire(amount) ?? await this.#bytes.acquire(amount, signal);
    if (this.#timeouts !== timeouts) throw new PeerError("timeout", "an earlier block timed out");
    try {
      await push();
    } catch (error) {
      if (error instanceof PeerError && error.reason === "timeout") this.#timeouts++;
      throw error;
    } finally {
      this.#progressAtMs = this.#timers.elapsed();
    }
  }
}
