/**
 * The decisions on which the cluster's guarantees depend, as pure functions. They are injected, so
 * that the simulator can show that each is necessary by breaking one at a time
 * (tests/sim/mutations.test.ts).
 */

import { isGarbage } from "../blocks/upkeep/block_visit.ts";
import { type QuorumTerms, writesNeeded } from "../members/quorum_terms.ts";
import { type ClusterRecord, isClosing, mergeRecords, type Timestamp } from "./records/record.ts";

/** One of the two nodes of different clusters that meet. */
export interface Side {
  readonly address: string;
  /** The id of the node's cluster. */
  readonly id: string;
  readonly members: number;
  /** Whether the node has no other member, not even a joining one. */
  readonly isLone: boolean;
  /** Whether the node is a settled member, and has not halted. */
  readonly isServing: boolean;
  readonly isCopy: boolean;
  /** The creation time of the node, or 0 if that is unknown. */
  readonly createdMs: number;
}

export interface ClusterRules {
  /** Returns the number of acknowledgements that a write needs from `voters` eligible nodes. */
  writesNeeded(terms: QuorumTerms, voters: number): number;
  /**
   * Returns the number of responses that a read needs from `asked` nodes, given that every writer
   * counts at least `settled` nodes.
   */
  readsNeeded(terms: QuorumTerms, asked: number, settled: number): number;
  /**
   * Decides on read repair when `confirmed` members of the write set have the newest record. The
   * repair runs before the response ("first"), in the background ("background"), or not at all.
   */
  writeBack(confirmed: number, needed: number, isStale: boolean): "never" | "background" | "first";
  /** Returns whether a node that has promised the ballot `promised` may accept `version`. */
  mayAccept(promised: Timestamp | undefined, version: Timestamp): boolean;
  /** Merges two copies of a record. */
  merge(a: ClusterRecord, b: ClusterRecord): ClusterRecord;
  /** Returns the sequence number and version that bound the tombstones that may be purged. */
  forgettable(facts: {
    /** The sequence number up to which every other member has pulled this node's changes. */
    readonly followedSeq: number;
    readonly lastSeq: number;
    /** The version below which no message about a record can still be in flight. */
    readonly oldVersion: Timestamp;
  }): { readonly untilSeq: number; readonly before: Timestamp };
  /** Decides whether a block without local references may be deleted. */
  readonly isGarbage: typeof isGarbage;
  /** Decides whether a member may be evicted when `agreeing` of all `nodes` cannot reach it. */
  isLossAgreed(agreeing: number, nodes: number): boolean;
  /** Returns whether an eviction that leaves `remaining` members lets them restore all replicas. */
  restoresReplicas(remaining: number, replicas: number): boolean;
  /** Decides whether a node stops serving, because it has met another store. */
  readonly mustHalt: typeof mustHalt;
  /** Returns whether a bucket's record proves its deletion. A missing record proves nothing. */
  isBucketDeleted(bucket: ClusterRecord | undefined): boolean;
  /** Whether nodes compare marks, which reveal a rolled-back data directory. */
  readonly comparesMarks: boolean;
}

export const CLUSTER_RULES: ClusterRules = {
  writesNeeded,
  // Any set of all but W - 1 nodes includes one of the W nodes that have the write.
  readsNeeded: ({ writeQuorum, readQuorum }, asked, settled) => {
    const written = Math.max(1, Math.min(writeQuorum, settled));
    return Math.max(asked - written + 1, Math.min(readQuorum, asked));
  },
  // The next read could miss a record that is not on a write quorum.
  writeBack: (confirmed, needed, isStale) => {
    if (confirmed < needed) return "first";
    return isStale ? "background" : "never";
  },
  mayAccept: (promised, version) => promised === undefined || promised <= version,
  merge: mergeRecords,
  forgettable: ({ followedSeq, oldVersion }) => ({ untilSeq: followedSeq, before: oldVersion }),
  isGarbage,
  // Otherwise the two ends of a broken link would evict each other.
  isLossAgreed: (agreeing, nodes) => 2 * agreeing > nodes,
  restoresReplicas: (remaining, replicas) => remaining >= replicas,
  mustHalt,
  isBucketDeleted: (bucket) => bucket?.isDeleted === true && !isClosing(bucket),
  comparesMarks: true,
};

/** Returns whether a node must stop serving because of the other. It is never true for both. */
export function mustHalt(own: Side, other: Side): boolean {
  if (!own.isLone || !own.isServing || !other.isServing) return false;
  // A trial with a backup must not stop a live store.
  if (own.isCopy !== other.isCopy) return own.isCopy;
  if (!other.isLone) return true;
  return own.createdMs === other.createdMs ? own.id > other.id : own.createdMs > other.createdMs;
}
