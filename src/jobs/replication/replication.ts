/**
 * The replication job, and the operations that administrators use. The job applies the
 * configuration and the server-wide targets, and passes this node's targets to `Replicators`.
 */

import { eachLimited } from "../../base/async/concurrency.ts";
import { KeyedQueue } from "../../base/async/keyed_queue.ts";
import { S3Error } from "../../base/errors.ts";
import { type ProblemReport, reportProblems } from "../../base/problem.ts";
import type { Pass } from "../scheduler.ts";
import type { EventQueue } from "../../store/model.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { CopyGuard } from "./copy_guard.ts";
import { Drills, type DrillSettings } from "./drills.ts";
import type { ContentVerdict } from "../remote/compare_content.ts";
import type { ProvedTarget } from "./prove_copies.ts";
import { verifyReadBatch } from "./verify_read.ts";
import type { Destination } from "./destination.ts";
import { reasonOf } from "./key_copier.ts";
import { recordLostBucket, recordLostCopies } from "./lost_copies.ts";
import { Mirrors, type MirrorsOptions, NO_MIRRORS } from "./mirror/mirrors.ts";
import { listProgress, loadProgress } from "./progress.ts";
import { parseEntry } from "../../store/rules/replication_queue.ts";
import type { ReplicatorOptions } from "./replicator.ts";
import { type BucketTarget, nameOf, nameOfQueue, queueNameOf, Replicators } from "./replicators.ts";
import { ServerCopies, type ServerHealth } from "./server/server_copies.ts";
import { reportServerTarget, type ServerTargetReport } from "./server/server_report.ts";
import type { StateSecrets } from "./server/server_state.ts";
import {
  ALL_BUCKETS,
  covers,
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
  idOfName,
  TargetStore,
} from "./target_store.ts";
import {
  isActive,
  isDirectory,
  ownTargets,
  targetsOf,
} from "../../store/rules/replication_targets.ts";
import { limitQueues } from "./queue_limits.ts";
import type { DailyWindow } from "../daily_window.ts";

/**
 * A cluster without targets looks for new ones one interval later for each this many buckets,
 * because listing them takes a cluster of peers about 40 ms of CPU time per node.
 */
export const REPLICATION_POLLED_BUCKETS = 1000;

/** The buckets whose settings are changed concurrently, so that they share commits. */
const APPLY_CONCURRENCY = 16;

const NOT_PROBED = "the target has not been probed recently";
const NOT_SCANNED = "the bucket has not been searched for files that were changed by hand yet";

export interface ReplicationOptions
  extends Pick<ReplicatorOptions, "store" | "timers" | "log" | "isAlone"> {
  readonly cipher: CredentialCipher;
  readonly secrets: StateSecrets;
  readonly declared: readonly DeclaredTarget[];
  /** Selects the buckets that this node is responsible for. */
  readonly isOwn: (bucket: string) => boolean;
  /** The services of a standalone server that mirrors need. Absent in a cluster. */
  readonly mirroring?: Pick<MirrorsOptions, "dataDir" | "folders" | "openStore">;
  readonly drill?: DrillSettings;
  /** The time of day for drills and routine comparisons. */
  readonly window?: DailyWindow | undefined;
  /** The length at which a queue overflows, by default LIMITS.replicationQueueMax. */
  readonly queueMax?: number;
}

/** The fields of `zs3 status` and of `GET /_zs3/replication`. */
export interface ReplicationOverview extends ProblemReport {
  readonly targets: readonly TargetReport[];
  readonly serverTargets: readonly ServerTargetReport[];
  /** The buckets that nothing copies. The list is empty unless some target exists. */
  readonly bucketsWithoutTarget: readonly string[];
}

export interface ReplicationStatus
  extends
    ProblemReport,
    Partial<Pick<ReplicationOverview, "serverTargets" | "bucketsWithoutTarget">> {
  readonly replication?: readonly TargetReport[];
}

export class Replication implements AsyncDisposable {
  readonly targets: TargetStore;
  readonly serverTargets: ServerTargetStore;
  readonly serverCopies: ServerCopies;
  readonly copies: CopyGuard;
  readonly #options: ReplicationOptions;
  readonly #probes: TargetProbes;
  readonly #mirrors: Mirrors | undefined;
  readonly #drills: Drills;
  readonly #replicators: Replicators;
  /** The buckets whose declared targets have been applied, with their creation times. */
  readonly #declared = new Map<string, number>();
  /** Serializes the calls of `refresh`. */
  readonly #updates = new KeyedQueue();
  /** Whether any bucket may have a target. It is undefined until the job has listed them. */
  #isUsed: boolean | undefined;
  /** The number of calls to `refresh`, which reveals a change during a listing. */
  #refreshes = 0;
  /** The number of runs until a cluster without targets lists its buckets again. */
  #runsToSkip = 0;
  /** Whether the last `refresh` found server-wide targets, and no bucket with its own. */
  #hasOnlyServerTargets = false;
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
      // The next run of the job repeats a refresh that fails, and reports its error.
      onBuckets: () => void this.refresh().catch(() => {}),
    });
    this.targets = new TargetStore(options.store, options.cipher, this.#mirrors);
    this.serverTargets = new ServerTargetStore(options.store, options.cipher);
    const { targets, serverTargets } = this;
    const onChange = () => this.refresh();
    this.serverCopies = new ServerCopies({ ...options, targets, serverTargets, onChange });
    this.#replicators = new Replicators({ ...options, targets });
    this.copies = new CopyGuard({ ...options, targets: this.targets });
    this.#drills = new Drills({
      ...options,
      targets: this.targets,
      proveState: (id) => this.#proveState(id),
    });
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
    if (this.#hasOnlyServerTargets) {
      // No bucket needs a visit, so the listing in `refresh` is the only one.
      await this.#maintainServerTargets();
      return await this.refresh();
    }
    const refreshes = this.#refreshes;
    const buckets = await pass.listBuckets();
    this.#runsToSkip = Math.floor(buckets.length / REPLICATION_POLLED_BUCKETS);
    const servers = await this.#maintainServerTargets();
    this.#isUsed = this.#replicators.size + declared.length + servers.length > 0 ||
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
      const { isOwn, declared } = this.#options;
      const { buckets, servers } = await this.#applyServerTargets();
      const all = listTargets(buckets);
      this.#hasOnlyServerTargets = servers.length > 0 &&
        declared.every(({ bucket }) => bucket === ALL_BUCKETS) &&
        all.every(({ target }) => target.serverTargetId !== undefined);
      const active = all.filter(({ target }) => isActive(target));
      for (const { bucket, target } of active) {
        if (!this.#probes.isLost(target) || !isOwn(bucket)) continue;
        await recordLostBucket(this.#options.store, this.targets, bucket, target.url);
      }
      const remote = servers.filter(isRemote);
      this.#probes.update(ownTargets(active.map(({ target }) => target)).filter(isRemote));
      this.serverCopies.update(remote, buckets);
      const writable = new Set<string>();
      for (const server of servers) {
        if ((await this.#findHealth(server)).mayWrite) writable.add(server.id);
      }
      const own = active.filter(({ bucket }) => isOwn(bucket));
      await this.#replicators.update(own, active, writable);
      await this.#mirrors?.update(buckets);
      this.#backlog = await limitQueues({
        ...this.#options,
        targets: this.targets,
        replicators: this.#replicators,
        isStopping: () => this.#isDisposed,
      }, own);
      void this.#drills.update(active);
    });
  }

  /** Reports the targets of one bucket or of all buckets. Any node can answer. */
  async report(bucket?: string): Promise<TargetReport[]> {
    const { store } = this.#options;
    const buckets = bucket === undefined ? await store.listBuckets() : [await this.#find(bucket)];
    return await this.#report(buckets, await this.serverTargets.list(), bucket);
  }

  /** Reports all targets. Any node can answer. */
  async describe(): Promise<ReplicationOverview> {
    const buckets = await this.#options.store.listBuckets();
    const servers = await this.serverTargets.list();
    const targets = await this.#report(buckets, servers, undefined);
    const serverTargets: ServerTargetReport[] = [];
    for (const server of servers) {
      const health = await this.#findHealth(server, buckets);
      serverTargets.push(reportServerTarget(server, health, targets));
      // An operator who waits for a change to be copied need not also wait for the job.
      if (health.mayWrite && !health.isSaved && isRemote(server)) {
        this.serverCopies.update([server], buckets);
      }
    }
    const copied = new Set(targets.filter((it) => it.state !== "off").map(({ bucket }) => bucket));
    const names = targets.length + servers.length === 0 ? [] : buckets.map(({ name }) => name);
    const isApplied = ({ bucket, url }: DeclaredTarget): boolean =>
      bucket === ALL_BUCKETS
        ? servers.some((server) => server.url === url)
        : targets.some((target) => target.bucket === bucket && target.url === url);
    const unapplied = this.#options.declared.filter((one) => !isApplied(one)).map((one) => ({
      kind: "target-not-started",
      subject: `${one.bucket} to ${one.url}`,
      message: `replication of ${one.bucket} to ${one.url} is configured but has not started` +
        (one.bucket === ALL_BUCKETS ? "" : ": check that the bucket exists"),
    }));
    const reporters = [
      ...serverTargets,
      ...targets.filter((it) => it.serverTargetId === undefined),
    ];
    return {
      targets,
      serverTargets,
      bucketsWithoutTarget: names.filter((name) => name !== SYSTEM_BUCKET && !copied.has(name)),
      ...reportProblems([...reporters.flatMap((one) => one.problemDetails), ...unapplied]),
    };
  }

  /** Reads the users and settings back from all server-wide targets, or from the named one. */
  async verifyStates(
    name: string | undefined,
  ): Promise<{ url: string; problem: string | undefined }[]> {
    const servers = (await this.serverTargets.list())
      .filter((server) => server.id === idOfName(name ?? server.id));
    const states = [];
    for (const server of servers) {
      states.push({ url: server.url, problem: await this.#verifyState(server) });
    }
    // The mirror of a single bucket has the users too.
    const path = name && this.#mirrors?.paths.find((it) => idOfName(it) === idOfName(name));
    if (!path || servers.length > 0) return states;
    return [{ url: path, problem: await this.#mirrors?.verify(path) }];
  }

  async #verifyState(server: ServerTarget): Promise<string | undefined> {
    if (isRemote(server)) return await this.serverCopies.verify(server);
    return this.#mirrors === undefined ? NO_MIRRORS : await this.#mirrors.verify(server.url);
  }

  async #proveState(id: string): Promise<ContentVerdict | undefined> {
    const server = (await this.serverTargets.list()).find((it) => it.id === id);
    if (server === undefined) return undefined;
    const buckets = await this.#options.store.listBuckets();
    const { mayWrite, outage, isSaved } = await this.#findHealth(server, buckets);
    if (!mayWrite || !isSaved || outage !== undefined) return undefined;
    const reason = await this.#verifyState(server);
    return reason === undefined ? { kind: "verified" } : { kind: "different", reason };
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
    await this.#replicators.adoptFailures({ bucket, target });
    return batch;
  }

  /** Returns the fields for `zs3 status`, also while the store is unavailable. */
  async status(): Promise<ReplicationStatus> {
    const { store, isAlone } = this.#options;
    if (this.#isUsed === false) return reportProblems([]);
    // A node that has never reached its cluster reports that, and listing would only time out.
    const isStarting = this.#isUsed === undefined && !isAlone;
    if (isStarting && await store.findOutage("reads") !== undefined) return reportProblems([]);
    try {
      const { targets, serverTargets, bucketsWithoutTarget, ...problems } = await this.describe();
      return {
        ...(targets.length > 0 && { replication: targets }),
        ...(serverTargets.length > 0 && { serverTargets }),
        ...(bucketsWithoutTarget.length > 0 && { bucketsWithoutTarget }),
        ...problems,
      };
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      const message = `the state of replication is unknown: ${reasonOf(error)}`;
      return reportProblems([{ kind: "target-unknown", subject: "", message }]);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    // A check that has just succeeded calls `refresh`, so it must end outside the queue.
    await this.serverCopies[Symbol.asyncDispose]();
    await this.#updates.run("", async () => {
      const tasks = [this.#probes, this.#drills, this.#replicators];
      await Promise.all(tasks.map((task) => task[Symbol.asyncDispose]()));
      await this.#mirrors?.[Symbol.asyncDispose]();
    });
  }

  async #report(
    buckets: readonly BucketInfo[],
    servers: readonly ServerTarget[],
    only: string | undefined,
  ): Promise<TargetReport[]> {
    const { store, isAlone } = this.#options;
    const all = listExpectedTargets(buckets, servers);
    const listed = all.length === 0 ? [] : await store.index.listEventQueues();
    const queues = new Map(listed.map((queue) => [nameOfQueue(queue), queue]));
    const checks = new Map<string | undefined, ServerHealth>();
    for (const server of servers.filter(isRemote)) {
      checks.set(server.id, await this.#findHealth(server));
    }
    const reports: TargetReport[] = [];
    const withProof = this.#drills.reporter();
    for (const each of all) {
      const { bucket, target } = each;
      const replica = this.#replicators.find(each);
      const running = replica?.target.changedMs === target.changedMs && replica.replicator;
      const progress = running
        ? { ...running.progress, hasBacklog: false }
        : await loadProgress(store, bucket, target);
      const check = checks.get(target.serverTargetId);
      const probe = check ?? this.#mirrors?.find(target.url, bucket) ?? this.#probes.find(target);
      const outage = replica?.startError ?? check?.outage ?? progress.outage ?? probe?.outage;
      const isProbed = probe !== undefined && check?.mayWrite !== false;
      const isScanned = !isAlone || replica?.scan.hasScanned;
      const doubt = !isProbed ? NOT_PROBED : isScanned ? undefined : NOT_SCANNED;
      const backlog = await this.#measure(queues.get(queueNameOf(each)));
      const report = reportTarget(bucket, target, { ...progress, outage }, { ...backlog, doubt });
      reports.push(await withProof(each, report));
    }
    if (!isAlone) return reports;
    // A replicator stores its progress until the job notices that its target was removed.
    const expected = new Set(all.map(nameOf));
    const lost = (await this.targets.listLost(only)).filter(({ bucket, id }) => {
      const each = { bucket, target: { id } };
      return !expected.has(nameOf(each)) && this.#replicators.find(each) === undefined;
    });
    return [...reports, ...lost.map(reportLostTarget)];
  }

  /** A directory has no owner record and no stored state. `Mirrors` checks it. */
  async #findHealth(server: ServerTarget, buckets?: readonly BucketInfo[]): Promise<ServerHealth> {
    if (isRemote(server)) return await this.serverCopies.findHealth(server, buckets);
    const outage = this.#mirrors?.find(server.url)?.outage;
    const covered = buckets?.filter((bucket) => covers(server, bucket));
    const isSaved = covered && await this.#mirrors?.isSaved(server.url, covered);
    return { mayWrite: true, outage, savedMs: undefined, isSaved: isSaved ?? false };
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

  /** Gives this node's buckets the targets that the server-wide ones imply. */
  async #applyServerTargets(): Promise<
    { buckets: readonly BucketInfo[]; servers: readonly ServerTarget[] }
  > {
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
    return { servers, buckets: outdated.length === 0 ? buckets : await store.listBuckets() };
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

function isRemote(target: { readonly url: string }): boolean {
  return !isDirectory(target);
}
