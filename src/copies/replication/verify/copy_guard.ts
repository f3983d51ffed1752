/**
 * Keeps eviction and lifecycle rules from deleting an object before every target has its copy.
 *
 * A target that answers is asked for the copy. During an outage, the queue and the stored progress
 * decide, so that a full bucket can still evict what was sent earlier. Both work on any node.
 */

import { allSettled } from "../../../base/async/concurrency.ts";
import { ignoreThrown, S3Error } from "../../../base/errors.ts";
import { findObject, requireBucket } from "../../../store/find_object.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";
import {
  findRule,
  holdsVersions,
  isActive,
  type ReplicationTarget,
  targetsOf,
} from "../../../store/rules/replication_targets.ts";
import { BEING_COPIED, type CopyCheck, type CopyChecks } from "../../../jobs/copy_check.ts";
import { isServerDown, RemoteError } from "../../remote/remote_error.ts";
import type { BucketTarget, Destination } from "../targets/destination.ts";
import { readVersions, toLocalKey } from "../format/local_keys.ts";
import { failureOf } from "../sync/lost_copies.ts";
import { CLOCK_SKEW_MS_MAX } from "../sync/queue_drain.ts";
import { QueueSearch } from "./queue_search.ts";
import {
  addFailures,
  isProgressComplete,
  isSent,
  loadProgress,
  type Progress,
} from "../targets/progress.ts";
import type { Failure } from "../targets/failures.ts";
import { ALL_BUCKETS, covers, listServerTargets, listUnapplied } from "../targets/server_target.ts";
import type { Sites, SitesOptions } from "../sites.ts";
import { type DeclaredTarget, normalizeUrl } from "../targets/target_store.ts";

/** The longest wait for a target's answer. A write to a full bucket waits for it too. */
const COPY_CHECK_TIMEOUT_MS = 5_000;
/** The time for which a target that missed that timeout counts as down without being asked. */
const COPY_CHECK_PAUSE_MS = 30_000;

export interface CopyGuardOptions
  extends Pick<SitesOptions, "store" | "targets" | "declared" | "isAlone" | "timers"> {
  readonly sites: Pick<Sites, "open">;
  readonly isInFlight: (target: BucketTarget, key: string) => boolean;
  /** Ends the pause between two copies of a busy key. */
  readonly hurry: (target: BucketTarget, key: string) => void;
}

const NOT_CONFIRMED = "its replication target did not confirm the copy";
const NOT_COPIED = "it has not been copied yet";

export class CopyGuard implements CopyChecks {
  readonly #options: CopyGuardOptions;
  /** The elapsed time until which a target is not asked, by URL. */
  readonly #pauses = new Map<string, number>();

  constructor(options: CopyGuardOptions) {
    this.#options = options;
  }

  async open(bucket: string): Promise<CopyCheck> {
    const { store, targets, declared, isAlone, isInFlight } = this.#options;
    const servers = await listServerTargets(store);
    const found = await requireBucket(store, bucket);
    // The job gives a new bucket its server-wide targets only after some seconds.
    const isPending = listUnapplied(servers, found).length > 0 ||
      declared.some(({ bucket, url, excluded = [], included = [] }) =>
        bucket === ALL_BUCKETS && covers({ excluded, included }, found) &&
        !servers.some((server) => server.url === normalizeUrl(url))
      );
    const hasLostTarget = isAlone && (await targets.listLost(bucket)).length > 0;
    const configured = declared.filter((spec) => spec.bucket === bucket);
    const checks: TargetCheck[] = [];
    for (const target of targetsOf(found.settings).filter(isActive)) {
      const isDown = (await loadProgress(store, bucket, target)).outage !== undefined;
      const isVersioned = holdsVersions(target) && found.versioning !== undefined;
      const state = { isDown, isVersioned, pauses: this.#pauses };
      checks.push(new TargetCheck({ ...this.#options, bucket, target, ...state }));
    }
    return {
      isDown: checks.some(({ isDown }) => isDown),
      async findHold(info, isDeleted = false) {
        if (hasLostTarget) return "the rules of a replication target were lost";
        const matching = checks.filter(({ target }) => findRule(target, info.key) !== undefined);
        const isUnapplied = ({ url, rules }: DeclaredTarget): boolean =>
          rules.some(({ prefix }) => info.key.startsWith(prefix)) &&
          !matching.some(({ target }) => target.url === normalizeUrl(url));
        if (isPending || configured.some(isUnapplied)) return "its replication has not started yet";
        for (const check of matching) {
          const hold = await check.findHold(info, isDeleted);
          if (hold !== undefined) return hold;
        }
        return undefined;
      },
      isInFlight: (key) => checks.some(({ target }) => isInFlight({ bucket, target }, key)),
      async forget(key) {
        for (const { queue } of checks) await queue.forget(key);
      },
      async [Symbol.asyncDispose]() {
        await allSettled(checks.map((check) => check[Symbol.asyncDispose]()));
      },
    };
  }
}

interface TargetCheckOptions extends CopyGuardOptions, BucketTarget {
  /** Whether a key can have noncurrent versions on the target. */
  readonly isVersioned: boolean;
  readonly isDown: boolean;
  readonly pauses: Map<string, number>;
}

class TargetCheck implements AsyncDisposable {
  readonly target: ReplicationTarget;
  readonly isDown: boolean;
  readonly queue: QueueSearch;
  readonly #options: TargetCheckOptions;
  readonly #opened = new DisposableStack();
  /** The copies that the target lacks, although the progress says that they were sent. */
  readonly #lost: Failure[] = [];
  #progress: Promise<Progress> | undefined;
  #destination: Promise<Destination> | undefined;

  constructor(options: TargetCheckOptions) {
    this.#options = options;
    this.target = options.target;
    this.isDown = options.isDown;
    this.queue = new QueueSearch(options.store, options);
  }

  async findHold(info: ObjectInfo, isDeleted: boolean): Promise<string | undefined> {
    const { store, bucket, target, isDown, hurry, timers } = this.#options;
    // An existing copy is not enough for these keys, because the pending change may be a deletion.
    if (await this.queue.has(info.key)) {
      hurry({ bucket, target }, info.key);
      return isDown ? NOT_COPIED : BEING_COPIED;
    }
    // A failure is stored before its entry leaves the queue, so the whole queue is read first.
    const progress = await (this.#progress ??= loadProgress(store, bucket, target));
    if (progress.failures.some(({ key }) => key === info.key)) return "copying it has failed";
    if (isDeleted) return isProgressComplete(target, progress) ? undefined : NOT_COPIED;
    let destination: Destination;
    try {
      destination = await (this.#destination ??= this.#connect());
    } catch (error) {
      if (!(error instanceof RemoteError || error instanceof S3Error)) throw error;
      // A target that refuses the credentials or has lost its bucket may have lost the copies.
      if (!isServerDown(error)) return "its replication target refuses requests";
      const syncedMs = findSyncedMs(info, progress, timers.now());
      return isSent(info, target, { ...progress, syncedMs }) ? undefined : NOT_COPIED;
    }
    try {
      return await this.#within(destination, this.#ask(destination, info, progress));
    } catch (error) {
      if (!(error instanceof RemoteError)) throw error;
      return NOT_CONFIRMED;
    }
  }

  /** Stores the lost copies as failures, which the responsible node adopts and retries. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { store, bucket, target } = this.#options;
    this.#opened.dispose();
    // After a conflict with another writer, the next check finds the same copies missing.
    await addFailures(store, bucket, target, this.#lost).catch(ignoreThrown(S3Error));
  }

  async #connect(): Promise<Destination> {
    const { sites, pauses, timers } = this.#options;
    if ((pauses.get(this.target.url) ?? -Infinity) > timers.elapsed()) {
      throw new RemoteError("Unreachable", "the target did not respond recently");
    }
    pauses.delete(this.target.url);
    const destination = this.#opened.use(await sites.open(this.#options));
    await this.#within(destination, destination.ping({ isSingleAttempt: true }));
    return destination;
  }

  /** Pauses the target after a timeout, which every further batch would otherwise wait for. */
  #within<T>(destination: Destination, requests: Promise<T>): Promise<T> {
    const { pauses, timers } = this.#options;
    return destination.within(COPY_CHECK_TIMEOUT_MS, requests).catch((error) => {
      if (destination.signal.aborted) {
        pauses.set(this.target.url, timers.elapsed() + COPY_CHECK_PAUSE_MS);
      }
      throw error;
    });
  }

  async #ask(
    destination: Destination,
    info: ObjectInfo,
    progress: Progress,
  ): Promise<string | undefined> {
    const { store, bucket, target, isVersioned } = this.#options;
    const { key } = info;
    const versions = isVersioned ? await readVersions(store, info, true) : undefined;
    const copy = await destination.inspect(toLocalKey(info, versions), "record");
    if (copy.kind === "verified") return undefined;
    if (copy.kind === "uncopyable") return NOT_CONFIRMED;
    if (copy.kind === "unlisted") return "its replication target does not list it";
    const current = await findObject(store, { bucket, key, isBackground: true });
    if (current?.modifiedMs === info.modifiedMs && isProgressComplete(target, progress)) {
      this.#lost.push(failureOf(key, copy.reason, copy.needsBytes));
    }
    return NOT_COPIED;
  }
}

/**
 * Returns the time up to which the queue is known to have passed this object. `formerSyncedMs`
 * covers only dates that are still in the future. An earlier date may have been given after the
 * clock went back, to a write whose entry has not reached this peer's queue yet.
 */
function findSyncedMs(
  { modifiedMs, arrivedMs = modifiedMs }: ObjectInfo,
  { syncedMs, formerSyncedMs = 0 }: Progress,
  nowMs: number,
): number {
  const predatesStep = Math.min(modifiedMs, arrivedMs) > nowMs + CLOCK_SKEW_MS_MAX;
  return predatesStep ? Math.max(syncedMs, formerSyncedMs) : syncedMs;
}
