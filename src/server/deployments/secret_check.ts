/**
 * Finds the nodes of a PostgreSQL cluster that have another secret. A node must not start next to
 * them, because it would encrypt the shared credentials with its own, and lock their users out.
 */

import { sleep, systemTimers } from "../../base/async/timers.ts";
import { LIMITS } from "../../base/limits.ts";
import { VIEW_CALL_MS } from "../../cluster/members/peers.ts";
import { ignoreUnavailable, notReady } from "../../cluster/members/unavailable.ts";
import type { Registry } from "../../cluster/postgres/registry.ts";
import { PeerError } from "../../cluster/transport/transport.ts";
import type { PeerPort } from "./peer_port.ts";

const RETRY_MS = 1_000;

/** Returns the error with which a handshake with the node at `address` fails, if it does. */
export async function findHandshakeError(
  port: PeerPort,
  address: string,
  timeoutMs = VIEW_CALL_MS,
): Promise<PeerError | undefined> {
  try {
    await port.transport.identify(address, timeoutMs);
    return undefined;
  } catch (error) {
    ignoreUnavailable(error);
    return error instanceof PeerError ? error : undefined;
  }
}

/**
 * Waits until no serving node has another secret. A waiting node writes no heartbeat, so it does
 * not hold up the others. `onWait` receives the rest of a sentence that starts with "this node".
 */
export async function awaitSameSecret(
  port: PeerPort,
  registry: Registry,
  signal: AbortSignal,
  onWait: (obstacle: string) => void,
): Promise<void> {
  for (;;) {
    const serving = registry.nodes.filter(({ id, isRemoved, silentMs }) =>
      id !== port.self.id && !isRemoved && silentMs < LIMITS.nodeUnreachableMs
    ).map(({ address }) => address);
    const errors = await Promise.all(serving.map((address) => findHandshakeError(port, address)));
    const refusing = serving.filter((_, index) => errors[index]?.code === "secret");
    if (signal.aborted) throw notReady();
    if (refusing.length === 0) return;
    onWait(`is waiting, because its secret differs from that of ${refusing.join(", ")}`);
    await sleep(systemTimers, RETRY_MS, signal);
    if (signal.aborted) throw notReady();
    await registry.refresh().catch(ignoreUnavailable);
  }
}
