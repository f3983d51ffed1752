/**
 * A node of a cluster whose index is in PostgreSQL. It assembles the components, answers peers and
 * runs the background jobs. Its only local state is the blocks on its disk.
 */

import { sleep } from "../../base/async/timers.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Counters } from "../members/counters.ts";
import type { EventSubscriptions } from "../members/event_subscriptions.ts";
import { PeerKeys } from "../members/peer_keys.ts";
import { PeerReads } from "../members/peer_reads.ts";
import { PeerUsage } from "../members/peer_usage.ts";
import { LossSearch } from "./loss_search.ts";
import { findVersionsWith } from "./block_lists.ts";
import type { LostBlockSource } from "../blocks/node/object_search.ts";
import { PostgresReferences } from "./references.ts";
import { registryTransport } from "./registry_transport.ts";
import { type DatabaseHold, removeHold, ROLLED_BACK } from "./index/holds.ts";
import { NodeRemoval } from "./node_removal.ts";
import {
  answerUnknown,
  countUnknown,
  type UnknownBlocks,
  type UnknownBlocksOptions,
} from "./unknown_blocks.ts";
import { DRAIN_INTERVAL_MS } from "../blocks/node/drain.ts";
import { Restarts } from "./restarts.ts";
import { DatabaseMarks, type SavedMark } from "./marks.ts";
import { HEARTBEAT_MISSED_MS, HEARTBEAT_MS, Registry, type RegistryOptions } from "./registry.ts";
import { isGarbage } from "../blocks/upkeep/block_visit.ts";
import { ChangeNotices } from "../blocks/upkeep/change_notices.ts";
import type { Upkeep } from "../blocks/upkeep/upkeep.ts";
import { malformed } from "../transport/message_fields.ts";
import { isMemberKey, type MemberKey, memberKey, nodeOf } from "../members/member.ts";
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

const LOSS_SEARCH_POLL_MS = 2_000;
const LOSS_SEARCH_WAIT_MS = 500;

export interface DatabaseNodeOptions extends Omit<NodeOptions, "md5Thread"> {
  readonly database: Database;
  readonly blocks: BlockStore;
  readonly id: NodeId;
  readonly describe: RegistryOptions["describe"];
  readonly threads?: number | undefined;
  readonly savedMark?: SavedMark;
  /** Receives each hold once, when this node learns of it. */
  readonly onHold?: (hold: DatabaseHold) => void;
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
  readonly marks: DatabaseMarks;
  readonly counters: Counters;
  readonly upkeep: Upkeep;
  readonly removal: NodeRemoval;
  readonly #md5Thread = new Md5Thread();
  /** The subscriptions to changes made through any node. */
  readonly listening: EventSubscriptions;
  readonly reads: PeerReads;
  readonly usage: PeerUsage;
  readonly keys: PeerKeys;
  /** The number of bucket changes that this node has learned of, in memory that workers share. */
  readonly bucketChanges: Int32Array = new Int32Array(new SharedArrayBuffer(4));
  readonly #options: DatabaseNodeOptions;
  readonly #core: NodeCore;
  readonly #handlers: Handlers;
  readonly #buckets: PostgresBuckets;
  readonly #references: PostgresReferences;
  readonly #notices: ChangeNotices;
  readonly #lossSearch: LossSearch;
  readonly #restarts: Restarts;
  #wakeLossSearch = () => {};
  #isReady = false;
  #isRegistered = false;
  #holdKinds: ReadonlySet<DatabaseHold["kind"]> = new Set();
  /** Whether this node started with an empty disk, and so replaces any node at its address. */
  #isReplacement = false;
  #announcedAddress: string | undefined;
  /** The monotonic time since which no running node of another zone has answered a probe. */
  #cutOffSinceMs = Infinity;

  constructor(options: DatabaseNodeOptions) {
    const { database, transport, timers } = options;
    this.#options = options;
    const registry = this.registry = new Registry(options);
    this.marks = new DatabaseMarks(options);
    this.#references = new PostgresReferences(database, this.marks);
    this.#core = new NodeCore({
      ...options,
      membership: registry,
      placement: registry,
      references: this.#references,
      transport: registryTransport(transport, registry, timers),
      rules: { writesNeeded, isGarbage },
      dht: NO_HASH_TABLE,
      md5Thread: this.#md5Thread,
    });
    const { peers, counters, upkeep, intake, exchange } = this.#core;
    this.counters = counters;
    this.upkeep = upkeep;
    const lossSearch = this.#lossSearch = new LossSearch({
      ...options,
      registry,
      references: this.#references,
      exchange,
      peers,
      findInventory: () => this.#findInventory(),
      signal: this.#core.background.signal,
    });
    this.#notices = new ChangeNotices({
      ...options,
      membership: registry,
      peers,
      upkeep,
      lossSearch,
    });
    this.removal = new NodeRemoval({
      ...options,
      registry,
      core: this.#core,
      references: this.#references,
      notifyNodes: () => this.requestHeartbeats(),
    });
    this.#restarts = new Restarts({ ...options, upkeep, notices: this.#notices });
    this.reads = new PeerReads(
      peers,
      () => registry.liveOthers(),
      () => registry.registeredOthers(),
    );
    this.usage = new PeerUsage(peers, () => registry.registeredOthers());
    this.keys = new PeerKeys(peers, () => registry.registeredOthers());
    this.#handlers = { ...this.#ownHandlers, ...exchange.local.handlers };
    const notifyPeers = (name: string) => this.#notifyBucketChanged(name);
    const buckets = this.#buckets = new PostgresBuckets({ ...options, notifyPeers });
    const findBlockOutage = async () =>
      findRefusal(options.blocks) ?? await this.#findQuorumOutage();
    const findNodeOutage = () => {
      if (this.removal.hasLeft) return "this node was removed from its cluster";
      if (!this.isReady) return "this node is joining its cluster";
      return this.awaitsImport ? "an import or restore has not finished" : undefined;
    };
    const outages = { findNodeOutage, findBlockOutage };
    const index = new PostgresIndex({ ...options, ...outages, buckets, intake });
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
    const checkpoint = await this.marks.open();
    if (checkpoint !== undefined) this.#restarts.resume(checkpoint);
    await this.#report();
    this.removal.start();
    await this.#buckets.refresh();
    this.#isReady = true;
    const { database } = this.#options;
    const { every, upkeepIntervalMs: upkeepMs } = this.#core;
    every("reporting to the database", HEARTBEAT_MS, () => this.#report());
    every("reporting lost blocks", HEARTBEAT_MS, () => this.#notices.round());
    every("reading buckets", BUCKETS_POLL_MS, () => this.#buckets.refresh());
    this.#wakeLossSearch = every(
      "counting lost blocks",
      LOSS_SEARCH_POLL_MS,
      () => this.#lossSearch.round(),
    );
    this.#core.startUpkeep(() => true);
    every("draining this node", DRAIN_INTERVAL_MS, () => this.removal.drain());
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

  /** Makes the running nodes check the database, and read its members and holds. */
  async requestHeartbeats(): Promise<void> {
    await this.#askOthers("node.moved");
  }

  /**
   * Accepts the database as it is, and returns the holds that this ends. If the database may have
   * lost commits, it first counts the blocks that would be deleted. Unless there are none, or
   * `mayLoseData` is set, it then changes nothing and returns only the count.
   */
  async confirm(
    { acceptsImports, mayLoseData }: {
      readonly acceptsImports: boolean;
      readonly mayLoseData: boolean;
    },
    prepare: () => Promise<void>,
  ): Promise<
    { readonly holds: readonly DatabaseHold[]; readonly loss?: UnknownBlocks | undefined }
  > {
    // A node that noticed the same rollback later would report it again. Its heartbeat may be old.
    const ask = (other: MemberKey) => this.#core.peers.ask(other, "node.moved");
    await Promise.all(this.registry.registeredOthers().map(ask));
    await this.#report();
    const holds = this.marks.holds.filter(({ kind }) =>
      acceptsImports || kind !== "import-unfinished"
    );
    const lacksCommits = holds.some(({ kind }) =>
      kind === ROLLED_BACK.kind || kind === "commits-unverified"
    );
    const unknown = lacksCommits ? await countUnknown(this.#unknownSources) : undefined;
    const loss = unknown && unknown.blocks + unknown.uncounted.length > 0 ? unknown : undefined;
    if (loss && !mayLoseData) return { holds: [], loss };
    if (holds.length > 0) await prepare();
    for (const hold of holds) await removeHold(this.#options.database, hold);
    await this.marks.advance({ isConfirmed: true });
    await this.requestHeartbeats();
    return { holds, loss };
  }

  /** Checks whether the node may be stopped. The caller must have refreshed the registry. */
  checkStop(id: NodeId): Promise<StopVerdict> {
    const { registry } = this;
    const others = registry.nodes.filter((node) => node.id !== id && !node.isRemoved)
      .map(({ id, address }) => ({ member: memberKey(id, 1), address }));
    return this.#core.checkStop({
      stopping: memberKey(id, 1),
      others,
      runningNeeded: 1,
      inspect: async (member) => {
        const reply = await this.exchange.probe(member);
        // A node without a recent heartbeat cannot reach the database.
        const isReady = member === registry.self || registry.liveOthers().includes(member);
        return reply && { ...reply.data, isReady };
      },
      list: (after, limit) => this.#references.read(after, limit),
    });
  }

  /** The blocks that the loss search or a read could not find. */
  readonly lostBlocks: LostBlockSource = {
    list: () => this.#lossSearch.lost.union(this.exchange.lost.list()),
    findVersions: (hashes, pace) => findVersionsWith(this.#options.database, hashes, () => pace(0)),
  };

  awaitDirectLinks(onNotice: (text: string) => void): Promise<void> {
    return this.#core.awaitDirectLinks(onNotice);
  }

  get exchange(): NodeCore["exchange"] {
    return this.#core.exchange;
  }

  /** See `Drain.answerProbe`. */
  answerProbe(): boolean {
    return this.#core.drain.answerProbe();
  }

  get isReady(): boolean {
    return this.#isReady && !this.removal.hasLeft;
  }

  /** Whether the node stores the blocks of an unfinished import, and must not serve clients. */
  get awaitsImport(): boolean {
    return this.marks.holds.some(({ refusesClients }) => refusesClients);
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
    return this.isReady && this.marks.isTrusted && nearest === this.registry.self;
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
    await this.marks.close(this.#restarts.suspend())
      .catch((error) => this.#options.onFault("saving the checkpoint", error));
  }

  /**
   * Writes a heartbeat. If this node's address has changed, notifies the peers, which would
   * otherwise use the old address until their next refresh. The handshakes may reveal another
   * address for this node, so the heartbeat is then repeated.
   */
  async #report(): Promise<void> {
    const address = await this.#beat();
    if (this.#isReplacement) await this.registry.forgetPredecessors(address, HEARTBEAT_MISSED_MS);
    if (address === this.#announcedAddress) return this.#noteHolds();
    await this.requestHeartbeats();
    this.#announcedAddress = address;
    await this.#report();
  }

  get #unknownSources(): UnknownBlocksOptions {
    const { registry } = this;
    return { ...this.#options, registry, references: this.#references, peers: this.#core.peers };
  }

  /** Advances the mark, writes a heartbeat, and returns the address that was written. */
  async #beat(): Promise<string> {
    await this.marks.advance();
    this.#isRegistered = true;
    await this.#options.database.shareConnections(this.#options.threads);
    return await this.registry.report();
  }

  /** Returns a value that changes when this node may have lost a block, or has seen a rollback. */
  #findInventory(): string | null {
    return this.#isRegistered ? `${this.marks.timeline} ${this.#restarts.inventory}` : null;
  }

  /** Reports new holds. A rollback changes references without any notice, so it needs a scan. */
  #noteHolds(): void {
    const { holds } = this.marks;
    const before = this.#holdKinds;
    this.#holdKinds = new Set(holds.map(({ kind }) => kind));
    for (const hold of holds) if (!before.has(hold.kind)) this.#options.onHold?.(hold);
    if (before.has(ROLLED_BACK.kind) === this.#holdKinds.has(ROLLED_BACK.kind)) return;
    this.upkeep.requestRoutineScan();
    this.#lossSearch.requestFor(this.registry.self);
  }

  /**
   * Notifies the workers and the peers that a bucket changed. If a peer does not respond, waits for
   * one polling interval, in which it reads the change itself unless it cannot reach the database.
   */
  async #notifyBucketChanged(name: string): Promise<void> {
    Atomics.add(this.bucketChanges, 0, 1);
    const replies = await this.#askOthers("bucket.changed", { name });
    if (replies.includes(undefined)) await sleep(this.#options.timers, BUCKETS_POLL_MS);
  }

  /** Returns a reason if too few nodes can store a block to form a write quorum. */
  async #findQuorumOutage(): Promise<string | undefined> {
    const { registry, registry: { self } } = this;
    const { members, needed } = registry.writeCandidates();
    const probe = (member: MemberKey) => this.exchange.probe(member);
    const outside = registry.outsideOf([self], nodeOf(self));
    const [{ responded, working }, others] = await Promise.all([
      probeQuorum(members, needed, probe),
      probeQuorum(outside, 1, probe),
    ]);
    const nowMs = this.#options.timers.elapsed();
    const isCutOff = outside.length > 0 && others.responded === 0;
    this.#cutOffSinceMs = isCutOff ? Math.min(this.#cutOffSinceMs, nowMs) : Infinity;
    // Nodes that have crashed leave `outside` within this time, and writes wait for that.
    if (nowMs - this.#cutOffSinceMs > LIMITS.nodeUnreachableMs) {
      return "this node's zone is cut off from the other zones, which are still running";
    }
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
      await this.#awaitLossSearch();
      // The other nodes may already have answered without the scan that this node requests.
      if (!this.#notices.isPending) return true;
      await this.#notices.round();
      return false;
    });
    const missing = [...this.upkeep.missingByMember()].map(([member, n]) => [nodeOf(member), n]);
    const outage = findRefusal(this.#options.blocks) ?? null;
    return {
      machine: {
        ...this.#options.describeMachine?.(),
        ...this.#core.describeFaults(),
        ...this.removal.own,
      },
      missing: Object.fromEntries(missing),
      isScanning: !isUpdated || this.#lossSearch.isPending,
      lostBlocks: this.lostBlocks.list().size,
      damaged: this.#options.listDamaged?.() ?? [],
      outage,
    };
  }

  /** Starts a pending loss search, and waits long enough for a small one. */
  async #awaitLossSearch(): Promise<void> {
    const { timers } = this.#options;
    const endMs = timers.elapsed() + LOSS_SEARCH_WAIT_MS;
    if (this.#lossSearch.isPending) this.#wakeLossSearch();
    while (this.#lossSearch.isPending && timers.elapsed() < endMs) {
      await sleep(timers, LOSS_SEARCH_WAIT_MS / 50);
    }
  }

  readonly #ownHandlers: Handlers = {
    "node.missing": () => this.#reportMissing(),
    "node.drain": () => this.removal.own,
    "block.unknown": ({ data }) => answerUnknown(this.#unknownSources, data),
    "block.changed": ({ data }) => this.#notices.answer(data),
    "bucket.changed": async ({ data }) => {
      Atomics.add(this.bucketChanges, 0, 1);
      await this.#buckets.find(String(data["name"]));
    },
    "node.moved": async () => {
      const hasReported = this.#isRegistered;
      await (hasReported ? this.#beat() : this.registry.refresh());
      if (this.#isReady) this.#noteHolds();
      return { hasReported };
    },
    "node.inventory": () => ({ inventory: this.#findInventory() }),
    "node.usage": ({ data }) => this.usage.answer(data),
    "node.keyUses": () => this.usage.answerKeyUses(),
    "node.keys": ({ data }) => this.keys.answer(data),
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
