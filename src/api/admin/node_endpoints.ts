/** The endpoints under `/_zs3/` that only cluster nodes have. Replies and errors are JSON. */

import { invalidArgument } from "../../base/errors.ts";
import type { RequestInfo } from "../../base/http/http_port.ts";
import { VERSION } from "../../base/version.ts";
import type { AdminRequest } from "./admin_request.ts";

/** The parts of a cluster node that the request path uses. */
export interface ClusterView {
  readonly id: string;
  /** Whether the node has joined. This becomes false again while an evicted node rejoins. */
  isReady(): boolean;
  /** Throws ServiceUnavailable unless the node has joined. */
  requireReady(): void;
  isPeerPath(rawPath: string): boolean;
  /** Answers a request of another node. Never rejects. */
  readonly answerPeer: (
    request: Request,
    info: Pick<RequestInfo, "remoteAddr" | "completed">,
  ) => Promise<Response>;
  /** Whether copies of blocks are missing and being repaired. */
  isDegraded(): boolean;
  /** Lists all known members, including this node. */
  peers(): readonly Peer[];
  /** Looks up the nodes that hold the block with this BLAKE3 hash. */
  providers(hash: string): Promise<readonly Pick<Peer, "id" | "address">[]>;
  /** Removes the node with this address or id. A live node needs `isForced`. */
  remove(name: string, isForced: boolean): Promise<Removal>;
  /** Checks whether the node with this address or id may be stopped. */
  checkStop(name: string): Promise<StopVerdict>;
  /** Accepts restored or incomplete metadata. Returns the conditions that this has ended. */
  confirm?(isForced: boolean): Promise<readonly string[]>;
}

interface StopVerdict {
  /** The reasons not to stop the node. */
  readonly obstacles: readonly string[];
  /** The checks that have passed or had to be skipped. */
  readonly checked: readonly string[];
}

interface Removal {
  /** The id of the removed node. */
  readonly removed: string;
  /** A risk to the data that the operator must know about. */
  readonly warning?: string | undefined;
}

interface Peer {
  readonly id: string;
  readonly address: string;
  /** The time since the last contact, or undefined if there was none since this node started. */
  readonly silentMs: number | undefined;
  readonly state: string;
}

export function ping(view: ClusterView): object {
  return {
    id: view.id,
    version: VERSION,
    state: view.isReady() ? "ready" : "joining",
    health: view.isDegraded() ? "degraded" : "ok",
  };
}

export function listPeers(view: ClusterView, { services }: AdminRequest): object[] {
  return view.peers().map(({ id, address, silentMs, state }) => {
    const lastSeen = silentMs === undefined ? null : new Date(services.clock.now() - silentMs);
    return { id, address, lastSeen, state };
  });
}

export async function checkStop(view: ClusterView, { raw }: AdminRequest): Promise<object> {
  view.requireReady();
  const name = new URL(raw.url).searchParams.get("node") ?? "";
  const { obstacles, checked } = await view.checkStop(name);
  return { isSafe: obstacles.length === 0, obstacles, checked };
}

export function remove(view: ClusterView, { raw }: AdminRequest): Promise<Removal> {
  const { searchParams } = new URL(raw.url);
  return view.remove(searchParams.get("node") ?? "", searchParams.has("force"));
}

export async function confirm(view: ClusterView, { raw }: AdminRequest): Promise<object> {
  return { confirmed: await view.confirm?.(new URL(raw.url).searchParams.has("force")) ?? [] };
}

/** Lists the nodes that hold the block whose hash ends the path. */
export async function locate(view: ClusterView, { rawPath }: AdminRequest): Promise<object> {
  const hash = rawPath.slice("/_zs3/providers/".length).toLowerCase();
  if (!/^[0-9a-f]{64}$/.test(hash)) {
    throw invalidArgument("The hash must be a BLAKE3 hash of 64 hex digits.");
  }
  const providers = await view.providers(hash);
  return { hash, providers: providers.map(({ id, address }) => ({ id, address })) };
}
