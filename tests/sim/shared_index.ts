/**
 * Simulates the real block layer in a cluster whose index is a database. The database is a map that
 * every node reaches with random delays, stalls and failures.
 */

import { sleep } from "../../src/base/async/timers.ts";
import { S3Error } from "../../src/base/errors.ts";
import { BlockBlobs, renewLeases } from "../../src/cluster/blocks/blobs/block_blobs.ts";
import { NodeCore } from "../../src/cluster/blocks/node/node_core.ts";
import { placeOfBlock } from "../../src/cluster/blocks/placement/placement.ts";
import { isGarbage } from "../../src/cluster/blocks/upkeep/block_visit.ts";
import { ChangeNotices } from "../../src/cluster/blocks/upkeep/change_notices.ts";
import { answerPeer, findHandler } from "../../src/cluster/members/answer_peer.ts";
import { memberKey, nodeOf } from "../../src/cluster/members/member.ts";
import { writesNeeded } from "../../src/cluster/members/quorum_terms.ts";
import { ignoreUnavailable } from "../../src/cluster/members/unavailable.ts";
import { Layout } from "../../src/cluster/blocks/placement/layout.ts";
import { SIM_TERMS } from "./cluster_nodes.ts";
import { ConnectionLost } from "./node_connection.ts";
import { GuaranteeViolation } from "./history.ts";
import { chooseFaults, countMissing, injectFaults } from "./lasting_faults.ts";
import { ALL_FAULTS, Nemesis } from "./nemesis.ts";
import { addressOf, SimCluster } from "./sim_cluster.ts";
import { randomFor } from "./sim_random.ts";

const GRACE_MS = 8_000;
const HEARTBEAT_MS = 2_000;
const GONE_AFTER_MS = 30_000;
const WORK_MS = 90_000;
const WARM_UP_MS = 45_000;
const KEYS = 12;
/** Few distinct contents, so that blocks are often referenced again while they are garbage. */
const CONTENTS = 30;

/** The simulated database throws this for one query in 30. */
class FailedQuery extends S3Error {}

/**
 * Runs one history under faults, and returns the names of the events that it counted. Throws
 * GuaranteeViolation. With `lagMs`, the upkeep sees new references that much later, as on a
 * standby.
 */
export async function simulateSharedIndex(seed, lagMs = 0) {
  const { cluster, database } = startCluster(seed, 4, lagMs);
  const live = async () => {
    await cluster.loop.sleep(5 * HEARTBEAT_MS);
    const isOver = () => cluster.loop.nowMs > WORK_MS;
    // Damage is found only by reads, which this workload does not make.
    const kinds = ALL_FAULTS.filter((kind) => kind !== "damage");
    const options = { kinds, gapMsMax: 4_000, holdMsMax: 12_000, nodesMax: 6 };
    await Promise.all([
      new Nemesis(cluster, randomFor(seed, "nemesis"), options).run(isOver),
      ...[1, 2, 3].map((id) => runClient(cluster, randomFor(seed, `client ${id}`), isOver)),
    ]);
    const problem = () => findProblem(cluster, database);
    const late = () => new GuaranteeViolation(`seed ${seed}: ${problem()}`);
    await cluster.until(() => problem() === undefined, 300_000, late, 5_000);
  };
  await cluster.loop.drive(Promise.race([live(), cluster.failed]), 3_600_000);
  return database.counters.flatMap((counters) => Object.keys(counters.all()));
}

/**
 * Runs one history under faults that never heal. No node leaves the database, so the others must
 * also replace the unreachable ones. Throws GuaranteeViolation.
 */
export async function simulateSharedProgress(seed, nodes) {
  const { cluster, database } = startCluster(seed, nodes, 0);
  const random = randomFor(seed, "lasting faults");
  const truth = chooseFaults(cluster.names, random);
  const settle = (problem) => {
    const late = () =>
      new GuaranteeViolation(`seed ${seed}: ${problem()}\n${JSON.stringify(truth.faults)}`);
    return cluster.until(() => problem() === undefined, 300_000, late, 5_000);
  };
  const putSome = async (first) => {
    for (let key = first; key < first + KEYS; key++) {
      const put = () =>
        cluster.node(random.pick(truth.writable)).store.put(key, new Uint8Array(5_000).fill(key))
          .catch((error) => error instanceof FailedQuery ? put() : Promise.reject(error));
      // The first call over each broken link fails, and starts the search for a route.
      await put().catch(put).catch(put);
    }
  };
  const live = async () => {
    await cluster.loop.sleep(WARM_UP_MS + 2 * GRACE_MS);
    await putSome(0);
    await settle(() => findProblem(cluster, database));
    await injectFaults(cluster, truth, random, GONE_AFTER_MS);
    await settle(() => findRepairFlaw(cluster, database, truth));
    await putSome(KEYS);
    await settle(() => findRepairFlaw(cluster, database, truth));
  };
  await cluster.loop.drive(Promise.race([live(), cluster.failed]), 3_600_000);
}

function findRepairFlaw(cluster, database, truth) {
  const hashes = referencedHashes(database);
  const { missing, possible } = countMissing(cluster, truth, hashes, SIM_TERMS.replicas);
  if (possible > 0) return `${possible} copies are not repaired, although nodes have room`;
  const upkeeps = truth.connected.map((name) => cluster.node(name).core.upkeep);
  const counted = upkeeps.reduce((sum, upkeep) => sum + upkeep.missing, 0);
  if (counted !== missing) return `${counted} missing copies are counted instead of ${missing}`;
  const waits = upkeeps.flatMap((upkeep) => upkeep.listWaits());
  if (waits.some((wait) => wait.includes("room")) !== (missing > 0)) {
    return `${missing} copies are missing, but the repair waits for [${waits}]`;
  }
}

function startCluster(seed, nodes, lagMs) {
  /** `nodes` is keyed by address, so a node with a new disk replaces its predecessor. */
  const database = { nodes: new Map(), objects: new Map(), released: [], counters: [] };
  const lag = { ms: lagMs, nowMs: () => cluster.loop.nowMs };
  const openNode = (parts, fail) => Promise.resolve(openSimNode(database, lag, parts, fail));
  const cluster = new SimCluster({ seed, openNode, syncMsMax: 8 });
  for (let number = 1; number <= nodes; number++) {
    cluster.add(`n${number}`);
    cluster.start(`n${number}`);
  }
  return { cluster, database };
}

async function runClient(cluster, random, isOver) {
  while (!isOver()) {
    const key = random.below(KEYS);
    const bytes = new Uint8Array(5_000).fill(random.below(CONTENTS));
    const isDelete = random.oneIn(4);
    await random.pick(cluster.doors())
      .request((store) => isDelete ? store.delete(key) : store.put(key, bytes))
      .catch((error) => error instanceof ConnectionLost || ignoreUnavailable(error));
    await cluster.loop.sleep(random.below(2_000));
  }
}

/** At rest, every acknowledged block is on exactly its homes, and no garbage remains. */
function findProblem(cluster, database) {
  const layout = layoutOf([...database.nodes.values()]);
  const referenced = referencedHashes(database);
  for (const name of cluster.names) {
    const { blocks } = cluster.disk(name);
    const garbage = blocks.list("", 1000).find((hash) => !referenced.has(hash));
    if (garbage !== undefined) return `${name} keeps the unreferenced block ${garbage}`;
    for (const { hash, isAcknowledged } of database.objects.values()) {
      const isHome = layout.rank(placeOfBlock(hash)).slice(0, SIM_TERMS.replicas)
        .includes(database.nodes.get(addressOf(name)).member);
      if (!isAcknowledged || blocks.has(hash) === isHome) continue;
      return `${name} ${isHome ? "lacks" : "keeps a surplus copy of"} the block ${hash}`;
    }
  }
}

function openSimNode(database, lag, { contact, content, transport, timers, random }, fail) {
  const delay = () => sleep(timers, random.below(random.below(20) === 0 ? GRACE_MS : 20));
  const query = async (work) => {
    await delay();
    const answer = work();
    await delay();
    if (random.below(30) === 0) throw new FailedQuery("ServiceUnavailable");
    return answer;
  };
  const keyOf = ({ id }) => memberKey(id, 1);
  let nodes = [];
  let layout = layoutOf(nodes);
  const homes = (place) => layout.rank(place).slice(0, SIM_TERMS.replicas);
  const registry = {
    self: keyOf(contact),
    others: () => nodes.filter(({ id }) => id !== contact.id).map(keyOf),
    contactOf: (member) => nodes.find(({ id }) => id === nodeOf(member)),
    recordContact: () => {},
    expelled: () => {},
    holders: homes,
    homes,
    spares: (place) => layout.rank(place).slice(SIM_TERMS.replicas),
    rank: (place) => layout.rank(place),
    isSettled: true,
    get epoch() {
      return layout.key;
    },
  };
  const core = new NodeCore({
    membership: registry,
    placement: registry,
    timers,
    transport,
    onFault: (_, error) => fail(error),
    blocks: content.blocks,
    ledgerDatabase: content.ledgerDatabase,
    terms: SIM_TERMS,
    rules: { writesNeeded, isGarbage },
    gcGraceMs: GRACE_MS,
    goneAfterMs: GONE_AFTER_MS,
    dht: { announce: () => {}, findProviders: () => Promise.resolve([]) },
    references: {
      find: (hashes) =>
        query(() => new Set(hashes).intersection(referencedHashes(database, lag.nowMs() - lag.ms))),
      catchUp: () => query(() => {}),
    },
  });
  const { intake, exchange, background } = core;
  const blobs = new BlockBlobs({ exchange, intake, prepare: () => Promise.resolve() });
  database.counters.push(core.counters);
  // Each start draws another capacity, and the nodes learn of it at different times.
  const row = { ...contact, member: registry.self, zone: "", totalBytes: 2 + random.below(3) };
  database.nodes.set(contact.address, row);
  background.every("heartbeat", HEARTBEAT_MS, async () => {
    nodes = await query(() => [...database.nodes.values()]).catch(() => nodes);
    const next = layoutOf(nodes);
    if (next.key !== layout.key) layout = next;
  });
  core.startUpkeep(() => true);
  const notices = new ChangeNotices({
    membership: { others: registry.others, liveOthers: registry.others },
    blocks: content.blocks,
    peers: core.peers,
    upkeep: core.upkeep,
  });
  core.every("requesting scans", HEARTBEAT_MS, () => notices.round());
  core.every("releasing", HEARTBEAT_MS, async () => {
    await query(() => {});
    // A real node reads the members before it starts this loop.
    if (nodes.length > 0) await notices.notify(database.released.splice(0));
  });
  const change = (key, object) => {
    if (database.objects.has(key)) database.released.push(database.objects.get(key).hash);
    if (object === undefined) database.objects.delete(key);
    else database.objects.set(key, object);
  };
  const handlers = {
    ...exchange.local.handlers,
    "block.changed": ({ data }) => notices.answer(data),
  };
  const put = async (key, bytes) => {
    const { blob } = await blobs.write({ sizeHint: bytes.length }, ReadableStream.from([bytes]));
    const object = { hash: blob.blocks[0].hash, isAcknowledged: false };
    const held = await renewLeases(blob, 4, intake);
    await query(() => change(key, Object.assign(object, { writtenMs: lag.nowMs() })));
    await renewLeases(held, 2, intake);
    object.isAcknowledged = true;
  };
  return {
    store: { put, delete: (key) => query(() => change(key)) },
    core,
    handler: (from, outer) =>
      core.relay.receive(
        from,
        outer,
        (_, message) =>
          answerPeer(() => findHandler(handlers, message.kind)(message), () => registry.self),
      ),
    isReady: () => true,
    describe: () => registry.epoch,
  };
}

function referencedHashes(database, untilMs = Infinity) {
  const visible = database.objects.values().filter(({ writtenMs }) => writtenMs <= untilMs);
  return new Set(visible.map(({ hash }) => hash));
}

function layoutOf(nodes) {
  return new Layout(nodes, SIM_TERMS.replicas);
}
