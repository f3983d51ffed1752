/**
 * This node's view of the cluster membership. It answers questions about the members, and assembles
 * the components that change the view. A stage is persisted before it is gossiped.
 */

import { type NodeStorage, steadyCapacity } from "../../blocks/placement/layout.ts";
import { type MemberKey, memberKey, type Members, nodeOf } from "../../members/member.ts";
import type { Contact, NodeId } from "../../transport/transport.ts";
import { Applicants } from "./applicants.ts";
import { type ClusterIdentity, createIdentity, isSameCluster } from "./cluster_id.ts";
import { Evictions, type EvictionSettings } from "./evictions.ts";
import { Founding, type FoundingSettings } from "./founding.ts";
import { Incarnation } from "./incarnation.ts";
import { Liveness } from "./liveness.ts";
import { MemberStorage } from "./member_storage.ts";
import { Removals, type RemovalStep } from "./removals.ts";
import { Roster } from "./roster.ts";
import { findSavedView, SavedView, type SavedViewSettings } from "./saved_view.ts";
import { isAsked, isStaying, STAGE, type Stage, type Stages } from "./stages.ts";
import { Transitions } from "./transitions.ts";
import type { MemberInfo, View } from "./view.ts";
import { ViewExchange } from "./view_exchange.ts";

export interface MembershipOptions extends EvictionSettings, FoundingSettings, SavedViewSettings {
  /** Measures this node's storage. An offline node has no need for it. */
  readonly describeStorage?: (() => NodeStorage) | undefined;
  /** Returns a failure of the data directory for which this node should be evicted. */
  readonly findDiskFailure?: () => string | undefined;
}

export class Membership implements Members {
  readonly storage = new MemberStorage();
  readonly liveness: Liveness;
  readonly applicants: Applicants;
  readonly removals: Removals;
  readonly evictions: Evictions;
  readonly founding: Founding;
  readonly transitions: Transitions;
  readonly views: ViewExchange;
  readonly #options: MembershipOptions;
  readonly #roster: Roster;
  readonly #own: Incarnation;
  readonly #saved: SavedView;

  constructor(options: MembershipOptions) {
    const { self: { id }, values, timers, goneAfterMs, random } = options;
    const view = findSavedView(values);
    const member = view && nodeOf(view.as) === id ? view.as : memberKey(id, 1);
    this.#options = options;
    const state = {
      ...options,
      members: this,
      storage: this.storage,
      roster: this.#roster = new Roster(createIdentity(random)),
      own: this.#own = new Incarnation(member),
      liveness: this.liveness = new Liveness(timers, goneAfterMs),
      applicants: this.applicants = new Applicants(timers),
      removals: this.removals = new Removals(timers),
    };
    const evictions = this.evictions = new Evictions(state);
    const saved = this.#saved = new SavedView(state);
    saved.load(view);
    const founding = this.founding = new Founding({ ...state, evictions, saved });
    this.transitions = new Transitions({ ...state, evictions, saved, founding });
    this.views = new ViewExchange({ ...state, evictions, saved, founding });
  }

  /** Persists the initial view. Must complete before any view is sent. */
  async open(): Promise<void> {
    this.measureStorage();
    await this.founding.open();
    await this.#saved.save();
  }

  /** Updates the zone and capacity that this node gossips. */
  measureStorage(): void {
    const { self: { id }, describeStorage } = this.#options;
    const known = this.storage.find(id);
    const measured = describeStorage?.() ?? known ?? { zone: "", totalBytes: 0 };
    const totalBytes = steadyCapacity(known?.totalBytes, measured.totalBytes);
    this.storage.set(id, { zone: measured.zone, totalBytes });
  }

  get self(): MemberKey {
    return this.#own.member;
  }

  get contact(): Contact {
    return this.#options.self;
  }

  /**
   * A counter that increases with every membership change. An operation that began in an earlier
   * epoch must restart.
   */
  get epoch(): number {
    return this.#roster.epoch;
  }

  /**
   * Whether every member counts this node in its quorums. Only then may it coordinate reads and
   * writes.
   */
  get isSettled(): boolean {
    return this.stages.get(this.self) === STAGE.settled;
  }

  /** Whether any other member is known, including from before a restart. */
  get hasOthers(): boolean {
    return this.others().length > 0;
  }

  /** Whether a member already votes, but may still be pulling the records. */
  get hasJoiningVoter(): boolean {
    return this.stages.values().some((stage) => stage === STAGE.voting || stage === STAGE.synced);
  }

  get cluster(): ClusterIdentity {
    return this.#roster.cluster;
  }

  /** Whether this node may still give up its cluster for another. */
  get isBlank(): boolean {
    return this.#roster.cluster.phase !== "used";
  }

  /** See `Incarnation.isEvicted`. */
  get isEvicted(): boolean {
    return this.#own.isEvicted;
  }

  get isRolledBack(): boolean {
    return this.#own.isRolledBack;
  }

  /** See `Incarnation.hasForeignRecords`. */
  get hasForeignRecords(): boolean {
    return this.#own.hasForeignRecords;
  }

  /**
   * The purge horizon at which this node reconciled its records, until all members have admitted
   * it. From then on they keep their tombstones for it.
   */
  get reconciledHorizonMs(): number | undefined {
    return this.stageOf(this.self) === STAGE.known ? this.#own.reconciledHorizonMs : undefined;
  }

  /** The failure of this node's data directory that makes it unfit to be a member, if any. */
  get diskFailure(): string | undefined {
    return this.#options.findDiskFailure?.();
  }

  get stages(): Stages {
    return this.#roster.stages;
  }

  stageOf(member: MemberKey): Stage | undefined {
    return this.stages.get(member);
  }

  /** Returns whether the node is or was a member of this cluster. */
  knows(id: NodeId): boolean {
    return this.#roster.lastIncarnation(id) > 0 || this.#roster.cluster.earlierNodes.includes(id);
  }

  /** Returns whether a view is from this cluster. */
  includes({ cluster }: View): boolean {
    return isSameCluster(this.#roster.cluster, cluster);
  }

  /** Returns the other members that may hold acknowledged writes. */
  others(): MemberKey[] {
    const others: MemberKey[] = [];
    // Every read asks for these, and a loop is several times faster than `flatMap`.
    for (const [member, stage] of this.stages) {
      if (member !== this.self && isAsked(stage)) others.push(member);
    }
    return others;
  }

  /** Returns the other members that are not being evicted. */
  staying(): MemberKey[] {
    return this.others().filter((member) => isStaying(this.stages.get(member) ?? STAGE.gone));
  }

  /**
   * Returns the other staying members that report themselves as settled. A record that such a
   * member lacks is either deleted or new.
   */
  complete(): MemberKey[] {
    return this.staying().filter((member) => this.#roster.ownStageOf(member) === STAGE.settled);
  }

  /** Returns the released nodes that are running. They may have blocks that no member has. */
  formerMembers(): MemberKey[] {
    return this.removals.listSources();
  }

  contactOf(member: MemberKey): Contact | undefined {
    const id = nodeOf(member);
    const address = this.addressOf(id);
    return address === undefined ? undefined : { id, address };
  }

  addressOf(id: NodeId): string | undefined {
    return this.#roster.addresses.get(id);
  }

  /** Returns the addresses of all other nodes that were ever known. */
  addresses(): string[] {
    return Array.from(this.#roster.addresses).flatMap(([id, address]) =>
      id === this.#options.self.id ? [] : [address]
    );
  }

  /** Forgets where the other nodes are, so that a copy does not call the original cluster. */
  async forgetAddresses(): Promise<void> {
    this.#roster.addresses.clear();
    await this.#saved.save();
  }

  /** Records an authenticated message from a node. */
  recordContact({ id, address }: Contact): void {
    this.liveness.recordMessage(id);
    this.#roster.rejections.delete(id);
    this.#roster.displaced.delete(id);
    if (id !== this.#options.self.id && this.#roster.addresses.get(id) !== address) {
      this.#roster.addresses.set(id, address);
      this.#saved.save().catch(() => {}); // A lost address is learned again.
    }
  }

  /** Records a failed probe of a node. */
  missed(id: NodeId, rejection?: string): void {
    this.#roster.rejections.set(id, rejection);
    this.liveness.recordFailure(id);
  }

  /** Records that another node, or one of another cluster, responded in place of node `id`. */
  displaced(id: NodeId): void {
    if (this.knows(id)) this.#roster.displaced.add(id);
  }

  /** See `Incarnation.recordEviction`. */
  expelled(member: MemberKey): void {
    this.#own.recordEviction(member);
  }

  /** See `Incarnation.resign`. */
  resign(lostIncarnation: number): void {
    this.#own.resign(lostIncarnation);
  }

  /** See `Incarnation.rejoin`. Resolves when the new member is persisted. */
  async rejoin(): Promise<void> {
    this.#own.rejoin(this.#roster);
    await this.#saved.save();
  }

  /** Records a reconciliation with a member. An evicted node then rejoins. */
  reconciled(horizonMs: number): Promise<void> {
    this.#own.hasForeignRecords = false;
    this.#own.reconciledHorizonMs = horizonMs;
    return this.#own.isEvicted ? this.rejoin() : this.#saved.save();
  }

  /** Lists the members, except for former ones that this node has never met. */
  list(): MemberInfo[] {
    const listed = [...this.stages].filter(([member, stage]) =>
      isAsked(stage) || nodeOf(member) === this.contact.id ||
      this.#roster.addresses.has(nodeOf(member))
    );
    return listed.map(([member, stage]) => {
      const id = nodeOf(member);
      const isSelf = member === this.self;
      return {
        member,
        stage,
        address: isSelf ? this.#options.self.address : this.#roster.addresses.get(id) ?? "",
        heardAgoMs: isSelf ? 0 : this.liveness.silentMs(id),
        rejection: this.#roster.rejections.get(id),
        isDisplaced: this.#roster.displaced.has(id),
      };
    });
  }

  /** Advances a node's removal. Resolves when that is persisted. */
  remove(id: NodeId, step: RemovalStep): Promise<void> {
    this.removals.advance(id, step);
    return this.#saved.save();
  }
}
