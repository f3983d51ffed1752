/** The deployment of a cluster whose metadata is in PostgreSQL. Its nodes store only blocks. */

import { SecretCipher } from "../../api/access/identities/secret_cipher.ts";
import { systemClock, systemRandom } from "../../base/async/clock.ts";
import { systemTimers } from "../../base/async/timers.ts";
import { databaseIdPath } from "../../base/disk/data_dir.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { openNodeId } from "../../base/disk/node_id.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Log } from "../../base/log.ts";

import { StartError } from "../../base/start_error.ts";
import { VERSION } from "../../base/version.ts";
import { storeBackground } from "../../base/async/background.ts";
import { advise, describeProblem, outageProblem } from "../../base/problem.ts";
import { createPace, type PaceOptions } from "../../jobs/maintenance/scrub_pace.ts";
import { markChanged, TargetStore } from "../../copies/replication/targets/target_store.ts";
import { NO_BLOCKS } from "../../cluster/blocks/block.ts";
import { NodeRoom } from "../../cluster/blocks/node/node_room.ts";
import { openNodeBlocks } from "../../cluster/blocks/node/node_blocks.ts";
import {
  checkSharedObjects,
  createLostBlockTracer,
} from "../../cluster/blocks/node/object_search.ts";
import { requireNamed } from "../../cluster/members/named_node.ts";
import {
  findFailuresLeft,
  findProblems,
  findZonesSurvived,
} from "../../cluster/members/problems.ts";
import { VIEW_CALL_MS } from "../../cluster/members/peers.ts";
import { failuresSurvived } from "../../cluster/members/quorum_terms.ts";
import { describeRemoved, drainProblem } from "../../cluster/members/removal.ts";
import { BlockSurvey } from "../../cluster/postgres/block_totals.ts";
import { DatabaseNode, type DatabaseNodeOptions } from "../../cluster/postgres/database_node.ts";
import type { PostgresAddress } from "../../cluster/postgres/index/address.ts";
import { Database } from "../../cluster/postgres/index/database.ts";
import { checkForServing } from "../../cluster/postgres/index/database_check.ts";
import {
  addImportHold,
  type DatabaseHold,
  endImportHold,
  findEra,
  holdProblem,
  listHolds,
} from "../../cluster/postgres/index/holds.ts";
import { openMarkFile } from "../../cluster/postgres/mark_file.ts";
import { findIdentity, prepareSchema, requireSchema } from "../../cluster/postgres/index/schema.ts";
import { findRejection } from "../../cluster/transport/rejection.ts";
import { PeerError } from "../../cluster/transport/transport.ts";
import { openLedgerFile } from "../../cluster/blocks/ledger/ledger.ts";
import { DamagedObjects, WRONG_HASH } from "../../store/damaged_objects.ts";
import { createBuckets } from "../buckets.ts";
import type { Config } from "../config/config.ts";
import { prepareDataDir } from "./data_dir.ts";
import { KeyAgreement } from "../../cluster/members/key_agreement.ts";
import { outageLog } from "../log/log.ts";
import { exposeBlockTotals, exposeDisks, exposeNode } from "../metrics/cluster_metrics.ts";
import { openPostgresWorkerStore } from "./postgres_worker_store.ts";
import type { Deployment, DeploymentKind, OfflineStore } from "./deployment.ts";
import { nodeIntegrity, openCheck } from "./node_maintenance.ts";
import {
  DRAINED,
  logFault,
  nodeSettings,
  removedNodeError,
  requireCluster,
} from "./node_settings.ts";
import { PeerPort } from "./peer_port.ts";
import { awaitSameSecret, findHandshakeError } from "./secret_check.ts";
import {
  describeMachine,
  describeMember,
  measureBlockSpace,
  measureUsableSpace,
} from "./status_parts.ts";

const SECRET_REMEDY = "To change the secret, restart all nodes with the new one, and with the " +
  "old one in ZS3_PREVIOUS_SECRET. Otherwise restart this node with the secret of the others";
const REJECTION_WAIT_MS = 500; // how long the status waits for the handshake of a silent node
const SURVEY_POLL_MS = 60_000;
/** The count always yields, because other nodes may be using the database. */
const SURVEY_PACE: PaceOptions = {
  timers: systemTimers,
  bytesPerSecondMax: Infinity,
  wasBusy: () => true,
  busyShare: 0.5,
};

export const POSTGRES: DeploymentKind = {
  isOfflineLocal: false,
  open,
  openForWorker: (config, { bucketChanges }, loops) =>
    openPostgresWorkerStore(config, requireIndex(config), loops, bucketChanges),
  openOffline,
  openCheck,
};

async function open(config: Config, log: Log): Promise<Deployment> {
  const cluster = requireCluster(config);
  const { zone, blockDirs, replicas, goneAfterMs } = cluster;
  const dataDir = await prepareDataDir(config.dataDir);
  await using opened = new AsyncDisposableStack();
  const isUsed = diskFiles.stat(databaseIdPath(dataDir)) !== undefined;
  const { database, databaseId } = await connect(config, opened, { mayCreate: !isUsed });
  const warning = await checkForServing(database);
  if (warning !== undefined) log.notice(warning);
  const { blocks } = opened.use(
    await openNodeBlocks({
      dataDir,
      durability: config.durability,
      blockDirs,
      databaseId,
      ...outageLog(log),
    }),
  );
  const id = await openNodeId(dataDir);
  const describe = () => ({ zone, version: VERSION, ...measureBlockSpace(dataDir, blocks) });
  const damaged = new DamagedObjects(dataDir);
  const drained = Promise.withResolvers<void>();
  const { node, port } = openNode(config, log, opened, {
    id,
    database,
    blocks,
    ledgerDatabase: opened.use(openLedgerFile(dataDir)),
    savedMark: await openMarkFile(dataDir, (error) => logFault(log, "saving the mark", error)),
    onHold: (hold): void => log.notice(describeProblem(holdProblem(hold, port.address))),
    onDrained() {
      log.notice(DRAINED);
      drained.resolve();
    },
    describe,
    describeMachine: () => describeMachine(dataDir, blocks),
    listDamaged: () => damaged.listNames(),
    onDamaged: (info) => damaged.add(info, WRONG_HASH),
  });
  const integrity = nodeIntegrity({ node, damaged, dataDir, hasRecords: false });
  const { store, registry, upkeep, listening, reads, usage, keys } = node;
  const owns = (bucket: string) => node.isNearestTo(bucket);
  const members = () =>
    registry.nodes.filter(({ isRemoved }) => !isRemoved)
      .map((member) => ({ ...member, isSilent: member.silentMs >= LIMITS.nodeUnreachableMs }));
  const survey = opened.use(
    new BlockSurvey(database, (error) => logFault(log, "counting the blocks", error)),
  );
  const background = opened.use(storeBackground(systemTimers, log));
  let obstacle: string | undefined;
  const resources = opened.move();
  return {
    store,
    integrity: {
      ...integrity,
      traceLostBlocks: createLostBlockTracer(store, node.lostBlocks, damaged),
      async check(watch, from) {
        await integrity.check(watch, from);
        await checkSharedObjects(node, owns, watch, from);
      },
    },
    room: new NodeRoom({
      measure: () => measureUsableSpace(dataDir, blocks),
      countNodes: () => members().length,
      replicas,
      graceMs: 2 * cluster.gcGraceMs, // The grace period begins when the last lease has ended.
    }),
    cooperation: { ownsLifecycle: owns, ownsEvents: owns, reads, usage, keys, listening },
    cluster: {
      ...port.view(node),
      isReady: () => node.isReady && !node.awaitsImport,
      requireReady() {
        node.requireReady();
        if (!node.awaitsImport) return;
        const message = "An import or restore into this cluster has not finished. See zs3 status.";
        throw new S3Error("ServiceUnavailable", { message });
      },
      answerProbe: () => node.answerProbe(),
      isDegraded: () => upkeep.knownMissing !== 0,
      peers: () =>
        registry.nodes.map((member) => ({
          ...member,
          state: member.isRemoved ? "gone" : "settled",
        })),
      providers: (hash) => node.findProviders(hash),
      remove: (request) => node.removal.remove(request),
      fetchRemoval: (id) => node.removal.fetchProgress(id),
      async confirm({ isForced, mayLoseData }) {
        node.requireReady();
        const { holds, loss } = await node.confirm(
          { acceptsImports: isForced, mayLoseData },
          () => scheduleComparisons(store, config),
        );
        const confirmed = holds.map((hold) =>
          holdProblem({ ...hold, pausesJobs: false, refusesClients: false }, port.address).message
        );
        return { confirmed, loss };
      },
      async checkStop(name) {
        await registry.refresh();
        // An address must not resolve to a silent predecessor of the node that will be stopped.
        const named = members().map((member) => ({ ...member, isSilent: false }));
        return await node.checkStop(requireNamed(named, name).id);
      },
    },
    sharing: { listeners: store.listeners.count, bucketChanges: node.bucketChanges },
    async start(portNumber) {
      port.self.port = portNumber;
      await registry.refresh();
      await requireUniqueId(port, registry.contactOf(registry.self)?.address);
      await awaitSameSecret(port, registry, background.signal, (text) => obstacle = text);
      obstacle = undefined;
      await node.start();
      if (node.removal.hasLeft) {
        await drained.promise;
        throw removedNodeError(dataDir);
      }
      await createBuckets(store, config, log);
      background.every("counting deduplicated bytes", SURVEY_POLL_MS, () => {
        const pace = createPace(SURVEY_PACE, background.signal);
        return survey.update(owns(""), systemClock.now(), () => pace(0));
      });
    },
    findObstacle: () =>
      obstacle
        ? `${obstacle}. ${SECRET_REMEDY}`
        : node.removal.own && describeRemoved(node.removal.own),
    awaitDirectLinks: () => node.awaitDirectLinks((text) => log.notice(text)),
    endStreams() {
      void database.abortWhenStalled().then((isAborted) => {
        if (isAborted) log.notice("--index: stopping without the database, which does not respond");
      });
      listening.endAll();
      port.endLinks();
    },
    async status() {
      if (obstacle !== undefined) {
        const problem = {
          subject: "",
          message: `this node ${obstacle}`,
          actions: advise(SECRET_REMEDY),
        };
        return { isReady: false, problems: [{ kind: "not-ready", ...problem }] };
      }
      const counting = survey.latest();
      const reports = await node.reports();
      const views = await Promise.all(
        members().map(async (member) => {
          const report = reports.get(member.id);
          const rejection = report
            ? undefined
            : findRejection(await findHandshakeError(port, member.address, REJECTION_WAIT_MS));
          return { ...member, hasHeartbeat: !member.isSilent, report, rejection };
        }),
      );
      const draining = registry.nodes.flatMap((member) => {
        const report = reports.get(member.id);
        const { blocksLeft = 0, waitsFor = [] } = report ?? {};
        return blocksLeft === 0
          ? []
          : [{ ...member, isSilent: false, report, blocksLeft, waitsFor }];
      });
      const removed = registry.nodes.filter(({ id, isRemoved }) => isRemoved && !reports.has(id))
        .sort((a, b) => a.silentMs - b.silentMs).map(({ address }) => address);
      const { diskAlertPercent } = config;
      const nowMs = systemClock.now();
      const terms = { replicas, goneAfterMs, nowMs, ownAddress: port.address, diskAlertPercent };
      const outage = await store.findOutage("writes");
      const { knownMissing: underReplicatedBlocks } = upkeep;
      // This node's own report omits its outage.
      const ownFailure = blocks.findOutage() === undefined ? 0 : 1;
      const tolerated = failuresSurvived(cluster, views.length, "database") - ownFailure;
      const failuresLeft = findFailuresLeft(views, tolerated);
      const spareNodes = outage === undefined ? views.length - cluster.writeQuorum : 0;
      const zonesSurvived = findZonesSurvived(views, spareNodes, cluster);
      const left = node.removal.hasLeft ? node.removal.own : undefined;
      const totals = await counting;
      return {
        isReady: node.isReady,
        ...(totals &&
          {
            dedupSavedBytes: totals.referencedBytes - totals.distinctBytes,
            dedupCounted: new Date(totals.countedMs).toISOString(),
          }),
        ...(failuresLeft !== undefined && { failuresSurvived: failuresLeft }),
        ...(views.some(({ zone }) => zone !== "") && { zonesSurvived }),
        ...(underReplicatedBlocks !== undefined && { underReplicatedBlocks }),
        jobs: upkeep.jobs(),
        nodes: [...views, ...draining].map((view) => ({
          id: view.id,
          zone: view.zone,
          state: view.isRemoved ? "draining" : view.isSilent ? "silent" : "settled",
          ...describeMember(view),
        })),
        problems: [
          ...(outage === undefined || node.awaitsImport ? [] : [
            {
              ...outageProblem("", left ? `this node ${describeRemoved(left)}` : outage),
              ...(left?.isComplete && { actions: advise("Switch it off") }),
            },
          ]),
          ...(node.isReady ? node.marks.holds.map((hold) => holdProblem(hold, port.address)) : []),
          ...findProblems(views, { ...terms, dataDir, removed }),
          ...draining.map((view) => drainProblem(view.address, view)),
        ],
      };
    },
    async exposeMetrics(metrics) {
      exposeBlockTotals(metrics, await survey.latest());
      exposeNode(metrics, {
        isReady: node.isReady,
        silentSeconds: new Map(registry.nodes.map((one) => [one.address, one.silentMs / 1000])),
        underReplicatedBlocks: upkeep.knownMissing,
        garbageWaitingBlocks: upkeep.waiting,
        counters: { ...node.counters.all(), database_queries: database.queries },
        blocks: blocks.stats(),
      });
      exposeDisks(metrics, blocks);
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/** Opens a client of the running cluster. The client does not register, and stores no blocks. */
async function openOffline(config: Config, log: Log): Promise<OfflineStore> {
  await using opened = new AsyncDisposableStack();
  const { database } = await connect(config, opened);
  const { node } = openNode(config, log, opened, {
    id: systemRandom.bytes(20).toHex(),
    database,
    blocks: NO_BLOCKS,
    describe: () => ({ zone: "", version: VERSION, totalBytes: 0, freeBytes: 0 }),
  });
  await node.startAsClient();
  if (!node.registry.nodes.some(({ silentMs }) => silentMs < LIMITS.nodeUnreachableMs)) {
    throw new StartError(
      "--index: no node of the cluster is running: start the nodes, because they store the object data",
    );
  }
  new KeyAgreement({ store: node.store, peers: node.keys }).enforce();
  // Only the data of a whole server comes with targets and queues.
  const pausesJobs = config.remote === undefined || config.wholeServer !== undefined;
  const holdOf = (subject: string): DatabaseHold => ({
    kind: "import-unfinished",
    subject,
    pausesJobs,
  });
  const era = await findEra(database);
  const imports: OfflineStore["imports"] = {
    list: async () => (await listHolds(database)).flatMap(({ subject }) => subject || []),
    add: (command) => addImportHold(database, holdOf(command)).then(() => node.requestHeartbeats()),
    remove: (command) =>
      endImportHold(database, holdOf(command), era).then(() => node.requestHeartbeats()),
  };
  const resources = opened.move();
  return { store: node.store, imports, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}

/** Has all targets compared again, because a restored database does not know what they hold. */
async function scheduleComparisons(store: Deployment["store"], config: Config): Promise<void> {
  const cipher = new SecretCipher(config.keyPairs, config.cluster?.clusterSecret);
  const targets = new TargetStore(store, cipher);
  for (const { name, settings } of await store.listBuckets()) {
    if (settings?.replication === undefined) continue;
    await targets.change(name, (all, nowMs) => all.map((target) => markChanged(target, nowMs)));
  }
}

/** Connects to the database and prepares its schema. Throws StartError. */
async function connect(
  config: Config,
  opened: AsyncDisposableStack,
  { mayCreate = true } = {},
): Promise<{ readonly database: Database; readonly databaseId: string }> {
  const address = requireIndex(config);
  const database = opened.use(new Database({ address, timers: systemTimers }));
  try {
    if (!mayCreate) await requireSchema(database);
    await prepareSchema(database);
    return { database, databaseId: await findIdentity(database) };
  } catch (error) {
    if (!(error instanceof S3Error)) throw error;
    const cause = error.cause instanceof Error ? `: ${error.cause.message}` : "";
    throw new StartError(`--index: the database can't be reached${cause}`, { cause: error });
  }
}

type SharedPart = keyof ReturnType<typeof nodeSettings> | "transport" | "describe";

interface NodeParts extends Omit<DatabaseNodeOptions, SharedPart> {
  readonly describe: () => Omit<ReturnType<DatabaseNodeOptions["describe"]>, "address">;
}

function openNode(
  config: Config,
  log: Log,
  opened: AsyncDisposableStack,
  parts: NodeParts,
): { readonly node: DatabaseNode; readonly port: PeerPort } {
  const cluster = requireCluster(config);
  const port: PeerPort = new PeerPort({
    config,
    cluster,
    id: parts.id,
    log,
    findHandler: () => (from, message) => node.handle(from, message),
    findAddress: (id) => node.registry.nodes.find((member) => member.id === id)?.address,
  });
  const node = opened.use(
    new DatabaseNode({
      ...nodeSettings(config, log),
      ...parts,
      threads: config.threads,
      transport: port.transport,
      describe: () => ({ address: port.address, ...parts.describe() }),
    }),
  );
  opened.use(port); // Closed before the node, which would otherwise wait for pending calls.
  return { node, port };
}

/**
 * Throws StartError if another process uses this node's id. Two processes with copies of one data
 * directory would each delete blocks that the other needs. The node's own address is asked too,
 * because an image has the `--advertise` of its original.
 */
async function requireUniqueId(port: PeerPort, lastAddress: string | undefined): Promise<void> {
  if (lastAddress === undefined) return;
  try {
    await port.transport.identify(lastAddress, VIEW_CALL_MS);
  } catch (error) {
    if (!(error instanceof PeerError)) throw error;
    if (error.code !== "duplicateId") return;
    throw new StartError(
      `another running node has the same id as this data directory (${error.message}). If this directory ` +
        "is a copy, delete its .node_id file: it then starts as a new node of the database in --index",
      { cause: error },
    );
  }
}

function requireIndex({ cluster, dataDir }: Config): PostgresAddress {
  if (cluster?.index !== undefined) return cluster.index;
  throw new StartError(
    `${dataDir} holds only blocks, and its metadata is in PostgreSQL: pass --distributed and --index`,
  );
}
