/**
 * The quorums of records and the placement of blocks among peers. A write needs half of the members
 * and a read a majority. A member's stage determines whether it is eligible. stages.ts explains why
 * the quorums of any two nodes intersect. Blocks follow the `Layout`.
 */

import { Layout, type StorageNode } from "../blocks/placement/layout.ts";
import type { BlockPlacement } from "../blocks/placement/placement.ts";
import { keyOfHash, nearest } from "../dht/distance.ts";
import { blake3Hex } from "../../base/hashes/blake3.ts";
import type { RecordName } from "./records/record.ts";
import type { Membership } from "./membership/membership.ts";
import type { ClusterRules } from "./rules.ts";
import type { QuorumTerms } from "../members/quorum_terms.ts";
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
  readonly layout: Layout;
  /** The members that take blocks. */
  readonly takers: readonly MemberKey[];
  readonly epoch: string;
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

  /** Returns the quorums that a write of a record needs. */
  writeQuorums(): CountedMembers[] {
    return [this.writers(), this.#half()];
  }

  /** Returns the quorums that a read of a record needs. */
  readQuorums(): CountedMembers[] {
    return [this.#half(), this.allReaders()];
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

  /**
   * Returns a quorum that intersects the writers of every view. Those include the settled members.
   * A writer that also counts the members under eviction needs more votes, so a reader that ignores
   * those members needs fewer. That keeps a majority serving while it evicts the rest.
   */
  allReaders(): CountedMembers {
    const members = this.#members(isAsked);
    const staying = this.#members(isStaying);
    const settled = this.#members(isSettled).length;
    const needed = this.#readsNeeded(members.length, this.#termsAmong(settled));
    const withEvicted = this.#termsAmong(settled + members.length - staying.length);
    const fewer = this.#readsNeeded(members.length, withEvicted);
    return fewer < needed && fewer <= staying.length
      ? { members: staying, needed: fewer }
      : { members, needed };
  }

  /** Returns the members, and the number that must be reachable for all reads or writes. */
  quorum(of: "reads" | "writes"): CountedMembers {
    const { members, needed } = this.allReaders();
    const each = [...this.readQuorums(), ...(of === "writes" ? this.writeQuorums() : [])];
    const neededEach = each.filter((one) => one.needed > 0)
      .map((one) => one.needed + members.filter((member) => !one.members.includes(member)).length);
    return { members, needed: Math.max(needed, ...neededEach) };
  }

  /** Returns the members that may run the jobs of the record at `place`, nearest first. */
  owners(place: string): MemberKey[] {
    const nodes = this.#members(isHolder).map((member) => ({ id: nodeOf(member), member }));
    return nearest(place, nodes, Infinity).map(({ member }) => member);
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
    return removals.stepOf(nodeOf(self)) !== undefined && !this.#arrange().takers.includes(self);
  }

  rank(place: string): MemberKey[] {
    return this.#arrange().layout.rank(place);
  }

  #arrange(): Arrangement {
    const { epoch, storage, removals, isSettled } = this.#options.membership;
    const revision = epoch + storage.revision + removals.revision;
    const previous = this.#arrangement;
    if (previous?.revision === revision) return previous;
    const takers = this.#findTakers();
    const next = this.#findLayout(takers);
    const layout = next.key === previous?.layout.key ? previous.layout : next;
    return this.#arrangement = { revision, layout, takers, epoch: `${isSettled} ${layout.key}` };
  }

  /** Leaves out the removed members, unless concurrent removals have left too few others. */
  #findTakers(): readonly MemberKey[] {
    const { removals } = this.#options.membership;
    const holders = this.#members(isHolder);
    const remaining = holders.filter((member) => removals.stepOf(nodeOf(member)) === undefined);
    return remaining.length >= PEERS_MIN ? remaining : holders;
  }

  /** A joining member receives no blocks until its own view has arrived. */
  #findLayout(takers: readonly MemberKey[]): Layout {
    const { membership, terms } = this.#options;
    const nodes: StorageNode[] = [];
    for (const member of takers) {
      const reported = membership.storage.find(nodeOf(member));
      if (reported !== undefined) nodes.push({ ...reported, member });
    }
    return new Layout(nodes, terms.replicas);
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

  /** Raises the write quorum to half of the voters. */
  #termsAmong(voters: number): QuorumTerms {
    const { terms } = this.#options;
    return { ...terms, writeQuorum: Math.max(terms.writeQuorum, Math.ceil(voters / 2)) };
  }

  #readsNeeded(asked: number, terms: QuorumTerms): number {
    const { rules } = this.#options;
    const settled = this.#members(isSettled).length;
    return Math.max(1, Math.min(asked, rules.readsNeeded(terms, asked, settled)));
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
