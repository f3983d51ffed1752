/** Collects the reports of all targets. Any node can answer. */

import { LIMITS } from "../../base/limits.ts";
import { advise, type ProblemReport, reportProblems, type Step } from "../../base/problem.ts";
import type { EventQueue } from "../../store/model.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { ServerClock } from "../../jobs/clock/server_clock.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { parseEntry } from "../../store/rules/replication_queue.ts";
import { SOURCE_MISSING, targetsOf } from "../../store/rules/replication_targets.ts";
import type { BucketTarget } from "./targets/destination.ts";
import type { Drills } from "./verify/drills.ts";
import { listSkewProblems } from "./verify/target_clocks.ts";
import { loadProgress } from "./targets/progress.ts";
import { nameOf, nameOfQueue, queueNameOf, type Replicators } from "./upkeep/replicators.ts";
import { reportServerTarget, type ServerTargetReport } from "./server/server_report.ts";
import {
  ALL_BUCKETS,
  deriveTarget,
  listServerTargets,
  listUnapplied,
  type ServerTarget,
} from "./targets/server_target.ts";
import type { ServerHealth } from "./targets/site.ts";
import type { Replicator } from "./sync/replicator.ts";
import { isBeingEdited, longestPauseMs } from "./sync/edit_backoff.ts";
import type { Sites, SitesOptions } from "./sites.ts";
import {
  ASK_AGAIN,
  type Backlog,
  reportLostTarget,
  reportTarget,
  type TargetReport,
} from "./sync/target_report.ts";
import type { DeclaredTarget } from "./targets/target_store.ts";
import type { Holds } from "./targets/holds.ts";
import { listDeletedEntries } from "./targets/deleted_entries.ts";
import {
  adviseChoice,
  awaitsChoice,
  findLostCatalog,
  hasLostCatalog,
  HELD,
} from "./targets/lost_state.ts";
import { isRebuilt } from "../../store/rules/rebuilt_buckets.ts";
import { CHOOSE_ENCRYPTION } from "./setup/target_settings.ts";

const NOT_PROBED = "the target has not been probed recently";
const NOT_SCANNED = "the bucket has not been searched for files that were changed by hand yet";
const HELD_HEALTH = { mayWrite: false, outage: HELD, savedMs: undefined, isSaved: false };

/** The fields of `zs3 status` and of `GET /_zs3/replication`. */
export interface ReplicationOverview extends ProblemReport {
  readonly targets: readonly TargetReport[];
  readonly serverTargets: readonly ServerTargetReport[];
  /** The buckets that nothing copies. The list is empty unless some target exists. */
  readonly bucketsWithoutTarget: readonly string[];
}

export interface ReportSources extends
  Pick<
    SitesOptions,
    "store" | "targets" | "timers" | "declared" | "isOwn" | "isAlone" | "mirroring"
  > {
  readonly isUnattached?: (() => boolean) | undefined;
  readonly sites: Sites;
  readonly replicators: Replicators;
  readonly drills: Drills;
  readonly holds: Holds;
  readonly serverClock: ServerClock;
}

export async function describeReplication(sources: ReportSources): Promise<ReplicationOverview> {
  const { store, sites } = sources;
  const buckets = await store.listBuckets();
  const servers = await listServerTargets(store);
  const isLost = hasLostCatalog(buckets);
  const targets = await reportTargets(sources, buckets, servers, undefined);
  if (targets.length > 0) await sources.holds.read();
  const deleted = servers.length > 0 ? await listDeletedEntries(store) : [];
  const serverTargets: ServerTargetReport[] = [];
  for (const server of servers) {
    const health: ServerHealth = isLost
      ? HELD_HEALTH
      : await sites.ofServer(server).findHealth(server, buckets);
    const advice = health.conflict && await adviseChoice(sources, server.url, health.conflict);
    const own = deleted.filter(({ url }) => url === server.url);
    serverTargets.push(reportServerTarget(server, health, targets, own, advice));
  }
  const copied = new Set(targets.filter((it) => it.state !== "off").map(({ bucket }) => bucket));
  const names = targets.length + servers.length === 0 ? [] : buckets.map(({ name }) => name);
  const unapplied = listUnstarted(sources, { targets, serverTargets }).map((one) => ({
    kind: "target-not-started" as const,
    subject: `${one.bucket} to ${one.url}`,
    message: `replication of ${one.bucket} to ${one.url} is configured but has not started`,
    actions: advise(adviseStart(sources, one)),
  }));
  const lostCatalog = await findLostCatalog(sources, buckets);
  // The lost catalog is the one problem of all the targets that it holds up.
  const reporters = [
    ...isLost ? [] : serverTargets,
    ...targets.filter((it) => it.serverTargetId === undefined && it.reason !== HELD),
  ];
  return {
    targets,
    serverTargets,
    bucketsWithoutTarget: names.filter((name) => name !== SYSTEM_BUCKET && !copied.has(name)),
    ...reportProblems([
      ...lostCatalog ? [lostCatalog] : [],
      ...reporters.flatMap((one) => one.problemDetails),
      ...unapplied,
      ...sources.holds.listProblems(),
      // A lost record of the clock does not concern the copies, which store their own sequence.
      ...sources.serverClock.listProblems().filter(({ kind }) => kind !== "clock-record-lost"),
      ...listSkewProblems([...targets, ...serverTargets]),
    ]),
  };
}

/** Returns the targets of the configuration that have not been stored yet. */
export function listUnstarted(
  { declared }: ReportSources,
  { targets, serverTargets }: Pick<ReplicationOverview, "targets" | "serverTargets">,
): DeclaredTarget[] {
  return declared.filter(({ bucket, url }) =>
    bucket === ALL_BUCKETS
      ? !serverTargets.some((server) => server.url === url)
      : !targets.some((target) => target.bucket === bucket && target.url === url)
  );
}

/** Reports the targets of `buckets`, which are all buckets unless `only` names the one. */
export async function reportTargets(
  sources: ReportSources,
  buckets: readonly BucketInfo[],
  servers: readonly ServerTarget[],
  only: string | undefined,
): Promise<TargetReport[]> {
  const { store, targets, sites, replicators, drills, isAlone } = sources;
  const all = listExpectedTargets(buckets, servers);
  const { fileChanges, tree } = store.index;
  const stallsMs = await Promise.all(all.map(({ bucket }) => fileChanges?.findStallMs(bucket)));
  // A search moves changes into the queue, so the searches are read before the queues.
  const searches = all.map((each, index) => {
    const scan = replicators.find(each)?.scan;
    return {
      ...each,
      isScanned: !isAlone || scan?.hasScanned,
      isOutdated: scan?.isOutdated(fileChanges, each) === true,
      unwatchedMs: scan?.findUnwatchedMs() ?? stallsMs[index],
    };
  });
  const listed = all.length === 0 ? [] : await store.index.listEventQueues();
  const queues = new Map(listed.map((queue) => [nameOfQueue(queue), queue]));
  const checks = new Map<string | undefined, ServerHealth>();
  for (const server of servers) {
    checks.set(server.id, await sites.ofServer(server).findHealth(server));
  }
  const pausing = servers.find(({ id }) => checks.get(id)?.pausesAll);
  const pause = pausing && `it is paused until this cluster may write to ${pausing.url}`;
  const isLost = all.length > 0 && isRebuilt({ settings: store.knownSettings(SYSTEM_BUCKET) });
  const reports: TargetReport[] = [];
  const withProof = drills.reporter();
  for (const { isScanned, isOutdated, unwatchedMs, ...each } of searches) {
    const { bucket, target } = each;
    const replica = replicators.find(each);
    const running = replica?.target.changedMs === target.changedMs && replica.replicator;
    const progress = running
      ? { ...running.progress, hasBacklog: false }
      : await loadProgress(store, bucket, target);
    const check = checks.get(target.serverTargetId);
    const probe = sites.of(target).findProbe(each);
    const hold = isLost && awaitsChoice(target) ? HELD : undefined;
    // A missing bucket is a problem of its own, and must not hide an outage of its copy.
    const own = progress.outage === SOURCE_MISSING ? undefined : progress.outage;
    const outage = hold ?? replica?.startError ?? check?.outage ?? pause ?? own ?? probe?.outage ??
      progress.outage;
    const isProbed = probe !== undefined && check?.mayWrite !== false;
    const doubt = !isProbed ? NOT_PROBED : isScanned ? undefined : NOT_SCANNED;
    const backlog = await measure(sources, queues.get(queueNameOf(each)), replica?.replicator);
    const isBehind = progress.isBehind || progress.hasGap === true;
    // The stored progress of an idle target lacks the folders that a search has just found changed.
    const hasBacklog = progress.hasBacklog || isOutdated ||
      replica?.progress?.past?.foldersChangedMs !== undefined;
    const present = { ...progress, outage, isBehind, hasBacklog };
    const report = reportTarget(bucket, target, present, { ...backlog, doubt });
    const searchNote = replica?.scan.note;
    const isDated = unwatchedMs !== undefined && report.state === "current" &&
      (searchNote ?? tree?.findServedFolder(bucket)) !== undefined;
    const asOf = isDated && { currentAsOf: new Date(unwatchedMs).toISOString() };
    const isWatched = isAlone && isScanned && unwatchedMs === undefined &&
      report.state === "current";
    const sharesFileSystem = await sites.findMirror(target)?.sharesFileSystem(bucket);
    const facts = {
      ...(isWatched && { isWatched }),
      ...(sharesFileSystem && { sharesFileSystem }),
    };
    reports.push(await withProof(each, { ...report, searchNote, ...asOf, ...facts }));
  }
  if (!isAlone) return reports;
  // A replicator stores its progress until the job notices that its target was removed.
  const expected = new Set(all.map(nameOf));
  const lost = (await targets.listLost(only)).filter(({ bucket, id }) => {
    const each = { bucket, target: { id } };
    return !expected.has(nameOf(each)) && replicators.find(each) === undefined;
  });
  return [...reports, ...lost.map(reportLostTarget)];
}

async function measure(
  { store, timers }: ReportSources,
  queue: EventQueue | undefined,
  replicator: Replicator | undefined,
): Promise<Backlog> {
  const [oldest] = queue === undefined ? [] : await store.index.listEvents(queue, 1);
  if (queue === undefined || oldest === undefined) {
    return { waiting: 0, lagMs: 0, isOverdue: false };
  }
  const ageMs = timers.now() - parseEntry(oldest).timeMs;
  // A wrong clock has dated this change, which must not hide for how long it has waited.
  if (ageMs < -LIMITS.clockSkewMsMax) {
    return { waiting: queue.waiting, lagMs: -ageMs, isOverdue: true };
  }
  const lagMs = Math.max(0, ageMs);
  const dueMs = timers.now() - LIMITS.replicationLagMsMax;
  const events = lagMs > LIMITS.replicationLagMsMax
    ? await store.index.listEvents(queue, LIMITS.listKeysMax)
    : [];
  const isOverdue = Map.groupBy(events, ({ key }) => key).entries().some(([key, ofKey]) => {
    const entries = ofKey.map(parseEntry);
    // A restart forgets the pauses, but not the entries that have waited for them.
    const isPaced = replicator?.isPaced(key) || isBeingEdited(entries);
    return entries.some((it) => it.timeMs + (isPaced ? longestPauseMs(it) : 0) < dueMs);
  });
  return { waiting: queue.waiting, lagMs, isOverdue };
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

function adviseStart(sources: ReportSources, { bucket, encryption }: DeclaredTarget): Step {
  if (encryption === "undecided" && bucket === ALL_BUCKETS) return CHOOSE_ENCRYPTION;
  if (sources.isUnattached?.()) {
    return "It starts when this node stores data, or when another node joins it";
  }
  return bucket === ALL_BUCKETS ? ASK_AGAIN : "Check that the bucket exists";
}
