/** Maintains the past of one target in the background: the bucket's record, and the expiry. */

import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "../../../base/async/backoff.ts";
import { DAY_MS, HOUR_MS } from "../../../base/quantities.ts";
import type { FolderScope } from "../../../store/folder_tree.ts";
import { COUNTED_QUEUE } from "../../../store/rules/replication_queue.ts";
import {
  findRule,
  followsRemovals,
  keepSettingsOf,
} from "../../../store/rules/replication_targets.ts";
import { admits, type DailyWindow, windowFor } from "../../../jobs/daily_window.ts";
import {
  type KeyCopier,
  reasonOf,
  REPLICATION_PROBE_MS_MAX,
  type TargetContext,
} from "./key_copier.ts";
import type { PastProgress, Progress } from "../targets/progress.ts";
import { encodeDocument } from "../format/reserved_objects.ts";
import { BUCKET_PAST, type BucketPast, type Folders, updateFolders } from "../past/bucket_past.ts";
import { stateIdOf } from "../past/key_past.ts";
import { clearSchedule, isCopied, keepPast, replaceUsage } from "../past/past_keeper.ts";
import { findBucketPast, findIntactPast, type PastStorage } from "../past/past_storage.ts";
import { type Holds, unexplainedRemoval } from "../targets/holds.ts";
import { expireKeys, type Expiry } from "../past/expiry.ts";
import { nextBucketPast, placeTimes, recordedHorizonMs } from "../past/next_bucket_past.ts";
import { placeReading } from "../past/past_clock.ts";
import { AGELESS } from "../past/retention.ts";
import { findChangedFolders, listCovered, noteFoldersRecorded } from "./folder_hashes.ts";
import { readQueue } from "./lost_copies.ts";
import { INSPECT_CONCURRENCY, listExtras, type PastDestination } from "../targets/destination.ts";
import { eachLimited } from "../../../base/async/concurrency.ts";
import type { Version } from "../../../store/model.ts";
import type { ChangeCounter } from "./change_counter.ts";
import { findQueuedMs } from "./queue_drain.ts";
import type { UpkeepRecord } from "../targets/progress_records.ts";
import { renewManifest } from "./update_manifest.ts";
import { noteCoverageDue, noteCoverageRecorded } from "./queue_gaps.ts";

const COUNT_BYTES_MIN = 1_000_000;
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 900_000;
/** The interval at which the manifest of the past is saved while changes are queued. */
const MANIFEST_MS = 10_000;

export interface PastUpkeepOptions extends TargetContext {
  readonly destination: PastDestination;
  readonly copier: KeyCopier;
  readonly counter: ChangeCounter;
  readonly past: PastProgress;
  /** Makes the progress durable. */
  readonly save: () => Promise<void>;
}

/** Returns whether the bucket's record must be written, the copy counted, or states dropped. */
export function isUpkeepDue(
  progress: Progress,
  window: DailyWindow | undefined,
  holds: Holds,
): boolean {
  return isRecordDue(progress) || isCountDue(progress) || isExpiryDue(progress, window, holds);
}

export function isRecordDue({ past }: Progress): boolean {
  return past !== undefined && (isManifestStale(past) || hasNewRecord(past));
}

function isManifestStale({ keepMs, manifest }: PastProgress): boolean {
  return keepMs > 0 && manifest !== "current";
}

export function hasNewRecord({ sinceMs, hasNewCoverage, foldersChangedMs }: PastProgress): boolean {
  return sinceMs === undefined || hasNewCoverage === true || foldersChangedMs !== undefined;
}

/** Each count lists the whole copy, so it waits for a pause and for a growth of a tenth. */
function isCountDue({ past, copiedBytes, isBehind, outage }: Progress): boolean {
  if (!past?.keepMs || isBehind || outage !== undefined) return false;
  const { bytes, storedBytes = 0, countedBytes = Infinity } = past;
  return bytes + copiedBytes - countedBytes > Math.max(storedBytes / 10, COUNT_BYTES_MIN);
}

/** A crash can lose `dueMs`, so each comparison is followed by an expiry too. */
function isExpiryDue(
  { past, comparedMs, syncedMs }: Progress,
  window: DailyWindow | undefined,
  holds: Holds,
): boolean {
  if (past === undefined) return false;
  const { expiredMs, keepMs } = past;
  const { nowMs } = holds.clock;
  if (expiredMs === undefined || past.revision !== holds.revision) return true;
  if (expiredMs < comparedMs && comparedMs <= nowMs) return true;
  // A run starts after the window opens, so a full day would skip every other opening.
  const pauseMs = window === undefined ? DAY_MS : DAY_MS / 2;
  // New objects are counted once a day, even if nothing expires.
  const dueMs = Math.min(
    past.dueMs ?? Infinity,
    keepMs && syncedMs > expiredMs ? expiredMs + pauseMs : Infinity,
  );
  if (dueMs === Infinity) return false;
  const nextMs = Math.max(dueMs, expiredMs + Math.min(keepMs || pauseMs, pauseMs));
  return admits(window && windowFor(window, keepMs), nextMs, nowMs);
}

export class PastUpkeep {
  readonly #options: PastUpkeepOptions;
  readonly #record: UpkeepRecord;
  /** The record that the target has, once it has been read. */
  #bucketPast: BucketPast | undefined;
  #retry = { failures: 0, atMs: -Infinity };
  /** The horizon up to which `makeRoom` has deleted. */
  #roomMs = -Infinity;
  #manifestMs = -Infinity;

  constructor(options: PastUpkeepOptions) {
    this.#options = options;
    this.#record = options.past;
  }

  /** Does the work that is due, and sends no request otherwise. */
  async run(): Promise<void> {
    const { timers, progress, past, window, copier, destination, holds, signal } = this.#options;
    if (timers.elapsed() < this.#retry.atMs) return;
    try {
      // The expiry comes first and ignores outages, because only it makes room on a full target.
      if (isExpiryDue(progress, window, holds)) {
        const { revision } = holds;
        const expiry = await this.#planExpiry();
        const expire = (plan: Expiry) => destination.usePast((it) => this.#expire(it, plan));
        await expire(expiry).catch(async (error) => {
          signal.throwIfAborted();
          if (progress.outage === undefined || !await this.#makeRoom(expiry)) throw error;
          await expire(await this.#planExpiry());
        });
        this.#record.expiredMs = expiry.nowMs;
        this.#record.revision = revision;
      }
      if (hasNewRecord(past) && progress.outage === undefined) {
        await destination.usePast((storage) => this.#writeRecord(storage));
      }
      if (isManifestStale(past) && progress.outage === undefined && await this.#isManifestDue()) {
        await destination.usePast((storage) => this.#saveManifest(storage));
      }
      if (isCountDue(progress) && await findQueuedMs(this.#options) === Infinity) {
        await destination.usePast((storage) => this.#count(storage));
      }
      this.#record.error = undefined;
      this.#retry.failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      const isDown = await copier.pauseIfDown();
      if (!isDown) this.#record.error = reasonOf(error);
      const msMax = isDown ? REPLICATION_PROBE_MS_MAX : RETRY_MS_MAX;
      this.#retry.atMs = timers.elapsed() + backoffMs(this.#retry.failures++, RETRY_MS, msMax);
    }
  }

  async #isManifestDue(): Promise<boolean> {
    return this.#options.timers.elapsed() - this.#manifestMs >= MANIFEST_MS ||
      await findQueuedMs(this.#options) === Infinity;
  }

  async #saveManifest(storage: PastStorage, compacts = false): Promise<void> {
    const { past, copier: { manifest }, holds: { clock }, timers } = this.#options;
    if (past.keepMs) await manifest.save(storage, clock.nowMs, compacts);
    this.#manifestMs = timers.elapsed();
  }

  /** Writes the bucket's record if it has changed, and notes what the record now covers. */
  async #writeRecord(storage: PastStorage): Promise<void> {
    const { store: { index: { tree } }, bucket, target, past, progress, holds, copier } =
      this.#options;
    await copier.loadCoverage();
    const { keepMs, foldersChangedMs, coverage } = past;
    const { clock } = holds;
    const changed = past.hasTooManyFolders ? undefined : findChangedFolders(past);
    const nowMs = placeReading(clock, foldersChangedMs ?? clock.nowMs);
    const found = this.#bucketPast ?? await findBucketPast(storage);
    const old = typeof found === "object" ? placeTimes(found, clock) : undefined;
    // The horizon never moves back, because a longer --keep cannot return what has expired.
    const oldHorizonMs = recordedHorizonMs(old, clock);
    const horizonMs = Math.max(past.horizonMs ?? 0, oldHorizonMs);
    // A search reports every change of the folders, so only their expiry needs another walk.
    const isUnchanged = foldersChangedMs === undefined && !past.hasTooManyFolders &&
      horizonMs <= Math.max(old?.sinceMs ?? 0, oldHorizonMs);
    const folders = (isUnchanged && old?.folders) ||
      await this.#walkFolders(old?.folders, changed, keepMs && nowMs - horizonMs, nowMs);
    const record = nextBucketPast(old, {
      origin: storage.origin,
      ...keepSettingsOf(target),
      keepMs,
      nowMs,
      horizonMs,
      coverage,
      folders,
      syncedMs: placeReading(clock, progress.syncedMs),
      doubt: clock.doubt,
      hasRecord: found !== undefined,
      servedFolder: storage.holdsPaths ? tree?.findServedFolder(bucket) : undefined,
    });
    if (!isDeepStrictEqual(found, record)) await storage.write(BUCKET_PAST, encodeDocument(record));
    this.#bucketPast = record;
    this.#record.sinceMs = record.sinceMs;
    this.#record.horizonMs = horizonMs;
    this.#record.hasTooManyFolders = (tree && !folders) || undefined;
    noteCoverageRecorded(past, coverage);
    noteFoldersRecorded(past, foldersChangedMs);
  }

  /** Merges the present folders into `recorded`. Returns undefined for none or too many. */
  async #walkFolders(
    recorded: Folders | undefined,
    changed: FolderScope | undefined,
    ageMsMax: number,
    nowMs: number,
  ): Promise<Folders | undefined> {
    const { tree } = this.#options.store.index;
    if (tree === undefined) return undefined;
    const walk = (hasTimes: boolean, scope?: FolderScope): Promise<Folders | undefined> => {
      const listed = listCovered(tree, this.#options, hasTimes, scope);
      return updateFolders(recorded, listed, ageMsMax, nowMs, scope);
    };
    // If the record would be too large, as after an import, it omits the times of the files.
    return await walk(true, recorded && changed) ?? await walk(false);
  }

  /** Thins out and expires all keys, and counts what remains. */
  async #expire(storage: PastStorage, expiry: Expiry): Promise<void> {
    const { progress, past, copier, destination } = this.#options;
    const followsComparison = past.revision === undefined ||
      (past.expiredMs ?? 0) < progress.comparedMs;
    await this.#advanceHorizon(expiry);
    // A manifest that precedes the bucket's record is known to list the whole past.
    if (past.manifest === undefined) await this.#saveManifest(storage).catch(() => {});
    // The target may have lost the record.
    this.#bucketPast = undefined;
    // A restore must learn of the new horizon first, unless the target has no room for that yet.
    await this.#writeRecord(storage).catch(() => noteCoverageDue(past));
    clearSchedule(past);
    // Without `expiredMs`, an interrupted run is repeated.
    this.#record.expiredMs = undefined;
    const { transfers } = copier;
    const { removedBytes = 0 } = past;
    await expireKeys(storage, expiry);
    if (destination.kind === "server") await destination.deleteAbandoned(expiry.exclusively);
    await this.#saveManifest(storage, true);
    // The count corrects the usage after a crash, but it misses concurrent changes.
    const isExact = await findQueuedMs(this.#options) === Infinity &&
      copier.transfers === transfers;
    if (isExact || past.revision === undefined) replaceUsage(past, expiry.count);
    if (past.keepMs && followsComparison && !progress.isBehind) {
      await recordExtras(this.#options, storage);
    }
    if (past.keepMs) await this.#count(storage);
    if ((past.removedBytes ?? 0) < removedBytes) renewManifest(progress);
  }

  /** Stores the horizon on the server, where a verification finds it even if the target is full. */
  async #advanceHorizon({ horizon }: Expiry): Promise<void> {
    const { past, save } = this.#options;
    const { expiredMs } = horizon();
    if (expiredMs <= Math.max(past.sinceMs ?? 0, past.horizonMs ?? 0)) return;
    this.#record.horizonMs = expiredMs;
    // A server whose own disk is full must still free the target.
    await save().catch(() => {});
  }

  async #count(storage: PastStorage): Promise<void> {
    const { progress, past } = this.#options;
    const countedBytes = past.bytes + progress.copiedBytes;
    this.#record.storedBytes = await storage.measure(true);
    this.#record.countedBytes = countedBytes;
  }

  /**
   * Deletes expired content before the copy has the new horizon, so a restore may report it as
   * lost. Returns whether it ran. It reads all records, so it runs at most once per hour of the
   * horizon.
   */
  async #makeRoom(expiry: Expiry): Promise<boolean> {
    const { horizon } = expiry;
    const { destination } = this.#options;
    if (destination.kind !== "mirror") return false;
    if (horizon().expiredMs <= this.#roomMs + HOUR_MS) return false;
    await destination.makeRoom(horizon(), () => this.#advanceHorizon(expiry));
    this.#roomMs = horizon().expiredMs;
    return true;
  }

  async #planExpiry(): Promise<Expiry> {
    const { store, bucket, target, past: { keepMs }, holds, copier, signal } = this.#options;
    if ((await store.findBucket(bucket))?.isMissing) throw new Error("its directory is missing");
    const { expiredMs, dailyMs } = holds.horizonOf(bucket, keepMs);
    // An uncounted change may be part of a mass change. A queued one has no state in the past yet.
    await this.#options.counter.settle(bucket, signal);
    const queues = keepMs ? [target, COUNTED_QUEUE] : [];
    const queuedMs = await Promise.all(queues.map((it) => findQueuedMs(this.#options, it)));
    const horizon = { expiredMs: Math.min(expiredMs, Math.min(...queuedMs) - 1), dailyMs };
    return {
      ...copier.keepingOf(this.#options.past),
      count: { objects: 0, bytes: 0, removedBytes: 0 },
      signal,
      horizon: () => holds.horizonOf(bucket, keepMs) === AGELESS ? AGELESS : horizon,
      exists: async (key) => (await store.index.find({ bucket, key }))?.kind === "object",
      exclusively: (key, work) => copier.exclusively(key, work),
      confirm: (key, sinceMs) =>
        holds.confirm(unexplainedRemoval({ bucket, url: target.url }, key, sinceMs)),
    };
  }
}

/** Records the copies that only the target has, so that they are counted and can expire. */
async function recordExtras(
  { store, bucket, target, destination, progress, past, copier }: PastUpkeepOptions,
  storage: PastStorage,
): Promise<void> {
  const record = async (key: string): Promise<void> => {
    const { states: [last] = [], copy } = await findIntactPast(storage, key) ?? {};
    const isRecorded = last !== undefined && last.id === undefined && !last.isUnexplained;
    const isDue = followsRemovals(target) && isRecorded && findRule(target, key)?.copiesDeletions;
    if ((await store.index.find({ bucket, key }))?.kind === "object") return;
    const keeping = { ...copier.keepingOf(past), isLost: await isCopied(storage, key) };
    const isDeleted = ({ kind, info }: Version) => kind === "object" && stateIdOf(info) === copy;
    if (isDue) await destination.copy(key, { mayDelete: true, isDeleted, keeping });
    else await keepPast(storage, { key, next: undefined, isDestructive: false }, keeping);
  };
  for await (const keys of listExtras(destination, target)) {
    const queued = await readQueue(store, bucket, target);
    await eachLimited(keys, INSPECT_CONCURRENCY, async (key) => {
      const isPending = queued.has(key) || progress.failures.some((it) => it.key === key);
      if (!isPending) await copier.exclusively(key, () => record(key));
    });
  }
}
