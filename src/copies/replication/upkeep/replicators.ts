/**
 * Starts and stops the replicators of this node. A bucket's own target always has one. A target
 * that is derived from a server-wide one has one only while there is work, and one shared loop
 * watches all the others, so that a thousand idle buckets cost about as much as one.
 */

import { allSettled } from "../../../base/async/concurrency.ts";
import { type Background, storeBackground } from "../../../base/async/background.ts";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { sleep } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import type { EventQueue, QueuedEvent } from "../../../store/model.ts";
import { parseEntry, queueOf } from "../../../store/rules/replication_queue.ts";
import type { FolderScope } from "../../../store/folder_tree.ts";
import { holdsVersions, type ReplicationTarget } from "../../../store/rules/replication_targets.ts";
import { isRoutineDue } from "../sync/catch_up.ts";
import type { BucketTarget } from "../targets/destination.ts";
import { ChangeCounter, COUNTS_PREFIX } from "../sync/change_counter.ts";
import { deleteSystemRecord } from "../../../jobs/system_record.ts";
import { FileScan } from "../sync/file_scan.ts";
import { isRetryDue, reasonOf } from "../sync/key_copier.ts";
import { isUpkeepDue } from "../sync/past_upkeep.ts";
import { openGap } from "../sync/queue_gaps.ts";
import {
  deleteProgress,
  listIdleUploads,
  listProgress,
  loadProgress,
  type Progress,
  ProgressWriter,
} from "../targets/progress.ts";
import { REPLICATION_BATCH_MAX } from "../sync/queue_drain.ts";
import { REPLICATION_POLL_MS, Replicator, type ReplicatorOptions } from "../sync/replicator.ts";
import type { Sites } from "../sites.ts";
import { isManifestDue } from "../sync/update_manifest.ts";
import { discardEndedUploads } from "./ended_uploads.ts";
import { countLostDeletions } from "../targets/failures.ts";
import { noteFoldersChanged } from "../sync/folder_hashes.ts";

/** The number of derived targets that run at a time. One more starts each second if others wait. */
const AWAKE_MAX = 16;
const OVERFLOW_MS = 1_000;
/** The hard limit on that number, which bounds the memory. */
const AWAKE_OVERFLOW_MAX = 64;
/** The idle time after which a replicator stops, unless others wait for its place. */
const IDLE_MS = 10_000;
/** The interval for reading failures that a guard, a drill or another node has stored. */
const RELOAD_MS = 15_000;
/** The pause after each poll, as a multiple of the time that it took. */
const POLL_SHARE = 20;
const RECORD_POLL_MS = 20;

export interface ReplicatorsOptions
  extends
    Omit<ReplicatorOptions, keyof BucketTarget | "destination" | "progress" | "scan" | "counter"> {
  readonly sites: Pick<Sites, "open">;
}

/** The state of a target that this node is responsible for. */
export interface Replica extends BucketTarget {
  target: ReplicationTarget;
  readonly scan: FileScan;
  replicator?: Replicator | undefined;
  /** The reason why the replicator could not start. */
  startError?: string | undefined;
  /** The last known progress, and the ETag of the stored one. */
  progress?: Progress | undefined;
  progressEtag?: string | undefined;
  /** The elapsed time at which the target last had work. */
  busyMs: number;
}

export class Replicators implements AsyncDisposable {
  readonly counter: ChangeCounter;
  readonly #options: ReplicatorsOptions;
  readonly #background: Background;
  /** The replicas by `nameOf`, least recently started first. */
  readonly #replicas = new Map<string, Replica>();
  /** Serializes starts and stops. */
  readonly #updates = new KeyedQueue();
  /** The ids of the server-wide targets that may be written to. */
  #writable: ReadonlySet<string> = new Set();
  #isWatching = false;
  #wakeScan: (() => void) | undefined;
  /** The elapsed times of the shared loops' last actions. */
  readonly #times = { reloadedMs: -Infinity, overflowedMs: -Infinity };

  constructor(options: ReplicatorsOptions) {
    this.#options = options;
    const background = this.#background = storeBackground(options.timers, options.log);
    const ensureSearched = (event: QueuedEvent) => this.#ensureSearched(event);
    this.counter = new ChangeCounter({ ...options, background, ensureSearched });
  }

  get size(): number {
    return this.#replicas.size;
  }

  find(each: { bucket: string; target: { id: string } }): Readonly<Replica> | undefined {
    return this.#replicas.get(nameOf(each));
  }

  /** Makes the replicas match `own`, which is this node's part of `active`. */
  update(
    own: readonly BucketTarget[],
    active: readonly BucketTarget[],
    writable: readonly { readonly id: string }[],
  ): Promise<void> {
    return this.#updates.run("", async () => {
      if (this.#background.isStopping) return;
      const owned = this.#writable;
      this.#writable = new Set(writable.map(({ id }) => id));
      const wanted = new Map(own.map((each) => [nameOf(each), each]));
      await this.#dropOutdated(wanted, active, owned);
      for (const [name, { bucket, target }] of wanted) {
        const replica = this.#replicas.get(name) ??
          { bucket, target, scan: new FileScan(), busyMs: -Infinity };
        this.#replicas.set(name, Object.assign(replica, { target, startError: undefined }));
        if (target.serverTargetId === undefined) await this.#start(replica);
        else if (!this.#writable.has(target.serverTargetId)) await this.#stop(replica);
      }
      if (writable.length > 0) this.#watch();
    });
  }

  /** Returns a target's replicator, which is started if it is idle and may write. */
  wake(each: BucketTarget): Promise<Replicator | undefined> {
    return this.#updates.run("", async () => {
      const replica = this.#replicas.get(nameOf(each));
      if (replica === undefined || this.#background.isStopping) return undefined;
      replica.busyMs = this.#options.timers.elapsed();
      if (this.#writable.has(replica.target.serverTargetId ?? "")) await this.#start(replica);
      return replica.replicator;
    });
  }

  /** Calls `FileScan.requireSearch`, and starts that search without delay. */
  requireSearch(each: BucketTarget, sinceMs: number): number | undefined {
    const replica = this.find(each);
    const sequence = replica?.scan.requireSearch(sinceMs);
    if (sequence === undefined && replica?.scan.error === undefined) {
      (replica?.replicator?.wakeSearch ?? this.#wakeScan)?.();
    }
    return sequence;
  }

  /** Stores the progress of the running replicators, which otherwise trails by up to a second. */
  saveProgress(): Promise<void> {
    return this.#updates.run("", async () => {
      for (const { replicator } of this.#replicas.values()) {
        await replicator?.save().catch(() => {});
      }
    });
  }

  /** Starts the retries of the failures that were just added to the stored progress. */
  adoptFailures(each: BucketTarget): Promise<void> {
    return this.#updates.run("", async () => {
      const replica = this.#replicas.get(nameOf(each));
      if (replica?.replicator !== undefined) await replica.replicator.save();
      else if (replica !== undefined) replica.progress = undefined;
    });
  }

  /**
   * Has the running replicators of a bucket record the times and modes of its files now, instead of
   * after the next search. Resolves when each has done so or has failed, or after `waitMsMax`.
   */
  async recordFolders(bucket: string, waitMsMax: number, scope?: FolderScope): Promise<void> {
    const { timers } = this.#options;
    const own = [...this.#replicas.values()].filter((it) => it.bucket === bucket);
    const asked = new Set<Progress>();
    const isPending = ({ replicator, progress, startError }: Replica): boolean => {
      if (!progress?.past || (progress.outage ?? progress.past.error ?? startError)) return false;
      // The queue is about to wake a replicator that is not running.
      if (replicator === undefined) return true;
      if (!asked.has(progress)) noteFoldersChanged(progress.past, timers.now(), scope);
      asked.add(progress);
      return progress.past.foldersChangedMs !== undefined;
    };
    const { signal } = this.#background;
    const endMs = timers.elapsed() + waitMsMax;
    while (own.filter(isPending).length > 0 && timers.elapsed() < endMs && !signal.aborted) {
      await sleep(timers, RECORD_POLL_MS, signal);
    }
  }

  /**
   * Records that a full queue misses changes from now on. Drops its `count` oldest entries, and
   * counts the deletions among them.
   */
  noteOverflow({ bucket, target }: BucketTarget, count: number): Promise<void> {
    return this.#updates.run("", async () => {
      const { store, timers } = this.#options;
      const { replicator, progress: known } = this.find({ bucket, target }) ?? {};
      const progress = (replicator && known) ?? await loadProgress(store, bucket, target);
      const writer = new ProgressWriter(store, bucket, target.id);
      const save = () => replicator?.save() ?? writer.save(progress);
      openGap(progress.past, timers.now());
      if (progress.past?.hasNewCoverage) await save();
      for (let left = count; left > 0 && !this.#background.isStopping;) {
        const limit = Math.min(left, REPLICATION_BATCH_MAX);
        const events = await store.index.listEvents(queueOf(bucket, target.id), limit);
        if (events.length === 0) return;
        const deletions = events.filter((it) => parseEntry(it).kind === "delete");
        countLostDeletions(progress, deletions.length);
        for (const { timeMs, unseenMs } of events.map(parseEntry)) {
          openGap(progress.past, unseenMs ?? timeMs);
        }
        await save();
        await store.index.removeEvents(events);
        left -= events.length;
      }
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#background[Symbol.asyncDispose]();
    await this.#updates.run("", async () => {
      const running = [...this.#replicas.values()].flatMap(({ replicator }) => replicator ?? []);
      await allSettled(running.map((replicator) => replicator[Symbol.asyncDispose]()));
      // Without the last second of progress, the next start would repeat finished comparisons. A
      // node of a cluster does not wait for a quorum that may be shutting down too.
      for (const replicator of this.#options.isAlone ? running : []) {
        await this.#background.attempt("replication progress", () => replicator.finish());
      }
    });
  }

  /** `owned` has the ids of the server-wide targets that were writable before this update. */
  async #dropOutdated(
    wanted: ReadonlyMap<string, BucketTarget>,
    active: readonly BucketTarget[],
    owned: ReadonlySet<string>,
  ): Promise<void> {
    const { store, log } = this.#options;
    // The deletions run concurrently, and end before a target that is added again can start.
    await using deletions = new AsyncDisposableStack();
    let remaining: ReadonlySet<string> | undefined;
    for (const [name, { bucket, target, replicator, progress }] of this.#replicas) {
      if (wanted.get(name)?.target.changedMs === target.changedMs) continue;
      await replicator?.[Symbol.asyncDispose]();
      this.#replicas.delete(name);
      if (wanted.has(name)) await replicator?.save();
      else if (!(remaining ??= new Set(active.map(nameOf))).has(name)) {
        const isOwn = target.serverTargetId === undefined;
        if (isOwn) log.notice(`replication of ${bucket} to ${target.url} has ended`);
        const { uploads = [] } = progress ?? await loadProgress(store, bucket, target);
        const wasWritable = owned.has(target.serverTargetId ?? "");
        const ended = { ...this.#options, bucket, target, wasWritable };
        deletions.adopt(discardEndedUploads(ended, uploads), (deletion) => deletion);
        await deleteProgress(store, bucket, target.id);
        const isLast = active.every((it) => it.bucket !== bucket);
        if (isLast) await deleteSystemRecord(store, COUNTS_PREFIX + bucket);
      }
    }
  }

  async #start(replica: Replica): Promise<void> {
    if (replica.replicator !== undefined) return;
    const { bucket, target, scan } = replica;
    try {
      const progress = await loadProgress(this.#options.store, bucket, target);
      const destination = await this.#options.sites.open(replica);
      const context = { ...this.#options, bucket, target, progress, destination, scan };
      const replicator = new Replicator({ ...context, counter: this.counter });
      Object.assign(replica, { progress, replicator });
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      replica.startError = reasonOf(error);
    }
  }

  async #stop(replica: Replica): Promise<void> {
    try {
      await replica.replicator?.finish();
    } finally {
      replica.replicator = undefined;
    }
  }

  async #ensureSearched(event: QueuedEvent): Promise<boolean> {
    for (const replica of this.#replicas.values()) {
      const { bucket, target, scan } = replica;
      if (bucket !== event.bucket || !holdsVersions(target) || scan.ensureSearched(event)) continue;
      // A target that has been down since the start has not begun to search yet.
      const progress = replica.progress ?? await loadProgress(this.#options.store, bucket, target);
      replica.progress ??= progress;
      if (replica.replicator === undefined) this.#watch();
      return false;
    }
    return true;
  }

  #watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#background.every("replication wake-up", REPLICATION_POLL_MS, () => this.#poll());
    if (this.#options.isAlone) {
      this.#wakeScan = this.#background.every("replication idle buckets", 1000, () => this.#scan());
    }
  }

  async #poll(): Promise<void> {
    if (this.#writable.size === 0) return;
    const { store, timers } = this.#options;
    const startedMs = timers.elapsed();
    const queued = new Set((await store.index.listEventQueues(1)).map(nameOfQueue));
    const restMs = (timers.elapsed() - startedMs) * POLL_SHARE - REPLICATION_POLL_MS;
    await this.#updates.run("", async () => {
      await this.#reloadProgress();
      await this.#wakeAndStop(queued);
    });
    if (restMs > 0) await sleep(timers, Math.min(restMs, 1000), this.#background.signal);
  }

  async #reloadProgress(): Promise<void> {
    const { store, timers } = this.#options;
    if (timers.elapsed() - this.#times.reloadedMs >= RELOAD_MS) {
      this.#times.reloadedMs = timers.elapsed();
      for (const { bucket, id, etag } of await listProgress(store)) {
        const replica = this.#replicas.get(nameOf({ bucket, target: { id } }));
        if (replica === undefined || replica.replicator || replica.progressEtag === etag) continue;
        Object.assign(replica, { progress: undefined, progressEtag: etag });
      }
    }
    for (const replica of this.#replicas.values()) {
      if (replica.progress !== undefined) continue;
      replica.progress = await loadProgress(store, replica.bucket, replica.target);
    }
  }

  async #wakeAndStop(queued: ReadonlySet<string>): Promise<void> {
    const { timers } = this.#options;
    const elapsedMs = timers.elapsed();
    const nowMs = timers.now();
    const awake: Replica[] = [];
    const waiting: Replica[] = [];
    const isQueued = (replica: Replica): boolean =>
      queued.size > 0 && queued.has(queueNameOf(replica));
    for (const replica of this.#replicas.values()) {
      if (!this.#writable.has(replica.target.serverTargetId ?? "")) continue;
      const isBusy = isQueued(replica) || hasWork(replica.progress, this.#options, nowMs);
      if (isBusy) replica.busyMs = elapsedMs;
      if (replica.replicator !== undefined) awake.push(replica);
      else if (isBusy && replica.startError === undefined) waiting.push(replica);
    }
    // An idle replicator lingers for the next change only while no other one needs its place.
    const idleMs = awake.length + waiting.length > AWAKE_MAX ? 0 : IDLE_MS;
    const idle = awake.filter(({ busyMs }) => elapsedMs - busyMs > idleMs);
    await allSettled(idle.map((replica) => this.#stop(replica)));
    const running = awake.length - idle.length;
    let room = Math.max(0, AWAKE_MAX - running);
    if (room === 0 && running < AWAKE_OVERFLOW_MAX && waiting.some(isQueued)) {
      // Long copies and comparisons must not hold up the changes of other buckets.
      room = elapsedMs - this.#times.overflowedMs >= OVERFLOW_MS ? 1 : 0;
      if (room > 0) this.#times.overflowedMs = elapsedMs;
    }
    waiting.sort((a, b) => Number(isQueued(b)) - Number(isQueued(a)));
    for (const replica of waiting.slice(0, room)) {
      // Moving it to the end of the map makes the buckets take turns.
      this.#replicas.delete(nameOf(replica));
      this.#replicas.set(nameOf(replica), replica);
      await this.#start(replica);
    }
  }

  /** Searches the buckets that have no replicator. Each search decides when it is due. */
  async #scan(): Promise<void> {
    const { signal } = this.#background;
    for (const { bucket, target, scan, replicator, progress } of [...this.#replicas.values()]) {
      if (replicator !== undefined || progress === undefined || signal.aborted) continue;
      // Only a replicator stores the progress, so the flag that wakes one must outlast this search.
      const unflagged = { ...progress, hasFoundFiles: false };
      const context = { ...this.#options, bucket, target, progress: unflagged, signal };
      await this.#background.attempt("replication search", () => scan.runIfDue(context));
    }
  }
}

export function nameOf({ bucket, target }: { bucket: string; target: { id: string } }): string {
  return `${bucket}/${target.id}`;
}

export function nameOfQueue({ bucket, target }: EventQueue): string {
  return `${bucket}/${target}`;
}

/** Returns the `nameOfQueue` of a target's queue. */
export function queueNameOf({ bucket, target }: BucketTarget): string {
  return nameOfQueue(queueOf(bucket, target.id));
}

/** Returns whether a replicator has anything to do besides draining its queue. */
function hasWork(
  progress: Progress | undefined,
  { window, holds }: ReplicatorsOptions,
  nowMs: number,
): boolean {
  if (progress === undefined) return false;
  const { isBehind, hasFoundFiles, hasBacklog, comparison, unlistedFailures, outage } = progress;
  return isBehind || hasFoundFiles || hasBacklog === true || unlistedFailures > 0 ||
    comparison !== undefined || outage !== undefined || progress.hasGap === true ||
    isRoutineDue(progress, window, nowMs) || isManifestDue(progress, window, nowMs) ||
    isUpkeepDue(progress, window, holds) || listIdleUploads(progress).length > 0 ||
    progress.failures.some((failure) => isRetryDue(failure, nowMs));
}
