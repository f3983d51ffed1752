/** Runs the background tasks that keep one target of one bucket up to date. */

import { type Background, storeBackground } from "../../base/async/background.ts";
import { CatchUp } from "./catch_up.ts";
import { KeyCopier, type TargetContext } from "./key_copier.ts";
import { type Progress, ProgressWriter } from "./progress.ts";
import { QueueDrain, REPLICATION_BATCH_MAX } from "./queue_drain.ts";
import { parseEntry, queueOf } from "../../store/rules/replication_queue.ts";
import { REPLICATION_SAVE_MS } from "./object_status.ts";

/** The polling interval of an idle queue, which bounds the usual lag. */
const REPLICATION_POLL_MS = 250;
/** The time for writes in a cluster to see a changed rule. */
export const REPLICATION_SETTLE_MS = 3_000;

export interface ReplicatorOptions extends Omit<TargetContext, "signal"> {
  /** Whether this is a single server, whose objects are files that other programs can change. */
  readonly isAlone: boolean;
}

export class Replicator implements AsyncDisposable {
  readonly #options: ReplicatorOptions;
  readonly #background: Background;
  readonly #catchUp: CatchUp;
  /** Stores the progress now. It also works after disposal. */
  readonly save: () => Promise<void>;

  /** Starts the work, and takes ownership of `options.destination`. */
  constructor(options: ReplicatorOptions) {
    this.#options = options;
    const writer = new ProgressWriter(options.store, options.bucket, options.target.id);
    this.save = () => writer.save(options.progress);
    const background = this.#background = storeBackground(options.timers, options.log);
    const context = { ...options, signal: background.signal };
    const copier = new KeyCopier(context);
    const drain = new QueueDrain({ ...context, copier, background, save: this.save });
    const settleMs = options.isAlone ? 0 : REPLICATION_SETTLE_MS;
    const catchUp = this.#catchUp = new CatchUp({ ...context, copier, settleMs });
    const every = (ms: number, work: () => Promise<void>) =>
      background.every("replication", ms, work);
    options.progress.outage = undefined;
    every(REPLICATION_POLL_MS, () => drain.run());
    every(REPLICATION_POLL_MS, () => copier.retryFailures());
    every(REPLICATION_POLL_MS, () => catchUp.compare());
    if (options.isAlone) every(REPLICATION_SAVE_MS, () => catchUp.scanFiles());
    every(REPLICATION_SAVE_MS, () => drain.updateSyncedTime().then(this.save));
  }

  get progress(): Readonly<Progress> {
    return this.#options.progress;
  }

  get hasScanned(): boolean {
    return this.#catchUp.hasScanned;
  }

  /** Drops the oldest entries of the queue, and counts the deletions among them. */
  async dropEntries(count: number): Promise<void> {
    const { store: { index }, bucket, target, progress } = this.#options;
    const queue = queueOf(bucket, target.id);
    for (let left = count; left > 0 && !this.#background.isStopping;) {
      const events = await index.listEvents(queue, Math.min(left, REPLICATION_BATCH_MAX));
      if (events.length === 0) return;
      progress.lostDeletions += events.filter((each) => parseEntry(each).kind === "delete").length;
      await this.save();
      await index.removeEvents(events);
      left -= events.length;
    }
  }

  /** Aborts the requests in flight. Their entries stay in the queue. */
  async [Symbol.asyncDispose](): Promise<void> {
    const stopped = this.#background[Symbol.asyncDispose]();
    this.#options.destination[Symbol.dispose]();
    await stopped;
  }
}
