/** An operator who changes the cluster while the clients and all background jobs run. */

import { S3Error } from "../../src/base/errors.ts";
import { STAGE } from "../../src/cluster/peers/membership/stages.ts";
import { ArchiveClient, listObjects } from "./archive_client.ts";
import { SIM_TERMS, SIM_TIMES } from "./cluster_nodes.ts";
import { simulate, type SimulationOptions, type SimulationReport } from "./cluster_sim.ts";
import { Contents } from "./contents.ts";
import { GuaranteeViolation } from "./history.ts";
import { ConnectionLost } from "./node_connection.ts";
import { addressOf, type SimCluster } from "./sim_cluster.ts";
import { ARCHIVE, SimJobs } from "./sim_jobs.ts";

const ACTIONS = { grow, remove, move, replace, rollBack, restoreAll, clone };
/** The actions that need no command, and after which the jobs must resume promptly. */
const RESTARTS = { powerCut, reboot, rollingRestart };
const RESUME_MS_MAX = 30_000;
const NODES_MAX = 5;
const STEADY_MS_MAX = 240_000;

export type OperatorAction =
  | keyof typeof ACTIONS
  | keyof typeof RESTARTS
  | "removeWhenFull"
  | "any";

/** Runs a simulation in which the actions follow each other as soon as the cluster is healthy. */
export async function simulateOperator(
  options: SimulationOptions,
  actions: readonly OperatorAction[],
): Promise<SimulationReport> {
  using jobs = new SimJobs();
  let client: ArchiveClient;
  return await simulate({
    ...options,
    openNode: jobs.addTo(options.openNode),
    clockOffsetMsMax: 5_000, // Tombstones must outlast the skew by far.
    workload: { bodySizes: [10, 8_000], stepsEach: 20 * actions.length, thinkMsMax: 8_000 },
    async ordeal(cluster, random, contents) {
      client = new ArchiveClient(cluster, random, contents);
      await client.prepare();
      let isOver = false;
      const operate = async () => {
        for (const action of actions) {
          const name = action === "any" ? random.pick(Object.keys(ACTIONS)) : action;
          const recovery = Promise.withResolvers<void>();
          jobs.pause = () => recovery.promise;
          for (let count = 0; count < 40; count++) await client.write();
          cluster.trace.note("operator", name);
          await cluster.loop.sleep(1_000);
          // The webhook recovers when the voters change, so that its queue drains at the worst
          // time.
          untilVotersChange(cluster).then(recovery.resolve);
          if (name in RESTARTS) {
            await RESTARTS[name](client);
            recovery.resolve();
            await expectResumed(client, jobs);
          } else await { ...ACTIONS, removeWhenFull }[name](client);
          await untilSteady(cluster);
        }
      };
      await Promise.all([client.run(() => isOver), operate().finally(() => isOver = true)]);
    },
    aftermath: () => client.check(jobs),
  });
}

async function untilVotersChange(cluster: SimCluster): Promise<void> {
  const { peer } = cluster.node(cluster.names[0]);
  const isChanging = () => peer.members().some(({ stage }) => stage === STAGE.voting);
  for (let polls = 0; polls < 200 && !isChanging(); polls++) await cluster.loop.sleep(20);
}

/** Checks that the webhook and the target get a new object, and all earlier ones, in time. */
async function expectResumed(client: ArchiveClient, jobs: SimJobs): Promise<void> {
  const { cluster } = client;
  const startMs = cluster.loop.nowMs;
  const late = () => new GuaranteeViolation(`the jobs do not resume in ${RESUME_MS_MAX} ms`);
  const until = (condition: () => boolean) =>
    cluster.until(condition, startMs + RESUME_MS_MAX - cluster.loop.nowMs, late);
  await until(() => cluster.names.every((name) => cluster.isReady(name)));
  await client.write();
  const written = new Set(client.kept);
  await until(() => {
    const kept = written.intersection(client.kept);
    return kept.isSubsetOf(jobs.notified) && kept.isSubsetOf(jobs.copies);
  });
}

async function powerCut({ cluster, random }: ArchiveClient): Promise<void> {
  for (const name of cluster.names) cluster.crash(name, "silent");
  await cluster.loop.sleep(random.below(120_000));
  for (const name of cluster.names) cluster.start(name);
}

/** Stops all nodes, and starts them again, each time in a random order. */
async function reboot({ cluster, random }: ArchiveClient): Promise<void> {
  for (const step of [(name) => cluster.crash(name, "reset"), (name) => cluster.start(name)]) {
    for (const left = new Set(cluster.names); left.size > 0;) {
      const name = random.pick([...left]);
      left.delete(name);
      await cluster.loop.sleep(random.below(20_000));
      step(name);
    }
  }
}

async function rollingRestart({ cluster, random }: ArchiveClient): Promise<void> {
  for (const name of cluster.names) {
    await untilSteady(cluster);
    cluster.crash(name, "reset");
    await cluster.loop.sleep(random.below(10_000));
    cluster.start(name);
  }
}

/** Adds two nodes concurrently, behind slow links. */
async function grow({ cluster, random }: ArchiveClient): Promise<void> {
  const count = Math.min(2, NODES_MAX - cluster.names.length);
  const names = Array.from({ length: count }, () => `n${1_000 + random.below(1e6)}`);
  for (const name of names) {
    cluster.add(name);
    cluster.network.setExtraDelay(addressOf(name), 50 + random.below(300));
    cluster.start(name);
  }
  await cluster.loop.sleep(20_000);
  for (const name of names) cluster.network.setExtraDelay(addressOf(name), 0);
}

async function remove(client: ArchiveClient): Promise<void> {
  const { cluster, random } = client;
  if (cluster.names.length > SIM_TERMS.replicas) await retire(client, random.pick(cluster.names));
}

/**
 * Removes the fullest node while the others lack the room, which must be refused. Then removes it
 * just before they run short, which must not stop uploads, and adds a node so that it can leave.
 */
async function removeWhenFull(client: ArchiveClient): Promise<void> {
  const { cluster, random } = client;
  const unique = new Contents({ sizes: [30_000], variants: "unlimited" }, random);
  const write = () => client.write(ARCHIVE, () => client.contents.copyOf(unique.make()));
  for (let count = 0; count < 80; count++) await write();
  const blocksOf = (name: string) => cluster.disk(name).blocks;
  const [leaving, ...others] = cluster.names
    .toSorted((a, b) => blocksOf(b).stats().bytes - blocksOf(a).stats().bytes);
  const leaveRoom = (bytes: number) => others.forEach((name) => blocksOf(name).leaveRoom(bytes));
  const remove = () => cluster.node(random.pick(others)).peer.remove({ name: addressOf(leaving) });

  leaveRoom(random.below(150_000));
  if (!/have room for only/.test(await remove().then(() => "", String))) {
    throw new GuaranteeViolation("a removal without room was not refused");
  }
  leaveRoom(Infinity);
  await remove();
  leaveRoom(random.below(150_000));
  await cluster.loop.sleep(60_000);
  if (!await write()) {
    throw new GuaranteeViolation("the drain has stopped the uploads");
  }
  if (!cluster.node(leaving).peer.removal.blocksLeft) {
    throw new GuaranteeViolation(`${leaving} has left, although no node had room for its blocks`);
  }
  await grow(client);
  await retire(client, leaving);
  leaveRoom(Infinity);
}

/**
 * Replaces up to three machines with new ones behind slow links. The operator retires the old ones
 * concurrently, from the moment that the new ones start, and meanwhile restarts one of them.
 */
async function move(client: ArchiveClient): Promise<void> {
  const { cluster, random } = client;
  const old = cluster.names.slice(0, 1 + random.below(3));
  const added = old.map(() => `n${1_000 + random.below(1e6)}`);
  for (const name of added) {
    cluster.add(name);
    cluster.network.setExtraDelay(addressOf(name), 50 + random.below(200));
    cluster.start(name);
  }
  const restart = async () => {
    await cluster.loop.sleep(random.below(30_000));
    const name = random.pick(cluster.running);
    cluster.crash(name, "reset");
    await cluster.loop.sleep(random.below(8_000));
    if (cluster.names.includes(name)) cluster.start(name);
  };
  await Promise.all([restart(), ...old.map((name) => retire(client, name))]);
  for (const name of added) cluster.network.setExtraDelay(addressOf(name), 0);
}

/**
 * Repeats `zs3 nodes remove` against any node, without a flag, and destroys the machine as soon as
 * the command says that it can be switched off.
 */
async function retire({ cluster, random }: ArchiveClient, name: string): Promise<void> {
  const id = cluster.idOf(name);
  const ask = (command) => {
    const asked = random.pick(cluster.running);
    return cluster.door(asked).request(() => command(cluster.node(asked).peer)).catch((error) => {
      if (!(error instanceof S3Error || error instanceof ConnectionLost)) throw error;
    });
  };
  await cluster.loop.sleep(random.below(10_000));
  let isRemoved = false;
  for (const endMs = cluster.loop.nowMs + STEADY_MS_MAX; cluster.loop.nowMs < endMs;) {
    await cluster.loop.sleep(random.below(1_000));
    isRemoved ||= await ask((peer) => peer.remove({ name: addressOf(name) })) !== undefined;
    const progress = isRemoved ? await ask((peer) => peer.fetchProgress(id)) : undefined;
    if (progress?.isComplete && cluster.running.includes(name)) return cluster.scrap(name);
  }
  throw new GuaranteeViolation(`the removal of ${name} does not finish`);
}

async function replace({ cluster, random }: ArchiveClient): Promise<void> {
  const name = random.pick(cluster.names);
  cluster.crash(name, "silent", "lost");
  await cluster.loop.sleep(random.below(10_000));
  cluster.start(name);
}

/** Rolls a node back to before purged tombstones, then by some gossip rounds, then by a moment. */
async function rollBack(client: ArchiveClient): Promise<void> {
  const { cluster, random } = client;
  const name = random.pick(cluster.names);
  for (const ageMs of [SIM_TIMES.tombstoneAgeMs + 30_000, random.below(10_000), 0]) {
    const snapshot = cluster.disk(name).snapshot();
    await client.delete();
    await client.write();
    await cluster.loop.sleep(ageMs);
    cluster.crash(name, "reset");
    cluster.restore(name, snapshot);
    await cluster.loop.sleep(random.below(3_000));
    cluster.start(name);
    await untilSteady(cluster);
  }
}

/** Rolls back all nodes but the one that stops last, as backups of different times do. */
async function restoreAll({ cluster, random }: ArchiveClient): Promise<void> {
  const { names, loop } = cluster;
  // Writes after the first backup would be lost, so the clients stay away.
  cluster.isClosed = true;
  await loop.sleep(15_000);
  const snapshots = [];
  for (const name of names) {
    await loop.sleep(random.below(4_000));
    snapshots.push(cluster.disk(name).snapshot());
  }
  for (const name of names) cluster.crash(name, "reset");
  for (const [index, name] of names.entries()) {
    cluster.restore(name, snapshots[index]);
    cluster.start(name);
    await loop.sleep(random.below(3_000));
  }
  await untilSteady(cluster);
  cluster.isClosed = false;
}

/** Starts copies of all nodes on the same network, and deletes the objects there. */
async function clone({ cluster, random }: ArchiveClient): Promise<void> {
  const clones = [];
  for (const name of cluster.names) {
    clones.push(cluster.clone(name));
    await cluster.loop.sleep(random.below(2_000));
  }
  const isClone = ({ address }) => clones.map(addressOf).includes(address);
  for (const name of clones) cluster.start(name);
  for (let polls = 0; polls < 100; polls++) {
    await cluster.loop.sleep(20);
    const joined = cluster.names.find((name) => cluster.node(name).peer.members().some(isClone));
    if (joined) throw new GuaranteeViolation(`a clone has joined ${joined}`);
  }
  await untilSteady(cluster, clones);
  const door = cluster.door(random.pick(clones));
  for (const { key } of await listObjects(door, ARCHIVE)) {
    await door.request((store) => store.delete({ bucket: ARCHIVE, key }));
  }
  await cluster.loop.sleep(20_000);
  for (const name of clones) cluster.scrap(name);
}

/** Waits until exactly these nodes are members. A clone may lack the latest blocks. */
async function untilSteady(cluster: SimCluster, names = cluster.names): Promise<void> {
  const isSteady = (name: string) => {
    if (!cluster.isReady(name)) return false;
    const { peer } = cluster.node(name);
    const members = peer.members().filter(({ stage }) => stage !== STAGE.gone);
    return (peer.knownMissing === 0 || peer.copies?.isCopy) && members.length === names.length &&
      members.every(({ stage }) => stage === STAGE.settled);
  };
  const late = () =>
    new GuaranteeViolation(`${names.filter((name) => !isSteady(name))} do not become healthy`);
  await cluster.until(() => names.every(isSteady), STEADY_MS_MAX, late);
}
