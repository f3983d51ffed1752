/** One node of a cluster of peers, as the server and the other nodes use it. */

import type { Problem } from "../../base/problem.ts";
import { describeObstacle, type Obstacle } from "../members/problems.ts";
import type { StopVerdict } from "../blocks/node/stop_check.ts";
import type { JobStatus } from "../../jobs/scheduler.ts";
import type { Store } from "../../store/store.ts";
import type { BlockBlob } from "../blocks/blobs/block_blobs.ts";
import type { NodeCore } from "../blocks/node/node_core.ts";
import { placeOfBlock } from "../blocks/placement/placement.ts";
import type { Kademlia } from "../dht/kademlia.ts";
import { answerPeer, findHandler } from "../members/answer_peer.ts";
import type { EventSubscriptions } from "../members/event_subscriptions.ts";
import { isMemberKey, type MemberKey, nodeOf } from "../members/member.ts";
import type { PeerReads } from "../members/peer_reads.ts";
import type { PeerKeys } from "../members/peer_keys.ts";
import type { PeerUsage } from "../members/peer_usage.ts";
import type { Removal, RemovalProgress, RemovalRequest } from "../members/removal.ts";
import { ignoreUnavailable } from "../members/unavailable.ts";
import { malformed } from "../transport/message_fields.ts";
import {
  type Contact,
  type Message,
  type NodeId,
  PeerFault,
  type Reply,
} from "../transport/transport.ts";
import type { PeersIndex } from "./index/peers_index.ts";
import type { MemberInfo } from "./membership/view.ts";
import { describeDrain, fetchProgress } from "./node_drain.ts";
import { assembleNode, type ClusterNodeOptions, type NodeParts } from "./node_parts.ts";
import { checkStop, removeNode } from "./node_removal.ts";
import {
  fetchReports,
  findJoinObstacle,
  type MemberReport,
  type NodeStatus,
  statusOf,
} from "./node_reports.ts";
import { startTasks } from "./node_tasks.ts";
import { type PeerRequests, peerRequests } from "./peer_requests.ts";
import { placeOf } from "./placement.ts";
import { bucketName, type ClusterRecord, type RecordName } from "./records/record.ts";
import { JOB_HANDOVER_MS, listEvicted } from "./membership/replacement.ts";
import { isStaying } from "./membership/stages.ts";
import type { Standing } from "./membership/standing.ts";
import type { CloneDetector } from "./membership/clone_detector.ts";
import { PROBE_KIND } from "./membership/gossip.ts";

export class ClusterNode implements AsyncDisposable {
  readonly store: Store<BlockBlob, PeersIndex>;
  /** The subscriptions to changes made through any node. */
  readonly listening: EventSubscriptions;
  readonly reads: PeerReads;
  readonly usage: PeerUsage;
  readonly keys: PeerKeys;
  readonly dht: Kademlia;
  readonly standing: Pick<Standing, "marks">;
  readonly copies: Pick<CloneDetector, "isCopy" | "problem" | "noteDuplicate">;
  readonly #parts: NodeParts;
  readonly #requests: PeerRequests;
  #wakeTasks = () => {};

  constructor(options: ClusterNodeOptions) {
    const parts = this.#parts = assembleNode(options, () => this.#wakeTasks());
    this.store = parts.store;
    this.listening = parts.listening;
    this.reads = parts.reads;
    this.usage = parts.usage;
    this.keys = parts.keys;
    this.dht = parts.dht;
    this.standing = parts.standing;
    this.copies = parts.copies;
    this.#requests = peerRequests(parts);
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
    const { membership, horizon, standing, copies } = this.#parts;
    await membership.open();
    await horizon.open(membership.isBlank, standing.marks.lastMs);
    await standing.open();
    await copies.open();
    this.#wakeTasks = startTasks(this.#parts);
  }

  /** Resolves when this node has joined and caught up, so that its store can serve requests. */
  get ready(): Promise<void> {
    return this.#parts.joining.ready;
  }

  get isReady(): boolean {
    return this.#parts.joining.isReady;
  }

  /** Whether this node was removed from its cluster. */
  get isRetired(): boolean {
    return this.#parts.joining.isRetired;
  }

  /** Whether this lone node has stopped serving, because it has met another store. */
  get isHalted(): boolean {
    return this.#parts.conflicts.isHalted;
  }

  /** Whether this node has stored nothing that its settings do not declare. */
  get isBlank(): boolean {
    return this.#parts.membership.isBlank;
  }

  /** Whether this node has neither data nor peers, as an emptied one has until it is called. */
  get isUnattached(): boolean {
    const { isBlank, hasOthers } = this.#parts.membership;
    return isBlank && !hasOthers;
  }

  /**
   * Records a discovered address. The node at that address is trusted only after it authenticates.
   */
  discovered(address: string): void {
    const { core, discovery, joining } = this.#parts;
    if (!discovery.discovered(address)) return;
    if (this.isReady) {
      core.background.run(
        "contacting a discovered node",
        () => discovery.contactUnknown(),
      );
    } else joining.wake();
  }

  /** Handles a request from an authenticated peer. */
  async handle(from: Contact, message: Message): Promise<Reply> {
    const { background, relay } = this.#parts.core;
    if (background.isStopping) throw new PeerFault("stopping", "the node is stopping");
    return await relay.receive(from, message, (caller, enclosed) => this.#answer(caller, enclosed));
  }

  members(): MemberInfo[] {
    return this.#parts.membership.list();
  }

  /** Returns the last known address of a node, or undefined if the node is unknown. */
  addressOf(id: NodeId): string | undefined {
    return this.#parts.membership.addressOf(id);
  }

  /** Returns a node's zone, or "" if it has none or has not reported one. */
  zoneOf(id: NodeId): string {
    return this.#parts.membership.storage.find(id)?.zone ?? "";
  }

  /** See `Upkeep.knownMissing`. */
  get knownMissing(): number | undefined {
    return this.#parts.core.upkeep.knownMissing;
  }

  /** The number of members that may be unreachable while the metadata stays available. */
  get spareVoters(): number {
    const { members, needed } = this.#parts.placement.quorum("writes");
    return members.length - needed;
  }

  /** See `Evictions.isWorthwhile`. */
  gainsFromEviction(remaining: number): boolean {
    return this.#parts.membership.evictions.isWorthwhile(remaining);
  }

  jobs(): JobStatus[] {
    return this.#parts.core.upkeep.jobs();
  }

  status(): NodeStatus {
    return statusOf(this.#parts);
  }

  /** Fetches the status report of every member that has not left. */
  reports(): Promise<readonly MemberReport[]> {
    return fetchReports(this.#parts);
  }

  /** See `removeNode`. */
  remove(request: RemovalRequest): Promise<Removal | undefined> {
    return removeNode(this.#parts, request);
  }

  /** See `fetchProgress`. */
  fetchProgress(id: NodeId): Promise<RemovalProgress | undefined> {
    return fetchProgress(this.#parts, id);
  }

  /** See `Drain.answerProbe`. */
  answerProbe(): boolean {
    return this.#parts.core.drain.answerProbe();
  }

  /** The progress of this node's own removal, if it was removed. */
  get removal(): RemovalProgress | undefined {
    return describeDrain(this.#parts);
  }

  /** Lists the addresses of the evicted nodes that have not returned, been replaced or removed. */
  listFailed(): string[] {
    const { membership, membership: { removals } } = this.#parts;
    const members = membership.list();
    // The members are listed in the order in which this node has learned of them.
    const isLatest = (info: MemberInfo): boolean =>
      members.findLast(({ address }) => address === info.address) === info &&
      !members.some(({ address, stage }) => address === info.address && isStaying(stage));
    return listEvicted(members).filter((info) =>
      removals.failed.has(info.member) && removals.stepOf(nodeOf(info.member)) !== "released" &&
      isLatest(info)
    ).map(({ address }) => address);
  }

  /** Declares that this cluster is or replaces the original, and notifies the other members. */
  async confirm(): Promise<void> {
    const { copies, conflicts, gossip, joining } = this.#parts;
    await conflicts.resume();
    joining.wake();
    // A lone copy that later members have refused is confirmed in order to rejoin them.
    if (this.isReady && gossip.divergence === undefined) await copies.separateIfLone();
    await copies.confirm();
    gossip.divergence = undefined;
    await gossip.round();
  }

  /** Checks whether the member may be stopped. */
  checkStop(stopping: MemberKey): Promise<StopVerdict> {
    return checkStop(this.#parts, stopping);
  }

  awaitDirectLinks(onNotice: (text: string) => void): Promise<void> {
    return this.#parts.core.awaitDirectLinks(onNotice);
  }

  get exchange(): NodeCore["exchange"] {
    return this.#parts.core.exchange;
  }

  /** Returns the other nodes that have the block: its homes, and the providers in the DHT. */
  async findProviders(hash: string): Promise<Contact[]> {
    const { membership, placement } = this.#parts;
    const place = placeOfBlock(hash);
    const homes = placement.homes(place).filter((home) => home !== membership.self);
    const [announced, ...confirmed] = await Promise.all([
      this.dht.findProviders(place),
      ...homes.map(async (home) => {
        const missing = await this.exchange.missingOn(home, [hash], "peek").catch(
          ignoreUnavailable,
        );
        return missing?.length === 0 ? membership.contactOf(home) ?? [] : [];
      }),
    ]);
    const others = announced.filter(({ id }) => !homes.some((home) => nodeOf(home) === id));
    return [...confirmed.flat(), ...others];
  }

  /** See `Sync.fetchCopies`. */
  fetchCopies(name: RecordName): AsyncIterable<ClusterRecord> {
    return this.#parts.sync.fetchCopies(name);
  }

  /**
   * Returns whether this node is responsible for the bucket's background jobs. It takes them over
   * after `--gone-after` from a node that stays a member.
   */
  isNearestTo(bucket: string): boolean {
    return this.#isNearestOf(
      bucket,
      (member) => !this.#parts.membership.evictions.hasFailed(member),
    );
  }

  /**
   * Works like `isNearestTo`, but skips unreachable nodes without waiting for their eviction. Two
   * nodes may both consider themselves responsible.
   */
  isNearestReachableTo(bucket: string): boolean {
    const { liveness } = this.#parts.membership;
    return this.#isNearestOf(
      bucket,
      (member) => (liveness.silentMs(nodeOf(member)) ?? Infinity) < JOB_HANDOVER_MS,
    );
  }

  #isNearestOf(bucket: string, isEligible: (member: MemberKey) => boolean): boolean {
    const { membership: { self }, placement } = this.#parts;
    const nearest = placement.owners(placeOf(bucketName(bucket)))
      .find((member) => member === self || isEligible(member));
    return this.isReady && !this.copies.isCopy && nearest === self;
  }

  /** The reason why this node has not joined, or undefined if it has. */
  get joinObstacle(): Obstacle | undefined {
    return findJoinObstacle(this.#parts);
  }

  /** That reason with its remedy, as the rest of a sentence that starts with "this node". */
  get obstacle(): string | undefined {
    const { joinObstacle } = this;
    return joinObstacle && describeObstacle(joinObstacle);
  }

  /** The report of another used cluster that this node has recently met, if any. */
  get conflict(): Problem | undefined {
    return this.#parts.conflicts.find();
  }

  /** Stops serving and joining. The caller remains responsible for closing the content store. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { core, sync, joining } = this.#parts;
    const stopping = core.background[Symbol.asyncDispose]();
    joining.stop();
    await stopping;
    await this.dht.stop();
    await sync.save();
  }

  async #answer(from: Contact, message: Message): Promise<Reply> {
    const { membership, dht, core, gossip, joining, standing } = this.#parts;
    if (message.kind === PROBE_KIND) return { data: { isBlank: membership.isBlank } };
    if (message.kind === "cluster.view") {
      const data = await gossip.answer(from, message.data);
      core.background.run("advancing membership stages", () => joining.advance());
      return { data };
    }
    if (!message.kind.startsWith("cluster.")) dht.seen(from);
    if (message.kind.startsWith("dht.")) return await dht.handle(from, message);
    const as = message.data["as"];
    if (!isMemberKey(as) || nodeOf(as) !== from.id) throw malformed("the member that sends it");
    // A lone node that is called as a member may have been rolled back to before the others joined.
    if (membership.hasOthers) membership.recordContact(from);
    else this.discovered(from.address);
    const handler = findHandler(this.#requests, message.kind);
    const { reconciledHorizonMs } = membership;
    const reply = await answerPeer(() => handler(message, as), () => membership.self);
    if (!message.kind.startsWith("record.")) return reply;
    const returning = reconciledHorizonMs !== undefined && { reconciledHorizonMs };
    return { data: { ...reply.data, counts: standing.marks.countsFor(as), ...returning } };
  }
}
