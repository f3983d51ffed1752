/**
 * The site of a server-wide target on an S3 server. It maintains the target's owner and the saved
 * server state. One node does that and stores the result, which all nodes read. The check of the
 * owner is also the only probe of the target, however many buckets it receives.
 */

import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "../../../base/async/backoff.ts";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { isOperatorBucketName, SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { copiesDeletions } from "../../../store/rules/replication_targets.ts";
import { type BucketId, originOf } from "../../remote/marker.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { isTargetFull, RemoteError } from "../../remote/remote_error.ts";
import { BucketDestination } from "../bucket/bucket_destination.ts";
import { openNewTarget, SiteClients } from "../bucket/site_clients.ts";
import { type Finding, VERIFIED } from "../../../jobs/finding.ts";
import { isUnreachable } from "../targets/check.ts";
import type { BucketTarget, Destination } from "../targets/destination.ts";
import { reasonOf } from "../sync/key_copier.ts";
import type { PastStorage } from "../past/past_storage.ts";
import type {
  AcceptedSpec,
  Addition,
  OtherBuckets,
  ServerHealth,
  ServerSite,
  Site,
  SiteContext,
  SiteUsage,
} from "../targets/site.ts";
import { FOREIGN_COPY } from "../targets/site.ts";
import type { TargetSpec } from "../targets/target_store.ts";
import { captureState } from "./capture_state.ts";
import { bucketFolderOf } from "../format/key_history.ts";
import { HistoryDestination } from "./history_destination.ts";
import { forgetManifests } from "../targets/manifest_record.ts";
import {
  allowOwner,
  claim,
  CLUSTER_TOKEN_MS,
  findOwner,
  isSealedOwner,
  judgeOwner,
  ProgressRecord,
  requireOutsideOtherCopies,
  serverProgressKeyOf,
  SUPERSEDED,
  TAKEN,
  withTokens,
} from "../targets/ownership.ts";
import { RemotePast } from "./remote_past.ts";
import { SealedDestination } from "./sealed_destination.ts";
import { listGenerations, readState, saveState, type ServerState } from "../format/server_state.ts";
import { bucketUrlOf, covers, type ServerTarget, targetIdOf } from "../targets/server_target.ts";
import { syncSystemRecord } from "../../../jobs/system_record.ts";
import type { Capabilities } from "../../remote/capabilities.ts";
import { withSavedKeys } from "../format/saved_keys.ts";
import { requireEncryptable } from "../targets/recovery_keys.ts";

/** The interval of the check, which makes 60 requests an hour. */
export const OWNER_CHECK_MS = 60_000;
/** The age at which a check no longer allows writes to the target. */
const OWNER_STALE_MS = 3 * OWNER_CHECK_MS;
/** The shortest life of a token under a bucket lock, which retains every earlier one. */
const LOCKED_TOKEN_MS = 60 * OWNER_CHECK_MS;
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 40_000;
const UPDATE_TIMEOUT_MS = 30_000;
/** The longest time for which a hanging target delays a starting node's other targets. */
const OWNER_READ_TIMEOUT_MS = 10_000;
/** The longest time for which a hanging target delays a shutdown. */
const LAST_CHECK_TIMEOUT_MS = 2_000;
const SAVE_ATTEMPTS_MAX = 4;
/** Matches the folder of a bucket's records, or that of its ordinary copies. */
const BUCKET_FOLDER = /^(?:\.zs3\/buckets\/([^/]+)\/([^/]+)|[^./][^/]*)\//;

export class HistorySite implements ServerSite {
  readonly #url: string;
  readonly #context: SiteContext;
  readonly #clients: SiteClients;
  /** Serializes the uses of the owner and of the saved state. */
  readonly #updates = new KeyedQueue();
  /** The time of this process's last successful check. The first check replaces the token. */
  #checkedMs: number | undefined;
  /** The number of consecutive failures, and the elapsed time of the next check. */
  #schedule = { failures: 0, dueMs: -Infinity };
  #claimedMs = 0;
  /** Whether the copy may have changed since the token was written. */
  #hasChanged = false;
  /** Whether this node has looked for another owner since its start or the last pause. */
  #hasReadOwner = false;
  #isRunning = false;
  /** The number of buckets at the last update. */
  #bucketCount = 0;

  constructor(url: string, context: SiteContext) {
    this.#url = url;
    this.#context = context;
    this.#clients = new SiteClients(url, context.cipher);
  }

  async accept(
    spec: TargetSpec,
    { buckets, isKnown, replacesOwner }: Addition,
  ): Promise<AcceptedSpec> {
    const { store } = this.#context;
    using root = openNewTarget(spec);
    const { origin } = await root.features();
    if (buckets.some((bucket) => originOf(bucket) === origin)) {
      const message = "A server cannot be replicated to one of its own buckets.";
      throw new S3Error("InvalidArgument", { message });
    }
    const isOwned = await this.#updates.run("", async () => {
      const id = targetIdOf(this.#url);
      const owner = await findOwner(root);
      const standing = judgeOwner(owner, (await ProgressRecord.open(store, id)).value);
      if (owner === undefined || standing !== "foreign") return standing !== "absent";
      if (!replacesOwner) throw new RemoteError(FOREIGN_COPY, TAKEN);
      await allowOwner(store, id, owner);
      return true;
    });
    if (!replacesOwner && !isKnown) await requireOutsideOtherCopies(store, spec, root);
    const capabilities = await root.check().catch(async (error) => {
      if (!isOwned || !isTargetFull(error)) throw error;
      // A full target cannot be tested, but a shorter --keep is the way to free it.
      const old = (await this.#context.serverTargets.list()).find(({ url }) => url === this.#url);
      return { ...old?.capabilities } as Capabilities;
    });
    return { ...spec, capabilities };
  }

  /** Claims the target, and saves the state. */
  async start(server: ServerTarget): Promise<void> {
    this.#schedule = { failures: 0, dueMs: -Infinity };
    await this.#maintain(server, await this.#context.store.listBuckets());
  }

  async open(place: BucketTarget, signal?: AbortSignal): Promise<Destination> {
    const { store } = this.#context;
    const { bucket, target } = place;
    const remote = await this.#clients.open(target, signal);
    const root = await this.#clients.open({ ...target, url: this.#url }, signal);
    const shared = { store, root, onChange: () => this.#hasChanged = true };
    if (root.isSealed) return new SealedDestination({ ...place, ...shared, remote });
    return new HistoryDestination({
      ...shared,
      bucket,
      ordinary: new BucketDestination(store, place, remote),
      copiesDeletions: copiesDeletions(target),
    });
  }

  update({ server, buckets }: Omit<SiteUsage, "places">): void {
    const { background, isOwn } = this.#context;
    if (server === undefined || this.#isRunning || !isOwn(SYSTEM_BUCKET)) return;
    this.#isRunning = true;
    const run = () => this.#maintain(server, buckets).finally(() => this.#isRunning = false);
    background.run("replication state", run);
  }

  /** Reports no outage, because the check of the owner covers all buckets. */
  findProbe(): ReturnType<Site["findProbe"]> {
    return { outage: undefined };
  }

  verifyState(): Promise<Finding> {
    const { store, serverTargets, secrets, background } = this.#context;
    return this.#updates.run("", async (): Promise<Finding> => {
      const server = (await serverTargets.list()).find(({ url }) => url === this.#url);
      if (server === undefined) return { kind: "unverified", reason: "the target was removed" };
      try {
        const wanted = await this.#captureSaved(server);
        using root = await this.#clients.open(server, background.signal);
        await root.features();
        const newest = (await listGenerations(root)).at(-1);
        const saved = newest && await readState(root, newest, secrets);
        if (
          isDeepStrictEqual(saved, JSON.parse(JSON.stringify(await withSavedKeys(root, wanted))))
        ) {
          return VERIFIED;
        }
        throw new RemoteError("Outdated", "the target does not have the present ones yet");
      } catch (error) {
        if (!(error instanceof RemoteError)) throw error;
        await (await ProgressRecord.open(store, server.id)).patch({ stateHash: undefined });
        return { kind: isUnreachable(error) ? "unverified" : "different", reason: reasonOf(error) };
      }
    });
  }

  async findHealth(server: ServerTarget, buckets?: readonly BucketInfo[]): Promise<ServerHealth> {
    const { store, timers, isOwn, isAlone } = this.#context;
    const progress = (await ProgressRecord.open(store, server.id)).value;
    const { claimedFor, isTaken, outage, savedMs, stateHash, stateKeys } = progress;
    if (isTaken && claimedFor !== undefined && !isAlone) {
      const pause = { pausesAll: true, conflict: FOREIGN_COPY, outage: SUPERSEDED } as const;
      return { ...pause, mayWrite: false, savedMs, isSaved: false };
    }
    const checkedMs = (isOwn(SYSTEM_BUCKET) ? this.#checkedMs : progress.checkedMs) ??
      -Infinity;
    const mayWrite = claimedFor === server.addedMs && !isTaken &&
      Math.abs(timers.now() - checkedMs) < OWNER_STALE_MS;
    const state = buckets && await captureState(this.#context, server, buckets);
    const key = state && stateKeys && await this.#context.secrets.requireStateKey(stateKeys);
    const isSaved = state?.hash === stateHash && key?.wrapped.join() === stateKeys?.join();
    // An operator who waits for a change to be copied need not also wait for the job.
    if (buckets && mayWrite && !isSaved) this.update({ server, buckets });
    const conflict = isTaken ? FOREIGN_COPY : undefined;
    return { mayWrite, conflict, outage: isTaken ? TAKEN : outage, savedMs, isSaved };
  }

  /** The stored result of the last check is part of an image, so each node makes its own. */
  async confirmHealth(server: ServerTarget): Promise<ServerHealth> {
    const health = await this.findHealth(server);
    if (health.pausesAll) this.#hasReadOwner = false;
    if (health.pausesAll || this.#hasReadOwner || this.#context.isAlone) return health;
    await this.#readOwner(server);
    this.#hasReadOwner = true;
    return await this.findHealth(server);
  }

  async listDeleted(): Promise<BucketId[]> {
    const { store } = this.#context;
    const { pastBuckets = [] } = (await ProgressRecord.open(store, targetIdOf(this.#url))).value;
    const existing = new Set((await store.listBuckets()).map(originOf));
    return pastBuckets.filter((bucket) => !existing.has(originOf(bucket)));
  }

  forget(bucket: BucketId): Promise<void> {
    return this.#updates.run("", async () => {
      const progress = await ProgressRecord.open(this.#context.store, targetIdOf(this.#url));
      const { pastBuckets } = progress.value;
      await progress.patch({
        pastBuckets: pastBuckets?.filter((it) => originOf(it) !== originOf(bucket)),
      });
    });
  }

  async usePast<T>(bucket: BucketId, work: (storage: PastStorage) => Promise<T>): Promise<T> {
    const server = await this.#requireServer();
    const { signal } = this.#context.background;
    const url = bucketUrlOf(server, bucket.name);
    using root = await this.#clients.open(server, signal);
    using remote = await this.#clients.open({ ...server, url }, signal);
    return await work(new RemotePast(root, remote, bucket));
  }

  async findOthers(counted: readonly BucketId[]): Promise<OtherBuckets> {
    const server = await this.#requireServer();
    using root = await this.#clients.open(server, this.#context.background.signal);
    const known = new Set(
      counted.flatMap((it) => [`${it.name}/`, bucketFolderOf(it.name, originOf(it))]),
    );
    const starts = new Set([""]);
    const buckets = new Map<string, BucketId>();
    let bytes = 0;
    for (const after of starts) {
      let listed = 0;
      for await (const { key, size } of root.list("", after)) {
        const [folder, name, origin] = BUCKET_FOLDER.exec(key) ?? [];
        if (folder !== undefined && !known.has(folder)) {
          bytes += size;
          if (name && isOperatorBucketName(name)) {
            buckets.set(folder, { name, createdMs: 0, origin });
          }
        }
        // At the end of a list page, the listing resumes after a folder that is counted elsewhere.
        const end = `${folder}\u{10fffd}`;
        if (++listed < LIMITS.listKeysMax || !known.has(folder ?? "") || starts.has(end)) continue;
        starts.add(end);
        break;
      }
    }
    return { buckets: [...buckets.values()], bytes };
  }

  /** Replaces the token if the copy has changed since, so that no earlier snapshot knows it. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { store, isAlone } = this.#context;
    if (!isAlone || !this.#hasChanged || this.#schedule.failures > 0) return;
    try {
      const server = await this.#requireServer();
      const progress = await ProgressRecord.open(store, server.id);
      using root = await this.#clients.open(server);
      await root.within(LAST_CHECK_TIMEOUT_MS, this.#check(server, root, progress));
      await this.#syncProgress(server);
    } catch {
      // The shutdown must go on, and the next start replaces the token.
    }
  }

  async #syncProgress({ id }: ServerTarget): Promise<void> {
    const { store, mirroring } = this.#context;
    if (mirroring) await syncSystemRecord(store, mirroring.dataDir, serverProgressKeyOf(id));
  }

  async #requireServer(): Promise<ServerTarget> {
    const server = (await this.#context.serverTargets.list()).find(({ url }) => url === this.#url);
    return server ?? Promise.reject(new S3Error("ReplicationConfigurationNotFoundError"));
  }

  /**
   * Returns the present state. A change that is still waiting, such as a manifest, is saved first.
   */
  async #captureSaved(server: ServerTarget): Promise<ServerState> {
    const { store, isOwn } = this.#context;
    for (let attempt = 1;; attempt++) {
      const buckets = await store.listBuckets();
      const state = await (await captureState(this.#context, server, buckets)).complete();
      const { isSaved } = await this.findHealth(server, buckets);
      if (isSaved || !isOwn(SYSTEM_BUCKET) || attempt === SAVE_ATTEMPTS_MAX) return state;
      await this.#updateIfDue(server, buckets);
    }
  }

  async #maintain(server: ServerTarget, buckets: readonly BucketInfo[]): Promise<void> {
    const before = await this.findHealth(server);
    await this.#updates.run("", () => this.#updateIfDue(server, buckets));
    const after = await this.findHealth(server);
    const hasChanged = after.mayWrite !== before.mayWrite || after.savedMs !== before.savedMs;
    if (hasChanged) await this.#context.onChange();
  }

  async #updateIfDue(server: ServerTarget, buckets: readonly BucketInfo[]): Promise<void> {
    const { store, serverTargets, secrets, background, timers, log } = this.#context;
    const schedule = this.#schedule;
    const isDue = timers.elapsed() >= schedule.dueMs;
    if (!isDue && schedule.failures > 0) return;
    const progress = await ProgressRecord.open(store, server.id);
    const before = progress.value;
    const { stateHash, stateKeys, outage } = before;
    if (buckets.length !== this.#bucketCount) await forgetManifests(store, server.id);
    this.#bucketCount = buckets.length;
    const state = await captureState(this.#context, server, buckets);
    const key = await secrets.requireStateKey(stateKeys);
    const isChanged = state.hash !== stateHash || key.wrapped.join() !== stateKeys?.join();
    if (!isDue && !isChanged) return;
    const pastBuckets = trackBuckets(progress.value.pastBuckets, server, buckets);
    const isCurrent = (await serverTargets.list())
      .some(({ id, addedMs }) => id === server.id && addedMs === server.addedMs);
    if (!isCurrent) return;
    try {
      using root = await this.#clients.open(server, background.signal);
      await root.within(UPDATE_TIMEOUT_MS, this.#check(server, root, progress));
      if (isChanged) {
        this.#hasChanged = true;
        const saving = saveState(
          root,
          await withSavedKeys(root, await state.complete()),
          key,
          this.#context.holds.clock.nowMs,
        );
        const { savedMs } = await root.within(UPDATE_TIMEOUT_MS, saving);
        await progress.patch({ stateHash: state.hash, stateKeys: key.wrapped, savedMs });
      }
      await progress.patch({ outage: undefined, pastBuckets });
      Object.assign(schedule, { failures: 0, dueMs: timers.elapsed() + OWNER_CHECK_MS });
      if (progress.value !== before) await this.#syncProgress(server);
      if (outage !== undefined) log.notice(`replication to ${server.url} has resumed`);
    } catch (error) {
      if (background.isStopping) return;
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

  /** Records that another server has taken the target. An outage is no evidence of that. */
  async #readOwner(server: ServerTarget): Promise<void> {
    const { store, background } = this.#context;
    if ((await ProgressRecord.open(store, server.id)).value.claimedFor === undefined) return;
    let owner: string | undefined;
    try {
      using root = await this.#clients.open(server, background.signal);
      owner = await root.within(OWNER_READ_TIMEOUT_MS, root.features().then(() => findOwner(root)));
    } catch (error) {
      if (!(error instanceof RemoteError || error instanceof S3Error)) throw error;
    }
    // Another node stores a new token before it writes it, so the record is read last.
    const progress = await ProgressRecord.open(store, server.id);
    if (owner && judgeOwner(owner, progress.value) === "foreign") {
      await progress.patch({ isTaken: true });
    }
  }

  /** Throws RemoteError unless this server owns the target. */
  async #check(server: ServerTarget, root: RemoteBucket, progress: ProgressRecord): Promise<void> {
    const { serverTargets, timers, isAlone, background } = this.#context;
    const hasClaimed = this.#checkedMs !== undefined;
    // The first request to a server discovers its region and its style of addressing.
    if (!hasClaimed) await root.features();
    let owner = await findOwner(root);
    const wasClaimed = progress.value.claimedFor === server.addedMs;
    // No command has checked a declared target. The server's own copy may have lost its records.
    const isUnchecked = !wasClaimed && (owner !== undefined || !progress.value.claimedFor);
    if (server.isDeclared && isUnchecked) await requireEncryptable(root);
    // Whatever its records say, a target without a key never owns an encrypted copy.
    const isOurs = (): boolean =>
      (root.isSealed || !isSealedOwner(owner)) &&
      ["own", "behind"].includes(judgeOwner(owner, progress.value));
    const isRolledBack = isAlone && judgeOwner(owner, progress.value) === "behind";
    if ((owner === undefined || isRolledBack) && wasClaimed) {
      // The target has lost objects, so they must be compared and sent again.
      await serverTargets.restart(server.id);
    }
    const ageMs = timers.elapsed() - this.#claimedMs;
    const lifeMs = root.client.dialect.isLocked ? LOCKED_TOKEN_MS : OWNER_CHECK_MS;
    const isFresh = isAlone
      ? !this.#hasChanged || (ageMs < lifeMs && !background.isStopping)
      : ageMs < CLUSTER_TOKEN_MS;
    if (owner === undefined || (isOurs() && !(hasClaimed && wasClaimed && isFresh))) {
      this.#claimedMs = timers.elapsed();
      this.#hasChanged = false;
      const token = crypto.randomUUID();
      // The token is stored here first, so that a crash cannot leave an unknown one on the target.
      await progress.patch(withTokens(progress.value, token, ...owner ? [owner] : []));
      await this.#syncProgress(server);
      // A full target keeps the old token, because only its owner can free it.
      owner = await claim(root, token).catch((error) => {
        this.#hasChanged = true;
        return isOurs() && isTargetFull(error) ? owner : Promise.reject(error);
      });
    }
    if (!isOurs()) {
      await progress.patch({ isTaken: true });
      throw new RemoteError(FOREIGN_COPY, TAKEN);
    }
    const checkedMs = timers.now();
    // A single server does not store the time, because a write every minute keeps its disk awake.
    const shared = isAlone ? { confirmedToken: owner } : { checkedMs };
    await progress.patch({ isTaken: undefined, claimedFor: server.addedMs, ...shared });
    this.#checkedMs = checkedMs;
  }
}

function trackBuckets(
  known: readonly BucketId[] | undefined,
  server: ServerTarget,
  buckets: readonly BucketInfo[],
): readonly BucketId[] | undefined {
  if (!server.keepMs) return known;
  const all = [...known ?? [], ...buckets.filter((bucket) => covers(server, bucket))];
  return [
    ...new Map(all.map(({ name, createdMs }) => [`${name}/${createdMs}`, { name, createdMs }]))
      .values(),
  ];
}
