/**
 * Tracks the running members whose data directory has failed. Such a member cannot store records,
 * have its blocks repaired or take part in a membership change, so it is evicted like a stopped
 * one.
 */

import type { Timers } from "../../../base/async/timers.ts";
import type { MemberKey } from "../../members/member.ts";

export class FailedDisks {
  readonly #timers: Timers;
  readonly #goneAfterMs: number;
  /** The times of the first and the latest report of each member's current failure. */
  readonly #failures = new Map<MemberKey, { firstMs: number; lastMs: number }>();

  constructor(timers: Timers, goneAfterMs: number) {
    this.#timers = timers;
    this.#goneAfterMs = goneAfterMs;
  }

  /** Records the state that the member has reported in its view. */
  record(member: MemberKey, hasFailed: boolean): void {
    if (!hasFailed) {
      this.#failures.delete(member);
      return;
    }
    const lastMs = this.#timers.elapsed();
    this.#failures.set(member, { firstMs: this.#failures.get(member)?.firstMs ?? lastMs, lastMs });
  }

  has(member: MemberKey): boolean {
    return this.#failures.has(member);
  }

  /** Returns whether the member has kept reporting the failure for `goneAfterMs`. */
  isOverdue(member: MemberKey): boolean {
    const { firstMs = 0, lastMs = 0 } = this.#failures.get(member) ?? {};
    return lastMs - firstMs > this.#goneAfterMs;
  }
}
