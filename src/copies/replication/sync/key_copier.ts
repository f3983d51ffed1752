/**
 * Brings single keys up to date on one target, and decides what a failure means. An outage of
 * either side pauses all work. A failure of one object is recorded and retried with backoff.
 */

import { LRUCache } from "lru-cache";
import { hash } from "node:crypto";
import { backoffMs } from "../../../base/async/backoff.ts";
import { inTimeSlice } from "../../../base/async/batch_slices.ts";
import { eachLimited } from "../../../base/async/concurrency.ts";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { sleep, type Timers } from "../../../base/async/timers.ts";
import { messageOf, S3Error } from "../../../base/errors.ts";
import type { Log } from "../../../base/log.ts";
import { DamagedBytes } from "../../../store/encryption/decrypt_range.ts";
import {
  type ChangeKind,
  matchRemovals,
  mergeKinds,
  queueOf,
} from "../../../store/rules/replication_queue.ts";
import { parseObjectPath } from "../../../store/names.ts";
import { isRecorder } from "../../../store/quota.ts";
import {
  findRule,
  followsRemovals,
  holdsVersions,
  keepSettingsOf,
  SOURCE_MISSING,
} from "../../../store/rules/replication_targets.ts";
import { isTargetFull, RemoteError } from "../../remote/remote_error.ts";
import type { CopyResult } from "../../remote/copy_object.ts";
import type { PinnedObject, VersionAddress } from "../../../store/object_store.ts";
import { type CopyOptions, type OpenTarget, usePastOf } from "../targets/destination.ts";
import { addMovedBuckets, listIdleUploads, type Progress } from "../targets/progress.ts";
import {
  countUnlisted,
  type DirtyKey,
  type Failure,
  hasDeletion,
  listFailure,
  removeFailure,
} from "../targets/failures.ts";
import { PastManifest } from "../past/past_manifest.ts";
import { earliest, type Timing } from "../past/key_past.ts";
import { loadCoverage, openGap } from "./queue_gaps.ts";
import { keepArrival, type Keeping, keepPast, type PastUsage } from "../past/past_keeper.ts";
import type { Holds } from "../targets/holds.ts";
import { isInDoubt, placeReading, placeTiming } from "../past/past_clock.ts";
import type { DailyWindow } from "../../../jobs/daily_window.ts";
import { isInterruption, PartialUploads } from "../../remote/partial_uploads.ts";
import { RecorderWindow } from "./recorder_window.ts";
import { discardUpload, isResumable } from "./abandoned_uploads.ts";
import type { CopyRecord } from "../targets/progress_records.ts";

export const REPLICATION_CONCURRENCY = 32; // objects copied at the same time
const REPLICATION_REASON_CHARS_MAX = 300;
/** The removals that one failure retains. The versions of earlier ones stay on the target. */
const FAILED_REMOVALS_MAX = 1000;
export const REPLICATION_RETRY_MS = 250; // the first delay of each exponential backoff
/** The longest delay between probes of a target that is down. */
export const REPLICATION_PROBE_MS_MAX = 10_000;
const REPLICATION_OBJECT_RETRY_MS_MAX = 900_000;

/** The state that the components of one `Replicator` share. */
export interface TargetContext extends OpenTarget {
  readonly progress: Progress;
  readonly holds: Holds;
  readonly timers: Timers;
  readonly log: Log;
  readonly signal: AbortSignal;
  /** The time of day for routine comparisons, manifests and the expiry. */
  readonly window?: DailyWindow | undefined;
  /** Returns whether this node is still responsible for the bucket. */
  readonly isOwn?: (bucket: string) => boolean;
  /** Receives the copied keys whose files have an earlier date than their objects. */
  readonly onDated?: (key: string) => void;
}

/** The result of a sync. "failed" is recorded in the progress, and "interrupted" is not. */
type Outcome = "synced" | "failed" | "interrupted";

interface Arrival {
  /** The object that the key had before the sync. */
  readonly state: string | undefined;
  readonly outcome: Promise<Outcome>;
}

/** The number of listed uploads beyond which a failed one is deleted instead of kept. */
const UPLOADS_MAX = 200;
const ARRIVALS_MAX = 50_000;
/** The errors for bytes that differ from their hash, here and on the target. */
const MISMATCH_CODES = ["SourceDamaged", "BadDigest"];
const NOT_OWN = "this node is no longer responsible for the bucket";
const SUPERSEDED = "the target has another object that is not older, and it was left in place: " +
  "get that one with zs3 restore BUCKET/KEY --from=TARGET --to=DIR, and upload the right one";

export class KeyCopier {
  readonly #context: TargetContext;
  readonly #record: CopyRecord;
  readonly #saveProgress: () => Promise<void>;
  /** Serializes the work on each key, so that an older state never lands after a newer one. */
  readonly #keys = new KeyedQueue();
  /** Excludes the expiry from a transfer. Unlike `#keys`, it is not held during an outage. */
  readonly #transfers = new KeyedQueue();
  /** The new keys of moves whose last sync has served only one of the two entries. */
  readonly #arrivals = new LRUCache<string, Arrival>({
    maxSize: ARRIVALS_MAX,
    sizeCalculation: () => 1,
  });
  readonly #window: RecorderWindow;
  #loading: Promise<void> | undefined;
  #probing: Promise<string | undefined> | undefined;
  #pausing: Promise<void> | undefined;
  /** Whether the next probe must write, and the refusal for lack of space that caused that. */
  #wasFull = false;
  #lastFull: unknown;
  /** The number of pauses since the last success, which determines the backoff. */
  #pauses = 0;
  /** The number of transfers that have ended. */
  transfers = 0;
  readonly manifest: PastManifest;
  readonly uploads: PartialUploads;

  constructor(context: TargetContext, saveProgress: () => Promise<void>) {
    this.#context = context;
    this.#record = context.progress;
    // The probes of this copier find a stored outage again if it still lasts.
    this.#record.outage = undefined;
    this.#saveProgress = saveProgress;
    this.#window = new RecorderWindow(context);
    this.manifest = new PastManifest(context.progress.past, saveProgress);
    this.uploads = new PartialUploads(context.progress, saveProgress);
  }

  /** Whether the bucket drops unsent objects. */
  get isRecorder(): boolean {
    const { store, bucket } = this.#context;
    return isRecorder(store.knownSettings(bucket));
  }

  /** Returns whether a recorder's key is being sent. */
  isInFlight(key: string): boolean {
    return this.#window.has(key);
  }

  /** Resolves when no outage is known. */
  async ready(): Promise<void> {
    await this.#pausing;
  }

  /** Reads the coverage of the past once, because it determines how changes are dated. */
  loadCoverage(): Promise<void> {
    return this.#loading ??= loadCoverage(this.#context).catch((error) => {
      this.#loading = undefined;
      throw error;
    });
  }

  /**
   * Makes the target match the key's current state, or records a failure in the progress. Returns
   * false if it did neither, and the caller must try again. Never rejects.
   */
  async sync(dirty: DirtyKey): Promise<boolean> {
    return await inTimeSlice(() => this.#syncWithMove(dirty)) !== "interrupted";
  }

  async #syncWithMove(dirty: DirtyKey): Promise<Outcome> {
    const { store: { index }, bucket, target, destination, progress } = this.#context;
    const isQueued = dirty.changesMs?.length === 1 && !("attempts" in dirty);
    if (dirty.kind === "found" && !dirty.wasDisplaced && isQueued) {
      const oldKeys = index.moves?.listOldKeys({ bucket, key: dirty.key }) ?? [];
      const sync = async () => this.#syncArrival(dirty, await this.#describe(dirty.key));
      if (oldKeys.length > 0) return await destination.sharingLookups([dirty.key], sync);
    }
    const hasVanished = dirty.kind === "missing" || dirty.hasVanished;
    // A rename reaches a target that holds only current objects as a plain deletion.
    const mayBeMoved = hasVanished ||
      (dirty.kind === "delete" ? !holdsVersions(target) : dirty.wasDisplaced);
    const key = mayBeMoved ? index.moves?.findNewKey({ bucket, key: dirty.key }) : undefined;
    if (key === undefined) {
      // Most lookups of a new key find nothing. In a cluster, another node may have written it.
      const isNew = progress.comparedMs === 0 || (dirty.kind === "found" && !dirty.wasDisplaced);
      const sync = (): Promise<Outcome> => this.#sync(dirty);
      return await (isNew && index.moves ? destination.sharingLookups([dirty.key], sync) : sync());
    }
    // The new key goes first, because it takes its content from the copy of the old one.
    const { changesMs, unseenMs } = dirty;
    const arrival = { key, kind: "found", changesMs: changesMs?.slice(-1), unseenMs } as const;
    const state = await this.#describe(key);
    const isMoved = state !== undefined && !await this.#describe(dirty.key);
    return await destination.sharingLookups([key, dirty.key], async () => {
      const outcome = isMoved ? await this.#syncArrival(arrival, state) : "synced";
      if (outcome === "interrupted") return outcome;
      if (outcome === "synced") {
        const { movedTo = hasVanished ? `${bucket}/${key}` : undefined } = dirty;
        return await this.#sync({ ...dirty, isMoved, movedTo });
      }
      // The old key has the only copy of the file, so it fails too, and is retried.
      const reason = `it was moved to ${JSON.stringify(key)}, which could not be copied`;
      return await this.#sync(dirty, new RemoteError("MoveIncomplete", reason));
    });
  }

  /** Copies the new key of a move once, although the entries of both keys ask for that. */
  async #syncArrival(arrival: DirtyKey, state: Arrival["state"]): Promise<Outcome> {
    const { key } = arrival;
    const earlier = this.#arrivals.peek(key);
    if (earlier !== undefined && earlier.state === state) {
      this.#arrivals.delete(key);
      if (await earlier.outcome !== "interrupted") return await earlier.outcome;
    }
    const outcome = this.#sync(arrival);
    this.#arrivals.set(key, { state, outcome });
    return await outcome;
  }

  /** Returns a hash of the key's current object, or undefined if none can be found. */
  async #describe(key: string): Promise<string | undefined> {
    const { store: { index }, bucket } = this.#context;
    const found = await index.find({ bucket, key }).catch(() => {});
    return found?.kind === "object" ? hash("md5", JSON.stringify(found.info)) : undefined;
  }

  /**
   * Records `obstacle` as the failure of the key, if there is one, and copies the key otherwise.
   */
  #sync(dirty: DirtyKey, obstacle?: Error): Promise<Outcome> {
    const { progress, signal } = this.#context;
    this.#arrivals.delete(dirty.key);
    return this.#keys.run(dirty.key, async () => {
      // The key may change again during an outage, so the caller must read its entries again.
      const isOutdated = this.#pausing !== undefined && progress.past !== undefined;
      await this.#pausing;
      using inFlight = this.isRecorder ? await this.#window.enter(dirty.key) : undefined;
      // An outage may have begun while the key waited for its turn.
      if (inFlight !== undefined && this.#pausing !== undefined) return "interrupted";
      if (signal.aborted || isOutdated) return "interrupted";
      const failed = progress.failures.find(({ key }) => key === dirty.key);
      // An update must not cancel a deletion that is still waiting for its retry.
      const kind = failed && (failed.kind === "delete" || dirty.kind === "missing")
        ? mergeKinds(failed.kind, dirty.kind)
        : dirty.kind;
      const changesMs = [...failed?.changesMs ?? [], ...dirty.changesMs ?? []];
      const wasDisplaced = failed?.wasDisplaced || dirty.wasDisplaced;
      let work: DirtyKey = {
        key: dirty.key,
        kind,
        isDamaged: failed?.isDamaged,
        changesMs,
        wasDisplaced,
        removals: [...new Set([...failed?.removals ?? [], ...dirty.removals ?? []])],
        isMoved: dirty.isMoved,
        movedTo: failed?.movedTo ?? dirty.movedTo,
        hasVanished: failed?.hasVanished || dirty.hasVanished,
        unseenMs: earliest([failed?.unseenMs, dirty.unseenMs]),
        writtenMs: (dirty.changesMs?.length ? dirty : failed)?.writtenMs,
      };
      try {
        await this.loadCoverage();
        const unqueuedMs = earliest([failed, dirty, progress.past].map((it) => it?.unqueuedMs));
        work = { ...work, unqueuedMs };
        if (obstacle !== undefined) throw obstacle;
        if (work.movedTo !== undefined) await this.#noteMove(work.movedTo);
        const transfer = this.exclusively(work.key, () => this.#resume(work));
        await transfer.finally(() => this.transfers++);
        if (await this.#isDatedWrite(work)) this.#context.onDated?.(work.key);
        // Damage that was reported during the transfer has replaced `failed`, and stays.
        if (failed !== undefined) removeFailure(progress, failed);
        this.#pauses = 0;
        return "synced";
      } catch (error) {
        const isNoted = !signal.aborted &&
          await this.#noteError(work, error, failed?.attempts ?? 0);
        return isNoted ? "failed" : "interrupted";
      }
    });
  }

  /** Runs `work` while the key is not being copied. */
  exclusively(key: string, work: () => Promise<void>): Promise<void> {
    const { bucket, isOwn } = this.#context;
    const refuse = () => Promise.reject(new S3Error("ServiceUnavailable", { message: NOT_OWN }));
    return this.#transfers.run(key, () => isOwn?.(bucket) === false ? refuse() : work());
  }

  /** Returns the settings for changing the past now. It places `timing` in the sequence. */
  keepingOf(usage: PastUsage, timing: Timing = {}): Keeping {
    const { target, holds } = this.#context;
    const { clock, readClock } = holds;
    const settings = { keepMs: 0, ...keepSettingsOf(target), readClock, manifest: this.manifest };
    return { ...placeTiming(clock, timing), ...settings, nowMs: clock.nowMs, usage };
  }

  /** Retries the recorded failures whose backoff has expired. */
  async retryFailures(): Promise<void> {
    const { progress, timers } = this.#context;
    const due = progress.failures.filter((failure) => isRetryDue(failure, timers.now()));
    await eachLimited(due, REPLICATION_CONCURRENCY, async (failure) => {
      if (progress.failures.includes(failure)) await this.sync(failure);
    });
  }

  /**
   * Deletes what is left of the uploads that nothing continues, as after a deletion and a restart.
   */
  async discardIdleUploads(): Promise<void> {
    const { store, bucket, target, progress, timers, signal } = this.#context;
    for (const upload of listIdleUploads(progress)) {
      await this.exclusively(upload.key, async () => {
        const queued = await store.index.listEvents(queueOf(bucket, target.id), 1);
        if (queued.length > 0 || !listIdleUploads(progress).includes(upload)) return;
        await discardUpload(this.#context, this.uploads, upload);
      }).catch(async () => {
        if (signal.aborted || await this.pauseIfDown()) return;
        await sleep(timers, REPLICATION_OBJECT_RETRY_MS_MAX, signal);
      });
    }
  }

  /** Probes both sides. If one is unavailable, pauses all work until it is back. */
  async pauseIfDown(): Promise<boolean> {
    const outage = await this.#probe();
    if (outage !== undefined) this.#pause(outage);
    return outage !== undefined;
  }

  /** Returns whether a request has written a file whose date only the past's record can hold. */
  async #isDatedWrite({ key, kind, changesMs }: DirtyKey): Promise<boolean> {
    const { store: { index }, bucket, progress } = this.#context;
    const isRequested = (kind === "write" || kind === "update") && Boolean(changesMs?.length);
    if (!isRequested || !progress.past || !index.tree?.findServedFolder(bucket)) return false;
    const found = await index.find({ bucket, key }).catch(() => {});
    return found?.kind === "object" && index.tree.findMtime(found.info) < found.info.modifiedMs;
  }

  /** Stores the bucket that a file has left for, before the move's entry leaves the queue. */
  async #noteMove(movedTo: string): Promise<void> {
    const { bucket: own, progress } = this.#context;
    const { bucket } = parseObjectPath(movedTo);
    if (bucket !== own && addMovedBuckets(progress, [bucket])) await this.#saveProgress();
  }

  /** Runs the transfer, and keeps only those uploads of the key that can be continued. */
  async #resume(work: DirtyKey): Promise<void> {
    const { store, bucket } = this.#context;
    const { uploads } = this;
    const discard = async (isAll: boolean): Promise<void> => {
      for (const upload of uploads.all.filter(({ key }) => key === work.key)) {
        if (!isAll && await isResumable(store, bucket, upload)) continue;
        await discardUpload(this.#context, uploads, upload);
      }
    };
    // A failure must not hold up the copy, and `discardIdleUploads` tries again.
    if (uploads.all.length > 0) await discard(false).catch(() => {});
    try {
      await this.#transfer(work);
    } catch (error) {
      const isKept = isInterruption(error) && uploads.all.length <= UPLOADS_MAX;
      if (!isKept) await discard(true).catch(() => {});
      throw error;
    }
  }

  async #transfer({ key, kind, isDamaged, removals = [], ...timing }: DirtyKey): Promise<void> {
    const { store, bucket, target, progress } = this.#context;
    const rule = findRule(target, key);
    if (rule === undefined) return;
    const { past: usage } = progress;
    // Several changes keep the kind of a write even if the file disappeared last.
    const isWrite = (kind === "write" || kind === "found") && timing.changesMs?.length === 1;
    const isLost = !isWrite && kind !== "delete" && (kind === "missing" || timing.wasDisplaced);
    const keeping = usage?.keepMs
      ? { ...this.keepingOf(usage, timing), isWrite, isLost }
      : undefined;
    // A removal by hand counts as a deletion if it was seen, and if the past keeps its content.
    const isFollowed = followsRemovals(target) && Boolean(timing.changesMs?.length);
    const isGone = isFollowed && isLost === true && !await this.#exists(key);
    // Any other missing file may have been lost, so its copy stays and only the absence is dated.
    if (kind === "missing" && !isGone) return keeping && await this.#recordMissing(key, keeping);
    const pinned = kind === "delete" || isGone ? undefined : await this.#pin(key);
    if (keeping && !isGone) await this.#recordArrival({ bucket, key, pinned }, kind, keeping);
    const mayDelete = (kind === "delete" || isGone) && rule.copiesDeletions;
    // Without versioning, all writes share one id, so only the last change counts.
    const namesVersions = (mayDelete || removals.length > 0) &&
      (await store.findBucket(bucket))?.versioning !== undefined;
    const isDeleted = namesVersions ? matchRemovals(removals, isFollowed) : () => mayDelete;
    const isUpdate = kind === "update";
    const options = { mayDelete, isDeleted, isResend: isDamaged === true, isUpdate, keeping };
    const { outcome, bytes } = await this.#copy(key, { ...options, uploads: this.uploads, pinned });
    if (outcome === "newer") throw new RemoteError("Superseded", SUPERSEDED);
    if (outcome === "copied") this.#record.copiedObjects++;
    this.#record.copiedBytes += bytes;
  }

  /** Returns the key's object, if the server has files that can grow while they are copied. */
  async #pin(key: string): Promise<PinnedObject | undefined> {
    const { store: { index }, bucket } = this.#context;
    // The copy meets any error again, and knows which ones to tolerate.
    const found = index.tree && await index.find({ bucket, key }).catch(() => {});
    return found?.kind === "object" ? found : undefined;
  }

  /** Copies the key, and starts again if its pinned file was rewritten instead of appended to. */
  async #copy(key: string, options: CopyOptions): Promise<CopyResult> {
    const { destination } = this.#context;
    try {
      return await destination.copy(key, options);
    } catch (error) {
      const isMismatch = error instanceof RemoteError && MISMATCH_CODES.includes(error.code);
      const pinned = isMismatch && options.pinned ? await this.#pin(key) : undefined;
      if (pinned === undefined || pinned.info.etag === options.pinned?.info.etag) throw error;
      return await destination.copy(key, { ...options, pinned });
    }
  }

  /** Dates a new key after the first copy, unless the time of its object is known to do that. */
  async #recordArrival(address: VersionAddress, kind: ChangeKind, keeping: Keeping): Promise<void> {
    const { store, destination, progress, holds } = this.#context;
    const { changesMs = [], unqueuedMs } = keeping;
    const firstMs = Math.min(unqueuedMs ?? Infinity, ...changesMs);
    const completeMs = progress.past?.coverage?.completeMs ?? Infinity;
    // A sync without any time replaces a lost copy.
    if (firstMs === Infinity || firstMs < completeMs || (kind === "update" && !unqueuedMs)) return;
    const found = address.pinned ? undefined : await store.index.find(address);
    const info = found?.kind === "object" ? found.info : address.pinned?.info;
    if (info === undefined) return;
    const { clock } = holds;
    const { modifiedMs, arrivedMs } = info;
    // An upload that release 1.0.0-rc.1 has queued can have the date of its file.
    const isDated = arrivedMs !== firstMs && modifiedMs <= firstMs &&
      placeReading(clock, modifiedMs) === modifiedMs &&
      !isInDoubt(clock);
    if (kind !== "found" && unqueuedMs === undefined && isDated) return;
    await usePastOf(destination, (storage) => keepArrival(storage, info, keeping));
  }

  /** Records the absence in the past. The copy stays, because the file may have been lost. */
  async #recordMissing(key: string, keeping: Keeping): Promise<void> {
    const { destination } = this.#context;
    // The entry of the return follows that of the removal, and ends the absence.
    if (!keeping.changesMs?.length && await this.#exists(key)) return;
    const change = { key, next: undefined, isDestructive: false };
    await usePastOf(destination, (storage) => keepPast(storage, change, keeping));
  }

  async #exists(key: string): Promise<boolean> {
    const { store, bucket } = this.#context;
    return (await store.index.find({ bucket, key }))?.kind === "object";
  }

  async #noteError(dirty: DirtyKey, error: unknown, attempts: number): Promise<boolean> {
    const { key } = dirty;
    const { store, bucket, progress, timers, signal } = this.#context;
    const isDamaged = error instanceof DamagedBytes ||
      (error instanceof RemoteError && error.code === "SourceDamaged");
    // The store records the damage when it sees it, and then stops serving the object.
    if (isDamaged) await store.verify({ bucket, key }).catch(() => {});
    const isPermanent = error instanceof RemoteError && !error.isRetryable;
    const mayBeDown = this.#noteFull(error) || !isPermanent;
    if ((mayBeDown && await this.pauseIfDown()) || signal.aborted) return false;
    const reason = reasonOf(error);
    const retryAtMs = timers.now() +
      backoffMs(attempts, REPLICATION_RETRY_MS, REPLICATION_OBJECT_RETRY_MS_MAX);
    const changesMs = dirty.changesMs?.filter((_, at, all) => at === 0 || at === all.length - 1);
    const removals = dirty.removals?.slice(-FAILED_REMOVALS_MAX) ?? [];
    const details = { changesMs, removals, reason, ...(isTargetFull(error) && { isFull: true }) };
    const failure = { ...dirty, ...details, attempts: attempts + 1, retryAtMs };
    if (listFailure(progress, failure)) return true;
    // So many temporary failures suggest a target that answers reads but refuses writes.
    if (!isPermanent) this.#pause(reason);
    // A comparison finds an unsent write again, but not a deletion, which therefore stays queued.
    if (hasDeletion(dirty) && !isPermanent) return false;
    countUnlisted(progress, dirty);
    if (dirty.changesMs?.[0] !== undefined) {
      openGap(progress.past, dirty.unseenMs ?? dirty.changesMs[0]);
    }
    return true;
  }

  /** Returns whether the error is a new refusal by a full target, which a pause would spare. */
  #noteFull(error: unknown): boolean {
    const { rules, keepMs } = this.#context.target;
    // The queue may hold the deletions that make room.
    const needsQueue = !keepMs && rules.some(({ copiesDeletions }) => copiesDeletions);
    if (!isTargetFull(error) || needsQueue) return false;
    // The client repeats the last refusal instead of sending an upload that is as large.
    this.#wasFull ||= error !== this.#lastFull;
    this.#lastFull = error;
    return this.#wasFull;
  }

  #pause(reason: string): void {
    this.#pausing ??= this.#awaitRecovery(reason).finally(() => this.#pausing = undefined);
  }

  async #awaitRecovery(first: string): Promise<void> {
    const { bucket, target, log, signal } = this.#context;
    const name = `replication of ${bucket} to ${target.url}`;
    let isLogged = false;
    for (let reason: string | undefined = first; reason !== undefined;) {
      this.#record.outage = reason;
      await pauseBeforeRetry(this.#context, this.#pauses++);
      reason = await this.#probe();
      if (signal.aborted) return;
      if (reason !== undefined && !isLogged) log.notice(`${name} is interrupted: ${reason}`);
      isLogged ||= reason !== undefined;
    }
    this.#record.outage = undefined;
    if (isLogged) log.notice(`${name} has resumed`);
  }

  /** Returns the reason why nothing can be copied, if any. Concurrent calls share one probe. */
  #probe(): Promise<string | undefined> {
    return this.#probing ??= this.#findOutage().catch(reasonOf)
      .finally(() => this.#probing = undefined);
  }

  async #findOutage(): Promise<string | undefined> {
    const { store, bucket, destination } = this.#context;
    if (this.#context.isOwn?.(bucket) === false) return NOT_OWN;
    const found = await store.findBucket(bucket);
    if (found === undefined || found.isMissing) return SOURCE_MISSING;
    await destination.ping({ isSingleAttempt: true, wasFull: this.#wasFull });
    this.#wasFull = false;
    return await store.findOutage("reads");
  }
}

export function pauseBeforeRetry(
  { timers, signal }: TargetContext,
  retries: number,
): Promise<void> {
  return sleep(timers, backoffMs(retries, REPLICATION_RETRY_MS, REPLICATION_PROBE_MS_MAX), signal);
}

/** Counts a time beyond the longest backoff as due, because a wrong clock has set it. */
export function isRetryDue({ retryAtMs }: Failure, nowMs: number): boolean {
  return retryAtMs <= nowMs || retryAtMs > nowMs + 2 * REPLICATION_OBJECT_RETRY_MS_MAX;
}

export function reasonOf(error: unknown): string {
  return messageOf(error).slice(0, REPLICATION_REASON_CHARS_MAX);
}
