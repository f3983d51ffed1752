/**
 * Processes the queue of one target. Keys are copied concurrently and independently of the batch
 * that they came in, so a large object does not delay the keys behind it.
 */

import type { Background } from "../../base/async/background.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { sleep } from "../../base/async/timers.ts";
import { MiB } from "../../base/limits.ts";
import type { EventQueue, QueuedEvent } from "../../store/model.ts";
import {
  type DirtyKey,
  type KeyCopier,
  REPLICATION_CONCURRENCY,
  type TargetContext,
} from "./key_copier.ts";
import { countChanges } from "./mass_change.ts";
import { earliest } from "./past/key_past.ts";
import {
  mergeKinds,
  parseEntry,
  type QueueEntry,
  queueOf,
} from "../../store/rules/replication_queue.ts";
import type { ReplicationTarget } from "../../store/rules/replication_targets.ts";
import { REMOTE_OPTIMISTIC_BYTES_MAX } from "../remote/copy_object.ts";

/** Collects changes into bursts, which share commits on both sides. */
const REPLICATION_SWEEP_MS_MIN = 100;
export const REPLICATION_BATCH_MAX = 500; // entries read from a queue per batch
// The number of small objects that count as one for the concurrency. Each copy waits for a
// commit on the target, so 32 at a time cannot keep up with a high write rate.
const REPLICATION_SMALL_PER_SLOT = 4;
/** Large objects that may wait for their turn without delaying small ones. They use no memory. */
const REPLICATION_LARGE_WAITING_MAX = 256;
export const REPLICATION_LARGE_BYTES_MIN = 1 * MiB;

export interface QueueDrainOptions extends TargetContext {
  readonly copier: KeyCopier;
  readonly background: Background;
  /** Makes the progress durable. */
  readonly save: () => Promise<void>;
}

/** Combines the entries of one key, which are oldest first. */
export function mergeEntries(
  target: ReplicationTarget,
  key: string,
  entries: readonly QueueEntry[],
): DirtyKey {
  const kind = entries.map(({ kind }) => kind).reduce((a, b) => mergeKinds(target, a, b));
  const changes = entries.filter((entry) => entry.kind !== "update" || kind === "update");
  const wasDisplaced = entries.some((it) => it.kind === "missing" || it.replacedMs !== undefined);
  const unseenMs = earliest(entries.map((entry) => entry.unseenMs));
  const last = entries.at(-1);
  const isWrite = last?.kind === "write" || last?.kind === "found";
  const writtenMs = isWrite ? last.writtenMs ?? last.timeMs : undefined;
  const changesMs = changes.map(({ timeMs }) => timeMs);
  return { key, kind, changesMs, wasDisplaced, unseenMs, writtenMs };
}

export class QueueDrain {
  readonly #options: QueueDrainOptions;
  readonly #queue: EventQueue;
  /** A small new object takes one slot. Others take several, because they may use more memory. */
  readonly #slots = new Semaphore(REPLICATION_CONCURRENCY * REPLICATION_SMALL_PER_SLOT);
  /** The slots of large objects, most of which wait for one of the target's few streams. */
  readonly #largeSlots = new Semaphore(REPLICATION_LARGE_WAITING_MAX);
  /** The keys that are being copied, or whose entries have not been removed yet. */
  readonly #busy = new Set<string>();
  /** The keys whose entries have been counted, but must be processed again. */
  readonly #retried = new Set<string>();
  /** The entries that have been processed and can be removed. */
  #finished: QueuedEvent[] = [];
  /** The time of the latest change that has been processed. */
  #latestMs = 0;
  /** Whether entries were seen since `syncedMs` was last computed. */
  #hasSeenEntries = true;

  constructor(options: QueueDrainOptions) {
    this.#options = options;
    this.#queue = queueOf(options.bucket, options.target.id);
  }

  /** Starts to copy every queued key. Resolves when no entry is left to start. */
  async run(): Promise<void> {
    const { store: { index }, copier, timers, signal } = this.#options;
    let after: QueuedEvent | undefined;
    while (!signal.aborted) {
      await this.#removeFinished();
      await copier.ready();
      const startMs = timers.elapsed();
      const events = await index.listEvents(this.#queue, REPLICATION_BATCH_MAX, after);
      this.#hasSeenEntries ||= events.length > 0;
      const idle = events.filter(({ key }) => !this.#busy.has(key));
      for (const [key, ofKey] of Map.groupBy(idle, ({ key }) => key)) await this.#start(key, ofKey);
      // Each sweep starts again at the front, where entries that were skipped or failed remain.
      after = events.length < REPLICATION_BATCH_MAX ? undefined : events.at(-1);
      if (after !== undefined) continue;
      if (idle.length === 0) return;
      const restMs = startMs + REPLICATION_SWEEP_MS_MIN - timers.elapsed();
      if (restMs > 0) await sleep(timers, restMs, signal);
    }
  }

  /** Advances `Progress.syncedMs` up to the oldest entry that is still queued. */
  async updateSyncedTime(): Promise<void> {
    const { store: { index }, progress } = this.#options;
    if (!this.#hasSeenEntries) return;
    const latestMs = Math.max(this.#latestMs, progress.syncedMs);
    const [oldest] = await index.listEvents(this.#queue, 1);
    progress.syncedMs = Math.min(latestMs, oldest ? parseEntry(oldest).timeMs - 1 : Infinity);
    progress.hasBacklog = oldest !== undefined;
    this.#latestMs = Math.max(this.#latestMs, latestMs);
    this.#hasSeenEntries = oldest !== undefined || this.#latestMs > latestMs;
  }

  /** Waits for a free slot, and then copies the key in the background. */
  async #start(key: string, events: readonly QueuedEvent[]): Promise<void> {
    const { copier, background, progress, target, signal } = this.#options;
    const entries = events.map(parseEntry);
    if (!this.#retried.delete(key)) countChanges(progress, entries);
    const dirty = mergeEntries(target, key, entries);
    if (entries.some(({ kind }) => kind === "found")) progress.hasFoundFiles = true;
    const isLarge = entries.some(({ size }) => size > REPLICATION_LARGE_BYTES_MIN);
    const isSmall = dirty.kind === "write" &&
      entries.every(({ size }) => size <= REMOTE_OPTIMISTIC_BYTES_MAX);
    const slot = isLarge
      ? await this.#largeSlots.acquire(1, signal)
      : await this.#slots.acquire(isSmall ? 1 : REPLICATION_SMALL_PER_SLOT, signal);
    this.#busy.add(key);
    background.run("replication copies", async () => {
      using _slot = slot;
      if (!await copier.sync(dirty)) {
        this.#retried.add(key);
        return void this.#busy.delete(key);
      }
      this.#finished.push(...events);
      this.#latestMs = Math.max(this.#latestMs, ...entries.map(({ timeMs }) => timeMs));
    });
  }

  async #removeFinished(): Promise<void> {
    const { store: { index }, progress, save } = this.#options;
    const finished = this.#finished;
    if (finished.length === 0) return;
    this.#finished = [];
    try {
      // A failure must be durable before its entry is removed, or a crash would lose the change.
      const keys = new Set(finished.map(({ key }) => key));
      const hasFailures = progress.failures.some(({ key }) => keys.has(key)) ||
        progress.unlistedFailures + progress.lostDeletions > 0;
      if (hasFailures) await save();
      await index.removeEvents(finished);
    } finally {
      for (const { key } of finished) this.#busy.delete(key);
    }
  }
}
