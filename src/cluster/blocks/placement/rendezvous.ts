/**
 * Weighted rendezvous hashing (Schindelhauer and Schomaker, 2005), spread over zones. Adding or
 * removing a node moves only that node's share. Nodes of different releases must compute the same
 * result, so the hash function must not change.
 */

export interface WeightedNode {
  /** The first two 32-bit words of the node's id. */
  readonly seed: Words;
  /** The failure domain, or a name of the node's own if it has none. */
  readonly zone: string;
  readonly weight: number;
}

export type Words = readonly [number, number];

/** Returns the first two 32-bit words of a hex string. */
export function wordsOf(hex: string): Words {
  return [parseInt(hex.slice(0, 8), 16), parseInt(hex.slice(8, 16), 16)];
}

/**
 * Orders the nodes for a block: first the cheapest node of each zone, and then the others. Any
 * prefix of the result therefore covers as many zones as possible.
 */
export function rankNodes<Node extends WeightedNode>(place: Words, nodes: readonly Node[]): Node[] {
  const costs = nodes.map((node) => ({ node, cost: drawOf(place, node.seed) / node.weight }));
  return orderByCost(costs).map(({ node }) => node);
}

/** Orders entries as `rankNodes` does, by costs that the caller has computed. */
export function orderByCost<Entry extends { readonly node: WeightedNode; readonly cost: number }>(
  entries: readonly Entry[],
): Entry[] {
  const zones = new Set<string>();
  const first: Entry[] = [];
  const others: Entry[] = [];
  for (const entry of entries.toSorted((a, b) => a.cost - b.cost)) {
    (zones.has(entry.node.zone) ? others : first).push(entry);
    zones.add(entry.node.zone);
  }
  return first.concat(others);
}

/**
 * Returns an exponential variate with rate 1. Divided by the weights, the variates make each node
 * the cheapest with a probability that is proportional to its weight.
 */
export function drawOf(place: Words, seed: Words): number {
  const uniform = finalize(finalize(place[0] ^ seed[0]) ^ place[1] ^ seed[1]);
  return -Math.log((uniform + 0.5) / 2 ** 32);
}

/** Hashes a word with the finalizer of MurmurHash3. */
function finalize(word: number): number {
  let h = word >>> 0;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}
