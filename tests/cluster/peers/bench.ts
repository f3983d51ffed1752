/**
 * A test bench for cluster components. Its nodes handle peer requests but run no background tasks.
 * It uses virtual time, and a network on which a test can delay, reject or forge messages.
 */

import { ignoreUnavailable } from "../../../src/cluster/members/unavailable.ts";
import { BlockExchange } from "../../../src/cluster/blocks/exchange/block_exchange.ts";
import type { References } from "../../../src/cluster/blocks/references.ts";
import { Upkeep } from "../../../src/cluster/blocks/upkeep/upkeep.ts";
import { recordReferences } from "../../../src/cluster/peers/records/content_store.ts";
import { Counters } from "../../../src/cluster/members/counters.ts";
import { HybridClock } from "../../../src/cluster/peers/records/hybrid_clock.ts";
import { Ledger } from "../../../src/cluster/blocks/ledger/ledger.ts";
import { Leases } from "../../../src/cluster/blocks/ledger/leases.ts";
import { Membership } from "../../../src/cluster/peers/membership/membership.ts";
import { Peers } from "../../../src/cluster/members/peers.ts";
import { Placement } from "../../../src/cluster/peers/placement.ts";
import { Promises } from "../../../src/cluster/peers/consensus/promises.ts";
import { Quorum } from "../../../src/cluster/peers/consensus/quorum.ts";
import { RangeSync } from "../../../src/cluster/peers/consensus/range_sync.ts";
import { Replica } from "../../../src/cluster/peers/consensus/replica.ts";
import { CLUSTER_RULES } from "../../../src/cluster/peers/rules.ts";
import type { QuorumTerms } from "../../../src/cluster/members/quorum_terms.ts";
import { STAGE, type Stage } from "../../../src/cluster/peers/membership/stages.ts";
import { type MemberKey, memberKey, nodeOf } from "../../../src/cluster/members/member.ts";
import { Sync } from "../../../src/cluster/peers/consensus/sync.ts";
import type { Dht } from "../../../src/cluster/dht/dht.ts";
import {
  type Contact,
  type Message,
  PeerError,
  PeerFault,
  type Reply,
} from "../../../src/cluster/transport/transport.ts";
import { MemoryContent } from "../../sim/disk/memory_content.ts";
import {
  type ClusterRecord,
  objectName,
  type RecordName,
} from "../../../src/cluster/peers/records/record.ts";
import type { JsonObject } from "../../../src/base/json.ts";
import { EventLoop } from "../../sim/event_loop.ts";
import { VirtualTimers } from "../../sim/virtual_time.ts";
import { SeededRandom } from "../../support/seed.ts";

export const TERMS: QuorumTerms = { replicas: 3, writeQuorum: 2, readQuorum: 2 };
export const LEASE_MS = 600_000;

export interface BenchOptions {
  readonly bodyMemoryBytesMax?: number;
  readonly terms?: QuorumTerms;
  /** The stage of each member in every node's view. The default is `settled`. */
  readonly stages?: readonly Stage[];
  readonly dht?: Partial<Dht>;
}

/** A message in transit. */
export interface Delivery {
  readonly from: number;
  readonly to: number;
  readonly message: Message;
}

/**
 * Intercepts a message. It can return a forged reply, throw, or return a promise that never
 * settles. Returning undefined delivers the message.
 */
export type Interceptor = (delivery: Delivery) => Promise<Reply | undefined> | Reply | undefined;

export class Bench {
  readonly loop = new EventLoop();
  readonly timers = new VirtualTimers(this.loop);
  readonly nodes: BenchNode[];
  /** Every message sent, in order. */
  readonly sent: Delivery[] = [];
  /** Receives the errors of background work. By default they fail the test. */
  onFault = (error: unknown): void => {
    throw error;
  };
  readonly #meddlers: Interceptor[] = [];

  constructor(count: number, options: BenchOptions = {}) {
    const stages = Object.fromEntries(
      Array.from({ length: count }, (_, i) => [keyOf(i), options.stages?.[i] ?? STAGE.settled]),
    );
    this.nodes = Array.from({ length: count }, (_, i) => new BenchNode(this, i, stages, options));
  }

  node(index: number): BenchNode {
    const node = this.nodes[index];
    if (node === undefined) throw new RangeError(`no node ${index}`);
    return node;
  }

  /** Creates the node's Sync as it would be after a restart. */
  reopenSync(index: number): { readonly sync: Sync } {
    const { membership, placement, peers, records, replica } = this.node(index);
    return {
      sync: new Sync({
        membership,
        placement,
        peers,
        records,
        replica,
        renew: () => Promise.resolve(),
      }),
    };
  }

  /** Creates the node's block upkeep, by default over its own records. */
  upkeepOf(index: number, references: Partial<References> = {}, recheckMs = LEASE_MS / 4): Upkeep {
    const { membership, placement, exchange, records, blocks, leases, counters, sync } = this.node(
      index,
    );
    return new Upkeep({
      membership,
      placement,
      exchange,
      blocks,
      leases,
      counters,
      references: { ...recordReferences(records, () => sync.catchUp()), ...references },
      dht: NO_DHT,
      timers: this.timers,
      rules: CLUSTER_RULES,
      ledger: this.node(index).ledger,
      gcGraceMs: LEASE_MS,
      recheckMs,
      signal: new AbortController().signal,
    });
  }

  /** Advances virtual time until the promise settles. */
  async drive<T>(promise: Promise<T>): Promise<T> {
    return await this.loop.drive(promise);
  }

  /** Adds an interceptor. The most recently added one runs first. */
  intercept(meddler: Interceptor): void {
    this.#meddlers.unshift(meddler);
  }

  /** Makes the node unresponsive, as SIGSTOP would. */
  hang(index: number): void {
    this.intercept(({ to }) => to === index ? new Promise(() => {}) : undefined);
  }

  /** Makes connections to the node fail immediately. */
  kill(index: number): void {
    this.intercept(({ to }) => {
      if (to === index) throw new PeerError("unreachable", "it is dead");
      return undefined;
    });
  }

  /** Returns the messages of one kind that were sent to the node. */
  received(index: number, kind: string): Message[] {
    return this.sent.filter(({ to, message }) => to === index && message.kind === kind)
      .map(({ message }) => message);
  }

  call(from: number, to: Contact, message: Message, timeoutMs: number): Promise<Reply> {
    const index = this.nodes.findIndex(({ contact }) => contact.id === to.id);
    const delivery = { from, to: index, message: copy(message) };
    this.sent.push(delivery);
    return new Promise((resolve, reject) => {
      const cancel = this.timers.after(
        timeoutMs,
        () => reject(new PeerError("timeout", "no answer in time")),
      );
      this.#deliver(delivery).then(resolve, reject).finally(cancel);
    });
  }

  async #deliver(delivery: Delivery): Promise<Reply> {
    try {
      for (const meddler of this.#meddlers) {
        const reply = await meddler(delivery);
        if (reply !== undefined) {
          return { ...reply, data: { as: keyOf(delivery.to), ...reply.data } };
        }
      }
      return copy(await this.node(delivery.to).handle(delivery.from, delivery.message));
    } catch (error) {
      if (error instanceof PeerFault) throw new PeerError("refused", error.message, error.code);
      throw error;
    }
  }
}

export class BenchNode {
  readonly contact: Contact;
  readonly member: MemberKey;
  readonly content: MemoryContent;
  readonly membership: Membership;
  readonly placement: Placement;
  readonly clock: HybridClock;
  readonly ledger: Ledger;
  readonly leases: Leases;
  readonly counters = new Counters();
  readonly peers: Peers;
  readonly replica: Replica;
  readonly quorum: Quorum;
  readonly sync: Sync;
  readonly rangeSync: RangeSync;
  readonly exchange: BlockExchange;
  /** Every record that the node applied, including its own writes. */
  readonly noted: ClusterRecord[] = [];

  constructor(bench: Bench, index: number, stages: JsonObject, options: BenchOptions) {
    const { timers } = bench;
    const { terms = TERMS, dht = {}, bodyMemoryBytesMax } = options;
    this.contact = contactOf(index);
    this.member = keyOf(index);
    this.content = MemoryContent.make({
      timers,
      syncDelayMs: () => 1,
      random: new SeededRandom(index),
    });
    const { records, blocks } = this.content;
    this.membership = new Membership({
      self: this.contact,
      values: { getValue: () => viewOf(index, stages), setValue: () => Promise.resolve() },
      timers,
      random: new SeededRandom(index),
      goneAfterMs: 900_000,
    });
    this.placement = new Placement({
      membership: this.membership,
      terms,
      rules: CLUSTER_RULES,
    });
    this.clock = new HybridClock(timers, this.contact.id, records);
    this.ledger = new Ledger(this.content.ledgerDatabase, timers);
    this.leases = new Leases(this.ledger, LEASE_MS);
    this.peers = new Peers({
      transport: {
        identify: () => Promise.reject(new PeerError("unreachable", "nobody is asked here")),
        call: (to, message, timeoutMs) => bench.call(index, to, message, timeoutMs),
      },
      membership: this.membership,
      timers,
      counters: this.counters,
      onOutcome: () => {},
    });
    const common = {
      membership: this.membership,
      placement: this.placement,
      peers: this.peers,
      records,
      blocks,
      clock: this.clock,
      rules: CLUSTER_RULES,
      timers,
      terms,
      counters: this.counters,
      leases: this.leases,
      onRecords: (taken: readonly ClusterRecord[]) => void this.noted.push(...taken),
      run: (_: string, work: () => Promise<void>) =>
        void work().catch(ignoreUnavailable).catch((error) => bench.onFault(error)),
    };
    const random = new SeededRandom(index);
    const promises = new Promises(common);
    this.replica = new Replica({ ...common, promises });
    this.quorum = new Quorum({ ...common, promises, random, replica: this.replica });
    const renew = (name: RecordName) => this.quorum.renew(name);
    this.sync = new Sync({ ...common, replica: this.replica, renew });
    this.rangeSync = new RangeSync({ ...common, sync: this.sync });
    this.exchange = new BlockExchange({
      ...common,
      bodyMemoryBytesMax,
      dht: { ...NO_DHT, ...dht },
    });
  }

  get records() {
    return this.content.records;
  }

  get blocks() {
    return this.content.blocks;
  }

  async handle(from: number, message: Message): Promise<Reply> {
    const reply = await this.#answer(keyOf(from), message);
    return { ...reply, data: { ...reply.data, as: this.member } };
  }

  async #answer(as: MemberKey, { kind, data, body }: Message): Promise<Reply> {
    switch (kind) {
      case "node.report":
        return { data: {} };
      case "record.read":
        return { data: await this.replica.answerRead(data) };
      case "record.write":
        await this.replica.answerWrite(data);
        return { data: {} };
      case "record.changes":
        return { data: this.sync.answerChanges(as, data) };
      case "record.fetch":
        return { data: this.sync.answerFetch(data) };
      case "record.digest":
        return { data: this.rangeSync.answerDigest(data) };
      case "record.names":
        return { data: this.rangeSync.answerNames(data) };
      case "block.offer":
        return { data: await this.exchange.local.answerOffer(data) };
      case "block.put":
        await this.exchange.local.answerPut({ data, ...(body && { body }) });
        return { data: {} };
      case "block.renew":
        return { data: await this.exchange.local.answerRenew(data) };
      case "block.get":
        return await this.exchange.local.answerGet(data);
      default:
        throw new PeerFault("unknownKind", kind);
    }
  }
}

const NO_DHT: Dht = {
  seen: () => {},
  failed: () => {},
  findProviders: () => Promise.resolve([]),
  announce: () => {},
};

export function contactOf(index: number): Contact {
  // Spreads the ids over the id space, so that different positions have different nearest nodes.
  const id = ((index * 5 + 3) % 16).toString(16).repeat(2) + String(index).padStart(38, "0");
  return { id, address: `127.0.0.1:${9000 + index}` };
}

export function keyOf(index: number): MemberKey {
  return memberKey(contactOf(index).id, 1);
}

export function indexOf(member: MemberKey): number {
  return Number(nodeOf(member).slice(2));
}

/** Returns a synthetic version that increases with `number`. */
export function version(number: number, node = 0): string {
  return number.toString(16).padStart(12, "0") + "000000" + contactOf(node).id;
}

export function record(
  name: RecordName,
  number: number,
  change: Partial<ClusterRecord> = {},
): ClusterRecord {
  return {
    ...name,
    version: version(number),
    isDeleted: false,
    data: { number },
    patches: {},
    blocks: [],
    inline: undefined,
    ...change,
  };
}

export function object(
  key: string,
  number: number,
  change: Partial<ClusterRecord> = {},
): ClusterRecord {
  return record(objectName("bucket", key), number, change);
}

function viewOf(index: number, stages: JsonObject): JsonObject {
  const addresses = Object.keys(stages).map((member) => {
    const { id, address } = contactOf(indexOf(member));
    return [id, address];
  });
  const storage = Object.fromEntries(addresses.map(([id]) => [id, { zone: "", totalBytes: 1e12 }]));
  return { self: keyOf(index), stages, storage, addresses: Object.fromEntries(addresses) };
}

/** Copies a message as the network would. */
function copy<T extends Reply>(message: T): T {
  const { body, ...rest } = message;
  return { ...JSON.parse(JSON.stringify(rest)), ...(body && { body: body.slice() }) };
}
