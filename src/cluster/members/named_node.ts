/** Resolves the name of the node that an operator wants to remove or stop. */

import { S3Error } from "../../base/errors.ts";
import { count } from "../../base/quantities.ts";

interface NamedNode {
  readonly id: string;
  readonly address: string;
  readonly isSilent: boolean;
}

const ID_PREFIX_CHARS_MIN = 6;

/** Returns whether `name` is the node's address, its id or a prefix of its id. */
export function hasName({ id, address }: Omit<NamedNode, "isSilent">, name: string): boolean {
  return address === name || (name.length >= ID_PREFIX_CHARS_MIN && id.startsWith(name));
}

/**
 * Returns the node with this address, id or id prefix. Prefers an unreachable node, because a new
 * node may have taken over its address. Throws InvalidArgument unless exactly one node matches.
 */
export function requireNamed<Node extends NamedNode>(nodes: readonly Node[], name: string): Node {
  const named = nodes.filter((node) => hasName(node, name));
  const unreachable = named.filter(({ isSilent }) => isSilent);
  const [found, ...others] = unreachable.length > 0 ? unreachable : named;
  if (found !== undefined && others.length === 0) return found;
  const ids = named.map(({ id }) => id.slice(0, 8)).join(", ");
  throw new S3Error("InvalidArgument", {
    message: found === undefined
      ? "No other node has this address or id. Run `zs3 status` to list the nodes."
      : `Several nodes match. Specify one of these ids: ${ids}.`,
  });
}

/** The state of the cluster when an operator removes a node. */
export interface RemovalFacts {
  /** The number of copies that every acknowledged block is certain to have had. */
  readonly copiesMin: number;
  /** The addresses of the other nodes that do not answer. */
  readonly unreachable: readonly string[];
  /** The number of blocks that a node has searched for in vain. */
  readonly lostBlocks: number;
  /** Whether other nodes lack copies, or have not finished counting them. */
  readonly isRepairing: boolean;
}

/**
 * Returns a warning if the node may hold the last copy of some blocks. Throws InvalidRequest
 * instead if that is likely and the removal is not forced, because a removed node cannot start
 * again.
 */
export function checkLastCopies(facts: RemovalFacts, isForced: boolean): string | undefined {
  const risk = findRisk(facts);
  const reason = risk ?? (facts.isRepairing ? "other nodes may still lack copies" : undefined);
  if (reason === undefined) return undefined;
  const warning = `This node may hold the last copies of some blocks, because ${reason}.`;
  if (risk !== undefined && !isForced) {
    const advice = "Bring the node back if you can. To remove it anyway, add --force.";
    throw new S3Error("InvalidRequest", { message: `${warning} ${advice}` });
  }
  return `${warning} Keep it running, or keep its disk, until zs3 status reports no missing copies.`;
}

function findRisk({ copiesMin, unreachable, lostBlocks }: RemovalFacts): string | undefined {
  if (lostBlocks > 0) return `no reachable node has ${count(lostBlocks, "block")}`;
  if (copiesMin === 1) return "a write needs only one copy";
  if (unreachable.length + 1 < copiesMin) return undefined;
  return `${unreachable.join(", ")} cannot be reached either`;
}

/** Returns the error for an attempt to remove a reachable node without --force. */
export function stillReachable(evidence = "is still reachable"): S3Error {
  return new S3Error("InvalidRequest", {
    message: `This node ${evidence}. To remove it anyway, add --force.`,
  });
}
