/** Explains why a running peer rejects this node. Such a peer must not be treated as lost. */

import { PeerError, PeerFault } from "./transport.ts";

/**
 * A route that identifies the releases before 0.9.0, because only they answer a GET of it with 404.
 * Their handshake does not differ from that of 0.9.0, or for 0.1.0 from that with another secret.
 */
export const RELEASE_PROBE_ROUTE = "/_zs3/nodes/drain";

const REJECTIONS: ReadonlySet<string | undefined> = new Set([
  "secret",
  "protocol",
  "config",
  "oneWay",
  "diverged",
]);

/** Describes a running node that is older than the previous release, and what to do about it. */
export function describeOlderNode(address: string): string {
  return `${address} runs a release before 0.9.0, and a running cluster mixes only with the ` +
    "previous release. Upgrade all nodes to 0.9.0 first, or stop all nodes and upgrade them together";
}

/** Returns whether a call was answered by another node of the cluster than the intended one. */
export function isOtherNode(error: unknown): boolean {
  return error instanceof PeerError && error.reason === "otherNode";
}

/** Returns the error's message if it shows that a running peer rejects this node. */
export function findRejection(error: unknown): string | undefined {
  const hasCode = error instanceof PeerError || error instanceof PeerFault;
  return hasCode && REJECTIONS.has(error.code) ? error.message : undefined;
}
