/**
 * Maintains the part of each server-wide target that belongs to no bucket: its owner and the
 * server's state. One node does that and stores the result, which all nodes read. The check of the
 * owner is also the only probe of the target, however many buckets it receives.
 */

import { isDeepStrictEqual } from "node:util";
import { type Background, storeBackground } from "../../../base/async/background.ts";
import { backoffMs } from "../../../base/async/backoff.ts";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import type { Timers } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import type { Log } from "../../../base/log.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { RemoteBucket, type RemoteTarget } from "../../remote/remote_bucket.ts";
import { RemoteError, unlessStatus } from "../../remote/remote_error.ts";
import { reasonOf } from "../key_copier.ts";
import { normalizeUrl, type TargetStore } from "../target_store.ts";
import { type CaptureOptions, captureState } from "./capture_state.ts";
import {
  allowOwner,
  claim,
  findOwner,
  ProgressRecord,
  type ServerProgress,
  serverProgressKeyOf,
  TAKEN,
  withTokens,
} from "./ownership.ts";
import { listGenerations, readState, saveState } from "./server_state.ts";
import { type ServerTarget, targetIdOf } from "./server_target.ts";
import type { ServerTargetStore } from "./server_target_store.ts";
import { findSystemRecord } from "./system_record.ts";

/** The interval of the check, which makes 60 requests an hour. */
export const OWNER_CHECK_MS = 60_000;
/** The age at which a check no longer allows writes to the target. */
const OWNER_STALE_MS = 3 * OWNER_CHECK_MS;
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 40_000;
const UPDATE_TIMEOUT_MS = 30_000;

export interface ServerCopiesOptions extends CaptureOptions {
  readonly targets: Pick<TargetStore, "openRoot">;
  readonly serverTargets: Pick<ServerTargetStore, "list" | "restart">;
  readonly timers: Timers;
  readonly log: Log;
  readonly isOwn: (bucket: string) => boolean;
  /** Whether no other node reads the results of the checks. */
  readonly isAlone: boolean;
  /** Called when the right to write to a target has changed, or a new state was saved. */
  readonly onChange: () => Promise<void>;
}

export interface ServerHealth {
  /** Whether this server is known to own the target. */
  readonly mayWrite: boolean;
  readonly outage: string | undefined;
  readonly savedMs: number | undefined;
  /** Whether the target has the present settings and users. */
  readonly isSaved: boolean;
}

/** The work of this process for one target. */
interface Schedule {
  /** The time of this process's last successful check. The first check replaces the token. */
  checkedMs: number | undefined;
  isRunning: boolean;
  failures: number;
  /** The elapsed time of the next check. */
  dueMs: number;
}

export class ServerCopies implements AsyncDisposable {
  readonly #options: ServerCopiesOptions;
  readonly #background: Background;
  readonly #schedules = new Map<string, Schedule>();
  readonly #updates = new KeyedQueue();

  constructor(options: ServerCopiesOptions) {
    this.#options = options;
    this.#background = storeBackground(options.timers, options.log);
  }

  /** Starts the checks and the writes of the state that are due, in the background. */
  update(servers: readonly ServerTarget[], buckets: readonly BucketInfo[]): void {
    if (!this.#options.isOwn(SYSTEM_BUCKET)) return;
    for (const server of servers) {
      const schedule = this.#scheduleOf(server);
      if (schedule.isRunning) continue;
      schedule.isRunning = true;
      const run = () => this.#maintain(server, buckets).finally(() => schedule.isRunning = false);
      this.#background.run("replication", run);
    }
  }

  /** Claims a target that was just added, and saves the state. Any node may call this. */
  async start(server: ServerTarget): Promise<void> {
    Object.assign(this.#scheduleOf(server), { failures: 0, dueMs: -Infinity });
    await this.#maintain(server, await this.#options.store.listBuckets());
  }

  /** Throws InvalidRequest if another server owns the target, unless it `takesOver`. */
  async requireClaimable(targetId: string, root: RemoteBucket, takesOver: boolean): Promise<void> {
    const { store } = this.#options;
    const key = serverProgressKeyOf(targetId);
    await this.#updates.run(targetId, async () => {
      const owner = await findOwner(root);
      const progress = (await findSystemRecord<ServerProgress>(store, key))?.value;
      if (owner === undefined || progress?.tokens.includes(owner)) return;
      if (!takesOver) throw new S3Error("InvalidRequest", { message: `Refused: ${TAKEN}.` });
      await allowOwner(store, targetId, owner);
    });
  }

  /**
   * Throws InvalidRequest if a new target is at or inside the prefix of another server's copy, and
   * RemoteError if the target fails to answer.
   */
  async requireOutsideOtherCopies(target: RemoteTarget, remote: RemoteBucket): Promise<void> {
    const { store } = this.#options;
    for (const url of listEnclosingUrls(normalizeUrl(target.url))) {
      using root = new RemoteBucket({ ...target, url }, { sharesWith: remote });
      // The credentials may be limited to the target's own prefix.
      const owner = await unlessStatus([403], findOwner(root));
      if (owner === undefined) continue;
      const key = serverProgressKeyOf(targetIdOf(url));
      const progress = (await findSystemRecord<ServerProgress>(store, key))?.value;
      if (progress?.tokens.includes(owner)) continue;
      const message = `Refused: ${url} holds the copy of another server, which this target ` +
        "could overwrite. Use a bucket or prefix outside it.";
      throw new S3Error("InvalidRequest", { message });
    }
  }

  /**
   * Reads the newest state back as a restore does, and returns why it is not the present one. A
   * state that fails is saved again.
   */
  verify(server: ServerTarget): Promise<string | undefined> {
    const { store, targets, secrets } = this.#options;
    return this.#updates.run(server.id, async () => {
      try {
        const state = await captureState(this.#options, server, await store.listBuckets());
        using root = await targets.openRoot(server, this.#background.signal);
        await root.features();
        const newest = (await listGenerations(root)).at(-1);
        const saved = newest && await readState(root, newest, secrets);
        if (isDeepStrictEqual(saved, JSON.parse(JSON.stringify(await state.complete())))) return;
        throw new RemoteError("Outdated", "the target does not have the present ones yet");
      } catch (error) {
        if (!(error instanceof RemoteError)) throw error;
        await (await ProgressRecord.open(store, server.id)).patch({ stateHash: undefined });
        return reasonOf(error);
      }
    });
  }

  /** `buckets` is needed only for `isSaved`. */
  async findHealth(server: ServerTarget, buckets?: readonly BucketInfo[]): Promise<ServerHealth> {
    const { store, timers, isOwn } = this.#options;
    const record = await findSystemRecord<ServerProgress>(store, serverProgressKeyOf(server.id));
    const { claimedFor, isTaken, outage, savedMs, stateHash, stateKeys } = record?.value ?? {};
    const { checkedMs = -Infinity } = isOwn(SYSTEM_BUCKET)
      ? this.#scheduleOf(server)
      : record?.value ?? {};
    const mayWrite = claimedFor === server.addedMs && !isTaken &&
      Math.abs(timers.now() - checkedMs) < OWNER_STALE_MS;
    const state = buckets && await captureState(this.#options, server, buckets);
    const key = state && stateKeys && await this.#options.secrets.requireStateKey(stateKeys);
    const isSaved = state?.hash === stateHash && key?.wrapped.join() === stateKeys?.join();
    return { mayWrite, outage: isTaken ? TAKEN : outage, savedMs, isSaved };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#background[Symbol.asyncDispose]();
  }

  #scheduleOf({ id }: ServerTarget): Schedule {
    const schedule = this.#schedules.get(id) ??
      { checkedMs: undefined, isRunning: false, failures: 0, dueMs: -Infinity };
    this.#schedules.set(id, schedule);
    return schedule;
  }

  async #maintain(server: ServerTarget, buckets: readonly BucketInfo[]): Promise<void> {
    const before = await this.findHealth(server);
    await this.#updates.run(server.id, () => this.#updateIfDue(server, buckets));
    const after = await this.findHealth(server);
    const hasChanged = after.mayWrite !== before.mayWrite || after.savedMs !== before.savedMs;
    if (hasChanged) await this.#options.onChange();
  }

  async #updateIfDue(server: ServerTarget, buckets: readonly BucketInfo[]): Promise<void> {
    const { store, targets, serverTargets, secrets, timers, log } = this.#options;
    const schedule = this.#scheduleOf(server);
    const isDue = timers.elapsed() >= schedule.dueMs;
    if (!isDue && schedule.failures > 0) return;
    const progress = await ProgressRecord.open(store, server.id);
    const { stateHash, stateKeys, outage } = progress.value;
    const state = await captureState(this.#options, server, buckets);
    const key = await secrets.requireStateKey(stateKeys);
    const isChanged = state.hash !== stateHash || key.wrapped.join() !== stateKeys?.join();
    if (!isDue && !isChanged) return;
    const isCurrent = (await serverTargets.list())
      .some(({ id, addedMs }) => id === server.id && addedMs === server.addedMs);
    if (!isCurrent) return;
    try {
      using root = await targets.openRoot(server, this.#background.signal);
      await root.within(UPDATE_TIMEOUT_MS, this.#check(server, root, progress));
      if (isChanged) {
        const saving = saveState(root, await state.complete(), key, timers.now());
        const { savedMs } = await root.within(UPDATE_TIMEOUT_MS, saving);
        await progress.patch({ stateHash: state.hash, stateKeys: key.wrapped, savedMs });
      }
      await progress.patch({ outage: undefined });
      Object.assign(schedule, { failures: 0, dueMs: timers.elapsed() + OWNER_CHECK_MS });
      if (outage !== undefined) log.notice(`replication to ${server.url} has resumed`);
    } catch (error) {
      if (this.#background.isStopping) return;
      if (!(error instanceof RemoteError || error instanceof S3Error)) throw error;
      schedule.dueMs = timers.elapsed() + backoffMs(schedule.failures++, RETRY_MS, RETRY_MS_MAX);
      const reason = progress.value.isTaken ? TAKEN : reasonOf(error);
      // The copies must not count as sent if the target's server fails next.
      const isLost = error.code === "NoSuchBucket" && reason !== outage;
      if (isLost) await serverTargets.restart(server.id);
      await progress.patch({ outage: reason });
      if (outage === undefined) {
        log.notice(`replication to ${server.url} is interrupted: ${reason}`);
      }
    }
  }

  /** Throws RemoteError unless this server owns the target. */
  async #check(server: ServerTarget, root: RemoteBucket, progress: ProgressRecord): Promise<void> {
    const { serverTargets, timers, isAlone } = this.#options;
    const schedule = this.#scheduleOf(server);
    const hasClaimed = schedule.checkedMs !== undefined;
    // The first request to a server discovers its region and its style of addressing.
    if (!hasClaimed) await root.features();
    let owner = await findOwner(root);
    const wasClaimed = progress.value.claimedFor === server.addedMs;
    if (owner === undefined && wasClaimed) {
      // The target was emptied, so its objects must be compared and sent again.
      await serverTargets.restart(server.id);
    }
    const isOurs = (): boolean => owner !== undefined && progress.value.tokens.includes(owner);
    if (owner === undefined || (isOurs() && !(hasClaimed && wasClaimed))) {
      const token = crypto.randomUUID();
      // The token is stored here first, so that a crash cannot leave an unknown one on the target.
      await progress.patch(withTokens(progress.value, token, ...owner ? [owner] : []));
      owner = await claim(root, token);
    }
    if (!isOurs()) {
      await progress.patch({ isTaken: true });
      throw new RemoteError("Taken", TAKEN);
    }
    const checkedMs = timers.now();
    // A single server does not store the time, because a write every minute keeps its disk awake.
    const shared = isAlone ? {} : { checkedMs };
    await progress.patch({ isTaken: undefined, claimedFor: server.addedMs, ...shared });
    schedule.checkedMs = checkedMs;
  }
}

/** Returns a normalized URL, and those of the shorter prefixes and of the bucket. */
function listEnclosingUrls(url: string): string[] {
  const segments = url.split("/");
  return segments.slice(3).map((_, index) => segments.slice(0, 4 + index).join("/"));
}
