/**
 * A node of a cluster whose index is in PostgreSQL. It assembles the components, answers peers and
 * runs the background jobs. Its only local state is the blocks on its disk.
 */

import { sleep } from "../../base/async/timers.ts";
import type { Counters } from "../members/counters.ts";
import type { EventSubscriptions } from "../members/event_subscriptions.ts";
import { PeerReads } from "../members/peer_reads.ts";
import { PeerUsage } from "../members/peer_usage.ts";
import { BlockCensus } from "./block_census.ts";
import { findVersionsWith } from "./block_lists.ts";
import type { LostBlockSource } from "../blocks/node/object_search.ts";
import { followingTransport } from "./following_transport.ts";
import { PostgresReferences } from "./references.ts";
import { Registry, type RegistryOptions } from "./registry.ts";
import { isGarbage } from "../blocks/upkeep/block_visit.ts";
import { ChangeNotices } from "../blocks/upkeep/change_notices.ts";
import type { Upkeep } from "../blocks/upkeep/upkeep.ts";
import { malformed } from "../transport/message_fields.ts";
import { isMemberKey, memberKey, nodeOf } from "../members/member.ts";
import type { MemberView } from "../members/problems.ts";
import { probeQuorum, tooFewWritable } from "../members/quorum_probe.ts";
import { writesNeeded } from "../members/quorum_terms.ts";
import { ignoreUnavailable, notReady, removed } from "../members/unavailable.ts";
import { blake3Hex } from "../../base/hashes/blake3.ts";
import { Md5Thread } from "../../base/hashes/md5_thread.ts";
import type { Contact, Message, NodeId, Reply } from "../transport/transport.ts";
import { PeerFault } from "../transport/transport.ts";
import type { BlockBlob } from "../blocks/blobs/block_blobs.ts";
import { NodeCore, type NodeOptions } from "../blocks/node/node_core.ts";
import type { StopVerdict } from "../blocks/node/stop_check.ts";
import type { Database } from "./index/database.ts";
import { BUCKETS_POLL_MS, PostgresBuckets } from "./index/postgres_buckets.ts";
import { PostgresIndex } from "./index/postgres_index.ts";
import { type BlockStore, findRefusal } from "../blocks/block.ts";
import { isJsonObject, type JsonObject } from "../../base/json.ts";
import type { Store } from "../../store/store.ts";
import { answerPeer, findHandler, type PeerAnswer } from "../members/answer_peer.ts";
import { UPLOAD_SWEEP_INTERVAL_MS } from "../../jobs/upload_expiry.ts";

const HEARTBEAT_MS = 5_000;
const CENSUS_POLL_MS = 2_000;
const CENSUS_WAIT_MS = 500;
const REPLACED_AFTER_MS = 1.5 * HEARTBEAT_MS; // the silence after which an empty node takes over

export interface DatabaseNodeOptions extends Omit<NodeOptions, "md5Thread"> {
  readonly database: Database;
  readonly blocks: BlockStore;
  readonly id: NodeId;
  readonly describe: RegistryOptions["describe"];
  /** Returns the names of damaged objects, for the status of other nodes. */
  readonly listDamaged?: () => string[];
  /** Returns the details of this machine to include in the node's status report. */
  readonly describeMachine?: () => JsonObject;
}

type Handlers = Record<string, (message: Message) => PeerAnswer | Promise<PeerAnswer>>;

export type NodeReport = NonNullable<MemberView["report"]>;

export class DatabaseNode implements AsyncDisposable {
  readonly store: Store<BlockBlob, PostgresIndex>;
  readonly registry: Registry;
  readonly counters: Counters;
  readonly upkeep: Upkeep;
  readonly #md5Thread = new Md5Thread();
  /** The subscriptions to changes made through any node. */
  readonly listening: EventSubscriptions;
  readonly reads: PeerReads;
  readonly usage: PeerUsage;
  readonly #options: DatabaseNodeOptions;
  readonly #core: NodeCore;
  readonly #handlers: Handlers;
  readonly #buckets: PostgresBuckets;
  readonly #references: PostgresReferences;
  readonly #notices: ChangeNotices;
  readonly #census: BlockCensus;
  #wakeCensus = () => {};
  #isReady = false;
  /** Whether this node started with an empty disk, and so replaces any node at its address. */
  #isReplacement = false;
  #announcedAddress: string | undefined;

  constructor(options: DatabaseNodeOptions) {
    const { database, transport, timers, random } = options;
    this.#options = options;
    const registry = this.registry = new Registry(options);
    this.#references = new PostgresReferences(database, registry);
    this.#core = new NodeCore({
      ...options,
      membership: registry,
      placement: registry,
      references: this.#references,
      transport: followingTransport(transport, registry),
      rules: { writesNeeded, isGarbage },
      dht: NO_HASH_TABLE,
      md5Thread: this.#md5Thread,
    });
    const { peers, counters, upkeep, intake, exchange } = this.#core;
    this.counters = counters;
    this.upkeep = upkeep;
    const census = this.#census = new BlockCensus({
      ...options,
      registry,
      references: this.#references,
      exchange,
      peers,
      signal: this.#core.background.signal,
    });
    this.#notices = new ChangeNotices({ ...options, membership: registry, peers, upkeep, census });
    this.reads = new PeerReads(
      peers,
      () => registry.liveOthers(),
      () => registry.registeredOthers(),
    );
    this.usage = new PeerUsage(peers, () => registry.registeredOthers());
    this.#handlers = { ...this.#ownHandlers, ...exchange.local.handlers };
    const notifyPeers = (name: string) => this.#notifyBucketChanged(name);
    const buckets = this.#buckets = new PostgresBuckets({ ...options, notifyPeers });
    const findBlockOutage = async () =>
      findRefusal(options.blocks) ?? await this.#findQuorumOutage();
    const findNodeOutage = () => {
      if (registry.isRemoved) return "this node was removed from its cluster";
      return this.isReady ? undefined : "this node is joining its cluster";
    };
    const index = new PostgresIndex({
      database,
      buckets,
      intake,
      timers,
      random,
      findNodeOutage,
      findBlockOutage,
    });
    const { store, listening } = this.#core.createStore(index, async ({ bucket }) => {
      this.requireReady();
      await buckets.current(bucket);
    });
    this.store = store;
    this.listening = listening;
  }

  /** Registers the node, notifies its peers of its address, and starts the background jobs. */
  async start(): Promise<void> {
    // A node with blocks may only have been given the address of another one that is restarting.
    this.#isReplacement = this.#options.blocks.stats().blocks === 0;
    await this.#report();
    await this.#buckets.refresh();
    this.#isReady = true;
    const { database } = this.#options;
    const { every, upkeepIntervalMs: upkeepMs } = this.#core;
    every("reporting to the database", HEARTBEAT_MS, () => this.#report());
    every("reporting lost blocks", HEARTBEAT_MS, () => this.#notices.round());
    every("reading buckets", BUCKETS_POLL_MS, () => this.#buckets.refresh());
    this.#wakeCensus = every("counting lost blocks", CENSUS_POLL_MS, () => this.#census.round());
    this.#core.startUpkeep(() => true);
    every(
      "releasing block references",
      upkeepMs,
      () => this.#references.forget((hashes) => this.#notices.notify(hashes)),
    );
    every("deleting expired receipts", upkeepMs, () => database.deleteExpiredReceipts());
    every(
      "deleting the records of completed uploads",
      UPLOAD_SWEEP_INTERVAL_MS,
      () => this.store.index.uploads.forgetCompleted(),
    );
  }

  /** Starts without registering, so that other nodes place no blocks on this one. */
  async startAsClient(): Promise<void> {
    await this.registry.refresh();
    await this.#buckets.refresh();
    this.#isReady = true;
    this.#core.every("looking for nodes", HEARTBEAT_MS, () => this.registry.refresh());
  }

  /**
   * Returns the reports of the nodes that answer, including this one. The nodes count each other's
   * missing copies, so no count is complete while one of them is scanning or does not answer.
   */
  async reports(): Promise<ReadonlyMap<NodeId, NodeReport>> {
    const [own, replies] = await Promise.all([
      this.#reportMissing(),
      this.#askOthers("node.missing"),
    ]);
    const answers: (JsonObject | undefined)[] = [
      { ...own, as: this.registry.self },
      ...replies.map((reply) => reply?.data),
    ];
    const isScanning = answers.some((answer) => answer?.["isScanning"] !== false);
    const missingOn = (id: NodeId) =>
      answers.map((answer) => answer?.["missing"]).filter(isJsonObject)
        .reduce((sum, missing) => sum + Number(missing[id] ?? 0), 0);
    const reports = new Map<NodeId, NodeReport>();
    for (const { as, machine, outage, damaged, lostBlocks } of answers.filter(isJsonObject)) {
      if (!isMemberKey(as)) continue;
      reports.set(nodeOf(as), {
        ...(isJsonObject(machine) && machine),
        isScanning,
        underReplicatedBlocks: missingOn(nodeOf(as)),
        lostBlocks: Number(lostBlocks ?? 0),
        // This node's status describes its own outage and damaged objects in more detail.
        ...(as !== this.registry.self &&
          { damagedObjects: damaged, outage: typeof outage === "string" ? outage : undefined }),
      });
    }
    return reports;
  }

  /** Checks whether the node may be stopped. The caller must have refreshed the registry. */
  checkStop(id: NodeId): Promise<StopVerdict> {
    const { registry } = this;
    const others = registry.nodes.filter((node) => node.id !== id && !node.isRemoved)
      .map(({ id, address }) => ({ member: memberKey(id, 1), address }));
    const probe = { hashes: [], isProbe: true };
    return this.#core.checkStop({
      stopping: memberKey(id, 1),
      others,
      runningNeeded: 1,
      inspect: async (member) => {
        if (member === registry.self) return this.exchange.local.answerRenew(probe);
        const reply = await this.#core.peers.ask(member, "block.renew", probe);
        // A node without a recent heartbeat cannot reach the database.
        return reply && { ...reply.data, isReady: registry.liveOthers().includes(member) };
      },
      list: (after, limit) => this.#references.read(after, limit),
    });
  }

  /** The blocks that the census or a read could not find. */
  readonly lostBlocks: LostBlockSource = {
    list: () => this.#census.lost.union(this.exchange.lost.list()),
    findVersions: (hashes, pace) => findVersionsWith(this.#options.database, hashes, () => pace(0)),
  };

  get exchange(): NodeCore["exchange"] {
    return this.#core.exchange;
  }

  get isReady(): boolean {
    return this.#isReady && !this.registry.isRemoved;
  }

  /** Throws ServiceUnavailable unless the node is ready. */
  requireReady(): void {
    if (!this.isReady) throw this.registry.isRemoved ? removed() : notReady();
  }

  /** Answers an authenticated peer. */
  async handle(from: Contact, message: Message): Promise<Reply> {
    if (this.#core.background.isStopping) throw new PeerFault("stopping", "the node is stopping");
    return await this.#core.relay.receive(from, message, async (_, received) => {
      const handler = findHandler(this.#handlers, received.kind);
      return await answerPeer(() => handler(received), () => this.registry.self);
    });
  }

  /** Returns whether this node is responsible for the bucket's background jobs. */
  isNearestTo(bucket: string): boolean {
    const [nearest] = this.registry.holders(blake3Hex(bucket));
    return this.isReady && nearest === this.registry.self;
  }

  /** Returns the nodes that report having the block. */
  async findProviders(hash: string): Promise<Contact[]> {
    const { registry } = this;
    const members = [registry.self, ...registry.others()];
    const found = await Promise.all(members.map(async (member) => {
      const missing = await this.#core.exchange.missingOn(member, [hash], "peek")
        .catch((error) => (ignoreUnavailable(error), [hash]));
      return missing.length === 0 ? registry.contactOf(member) ?? [] : [];
    }));
    return found.flat();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isReady = false;
    await this.#core.background[Symbol.asyncDispose]();
    this.#md5Thread[Symbol.dispose]();
  }

  /**
   * Writes a heartbeat. If this node's address has changed, notifies the peers, which would
   * otherwise use the old address until their next refresh. The handshakes may reveal another
   * address for this node, so the heartbeat is then repeated.
   */
  async #report(): Promise<void> {
    const address = await this.registry.report();
    if (this.#isReplacement) await this.registry.forgetPredecessors(address, REPLACED_AFTER_MS);
    if (address === this.#announcedAddress) return;
    await this.#askOthers("node.moved");
    this.#announcedAddress = address;
    await this.#report();
  }

  /**
   * Notifies the peers that a bucket changed. If one does not respond, waits for one polling
   * interval, in which that peer reads the change itself unless it cannot reach the database.
   */
  async #notifyBucketChanged(name: string): Promise<void> {
    const replies = await this.#askOthers("bucket.changed", { name });
    if (replies.includes(undefined)) await sleep(this.#options.timers, BUCKETS_POLL_MS);
  }

  /** Returns a reason if too few nodes can store a block to form a write quorum. */
  async #findQuorumOutage(): Promise<string | undefined> {
    const { members, needed } = this.registry.writeCandidates();
    const { responded, working } = await probeQuorum(
      members,
      needed,
      (member) =>
        member === this.registry.self
          ? Promise.resolve({ data: {} })
          : this.#core.peers.ask(member, "block.renew", { hashes: [], isProbe: true }),
    );
    if (working >= needed) return undefined;
    if (working < responded) return tooFewWritable(working, members.length, needed);
    return `${responded} of ${members.length} nodes responded, but ${needed} are needed`;
  }

  /** Returns the replies of all running nodes, with undefined for each that does not answer. */
  #askOthers(kind: string, data: JsonObject = {}): Promise<(Reply | undefined)[]> {
    return Promise.all(
      this.registry.liveOthers().map((other) => this.#core.peers.ask(other, kind, data)),
    );
  }

  /**
   * Reports the missing replicas. Refreshes the members first, and briefly waits for the visits
   * that recent changes require.
   */
  async #reportMissing(): Promise<JsonObject> {
    const isUpdated = await this.#core.updateMissing(async () => {
      await this.registry.refresh();
      await this.#awaitCensus();
      // The other nodes may already have answered without the scan that this node requests.
      if (!this.#notices.isPending) return true;
      await this.#notices.round();
      return false;
    });
    const missing = [...this.upkeep.missingByMember()].map(([member, n]) => [nodeOf(member), n]);
    const outage = findRefusal(this.#options.blocks) ?? null;
    return {
      machine: { ...this.#options.describeMachine?.(), ...this.#core.describeFaults() },
      missing: Object.fromEntries(missing),
      isScanning: !isUpdated || this.#census.isPending,
      lostBlocks: this.lostBlocks.list().size,
      damaged: this.#options.listDamaged?.() ?? [],
      outage,
    };
  }

  /** Starts a pending census, and waits long enough for a small one. */
  async #awaitCensus(): Promise<void> {
    const { timers } = this.#options;
    const endMs = timers.elapsed() + CENSUS_WAIT_MS;
    if (this.#census.isPending) this.#wakeCensus();
    while (this.#census.isPending && timers.elapsed() < endMs) {
      await sleep(timers, CENSUS_WAIT_MS / 50);
    }
  }

  readonly #ownHandlers: Handlers = {
    "node.missing": () => this.#reportMissing(),
    "block.changed": ({ data }) => this.#notices.answer(data),
    "bucket.changed": async ({ data }) => {
      await this.#buckets.find(String(data["name"]));
    },
    "node.moved": () => this.registry.refresh(),
    "node.usage": ({ data }) => this.usage.answer(data),
    "bucket.reads": ({ data }) => this.reads.answer(data),
    "cache.changed": ({ data }) => this.reads.answerChanges(data),
    "events.listen": ({ data }) => {
      const { as } = data;
      if (!isMemberKey(as)) throw malformed("the sender's member key");
      return this.listening.answer(as);
    },
  };
}

/** A stub DHT. None is needed, because the database lists all nodes. */
const NO_HASH_TABLE = { announce: () => {}, findProviders: () => Promise.resolve([]) };
