/** The interface through which every rule about age asks for the time. */

import type { Clock } from "../../base/async/clock.ts";

export interface Ages {
  readonly nowMs: number;
  /** Whether the clock is in doubt, so that nothing may expire by age. */
  readonly isHeld: boolean;
  /** Returns the time from which something that is dated `ms` ages. It is never earlier. */
  readonly ageFrom: (ms: number) => number;
}

export interface AgeOptions {
  readonly clock: Clock;
  /**
   * Compares the clock with the bucket's targets if that is due, and returns a function that reads
   * the present ages. Without it, the clock is trusted.
   */
  readonly openAges?: ((bucket: string) => Promise<() => Ages>) | undefined;
}

export async function openAges(options: AgeOptions, bucket: string): Promise<() => Ages> {
  return await options.openAges?.(bucket) ??
    (() => ({ nowMs: options.clock.now(), isHeld: false, ageFrom: (ms) => ms }));
}

export function heldAges(nowMs: number): Ages {
  return { nowMs, isHeld: true, ageFrom: () => Infinity };
}
