/**
 * The quorums of records and the placement of blocks among peers. A write needs half of the members
 * and a read a majority. A member's stage determines whether it is eligible. stages.ts explains why
 * the quorums of any two nodes intersect.
 *
 * Blocks follow the `Layout`. While any member runs 0.3.0 or earlier, they go to the nearest
 * members instead, because that member looks for them there.
 */

import { Layout, type StorageNode } from "../blocks/placement/layout.ts";
import type { BlockPlacement } from "../blocks/placement/placement.ts";
import { keyOfHash, nearest } from "../dht/distance.ts";
import { blake3Hex } from "../../base/hashes/blake3.ts";
import { bucketName, type RecordName } from "./records/record.ts";
import type { Membership } from "./membership/membership.ts";
import type { QuorumUpgrade } from "./membership/quorum_upgrade.ts";
import type { ClusterRules } from "./rules.ts";
import { type QuorumTerms, recordReplicas } from "../members/quorum_terms.ts";
import { isAsked, isStaying, isVoter, STAGE, type Stage } from "./membership/stages.ts";
import { incarnationOf, type MemberKey, nodeOf } from "../members/member.ts";

/** The number of members that a removal must leave, because one of two is no majority. */
export const PEERS_MIN = 2;

/**
 * Returns a record's position as 40 hex digits. All records of a key share one position, including
 * its uploads and parts.
 */
export function placeOf({ bucket, key }: RecordName): string {
  return keyOfHash(blake3Hex(`${bucket}/${key}`));
}

export interface PlacementOptions {
  readonly membership: Pick<
    Membership,
    "self" | "stages" | "storage" | "removals" | "epoch" | "isSettled"
  >;
  readonly upgrade: Pick<QuorumUpgrade, "isComplete">;
  readonly terms: QuorumTerms;
  readonly rules: Pick<ClusterRules, "readsNeeded" | "writesNeeded">;
}

/** The members whose responses count toward a quorum, and the size of that quorum. */
export interface CountedMembers {
  readonly members: readonly MemberKey[];
  readonly needed: number;
}

/** Returns how many of the quorum's members are in `set`. */
export function countIn({ members }: CountedMembers, set: Pick<Set<MemberKey>, "has">): number {
  return members.reduce((count, member) => count + Number(set.has(member)), 0);
}

type StageTest = (stage: Stage) => boolean;

/** The part of the placement that depends on what the members have reported about themselves. */
interface Arrangement {
  /** The sum of the membership's epoch and revisions, all of which only increase. */
  readonly revision: number;
  /** The layout, or undefined while a member has yet to be upgraded. */
  readonly layout: Layout | undefined;
  /** The members that take blocks. */
  readonly takers: readonly MemberKey[];
  readonly epoch: string;
  /** The number of nearest voters whose acknowledgements count for a write before 0.6.0. */
  readonly writers: number;
}

export class Placement implements BlockPlacement {
  readonly #options: PlacementOptions;
  /**
   * A cache of the members that match each stage test, valid for `#epoch`. Later incarnations come
   * first.
   */
  readonly #ranks = new Map<StageTest, readonly MemberKey[]>();
  #epoch = -1;
  #arrangement: Arrangement | undefined;

  constructor(options: PlacementOptions) {
    this.#options = options;
  }

  /** Returns the quorums that a write of the record needs. */
  writeQuorums(name: RecordName): CountedMembers[] {
    const nearest = this.#options.upgrade.isComplete ? [] : [this.#nearestWriters(placeOf(name))];
    return [this.writers(), this.#half(), ...nearest];
  }

  /** Returns the quorums that a read of the record needs. */
  readQuorums(name: RecordName): CountedMembers[] {
    const nearest = this.#options.upgrade.isComplete ? [] : [this.#nearestReaders(placeOf(name))];
    return [...nearest, this.#half(), this.#readers()];
  }

  /** Returns the voters, of which a write needs half, and at least the write quorum. */
  writers(): CountedMembers {
    const members = this.#members(isVoter);
    const terms = this.#termsAmong(members.length);
    return { members, needed: this.#options.rules.writesNeeded(terms, members.length) };
  }

  /** The number of nodes that must have room for a block. */
  get roomNeeded(): number {
    return this.#options.rules.writesNeeded(this.#options.terms, this.#members(isVoter).length);
  }

  /** Returns a quorum that has every acknowledged record. */
  allReaders(): CountedMembers {
    if (this.#options.upgrade.isComplete) return this.#readers();
    const members = this.#members(isAsked);
    return { members, needed: this.#readsNeeded(members.length) };
  }

  /** Returns the members, and the number that must be reachable for all reads or writes. */
  quorum(of: "reads" | "writes"): CountedMembers {
    const { members, needed } = this.allReaders();
    const name = bucketName("");
    const each = [...this.readQuorums(name), ...(of === "writes" ? this.writeQuorums(name) : [])];
    const neededEach = each.filter((one) => one.needed > 0)
      .map((one) => one.needed + members.filter((member) => !one.members.includes(member)).length);
    return { members, needed: Math.max(needed, ...neededEach) };
  }

  /** Returns the members that may run the jobs of the record at `place`, nearest first. */
  owners(place: string): MemberKey[] {
    return this.#nearest(place, isHolder, Infinity);
  }

  holders(place: string): MemberKey[] {
    return this.homes(place);
  }

  homes(place: string): MemberKey[] {
    return this.rank(place).slice(0, this.#options.terms.replicas);
  }

  spares(place: string): MemberKey[] {
    return this.rank(place).slice(this.#options.terms.replicas);
  }

  get epoch(): string {
    return this.#arrange().epoch;
  }

  get isSettled(): boolean {
    return this.#options.membership.isSettled;
  }

  get isDraining(): boolean {
    const { self, removals } = this.#options.membership;
    if (removals.stepOf(nodeOf(self)) === undefined) return false;
    const { layout, takers } = this.#arrange();
    return layout !== undefined && !takers.includes(self);
  }

  get hasDrain(): boolean {
    return this.#arrange().takers.length < this.#members(isHolder).length;
  }

  rank(place: string): MemberKey[] {
    return this.#arrange().layout?.rank(place) ?? this.#nearest(place, isHolder, Infinity);
  }

  #arrange(): Arrangement {
    const { membership: { epoch, storage, removals, isSettled }, terms } = this.#options;
    const revision = epoch + storage.revision + removals.revision;
    const previous = this.#arrangement;
    if (previous?.revision === revision) return previous;
    const takers = this.#findTakers();
    const next = this.#findLayout(takers);
    const layout = next?.key === previous?.layout?.key ? previous?.layout : next;
    const key = layout?.key ?? this.#members(isHolder).toSorted().join();
    // A legacy node reads from the `replicas` nearest members only, so writes must stay among
    // those. Such a write is also a quorum of the wider set, from which this node always reads.
    const isUpgraded = this.#members(isVoter).every((member) =>
      typeof storage.find(nodeOf(member)) === "object"
    );
    const writers = isUpgraded ? recordReplicas(terms) : terms.replicas;
    return this.#arrangement = { revision, layout, takers, writers, epoch: `${isSettled} ${key}` };
  }

  /** Leaves out the removed members, unless concurrent removals have left too few others. */
  #findTakers(): readonly MemberKey[] {
    const { removals } = this.#options.membership;
    const holders = this.#members(isHolder);
    // The members before 0.9.0 place blocks on a returned member, and all must agree.
    const remaining = holders.filter((member) =>
      removals.stepOf(nodeOf(member)) === undefined || removals.hasReturned(member)
    );
    return remaining.length >= PEERS_MIN ? remaining : holders;
  }

  /** A joining member receives no blocks until its own view has arrived. */
  #findLayout(takers: readonly MemberKey[]): Layout | undefined {
    const { membership, terms } = this.#options;
    const nodes: StorageNode[] = [];
    for (const member of takers) {
      const reported = membership.storage.find(nodeOf(member));
      if (reported === "legacy") return undefined;
      if (reported !== undefined) nodes.push({ ...reported, member });
    }
    return new Layout(nodes, terms.replicas);
  }

  /**
   * Returns a quorum that intersects the writers of every view. Those include the settled members.
   * A writer that also counts the members under eviction needs more votes, so a reader that ignores
   * those members needs fewer. That keeps a majority serving while it evicts the rest.
   */
  #readers(): CountedMembers {
    const [members, staying] = [this.#members(isAsked), this.#members(isStaying)];
    const settled = this.#members(isSettled).length;
    const needed = this.#readsNeeded(members.length, this.#termsAmong(settled));
    const withEvicted = this.#termsAmong(settled + members.length - staying.length);
    const fewer = this.#readsNeeded(members.length, withEvicted);
    return fewer < needed && fewer <= staying.length
      ? { members: staying, needed: fewer }
      : { members, needed };
  }

  /**
   * Returns half of the established members, which intersects any majority that evicts the others.
   * It adds a condition only while nodes join, and is empty if a write quorum is already that
   * large.
   */
  #half(): CountedMembers {
    const members = this.#members(isEstablishedVoter);
    const needed = Math.ceil(members.length / 2);
    return needed > this.#options.terms.writeQuorum
      ? { members, needed }
      : { members: [], needed: 0 };
  }

  #nearestWriters(place: string): CountedMembers {
    const { terms, rules } = this.#options;
    const members = this.#nearest(place, isVoter, this.#arrange().writers);
    return { members, needed: rules.writesNeeded(terms, members.length) };
  }

  /** Returns the nearest members, which include the nearest writers of every node's view. */
  #nearestReaders(place: string): CountedMembers {
    const { membership, terms } = this.#options;
    const members: MemberKey[] = [];
    let settled = 0;
    for (const member of this.#nearest(place, isAsked, Infinity)) {
      if (settled === recordReplicas(terms)) break;
      members.push(member);
      if (membership.stages.get(member) === STAGE.settled) settled++;
    }
    return { members, needed: this.#readsNeeded(members.length) };
  }

  /** Raises the write quorum to half of the voters. */
  #termsAmong(voters: number): QuorumTerms {
    const { terms } = this.#options;
    return { ...terms, writeQuorum: Math.max(terms.writeQuorum, Math.ceil(voters / 2)) };
  }

  #readsNeeded(asked: number, terms = this.#options.terms): number {
    const { rules } = this.#options;
    const settled = this.#members(isSettled).length;
    return Math.max(1, Math.min(asked, rules.readsNeeded(terms, asked, settled)));
  }

  /**
   * Returns the matching members by the distance of their node ids. For one node, later
   * incarnations come first.
   */
  #nearest(place: string, isWanted: StageTest, limit: number): MemberKey[] {
    const nodes = this.#members(isWanted).map((member) => ({ id: nodeOf(member), member }));
    return nearest(place, nodes, limit).map(({ member }) => member);
  }

  #members(isWanted: StageTest): readonly MemberKey[] {
    const { epoch, stages } = this.#options.membership;
    if (epoch !== this.#epoch) this.#ranks.clear();
    this.#epoch = epoch;
    return this.#ranks.getOrInsertComputed(
      isWanted,
      () =>
        [...stages].flatMap(([member, stage]) => isWanted(stage) ? [member] : [])
          .sort((a, b) => incarnationOf(b) - incarnationOf(a)),
    );
  }
}

function isHolder(stage: Stage): boolean {
  return stage >= STAGE.voting && stage <= STAGE.settled;
}

function isEstablishedVoter(stage: Stage): boolean {
  return stage === STAGE.settled || stage === STAGE.leaving;
}

function isSettled(stage: Stage): boolean {
  return stage === STAGE.settled;
}
