/**
 * The simulation scenarios: clusters of several sizes under random faults, and scripted faults that
 * each target one guarantee.
 */

import type { SeededRandom } from "../support/seed.ts";
import { Layout } from "../../src/cluster/blocks/placement/layout.ts";
import { memberKey } from "../../src/cluster/members/member.ts";
import { clusterNodes, type ClusterNodesOptions, SIM_TERMS, storageOf } from "./cluster_nodes.ts";
import { simulate, type SimulationOptions, type SimulationReport } from "./cluster_sim.ts";
import type { Contents } from "./contents.ts";
import { putContent, readContent } from "./object_steps.ts";
import { GuaranteeViolation } from "./history.ts";
import { ALL_FAULTS, type FaultKind } from "./nemesis.ts";
import { type OperatorAction, simulateOperator } from "./operator.ts";
import { addressOf, type SimCluster } from "./sim_cluster.ts";
import { expectEvents, NOTIFICATION } from "./event_check.ts";
import type { WorkloadOptions } from "./workload.ts";

export interface Scenario
  extends
    Omit<SimulationOptions, "seed" | "openNode" | "replicas">,
    Pick<ClusterNodesOptions, "times" | "terms" | "startsUniform" | "zoneOf"> {
  /** The actions of an operator, which replace the random faults. */
  readonly actions?: readonly OperatorAction[];
}

const TWO_REPLICAS = { replicas: 2, writeQuorum: 2, readQuorum: 1 };
const MINUTE_MS = 60_000;
const MiB = 1024 * 1024;

/** The faults that lose no data, for clusters in which some data has only one replica. */
const DISKS_KEPT: readonly FaultKind[] = ALL_FAULTS.filter((kind) =>
  kind !== "diskLost" && kind !== "damage"
);

const MANY_DELETIONS: Partial<WorkloadOptions> = {
  keySteps: ["put", "put", "delete", "delete", "get", "list"],
  bodySizes: [10, 20 * 1024],
};

const MANY_BLOCKS: Partial<WorkloadOptions> = {
  keys: [..."abcdefghijklmnop"],
  keySteps: ["put", "put", "get", "get", "list"],
  bodySizes: [20 * 1024],
  bodyVariants: "unlimited",
  thinkMsMax: 2_000,
  stepsEach: 50,
};

export const SCENARIOS = {
  /** The scenario that is also run with random seeds. */
  usual: { nodes: 3 },
  "conditional writes": {
    nodes: 3,
    workload: {
      keys: ["a", "b"],
      keySteps: ["create", "replace", "replace", "replace", "get", "delete", "list"],
      bodySizes: [10, 20 * 1024],
      bodyVariants: "unlimited",
      stepsEach: 40,
    },
  },
  "one counter": {
    nodes: 3,
    workload: {
      clients: 6,
      keys: ["a"],
      keySteps: ["create", "replace", "replace", "replace"],
      bodySizes: [10],
      bodyVariants: "unlimited",
      thinkMsMax: 30,
    },
  },
  versions: { nodes: 3, workload: { isVersioned: true, stepsEach: 40 } },
  "versions of one key": {
    nodes: 3,
    workload: {
      isVersioned: true,
      clients: 6,
      keys: ["a"],
      keySteps: ["put", "put", "put", "delete"],
      bodySizes: [10],
      thinkMsMax: 30,
      stepsEach: 30,
    },
  },
  events: {
    nodes: 3,
    workload: { isVersioned: true, stepsEach: 30, notification: NOTIFICATION },
    aftermath: expectEvents,
  },
  "one node": { nodes: 1, faults: DISKS_KEPT },
  "two nodes": { nodes: 2, faults: DISKS_KEPT },
  "four nodes": { nodes: 4 },
  "five nodes": { nodes: 5 },
  "seven nodes": { nodes: 7 },
  "sixteen nodes": { nodes: 16, workload: { stepsEach: 20 } },
  "full disks": { nodes: 6, ordeal: fillDisks },
  "two replicas": { nodes: 3, terms: TWO_REPLICAS },
  upgrade: {
    nodes: 6,
    startsUniform: true,
    workload: MANY_BLOCKS,
    ordeal: upgradeEach,
    aftermath: expectLayout(SIM_TERMS.replicas),
  },
  "upgrade with two replicas": {
    nodes: 4,
    terms: TWO_REPLICAS,
    startsUniform: true,
    workload: { ...MANY_BLOCKS, keys: ["a", "b", "c", "d"] },
    ordeal: upgradeEach,
    aftermath: expectLayout(TWO_REPLICAS.replicas),
  },
  "late joins": { nodes: 3, faults: ["join", "join", "crash", "partition", "slowNetwork"] },
  "power cut": { nodes: 3, ordeal: cutPower },
  "parts over nodes": {
    nodes: 4,
    workload: { keySteps: ["upload", "get", "range"], bodySizes: [5 * MiB + 10], stepsEach: 6 },
  },
  "gone for good": { nodes: 5, ordeal: loseForGood },
  "away for deletions": {
    nodes: 3,
    times: { tombstoneAgeMs: 1_000 },
    workload: MANY_DELETIONS,
    ordeal: (cluster, random) => beAway(cluster, random, 45_000),
  },
  "expelled and back": {
    nodes: 4,
    // A returning node relies on tombstones being retained much longer than the clock skew. Here
    // they are retained for two minutes.
    clockOffsetMsMax: 10_000,
    workload: MANY_DELETIONS,
    ordeal: (cluster, random) => beAway(cluster, random, 4 * MINUTE_MS),
  },
  "tombstones go": {
    nodes: 3,
    workload: MANY_DELETIONS,
    times: { tombstoneAgeMs: 10_000 },
    faults: ["crash", "partition", "stop"],
    aftermath: expectNoTombstones,
  },
  "flapping node": {
    nodes: 3,
    workload: { keys: ["a"], keySteps: ["put", "get", "get", "head"], thinkMsMax: 150 },
    ordeal: flap,
  },
  "skewed clocks": {
    nodes: 3,
    faults: ["clock"],
    workload: { keySteps: ["put", "put", "get", "head", "delete", "list"] },
  },
  "short grace": {
    nodes: 3,
    times: { gcGraceMs: 4_000 },
    // A few bodies are repeatedly written and deleted, on a network that is slower than garbage
    // collection.
    workload: {
      keys: ["a", "b"],
      keySteps: ["put", "delete", "delete", "get"],
      bodySizes: [4096, 3 * MiB],
      thinkMsMax: 1_500,
      stepsEach: 80,
    },
    ordeal: slowDown,
  },
  "cut off with garbage": {
    nodes: 3,
    times: { gcGraceMs: 4_000 },
    workload: { keySteps: ["put", "get"], bodySizes: [4096, 20 * 1024], stepsEach: 40 },
    ordeal: cutOffEach,
  },
  "lost zone": { nodes: 6, zoneOf, workload: { thinkMsMax: 3_000 }, ordeal: loseZone },
  growth: { nodes: 1, actions: ["grow", "grow", "remove", "replace"] },
  "nearly full": { nodes: 4, actions: ["removeWhenFull"] },
  move: { nodes: 3, actions: ["move", "move"] },
  "move with one replica": {
    nodes: 3,
    terms: { replicas: 1, writeQuorum: 1, readQuorum: 1 },
    actions: ["move"],
  },
  rollback: { nodes: 3, actions: ["rollBack", "restoreAll"] },
  clone: { nodes: 3, actions: ["clone"] },
  restarts: {
    nodes: 3,
    times: { gossipIntervalMs: 30_000, goneAfterMs: 900_000 },
    actions: ["powerCut", "reboot", "rollingRestart"],
  },
  operator: { nodes: 3, actions: ["any", "any", "any"] },
} as const satisfies { readonly [name: string]: Scenario };

export type ScenarioName = keyof typeof SCENARIOS;

export function isScenarioName(name: string): name is ScenarioName {
  return name in SCENARIOS;
}

/** Runs a scenario. `broken` injects a mutation. Throws the same errors as `simulate`. */
export function runScenario(
  name: ScenarioName,
  seed: number,
  changes: Partial<Pick<Scenario, "nodes" | "faults" | "workload">> = {},
  broken: ClusterNodesOptions = {},
): Promise<SimulationReport> {
  const scenario: Scenario = { ...SCENARIOS[name], ...changes };
  const { times = {}, terms = SIM_TERMS, startsUniform = false, zoneOf } = scenario;
  // Forwarding would end the disagreement that the upgrade scenarios create with a broken link.
  const refusesRelay = startsUniform;
  const openNode = clusterNodes({ ...broken, times, terms, startsUniform, refusesRelay, zoneOf });
  const options = { ...scenario, seed, openNode, replicas: terms.replicas };
  return scenario.actions ? simulateOperator(options, scenario.actions) : simulate(options);
}

/**
 * Restarts each machine, with a larger disk. The last one cannot exchange views with one other
 * machine for a while, so that the nodes disagree about the placement while blocks move.
 */
async function upgradeEach(cluster: SimCluster, random: SeededRandom): Promise<void> {
  const { names, network, loop } = cluster;
  for (const name of names) {
    await loop.sleep(random.below(4_000));
    cluster.crash(name, random.pick(["reset", "silent"]));
    await loop.sleep(random.below(2_000));
    if (name === names.at(-1)) {
      const other = addressOf(random.pick(names.slice(0, -1)));
      network.cut(addressOf(name), other);
      network.cut(other, addressOf(name));
    }
    cluster.start(name);
  }
  await loop.sleep(45_000);
  network.healAll();
}

/** Returns a check that every block ends up on exactly its homes in the layout. */
function expectLayout(replicas: number): (cluster: SimCluster) => Promise<void> {
  return async (cluster) => {
    const memberOf = (name: string) => memberKey(cluster.idOf(name), 1);
    const layout = new Layout(
      cluster.names.map((name) => ({ member: memberOf(name), ...storageOf(cluster.idOf(name)) })),
      replicas,
    );
    const findMisplaced = () =>
      cluster.names.flatMap((name) => cluster.disk(name).blocks.list("", 1000)).find((hash) => {
        const homes = layout.rank(hash).slice(0, replicas);
        return cluster.names.some((name) =>
          cluster.disk(name).blocks.has(hash) !== homes.includes(memberOf(name))
        );
      });
    const late = () => new GuaranteeViolation(`${findMisplaced()} is not on exactly its homes`);
    await cluster.until(() => findMisplaced() === undefined, 5 * MINUTE_MS, late, 5_000);
  };
}

/** Cuts the power of all machines together, several times. Each restarts after its own delay. */
async function cutPower(cluster: SimCluster, random: SeededRandom): Promise<void> {
  for (let time = 0; time < 3; time++) {
    await cluster.loop.sleep(2_000 + random.below(5_000));
    const { running } = cluster;
    for (const name of running) cluster.crash(name, "silent");
    for (const name of running) {
      await cluster.loop.sleep(random.below(3_000));
      cluster.start(name);
    }
  }
}

/** Fills two disks for good, and restarts the other machines in turn. */
async function fillDisks(cluster: SimCluster, random: SeededRandom): Promise<void> {
  const others = cluster.names.slice(2);
  for (const name of cluster.names.slice(0, 2)) cluster.disk(name).blocks.isFull = true;
  for (const name of others) {
    await cluster.loop.sleep(random.below(3_000));
    cluster.crash(name, "reset");
    await cluster.loop.sleep(random.below(3_000));
    cluster.start(name);
  }
}

function zoneOf(address: string): string {
  return "abc"[parseInt(address.slice(1)) % 3];
}

/** Cuts off a zone until it is evicted. The other nodes must fail no request in that time. */
async function loseZone(
  cluster: SimCluster,
  random: SeededRandom,
  contents: Contents,
): Promise<void> {
  await cluster.loop.sleep(10_000);
  const zone = random.pick([..."abc"]);
  const { lost, left } = Object.groupBy(
    cluster.names,
    (name) => zoneOf(name) === zone ? "lost" : "left",
  );
  const ask = (request) => cluster.door(random.pick(left)).request(request);
  const keyOf = (number: number) => ({ bucket: "probes", key: `${number % 8}` });
  await ask((store) => store.createBucket("probes", { owner: "sim", acl: "private" }));
  for (let n = 0; n < 8; n++) await ask((store) => putContent(store, keyOf(n), contents.make()));
  cluster.network.partition([lost.map(addressOf), left.map(addressOf)]);
  for (let n = 0, endMs = cluster.loop.nowMs + 90_000; cluster.loop.nowMs < endMs; n++) {
    await ask((store) => readContent(store, keyOf(n), contents));
    await ask((store) => putContent(store, keyOf(n), contents.make()));
    await ask((store) => store.listBuckets());
    const outage = await ask((store) => store.findOutage("writes"));
    if (outage !== undefined) throw new GuaranteeViolation(outage);
    await cluster.loop.sleep(1_000);
  }
  cluster.network.healAll();
  await cluster.loop.sleep(10_000);
}

/** Removes a machine permanently, so that the others must re-replicate its data. */
async function loseForGood(cluster: SimCluster, random: SeededRandom): Promise<void> {
  await cluster.loop.sleep(3_000 + random.below(5_000));
  cluster.scrap(random.pick(cluster.names));
  await cluster.loop.sleep(3 * MINUTE_MS);
}

/**
 * Takes a node away for a while, so that it returns with records that were deleted in the meantime.
 */
async function beAway(cluster: SimCluster, random: SeededRandom, awayMs: number): Promise<void> {
  await cluster.loop.sleep(1_000 + random.below(4_000));
  const name = random.pick(cluster.names);
  cluster.crash(name, "silent");
  await cluster.loop.sleep(awayMs);
  cluster.start(name);
}

/**
 * Partitions a node just after it receives writes, reconnects it briefly, and then takes it away.
 * Values read from it in between must persist.
 */
async function flap(cluster: SimCluster, random: SeededRandom): Promise<void> {
  const name = random.pick(cluster.names);
  const others = cluster.names.filter((other) => other !== name);
  for (let time = 0; time < 8; time++) {
    await cluster.loop.sleep(random.below(500));
    cluster.network.partition([[addressOf(name)], others.map(addressOf)]);
    await cluster.loop.sleep(random.below(2_000));
    cluster.network.healAll();
    await cluster.loop.sleep(random.below(400));
    cluster.crash(name, "silent");
    await cluster.loop.sleep(1_000 + random.below(1_000));
    cluster.start(name);
    await cluster.until(
      () => cluster.isReady(name),
      MINUTE_MS,
      () => new GuaranteeViolation(`${name} doesn't return`),
    );
  }
}

async function slowDown(cluster: SimCluster, random: SeededRandom): Promise<void> {
  for (let time = 0; time < 10; time++) {
    const address = addressOf(random.pick(cluster.names));
    cluster.network.setExtraDelay(address, 200 + random.below(1_200));
    await cluster.loop.sleep(4_000 + random.below(6_000));
    cluster.network.setExtraDelay(address, 0);
  }
}

/** Partitions each node in turn for longer than the garbage collection grace period. */
async function cutOffEach(cluster: SimCluster, random: SeededRandom): Promise<void> {
  for (const name of cluster.names) {
    await cluster.loop.sleep(random.below(1_000));
    const others = cluster.names.filter((other) => other !== name);
    cluster.network.partition([[addressOf(name)], others.map(addressOf)]);
    await cluster.loop.sleep(10_000);
    cluster.network.healAll();
  }
}

async function expectNoTombstones(cluster: SimCluster): Promise<void> {
  const left = () =>
    cluster.names.map((name) => cluster.disk(name).records.stats().tombstones)
      .reduce((sum, count) => sum + count, 0);
  const late = () => new GuaranteeViolation(`${left()} tombstones stay`);
  await cluster.until(() => left() === 0, 20 * MINUTE_MS, late, 5_000);
}
