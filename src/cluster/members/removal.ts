/** The rules and messages of `zs3 nodes remove` that both kinds of cluster share. All are pure. */

import { invalidRequest } from "../../base/errors.ts";
import type { JsonObject } from "../../base/json.ts";
import { advise, type Problem } from "../../base/problem.ts";
import { count, formatBytes } from "../../base/quantities.ts";
import type { Contact } from "../transport/transport.ts";
import type { NamedNode } from "./named_node.ts";

export interface RemovalRequest {
  /** The node's address, its id, or a prefix of its id. */
  readonly name: string;
  /** Whether a running node may leave although fewer than `--replicas` nodes remain. */
  readonly isForced?: boolean;
  /** Whether a node that does not answer may take the last copies of blocks with it. */
  readonly mayLoseData?: boolean;
  /** Whether a name that no node has means that there is nothing to remove, and is no error. */
  readonly ignoresUnknown?: boolean;
}

export interface Removal {
  /** The node's id. */
  readonly removed: string;
  readonly address: string;
  /** Whether the node is handing its blocks over. Otherwise its removal is complete. */
  readonly isRunning: boolean;
  /** A risk to the data that the operator must know about. */
  readonly warning?: string | undefined;
}

export type DrainProgress = {
  /** The number of the node's blocks that lack a copy elsewhere, or null until they are counted. */
  readonly blocksLeft: number | null;
  /** The obstacles, as noun phrases. */
  readonly waitsFor: readonly string[];
};

/** A removed node's answer to `node.drain`. */
export type RemovalProgress = DrainProgress & {
  /** Whether the cluster no longer needs the node for anything. */
  readonly isComplete: boolean;
};

export interface LossCount {
  /** The number of referenced blocks that no running node has, of the `total`. */
  readonly absent: number;
  readonly total: number;
  /** The number of object versions that contain an absent block. */
  readonly objects: number;
  /** Whether too many blocks were absent to trace them all, so that `objects` is a lower bound. */
  readonly isPartial: boolean;
}

export interface NodeSpace {
  readonly isLeaving: boolean;
  readonly usedBytes: number;
  readonly roomBytes: number;
}

export function parseProgress({ blocksLeft, waitsFor, isComplete }: JsonObject): RemovalProgress {
  return {
    blocksLeft: typeof blocksLeft === "number" ? blocksLeft : null,
    waitsFor: Array.isArray(waitsFor) ? waitsFor.map(String) : [],
    isComplete: isComplete === true,
  };
}

/** Throws InvalidRequest if the `remaining` running nodes are too few to take a node's blocks. */
export function requireRemainingNodes(
  remaining: number,
  { replicas, nodesMin }: { readonly replicas: number; readonly nodesMin: number },
  { isForced }: RemovalRequest,
): void {
  const fact = `${count(remaining, "running node")} would remain`;
  if (remaining < nodesMin) {
    throw invalidRequest(`${fact}, but the cluster needs ${nodesMin}. Add a node first.`);
  }
  if (remaining >= replicas || isForced) return;
  throw invalidRequest(
    `${fact}, but --replicas is ${replicas}. Add a node first, or add --force to continue with ` +
      `${count(remaining, "copy", "copies")} of each object.`,
  );
}

/** Throws InvalidRequest if the remaining nodes lack the room for their new copies. */
export function requireRoom(nodes: readonly NodeSpace[], replicas: number): void {
  const shortage = findShortage(nodes, replicas);
  if (shortage === undefined) return;
  throw invalidRequest(
    `${shortage} Keep the node running, and add a node or free some space first. Deleted ` +
      "objects free their space after --gc-grace.",
  );
}

/**
 * Describes the lack of room on the remaining nodes, if there is one. Each block has at most one
 * copy on a node, so the room of one large node cannot make up for the others. `dataBytes` is the
 * size of one copy of all blocks, which `nodes` understate if a stopped node is not among them.
 */
export function findShortage(
  nodes: readonly NodeSpace[],
  replicas: number,
  dataBytes = 0,
): string | undefined {
  const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
  const used = nodes.map(({ usedBytes }) => usedBytes);
  const distinctBytes = Math.max(Math.floor(sum(used) / replicas), dataBytes, ...used);
  const remaining = nodes.filter(({ isLeaving }) => !isLeaving);
  const needed = distinctBytes * Math.min(replicas, remaining.length) -
    sum(remaining.map(({ usedBytes }) => usedBytes));
  const room = sum(remaining.map((it) => Math.min(it.roomBytes, distinctBytes - it.usedBytes)));
  if (needed <= room) return undefined;
  return `The remaining nodes would have to take ${formatBytes(needed)}, but have room for only ` +
    `${formatBytes(room)} of it.`;
}

/**
 * Returns a warning if some blocks may exist only on a node that does not answer. Throws
 * InvalidRequest instead unless `mayLoseData` is set. `unreachable` lists the other such nodes.
 */
export function checkLastCopies(
  { absent, total, objects, isPartial }: LossCount,
  unreachable: readonly string[],
  mayLoseData = false,
): string | undefined {
  if (absent === 0) return undefined;
  const places = ["this node", ...unreachable].join(" or ");
  const fact = `No running node has ${absent} of the cluster's ${count(total, "block")}, so ` +
    `${isPartial ? "at least " : ""}${count(objects, "object")} cannot be read without ${places}.`;
  if (mayLoseData) return `${fact} Keep its disks. If it starts again, it hands that data over.`;
  throw invalidRequest(
    `The node does not answer. ${fact} Start it, and repeat this command when it is running, ` +
      "which then moves the data. If it is lost for good, add --lose-data to give up that data.",
  );
}

/** Returns the warning of a removal, which also says if another node now has the address. */
export function joinWarnings(
  warnings: readonly (string | undefined)[],
  { address }: Contact,
  others: readonly NamedNode[],
): string | undefined {
  const successor = others.find((other) => other.address === address && !other.isSilent);
  const notice = successor &&
    `This was the earlier node at ${address}. The one that runs there now stays a ` +
      `member. To remove that one, name its id, ${successor.id.slice(0, 8)}.`;
  return [...warnings, notice].filter(Boolean).join(" ") || undefined;
}

export function drainProblem(address: string, { blocksLeft, waitsFor }: DrainProgress): Problem {
  const state = blocksLeft === null
    ? waitsFor.length > 0 ? "cannot leave yet" : "is counting the blocks that it must hand over"
    : blocksLeft === 0
    ? "has handed over its blocks, and is about to leave"
    : `has ${count(blocksLeft, "block")} left to hand over`;
  return {
    kind: "node-draining",
    subject: address,
    message: `${address} is being removed, and ${state}${describeWaits(waitsFor)}`,
    actions: advise("Keep it running, and keep its data, until it has left"),
    ...(waitsFor.length === 0 && { isExpected: true }),
  };
}

/** Describes a node that no longer serves, as the rest of a sentence that starts "this node". */
export function describeRemoved({ blocksLeft, waitsFor, isComplete }: RemovalProgress): string {
  if (isComplete) return "was removed from its cluster, which has all its data";
  const state = blocksLeft
    ? `has ${count(blocksLeft, "block")} left to hand over`
    : waitsFor.length > 0
    ? "cannot leave yet"
    : "is asking the members that it knows, and those in --bootstrap, whether they need its blocks";
  return `was removed from its cluster, and ${state}${
    describeWaits(waitsFor)
  }. Keep it running, and keep its data`;
}

function describeWaits(waitsFor: readonly string[]): string {
  return waitsFor.length === 0 ? "" : `. It is waiting for ${waitsFor.join(", and for ")}`;
}
