/**
 * The time before which the cluster may have purged tombstones. A returning node drops its older
 * records unless the cluster still has them, because they may have been deleted. The horizon is
 * recorded with each purge and gossiped, so it does not depend on the returning node's clock, which
 * may have stood still while that node was off.
 */

import type { Timers } from "../../../base/async/timers.ts";
import type { JsonObject } from "../../../base/json.ts";
import { LIMITS } from "../../../base/limits.ts";
import { isCount } from "../../transport/message_fields.ts";
import { PeerError } from "../../transport/transport.ts";
import type { RecordStore } from "./content_store.ts";

const HORIZON = "cluster.purged";

export interface PurgeHorizonOptions {
  readonly records: Pick<RecordStore, "getValue" | "setValue">;
  readonly timers: Timers;
  readonly tombstoneAgeMs: number;
}

export class PurgeHorizon {
  readonly #options: PurgeHorizonOptions;
  #ms: number;

  constructor(options: PurgeHorizonOptions) {
    this.#options = options;
    this.#ms = Number(options.records.getValue(HORIZON) ?? 0);
  }

  /** The exclusive upper bound on the times of the purged tombstones. */
  get ms(): number {
    return this.#ms;
  }

  /** Estimates the purges of a release before 0.8.0, which last ran here at about `lastRunMs`. */
  async open(isBlank: boolean, lastRunMs: number): Promise<void> {
    if (this.#options.records.getValue(HORIZON) !== undefined) return;
    // A node that cannot write estimates again at its next start.
    await this.raise(isBlank ? 0 : this.#estimate(lastRunMs)).catch(() => {});
  }

  /** Resolves when a horizon of at least `ms` is durable. */
  async raise(ms: number): Promise<void> {
    const { records } = this.#options;
    this.#ms = Math.max(this.#ms, ms);
    if (records.getValue(HORIZON) !== this.#ms) await records.setValue(HORIZON, this.#ms);
  }

  /** Returns the fields to add to a view. */
  describe(): JsonObject {
    return { purgedMs: this.#ms };
  }

  /** Rejects the reply of a returning node that has missed a purge. Throws PeerError. */
  checkReply({ reconciledHorizonMs }: JsonObject): void {
    if (!isCount(reconciledHorizonMs) || reconciledHorizonMs >= this.#ms) return;
    throw new PeerError("refused", "the node must reconcile its records again", "returning");
  }

  /** Merges the horizon in a member's view. */
  async take({ purgedMs }: JsonObject): Promise<void> {
    // Every view repeats the horizon, so a failed write is retried.
    if (isCount(purgedMs)) await this.raise(purgedMs).catch(() => {});
  }

  /** Returns the horizon of a node that recorded none. `atMs` is 0 if it saved no time either. */
  #estimate(atMs: number): number {
    const { timers, tombstoneAgeMs } = this.#options;
    // The node that purged a tombstone may have a clock that is ahead.
    const marginMs = Math.min(2 * LIMITS.clockAheadMsMax, tombstoneAgeMs / 4);
    // Every rise makes a returning node compare again, so the estimate is rounded up to a step.
    const steps = Math.ceil(((atMs || timers.now()) - tombstoneAgeMs + marginMs) / marginMs);
    return Math.max(0, Math.floor(steps * marginMs));
  }
}
