/** Injects random faults that never heal, and computes what the cluster can still achieve. */

import type { SeededRandom } from "../support/seed.ts";
import { SIM_TERMS } from "./cluster_nodes.ts";
import { addressOf, type SimCluster } from "./sim_cluster.ts";

/** A fault of `node`, or of its link to `other`. */
export interface LastingFault {
  readonly kind: LastingKind;
  readonly node: string;
  readonly other: string;
}

/** The true state of a cluster under a set of faults. */
export interface Truth {
  readonly faults: readonly LastingFault[];
  /** The largest set of nodes that can all call each other, directly or through one another. */
  readonly connected: readonly string[];
  /** The connected nodes whose disks accept blocks. */
  readonly writable: readonly string[];
  canCall(from: string, to: string): boolean;
}

const LASTING_KINDS = [
  "brokenLink",
  "oneWayLink", // Packets are lost in one direction, so requests or replies do not arrive.
  "firewall", // `node` cannot call `other`, but answers its calls.
  "noIncoming",
  "noOutgoing",
  "hung",
  "deadDisk",
  "fullDisk",
  "slowDisk",
] as const;
export type LastingKind = typeof LASTING_KINDS[number];

/** Chooses faults that leave a connected majority, a write quorum and a copy of every block. */
export function chooseFaults(
  names: readonly string[],
  random: SeededRandom,
): Truth {
  let truth = truthOf(names, []);
  for (let draws = 2 + random.below(2 * names.length - 2); draws > 0; draws--) {
    const node = random.pick(names);
    const other = random.pick(names.filter((name) => name !== node));
    const next = truthOf(names, [...truth.faults, {
      kind: random.pick(LASTING_KINDS),
      node,
      other,
    }]);
    const readable = next.connected.filter((name) => !hasFault(next, "deadDisk", name));
    const isSurvivable = 2 * next.connected.length > names.length &&
      next.writable.length >= SIM_TERMS.writeQuorum &&
      names.length - readable.length < SIM_TERMS.replicas;
    if (isSurvivable) truth = next;
  }
  return truth;
}

export function hasFault(
  { faults }: Pick<Truth, "faults">,
  kind: LastingKind,
  node: string,
): boolean {
  return faults.some((fault) => fault.kind === kind && fault.node === node);
}

/** Injects the faults, some together and some up to `gapMsMax` apart. */
export async function injectFaults(
  cluster: SimCluster,
  { faults }: Truth,
  random: SeededRandom,
  gapMsMax: number,
): Promise<void> {
  for (const fault of faults) {
    if (random.oneIn(2)) await cluster.loop.sleep(random.below(gapMsMax));
    inject(cluster, fault);
  }
}

/** Returns the number of copies that the blocks lack, and how many of those a node has room for. */
export function countMissing(
  cluster: SimCluster,
  { connected, writable }: Truth,
  hashes: Iterable<string>,
  wanted: number,
): { missing: number; possible: number } {
  const counts = { missing: 0, possible: 0 };
  for (const hash of hashes) {
    const has = (name: string) => cluster.disk(name).blocks.hasFile(hash);
    const missing = Math.max(0, wanted - connected.filter(has).length);
    counts.missing += missing;
    counts.possible += Math.min(missing, writable.filter((name) => !has(name)).length);
  }
  return counts;
}

function inject(cluster: SimCluster, fault: LastingFault): void {
  const { kind, node, other } = fault;
  const { network, names } = cluster;
  switch (kind) {
    case "brokenLink":
      return network.partition([[addressOf(node)], [addressOf(other)]]);
    case "oneWayLink":
      return network.cut(addressOf(node), addressOf(other));
    case "hung":
      return cluster.stop(node);
    case "deadDisk":
      return cluster.disk(node).blocks.fail();
    case "fullDisk":
      cluster.disk(node).blocks.isFull = true;
      return;
    case "slowDisk":
      return cluster.setDiskFactor(node, 50);
    default:
      for (const from of names) {
        for (const to of names) {
          if (preventsCall(fault, from, to)) network.dropCalls(addressOf(from), addressOf(to));
        }
      }
  }
}

function preventsCall({ kind, node, other }: LastingFault, from: string, to: string): boolean {
  switch (kind) {
    case "brokenLink":
    case "oneWayLink":
      return (from === node && to === other) || (from === other && to === node);
    case "firewall":
      return from === node && to === other;
    case "noIncoming":
      return to === node;
    case "noOutgoing":
      return from === node;
    case "hung":
      return from === node || to === node;
    default:
      return false;
  }
}

export function truthOf(names: readonly string[], faults: readonly LastingFault[]): Truth {
  const canCall = (from: string, to: string) =>
    !faults.some((fault) => preventsCall(fault, from, to));
  const reachedFrom = (start: string): Set<string> => {
    const reached = new Set([start]);
    for (const from of reached) for (const to of names) if (canCall(from, to)) reached.add(to);
    return reached;
  };
  const [connected = []] = names
    .map((a) => names.filter((b) => reachedFrom(a).has(b) && reachedFrom(b).has(a)))
    .sort((a, b) => b.length - a.length);
  const writable = connected.filter((name) =>
    !hasFault({ faults }, "deadDisk", name) && !hasFault({ faults }, "fullDisk", name)
  );
  return { faults, connected, writable, canCall };
}
