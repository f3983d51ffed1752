/** The endpoints under `/_zs3/` that only cluster nodes have. Replies and errors are JSON. */

import { S3Error } from "../../base/errors.ts";
import type { Handler } from "../../base/http/http_port.ts";
import type { ClusterEndpointName, Log } from "../../base/log.ts";
import { VERSION } from "../../base/version.ts";
import { invalidArgument } from "../protocol/invalid_argument.ts";
import { errorMessage, headersOf, statusOf, toS3Error } from "../protocol/error_reply.ts";
import { jsonReply, type Reply, requireGetOrHead } from "../protocol/reply.ts";
import {
  type AdminRequest,
  COMMAND_HEADER,
  requireAdmin,
  requireLocalOrAdmin,
} from "./admin_request.ts";

/** The parts of a cluster node that the request path uses. */
export interface ClusterView {
  readonly id: string;
  /** Whether the node has joined. This becomes false again while an evicted node rejoins. */
  isReady(): boolean;
  /** Throws ServiceUnavailable unless the node has joined. */
  requireReady(): void;
  isPeerPath(rawPath: string): boolean;
  /** Answers a request of another node. Never rejects. */
  readonly answerPeer: Handler;
  /** Whether copies of blocks are missing and being repaired. */
  isDegraded(): boolean;
  /** Lists all known members, including this node. */
  peers(): readonly Peer[];
  /** Looks up the nodes that hold the block with this BLAKE3 hash. */
  providers(hash: string): Promise<readonly Pick<Peer, "id" | "address">[]>;
  /** Removes the node with this address or id. A live node needs `isForced`. */
  remove(name: string, isForced: boolean): Promise<Removal>;
  /** Returns the reasons not to stop the node with this address or id. */
  findStopObstacles(name: string): Promise<readonly string[]>;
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

const PROVIDERS_PREFIX = "/_zs3/providers/";

const ENDPOINTS: ReadonlyMap<string, ClusterEndpointName> = new Map([
  ["/_zs3/ping", "Ping"],
  ["/_zs3/peers", "Peers"],
  ["/_zs3/nodes/remove", "RemoveNode"],
  ["/_zs3/nodes/safe-to-stop", "SafeToStop"],
]);

/** Answers a request for a cluster admin endpoint. Never rejects. */
export async function answerNodeAdmin(
  view: ClusterView,
  request: AdminRequest,
  log: Log,
): Promise<Reply> {
  const { raw, requestId, progress } = request;
  try {
    return jsonReply(raw, await answer(view, request));
  } catch (cause) {
    const error = progress.error = toS3Error(cause, requestId, log);
    const init = { status: statusOf(error), headers: headersOf(error) };
    return jsonReply(raw, { error: errorMessage(error) }, init);
  }
}

async function answer(view: ClusterView, request: AdminRequest): Promise<unknown> {
  const { raw, rawPath, progress, auth } = request;
  if (view.isPeerPath(rawPath)) throw onlyPost();
  const name = rawPath.startsWith(PROVIDERS_PREFIX) ? "Providers" : ENDPOINTS.get(rawPath);
  if (name === undefined) {
    throw new S3Error("NoSuchKey", { message: "There is no such admin endpoint." });
  }
  progress.operation = name;
  if (name === "RemoveNode") return await removeNode(view, request);
  requireGetOrHead(raw);
  requireLocalOrAdmin(request);
  switch (name) {
    case "Ping": {
      const state = view.isReady() ? "ready" : "joining";
      return {
        id: view.id,
        version: VERSION,
        state,
        health: view.isDegraded() ? "degraded" : "ok",
      };
    }
    case "Peers":
      return view.peers().map(({ id, address, silentMs, state }) => {
        const lastSeen = silentMs === undefined ? null : new Date(auth.clock.now() - silentMs);
        return { id, address, lastSeen, state };
      });
    case "SafeToStop": {
      view.requireReady();
      const obstacles = await view.findStopObstacles(
        new URL(raw.url).searchParams.get("node") ?? "",
      );
      return { isSafe: obstacles.length === 0, obstacles };
    }
    case "Providers":
      return await findProviders(view, rawPath.slice(PROVIDERS_PREFIX.length).toLowerCase());
  }
}

function removeNode(view: ClusterView, request: AdminRequest): Promise<Removal> {
  const { method, headers, url } = request.raw;
  if (method !== "POST") throw onlyPost();
  // A page on another site can make a browser send a POST, but cannot add a custom header.
  if (!headers.has(COMMAND_HEADER)) throw new S3Error("AccessDenied");
  requireAdmin(request);
  const { searchParams } = new URL(url);
  return view.remove(searchParams.get("node") ?? "", searchParams.has("force"));
}

async function findProviders(view: ClusterView, hash: string): Promise<unknown> {
  if (!/^[0-9a-f]{64}$/.test(hash)) {
    const message = "The hash must be a BLAKE3 hash of 64 hex digits.";
    throw invalidArgument(message);
  }
  const providers = await view.providers(hash);
  return { hash, providers: providers.map(({ id, address }) => ({ id, address })) };
}

function onlyPost(): S3Error {
  return new S3Error("MethodNotAllowed", { headers: { allow: "POST" } });
}
