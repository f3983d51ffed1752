/**
 * A Kademlia node (Maymounkov and Mazières: Kademlia, a Peer-to-peer Information System Based on
 * the XOR Metric, 2002). It answers requests, looks up nodes and providers, and refreshes its
 * routing table. A cluster on PostgreSQL has no DHT.
 *
 * A read normally needs no lookup. It first asks the nodes to which the placement assigns the
 * block, and uses the DHT only if they lack it. See ../blocks/exchange/block_search.ts.
 *
 * It differs from the paper in three ways:
 * - The transport authenticates peers, and only a node that has sent a request or response enters
 *   the routing table.
 * - The values are provider records, which each provider publishes and republishes itself.
 * - No records are transferred to a joining node.
 */

import type { Random } from "../../base/async/clock.ts";
import {
  type Contact,
  type Message,
  type NodeId,
  PeerError,
  PeerFault,
  type Reply,
  type Transport,
} from "../transport/transport.ts";
import { eachLimited } from "../../base/async/concurrency.ts";
import type { LoopRecords } from "../../base/async/run_record.ts";
import type { Timers } from "../../base/async/timers.ts";
import { Announcer, DHT_UPKEEP_CONCURRENCY, type Neighborhood } from "./announcer.ts";
import type { Dht } from "./dht.ts";
import { commonPrefixBits, type DhtKey, isId } from "./distance.ts";
import { driveLookup, Lookup, type LookupReport } from "./lookup.ts";
import * as messages from "./messages.ts";
import { Providers } from "./providers.ts";
import { RoutingTable } from "./routing_table.ts";

export const DHT_BUCKET_CONTACTS_MAX = 20; // k in the Kademlia paper
export const DHT_LOOKUP_CONCURRENCY = 3; // concurrent requests in one lookup, α in the paper
export const DHT_CALL_MS = 2_000;
const DHT_SLOW_MS = 300; // a lookup stops waiting for a call that takes longer
/**
 * The time after which a k-bucket without lookups is refreshed, and an unseen contact is pinged.
 */
export const DHT_IDLE_MS = 3_600_000;
export const DHT_PROVIDERS_FOUND_MAX = 64;

export interface KademliaOptions {
  readonly self: Contact;
  readonly transport: Pick<Transport, "call">;
  readonly timers: Timers;
  readonly random: Random;
  /**
   * The size of a k-bucket and of a lookup's result, and the replica count of a provider record.
   */
  readonly k?: number;
  readonly providerTtlMs?: number;
  /** Receives the report of every finished lookup. */
  readonly onLookup?: (report: LookupReport) => void;
  readonly loops?: LoopRecords | undefined;
}

export interface KademliaStats {
  readonly contacts: number;
  readonly replacements: number;
  readonly buckets: number;
  /** The number of keys for which this node stores provider records, including its own records. */
  readonly providerKeys: number;
  readonly providerRecords: number;
  /** The number of this node's keys that have not been announced yet. */
  readonly announcementsWaiting: number;
  /** The number of lookups since startup. */
  readonly lookups: number;
  readonly lookupMessages: number;
  readonly lookupFailures: number;
}

const DEFAULTS = {
  k: DHT_BUCKET_CONTACTS_MAX,
  providerTtlMs: 24 * 3_600_000, // the lifetime of a provider record
  onLookup: (_report: LookupReport) => {},
};

/**
 * The node schedules no maintenance itself. Its owner passes messages to `handle`, calls `join`
 * once, and calls `maintain` about once a minute.
 */
export class Kademlia implements Dht {
  readonly #options: KademliaOptions & typeof DEFAULTS;
  readonly #table: RoutingTable;
  readonly #providers: Providers;
  readonly #announcer: Announcer;
  /** The background tasks in flight. */
  readonly #background = new Set<Promise<void>>();
  readonly #stopping = new AbortController();
  readonly #totals = { lookups: 0, lookupMessages: 0, lookupFailures: 0 };

  constructor(options: KademliaOptions) {
    this.#options = { ...DEFAULTS, ...options };
    const { self, k, timers, providerTtlMs } = this.#options;
    this.#table = new RoutingTable(self.id, k, timers);
    this.#providers = new Providers(providerTtlMs, timers);
    this.#announcer = new Announcer({
      self,
      k,
      timers,
      loops: options.loops,
      findAround: (key) => this.#findAround(key),
      send: (to, keys) => this.#isAnswered(to, messages.announceMessage(keys)),
      keep: (key) => this.#providers.add(key, self),
      run: (work) => this.#run(work),
    });
  }

  seen(contact: Contact): void {
    if (this.#stopping.signal.aborted) return;
    const doubtful = this.#table.seen(contact);
    if (doubtful !== undefined) this.#run(this.#ping(doubtful));
  }

  failed(id: NodeId): void {
    this.#table.failed(id);
  }

  /** Returns the routing table's closest contacts to the key, closest first. Sends no messages. */
  closest(key: DhtKey, limit: number): readonly Contact[] {
    return this.#table.closest(key, limit);
  }

  /** Runs an iterative lookup, and returns the k closest other nodes to the key, closest first. */
  async findNode(key: DhtKey): Promise<readonly Contact[]> {
    const found = await this.#lookUp(key, []);
    return found.slice(0, this.#options.k);
  }

  async findProviders(
    key: DhtKey,
    enough = Infinity,
    isWanted: (provider: Contact) => boolean = () => true,
  ): Promise<readonly Contact[]> {
    const max = Math.min(enough, DHT_PROVIDERS_FOUND_MAX);
    const { self } = this.#options;
    const known = this.#providers.find(key, self.id).filter(isWanted);
    const providers = new Map(known.map((found) => [found.id, found]));
    if (providers.size >= max) return [...providers.values()].slice(0, max);
    const lookup = this.#openLookup(key, []);
    const message = messages.findProvidersMessage(key);
    await this.#drive(lookup, async (contact) => {
      const answer = await this.#ask(contact, message, messages.parseProviders);
      for (const provider of answer?.providers ?? []) {
        if (providers.size >= max) break;
        if (provider.id !== self.id && !providers.has(provider.id) && isWanted(provider)) {
          providers.set(provider.id, provider);
        }
      }
      if (providers.size >= max) lookup.end();
      return answer?.contacts;
    });
    return [...providers.values()];
  }

  /**
   * Throws RangeError for an invalid key. Announcements are deferred while a join is in progress.
   */
  announce(keys: readonly DhtKey[]): void {
    if (!keys.every(isId)) throw new RangeError("A DHT key must have 40 hex digits.");
    if (!this.#stopping.signal.aborted) this.#announcer.add(keys);
  }

  /**
   * Joins the network through the bootstrap contacts. The node looks up its own id, which also
   * introduces it to its neighbors, and then refreshes all farther k-buckets. Returns the size of
   * the routing table, which is 0 if no node responded. May be called again.
   */
  async join(contacts: readonly Contact[]): Promise<number> {
    const resume = this.#announcer.pause();
    try {
      await this.#lookUp(this.#options.self.id, contacts);
      for (let bucket = this.#table.bucketCount - 2; bucket >= 0; bucket--) {
        await this.#refresh(bucket);
      }
    } finally {
      resume();
    }
    return this.#table.size;
  }

  /**
   * Runs one round of maintenance: drops expired provider records, pings failing or idle contacts,
   * refreshes idle k-buckets, and retries failed announcements. A single caller should run this
   * about once a minute.
   */
  async maintain(): Promise<void> {
    this.#providers.expire();
    await eachLimited(
      this.#table.contactsToPing(DHT_IDLE_MS),
      DHT_UPKEEP_CONCURRENCY,
      (contact) => this.#ping(contact),
    );
    for (const bucket of this.#table.idleBuckets(DHT_IDLE_MS)) {
      await this.#refresh(bucket);
    }
    if (!this.#stopping.signal.aborted) this.#announcer.retry();
  }

  /** Answers an authenticated peer. Throws PeerFault "malformed" or "unknownKind". */
  handle(from: Contact, message: Message): Promise<Reply> {
    return Promise.try(() => {
      this.seen(from);
      return this.#answer(from, message);
    });
  }

  stats(): KademliaStats {
    return {
      contacts: this.#table.size,
      replacements: this.#table.replacements,
      buckets: this.#table.bucketCount,
      providerKeys: this.#providers.keyCount,
      providerRecords: this.#providers.count,
      announcementsWaiting: this.#announcer.waiting,
      ...this.#totals,
    };
  }

  /**
   * Ends running lookups with their partial results, cancels all timers, and waits for the
   * background calls in flight. This method is idempotent.
   */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#announcer.stop();
    await Promise.all(this.#background);
  }

  #answer(from: Contact, { kind, data }: Message): Reply {
    switch (kind) {
      case "dht.ping":
        return { data: {} };
      case "dht.findNode":
        return messages.nodesReply(this.#closestFor(from, messages.parseId(data["target"])));
      case "dht.findProviders": {
        const key = messages.parseId(data["key"]);
        const providers = this.#providers.find(key, from.id);
        return messages.providersReply({ providers, contacts: this.#closestFor(from, key) });
      }
      case "dht.announce":
        for (const key of messages.parseKeys(data)) this.#providers.add(key, from);
        return { data: {} };
      default:
        throw new PeerFault("unknownKind", "Unknown kind of DHT message.");
    }
  }

  /** Returns the k closest contacts to the key, excluding the requester. */
  #closestFor(from: Contact, key: DhtKey): Contact[] {
    const { k } = this.#options;
    const contacts = this.#table.closest(key, k + 1).filter(({ id }) => id !== from.id);
    return contacts.slice(0, k);
  }

  /** Runs a node lookup, and returns all nodes that responded, closest first. */
  async #lookUp(key: DhtKey, others: readonly Contact[]): Promise<readonly Contact[]> {
    const lookup = this.#openLookup(key, others);
    const message = messages.findNodeMessage(key);
    await this.#drive(lookup, (contact) => this.#ask(contact, message, messages.parseNodes));
    return lookup.found;
  }

  /** Creates a lookup that is seeded with the closest known contacts and with `others`. */
  #openLookup(key: DhtKey, others: readonly Contact[]): Lookup {
    const { self, k } = this.#options;
    this.#table.markLookup(key);
    const lookup = new Lookup(key, { self: self.id, k, alpha: DHT_LOOKUP_CONCURRENCY });
    // Seeds more than k contacts, because the closest ones may have failed undetected. Buckets keep
    // their oldest contacts, so the same failed nodes can fill the key's bucket on every neighbor.
    lookup.offer(this.#table.closest(key, 3 * k));
    lookup.offer(this.#table.replacementsFor(key));
    lookup.offer(others);
    return lookup;
  }

  async #drive(
    lookup: Lookup,
    ask: (contact: Contact) => Promise<readonly Contact[] | undefined>,
  ): Promise<void> {
    const { timers, onLookup } = this.#options;
    await driveLookup(lookup, ask, { timers, slowMs: DHT_SLOW_MS, signal: this.#stopping.signal });
    const { report } = lookup;
    this.#totals.lookups++;
    this.#totals.lookupMessages += report.messages;
    this.#totals.lookupFailures += report.failures;
    onLookup(report);
  }

  async #refresh(bucket: number): Promise<void> {
    if (this.#stopping.signal.aborted) return;
    await this.#lookUp(this.#table.randomIdIn(bucket, this.#options.random), []);
  }

  /**
   * Finds the nodes closest to the key. With fewer than k contacts the routing table holds the
   * whole network, so no lookup is needed.
   */
  async #findAround(key: DhtKey): Promise<Neighborhood> {
    const { k } = this.#options;
    if (this.#table.size < k) return { contacts: this.#table.closest(key, k), prefixBits: 0 };
    const contacts = await this.#lookUp(key, []);
    const farthest = contacts[k - 1];
    // Any node that shares a longer prefix with the key than the k-th contact does is closer than
    // that contact, and is therefore among the k.
    const prefixBits = farthest === undefined ? 0 : commonPrefixBits(key, farthest.id) + 1;
    return { contacts, prefixBits };
  }

  async #ping(contact: Contact): Promise<void> {
    if (!this.#stopping.signal.aborted) await this.#isAnswered(contact, messages.PING);
  }

  async #isAnswered(contact: Contact, message: Message): Promise<boolean> {
    return await this.#ask(contact, message, () => true) ?? false;
  }

  /**
   * Calls the contact and records the outcome in the routing table. Returns the parsed response, or
   * undefined if the call failed or the response is malformed.
   */
  async #ask<T>(
    contact: Contact,
    message: Message,
    parse: (reply: Reply) => T,
  ): Promise<T | undefined> {
    const { transport, timers } = this.#options;
    const calledAt = timers.elapsed();
    try {
      const answer = parse(await transport.call(contact, message, DHT_CALL_MS));
      this.seen(contact);
      return answer;
    } catch (error) {
      if (!(error instanceof PeerError || error instanceof PeerFault)) throw error;
      this.#recordFailure(contact, calledAt);
      return undefined;
    }
  }

  /**
   * Marks the contact as failing, unless it has another address or was seen since the call began.
   */
  #recordFailure({ id, address }: Contact, calledAt: number): void {
    const known = this.#table.find(id);
    if (known?.contact.address === address && known.seenAt <= calledAt) this.#table.failed(id);
  }

  /**
   * Tracks background work. A rejection is a bug, and is left to the unhandled rejection handler.
   */
  #run(work: Promise<void>): void {
    this.#background.add(work);
    work.finally(() => this.#background.delete(work));
  }
}
