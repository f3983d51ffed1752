/** Leases protect blocks from garbage collection until the write that references them commits. */

import type { Ledger, LedgerEntry } from "./ledger.ts";

export class Leases {
  readonly #ledger: Ledger;
  readonly #leaseMs: number;
  readonly #leaving = new Set<string>();

  constructor(ledger: Ledger, leaseMs: number) {
    this.#ledger = ledger;
    this.#leaseMs = leaseMs;
  }

  renew(hash: string): void {
    this.#ledger.noteLease(hash);
  }

  isLeased(hash: string): boolean {
    return this.endOf(this.#ledger.find(hash)) > this.#ledger.nowMs;
  }

  /** Returns the time at which the entry's lease ends, or 0 if it has none. */
  endOf(entry: LedgerEntry | undefined): number {
    const leasedMs = entry?.leasedMs ?? null;
    return leasedMs === null ? 0 : leasedMs + this.#leaseMs;
  }

  /** Runs the removal of a block, during which the block must be reported as missing. */
  async whileRemoving(hash: string, remove: () => Promise<void>): Promise<void> {
    this.#leaving.add(hash);
    try {
      await remove();
    } finally {
      this.#leaving.delete(hash);
    }
  }

  isBeingRemoved(hash: string): boolean {
    return this.#leaving.has(hash);
  }
}
