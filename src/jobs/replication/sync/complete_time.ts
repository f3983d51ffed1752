/** Decides the time that a copy without manifests records for a restore's "complete as of". */

import { targetsOf } from "../../../store/rules/replication_targets.ts";
import type { TargetContext } from "./key_copier.ts";
import { countFailures } from "../targets/progress.ts";
import { isProgressComplete } from "./target_report.ts";

type Context = Omit<TargetContext, "signal">;

/** Records `Progress.syncedMs` whenever it changes, so an idle server writes nothing. */
export class CompleteTime {
  readonly #context: Context;
  #recordedMs: number | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Call it only after a search has found the files that changed before the server's start. */
  async update(): Promise<void> {
    const { store, bucket, target, destination, progress, timers } = this.#context;
    if (!destination.recordCompleteTime || progress.syncedMs === this.#recordedMs) return;
    // The replicator's own target does not show an overflow that began after its start.
    const present = targetsOf((await store.findBucket(bucket))?.settings)
      .find(({ id, changedMs }) => id === target.id && changedMs === progress.changedMs);
    if (!present || !isProgressComplete(present, progress) || countFailures(progress) > 0) return;
    this.#recordedMs = progress.syncedMs;
    // The earlier time remains true after a failure, and the site's check reports any outage.
    await destination.recordCompleteTime(Math.min(progress.syncedMs, timers.now())).catch(() => {});
  }
}
