/**
 * Measures the success rate and cost of DHT lookups in a large network, first without churn and
 * then while a fraction of the nodes crash and are replaced. All nodes run the production code in
 * this process, with a virtual clock and simulated latency and loss. A run is determined by its
 * seed.
 */

import { type DhtKey, nearest } from "../../src/cluster/dht/distance.ts";
import {
  DHT_BUCKET_CONTACTS_MAX,
  DHT_LOOKUP_CONCURRENCY,
  Kademlia,
} from "../../src/cluster/dht/kademlia.ts";
import type { LookupReport } from "../../src/cluster/dht/lookup.ts";
import type { Contact } from "../../src/cluster/transport/transport.ts";
import { FastNetwork } from "../../tests/cluster/dht/network.ts";
import { EventLoop } from "../../tests/sim/event_loop.ts";
import { VirtualTimers } from "../../tests/sim/virtual_time.ts";
import { SeededRandom } from "../../tests/support/seed.ts";

interface Node {
  readonly contact: Contact;
  readonly dht: Kademlia;
  joinedAtMs: number;
  /** The report of this node's most recently completed lookup. */
  last: LookupReport | undefined;
}

/** The accumulated results for one kind of lookup. */
interface Sample {
  succeeded: number;
  failed: number;
  /** The fraction of the true k nearest nodes that each lookup found. */
  readonly recall: number[];
  readonly hops: number[];
  readonly messages: number[];
  readonly durationsMs: number[];
}

interface Row {
  readonly churn: string;
  readonly what: string;
  readonly lookups: number;
  readonly successPercent: number;
  readonly recallOfK: Spread | undefined;
  readonly hops: Spread | undefined;
  readonly messages: Spread | undefined;
  readonly virtualMs: Spread | undefined;
}

interface Spread {
  readonly median: number;
  /** The value that 99% of the samples match or beat. */
  readonly p99: number;
}

interface Announced {
  readonly key: DhtKey;
  readonly by: Node;
}

export interface Options {
  readonly nodes: number;
  /** The share of the nodes that crash and are replaced within `minutes`. */
  readonly churn: number;
  readonly lookups: number;
  readonly minutes: number;
  readonly seed: number;
}

const MINUTE_MS = 60_000;
/** The interval between node starts while the network is being built. */
const JOIN_EVERY_MS = 20;
const LATENCY_MS = [5, 75] as const;
const LOSS_ONE_IN = 100;
const k = DHT_BUCKET_CONTACTS_MAX;

export class Simulation {
  readonly #options: Options;
  readonly #loop = new EventLoop();
  readonly #timers = new VirtualTimers(this.#loop);
  readonly #random: SeededRandom;
  readonly #network: FastNetwork;
  readonly #live: Node[] = [];
  #nodesMade = 0;

  constructor(options: Options) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
    this.#network = new FastNetwork({
      loop: this.#loop,
      random: this.#random,
      latencyMs: LATENCY_MS,
      lossOneIn: LOSS_ONE_IN,
      copies: false,
    });
  }

  /** Builds the network, and measures it without and with churn. */
  async run() {
    await this.#loop.drive(this.#buildNetwork());
    const buildMessages = this.#network.callCount;
    const tables = { built: this.#tableSizes() };
    const rows: Row[] = [];
    for (const churn of [0, this.#options.churn]) {
      rows.push(...await this.#loop.drive(this.#measure(churn)));
    }
    return {
      bench: "dht",
      nodes: this.#options.nodes,
      k,
      alpha: DHT_LOOKUP_CONCURRENCY,
      latencyMs: LATENCY_MS,
      lossOneIn: LOSS_ONE_IN,
      minutes: this.#options.minutes,
      seed: this.#options.seed,
      joinMessagesPerNode: Math.round(buildMessages / this.#options.nodes),
      tableSize: { ...tables, afterChurn: this.#tableSizes() },
      rows,
    };
  }

  /** Starts all nodes. Each one bootstraps from a random node that has already joined. */
  async #buildNetwork(): Promise<void> {
    const joins: Promise<void>[] = [];
    for (let index = 0; index < this.#options.nodes; index++) {
      joins.push(this.#startNode());
      await this.#loop.sleep(JOIN_EVERY_MS);
    }
    await Promise.all(joins);
  }

  async #startNode(): Promise<void> {
    const contact: Contact = { id: this.#randomId(), address: `node-${this.#nodesMade++}:9000` };
    const dht = new Kademlia({
      self: contact,
      transport: this.#network.transportOf(contact),
      timers: this.#timers,
      random: this.#random,
      onLookup: (report) => node.last = report,
    });
    const node: Node = { contact, dht, joinedAtMs: Infinity, last: undefined };
    this.#network.add(contact, (from, message) => dht.handle(from, message));
    // Retries, because the call to the single bootstrap node may be lost.
    while (this.#live.length > 0 && await dht.join([this.#random.pick(this.#live).contact]) === 0);
    node.joinedAtMs = this.#loop.nowMs;
    this.#live.push(node);
    this.#maintain(node);
  }

  /** Runs the node's DHT maintenance once a minute until the node stops. */
  #maintain(node: Node): void {
    const upkeep = async (): Promise<void> => {
      if (!this.#network.has(node.contact)) return;
      await node.dht.maintain();
      this.#loop.after(MINUTE_MS, upkeep);
    };
    this.#loop.after(this.#random.below(MINUTE_MS), upkeep);
  }

  /** Crashes a random node without notifying its peers. */
  #killNode(): void {
    const index = this.#random.below(this.#live.length);
    const node = this.#live[index];
    const last = this.#live.pop();
    if (node === undefined || last === undefined) return;
    if (node !== last) this.#live[index] = last;
    this.#network.remove(node.contact);
    node.dht.stop();
  }

  async #measure(churn: number): Promise<Row[]> {
    const periodMs = this.#options.minutes * MINUTE_MS;
    const keys = await this.#announceKeys();
    const work: Promise<void>[] = [];
    const nodes = newSample();
    const providers = newSample();
    const at = (share: number, act: () => Promise<void>) =>
      work.push(this.#loop.sleep(share * periodMs).then(act));
    for (const share of shares(Math.round(this.#options.nodes * churn))) {
      at(share, () => {
        this.#killNode();
        return this.#startNode();
      });
    }
    for (const share of shares(this.#options.lookups)) at(share, () => this.#lookUpNode(nodes));
    for (const [index, share] of shares(this.#options.lookups).entries()) {
      const announced = keys[index % keys.length];
      if (announced !== undefined) at(share, () => this.#lookUpProvider(providers, announced));
    }
    await Promise.all(work);
    return [rowOf(churn, "node", nodes), rowOf(churn, "provider", providers)];
  }

  /**
   * Announces random keys from random nodes. Keys are not republished, so a lost provider record
   * stays lost.
   */
  async #announceKeys(): Promise<Announced[]> {
    const announced = Array.from(
      { length: Math.min(this.#options.lookups, this.#options.nodes) },
      () => ({ key: this.#randomId(), by: this.#random.pick(this.#live) }),
    );
    for (const { key, by } of announced) by.dht.announce([key]);
    await this.#loop.sleep(MINUTE_MS);
    return announced;
  }

  async #lookUpNode(sample: Sample): Promise<void> {
    const target = this.#random.pick(this.#live);
    const origin = this.#random.pick(this.#live);
    if (target === origin) return;
    const startedAt = this.#loop.nowMs;
    const found = await origin.dht.findNode(target.contact.id);
    if (!this.#isLive(origin) || !this.#isLive(target)) return;
    this.#note(sample, origin, startedAt, found[0]?.id === target.contact.id);
    const truth = nearest(target.contact.id, this.#steadyContacts(origin, startedAt), k);
    const ids = new Set(found.map((contact) => contact.id));
    sample.recall.push(truth.filter(({ id }) => ids.has(id)).length / truth.length);
  }

  /** Yields the other nodes that were live throughout the lookup, which count toward recall. */
  *#steadyContacts(origin: Node, startedAt: number): Iterable<Contact> {
    for (const node of this.#live) {
      if (node.joinedAtMs < startedAt && node !== origin) yield node.contact;
    }
  }

  async #lookUpProvider(sample: Sample, { key, by }: Announced): Promise<void> {
    const origin = this.#random.pick(this.#live);
    if (origin === by || !this.#isLive(by)) return;
    const startedAt = this.#loop.nowMs;
    const found = await origin.dht.findProviders(key, 1);
    if (!this.#isLive(origin) || !this.#isLive(by)) return;
    this.#note(sample, origin, startedAt, found.some(({ id }) => id === by.contact.id));
  }

  #note(sample: Sample, origin: Node, startedAt: number, isSuccess: boolean): void {
    if (isSuccess) sample.succeeded++;
    else sample.failed++;
    sample.durationsMs.push(this.#loop.nowMs - startedAt);
    if (origin.last === undefined) return;
    sample.hops.push(origin.last.hops);
    sample.messages.push(origin.last.messages);
  }

  #isLive(node: Node): boolean {
    return this.#network.has(node.contact);
  }

  #tableSizes(): Spread | undefined {
    return spreadOf(this.#live.map((node) => node.dht.stats().contacts));
  }

  #randomId(): DhtKey {
    return this.#random.bytes(20).toHex();
  }
}

function rowOf(churn: number, what: string, sample: Sample): Row {
  const lookups = sample.succeeded + sample.failed;
  const recall = spreadOf(sample.recall.map((share) => -share));
  return {
    churn: `${100 * churn} %`,
    what,
    lookups,
    successPercent: Math.floor(10_000 * sample.succeeded / lookups) / 100,
    recallOfK: recall && { median: -recall.median, p99: -recall.p99 },
    hops: spreadOf(sample.hops),
    messages: spreadOf(sample.messages),
    virtualMs: spreadOf(sample.durationsMs),
  };
}

function newSample(): Sample {
  return { succeeded: 0, failed: 0, recall: [], hops: [], messages: [], durationsMs: [] };
}

/** Returns the median and 99th percentile, or undefined if there are no values. */
function spreadOf(values: readonly number[]): Spread | undefined {
  const sorted = values.toSorted((a, b) => a - b);
  const [median, p99] = [0.5, 0.99].map((share) => sorted[Math.floor(share * (sorted.length - 1))]);
  return median === undefined || p99 === undefined ? undefined : { median, p99 };
}

function shares(count: number): number[] {
  return Array.from({ length: count }, (_, index) => (index + 0.5) / count);
}
