/**
 * The membership protocol, as pure functions. Nodes join and leave in stages, so that the quorums
 * of any two nodes always intersect.
 *
 * Each node keeps a stage for every member that it knows, including itself, and gossips that view.
 * It advances a member once the views of the other members allow it. There is no leader and no
 * other agreement.
 *
 *     joining:   known → voting → synced → settled
 *     eviction:  leaving → unvoted → cleared → gone   (a known member skips leaving)
 *
 * - A writer needs half of the members in the stages voting to leaving, and at least W.
 * - A reader queries the members that are not gone. Fewer may be missing than a write among the
 *   settled members needs.
 *
 * These quorums intersect for three reasons:
 *
 * - A member that is settled in any view is a voter in every view. The voters of any writer
 *   therefore include the settled members, and are among those that a reader queries.
 * - A member becomes settled only after it has pulled from every other node, at a time when that
 *   node already counted it. It thus has every write that was acknowledged without it, because the
 *   coordinator of a write also stores it.
 * - All nodes stop relying on an evicted member before any stops counting it. It is forgotten only
 *   after the remaining members have pulled from each other.
 *
 * A majority of the established members may evict the others. Every read and write therefore also
 * needs half of the established members, of which at least one remains.
 *
 * An eviction spreads to every node that learns of it, and is final. Requests from the evicted
 * member are rejected, and its node rejoins as a new member with the next incarnation number.
 */

import { type MemberKey, nodeOf } from "../../members/member.ts";
import type { NodeId } from "../../transport/transport.ts";

export const STAGE = {
  known: 1,
  voting: 2,
  /**
   * Another member is synced once this node has pulled all of that member's records, at a time when
   * the member already counted this node as a voter. This node is synced once all the others are.
   */
  synced: 3,
  settled: 4,
  leaving: 5,
  unvoted: 6,
  cleared: 7,
  gone: 8,
} as const;

export type Stage = typeof STAGE[keyof typeof STAGE];

export type Stages = ReadonlyMap<MemberKey, Stage>;

export function isVoter(stage: Stage): boolean {
  return stage >= STAGE.voting && stage <= STAGE.leaving;
}

/**
 * Returns whether a member in this stage may hold acknowledged writes, so that reads must include
 * it.
 */
export function isAsked(stage: Stage): boolean {
  return stage < STAGE.gone;
}

export function isStaying(stage: Stage): boolean {
  return stage <= STAGE.settled;
}

/** The inputs from which a node decides stage transitions. */
export interface StageFacts {
  readonly self: MemberKey;
  readonly stages: Stages;
  /** The latest view reported by each other member. A reported stage never decreases. */
  readonly peerViews: ReadonlyMap<MemberKey, Stages>;
  /**
   * Returns whether this node itself wants to evict the member, because it is unreachable, removed
   * or replaced by a new incarnation, or because its data directory has failed.
   */
  shouldEvict(member: MemberKey): boolean;
  /** Returns whether the member's failure is too recent, or too few other nodes confirm it. */
  isDisputed?(member: MemberKey): boolean;
}

/** A member's next stage transition. */
export interface Transition {
  readonly member: MemberKey;
  readonly to: Stage;
  /** The members from which this node must catch up before the transition. */
  readonly syncWith: readonly MemberKey[];
}

/** Returns all transitions that are due. Performing one may enable others. */
export function dueMoves(facts: StageFacts): Transition[] {
  const moves: Transition[] = [];
  const mayEvict = mayInitiateEviction(facts) && isMajorityLeft(facts);
  const areLeaversAgreed = areLeaversUnanimous(facts);
  for (const [member, stage] of facts.stages) {
    const move = dueMove(facts, member, stage, mayEvict, areLeaversAgreed);
    if (move !== undefined) moves.push(move);
  }
  return moves;
}

/**
 * Returns the initial stage of a member learned from another node's view. A member that is gone is
 * remembered too, because it may return after all nodes that evicted it have been replaced.
 */
export function firstStage(reported: Stage): Stage {
  if (reported === STAGE.gone) return STAGE.gone;
  return reported >= STAGE.leaving ? STAGE.unvoted : STAGE.known;
}

/** Returns the nodes of which an eviction needs a majority: those that settled and are not gone. */
export function establishedNodes(stages: Stages): Set<NodeId> {
  const members = [...stages].filter(([, stage]) => stage >= STAGE.settled && stage < STAGE.gone);
  return new Set(members.map(([member]) => nodeOf(member)));
}

function dueMove(
  facts: StageFacts,
  member: MemberKey,
  stage: Stage,
  mayEvict: boolean,
  areLeaversAgreed: boolean,
): Transition | undefined {
  const { self, stages, peerViews } = facts;
  const others = witnesses(facts, member);
  const to = (next: Stage, syncWith: readonly MemberKey[] = []) => ({ member, to: next, syncWith });
  const allReported = (least: Stage, most: Stage = STAGE.gone) =>
    others.every((other) => isWithin(peerViews.get(other)?.get(member), least, most));
  if (isStaying(stage) && member !== self) {
    const isEvictedElsewhere = others.some((other) =>
      (peerViews.get(other)?.get(member) ?? 0) >= STAGE.leaving
    );
    const isEvictedHere = mayEvict && facts.shouldEvict(member) && !facts.isDisputed?.(member);
    if (isEvictedElsewhere || isEvictedHere) {
      // A member that was never a voter here skips the leaving stage.
      return to(stage === STAGE.known ? STAGE.unvoted : STAGE.leaving);
    }
  }
  switch (stage) {
    case STAGE.known:
      return allReported(STAGE.known) ? to(STAGE.voting) : undefined;
    case STAGE.voting: {
      if (member === self) {
        const hasAll = others.every((other) => (stages.get(other) ?? 0) >= STAGE.synced);
        return hasAll && allReported(STAGE.voting) ? to(STAGE.synced) : undefined;
      }
      const countsSelf = isWithin(peerViews.get(member)?.get(self), STAGE.voting, STAGE.settled);
      return countsSelf ? to(STAGE.synced, [member]) : undefined;
    }
    case STAGE.synced: {
      const own = peerViews.get(member);
      const hasAll = member === self ||
        [self, ...others].every((other) => isWithin(own?.get(other), STAGE.synced, STAGE.settled));
      return hasAll && allReported(STAGE.voting, STAGE.settled) && isCompatible(facts, member)
        ? to(STAGE.settled)
        : undefined;
    }
    case STAGE.leaving:
      return areLeaversAgreed && allReported(STAGE.leaving) ? to(STAGE.unvoted) : undefined;
    case STAGE.unvoted:
      return areLeaversAgreed && allReported(STAGE.unvoted) ? to(STAGE.cleared, others) : undefined;
    case STAGE.cleared:
      return areLeaversAgreed && allReported(STAGE.cleared) ? to(STAGE.gone) : undefined;
    case STAGE.settled:
    case STAGE.gone:
      return undefined;
  }
}

/**
 * Returns whether the member's readers cover all of this node's voters, and none of its voters is
 * gone here. The views of nodes that join concurrently can violate this.
 */
function isCompatible(facts: StageFacts, member: MemberKey): boolean {
  const { self, stages, peerViews } = facts;
  // This node must be compatible with the view of every other member.
  if (member === self) return witnesses(facts, self).every((other) => isCompatible(facts, other));
  return Array.from(stages).every(([other, stage]) => {
    const reported = peerViews.get(member)?.get(other);
    if (isVoter(stage)) return reported !== undefined && reported < STAGE.gone;
    return stage !== STAGE.gone || reported === undefined || reported >= STAGE.unvoted;
  });
}

function isWithin(stage: Stage | undefined, least: Stage, most: Stage): boolean {
  return stage !== undefined && stage >= least && stage <= most;
}

/**
 * Returns the members whose views decide about `member`: all staying members except that member and
 * this node.
 */
function witnesses({ self, stages }: StageFacts, member: MemberKey): MemberKey[] {
  return Array.from(stages).flatMap(([other, stage]) =>
    other !== self && other !== member && isStaying(stage) ? [other] : []
  );
}

/**
 * Returns whether this node may initiate an eviction. In an existing cluster it must be settled. A
 * joining node does not yet see all established members as settled, so it would underestimate the
 * majority.
 */
function mayInitiateEviction({ self, stages, peerViews }: StageFacts): boolean {
  if (stages.get(self) === STAGE.settled) return true;
  return [stages, ...peerViews.values()].every((view) =>
    Array.from(view.values()).every((stage) => stage < STAGE.settled)
  );
}

/**
 * Returns whether a majority of the nodes would remain, so that the two sides of a partition cannot
 * evict each other. A node that rejoins with a new incarnation counts as remaining. Nodes that
 * never settled are not counted.
 */
function isMajorityLeft(facts: StageFacts): boolean {
  const nodes = establishedNodes(facts.stages);
  const staying = new Set<NodeId>();
  for (const [member, stage] of facts.stages) {
    if (isStaying(stage) && (member === facts.self || !facts.shouldEvict(member))) {
      staying.add(nodeOf(member));
    }
  }
  let left = 0;
  for (const node of nodes) if (staying.has(node)) left++;
  return left * 2 > nodes.size;
}

/**
 * Returns whether every staying member rejects every leaving member, so that none of the leaving
 * members can read or write.
 */
function areLeaversUnanimous({ self, stages, peerViews }: StageFacts): boolean {
  const entries = Array.from(stages);
  const leaving = entries.filter(([, stage]) => stage >= STAGE.leaving && stage < STAGE.gone);
  return leaving.every(([leaver]) =>
    entries.every(([other, stage]) =>
      other === self || !isStaying(stage) ||
      (peerViews.get(other)?.get(leaver) ?? 0) >= STAGE.leaving
    )
  );
}
