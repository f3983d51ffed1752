/**
 * Placement of records and blocks among peers. A record has a position in the id space of the
 * nodes, and the nearest members form its quorums. A member's stage determines whether it is
 * eligible. stages.ts explains why the quorums of any two nodes intersect.
 *
 * Blocks follow the `Layout`. While any member runs 0.3.0 or earlier, they go to the nearest
 * members instead, because that member looks for them there.
 */

import { Layout, type StorageNode } from "../blocks/placement/layout.ts";
import type { BlockPlacement } from "../blocks/placement/placement.ts";
import { keyOfHash, nearest } from "../dht/distance.ts";
import { blake3Hex } from "../../base/hashes/blake3.ts";
import type { NodeId } from "../transport/transport.ts";
import type { RecordName } from "./records/record.ts";
import type { Membership } from "./membership.ts";
import type { ClusterRules } from "./rules.ts";
import { type QuorumTerms, recordReplicas } from "../members/quorum_terms.ts";
import { isAsked, isVoter, STAGE, type Stage } from "./stages.ts";
import { incarnationOf, type MemberKey, nodeOf } from "../members/member.ts";

const PLACES_CACHED_MAX = 4096; // cached placement hashes of keys

/**
 * A cache of recent positions, because each write looks up its bucket and key five times in total.
 */
const places = new Map<string, string>();

/**
 * Returns a record's position as 40 hex digits. All records of a key share one position, including
 * its uploads and parts.
 */
export function placeOf({ bucket, key }: RecordName): string {
  const path = `${bucket}/${key}`;
  const known = places.get(path);
  if (known !== undefined) return known;
  const place = keyOfHash(blake3Hex(path));
  if (places.size >= PLACES_CACHED_MAX) places.clear();
  places.set(path, place);
  return place;
}

export interface PlacementOptions {
  readonly membership: Pick<Membership, "contact" | "stages" | "storage" | "epoch" | "isSettled">;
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

interface RankedMember {
  readonly id: NodeId;
  readonly member: MemberKey;
}

/** The part of the placement that depends on what the members have reported about themselves. */
interface Arrangement {
  /** The sum of the membership's epoch and the storage's revision, both of which only increase. */
  readonly revision: number;
  /** The layout, or undefined while a member has yet to be upgraded. */
  readonly layout: Layout | undefined;
  readonly epoch: string;
  /** The number of nearest voters whose acknowledgements count for a write. */
  readonly writers: number;
}

export class Placement implements BlockPlacement {
  readonly #options: PlacementOptions;
  /**
   * A cache of the members that match each stage test, valid for `#epoch`. Later incarnations come
   * first.
   */
  readonly #ranks = new Map<StageTest, readonly RankedMember[]>();
  #epoch = -1;
  #arrangement: Arrangement | undefined;

  constructor(options: PlacementOptions) {
    this.#options = options;
  }

  /** Returns the members whose acknowledgements count for a write at `place`, nearest first. */
  writers(place: string): CountedMembers {
    const { terms, rules } = this.#options;
    const members = this.#nearest(place, isVoter, this.#arrange().writers);
    return { members, needed: rules.writesNeeded(terms, members.length) };
  }

  /**
   * Returns the members to query for a record at `place`. They include the write set of every
   * node's view.
   */
  readers(place: string): CountedMembers {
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

  /**
   * Returns a second quorum that every read and write needs: half of the established members. It
   * intersects any majority that evicts the other members, which a record's own quorum does not in
   * a large cluster. It is empty if a write quorum is already that large.
   */
  half(): CountedMembers {
    const established = this.#matching(isEstablishedVoter);
    const needed = Math.ceil(established.length / 2);
    if (needed <= this.#options.terms.writeQuorum) return { members: [], needed: 0 };
    return { members: established.map(({ member }) => member), needed };
  }

  /** Returns all members, and the number of responses needed to see every acknowledged record. */
  allReaders(): CountedMembers {
    const members = this.#matching(isAsked).map(({ member }) => member);
    return { members, needed: this.#readsNeeded(members.length) };
  }

  /**
   * Returns all members, and the number that must be reachable for reads or writes to succeed at
   * every position.
   */
  quorum(of: "reads" | "writes"): CountedMembers {
    const { members, needed } = this.allReaders();
    const place = this.#options.membership.contact.id;
    const each = [this.readers(place), ...(of === "writes" ? [this.writers(place)] : [])];
    const spare = each.map((some) => some.members.length - some.needed);
    return { members, needed: Math.max(needed, members.length - Math.min(...spare)) };
  }

  /** Returns the members that may run the jobs of the record at `place`, nearest first. */
  owners(place: string): MemberKey[] {
    return this.#nearest(place, isHolder, recordReplicas(this.#options.terms));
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

  rank(place: string): MemberKey[] {
    return this.#arrange().layout?.rank(place) ?? this.#nearest(place, isHolder, Infinity);
  }

  #arrange(): Arrangement {
    const { membership: { epoch, storage, isSettled }, terms } = this.#options;
    const revision = epoch + storage.revision;
    const previous = this.#arrangement;
    if (previous?.revision === revision) return previous;
    const next = this.#findLayout();
    const layout = next?.key === previous?.layout?.key ? previous?.layout : next;
    const key = layout?.key ?? this.#matching(isHolder).map(({ member }) => member).sort().join();
    // A legacy node reads from the `replicas` nearest members only, so writes must stay among
    // those. Such a write is also a quorum of the wider set, from which this node always reads.
    const isUpgraded = this.#matching(isVoter).every(({ id }) =>
      typeof storage.find(id) === "object"
    );
    const writers = isUpgraded ? recordReplicas(terms) : terms.replicas;
    return this.#arrangement = { revision, layout, writers, epoch: `${isSettled} ${key}` };
  }

  /** A joining member receives no blocks until its own view has arrived. */
  #findLayout(): Layout | undefined {
    const { membership, terms } = this.#options;
    const nodes: StorageNode[] = [];
    for (const { id, member } of this.#matching(isHolder)) {
      const reported = membership.storage.find(id);
      if (reported === "legacy") return undefined;
      if (reported !== undefined) nodes.push({ ...reported, member });
    }
    return new Layout(nodes, terms.replicas);
  }

  #readsNeeded(asked: number): number {
    const { terms, rules } = this.#options;
    const settled = this.#matching(isSettled).length;
    return Math.max(1, Math.min(asked, rules.readsNeeded(terms, asked, settled)));
  }

  /**
   * Returns the matching members by the distance of their node ids. For one node, later
   * incarnations come first.
   */
  #nearest(place: string, isWanted: StageTest, limit: number): MemberKey[] {
    return nearest(place, this.#matching(isWanted), limit).map(({ member }) => member);
  }

  #matching(isWanted: StageTest): readonly RankedMember[] {
    const { epoch, stages } = this.#options.membership;
    if (epoch !== this.#epoch) this.#ranks.clear();
    this.#epoch = epoch;
    const known = this.#ranks.get(isWanted);
    if (known !== undefined) return known;
    const ranked: RankedMember[] = [];
    for (const [member, stage] of stages) {
      if (isWanted(stage)) ranked.push({ id: nodeOf(member), member });
    }
    ranked.sort((a, b) => incarnationOf(b.member) - incarnationOf(a.member));
    this.#ranks.set(isWanted, ranked);
    return ranked;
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
