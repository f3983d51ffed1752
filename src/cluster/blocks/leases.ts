/** Leases protect blocks from garbage collection until the write that references them commits. */

import type { Timers } from "../../base/async/timers.ts";

const LEASES_MAX = 1_000_000;

export class Leases {
  /** Called for every lease that is taken or renewed. */
  onRenew: (hash: string) => void = () => {};
  readonly #timers: Timers;
  readonly #leaseMs: number;
  /** The expiry time of each lease, in order of renewal and therefore of expiry. */
  readonly #ends = new Map<string, number>();
  readonly #leaving = new Set<string>();

  constructor(timers: Timers, leaseMs: number) {
    this.#timers = timers;
    this.#leaseMs = leaseMs;
  }

  renew(hash: string): void {
    this.#ends.delete(hash);
    this.#ends.set(hash, this.#timers.elapsed() + this.#leaseMs);
    this.#dropExpired();
    this.onRenew(hash);
  }

  isLeased(hash: string): boolean {
    return (this.#ends.get(hash) ?? -Infinity) > this.#timers.elapsed();
  }

  /** Runs the removal of an unleased block, during which the block must be reported as missing. */
  async whileRemoving(hash: string, remove: () => Promise<void>): Promise<void> {
    this.#leaving.add(hash);
    try {
      await remove();
    } finally {
      this.#leaving.delete(hash);
    }
  }

  /** Returns whether the block is being removed. */
  isBeingRemoved(hash: string): boolean {
    return this.#leaving.has(hash);
  }

  /**
   * Drops expired leases, and the oldest ones beyond `LEASES_MAX`. Only a bug or an attacker
   * with the cluster secret can exceed that limit within one grace period.
   */
  #dropExpired(): void {
    const now = this.#timers.elapsed();
    for (const [hash, end] of this.#ends) {
      if (end > now && this.#ends.size <= LEASES_MAX) return;
      this.#ends.delete(hash);
    }
  }
}
