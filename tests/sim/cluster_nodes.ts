/** Creates real cluster nodes for a simulation, with short intervals and grace periods. */

import { ClusterNode } from "../../src/cluster/peers/cluster_node.ts";
import { CLUSTER_RULES, type ClusterRules } from "../../src/cluster/peers/rules.ts";
import type { QuorumTerms } from "../../src/cluster/members/quorum_terms.ts";
import type { VersionClock } from "../../src/cluster/peers/consensus/hybrid_clock.ts";
import { S3Error } from "../../src/base/errors.ts";
import { type NodeId, PeerError, PeerFault } from "../../src/cluster/transport/transport.ts";
import type { Timers } from "../../src/base/async/timers.ts";
import type { OpenNode } from "./sim_cluster.ts";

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
  /** Overrides for the node's rules, for mutation tests. */
  readonly rules?: Partial<ClusterRules>;
  /** An override for the version clock, for mutation tests. */
  readonly makeVersions?: (timers: Timers, node: NodeId) => VersionClock;
}

export function clusterNodes(
  { times, rules, makeVersions }: ClusterNodesOptions = {},
): OpenNode {
  return async ({ contact, content, transport, timers, random, bootstrap }, fail) => {
    const node = await ClusterNode.open({
      ...SIM_TIMES,
      ...times,
      ...(makeVersions && { versions: makeVersions(timers, contact.id) }),
      self: contact,
      content,
      ledgerDatabase: content.ledgerDatabase,
      transport,
      timers,
      random,
      bootstrap,
      terms: SIM_TERMS,
      rules: { ...CLUSTER_RULES, ...rules },
      onFault: (_what, error) => {
        if (!isOthersFault(error)) fail(error);
      },
    });
    return {
      store: node.store,
      handler: (from, message) => node.handle(from, message),
      isReady: () => node.isReady,
      describe: () => JSON.stringify(node.status()),
    };
  };
}

/**
 * Returns whether a network or peer failure can explain the error. Any other error is a bug in the
 * node.
 */
function isOthersFault(error: unknown): boolean {
  return error instanceof PeerError || error instanceof PeerFault || error instanceof S3Error;
}
