/** Runs the background tasks that keep one target of one bucket up to date. */

import { type Background, storeBackground } from "../../../base/async/background.ts";
import { CatchUp } from "./catch_up.ts";
import type { FileScan } from "./file_scan.ts";
import { KeyCopier, type TargetContext } from "./key_copier.ts";
import type { ChangeCounter } from "./change_counter.ts";
import {
  countFailures,
  isProgressComplete,
  type Progress,
  ProgressWriter,
} from "../targets/progress.ts";
import { QueueDrain } from "./queue_drain.ts";
import { REPLICATION_SAVE_MS } from "./object_status.ts";
import { PastUpkeep } from "./past_upkeep.ts";
import { holdsVersions, targetsOf } from "../../../store/rules/replication_targets.ts";
import { renewManifest } from "./update_manifest.ts";

/** The polling interval of an idle queue, which bounds the usual lag. */
export const REPLICATION_POLL_MS = 250;
/** The time for writes in a cluster to see a changed rule. */
export const REPLICATION_SETTLE_MS = 3_000;

export interface ReplicatorOptions extends Omit<TargetContext, "signal"> {
  /** Whether this is a single server, whose objects are files that other programs can change. */
  readonly isAlone: boolean;
  readonly scan: FileScan;
  readonly counter: ChangeCounter;
  /** Returns whether the queue and the comparison may advance now. Only tests hold them. */
  readonly mayCopy?: (() => boolean) | undefined;
}

export class Replicator implements AsyncDisposable {
  readonly copier: KeyCopier;
  readonly #options: ReplicatorOptions;
  readonly #background: Background;
  readonly #drain: QueueDrain;
  /** The `Progress.syncedMs` that was last recorded on the target. */
  #recordedMs: number | undefined;
  /** Stores the progress now. It also works after disposal. */
  readonly save: () => Promise<void>;
  /** Starts a search that is due now, instead of within a second. */
  readonly wakeSearch: (() => void) | undefined;

  /** Starts the work, and takes ownership of `options.destination`. */
  constructor(options: ReplicatorOptions) {
    this.#options = options;
    const writer = new ProgressWriter(options.store, options.bucket, options.target.id);
    this.save = () => writer.save(options.progress);
    const background = this.#background = storeBackground(options.timers, options.log);
    const onDated = (key: string): void => options.scan.noteDated(key);
    const context = { ...options, signal: background.signal, onDated };
    const copier = this.copier = new KeyCopier(context, this.save);
    const settleMs = options.isAlone ? 0 : REPLICATION_SETTLE_MS;
    const catchUp = new CatchUp({ ...context, copier, settleMs });
    const drain = this.#drain = new QueueDrain({
      ...context,
      copier,
      catchUp,
      background,
      save: this.save,
      scan: options.isAlone ? options.scan : undefined,
    });
    const unlessHeld = (work: () => Promise<void>) => async (): Promise<void> => {
      if (options.mayCopy?.() !== false) await work();
    };
    background.every("replication queue", REPLICATION_POLL_MS, unlessHeld(() => drain.run()));
    background.every("replication retries", REPLICATION_POLL_MS, () => copier.retryFailures());
    background.every("replication uploads", REPLICATION_SAVE_MS, () => copier.discardIdleUploads());
    background.every(
      "replication catch-up",
      REPLICATION_POLL_MS,
      unlessHeld(() => catchUp.compare()),
    );
    const { destination, progress: { past } } = options;
    if (past !== undefined && destination.kind !== "bucket") {
      const upkeep = new PastUpkeep({ ...context, destination, copier, past, save: this.save });
      background.every("replication past", REPLICATION_POLL_MS, () => upkeep.run());
    }
    if (options.isAlone) {
      const search = () => options.scan.runIfDue(context);
      this.wakeSearch = background.every("replication search", REPLICATION_SAVE_MS, search);
    }
    background.every("replication progress", REPLICATION_SAVE_MS, () => this.#update());
  }

  get progress(): Progress {
    return this.#options.progress;
  }

  /** Returns whether the key changes so often that its copies are spaced out. */
  isPaced(key: string): boolean {
    return this.#drain.isPaced(key);
  }

  /** Ends the pause between two copies of the key. */
  hurry(key: string): void {
    this.#drain.hurry(key);
  }

  /** Makes a new manifest of objects due. */
  renewManifest(): void {
    renewManifest(this.#options.progress);
  }

  /** Stops the work, and stores the final progress. */
  async finish(): Promise<void> {
    await this[Symbol.asyncDispose]();
    await this.#update();
  }

  /** Aborts the requests in flight. Their entries stay in the queue. */
  async [Symbol.asyncDispose](): Promise<void> {
    const stopped = this.#background[Symbol.asyncDispose]();
    this.#options.destination[Symbol.dispose]();
    await stopped;
  }

  async #update(): Promise<void> {
    const { bucket, target, scan, counter } = this.#options;
    if (holdsVersions(target)) counter.wake(bucket);
    await this.#drain.updateSyncedTime();
    await this.save();
    // The first search finds the files that changed before the server's start.
    if (scan.hasScanned) await this.#recordCompleteTime();
  }

  /** Records a restore's "complete as of" whenever it changes, so an idle server writes nothing. */
  async #recordCompleteTime(): Promise<void> {
    const { store, bucket, target, destination, progress, timers } = this.#options;
    if (destination.kind !== "mirror" || progress.syncedMs === this.#recordedMs) return;
    // The replicator's own target does not show an overflow that began after its start.
    const present = targetsOf((await store.findBucket(bucket))?.settings)
      .find(({ id, changedMs }) => id === target.id && changedMs === progress.changedMs);
    if (!present || !isProgressComplete(present, progress) || countFailures(progress) > 0) return;
    this.#recordedMs = progress.syncedMs;
    // The earlier time remains true after a failure, and the site's check reports any outage.
    await destination.recordCompleteTime(Math.min(progress.syncedMs, timers.now())).catch(() => {});
  }
}
