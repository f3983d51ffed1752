/**
 * Starts peers in any order, with stalls, empty disks, cloned disks, wrong clocks and no multicast,
 * while a client writes to every healthy node. An operator does only what the nodes print.
 *
 * No healthy lone node may stay in reach of another healthy store, and with `--expect-nodes` or a
 * name in `--bootstrap` no second store may form at all. A majority of intact nodes must serve
 * without a command. No acknowledged object may be lost, and no deleted one may return.
 */

import { S3Error } from "../../src/base/errors.ts";
import { isBlankClone } from "../../src/cluster/peers/membership/origin.ts";
import { STAGE } from "../../src/cluster/peers/membership/stages.ts";
import { objectName } from "../../src/cluster/peers/records/record.ts";
import { bodyOf, META } from "../cluster/peers/node_bench.ts";
import { clusterNodes, type ClusterNodesOptions, SIM_TIMES } from "./cluster_nodes.ts";
import { GuaranteeViolation } from "./history.ts";
import { addressOf, SimCluster } from "./sim_cluster.ts";
import { randomFor } from "./sim_random.ts";

export const SETUPS = ["expected nodes", "no multicast", "one name", "LAN alone"] as const;

const EPISODES = { powerCut, absences, abandonedReplacement, stoppedClock };
const NAME = "nodes:9000";
const BEACON_PAUSES_MS = [250, 250, 500, 1_000, 2_000, 4_000];
const NOTICE_MS_MAX = 25_000; // how long two stores may take to find each other
const SERVICE_MS_MAX = 45_000;
const AWAY_MS = SIM_TIMES.goneAfterMs + 20_000;
const HAND_OVER = /empty data directory.* zs3 nodes hand-over (\w+):9000$/;
const bucket = "bucket";

/** Runs one history, and returns the remedies that the operator had to follow. */
export async function simulateStarts(
  seed: number,
  setup: typeof SETUPS[number],
  broken: ClusterNodesOptions = {},
): Promise<string[]> {
  const world = new World(seed, setup, broken);
  const { cluster, random } = world;
  const live = async () => {
    await firstStart(world);
    await world.settle();
    for (const episode of [...shuffled(Object.values(EPISODES), random), lostMachine]) {
      cluster.trace.note("episode", world.episode = episode.name);
      await episode(world);
      await world.settle();
    }
    await world.checkObjects();
  };
  const all = [live(), world.write(), world.watch(), cluster.failed];
  await cluster.loop.drive(Promise.race(all), 3_600_000).catch((cause) => {
    const where = `${setup}, seed ${seed}, ${world.episode}`;
    throw new Error(`${where}: ${cause.message}\n${world.describe()}`, { cause });
  });
  return world.remedies;
}

class World {
  episode = "first start";
  remedies = [];
  /** The acknowledged keys, with the id of the cluster that took each. */
  written = new Map();
  deleted = new Set();
  stalled = new Set();
  bootstrap = [];
  #listeners = new Map();

  constructor(seed, setup, broken) {
    this.setup = setup;
    // Random starts rarely produce two stores, and any change of timing picks other seeds.
    this.startsApart = setup === "LAN alone" && seed % 4 === 1;
    this.random = randomFor(seed, "starts");
    // Four nodes without a setting could form two pairs, which both keep serving.
    this.names = ["n1", "n2", "n3", ...(setup !== "LAN alone" && seed % 2 === 0 ? ["n4"] : [])];
    if (setup === "one name") this.bootstrap = [NAME];
    this.hasMulticast = setup === "expected nodes" || setup === "LAN alone";
    const open = clusterNodes({ ...broken, settingsOf: (parts) => this.#settingsOf(parts) });
    const openNode = async (parts, fail) => this.#addBeacon(parts, await open(parts, fail));
    this.cluster = new SimCluster({ seed, openNode, syncMsMax: 8 });
  }

  #settingsOf({ transport, contact }) {
    if (this.isTrial) return { bootstrap: [] };
    const isCounted = this.setup === "expected nodes" || this.setup === "no multicast";
    const addresses = this.names.map(addressOf);
    // The name leads each node to itself, which is the worst order of its addresses.
    const resolve = (address) => address === NAME ? contact.address : address;
    return {
      bootstrap: this.bootstrap,
      discoveryMs: 2_000,
      lanSearchMs: 10_000,
      expectNodes: isCounted ? this.names.length : undefined,
      lookUp: (address) => Promise.resolve(address === NAME ? addresses : []),
      transport: { ...transport, identify: (to, ms) => transport.identify(resolve(to), ms) },
    };
  }

  /** Imitates transport/beacon.ts on the timers of the process, which stall and die with it. */
  #addBeacon({ contact: { address }, timers }, node) {
    const send = () => this.#listeners.forEach((hear, to) => to !== address && hear(node, address));
    const heard = new WeakSet();
    this.#listeners.set(address, (sender, from) =>
      timers.after(1, () => {
        if (!this.hasMulticast || sender.peer.copies.isCopy !== node.peer.copies.isCopy) return;
        if (!heard.has(sender)) timers.after(250, send);
        heard.add(sender);
        node.peer.discovered(from);
      }));
    const repeat = (round) => {
      send();
      timers.after(BEACON_PAUSES_MS[round] ?? 10_000, () => repeat(round + 1));
    };
    repeat(0);
    return node;
  }

  peer(name) {
    return this.cluster.node(name)?.peer;
  }

  get healthy() {
    const { cluster } = this;
    return cluster.running.filter((name) => cluster.isReady(name) && !this.stalled.has(name));
  }

  sleepUpTo(ms) {
    return this.cluster.loop.sleep(this.random.below(ms));
  }

  /** Starts the nodes in this order. Some stall soon after their start. */
  async start(names) {
    const stalls = [];
    for (const name of names) {
      this.cluster.start(name);
      if (this.random.oneIn(3)) stalls.push(this.#stall(name));
      await this.sleepUpTo(this.random.pick([100, 3_000, 30_000]));
    }
    await Promise.all(stalls);
  }

  async #stall(name) {
    await this.sleepUpTo(15_000);
    this.stalled.add(name);
    this.cluster.stop(name);
    await this.sleepUpTo(30_000);
    this.cluster.continue(name);
    this.stalled.delete(name);
  }

  /** Returns whether the node has acknowledged the object. */
  put(name, key) {
    return this.#attempt(name, async (store) => {
      if (await store.findBucket(bucket) === undefined) {
        await store.createBucket(bucket, { owner: undefined, acl: "private" });
      }
      const body = bodyOf(new TextEncoder().encode(key));
      await store.put({ bucket, key, body, sizeHint: key.length, finalize: () => META });
      this.written.set(key, this.peer(name).status().clusterId);
    });
  }

  async delete(name, key) {
    this.written.delete(key);
    if (await this.#attempt(name, (store) => store.delete({ bucket, key }))) this.deleted.add(key);
  }

  #attempt(name, work) {
    return this.cluster.door(name).request(work).then(() => true, (error) => {
      if (error instanceof S3Error || error.name === "ConnectionLost") return false;
      if (!this.cluster.running.includes(name)) return false;
      throw error;
    });
  }

  /** Writes to each node as soon as it is healthy, as a load balancer's clients do. */
  async write() {
    const served = new WeakSet();
    const failed = Promise.withResolvers();
    for (let round = 0;; round++) {
      for (const name of this.healthy) {
        if (served.has(this.peer(name)) && !this.random.oneIn(200)) continue;
        served.add(this.peer(name));
        this.put(name, `${round} ${name}`).catch(failed.reject);
      }
      await Promise.race([this.cluster.loop.sleep(100), failed.promise]);
    }
  }

  /** Checks that no load balancer could mix two stores. */
  async watch() {
    const { loop } = this.cluster;
    for (let sinceMs = 0;; await loop.sleep(500)) {
      const stores = new Set(this.written.values());
      if (stores.size > 1 && this.setup !== "LAN alone") {
        throw new GuaranteeViolation(`the clusters ${[...stores]} have both accepted writes`);
      }
      const healthy = new Set(this.healthy.map((name) => this.peer(name).status().clusterId));
      if (healthy.size < 2) sinceMs = loop.nowMs;
      if (loop.nowMs - sinceMs < NOTICE_MS_MAX) continue;
      throw new GuaranteeViolation("a healthy lone node can reach another healthy store");
    }
  }

  /** Checks that the nodes serve without any command. */
  async expectService(names) {
    const { loop } = this.cluster;
    const endMs = loop.nowMs + SERVICE_MS_MAX;
    for (const name of names) {
      while (!await this.put(name, `${loop.nowMs} for ${name}`)) {
        if (loop.nowMs > endMs) throw new GuaranteeViolation(`the intact ${name} does not serve`);
        await loop.sleep(1_000);
      }
    }
  }

  /** Follows the printed remedies until the nodes are one cluster without any problem. */
  async settle() {
    const { cluster, names } = this;
    const isSteady = (name) => {
      const members = this.peer(name)?.members().filter(({ stage }) => stage !== STAGE.gone);
      return cluster.isReady(name) && members.length === names.length &&
        members.every(({ stage }) => stage === STAGE.settled);
    };
    for (let round = 1; !names.every(isSteady); round++) {
      if (round > 150) throw new GuaranteeViolation("the remedies do not lead to one cluster");
      await cluster.loop.sleep(1_000);
      if (round % 30 === 0) { for (const name of names) await this.follow(name); }
    }
    await this.expectService(names);
  }

  /** Does what the node prints, if that is a remedy. */
  async follow(name) {
    const { cluster } = this;
    const advice = this.peer(name)?.obstacle ?? "";
    const [, target] = HAND_OVER.exec(advice) ?? [];
    const [, lost, asked] = /zs3 nodes remove (\S+) --host=(\w+)$/.exec(advice) ?? [];
    if (target !== undefined) {
      // A target that has yielded to a third store takes no objects until it has joined that one.
      if (HAND_OVER.test(this.peer(target)?.obstacle ?? "")) return;
      this.remedies.push("hand-over");
      await this.#handOver(name, target);
      cluster.crash(name, "reset", "lost");
      cluster.start(name);
    } else if (advice.endsWith("give each node the addresses of all in --bootstrap")) {
      this.remedies.push("--bootstrap");
      this.bootstrap = this.names.map(addressOf);
      cluster.crash(name, "reset");
      cluster.start(name);
    } else if (lost !== undefined) {
      this.remedies.push("remove");
      await cluster.door(asked).request(() => this.peer(asked).remove({ name: lost }));
    }
  }

  /** Simulates the command, which e2e/cluster/cluster_conflict runs. */
  async #handOver(name, target) {
    const { clusterId } = this.peer(name).status();
    for (const [key, taker] of [...this.written]) {
      if (taker !== clusterId) continue;
      const record = this.cluster.disk(name).records.find(objectName(bucket, key));
      if (record === undefined) throw new GuaranteeViolation(`${name} has lost ${key}`);
      if (!await this.put(target, key)) throw new GuaranteeViolation(`${target} refuses ${key}`);
    }
  }

  async checkObjects() {
    for (const name of this.names) {
      for (const key of [...this.written.keys(), ...this.deleted]) {
        const head = this.cluster.door(name).request((store) => store.head({ bucket, key }));
        const found = await head.then(() => "present", ({ code }) => code);
        if (found === (this.deleted.has(key) ? "NoSuchKey" : "present")) continue;
        throw new GuaranteeViolation(`${key} is wrongly ${found} on ${name}`);
      }
    }
  }

  describe() {
    return this.cluster.running.map((name) => {
      const peer = this.peer(name);
      const members = peer?.members().map(({ address, stage }) => `${address}=${stage}`);
      return `  ${name}: ${peer?.status().clusterId} [${members}] ${peer?.obstacle ?? "is ready"}`;
    }).join("\n");
  }
}

/** Starts the machines, which may be clones of one on which zs3 has run without data. */
async function firstStart(world) {
  const { cluster, random, names, names: [first, ...others] } = world;
  for (const name of names) cluster.add(name, { offsetMs: random.below(10_000) });
  if (random.oneIn(2)) {
    world.isTrial = true;
    world.stalled.add(first); // This keeps the client away.
    cluster.start(first);
    await cluster.loop.sleep(5_000);
    cluster.crash(first, "reset");
    world.stalled.clear();
    world.isTrial = false;
    for (const name of others) {
      cluster.copyDisk(first, name);
      const { records } = cluster.disk(name);
      if (!isBlankClone(records, addressOf(first), addressOf(name))) {
        throw new GuaranteeViolation(`${name} keeps the id of ${first}`);
      }
    }
  }
  if (world.startsApart) await startApart(world);
  else await world.start(shuffled(names, random));
}

/** Stalls a lone node that has data until the others have formed a second store. */
async function startApart(world) {
  const { cluster, names: [first, ...others] } = world;
  const untilStores = async (count) => {
    while (new Set(world.written.values()).size < count) await cluster.loop.sleep(100);
  };
  cluster.start(first);
  await untilStores(1);
  world.stalled.add(first);
  cluster.stop(first);
  await world.start(others);
  await untilStores(2);
  cluster.continue(first);
  world.stalled.delete(first);
}

/** Cuts the power of all machines. One comes back with a new disk, often before the others. */
async function powerCut(world) {
  const { cluster, random } = world;
  const [emptied, ...intact] = shuffled(world.names, random);
  for (const name of intact) cluster.crash(name, "silent");
  cluster.crash(emptied, "silent", "lost");
  await world.start(random.oneIn(3) ? shuffled(world.names, random) : [emptied, ...intact]);
  await world.expectService(intact);
}

/** Keeps one node off for longer than `--gone-after`. Another fails before it returns. */
async function absences(world) {
  const { cluster, random } = world;
  const [first, second, ...others] = shuffled(world.names, random);
  cluster.crash(first, "silent");
  await cluster.loop.sleep(AWAY_MS);
  cluster.crash(second, "silent");
  await world.sleepUpTo(AWAY_MS);
  cluster.start(first);
  await world.expectService(others);
  // An evicted node rejoins when the failed one has been evicted in its place.
  if (others.length > 1) await cluster.loop.sleep(AWAY_MS);
  await world.expectService([first]);
  cluster.start(second);
}

/** Starts a new machine for a failed one, and switches it off before it has joined. */
async function abandonedReplacement(world) {
  const { cluster, random } = world;
  const [failed, ...intact] = shuffled(world.names, random);
  cluster.crash(failed, "silent");
  await world.sleepUpTo(10_000);
  cluster.add("spare");
  cluster.start("spare");
  await cluster.loop.sleep(1_000);
  await world.sleepUpTo(20_000);
  cluster.scrap("spare");
  await world.expectService(intact);
  cluster.start(failed);
}

/** Deletes objects while a node is off. It returns with the time at which it stopped. */
async function stoppedClock(world) {
  const { cluster, random } = world;
  const [name, other] = shuffled(world.names, random);
  const offMs = SIM_TIMES.tombstoneAgeMs + 40_000;
  await cluster.loop.sleep(3_000);
  cluster.crash(name, "silent");
  const keys = [...world.written.keys()];
  for (const key of [...keys.slice(0, 2), ...keys.slice(-3)]) await world.delete(other, key);
  await cluster.loop.sleep(offMs);
  cluster.stepClock(name, -offMs);
  cluster.start(name);
  await world.settle();
  cluster.stepClock(name, offMs);
}

/** Replaces a machine with one at another address, whose advice shortens the wait to join. */
async function lostMachine(world) {
  const { cluster, random, names } = world;
  const [lost] = names.splice(random.below(names.length), 1, "successor");
  cluster.scrap(lost);
  cluster.add("successor");
  cluster.start("successor");
  const endMs = cluster.loop.nowMs + SIM_TIMES.goneAfterMs;
  while (world.remedies.at(-1) !== "remove" && cluster.loop.nowMs < endMs) {
    await cluster.loop.sleep(1_000);
    if (world.peer("successor")?.obstacle?.includes("nodes remove")) {
      await world.follow("successor");
    }
  }
}

function shuffled(items, random) {
  const left = [...items];
  return items.map(() => left.splice(random.below(left.length), 1)[0]);
}
