/** The deployment of a peer cluster, whose nodes replicate the metadata among themselves. */

import { systemClock } from "../../base/async/clock.ts";
import { systemTimers } from "../../base/async/timers.ts";
import { findDatabaseDamage } from "../../base/disk/database_damage.ts";
import { fingerprintDataDir, hasSameNodeId, openNodeId } from "../../base/disk/node_id.ts";
import { Md5Thread } from "../../base/hashes/md5_thread.ts";
import { keepScryptOffThread } from "../../base/hashes/scrypt.ts";
import type { Log } from "../../base/log.ts";
import { byLabel, type Exposition } from "../../base/metrics/exposition.ts";
import { shell } from "../../base/shell.ts";
import { StartError } from "../../base/start_error.ts";
import { advise, outageProblem, type Problem } from "../../base/problem.ts";
import { openLedgerFile } from "../../cluster/blocks/ledger/ledger.ts";
import { NodeRoom } from "../../cluster/blocks/node/node_room.ts";
import { nodeOf } from "../../cluster/members/member.ts";
import { requireNamed } from "../../cluster/members/named_node.ts";
import {
  findFailuresLeft,
  findProblems,
  findZonesSurvived,
  type Obstacle,
} from "../../cluster/members/problems.ts";
import { findWrongClocks } from "../../cluster/members/wrong_clocks.ts";
import type { RemovalProgress } from "../../cluster/members/removal.ts";
import { halted, notReady, removed } from "../../cluster/members/unavailable.ts";
import { ClusterNode } from "../../cluster/peers/cluster_node.ts";
import { repairInline } from "../../cluster/peers/maintenance/inline_repair.ts";

import { surveyRecords } from "../../cluster/peers/record_survey.ts";
import { dropBallast, holdBallast, isExhausted } from "../../base/disk/ballast.ts";
import { MiB } from "../../base/limits.ts";
import type { DiskContent } from "../../cluster/peers/records/disk_content.ts";
import { isStaying, STAGE, type Stage } from "../../cluster/peers/membership/stages.ts";
import { Beacon } from "../../cluster/transport/beacon.ts";
import { lookUpAddresses } from "../../cluster/transport/look_up.ts";
import { DamagedObjects, WRONG_HASH } from "../../store/damaged_objects.ts";
import { createBuckets } from "../buckets.ts";
import type { Config } from "../config/config.ts";
import { prepareDataDir } from "./data_dir.ts";
import { exposeBlockTotals, exposeDisks, exposeNode } from "../metrics/cluster_metrics.ts";
import { exposeValues } from "../metrics/descriptions.ts";
import { exposeBuckets } from "../metrics/store_metrics.ts";
import type { Deployment, DeploymentKind, DeploymentStatus } from "./deployment.ts";
import { backup, measureBackup, nodeIntegrity, openCheck } from "./node_maintenance.ts";
import {
  DRAINED,
  logFault,
  nodeSettings,
  removedNodeError,
  requireCluster,
} from "./node_settings.ts";
import { rejectOlderMembers } from "./older_members.ts";
import { openContent, openListing, openOfflineNode } from "./peer_data_dir.ts";
import { ownAddress, PeerPort, rejectRemoteBootstrap } from "./peer_port.ts";
import {
  describeMachine,
  describeMember,
  describeTotals,
  measureBlockSpace,
  measureUsableSpace,
} from "./status_parts.ts";
import { retryUnavailable } from "./retry_unavailable.ts";

const DISCOVERY_MS = 2_000; // how long a new node waits for a call before it founds a cluster
const LAN_SEARCH_MS = 10_000; // how long it listens for beacons, which stalled nodes do not send

export const PEERS: DeploymentKind = {
  isOfflineLocal: true,
  open,
  openOffline: openOfflineNode,
  openListing,
  openCheck,
  backup: { measure: measureBackup, copy: backup },
};

/** The free space below which no ballast is created. */
const BALLAST_FREE_BYTES_MIN = 32 * MiB;

async function open(config: Config, log: Log): Promise<Deployment> {
  const cluster = requireCluster(config);
  const dataDir = await prepareDataDir(config.dataDir);
  rejectRemoteBootstrap(config, cluster);
  const indexFolder = `${dataDir}/.index`;
  if (isExhausted(indexFolder)) dropBallast(indexFolder);
  await rejectOlderMembers(config, dataDir, log);
  keepScryptOffThread();
  await using opened = new AsyncDisposableStack();
  const content = opened.use(
    await openContent(config, log, ownAddress(config, cluster, config.port)),
  );

  const id = await openNodeId(dataDir);
  await holdBallast(indexFolder, BALLAST_FREE_BYTES_MIN);
  const openedMs = systemTimers.elapsed();
  let isStarted = false;
  let declare: (() => Promise<void>) | undefined;
  // Clients wait while the configuration is applied, because only their writes bind a node.
  let configuring = 0;
  const configure = async (): Promise<void> => {
    configuring++;
    await retryUnavailable(async () => {
      await node.ready;
      await createBuckets(node.store, config, log);
      await declare?.();
    }).finally(() => configuring--);
  };
  const port = new PeerPort({
    config,
    cluster,
    id,
    log,
    findHandler: () => isStarted ? (from, message) => node.handle(from, message) : undefined,
    findAddress: (id) => node.addressOf(id),
  });
  const self = { id, address: "" };
  // A refusal is permanent. It fails the start, and is only logged once the node has joined.
  const refused = Promise.withResolvers<never>();
  refused.promise.catch(() => {});
  const damaged = new DamagedObjects(dataDir);
  const ledgerDatabase = opened.use(openLedgerFile(dataDir));
  const node: ClusterNode = opened.use(
    new ClusterNode({
      ...nodeSettings(config, log),
      self,
      content,
      ledgerDatabase,
      makeRoom: () => Promise.try(dropBallast, indexFolder),
      origin: {
        directory: await fingerprintDataDir(dataDir),
        path: dataDir,
        secret: port.key.prove("fingerprint", [id]),
        createdMs: (await Deno.stat(`${dataDir}/.node_id`)).birthtime?.getTime() ?? 0,
      },
      holdsOriginal: (path) => hasSameNodeId(dataDir, path),
      transport: port.transport,
      bootstrap: cluster.bootstrap,
      lookUp: lookUpAddresses,
      expectNodes: cluster.expectNodes,
      lanSearchMs: cluster.discovery === "lan" ? LAN_SEARCH_MS : 0,
      // A cluster with the default credentials is a trial on one machine, which starts immediately.
      discoveryMs: cluster.isSecretKnown ? 0 : DISCOVERY_MS,
      // No --bootstrap can name a port that the system has just chosen.
      isAddressPrivate: config.port === 0 && cluster.discovery !== "lan" && !cluster.advertise,
      gossipIntervalMs: cluster.gossipIntervalMs,
      md5Thread: opened.use(new Md5Thread()),
      onDamaged: (info) => damaged.add(info, WRONG_HASH),
      onNotice: (text) => log.notice(text),
      onDrained() {
        log.notice(DRAINED);
        refused.reject(removedNodeError(dataDir));
      },
      describeHandOver: (address) =>
        shell`zs3 nodes hand-over ${`${config.tls ? "https" : "http"}://${address}`} ` +
        shell`--data-dir=${dataDir}`,
      isConfiguring: () => configuring > 0,
      onDiscarded() {
        if (declare === undefined) return;
        node.ready.then(configure, () => {})
          .catch((error) => logFault(log, "creating the declared buckets and users", error));
      },
      describe: () => ({
        ...describeMachine(dataDir, content.blocks),
        damagedObjects: damaged.listNames(),
        hasDamagedRecords: findDatabaseDamage(dataDir) !== undefined,
      }),
      describeStorage: () => ({
        zone: cluster.zone,
        totalBytes: measureBlockSpace(dataDir, content.blocks).totalBytes,
      }),
      onRefused: (address, error) => {
        const isDuplicate = error.code === "duplicateId";
        const noting = isDuplicate && !node.isReady ? node.copies.noteDuplicate() : undefined;
        const message = isDuplicate
          ? duplicateIdMessage(error, node.isBlank && node.copies.isCopy)
          : error.code === "protocol"
          ? `${error.message} (see zs3 help old_releases)`
          : `the node at ${address} refuses this one: ${error.message}`;
        if (node.isReady) return log.fault("-", new Error(message));
        const fail = (): void => refused.reject(new StartError(message, { cause: error }));
        Promise.resolve(noting).then(fail, fail);
      },
    }),
  );
  opened.use(port); // Closed before the node, which would otherwise wait for pending calls.
  const survey = surveyRecords(
    content.records,
    (error) => logFault(log, "computing the bucket totals", error),
  );
  opened.defer(() => survey.idle());
  // A node that has not joined lacks records, so its totals would be too low.
  const findTotals = async () => node.isReady ? await survey.latest() : undefined;
  const listMembers = () =>
    node.members().map((info) => ({
      ...info,
      id: nodeOf(info.member),
      address: nodeOf(info.member) === id ? port.address : info.address,
    }));
  const isReady = () => node.isReady && declare !== undefined && configuring === 0;
  const resources = opened.move();
  return {
    store: node.store,
    integrity: {
      ...nodeIntegrity({ node, damaged, dataDir, hasRecords: true }),
      repairFromPeers: (object, aside) =>
        repairInline(
          { records: content.records, fetchCopies: (name) => node.fetchCopies(name) },
          object,
          aside,
        ),
    },
    room: new NodeRoom({
      measure: () => measureUsableSpace(dataDir, content.blocks),
      countNodes: () => node.members().filter(({ stage }) => isStaying(stage)).length,
      replicas: cluster.replicas,
      graceMs: cluster.gcGraceMs,
    }),
    cooperation: {
      ownsLifecycle: (bucket) => node.isNearestTo(bucket),
      ownsEvents: (bucket) => node.isNearestReachableTo(bucket),
      isUnattached: () => node.isUnattached,
      reads: node.reads,
      usage: node.usage,
      keys: node.keys,
      listening: node.listening,
    },
    cluster: {
      ...port.view({
        get isReady(): boolean {
          return isReady();
        },
      }),
      requireReady(): void {
        if (!isReady()) throw node.isRetired ? removed() : node.isHalted ? halted() : notReady();
      },
      answerProbe: () => node.answerProbe(),
      isDegraded: () => node.knownMissing !== 0,
      peers: () =>
        listMembers().map(({ id, address, stage, heardAgoMs }) => ({
          id,
          address,
          silentMs: heardAgoMs,
          state: stageName(stage),
        })),
      providers: async (hash) => [
        ...(content.blocks.has(hash) ? [{ id, address: port.address }] : []),
        ...await node.findProviders(hash),
      ],
      remove: (request) => node.remove(request),
      fetchRemoval: (id) => node.fetchProgress(id),
      async confirm(): Promise<{ confirmed: string[] }> {
        const accepted = [
          ...(node.copies.isCopy ? ["These nodes now count as the original cluster."] : []),
          ...(node.isHalted ? ["This node serves again, until it meets another store."] : []),
        ];
        if (accepted.length > 0) await node.confirm();
        return { confirmed: accepted };
      },
      checkStop(name) {
        const members = listMembers().filter(({ stage }) => isStaying(stage))
          .map((info) => ({ ...info, isSilent: false }));
        return node.checkStop(requireNamed(members, name).member);
      },
    },
    async start(portNumber) {
      port.self.port = portNumber;
      self.address = ownAddress(config, cluster, portNumber);
      const starting = node.start();
      // A server can be closed during its start, which reads and writes the data directory.
      resources.defer(() => starting.catch(() => {}));
      await starting;
      isStarted = true;
      if (cluster.discovery === "lan") resources.use(createBeacon(config, port, node, log)).start();
      await Promise.race([node.ready, refused.promise]);
    },
    configure(given) {
      declare = given;
      return configure();
    },
    findObstacle: () => node.obstacle,
    awaitDirectLinks: () => node.awaitDirectLinks((text) => log.notice(text)),
    endStreams() {
      node.listening.endAll();
      port.endLinks();
    },
    async status() {
      if (!isStarted) {
        return { isReady: false, problems: [notReadyProblem({ cause: "is starting" })] };
      }
      // The totals come last, because the reports make this node catch up.
      const status = await describeNode(node, port.address, { ...config, dataDir }, openedMs);
      return { ...status, ...describeTotals(await findTotals()) };
    },
    async exposeMetrics(metrics) {
      exposeMembers(metrics, node, content);
      exposeDisks(metrics, content.blocks);
      const totals = await findTotals();
      if (totals !== undefined) exposeBuckets(metrics, totals);
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

function duplicateIdMessage({ message }: Error, takesNewId: boolean): string {
  const remedy = takesNewId
    ? "This node holds no data, so start it again, and it takes a new id"
    : "To try copies as a separate cluster, start them again with only each other in " +
      "--bootstrap. To add a node, use an empty --data-dir";
  return `another running node has the same id as this data directory (${message}). ${remedy}`;
}

function createBeacon({ host }: Config, port: PeerPort, node: ClusterNode, log: Log): Beacon {
  // A server that listens on a single address must also announce itself from that address.
  const isSingleAddress = /^\d+\.\d+\.\d+\.\d+$/.test(host) && host !== "0.0.0.0";
  return new Beacon({
    self: port.self,
    key: port.key,
    timers: systemTimers,
    isCopy: () => node.copies.isCopy,
    found: (address) => node.discovered(address),
    onFault: (what, cause) => logFault(log, what, cause),
    loops: log.loops,
    interfaceAddress: isSingleAddress ? host : undefined,
  });
}

async function describeNode(
  node: ClusterNode,
  ownAddress: string,
  config: Config,
  openedMs: number,
): Promise<DeploymentStatus> {
  const cluster = requireCluster(config);
  const { replicas, writeQuorum, goneAfterMs } = cluster;
  const [all, outage] = await Promise.all([node.reports(), node.store.findOutage("writes")]);
  const reports = all.filter(({ stage }) => isStaying(stage))
    .map(({ address, isSelf, heardAgoMs = systemTimers.elapsed() - openedMs, ...info }) => ({
      ...info,
      // The repair job describes this node's own damaged objects in more detail.
      report: isSelf && info.report ? { ...info.report, damagedObjects: [] } : info.report,
      address: isSelf ? ownAddress : address,
      zone: node.zoneOf(nodeOf(info.member)),
      silentMs: heardAgoMs,
      isJoining: info.stage < STAGE.settled,
    }));
  const { members, applicants, underReplicatedBlocks, recordsBehind, ...status } = node.status();
  const ownId = all.flatMap(({ isSelf, member }) => isSelf ? [nodeOf(member)] : [])[0];
  const { diskAlertPercent } = config;
  const terms = { replicas, goneAfterMs, nowMs: systemClock.now(), ownAddress, diskAlertPercent };
  // A member that is joining or leaving counts in the quorums, but cannot be relied on.
  const unsettled = all.filter(({ stage }) => stage !== STAGE.settled).length;
  const clocks = findWrongClocks(reports);
  // A member with a wrong clock counts like one that does not answer.
  const settled = reports.filter(({ stage }) => stage === STAGE.settled)
    .map((it) =>
      clocks.some(({ subject }) => subject === it.address) ? { ...it, report: undefined } : it
    );
  // Only `writeQuorum` copies of the latest blocks are certain to exist.
  const tolerated = Math.min(node.spareVoters, writeQuorum - 1);
  const failuresSurvived = findFailuresLeft(settled, tolerated - unsettled);
  const zonesSurvived = findZonesSurvived(settled, node.spareVoters - unsettled, cluster);
  // An outage of this node's own disk is already in its report.
  const isReported = all.some(({ isSelf, report }) => isSelf && report?.outage === outage);
  const refusal = outage === undefined || isReported
    ? []
    : [outageProblem("", `this node refuses writes: ${outage}`)];
  const apart = [node.copies.problem, node.conflict].flatMap((one) => one ?? []);
  const keepsMembers = !node.gainsFromEviction(reports.filter(({ report }) => report).length);
  const { joinObstacle } = node;
  const problems = joinObstacle === undefined
    ? [
      ...refusal,
      ...apart,
      ...findProblems(reports, {
        ...terms,
        dataDir: config.dataDir,
        needsMajority: true,
        keepsMembers,
        evicted: node.listFailed(),
      }),
    ]
    : [node.isHalted && node.conflict || notReadyProblem(joinObstacle, node.removal)];
  return {
    ...status,
    ...(node.knownMissing !== undefined && { underReplicatedBlocks }),
    ...(node.isReady && { recordsBehind }),
    ...(node.isReady && failuresSurvived !== undefined && { failuresSurvived }),
    ...(node.isReady && reports.some(({ zone }) => zone !== "") && { zonesSurvived }),
    members: members.map(({ member, address, stage, heardAgoMs }) => ({
      member,
      address: nodeOf(member) === ownId ? ownAddress : address,
      state: stageName(stage),
      heardAgoMs: heardAgoMs === undefined ? null : Math.round(heardAgoMs),
    })),
    dht: { ...node.dht.stats() },
    jobs: node.jobs(),
    nodes: reports.map((view) => ({
      id: nodeOf(view.member),
      zone: view.zone,
      state: view.report?.["blocksLeft"] === undefined ? stageName(view.stage) : "draining",
      ...describeMember(view),
    })),
    waitingNodes: applicants.map(({ member, address }) => ({ id: nodeOf(member), address })),
    problems: [...clocks, ...problems],
  };
}

function notReadyProblem({ cause, actions }: Obstacle, removal?: RemovalProgress): Problem {
  const fallback = removal?.isComplete
    ? "Switch it off"
    : "If this lasts, check that the other nodes are running and reachable";
  return {
    kind: "not-ready",
    subject: "",
    message: `this node ${cause}`,
    actions: actions ?? advise(fallback),
  };
}

function exposeMembers(metrics: Exposition, node: ClusterNode, content: DiskContent): void {
  const status = node.status();
  const members = new Map<string, number>();
  const silentSeconds = new Map<string, number>();
  for (const { stage, address, heardAgoMs = 0 } of status.members) {
    const state = stageName(stage);
    members.set(state, (members.get(state) ?? 0) + 1);
    if (isStaying(stage)) silentSeconds.set(address, heardAgoMs / 1000);
  }
  const records = content.records.stats();
  const blocks = content.blocks.stats();
  const underReplicatedBlocks = node.knownMissing;
  exposeNode(metrics, { ...status, underReplicatedBlocks, silentSeconds, blocks });
  const kinds = Object.entries({ ...records.live, tombstone: records.tombstones });
  exposeValues(metrics, {
    zs3_cluster_members: byLabel("state", members),
    zs3_cluster_records: byLabel("kind", kinds),
  });
  exposeBlockTotals(metrics, records);
  exposeValues(metrics, {
    zs3_cluster_records_behind: status.isReady ? status.recordsBehind : undefined,
  });
}

function stageName(stage: Stage): string {
  return Object.entries(STAGE).find(([, value]) => value === stage)?.[0] ?? "";
}
