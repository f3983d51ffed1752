/**
 * Brings single keys up to date on one target, and decides what a failure means. An outage of
 * either side pauses all work. A failure of one object is recorded and retried with backoff.
 */

import { backoffMs } from "../../base/async/backoff.ts";
import { eachLimited } from "../../base/async/concurrency.ts";
import { KeyedQueue } from "../../base/async/keyed_queue.ts";
import { sleep, type Timers } from "../../base/async/timers.ts";
import { messageOf, S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Log } from "../../base/log.ts";
import { DamagedBytes } from "../../store/encryption/decrypt_range.ts";
import { type ChangeKind, mergeKinds } from "../../store/rules/replication_queue.ts";
import { findRule } from "../../store/rules/replication_targets.ts";
import { RemoteError } from "../remote/remote_error.ts";
import type { OpenTarget } from "./destination.ts";
import type { Progress } from "./progress.ts";
import { earliest, type Timing } from "./past/key_past.ts";
import { loadCoverage, openGap } from "./past/queue_gaps.ts";
import { keepArrival, type Keeping, keepPast } from "./past/past_keeper.ts";

export const REPLICATION_CONCURRENCY = 32; // objects copied at the same time
const REPLICATION_REASON_CHARS_MAX = 300;
export const REPLICATION_RETRY_MS = 250; // the first delay of each exponential backoff
/** The longest delay between probes of a target that is down. */
export const REPLICATION_PROBE_MS_MAX = 10_000;
const REPLICATION_OBJECT_RETRY_MS_MAX = 900_000;

/** The state that the components of one `Replicator` share. */
export interface TargetContext extends OpenTarget {
  readonly progress: Progress;
  readonly timers: Timers;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface DirtyKey extends Timing {
  readonly key: string;
  readonly kind: ChangeKind;
  readonly isDamaged?: boolean | undefined;
}

const SUPERSEDED = "the target has another object that is not older, and it was left in place: " +
  "upload the object again to replace that one, or restore it from the target";

export class KeyCopier {
  readonly #context: TargetContext;
  /** Serializes the work on each key, so that an older state never lands after a newer one. */
  readonly #keys = new KeyedQueue();
  /** Excludes the expiry from a transfer. Unlike `#keys`, it is not held during an outage. */
  readonly #transfers = new KeyedQueue();
  #loading: Promise<void> | undefined;
  #probing: Promise<string | undefined> | undefined;
  #pausing: Promise<void> | undefined;
  /** The number of pauses since the last success, which determines the backoff. */
  #pauses = 0;

  constructor(context: TargetContext) {
    this.#context = context;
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
  sync(dirty: DirtyKey): Promise<boolean> {
    const { progress, target, signal } = this.#context;
    return this.#keys.run(dirty.key, async () => {
      // The key may change again during an outage, so the caller must read its entries again.
      const isOutdated = this.#pausing !== undefined && progress.past !== undefined;
      await this.#pausing;
      if (signal.aborted || isOutdated) return false;
      const failed = progress.failures.find(({ key }) => key === dirty.key);
      // An update must not cancel a deletion that is still waiting for its retry.
      const kind = failed && (failed.kind === "delete" || dirty.kind === "missing")
        ? mergeKinds(target, failed.kind, dirty.kind)
        : dirty.kind;
      const changesMs = [...failed?.changesMs ?? [], ...dirty.changesMs ?? []];
      const wasDisplaced = failed?.wasDisplaced || dirty.wasDisplaced;
      let work: DirtyKey = {
        key: dirty.key,
        kind,
        isDamaged: failed?.isDamaged,
        changesMs,
        wasDisplaced,
        unseenMs: earliest([failed?.unseenMs, dirty.unseenMs]),
        writtenMs: (dirty.changesMs?.length ? dirty : failed)?.writtenMs,
      };
      try {
        await this.loadCoverage();
        const unqueuedMs = earliest([failed, dirty, progress.past].map((it) => it?.unqueuedMs));
        work = { ...work, unqueuedMs };
        await this.exclusively(work.key, () => this.#transfer(work));
        if (failed !== undefined) this.#forgetFailure(dirty.key);
        this.#pauses = 0;
        return true;
      } catch (error) {
        return !signal.aborted && await this.#noteError(work, error, failed?.attempts ?? 0);
      }
    });
  }

  /** Runs `work` while the key is not being copied. */
  exclusively(key: string, work: () => Promise<void>): Promise<void> {
    return this.#transfers.run(key, work);
  }

  /** Retries the recorded failures whose backoff has expired. */
  async retryFailures(): Promise<void> {
    const { progress, timers } = this.#context;
    const due = progress.failures.filter(({ retryAtMs }) => retryAtMs <= timers.now());
    await eachLimited(due, REPLICATION_CONCURRENCY, async (failure) => {
      if (progress.failures.includes(failure)) await this.sync(failure);
    });
  }

  /** Probes both sides. If one is unavailable, pauses all work until it is back. */
  async pauseIfDown(): Promise<boolean> {
    const outage = await this.#probe();
    if (outage !== undefined) this.#pause(outage);
    return outage !== undefined;
  }

  async #transfer({ key, kind, isDamaged, ...timing }: DirtyKey): Promise<void> {
    const { target, destination, progress, timers } = this.#context;
    const rule = findRule(target, key);
    if (rule === undefined) return;
    const { past: usage } = progress;
    // Several changes keep the kind of a write even if the file disappeared last.
    const isWrite = (kind === "write" || kind === "found") && timing.changesMs?.length === 1;
    const keeping = usage?.keepMs
      ? { keepMs: usage.keepMs, nowMs: timers.now(), ...timing, isWrite, usage }
      : undefined;
    if (kind === "missing") return keeping && await this.#recordMissing(key, keeping);
    if (keeping) await this.#recordArrival(key, kind, keeping);
    const mayDelete = kind === "delete" && rule.copiesDeletions;
    const { outcome, bytes } = await destination.copy(key, mayDelete, isDamaged, keeping);
    if (outcome === "newer") throw new RemoteError("Superseded", SUPERSEDED);
    if (outcome === "copied") progress.copiedObjects++;
    progress.copiedBytes += bytes;
  }

  /** Dates a new key after the first copy, unless the time of its object is known to do that. */
  async #recordArrival(key: string, kind: ChangeKind, keeping: Keeping): Promise<void> {
    const { store, bucket, destination, progress } = this.#context;
    const { changesMs = [], unqueuedMs } = keeping;
    const firstMs = Math.min(unqueuedMs ?? Infinity, ...changesMs);
    const completeMs = progress.past?.coverage?.completeMs ?? Infinity;
    // A sync without any time replaces a lost copy.
    if (firstMs === Infinity || firstMs < completeMs || (kind === "update" && !unqueuedMs)) return;
    const found = await store.index.find({ bucket, key });
    if (found?.kind !== "object") return;
    if (kind !== "found" && unqueuedMs === undefined && found.info.modifiedMs <= firstMs) return;
    await destination.usePast?.((storage) => keepArrival(storage, found.info, keeping));
  }

  /** Records the absence in the past. The copy stays, because the file may have been lost. */
  async #recordMissing(key: string, keeping: Keeping): Promise<void> {
    const { store, bucket, destination } = this.#context;
    const isBack = (await store.index.find({ bucket, key }))?.kind === "object";
    // The entry of the return follows that of the removal, and ends the absence.
    if (isBack && !keeping.changesMs?.length) return;
    const change = { key, next: undefined, isDestructive: false };
    await destination.usePast?.((storage) => keepPast(storage, change, keeping));
  }

  async #noteError(dirty: DirtyKey, error: unknown, attempts: number): Promise<boolean> {
    const { key, kind } = dirty;
    const { store, bucket, progress, timers, signal } = this.#context;
    const isDamaged = error instanceof DamagedBytes ||
      (error instanceof RemoteError && error.code === "SourceDamaged");
    // The store records the damage when it sees it, and then stops serving the object.
    if (isDamaged) await store.verify({ bucket, key }).catch(() => {});
    const isPermanent = error instanceof RemoteError && !error.isRetryable;
    if ((!isPermanent && await this.pauseIfDown()) || signal.aborted) return false;
    const reason = reasonOf(error);
    this.#forgetFailure(key);
    if (progress.failures.length < LIMITS.replicationFailuresMax) {
      const retryAtMs = timers.now() +
        backoffMs(attempts, REPLICATION_RETRY_MS, REPLICATION_OBJECT_RETRY_MS_MAX);
      const changesMs = dirty.changesMs?.filter((_, at, all) => at === 0 || at === all.length - 1);
      const details = { changesMs, reason, ...(isFull(error) && { isFull: true }) };
      progress.failures.push({ ...dirty, ...details, attempts: attempts + 1, retryAtMs });
      return true;
    }
    // So many temporary failures suggest a target that answers reads but refuses writes.
    if (!isPermanent) this.#pause(reason);
    if (kind !== "delete") progress.unlistedFailures++;
    else if (isPermanent) progress.lostDeletions++;
    else return false;
    if (dirty.changesMs?.[0] !== undefined) {
      openGap(progress.past, dirty.unseenMs ?? dirty.changesMs[0]);
    }
    return true;
  }

  #forgetFailure(key: string): void {
    const { progress } = this.#context;
    progress.failures = progress.failures.filter((failure) => failure.key !== key);
  }

  #pause(reason: string): void {
    this.#pausing ??= this.#awaitRecovery(reason).finally(() => this.#pausing = undefined);
  }

  async #awaitRecovery(first: string): Promise<void> {
    const { bucket, target, progress, timers, log, signal } = this.#context;
    const name = `replication of ${bucket} to ${target.url}`;
    let isLogged = false;
    for (let reason: string | undefined = first; reason !== undefined;) {
      progress.outage = reason;
      await sleep(
        timers,
        backoffMs(this.#pauses++, REPLICATION_RETRY_MS, REPLICATION_PROBE_MS_MAX),
        signal,
      );
      reason = await this.#probe();
      if (signal.aborted) return;
      if (reason !== undefined && !isLogged) log.notice(`${name} is interrupted: ${reason}`);
      isLogged ||= reason !== undefined;
    }
    progress.outage = undefined;
    if (isLogged) log.notice(`${name} has resumed`);
  }

  /** Returns the reason why nothing can be copied, if any. Concurrent calls share one probe. */
  #probe(): Promise<string | undefined> {
    return this.#probing ??= this.#findOutage().catch(reasonOf)
      .finally(() => this.#probing = undefined);
  }

  async #findOutage(): Promise<string | undefined> {
    const { store, bucket, destination } = this.#context;
    const found = await store.findBucket(bucket);
    if (found === undefined || found.isMissing) return "the source bucket's directory is missing";
    await destination.ping({ isSingleAttempt: true });
    return await store.findOutage("reads");
  }
}

export function reasonOf(error: unknown): string {
  return messageOf(error).slice(0, REPLICATION_REASON_CHARS_MAX);
}

/** Recognizes a full disk or an exceeded quota. */
function isFull(error: unknown): boolean {
  if (!(error instanceof RemoteError || error instanceof S3Error)) return false;
  return error.status === 507 || /StorageFull|Quota/.test(error.code) ||
    /quota is reached|storage cap exceeded/i.test(error.message);
}
