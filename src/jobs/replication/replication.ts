/**
 * The replication job, and the operations that administrators use. The job runs one `Replicator`
 * for each active target of the buckets that this node is responsible for.
 */

import { eachLimited } from "../../base/async/concurrency.ts";
import { KeyedQueue } from "../../base/async/keyed_queue.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Pass } from "../scheduler.ts";
import type { EventQueue } from "../../store/model.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { CopyGuard } from "./copy_guard.ts";
import { Drills, type DrillSettings } from "./drills.ts";
import type { ProvedTarget } from "./prove_copies.ts";
import { verifyReadBatch } from "./verify_read.ts";
import type { Destination } from "./destination.ts";
import { reasonOf } from "./key_copier.ts";
import { recordLostBucket, recordLostCopies } from "./lost_copies.ts";
import { Mirrors, type MirrorsOptions } from "./mirror/mirrors.ts";
import { deleteProgress, listProgress, loadProgress } from "./progress.ts";
import { isReplicationQueue, parseEntry, queueOf } from "../../store/rules/replication_queue.ts";
import { Replicator, type ReplicatorOptions } from "./replicator.ts";
import {
  ALL_BUCKETS,
  deriveTarget,
  isApplied,
  listUnapplied,
  type ServerTarget,
} from "./server/server_target.ts";
import { ServerTargetStore } from "./server/server_target_store.ts";
import {
  type Backlog,
  reportLostTarget,
  reportTarget,
  type TargetReport,
} from "./target_report.ts";
import { type VerifiedBatch, verifyBatch } from "./verify_batch.ts";
import { TargetProbes } from "./target_probes.ts";
import {
  type CredentialCipher,
  type DeclaredTarget,
  markChanged,
  TargetStore,
} from "./target_store.ts";
import {
  isActive,
  isDirectory,
  ownTargets,
  type ReplicationTarget,
  targetsOf,
} from "../../store/rules/replication_targets.ts";
import { REPLICATION_BATCH_MAX } from "./queue_drain.ts";

/**
 * A cluster without targets looks for new ones one interval later for each this many buckets,
 * because listing them takes a cluster of peers about 40 ms of CPU time per node.
 */
export const REPLICATION_POLLED_BUCKETS = 1000;
/** The multiple of `LIMITS.replicationQueueMax` beyond which entries are dropped. */
export const REPLICATION_QUEUE_STRETCH = 5;

/** The buckets whose settings are changed concurrently, so that they share commits. */
const APPLY_CONCURRENCY = 16;

const NOT_PROBED = "the target has not been probed recently";
const NOT_SCANNED = "the bucket has not been searched for files that were changed by hand yet";

export interface ReplicationOptions
  extends Pick<ReplicatorOptions, "store" | "timers" | "log" | "isAlone"> {
  readonly cipher: CredentialCipher;
  readonly declared: readonly DeclaredTarget[];
  /** Selects the buckets that this node is responsible for. */
  readonly isOwn: (bucket: string) => boolean;
  /** What mirrors need from a standalone server. Absent in a cluster. */
  readonly mirroring?: Pick<MirrorsOptions, "dataDir" | "folders" | "openStore">;
  readonly drill?: DrillSettings;
  /** The length at which a queue overflows, by default LIMITS.replicationQueueMax. */
  readonly queueMax?: number;
}

interface BucketTarget {
  readonly bucket: string;
  readonly target: ReplicationTarget;
}

export class Replication implements AsyncDisposable {
  readonly targets: TargetStore;
  readonly serverTargets: ServerTargetStore;
  readonly copies: CopyGuard;
  readonly #options: ReplicationOptions;
  readonly #probes: TargetProbes;
  readonly #mirrors: Mirrors | undefined;
  readonly #drills: Drills;
  /** The running replicators, by the name of their queue. */
  readonly #running = new Map<string, BucketTarget & { readonly replicator: Replicator }>();
  /** The reasons why replicators could not start, by the name of their queue. */
  readonly #startErrors = new Map<string, string>();
  /** The buckets whose declared targets have been applied, with their creation times. */
  readonly #declared = new Map<string, number>();
  /** Serializes the changes to `#running`. */
  readonly #updates = new KeyedQueue();
  /** Whether any bucket may have a target. It is undefined until the job has listed them. */
  #isUsed: boolean | undefined;
  /** The number of calls to `refresh`, which reveals a change during a listing. */
  #refreshes = 0;
  /** The number of runs until a cluster without targets lists its buckets again. */
  #runsToSkip = 0;
  #hasDeclaredAll = false;
  #isDisposed = false;
  #backlog = 0;

  constructor(options: ReplicationOptions) {
    this.#options = options;
    this.#mirrors = options.mirroring && new Mirrors({
      ...options,
      ...options.mirroring,
      configured: options.declared.filter(isDirectory).map(({ url }) => url),
      onEmpty: (bucket, path) => recordLostBucket(options.store, this.targets, bucket, path),
    });
    this.targets = new TargetStore(options.store, options.cipher, this.#mirrors);
    this.serverTargets = new ServerTargetStore(options.store, options.cipher);
    this.copies = new CopyGuard({ ...options, targets: this.targets });
    this.#drills = new Drills({ ...options, targets: this.targets });
    this.#probes = new TargetProbes({ ...options, targets: this.targets });
  }

  /** The total length of the queues that this node is responsible for, as of the last `refresh`. */
  get backlog(): number {
    return this.#backlog;
  }

  /** Applies the configuration, and starts and stops replicators to match the bucket settings. */
  async run(pass: Pick<Pass, "listBuckets" | "eachBucket">): Promise<void> {
    const { store, declared, isOwn, isAlone } = this.#options;
    // On a single server, targets appear only through calls that end in `refresh`.
    if (this.#isUsed === false && (isAlone || this.#runsToSkip-- > 0)) return;
    const refreshes = this.#refreshes;
    const buckets = await pass.listBuckets();
    this.#runsToSkip = Math.floor(buckets.length / REPLICATION_POLLED_BUCKETS);
    const servers = await this.#maintainServerTargets();
    this.#isUsed = this.#running.size + declared.length + servers.length > 0 ||
      this.#refreshes > refreshes ||
      listTargets(buckets).length > 0 || (isAlone && (await listProgress(store)).length > 0);
    await pass.eachBucket(async (bucket) => {
      await this.#declare(bucket);
      if (!isOwn(bucket.name)) return;
      for (const target of ownTargets(targetsOf(bucket.settings))) {
        await this.targets.renewCredentials(bucket.name, target);
      }
    });
    if (this.#isUsed) await this.refresh();
  }

  /** Makes a change of the targets take effect on this node without waiting for the job. */
  refresh(): Promise<void> {
    this.#isUsed = true;
    this.#refreshes++;
    return this.#updates.run("", async () => {
      if (this.#isDisposed) return;
      const { isOwn } = this.#options;
      const buckets = await this.#applyServerTargets();
      const active = listTargets(buckets).filter(({ target }) => isActive(target));
      for (const { bucket, target } of active) {
        if (!this.#probes.isLost(target) || !isOwn(bucket)) continue;
        await recordLostBucket(this.#options.store, this.targets, bucket, target.url);
      }
      this.#probes.update(active.map(({ target }) => target).filter((it) => !isDirectory(it)));
      const own = active.filter(({ bucket }) => isOwn(bucket));
      await this.#stopOutdated(own, active);
      await this.#mirrors?.update(buckets);
      this.#startErrors.clear();
      for (const each of own) await this.#start(each);
      await this.#limitQueues(own);
      void this.#drills.update(active);
    });
  }

  /** Reports the targets of one bucket or of all buckets. Any node can answer. */
  async report(bucket?: string): Promise<TargetReport[]> {
    const { store } = this.#options;
    const buckets = bucket === undefined ? await store.listBuckets() : [await this.#find(bucket)];
    const servers = await this.serverTargets.list();
    const all = listExpectedTargets(buckets, servers);
    const queues = all.length === 0 ? [] : await store.index.listEventQueues();
    const reports: TargetReport[] = [];
    const withProof = this.#drills.reporter();
    for (const each of all) {
      const { bucket, target } = each;
      const running = this.#running.get(nameOf(each));
      const progress = running?.target.changedMs === target.changedMs
        ? { ...running.replicator.progress, hasBacklog: false }
        : await loadProgress(store, bucket, target);
      const probe = this.#mirrors?.find(target.url, bucket) ?? this.#probes.find(target);
      const outage = this.#startErrors.get(nameOf(each)) ?? progress.outage ?? probe?.outage;
      const isScanned = !this.#options.isAlone || running?.replicator.hasScanned;
      const doubt = probe === undefined ? NOT_PROBED : isScanned ? undefined : NOT_SCANNED;
      const backlog = await this.#measure(queues.find((queue) => isQueueOf(queue, each)));
      const report = reportTarget(bucket, target, { ...progress, outage }, { ...backlog, doubt });
      reports.push(await withProof(each, report));
    }
    if (!this.#options.isAlone) return reports;
    // A replicator stores its progress until the job notices that its target was removed.
    const lost = (await this.targets.listLost(bucket))
      .filter(({ bucket, id }) => !this.#running.has(nameOf({ bucket, target: { id } })));
    return [...reports, ...lost.map(reportLostTarget)];
  }

  /** Runs one step of `verify --read`. */
  verifyRead(proved: Omit<ProvedTarget, "store">, after?: string): Promise<VerifiedBatch> {
    return verifyReadBatch({ ...proved, store: this.#options.store }, after);
  }

  /** Runs one step of `zs3 replication verify`, and has the lost copies sent again. */
  async verify(
    { bucket, target, destination }: BucketTarget & { readonly destination: Destination },
    after: string | undefined,
  ): Promise<VerifiedBatch> {
    const batch = await verifyBatch(bucket, target, destination, after);
    await recordLostCopies(this.#options.store, bucket, target, batch.differences);
    // Saving adopts the failures, so that the next report has them.
    await this.#running.get(nameOf({ bucket, target }))?.replicator.save();
    return batch;
  }

  /** Returns the fields for `zs3 status`, also while the store is unavailable. */
  async status(): Promise<{ replication?: TargetReport[]; problems: string[] }> {
    const { store, isAlone } = this.#options;
    if (this.#isUsed === false) return { problems: [] };
    // A node that has never reached its cluster reports that, and listing would only time out.
    const isStarting = this.#isUsed === undefined && !isAlone;
    if (isStarting && await store.findOutage("reads") !== undefined) return { problems: [] };
    try {
      const replication = await this.report();
      const unapplied = this.#options.declared
        .filter((one) => one.bucket !== ALL_BUCKETS)
        .filter((one) => !replication.some((it) => it.bucket === one.bucket && it.url === one.url))
        .map(({ bucket, url }) =>
          `replication of ${bucket} to ${url} is configured but has not started: ` +
          "check that the bucket exists"
        );
      const problems = [...replication.flatMap(({ problems }) => problems), ...unapplied];
      return { ...(replication.length > 0 && { replication }), problems };
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      return { problems: [`the state of replication is unknown: ${reasonOf(error)}`] };
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    await this.#updates.run("", async () => {
      const running = [...this.#running.values()];
      const tasks = [this.#probes, this.#drills, ...running.map(({ replicator }) => replicator)];
      await Promise.all(tasks.map((task) => task[Symbol.asyncDispose]()));
      await this.#mirrors?.[Symbol.asyncDispose]();
    });
  }

  async #find(bucket: string): Promise<BucketInfo> {
    const found = await this.#options.store.findBucket(bucket);
    if (found === undefined) throw new S3Error("NoSuchBucket");
    return found;
  }

  /** Applies the configuration to the server-wide targets once, and returns those targets. */
  async #maintainServerTargets(): Promise<readonly ServerTarget[]> {
    const { declared, isOwn, log } = this.#options;
    if (!this.#hasDeclaredAll) {
      const specs = declared.filter(({ bucket }) => bucket === ALL_BUCKETS);
      for (const url of isOwn(SYSTEM_BUCKET) ? await this.serverTargets.undeclare(specs) : []) {
        log.notice(`replication of all buckets to ${url} is no longer configured`);
      }
      await this.serverTargets.declare(specs);
      this.#hasDeclaredAll = true;
    }
    const servers = await this.serverTargets.list();
    if (isOwn(SYSTEM_BUCKET)) {
      for (const server of servers) await this.serverTargets.renewCredentials(server);
    }
    return servers;
  }

  /** Gives this node's buckets the targets that the server-wide ones imply. Returns all buckets. */
  async #applyServerTargets(): Promise<readonly BucketInfo[]> {
    const { store, isOwn } = this.#options;
    // In this order, a target that another node has just added never looks like a removed one.
    const buckets = await store.listBuckets();
    const servers = await this.serverTargets.list();
    const outdated = buckets.filter((bucket) => !isApplied(servers, bucket) && isOwn(bucket.name));
    await eachLimited(outdated, APPLY_CONCURRENCY, async ({ name }) => {
      await this.targets.applyServerTargets(name, servers).catch((error) => {
        // The reports show the bucket as behind, and the next run tries again.
        if (!(error instanceof S3Error)) throw error;
      });
    });
    return outdated.length === 0 ? buckets : await store.listBuckets();
  }

  /**
   * Applies the configuration to a bucket once. Only the responsible node removes declared targets,
   * so that starting one node without the setting does not always end the replication.
   */
  async #declare({ name, createdMs, settings }: BucketInfo): Promise<void> {
    const specs = this.#options.declared.filter(({ bucket }) => bucket === name);
    const isAffected = specs.length > 0 ||
      (targetsOf(settings).some(({ isDeclared }) => isDeclared) && this.#options.isOwn(name));
    const isDone = this.#declared.get(name) === createdMs && settings?.replication !== undefined;
    if (!isAffected || isDone) return;
    for (const url of await this.targets.declare(name, specs)) {
      this.#options.log.notice(`replication of ${name} to ${url} is no longer configured`);
    }
    this.#declared.set(name, createdMs);
  }

  async #stopOutdated(
    own: readonly BucketTarget[],
    active: readonly BucketTarget[],
  ): Promise<void> {
    for (const [name, { bucket, target, replicator }] of this.#running) {
      const wanted = own.find((each) => nameOf(each) === name);
      if (wanted?.target.changedMs === target.changedMs) continue;
      await replicator[Symbol.asyncDispose]();
      this.#running.delete(name);
      if (wanted !== undefined) await replicator.save();
      else if (!active.some((each) => nameOf(each) === name)) {
        this.#options.log.notice(`replication of ${bucket} to ${target.url} has ended`);
        await deleteProgress(this.#options.store, bucket, target.id);
      }
    }
  }

  async #start(each: BucketTarget): Promise<void> {
    const { bucket, target } = each;
    if (this.#running.has(nameOf(each))) return;
    try {
      const progress = await loadProgress(this.#options.store, bucket, target);
      const destination = await this.targets.openDestination(target);
      const replicator = new Replicator({
        ...this.#options,
        bucket,
        target,
        progress,
        destination,
      });
      this.#running.set(nameOf(each), { ...each, replicator });
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      this.#startErrors.set(nameOf(each), reasonOf(error));
    }
  }

  /**
   * Keeps the queues bounded. A full queue takes only deletions. When it has drained, it takes all
   * changes again, and a comparison finds those that it missed.
   */
  async #limitQueues(own: readonly BucketTarget[]): Promise<void> {
    const { store: { index }, isOwn, queueMax = LIMITS.replicationQueueMax } = this.#options;
    const queues = (await index.listEventQueues())
      .filter((queue) => isReplicationQueue(queue) && isOwn(queue.bucket));
    this.#backlog = queues.reduce((sum, { waiting }) => sum + waiting, 0);
    for (const each of own) {
      const { bucket, target: { id, isOverflowed = false } } = each;
      const waiting = queues.find((queue) => isQueueOf(queue, each))?.waiting ?? 0;
      if (isOverflowed ? waiting <= queueMax / 10 : waiting > queueMax) {
        await this.targets.change(bucket, (targets, nowMs) =>
          targets.map((target) => {
            if (target.id !== id) return target;
            return isOverflowed ? markChanged(target, nowMs) : { ...target, isOverflowed: true };
          }));
      }
      // The comparison that follows an overflow covers the writes among the dropped entries.
      const excess = waiting - queueMax * REPLICATION_QUEUE_STRETCH;
      if (excess > 0) await this.#running.get(nameOf(each))?.replicator.dropEntries(excess);
    }
    for (const queue of queues) {
      if (!own.some((each) => isQueueOf(queue, each))) await this.#discardIfUnused(queue);
    }
  }

  /** Empties the queue of a target that was removed or disabled. */
  async #discardIfUnused(queue: EventQueue): Promise<void> {
    const { store } = this.#options;
    const { bucket } = queue;
    while (!this.#isDisposed) {
      const events = await store.index.listEvents(queue, REPLICATION_BATCH_MAX);
      // The settings are read after the entries, because the target may just have been added.
      const isUsed = targetsOf((await store.findBucket(bucket))?.settings)
        .some((target) => isActive(target) && isQueueOf(queue, { bucket, target }));
      if (events.length === 0 || isUsed) return;
      await store.index.removeEvents(events);
    }
  }

  async #measure(queue: EventQueue | undefined): Promise<Backlog> {
    const { store, timers } = this.#options;
    const [oldest] = queue === undefined ? [] : await store.index.listEvents(queue, 1);
    if (queue === undefined || oldest === undefined) return { waiting: 0, lagMs: 0 };
    return { waiting: queue.waiting, lagMs: Math.max(0, timers.now() - parseEntry(oldest).timeMs) };
  }
}

function listTargets(buckets: readonly BucketInfo[]): BucketTarget[] {
  return buckets.flatMap(({ name: bucket, settings }) =>
    targetsOf(settings).map((target) => ({ bucket, target }))
  );
}

/** Lists the targets as they will be once the server-wide targets have reached all buckets. */
function listExpectedTargets(
  buckets: readonly BucketInfo[],
  servers: readonly ServerTarget[],
): BucketTarget[] {
  return buckets.flatMap((info) => {
    const added = listUnapplied(servers, info).map((server) => deriveTarget(server, info.name, 0));
    const kept = targetsOf(info.settings).filter(({ id, serverTargetId }) =>
      !added.some((target) => target.id === id) &&
      (serverTargetId === undefined || servers.some((server) => server.id === serverTargetId))
    );
    return [...kept, ...added].map((target) => ({ bucket: info.name, target }));
  });
}

function nameOf({ bucket, target }: { bucket: string; target: { id: string } }): string {
  return `${bucket}/${target.id}`;
}

function isQueueOf(queue: EventQueue, { bucket, target }: BucketTarget): boolean {
  return queue.bucket === bucket && queue.target === queueOf(bucket, target.id).target;
}
