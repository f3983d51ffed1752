/**
 * One node of a cluster of peers. It assembles the components, handles peer requests, joins the
 * cluster and runs the background tasks.
 */

import { answerPeer, findHandler } from "../members/answer_peer.ts";
import { type PeerRequests, peerRequests } from "./peer_requests.ts";
import { requireNamed, stillReachable } from "../members/named_node.ts";
import { findObstacle } from "../members/problems.ts";
import { Kademlia } from "../dht/kademlia.ts";
import { S3Error } from "../../base/errors.ts";
import { blake3Hex } from "../../base/hashes/blake3.ts";
import {
  type Contact,
  type Message,
  type NodeId,
  PeerError,
  PeerFault,
  type Reply,
} from "../transport/transport.ts";
import { type ContentStore, recordReferences } from "./records/content_store.ts";
import { bucketName, type ClusterRecord, type RecordName } from "./records/record.ts";
import type { JsonObject } from "../../base/json.ts";
import type { JobStatus } from "../../jobs/scheduler.ts";
import type { Store } from "../../store/store.ts";
import { announceAll, announcingMisplaced } from "./announcing.ts";
import type { NodeStorage } from "../blocks/placement/layout.ts";
import type { BlockBlob } from "../blocks/blobs/block_blobs.ts";
import { placeOfBlock } from "../blocks/placement/placement.ts";
import { NodeCore, type NodeOptions } from "../blocks/node/node_core.ts";
import { HybridClock, type VersionClock } from "./consensus/hybrid_clock.ts";
import { Joining } from "./joining.ts";
import type { EventSubscriptions } from "../members/event_subscriptions.ts";
import { Discovery } from "./discovery.ts";
import { Membership } from "./membership.ts";
import type { MemberInfo } from "./membership_view.ts";
import { PeerBuckets } from "./index/peer_buckets.ts";
import { PeerEvents } from "./index/peer_events.ts";
import { PeerReads } from "../members/peer_reads.ts";
import { PeerUsage } from "../members/peer_usage.ts";
import { PeersIndex } from "./index/peers_index.ts";
import { Promises } from "./consensus/promises.ts";
import { Quorum } from "./consensus/quorum.ts";
import { RangeSync } from "./consensus/range_sync.ts";
import { Reaper } from "./reaper.ts";
import { malformed } from "../transport/message_fields.ts";
import { Registers } from "./consensus/registers.ts";
import { repairReceived } from "./maintenance/inline_repair.ts";
import { Replica } from "./consensus/replica.ts";
import { CLUSTER_RULES, type ClusterRules } from "./rules.ts";
import { Placement, placeOf } from "./placement.ts";
import { findReplacedAt, TAKE_OVER_MS, WATCH_INTERVAL_MS } from "./replacement.ts";
import { isStaying, STAGE } from "./stages.ts";
import { isMemberKey, type MemberKey, nodeOf } from "../members/member.ts";
import { Sync } from "./consensus/sync.ts";
import { ignoreUnavailable, notReady, removed, succeeds } from "../members/unavailable.ts";
import { FailureDetector, isQuiet } from "./failure_detector.ts";
import { UPLOAD_SWEEP_INTERVAL_MS } from "../../jobs/upload_expiry.ts";

const TOMBSTONE_AGE_MS_MIN = 24 * 3_600_000; // the age before a tombstone may be purged
const DHT_MAINTAIN_INTERVAL_MS = 60_000;
const ANNOUNCE_INTERVAL_MS = 8 * 3_600_000;
const MEET_INTERVAL_MS = 5_000; // the interval for contacting discovered nodes
const REPAIR_EVERY_ROUNDS = 10; // gossip intervals between the checks of a surplus block

export interface ClusterNodeOptions extends NodeOptions {
  readonly self: Contact;
  readonly content: Pick<ContentStore, "records" | "blocks">;
  /**
   * The addresses of nodes to join. If the list names no other node and discovery finds none, this
   * node founds a new cluster.
   */
  readonly bootstrap: readonly string[];
  /** The time to wait for discovery before founding a new cluster. */
  readonly discoveryMs: number;
  readonly gossipIntervalMs: number;
  readonly tombstoneAgeMs?: number;
  readonly rules?: ClusterRules;
  /** A replacement for the hybrid logical clock. */
  readonly versions?: VersionClock;
  /**
   * Called when an authenticated node rejects this one, because of a duplicate id or different
   * quorum settings.
   */
  readonly onRefused?: (address: string, error: PeerError) => void;
  /**
   * Called with a message for the operator, for example when a node becomes unreachable or
   * recovers.
   */
  readonly onNotice?: (text: string) => void;
  /** Returns the details of this machine to include in the node's status report. */
  readonly describe?: () => JsonObject;
  /** Measures this node's storage. Without it, the node places data as 0.3.0 does. */
  readonly describeStorage?: () => NodeStorage;
}

export interface NodeStatus {
  readonly isReady: boolean;
  readonly members: readonly MemberInfo[];
  readonly underReplicatedBlocks: number;
  readonly recordsBehind: number;
  readonly dedupSavedBytes: number;
  readonly garbageWaitingBlocks: number;
  readonly counters: { readonly [name: string]: number };
}

/** A member and its status report. The report is undefined if the member is unreachable. */
export interface MemberReport extends MemberInfo {
  readonly isSelf: boolean;
  readonly report: JsonObject | undefined;
}

export class ClusterNode implements AsyncDisposable {
  readonly store: Store<BlockBlob, PeersIndex>;
  /** The subscriptions to changes made through any node. */
  readonly listening: EventSubscriptions;
  readonly reads: PeerReads;
  readonly usage: PeerUsage;
  readonly dht: Kademlia;
  readonly #options: ClusterNodeOptions;
  readonly #membership: Membership;
  readonly #placement: Placement;
  readonly #watch: FailureDetector;
  readonly #quorum: Quorum;
  readonly #discovery: Discovery;
  readonly #sync: Sync;
  readonly #rangeSync: RangeSync;
  readonly #core: NodeCore;
  readonly #buckets: PeerBuckets;
  readonly #events: PeerEvents;
  readonly #reaper: Reaper;
  readonly #joining: Joining;
  readonly #requests: PeerRequests;
  /** The callbacks that run the periodic tasks immediately. */
  #wakeUpkeep: readonly (() => void)[] = [];

  constructor(options: ClusterNodeOptions) {
    const { self, content, transport, timers, random, terms, rules = CLUSTER_RULES } = options;
    const { records, blocks } = content;
    this.#options = options;
    const clock = options.versions ?? new HybridClock(timers, self.id, records);
    const membership = new Membership({
      self,
      values: records,
      timers,
      goneAfterMs: options.goneAfterMs,
      describeStorage: options.describeStorage,
    });
    const placement = new Placement({ membership, terms, rules });
    this.dht = new Kademlia({ self, transport, timers, random });
    this.#core = new NodeCore({
      ...options,
      ...{ membership, placement, blocks, rules },
      recheckMsMax: options.gossipIntervalMs * REPAIR_EVERY_ROUNDS,
      dht: announcingMisplaced({ dht: this.dht, membership, placement }),
      references: recordReferences(records, () => this.#sync.catchUp()),
      onOutcome: (member, answered) => this.#noteOutcome(member, answered),
    });
    const { run, peers, counters, background, intake, exchange } = this.#core;
    const onRecords = (taken: readonly ClusterRecord[]) => this.#noteRecords(taken);
    const common = { run, membership, placement, peers, records, clock, rules, timers, counters };
    records.onRelease = blocks.onLoss = (hash) => this.#core.upkeep.noteChange(hash);
    this.#membership = membership;
    this.#placement = placement;
    this.reads = new PeerReads(peers, () => membership.others());
    this.usage = new PeerUsage(peers, () => membership.others());
    const { goneAfterMs, tombstoneAgeMs = TOMBSTONE_AGE_MS_MIN, onNotice = () => {} } = options;
    this.#watch = new FailureDetector({ membership, peers, timers, goneAfterMs, onNotice });
    this.#discovery = new Discovery({ ...options, membership, dht: this.dht });
    const promises = new Promises(common);
    const copies = { records, fetchCopies: (name: RecordName) => this.fetchCopies(name) };
    const repair = (taken: readonly ClusterRecord[]) => repairReceived(copies, taken);
    const replica = new Replica({ ...common, promises, onRecords, repair });
    this.#quorum = new Quorum({ ...common, promises, random, replica });
    const renew = (name: RecordName) => this.#quorum.renew(name);
    this.#sync = new Sync({ ...common, replica, renew });
    this.#rangeSync = new RangeSync({ ...common, sync: this.#sync });
    this.#joining = new Joining({
      ...common,
      discovery: this.#discovery,
      sync: this.#sync,
      rangeSync: this.#rangeSync,
      background,
      terms,
      tombstoneAgeMs,
      onChange: () => this.#wakeUpkeep.forEach((wake) => wake()),
    });
    const shared = { ...common, quorum: this.#quorum, sync: this.#sync, random };
    const registers = new Registers(shared);
    this.#buckets = new PeerBuckets({ ...shared, registers });
    this.#events = new PeerEvents({ ...shared, registers });
    const requireReady = () => {
      if (!this.isReady) throw this.#joining.isRetired ? removed() : notReady();
    };
    this.#reaper = new Reaper({
      ...shared,
      buckets: this.#buckets,
      tombstoneAgeMs,
    });
    const index = new PeersIndex({
      ...shared,
      registers,
      buckets: this.#buckets,
      events: this.#events,
      blocks,
      intake,
      isReady: () => this.isReady,
      requireReady,
    });
    const { store, listening } = this.#core.createStore(index, async ({ bucket }) => {
      requireReady();
      const name = bucketName(bucket);
      // The local record may be stale, but the write itself is checked against a quorum.
      const exists = records.find(name)?.isDeleted === false;
      if (!exists) this.#buckets.requireOpen(await this.#quorum.find(name));
    });
    this.store = store;
    this.listening = listening;
    this.#requests = peerRequests({
      ...common,
      joining: this.#joining,
      replica,
      sync: this.#sync,
      rangeSync: this.#rangeSync,
      exchange,
      reads: this.reads,
      usage: this.usage,
      listening: this.listening,
      report: (isProbe) => this.#report(isProbe),
    });
  }

  /**
   * Creates and starts a node. It can handle requests immediately, and joins in the background (see
   * `ready`).
   */
  static async open(options: ClusterNodeOptions): Promise<ClusterNode> {
    const node = new ClusterNode(options);
    await node.start();
    return node;
  }

  /** Starts joining the cluster. `options.self.address` is not read before this call. */
  async start(): Promise<void> {
    await this.#membership.open();
    this.#start();
  }

  /** Resolves when this node has joined and caught up, so that its store can serve requests. */
  get ready(): Promise<void> {
    return this.#joining.ready;
  }

  get isReady(): boolean {
    return this.#joining.isReady;
  }

  /**
   * Records a discovered address. The node at that address is trusted only after it authenticates.
   */
  discovered(address: string): void {
    if (!this.#discovery.discovered(address)) return;
    if (this.isReady) {
      this.#core.background.run(
        "contacting a discovered node",
        () => this.#discovery.contactUnknown(),
      );
    } else this.#joining.wake();
  }

  /** Handles a request from an authenticated peer. */
  async handle(from: Contact, message: Message): Promise<Reply> {
    if (this.#core.background.isStopping) throw new PeerFault("stopping", "the node is stopping");
    this.dht.seen(from);
    if (message.kind.startsWith("dht.")) return await this.dht.handle(from, message);
    if (message.kind === "cluster.view") {
      return { data: await this.#answerView(from, message.data) };
    }
    const as = message.data["as"];
    if (!isMemberKey(as) || nodeOf(as) !== from.id) throw malformed("the member that sends it");
    this.#membership.recordContact(from);
    const handler = findHandler(this.#requests, message.kind);
    return await answerPeer(() => handler(message, as), () => this.#membership.self);
  }

  members(): MemberInfo[] {
    return this.#membership.list();
  }

  /** Returns the last known address of a node, or undefined if the node is unknown. */
  addressOf(id: NodeId): string | undefined {
    return this.#membership.addressOf(id);
  }

  /** Returns a node's zone, or "" if it has none or has not reported one. */
  zoneOf(id: NodeId): string {
    const reported = this.#membership.storage.find(id);
    return typeof reported === "object" ? reported.zone : "";
  }

  /** See `Upkeep.knownMissing`. */
  get knownMissing(): number | undefined {
    return this.#core.upkeep.knownMissing;
  }

  /** The number of members that may be unreachable while every request still succeeds. */
  get failuresSurvived(): number {
    const { members, needed } = this.#placement.quorum("writes");
    return members.length - needed;
  }

  jobs(): JobStatus[] {
    return this.#core.upkeep.jobs();
  }

  status(): NodeStatus {
    const { referencedBytes, distinctBytes } = this.#options.content.records.stats();
    return {
      isReady: this.isReady,
      members: this.members(),
      underReplicatedBlocks: this.#core.upkeep.missing,
      recordsBehind: this.#sync.recordsBehind,
      dedupSavedBytes: referencedBytes - distinctBytes,
      garbageWaitingBlocks: this.#core.upkeep.waiting,
      counters: this.#core.counters.all(),
    };
  }

  /** Fetches the status report of every member that has not left. */
  async reports(): Promise<readonly MemberReport[]> {
    const { self } = this.#membership;
    const members = this.members().filter(({ stage }) => stage < STAGE.gone);
    const placement = blake3Hex(this.#placement.epoch);
    return await Promise.all(members.map(async (info) => {
      const report = await this.#reportOf(info.member, false);
      // A member that is not settled, or has another view, has not counted its final share.
      const isAgreed = (report?.["placement"] ?? placement) === placement;
      const pending = (info.stage !== STAGE.settled || !isAgreed) && { isScanning: true };
      return { ...info, isSelf: info.member === self, report: report && { ...report, ...pending } };
    }));
  }

  /**
   * Evicts a member immediately and returns its node id. The other nodes re-replicate its data.
   * `name` is an address, an id or a prefix of an id. If the node is still running, it will not
   * rejoin. Throws InvalidArgument or InvalidRequest.
   */
  async remove(name: string, isForced: boolean): Promise<NodeId> {
    const replaced = findReplacedAt(name, this.members(), this.#options.goneAfterMs);
    if (replaced !== undefined && !isForced) return nodeOf(replaced.member);
    const staying = new Set(this.#membership.staying());
    const others = this.members().filter(({ member }) => staying.has(member)).map((info) => ({
      member: info.member,
      id: nodeOf(info.member),
      address: info.address,
      isSilent: isQuiet(info),
    }));
    const { member, id } = requireNamed(others, name);
    if (!isForced && await this.#reportOf(member, true)) throw stillReachable();
    if (!this.isReady || !this.#membership.remove(member)) {
      throw new S3Error("InvalidRequest", {
        message:
          "A majority of the nodes must remain, and this node must be ready. If the other nodes are permanently lost, use `zs3 import` to start a new cluster from the remaining data.",
      });
    }
    await this.#core.peers.ask(member, "node.retire");
    await this.#joining.advance();
    return id;
  }

  /** Returns the reasons not to stop the member. */
  findStopObstacles(stopping: MemberKey): Promise<string[]> {
    const { records } = this.#options.content;
    return this.#core.findStopObstacles({
      stopping,
      others: this.members().filter(({ member, stage }) => member !== stopping && isStaying(stage)),
      runningNeeded: this.#placement.quorum("writes").needed,
      inspect: async (member) => {
        const report = await this.#reportOf(member, true);
        const isSettled = this.#membership.stageOf(member) === STAGE.settled;
        return report && { ...report, isReady: report["isReady"] === true && isSettled };
      },
      list: (after, limit) => records.references(after, limit).map(({ hash }) => hash),
    });
  }

  get exchange(): NodeCore["exchange"] {
    return this.#core.exchange;
  }

  /** Returns the other nodes that have the block: its homes, and the providers in the DHT. */
  async findProviders(hash: string): Promise<Contact[]> {
    const place = placeOfBlock(hash);
    const homes = this.#placement.homes(place).filter((home) => home !== this.#membership.self);
    const [announced, ...confirmed] = await Promise.all([
      this.dht.findProviders(place),
      ...homes.map(async (home) => {
        const missing = await this.exchange.missingOn(home, [hash], "peek").catch(
          ignoreUnavailable,
        );
        return missing?.length === 0 ? this.#membership.contactOf(home) ?? [] : [];
      }),
    ]);
    const others = announced.filter(({ id }) => !homes.some((home) => nodeOf(home) === id));
    return [...confirmed.flat(), ...others];
  }

  /** See `Sync.fetchCopies`. */
  fetchCopies(name: RecordName): AsyncIterable<ClusterRecord> {
    return this.#sync.fetchCopies(name);
  }

  /** Returns whether this node is responsible for the bucket's background jobs. */
  isNearestTo(bucket: string): boolean {
    const [nearest] = this.#placement.owners(placeOf(bucketName(bucket)));
    return this.isReady && nearest === this.#membership.self;
  }

  /**
   * Works like `isNearestTo`, but skips unreachable nodes without waiting for their eviction. Two
   * nodes may both consider themselves responsible.
   */
  isNearestReachableTo(bucket: string): boolean {
    const { self } = this.#membership;
    const reachable = this.members().filter(({ heardAgoMs = Infinity }) =>
      heardAgoMs < TAKE_OVER_MS
    ).map(({ member }) => member);
    const nearest = this.#placement.owners(placeOf(bucketName(bucket)))
      .find((member) => member === self || reachable.includes(member));
    return this.isReady && nearest === self;
  }

  /** The reason why this node has not joined, or undefined if it has. */
  get obstacle(): string | undefined {
    if (this.isReady) return undefined;
    const staying = new Set(this.#membership.staying());
    const joined = new Set(this.#membership.complete());
    const others = this.members().filter(({ member }) => staying.has(member));
    return findObstacle({
      rejections: [
        ...others.flatMap(({ rejection }) => rejection ?? []),
        ...this.#discovery.rejections,
      ],
      isRetired: this.#joining.isRetired,
      hasNewQuorums: this.#joining.hasNewQuorums,
      unanswered: this.#discovery.unanswered,
      others: others.map((info) => ({
        address: info.address,
        isSilent: isQuiet(info),
        isJoined: joined.has(info.member),
      })),
    });
  }

  /** Stops serving and joining. The caller remains responsible for closing the content store. */
  async [Symbol.asyncDispose](): Promise<void> {
    const stopping = this.#core.background[Symbol.asyncDispose]();
    this.#joining.stop();
    await stopping;
    await this.dht.stop();
    await this.#sync.save();
  }

  async #reportOf(member: MemberKey, isProbe: boolean): Promise<JsonObject | undefined> {
    if (member === this.#membership.self) return await this.#report(isProbe);
    return (await this.#core.peers.ask(member, "node.report", { isProbe }))?.data;
  }

  async #report(isProbe: boolean): Promise<JsonObject> {
    // This node cannot miss the blocks of a write until it has the record.
    const catchUp = () => succeeds(this.#sync.catchUp());
    const isScanning = isProbe || !this.isReady || !await this.#core.updateMissing(catchUp);
    const { isReady, underReplicatedBlocks, recordsBehind } = this.status();
    const { describe, content } = this.#options;
    const outage = content.records.findOutage("writes") ?? content.blocks.findOutage();
    const lostBlocks = this.#core.exchange.lost.size;
    const report = { ...describe?.(), isReady, underReplicatedBlocks, lostBlocks, recordsBehind };
    const { isFull, isReconciling = false } = content.blocks;
    const placement = blake3Hex(this.#placement.epoch);
    const disk = { isFull, isReconciling, ...(outage !== undefined && { outage }) };
    return { ...report, isScanning, placement, ...disk };
  }

  #start(): void {
    const { gossipIntervalMs } = this.#options;
    const every = this.#core.background.every.bind(this.#core.background);
    const whenReady = (work: () => Promise<void>) => async () => {
      if (this.isReady) await work();
    };
    this.#joining.start();
    every(
      "contacting new nodes",
      MEET_INTERVAL_MS,
      whenReady(() => this.#discovery.contactUnknown()),
    );
    this.#wakeUpkeep = [
      every("gossip", gossipIntervalMs, () => this.#gossipRound()),
      this.#core.startUpkeep(() => this.isReady),
    ];
    every("probing members", WATCH_INTERVAL_MS, whenReady(() => this.#watch.round()));
    every("reaping", gossipIntervalMs, whenReady(() => this.#reaper.round()));
    every(
      "sweeping",
      UPLOAD_SWEEP_INTERVAL_MS,
      () => this.#onceReady(() => this.#reaper.sweep()),
    );
    every("DHT maintenance", DHT_MAINTAIN_INTERVAL_MS, () => this.dht.maintain());
    every(
      "announcing",
      ANNOUNCE_INTERVAL_MS,
      () => this.#onceReady(() => this.#announceAll()),
    );
  }

  async #onceReady(work: () => Promise<void>): Promise<void> {
    await this.ready;
    await work();
  }

  async #gossipRound(): Promise<void> {
    await this.#core.background.attempt(
      "measuring the capacity",
      () => Promise.try(() => this.#membership.measureStorage()),
    );
    await this.#discovery.gossip();
    await this.#joining.advance();
    if (!this.isReady) return;
    await this.#sync.pullAll(this.#membership.staying());
    await this.#sync.save();
    await this.#rangeSync.round();
  }

  async #answerView(from: Contact, data: JsonObject): Promise<JsonObject> {
    await this.#membership.take(from, data);
    this.#core.background.run("advancing membership stages", () => this.#joining.advance());
    const as = data["as"];
    return this.#membership.view(isMemberKey(as) ? as : undefined);
  }

  async #announceAll(): Promise<void> {
    const { content: { blocks }, timers } = this.#options;
    const parts = { dht: this.dht, membership: this.#membership, placement: this.#placement };
    await announceAll({ ...parts, blocks, timers }, () => this.#core.background.isStopping);
  }

  #noteRecords(records: readonly ClusterRecord[]): void {
    for (const { isDeleted, blocks } of records) {
      if (!isDeleted) blocks.forEach(({ hash }) => this.#core.upkeep.noteChange(hash));
    }
    this.#buckets.note(records);
    this.#reaper.note(records);
    this.#events.note(records);
  }

  #noteOutcome(member: MemberKey, answered: boolean): void {
    const contact = this.#membership.contactOf(member);
    if (contact === undefined) return;
    if (answered) this.dht.seen(contact);
    else this.dht.failed(contact.id);
  }
}
