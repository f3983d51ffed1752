/** Keeps the record of the server's clock up to date, and connects it to the rules about age. */

import { systemTimers } from "../../base/async/timers.ts";
import { unlessThrown } from "../../base/errors.ts";
import type { Problem } from "../../base/problem.ts";
import type { LazyReplication } from "../../copies/replication/lazy_replication.ts";
import { type Ages, heldAges } from "../../jobs/clock/ages.ts";
import { findMisdatedLocks } from "../../jobs/clock/misdated_locks.ts";
import { ServerClock } from "../../jobs/clock/server_clock.ts";
import type { Pass } from "../../jobs/scheduler.ts";
import type { Store } from "../../store/store.ts";
import { statePath } from "../../base/disk/state_names.ts";

export const CLOCK_INTERVAL_MS = 5_000;
/** The interval for finding out whether any bucket has changed. */
const ACTIVITY_INTERVAL_MS = 60_000;
/** The interval for saving the reading of a cluster node, which cannot tell whether it is idle. */
const NODE_INTERVAL_MS = 12 * 3_600_000;

export class ClockWatch implements AsyncDisposable {
  readonly clock: ServerClock;
  readonly #store: Store<unknown>;
  /** The elapsed time of the last look for activity, and the revisions that it found. */
  #lookedMs = systemTimers.elapsed();
  #revisions = "";

  constructor(store: Store<unknown>, dataDir: string) {
    this.#store = store;
    const path = statePath(dataDir, "clock.json");
    this.clock = new ServerClock({ timers: systemTimers, path, readUptimeMs });
  }

  async run(pass: Pass): Promise<void> {
    const { clock } = this;
    await clock.maintain(false);
    if (await this.#isBusy(pass)) await clock.maintain(true);
    const { unsearched } = clock;
    const found = unsearched.length > 0 && await findMisdatedLocks(this.#store, unsearched, pass);
    if (found) clock.noteLocks(unsearched, found);
  }

  /** See `AgeOptions.openAges`. */
  async openAges(bucket: string, replication: LazyReplication): Promise<() => Ages> {
    const isDisputed = await replication.compareClocks(bucket);
    return () => {
      const ages = this.clock.readAges();
      return isDisputed() ? heldAges(ages.nowMs) : ages;
    };
  }

  listProblems(): Problem[] {
    return this.clock.listProblems().concat(this.clock.findSaveProblem() ?? []);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.clock[Symbol.asyncDispose]();
  }

  async #isBusy(pass: Pass): Promise<boolean> {
    const { fileChanges } = this.#store.index;
    const isIdleNode = fileChanges === undefined && !this.clock.sequence.isBehind;
    const nowMs = systemTimers.elapsed();
    if (nowMs - this.#lookedMs < (isIdleNode ? NODE_INTERVAL_MS : ACTIVITY_INTERVAL_MS)) {
      return false;
    }
    this.#lookedMs = nowMs;
    if (fileChanges === undefined) return true;
    const earlier = this.#revisions;
    const buckets = await pass.listBuckets();
    this.#revisions = buckets.map(({ name }) => fileChanges.revisionOf(name)).join();
    return this.#revisions !== earlier;
  }
}

/**
 * Returns 0 without the permission. A suspension then counts as a jump, which only delays expiry.
 */
function readUptimeMs(): number {
  return 1000 * (unlessThrown(Error, () => Deno.osUptime()) ?? 0);
}
