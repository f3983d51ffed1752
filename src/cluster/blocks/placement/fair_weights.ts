/**
 * Finds the rendezvous weights under which each node receives its fair share of the blocks.
 *
 * Disk sizes are the right weights for one replica only. With more, a large node or zone often wins
 * a block that it already has, so the small ones fill first. With three replicas on disks of 1, 2,
 * 2 and 2 TB, for example, the small disk would receive a quarter more than its share.
 *
 * The result depends only on the arguments, so all nodes compute the same weights.
 */

import { drawOf, orderByCost, type WeightedNode } from "./rendezvous.ts";

const TOLERANCE = 0.025; // the relative error of a share at which the search ends
const ROUNDS_MAX = 40;
const DRAWS_PER_ROUND = 16_384; // sample blocks times nodes
const SAMPLES_MIN = 1024;
const SHARE_MARGIN = 1e-4; // keeps the weights for shares of 0 and 1 finite

interface Candidate {
  readonly zone: string;
  readonly seed: WeightedNode["seed"];
  /** The fraction of all blocks of which the node should hold a replica. */
  readonly share: number;
  weight: number;
  /** The fraction that the node holds under the current weights. */
  estimate: number;
}

/** Takes nodes whose weights are their capacities, and returns their fair weights in order. */
export function findFairWeights(nodes: readonly WeightedNode[], replicas: number): number[] {
  if (nodes.length <= replicas) return nodes.map(({ weight }) => weight);
  const byNode = guessWeights(nodes, replicas);
  const candidates = nodes.flatMap((node) => byNode.get(node) ?? []);
  for (let round = 0; round < ROUNDS_MAX; round++) {
    estimateShares(candidates, replicas);
    if (candidates.every(isFair)) break;
    // A full step would overshoot, because the competing nodes move in the opposite direction.
    for (const node of candidates) node.weight *= (rate(node.share) / rate(node.estimate)) ** 0.7;
  }
  return candidates.map(({ weight }) => weight);
}

/**
 * Computes the fair shares, and a first guess of the weights. Shares are proportional to capacity,
 * except that a node holds at most one replica of a block, and a block covers as many zones as
 * possible.
 */
function guessWeights(
  nodes: readonly WeightedNode[],
  replicas: number,
): Map<WeightedNode, Candidate> {
  const groups = [...Map.groupBy(nodes, ({ zone }) => zone).values()];
  // The bounds on the number of replicas of a block in one zone.
  const min = groups.length < replicas ? 1 : 0;
  const max = 1 + Math.max(0, replicas - groups.length);
  const shareAt = (level: number, { weight }: WeightedNode) => Math.min(1, level * weight);
  const heldAt = (level: number, zone: readonly WeightedNode[]) =>
    sum(zone.map((node) => shareAt(level, node)));
  const boundedAt = (level: number, zone: readonly WeightedNode[]) =>
    Math.max(min, Math.min(max, heldAt(level, zone)));
  const level = solve((level) => sum(groups.map((zone) => boundedAt(level, zone))), replicas);
  const candidates = new Map<WeightedNode, Candidate>();
  for (const zone of groups) {
    const held = boundedAt(level, zone);
    const zoneLevel = solve((level) => heldAt(level, zone), held);
    const range = Math.max(1, Math.min(max, zone.length) - min);
    const zoneWeight = range * rate((held - min) / range);
    for (const node of zone) {
      const share = shareAt(zoneLevel, node);
      candidates.set(node, { ...node, share, weight: zoneWeight * share / held, estimate: 0 });
    }
  }
  return candidates;
}

/**
 * Estimates the shares from sample blocks. Counting the samples that a node wins would be too noisy
 * for a small node. This adds up the probabilities that its cost is below that of its rival.
 */
function estimateShares(nodes: readonly Candidate[], replicas: number): void {
  const samples = Math.max(SAMPLES_MIN, Math.ceil(DRAWS_PER_ROUND / nodes.length));
  for (const node of nodes) node.estimate = 0;
  for (let sample = 0; sample < samples; sample++) {
    const ranked = orderByCost(
      nodes.map((node) => ({ node, cost: drawOf([sample, 0], node.seed) / node.weight })),
    );
    const losers = ranked.splice(replicas).map((entry) => ({ ...entry, rivalCost: 0 }));
    const zones = ranked.map(({ node }) => node.zone);
    for (const { node, cost } of ranked) {
      const isZoneShared = zones.indexOf(node.zone) !== zones.lastIndexOf(node.zone);
      let rivalCost = Infinity;
      for (const loser of losers) {
        // Two nodes are rivals if one can replace the other without reducing the number of zones.
        const { zone } = loser.node;
        if (!isZoneShared && zone !== node.zone && zones.includes(zone)) continue;
        rivalCost = Math.min(rivalCost, loser.cost);
        loser.rivalCost = Math.max(loser.rivalCost, cost);
      }
      node.estimate -= Math.expm1(-node.weight * rivalCost);
    }
    for (const { node, rivalCost } of losers) node.estimate -= Math.expm1(-node.weight * rivalCost);
  }
  // The shares add up to the number of replicas, which removes the error that they have in common.
  const scale = replicas / sum(nodes.map(({ estimate }) => estimate));
  for (const node of nodes) {
    const isCertain = node.estimate >= samples * (1 - SHARE_MARGIN);
    node.estimate = isCertain ? 1 : node.estimate * scale;
  }
}

function isFair({ share, estimate }: Candidate): boolean {
  return Math.abs(estimate - share) <= Math.max(TOLERANCE * share, SHARE_MARGIN);
}

/** Returns the rate of an exponential variate that is below 1 with the given probability. */
function rate(probability: number): number {
  return -Math.log1p(-Math.max(SHARE_MARGIN, Math.min(1 - SHARE_MARGIN, probability)));
}

/** Returns the least positive input at which a nondecreasing function reaches `target`. */
function solve(increasing: (input: number) => number, target: number): number {
  let low = 2 ** -128;
  let high = 2;
  for (let step = 0; step < 48; step++) {
    const middle = Math.sqrt(low * high);
    if (increasing(middle) < target) low = middle;
    else high = middle;
  }
  return high;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
