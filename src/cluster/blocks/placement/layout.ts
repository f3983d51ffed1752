/** Assigns blocks to nodes by capacity and zone, in both kinds of cluster. */

import { type MemberKey, nodeOf } from "../../members/member.ts";
import { findFairWeights } from "./fair_weights.ts";
import { rankNodes, type WeightedNode, wordsOf } from "./rendezvous.ts";

/** The relative change of a capacity that is ignored. On ZFS, the size changes with every write. */
const CAPACITY_JITTER = 0.02;

/** The properties of a node that determine which blocks it stores. */
export interface NodeStorage {
  /** The failure domain, such as a rack or a room, or "" for none. */
  readonly zone: string;
  /** The node's capacity, to which its share of the blocks is proportional. */
  readonly totalBytes: number;
}

export interface StorageNode extends NodeStorage {
  readonly member: MemberKey;
}

type RankedNode = WeightedNode & { readonly member: MemberKey };

/** The assignment of all blocks to one set of nodes. */
export class Layout {
  /** A description that is equal for two layouts only if they assign all blocks alike. */
  readonly key: string;
  readonly #nodes: readonly StorageNode[];
  readonly #replicas: number;
  /** The weights are computed on first use, because most layouts are only compared by key. */
  #weighted: readonly RankedNode[] | undefined;

  constructor(nodes: readonly StorageNode[], replicas: number) {
    this.#nodes = nodes.toSorted((a, b) => a.member < b.member ? -1 : 1);
    this.#replicas = replicas;
    const described = this.#nodes.map(({ member, zone, totalBytes }) => [member, zone, totalBytes]);
    // Nodes compare their keys, so the format is part of the peer protocol.
    this.key = JSON.stringify(["fair", replicas, described]);
  }

  /**
   * Orders the members for the block at `place`. The first `replicas` of them are its homes. If
   * `isEligible` rejects some members, the others are spread over the zones again.
   */
  rank(place: string, isEligible?: (member: MemberKey) => boolean): MemberKey[] {
    const all = this.#weighted ??= this.#weigh();
    const nodes = isEligible === undefined ? all : all.filter(({ member }) => isEligible(member));
    return rankNodes(wordsOf(place), nodes).map(({ member }) => member);
  }

  #weigh(): RankedNode[] {
    const nodes = this.#nodes.map(({ member, zone, totalBytes }) => ({
      member,
      seed: wordsOf(nodeOf(member)),
      zone: zone === "" ? member : zone,
      weight: Math.max(1, totalBytes),
    }));
    const weights = findFairWeights(nodes, this.#replicas);
    return nodes.map((node, index) => ({ ...node, weight: weights[index] ?? node.weight }));
  }
}

/** Returns the capacity that a node should publish, so that noise does not move blocks. */
export function steadyCapacity(publishedBytes: number | undefined, measuredBytes: number): number {
  if (publishedBytes === undefined) return measuredBytes;
  const isNoise = Math.abs(measuredBytes - publishedBytes) < CAPACITY_JITTER * publishedBytes;
  return isNoise ? publishedBytes : measuredBytes;
}
