/**
 * Lets a node claim its S3 port from the default console of another node on this machine. The
 * console sends a challenge, and moves if the node answers it with a MAC under the cluster key. A
 * challenge is valid once, so another program that held the port cannot replay an answer.
 */

import type { IncomingMessage } from "node:http";
import { sleep, systemTimers } from "../../base/async/timers.ts";
import { splitUrl } from "../../base/http/incoming_request.ts";
import { openRequest } from "../../base/http/open_request.ts";
import { isFromThisMachine } from "../../base/http/this_machine.ts";
import type { ProofKey } from "../../cluster/transport/proof_key.ts";
import type { Config } from "../config/config.ts";
import { clusterKey } from "../config/cluster_key.ts";
import { baseUrl } from "../log/banner.ts";
import { isPortTaken, type OpenPort } from "./listen.ts";

const PATH = "/_zs3/claim-port";
const CHALLENGE_HEADER = "x-zs3-challenge";
const PROOF_HEADER = "x-zs3-proof";
const CLAIM_MS_MAX = 5_000;
const RETRY_MS = 50;

/**
 * Returns the console's handler for the paths below `/_zs3/`, which calls `move` for a valid claim.
 */
export function answerClaims(
  config: Config,
  move: () => Promise<void>,
): (request: Request, remote: Deno.NetAddr) => Promise<Response> {
  let challenge = crypto.randomUUID();
  let key: ProofKey | undefined;
  return async (request, remote) => {
    // A peer that expects a node on this port takes 503 as a reason to try again.
    if (splitUrl(request.url).rawPath !== PATH) return new Response(null, { status: 503 });
    if (request.method !== "POST" || !isFromThisMachine(request, remote)) {
      return new Response(null, { status: 403 });
    }
    const proof = request.headers.get(PROOF_HEADER);
    if (proof === null) {
      return new Response(null, { status: 401, headers: { [CHALLENGE_HEADER]: challenge } });
    }
    key ??= clusterKey(config);
    if (!key.isProof(proof, "port", [challenge])) return new Response(null, { status: 403 });
    challenge = crypto.randomUUID();
    await move();
    return new Response(null, { status: 204 });
  };
}

/** Repeats `open` while the port is being released. Throws its error if the holder refuses. */
export async function claimPort(config: Config, open: () => Promise<OpenPort>): Promise<OpenPort> {
  const signal = AbortSignal.timeout(CLAIM_MS_MAX);
  const url = new URL(PATH, baseUrl(config, config.port));
  const key = clusterKey(config);
  for (;;) {
    // A connection fails if the console has just closed, or has not begun to listen.
    const isRefused = await sendClaim(url, key, signal).then((hasMoved) => !hasMoved, () => false);
    try {
      return await open();
    } catch (error) {
      if (isRefused || signal.aborted || !isPortTaken(error)) throw error;
    }
    await sleep(systemTimers, RETRY_MS);
  }
}

/** Returns whether the holder of the port has agreed to release it. */
async function sendClaim(url: URL, key: ProofKey, signal: AbortSignal): Promise<boolean> {
  const challenge = (await post(url, {}, signal)).headers[CHALLENGE_HEADER];
  if (typeof challenge !== "string") return false;
  const proof = key.prove("port", [challenge]);
  return (await post(url, { [PROOF_HEADER]: proof }, signal)).statusCode === 204;
}

/** Accepts any certificate, because certificates rarely name the loopback address. */
function post(
  url: URL,
  headers: Record<string, string>,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const options = { method: "POST", headers, signal, agent: false, rejectUnauthorized: false };
  return new Promise((resolve, reject) => {
    openRequest(url, options).on("error", reject).on("response", (response) => {
      resolve(response.on("error", reject).resume());
    }).end();
  });
}
