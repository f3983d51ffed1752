/**
 * Checks that a cluster of peers makes progress under faults that never heal. Within a bound, the
 * connected majority must evict exactly the other nodes unless too few would remain, regain every
 * copy that it has room for, report its true state, and serve every request. It must then stay that
 * way.
 */

import { nodeOf } from "../../src/cluster/members/member.ts";
import { findProblems } from "../../src/cluster/members/problems.ts";
import type { ClusterNode } from "../../src/cluster/peers/cluster_node.ts";
import { STAGE } from "../../src/cluster/peers/membership/stages.ts";
import { clusterNodes, type ClusterNodesOptions, SIM_TERMS } from "./cluster_nodes.ts";
import { assertAlike } from "./convergence.ts";
import { GuaranteeViolation } from "./history.ts";
import {
  chooseFaults,
  countMissing,
  hasFault,
  injectFaults,
  type LastingFault,
  type Truth,
  truthOf,
} from "./lasting_faults.ts";
import { putContent } from "./object_steps.ts";
import { addressOf, SimCluster } from "./sim_cluster.ts";
import { randomFor } from "./sim_random.ts";
import { VirtualTimers } from "./virtual_time.ts";
import { USUAL_WORKLOAD, Workload } from "./workload.ts";

export interface ProgressOptions {
  readonly nodes: number;
  /** The faults to inject instead of random ones. */
  readonly faults?: readonly LastingFault[];
  readonly broken?: ClusterNodesOptions | undefined;
}

interface World {
  readonly cluster: SimCluster;
  readonly truth: Truth;
  readonly workload: Workload;
  readonly goneAfterMs: number;
  node(name: string): ClusterNode;
}

const MINUTE_MS = 60_000;

/** Runs one history. On a violation, throws an error that lists the timers and the faults. */
export async function simulateProgress(
  seed: number,
  { nodes, faults, broken }: ProgressOptions,
): Promise<void> {
  const random = randomFor(seed, "lasting faults");
  const times = {
    gossipIntervalMs: random.pick([500, 1_000, 2_000, 4_000, 10_000, 30_000]),
    goneAfterMs: 30_000 + random.below(MINUTE_MS),
    gcGraceMs: random.pick([30_000, 2 * MINUTE_MS, 10 * MINUTE_MS]),
    tombstoneAgeMs: 60 * MINUTE_MS,
  };
  const evictionMs = times.goneAfterMs + 5 * times.gossipIntervalMs;
  const names = Array.from({ length: nodes }, (_, index) => `n${index + 1}`);
  const truth = faults === undefined ? chooseFaults(names, random) : truthOf(names, faults);
  const cluster = new SimCluster({
    seed,
    openNode: clusterNodes({ ...broken, times }),
    syncMsMax: 8,
  });
  const doors = () => cluster.doors().filter(({ node }) => truth.connected.includes(node));
  const workload = new Workload({
    ...USUAL_WORKLOAD,
    seed,
    doors,
    timers: new VirtualTimers(cluster.loop),
    clients: 2,
    stepsEach: 12,
    thinkMsMax: evictionMs / 6,
    bodySizes: [5_000],
    bodyVariants: "unlimited",
  });
  const world = { ...times, cluster, truth, workload, node: (name) => cluster.node(name).peer };
  const live = async () => {
    await populate(world, names);
    await injectFaults(cluster, truth, random, evictionMs);
    await Promise.all([workload.run(), cluster.loop.sleep(evictionMs)]);
    await expectRecovery(world, evictionMs + 2 * MINUTE_MS);
    await expectService(world);
    await cluster.loop.sleep(evictionMs);
    await expectRecovery(world, 10_000);
    await workload.readAll();
    workload.check();
    await assertAlike(doors(), workload.contents);
  };
  await cluster.loop.drive(Promise.race([live(), cluster.failed]), 120 * MINUTE_MS).catch(
    (cause) => {
      const injected = truth.faults.map((fault) => Object.values(fault).join(" ")).join(", ");
      const setup = `${JSON.stringify(times)}\n${injected}`;
      throw new Error(`seed ${seed}, ${nodes} nodes: ${cause.message}\n${setup}`, { cause });
    },
  );
}

async function populate(world: World, names: readonly string[]): Promise<void> {
  const { cluster, workload } = world;
  for (const name of names) {
    cluster.add(name);
    cluster.start(name);
  }
  const isSettled = (name: string) =>
    cluster.isReady(name) &&
    world.node(name).members().every(({ stage }) => stage === STAGE.settled);
  await cluster.until(
    () => names.every(isSettled),
    5 * MINUTE_MS,
    () => new Error("the nodes do not join"),
  );
  await workload.prepare();
  await world.node("n1").store.createBucket("other", { owner: "sim", acl: "private" });
  for (const name of names) await putSome(world, name, "before");
}

async function putSome({ node, workload }: World, name: string, prefix: string): Promise<void> {
  for (let number = 0; number < 4; number++) {
    const target = { bucket: "other", key: `${prefix}/${name}/${number}` };
    await putContent(node(name).store, target, workload.contents.make());
  }
}

/** Checks that exactly the nodes with a block disk are healthy, and that their writes succeed. */
async function expectService(world: World): Promise<void> {
  for (const name of world.truth.connected) {
    const outage = await world.node(name).store.findOutage("writes");
    if ((outage !== undefined) !== hasFault(world.truth, "deadDisk", name)) {
      throw new GuaranteeViolation(`the health of ${name} is wrong: ${outage ?? "no outage"}`);
    }
    if (outage === undefined) await putSome(world, name, "after");
  }
}

/** Matches the nodes that report a wait. Any member may be the one that tried the repair. */
const WAITING_NODES = /n\d+:9000 (?:is|and \d+ other nodes? are)(?= waiting)/;

async function expectRecovery(world: World, msMax: number): Promise<void> {
  const { loop } = world.cluster;
  for (const endMs = loop.nowMs + msMax;; await loop.sleep(5_000)) {
    let flaw: string | undefined;
    for (const name of world.truth.connected) {
      flaw ??= findMembershipFlaw(world, name) ?? await findRepairFlaw(world, name);
    }
    if (flaw === undefined) return;
    if (loop.nowMs >= endMs) throw new GuaranteeViolation(flaw);
  }
}

function findMembershipFlaw({ cluster, truth, node }: World, name: string): string | undefined {
  const members = node(name).members().map(({ member, stage }) => {
    const machine = cluster.names.find((one) => cluster.idOf(one) === nodeOf(member));
    return `${machine} in stage ${stage}`;
  });
  const stays = (one: string) => keepsAll(truth) || truth.connected.includes(one);
  const expected = cluster.names.map((one) =>
    `${one} in stage ${stays(one) ? STAGE.settled : STAGE.gone}`
  );
  return findMismatch(`the members of ${name}`, members, expected);
}

/** Compares the disks with the wanted copies, and then the node's status with the disks. */
async function findRepairFlaw(world: World, name: string): Promise<string | undefined> {
  const { cluster, truth, node, goneAfterMs } = world;
  const hashes = cluster.disk(name).records.references("", 1_000).map(({ hash }) => hash);
  const wanted = Math.min(SIM_TERMS.replicas, truth.connected.length);
  const { missing, possible } = countMissing(cluster, truth, hashes, wanted);
  if (possible > 0) return `${possible} copies are not repaired, although nodes have room`;
  const members = (await node(name).reports()).map((one) => ({ ...one, silentMs: one.heardAgoMs }));
  const terms = {
    ...SIM_TERMS,
    goneAfterMs,
    nowMs: 0,
    ownAddress: addressOf(name),
    diskAlertPercent: 90,
  };
  const problems = findProblems(members, terms).map(({ kind, subject, message }) =>
    kind === "copies-missing" ? message.replace(WAITING_NODES, "are") : `${kind} ${subject}`.trim()
  );
  if (keepsAll(truth)) {
    const lost = cluster.names.filter((one) => !truth.connected.includes(one)).map(addressOf);
    const named = lost.filter((address) => problems.some((text) => text.includes(address)));
    return findMismatch(`the lost nodes in [${problems}] of ${name}`, named, lost);
  }
  return findMismatch(`the problems of ${name}`, problems, [...trueProblems(truth, missing)]);
}

/** Returns whether the lost nodes stay members, because too few others could replace them. */
function keepsAll({ connected }: Truth): boolean {
  return connected.length < SIM_TERMS.replicas;
}

function* trueProblems(truth: Truth, missing: number): Generator<string> {
  for (const name of truth.connected) {
    const address = addressOf(name);
    if (hasFault(truth, "deadDisk", name)) yield `outage ${address}`;
    else if (hasFault(truth, "fullDisk", name)) yield `disk-full the disk of ${address}`;
    for (const other of truth.connected) {
      if (!truth.canCall(name, other)) yield `link-broken ${address} to ${addressOf(other)}`;
    }
  }
  if (missing === 0) return;
  yield `the nodes lack ${missing} ${missing === 1 ? "copy" : "copies"} of blocks, and are ` +
    "waiting for another node with a working disk that has room";
}

function findMismatch(what: string, actual: string[], expected: string[]): string | undefined {
  const [found, wanted] = [actual, expected].map((list) => list.toSorted().join("; "));
  return found === wanted ? undefined : `${what} are [${found}] instead of [${wanted}]`;
}
