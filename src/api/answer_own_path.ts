/** Answers the paths under `/_zs3/` from the table in own_paths.ts. */

import { S3Error } from "../base/errors.ts";
import type { Handler } from "../base/http/http_port.ts";
import { isHealthCheck } from "./admin/health.ts";
import { type Endpoint, ENDPOINTS, noSuchEndpoint, type OwnRequest } from "./own_paths.ts";
import { errorMessage, headersOf, statusOf } from "./protocol/error_reply.ts";
import { jsonReply, Reply, requireGetOrHead } from "./protocol/reply.ts";
import { findConsoleDecision } from "./s3/cors.ts";
import type { Exchange } from "./s3/request_log.ts";
import type { ServerState } from "./server_state.ts";

export const OWN_PREFIX = "/_zs3/";
export const ZIP_PATH = `${OWN_PREFIX}zip`;
const NOT_TESTING = "The testing API exists only if the server is started with --testing.";

/** Returns whether the path addresses an object under the host name of a bucket. */
export function yieldsToBucket(state: ServerState, rawPath: string): boolean {
  const endpoint = findEndpoint(state, rawPath);
  return endpoint === undefined || endpoint.yieldsToBucket === true;
}

/** Makes the request's errors `{"error": MESSAGE, "code": CODE}`, with S3's code and status. */
export function useJsonErrors({ raw, progress }: Exchange): void {
  progress.replyToError = (error) => {
    const init = { status: statusOf(error), headers: headersOf(error) };
    return jsonReply(
      raw,
      { error: errorMessage(error), code: error.code, marks: error.marks },
      init,
    );
  };
}

/** `handle` is the server's handler, for requests that an endpoint makes on its caller's behalf. */
export function answerOwnPath(
  state: ServerState,
  exchange: Exchange,
  rawPath: string,
  handle: Handler,
): Promise<Reply> {
  const { services, admin } = state;
  const cluster = admin?.cluster;
  const endpoint = findEndpoint(state, rawPath);
  if (endpoint === undefined) throw cluster?.isPeerPath(rawPath) ? onlyPost() : noSuchEndpoint();

  const configured = admin?.keyring ?? services.keyring;
  // The identities of IAM are in the store, which a node cannot read until it has joined.
  const keyring = cluster?.isReady() === false ? configured : services.keyring;
  return answerEndpoint(endpoint, {
    ...exchange,
    rawPath,
    state,
    handle,
    services: { ...services, keyring },
    auth: { keyring: configured, clock: services.clock, region: services.signedRegion },
  });
}

function findEndpoint({ admin }: ServerState, rawPath: string): Endpoint | undefined {
  const given = rawPath.slice(OWN_PREFIX.length);
  const found = ENDPOINTS.find(({ path }) =>
    path.endsWith("/") ? given.startsWith(path) : given === path
  );
  return found?.onlyWith === "cluster" && admin?.cluster === undefined ? undefined : found;
}

async function answerEndpoint(endpoint: Endpoint, request: OwnRequest): Promise<Reply> {
  const { raw, progress, services, state } = request;
  if (endpoint.onlyWith === "testing" && state.testing === undefined) {
    throw new S3Error("NoSuchKey", { message: NOT_TESTING });
  }
  progress.operation = endpoint.name;
  progress.cors = findConsoleDecision(raw, services.console);
  // Only the console's preflight is answered. The dispatcher adds the other CORS headers.
  if (raw.method === "OPTIONS" && progress.cors !== undefined) {
    const names = raw.headers.get("access-control-request-headers") ?? "";
    return new Reply(null, { headers: { "access-control-allow-headers": names } });
  }
  if (endpoint.needsStore) state.admin?.cluster?.requireReady();
  if (endpoint.method === "POST" && raw.method !== "POST") throw onlyPost();
  const isProbe = isHealthCheck({ method: raw.method, rawPath: request.rawPath });
  if (endpoint.method === "GET" && !isProbe) requireGetOrHead(raw);
  const answer = await endpoint.run(request);
  return answer instanceof Reply ? answer : jsonReply(raw, answer);
}

function onlyPost(): S3Error {
  return new S3Error("MethodNotAllowed", { headers: { allow: "POST" } });
}
