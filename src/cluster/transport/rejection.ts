/** Explains why a running peer rejects this node. Such a peer must not be treated as lost. */

import { PeerError, PeerFault } from "./transport.ts";

/**
 * A route that identifies nodes of protocol 1, because only they answer a GET of it with 404. They
 * derive the cluster key differently, so they answer a hello exactly as a node with another secret
 * does. Sending a hello under their key instead would expose a MAC that is cheap to brute-force.
 */
export const PROTOCOL_2_ROUTE = "/_zs3/nodes/remove";

const REJECTIONS: ReadonlySet<string | undefined> = new Set([
  "secret",
  "protocol",
  "config",
  "oneWay",
  "diverged",
]);

/** Returns the error for a node of protocol 1. */
export function incompatiblePeer(address: string): PeerError {
  return new PeerError(
    "stranger",
    `${address} runs an older version of zs3 that is incompatible with this one: ` +
      "upgrade all remaining nodes and keep their data directories, and the cluster will resume",
    "protocol",
  );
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
