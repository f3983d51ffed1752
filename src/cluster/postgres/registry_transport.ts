/**
 * Wraps a transport so that calls agree with the database:
 *
 * - A node works only with nodes whose heartbeat it has seen arrive in its own database, because a
 *   copy of the database lists the nodes of the original cluster too.
 * - If a node is not at its known address, the call is retried once at its new one.
 */

import { sleep, type Timers } from "../../base/async/timers.ts";
import { ignoreUnavailable, succeeds } from "../members/unavailable.ts";
import {
  type Contact,
  type NodeId,
  PeerError,
  type Reply,
  type Transport,
} from "../transport/transport.ts";
import { HEARTBEAT_MS, type Registry } from "./registry.ts";

const POLL_MS = 200;

export function registryTransport(
  inner: Transport,
  registry: Pick<Registry, "refresh" | "hasReported" | "nodes">,
  timers: Timers,
): Transport {
  /** The heartbeat requests that are in progress or were answered. A failed one is repeated. */
  const requests = new Map<NodeId, Promise<void>>();
  let refreshing: Promise<void> | undefined;
  const hasArrived = async ({ id, address }: Contact): Promise<boolean> => {
    if (!await succeeds(registry.refresh()) && !registry.hasReported(id)) {
      throw new PeerError("failed", `the database cannot be reached to check ${address}`);
    }
    return registry.hasReported(id);
  };
  const requestHeartbeat = async (to: Contact, timeoutMs: number): Promise<void> => {
    const endMs = timers.elapsed() + timeoutMs;
    const request = (): Promise<Reply> =>
      inner.call(to, { kind: "node.moved", data: {} }, Math.max(POLL_MS, endMs - timers.elapsed()));
    if ((await request()).data["hasReported"] !== true) {
      // The node is still starting, and is about to write its first heartbeat.
      const lateMs = timers.elapsed() + 2 * HEARTBEAT_MS;
      while (!await hasArrived(to) && timers.elapsed() < lateMs) await sleep(timers, POLL_MS);
    } else if (!await hasArrived(to)) {
      // Two heartbeats in the same millisecond cannot be told apart.
      await sleep(timers, POLL_MS);
      await request();
      await hasArrived(to);
    }
  };
  const call: Transport["call"] = async (to, message, timeoutMs) => {
    if (!registry.hasReported(to.id)) {
      await requests.getOrInsertComputed(to.id, () => requestHeartbeat(to, timeoutMs))
        .catch((error) => (requests.delete(to.id), Promise.reject(error)));
    }
    if (registry.hasReported(to.id)) return await inner.call(to, message, timeoutMs);
    throw new PeerError("unreachable", `${to.address} uses another copy of the database`);
  };
  return {
    identify: (address, timeoutMs) => inner.identify(address, timeoutMs),
    sendsClearText: (to) => inner.sendsClearText?.(to) ?? false,
    call: (to, message, timeoutMs) =>
      call(to, message, timeoutMs).catch(async (error) => {
        const reason = error instanceof PeerError && error.reason;
        if (reason !== "unreachable" && reason !== "otherNode") throw error;
        refreshing ??= registry.refresh().finally(() => refreshing = undefined);
        await refreshing.catch(ignoreUnavailable);
        const now = registry.nodes.find(({ id }) => id === to.id);
        if (now === undefined || now.address === to.address) throw error;
        return await call(now, message, timeoutMs);
      }),
  };
}
