/** Creates real cluster nodes for a simulation, with short intervals and grace periods. */

import { ClusterNode } from "../../src/cluster/peers/cluster_node.ts";
import type { ClusterNodeOptions } from "../../src/cluster/peers/node_parts.ts";
import { CLUSTER_RULES, type ClusterRules } from "../../src/cluster/peers/rules.ts";
import type { QuorumTerms } from "../../src/cluster/members/quorum_terms.ts";
import { RELAY_KIND } from "../../src/cluster/members/relay.ts";
import type { VersionClock } from "../../src/cluster/peers/records/hybrid_clock.ts";
import type { NodeStorage } from "../../src/cluster/blocks/placement/layout.ts";
import { S3Error } from "../../src/base/errors.ts";
import { type NodeId, PeerError, PeerFault } from "../../src/cluster/transport/transport.ts";
import type { Timers } from "../../src/base/async/timers.ts";
import type { NodeParts, OpenNode } from "./sim_cluster.ts";

export const SIM_TERMS: QuorumTerms = { replicas: 3, writeQuorum: 2, readQuorum: 2 };

export const SIM_TIMES = {
  discoveryMs: 0,
  gossipIntervalMs: 1_000,
  gcGraceMs: 30_000,
  goneAfterMs: 60_000,
  tombstoneAgeMs: 120_000,
} as const;

export type SimTimes = { readonly [Name in keyof typeof SIM_TIMES]: number };

export interface ClusterNodesOptions {
  readonly times?: Partial<SimTimes>;
  readonly zoneOf?: (address: string) => string;
  /** The node of another release. */
  readonly Node?: typeof ClusterNode;
  readonly terms?: QuorumTerms;
  /** Whether each machine has the same capacity and no zone until its first restart. */
  readonly startsUniform?: boolean;
  /** Whether the nodes refuse to forward calls. */
  readonly refusesRelay?: boolean;
  /** Returns the options that replace the usual ones of a starting node. */
  readonly settingsOf?: (parts: NodeParts) => Partial<ClusterNodeOptions>;
  /** Modifies each started node, for mutation tests. */
  readonly tamper?: (node: ClusterNode, content: NodeParts["content"]) => void;
  /** Whether copies of a disk look like the original, for mutation tests. */
  readonly hidesClones?: boolean;
  /** Overrides for the node's rules, for mutation tests. */
  readonly rules?: Partial<ClusterRules>;
  /** An override for the version clock, for mutation tests. */
  readonly makeVersions?: (timers: Timers, node: NodeId) => VersionClock;
}

export function clusterNodes(
  {
    times,
    terms = SIM_TERMS,
    startsUniform,
    rules,
    makeVersions,
    refusesRelay,
    hidesClones,
    zoneOf,
    Node = ClusterNode,
    tamper,
    settingsOf,
  }: ClusterNodesOptions = {},
): OpenNode {
  const started = new Set<string>();
  return async (parts, fail) => {
    const { contact, content, transport, timers, random, bootstrap } = parts;
    const isUniform = startsUniform === true && !started.has(contact.address);
    started.add(contact.address);
    const node = await Node.open({
      ...SIM_TIMES,
      ...times,
      ...(makeVersions && { versions: makeVersions(timers, contact.id) }),
      self: contact,
      origin: { directory: hidesClones ? "" : contact.address, path: "" },
      content,
      ledgerDatabase: content.ledgerDatabase,
      transport,
      timers,
      random,
      bootstrap,
      terms,
      describe: () => ({ totalBytes: 1e12, freeBytes: 1e12 }),
      describeStorage: () =>
        isUniform ? { zone: "", totalBytes: 1e12 } : {
          ...storageOf(contact.id),
          ...(zoneOf && { zone: zoneOf(contact.address) }),
        },
      rules: { ...CLUSTER_RULES, ...rules },
      onFault: (_what, error) => {
        if (!isOthersFault(error)) fail(error);
      },
      ...settingsOf?.(parts),
    });
    tamper?.(node, content);
    return {
      peer: node,
      store: node.store,
      handler: (from, message) =>
        refusesRelay && message.kind === RELAY_KIND
          ? Promise.reject(new PeerFault("unknownKind", "unknown message kind"))
          : node.handle(from, message),
      isReady: () => node.isReady,
      describe: () => JSON.stringify(node.status()),
    };
  };
}

/** Derives a capacity from a node's id, and for half of the nodes one of two zones. */
export function storageOf(id: NodeId): NodeStorage {
  const digit = parseInt(id.slice(-1), 16);
  return { zone: ["", "", "a", "b"][digit % 4] ?? "", totalBytes: (2 + (digit >> 2)) * 1e12 };
}

/**
 * Returns whether a network or peer failure can explain the error. Any other error is a bug in the
 * node.
 */
function isOthersFault(error: unknown): boolean {
  return error instanceof PeerError || error instanceof PeerFault || error instanceof S3Error;
}
