/** Injectable timers, which let a simulation advance virtual time instead of waiting. */

import { type Clock, systemClock } from "./clock.ts";
import { nextTurn, TURNS_PER_POLL } from "./concurrency.ts";

export interface Timers extends Clock {
  /** Returns monotonic milliseconds since an arbitrary origin, for measuring durations. */
  elapsed(): number;
  /**
   * Calls `callback` once after `ms`. Returns a cancel function, which is safe to call repeatedly
   * or after the timer has fired. A periodic timer may move to the nearest tick that others share.
   */
  after(ms: number, callback: () => void, isPeriodic?: boolean): () => void;
  /** Yields to the I/O that is ready. A simulation omits it, because it has no event loop. */
  nextTurn?(): Promise<void>;
}

/** The spacing of the shared ticks. A wake-up costs an idle server more than most of its tasks. */
export const TICK_MS = 250;

export const systemTimers: Timers = {
  now: systemClock.now,
  nextTurn,
  elapsed: () => performance.now(),
  after(ms, callback, isPeriodic = false) {
    const timer = setTimeout(callback, isPeriodic && ms >= TICK_MS ? untilNearestTick(ms) : ms);
    return () => clearTimeout(timer);
  },
};

/** Returns the delay that ends at the shared tick which is nearest to a delay of `ms`. */
export function untilNearestTick(ms: number): number {
  const nowMs = performance.now();
  return Math.ceil(Math.round((nowMs + ms) / TICK_MS) * TICK_MS - nowMs);
}

/** The number of intervals into which a timeout is split in order to detect process pauses. */
const PARTS = 4;
/** The timer lateness that is tolerated as normal jitter. */
const LATE_MS_MAX = 100;
/** The turns before an expiry. A call on a new connection needs several polls of the sockets. */
const GRACE_TURNS = 4 * TURNS_PER_POLL;
/** The longest duration of those turns, as a multiple of the timeout. */
const GRACE_SHARE = 3;

/**
 * Works like `Timers.after`, but does not count time during which this process was paused or
 * starved of CPU. The process cannot receive responses during a pause, so an ordinary timeout would
 * expire on resumption and blame a healthy peer.
 *
 * A busy event loop can also leave a response unread for seconds, while its timers keep firing. The
 * expiry therefore waits until the sockets have been polled, which takes an idle loop about 3 ms.
 */
export function afterExcludingPauses(timers: Timers, ms: number, callback: () => void): () => void {
  const partMs = ms / PARTS;
  let partsLeft = PARTS;
  const wait = (): () => void => {
    const startMs = timers.elapsed();
    return timers.after(partMs, () => {
      const wasPaused = timers.elapsed() - startMs > 2 * partMs + LATE_MS_MAX;
      if (!wasPaused) partsLeft--;
      if (partsLeft === 0) void expire();
      else cancel = wait();
    });
  };
  const expire = async (): Promise<void> => {
    let isCanceled = false;
    cancel = () => isCanceled = true;
    const endMs = timers.elapsed() + GRACE_SHARE * ms;
    for (let turn = 0; timers.nextTurn && turn < GRACE_TURNS && timers.elapsed() < endMs; turn++) {
      await timers.nextTurn();
      if (isCanceled) return;
    }
    callback();
  };
  let cancel = wait();
  return () => cancel();
}

/** Resolves after `ms`, or as soon as `signal` is aborted. Never rejects. */
export function sleep(
  timers: Timers,
  ms: number,
  signal?: AbortSignal,
  isPeriodic = false,
): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  if (signal?.aborted) return Promise.resolve();
  const end = () => {
    cancel();
    signal?.removeEventListener("abort", end);
    resolve();
  };
  const cancel = timers.after(ms, end, isPeriodic);
  signal?.addEventListener("abort", end);
  return promise;
}

/** Settles as `work` does, or resolves to undefined after `ms`. The work is not canceled. */
export function waitAtMost<T>(
  timers: Timers,
  ms: number,
  work: Promise<T>,
): Promise<T | undefined> {
  const timeout = Promise.withResolvers<undefined>();
  const cancel = timers.after(ms, () => timeout.resolve(undefined));
  return Promise.race([work, timeout.promise]).finally(cancel);
}
