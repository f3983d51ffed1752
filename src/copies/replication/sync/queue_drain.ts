/**
 * Processes the queue of one target. Keys are copied concurrently and independently of the batch
 * that they came in, so a large object does not delay the keys behind it.
 */

import type { Background } from "../../../base/async/background.ts";
import { yieldToEventLoop } from "../../../base/async/concurrency.ts";
import { Semaphore } from "../../../base/async/semaphore.ts";
import { sleep } from "../../../base/async/timers.ts";
import { MiB } from "../../../base/limits.ts";
import type { EventQueue, QueuedEvent } from "../../../store/model.ts";
import { findQuota } from "../../../store/quota.ts";
import { type KeyCopier, REPLICATION_CONCURRENCY, type TargetContext } from "./key_copier.ts";
import { EditBackoff } from "./edit_backoff.ts";
import type { DirtyKey } from "../targets/failures.ts";
import { type FileScan, noteFoundFiles } from "./file_scan.ts";
import { earliest } from "../past/key_past.ts";
import {
  mergeKinds,
  parseEntry,
  type QueueEntry,
  queueOf,
  removalsOf,
  REUSED_BYTES_MIN,
} from "../../../store/rules/replication_queue.ts";
import { REMOTE_OPTIMISTIC_BYTES_MAX } from "../../remote/copy_object.ts";
import type { OpenTarget } from "../targets/destination.ts";
import type { QueueRecord } from "../targets/progress_records.ts";

/** Collects changes into bursts, which share commits on both sides. */
const REPLICATION_SWEEP_MS_MIN = 100;
export const REPLICATION_BATCH_MAX = 500; // entries read from a queue per batch
// The number of small objects that count as one for the concurrency. Each copy waits for a
// commit on the target, so 32 at a time cannot keep up with a high write rate.
export const REPLICATION_SMALL_PER_SLOT = 4;
/** Large objects that may wait for their turn without delaying small ones. They use no memory. */
const REPLICATION_LARGE_WAITING_MAX = 256;
export const REPLICATION_LARGE_BYTES_MIN = 1 * MiB;
/** The rest after a sweep for each key that waits for a search, which every sweep reads again. */
const WAITING_KEY_REST_MS = 0.05;
/** The number of searches for which a new file that keeps growing waits, in case it ends soon. */
const GROWING_SEARCHES_MAX = 10;
/** The number of entries of a paused key from which the redundant ones are removed. */
const PAUSED_ENTRIES_MAX = 16;
/** The share of an evicting bucket that paused keys may take. The line needs time to send them. */
const PAUSED_SHARE_MAX = 0.5;
/** A change that lies further in the future was dated by a wrong clock. */
export const CLOCK_SKEW_MS_MAX = 3_600_000;

export interface QueueDrainOptions extends TargetContext {
  readonly copier: KeyCopier;
  readonly background: Background;
  /** The searches of the bucket, if its objects are files. */
  readonly scan: FileScan | undefined;
  readonly catchUp: { readonly coveredSequence: number };
  /** Makes the progress durable. */
  readonly save: () => Promise<void>;
}

/** Combines the entries of one key, which are oldest first. */
export function mergeEntries(key: string, entries: readonly QueueEntry[]): DirtyKey {
  const kind = entries.map(({ kind }) => kind).reduce(mergeKinds);
  const changes = entries.filter((entry) => entry.kind !== "update" || kind === "update");
  const wasDisplaced = entries.some((it) => it.kind === "missing" || it.replacedMs !== undefined);
  const unseenMs = earliest(entries.map((entry) => entry.unseenMs));
  const last = entries.at(-1);
  const isWrite = last?.kind === "write" || last?.kind === "found";
  const writtenMs = isWrite ? last.writtenMs ?? last.timeMs : undefined;
  const changesMs = changes.map(({ timeMs }) => timeMs);
  const timing = { changesMs, wasDisplaced, unseenMs, writtenMs };
  const hasVanished = entries.some((it) => it.kind === "missing");
  // The copy has only the states that preceded the first move.
  const { movedTo } = entries.find((it) => it.movedTo !== undefined) ?? {};
  return {
    key,
    kind,
    ...timing,
    ...(movedTo && { movedTo }),
    ...(hasVanished && { hasVanished }),
    removals: removalsOf(entries),
  };
}

/** Returns the time of the oldest queued change, or Infinity if the queue is empty. */
export async function findQueuedMs(
  { store, bucket, target }: OpenTarget,
  { id }: { id: string } = target,
): Promise<number> {
  const [oldest] = await store.index.listEvents(queueOf(bucket, id), 1);
  return oldest ? parseEntry(oldest).timeMs : Infinity;
}

/** Records that a comparison has copied all changes up to a time. */
export function noteSynced(record: QueueRecord, timeMs: number): void {
  record.syncedMs = Math.max(record.syncedMs, timeMs);
}

export class QueueDrain {
  readonly #options: QueueDrainOptions;
  readonly #record: QueueRecord;
  readonly #queue: EventQueue;
  /** A small new object takes one slot. Others take several, because they may use more memory. */
  readonly #slots = new Semaphore(REPLICATION_CONCURRENCY * REPLICATION_SMALL_PER_SLOT);
  /** The slots of large objects, most of which wait for one of the target's few streams. */
  readonly #largeSlots = new Semaphore(REPLICATION_LARGE_WAITING_MAX);
  /** The keys that are being copied, or whose entries have not been removed yet. */
  readonly #busy = new Set<string>();
  readonly #backoff = new EditBackoff();
  /** The entries that have been processed and can be removed. */
  #finished: QueuedEvent[] = [];
  /** The time of the latest change that has been processed. */
  #latestMs = 0;
  /** Whether entries were seen since `syncedMs` was last computed. */
  #hasSeenEntries = true;
  /** The new keys of moves that the last sweep has left to the entries of their old keys. */
  #postponed: ReadonlySet<string> = new Set();
  /** The keys that waited for a search in the last sweep. */
  #waiting: ReadonlySet<string> = new Set();
  /** The paused keys whose space is needed. */
  readonly #hurried = new Set<string>();

  constructor(options: QueueDrainOptions) {
    this.#options = options;
    this.#record = options.progress;
    this.#queue = queueOf(options.bucket, options.target.id);
  }

  /** Starts to copy every queued key. Resolves when no entry is left to start. */
  async run(): Promise<void> {
    const { timers, signal } = this.#options;
    for (let hasStarted = true; hasStarted && !signal.aborted;) {
      const startMs = timers.elapsed();
      const waiting = new Set<string>();
      hasStarted = await this.#sweep(waiting);
      const leftMs = hasStarted ? startMs + REPLICATION_SWEEP_MS_MIN - timers.elapsed() : 0;
      const restMs = Math.max(leftMs, Math.floor(waiting.size * WAITING_KEY_REST_MS));
      if (restMs > 0) await sleep(timers, restMs, signal);
    }
  }

  /** Returns whether the key changes so often that its copies are spaced out. */
  isPaced(key: string): boolean {
    return this.#backoff.has(key);
  }

  /** Ends the key's pause, because an eviction or an expiry waits for its copy. */
  hurry(key: string): void {
    if (this.isPaced(key)) this.#hurried.add(key);
  }

  /** Advances `Progress.syncedMs` up to the oldest entry that is still queued. */
  async updateSyncedTime(): Promise<void> {
    const { timers } = this.#options;
    const record = this.#record;
    if (!this.#hasSeenEntries) return;
    this.#latestMs = Math.max(this.#latestMs, record.syncedMs);
    if (this.#latestMs > timers.now() + CLOCK_SKEW_MS_MAX) this.#latestMs = timers.now();
    const latestMs = this.#latestMs;
    const queuedMs = await findQueuedMs(this.#options);
    const syncedMs = Math.min(latestMs, queuedMs - 1);
    if (record.syncedMs > Math.max(syncedMs, timers.now())) {
      record.formerSyncedMs = Math.max(record.syncedMs, record.formerSyncedMs ?? 0);
    }
    record.syncedMs = syncedMs;
    record.hasBacklog = queuedMs !== Infinity;
    this.#hasSeenEntries = record.hasBacklog || this.#latestMs > latestMs;
  }

  /**
   * Reads the queue from the front, where skipped and failed entries remain. Returns whether it has
   * started a key. `waiting` receives the keys that wait for a search.
   */
  async #sweep(waiting: Set<string>): Promise<boolean> {
    const { store: { index }, copier, scan, timers, signal } = this.#options;
    // The edits of one file can fill several batches, and must share one copy.
    const edited = new Map<string, QueuedEvent[]>();
    const postponed = new Set<string>();
    let hasStarted = false;
    let after: QueuedEvent | undefined;
    while (!signal.aborted) {
      await this.#removeFinished();
      await copier.ready();
      const events = await index.listEvents(this.#queue, REPLICATION_BATCH_MAX, after);
      this.#hasSeenEntries ||= events.length > 0;
      const idle = events.filter(({ key }) =>
        !this.#busy.has(key) && !waiting.has(key) && !postponed.has(key)
      );
      for (const [key, ofKey] of Map.groupBy(idle, ({ key }) => key)) {
        if (this.#isLeftToComparison(ofKey)) this.#finished.push(...ofKey);
        else if (this.#awaitsSearch(key, ofKey)) waiting.add(key);
        else if (this.#awaitsOldKey(key, ofKey)) postponed.add(key);
        else if (this.isPaced(key)) edited.getOrInsert(key, []).push(...ofKey);
        else hasStarted = await this.#start(key, ofKey);
      }
      if (events.length < REPLICATION_BATCH_MAX) break;
      after = events.at(-1);
      await yieldToEventLoop();
    }
    const isCrowded = this.#isCrowded(edited);
    for (const [key, events] of edited) {
      const isDue = isCrowded || this.#hurried.has(key) || events.some((it) =>
        scan?.isUrgent(it)
      ) ||
        this.#backoff.isDue(key, events.map(parseEntry), timers.elapsed());
      if (isDue && !waiting.has(key)) hasStarted = await this.#start(key, events);
      else if (events.length >= PAUSED_ENTRIES_MAX) await this.#removeRedundant(events);
    }
    this.#postponed = postponed;
    this.#waiting = waiting;
    return hasStarted;
  }

  /** Returns whether the paused keys take so much of a bucket that evicts that it needs the room. */
  #isCrowded(paused: ReadonlyMap<string, readonly QueuedEvent[]>): boolean {
    const { store, bucket } = this.#options;
    const quota = paused.size > 0 ? findQuota(store.knownSettings(bucket)) : undefined;
    if (quota?.whenFull !== "evict") return false;
    const sizes = paused.values().flatMap((events) => events.slice(-1).map(parseEntry));
    return sizes.reduce((sum, { size }) => sum + size, 0) > PAUSED_SHARE_MAX * quota.bytes;
  }

  /**
   * Removes the entries that add nothing to their neighbors, because every sweep would read them
   * again. The past needs only the first and the last time of a key's changes.
   */
  async #removeRedundant(events: readonly QueuedEvent[]): Promise<void> {
    const entries = events.map(parseEntry);
    const redundant = events.filter((_, at) => {
      const entry = entries[at];
      // The first two entries remain, so that one of them shows whether an object was replaced.
      return at > 1 && entry !== undefined && (entry.kind === "write" || isDiscovery(entry)) &&
        entry.unseenMs === undefined && entries[at - 1]?.kind === entry.kind &&
        entries[at + 1]?.kind === entry.kind;
    });
    if (redundant.length >= PAUSED_ENTRIES_MAX / 2) {
      await this.#options.store.index.removeEvents(redundant);
    }
  }

  /** Lets the old key of a move go first, because its sync covers both keys with fewer lookups. */
  #awaitsOldKey(key: string, events: readonly QueuedEvent[]): boolean {
    const { store: { index: { moves } }, bucket } = this.#options;
    if (!events.every((it) => isDiscovery(parseEntry(it)))) return false;
    const oldKeys = moves?.listOldKeys({ bucket, key }) ?? [];
    return oldKeys.some((old) => !this.#postponed.has(key) || this.#waiting.has(old));
  }

  #isLeftToComparison(events: readonly QueuedEvent[]): boolean {
    const { coveredSequence } = this.#options.catchUp;
    return events.every((it) =>
      parseInt(it.sequencer, 16) <= coveredSequence && isDiscovery(parseEntry(it))
    );
  }

  /** Returns whether the key may be one half of a move, whose other half only a search can find. */
  #awaitsSearch(key: string, events: readonly QueuedEvent[]): boolean {
    const { scan, progress } = this.#options;
    for (const [at, event] of events.entries()) {
      const entry = parseEntry(event);
      if (entry.kind !== "missing" && !isDiscovery(entry)) continue;
      // Each search finds a growing file changed again, so it would wait forever.
      const mayBeGrowing = at > 0 && entry.kind === "found";
      if (mayBeGrowing && this.#hasWaitedEnough(key, events)) continue;
      const mustWait = entry.kind === "missing" || entry.size > REUSED_BYTES_MIN;
      if (!mustWait && progress.comparedMs === 0) continue;
      const mayWait = mustWait || scan?.pairsSoon === true;
      const isPending = scan?.ensureSearched(event) === false;
      if (isPending && entry.kind === "found" && !mayBeGrowing) noteFoundFiles(progress);
      if (entry.kind === "missing" || (isPending && mayWait)) {
        return isPending;
      }
    }
    return false;
  }

  #hasWaitedEnough(key: string, events: readonly QueuedEvent[]): boolean {
    const [first] = events;
    return events.length >= GROWING_SEARCHES_MAX || this.isPaced(key) ||
      (first !== undefined && this.#options.scan?.isUrgent(first) === true);
  }

  /** Waits for a free slot, and then copies the key in the background. */
  async #start(key: string, events: readonly QueuedEvent[]): Promise<true> {
    const { copier, background, progress, scan, timers, signal } = this.#options;
    const entries = events.map(parseEntry);
    const dirty = mergeEntries(key, entries);
    if (entries.some((it) => it.kind === "found" && !isDiscovery(it))) {
      noteFoundFiles(progress);
    }
    const isLarge = entries.some(({ size }) => size > REPLICATION_LARGE_BYTES_MIN);
    const isSmall = dirty.kind === "write" &&
      entries.every(({ size }) => size <= REMOTE_OPTIMISTIC_BYTES_MAX);
    const slot = isLarge
      ? await this.#largeSlots.acquire(1, signal)
      : await this.#takeSlots(isSmall ? 1 : REPLICATION_SMALL_PER_SLOT);
    this.#busy.add(key);
    background.run("replication copies", async () => {
      using _slot = slot;
      if (!await copier.sync(dirty)) {
        this.#busy.delete(key);
        return;
      }
      // In a cluster, nothing grows in place, and a wait on another node could not end a pause.
      if (scan !== undefined) this.#backoff.noteCopy(key, entries, timers.elapsed());
      this.#hurried.delete(key);
      this.#finished.push(...events);
      this.#latestMs = Math.max(this.#latestMs, ...entries.map(({ timeMs }) => timeMs));
      // A recorder would count the object as unsent for as long as its entries are queued.
      if (copier.isRecorder) await this.#removeFinished();
    });
    return true;
  }

  /**
   * Lets half of the slots become free before it refills them, if the target shares its syncs. The
   * keys of such a batch take each step together. Keys that start one by one drift apart, and then
   * each needs its own commits and directory syncs.
   */
  async #takeSlots(count: number): Promise<Disposable> {
    const { destination, signal } = this.#options;
    const slots = this.#slots;
    const taken = slots.tryAcquire(count);
    if (taken !== undefined) return taken;
    if (destination.sharesSyncs) (await slots.acquire(slots.total / 2, signal))[Symbol.dispose]();
    return await slots.acquire(count, signal);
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

function isDiscovery({ kind, replacedMs }: QueueEntry): boolean {
  return kind === "found" && replacedMs === undefined;
}
