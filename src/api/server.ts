/**
 * The entry point of every request. `dispatch` selects the API, and `respond` completes and logs
 * the response.
 */

import { accepts } from "@std/http/negotiation";
import { STATUS_CODE } from "@std/http/status";
import { describeRequest, type Exchange, findLength, type Progress } from "./s3/request_log.ts";
import { findClaimedKey } from "./s3/claimed_key.ts";
import { systemClock } from "../base/async/clock.ts";
import { senderOf } from "../base/http/client_address.ts";
import { BodyMemory } from "./admission/body_memory.ts";
import { type ConsoleAddress, isFromConsole } from "./protocol/console_address.ts";
import { HealthCheck, isHealthCheck } from "./admin/health.ts";
import type { Handler, RequestInfo } from "../base/http/http_port.ts";
import { authorityOf, openIncomingRequest, splitUrl } from "../base/http/incoming_request.ts";
import { S3Error } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import { MainThreadNeeded, needMainThread } from "../base/main_thread_needed.ts";
import { isCache } from "../store/quota.ts";
import { ReplyMemory } from "./admission/reply_memory.ts";
import { RequestBatches } from "./admission/request_batches.ts";
import { UnsignedForms } from "./admission/unsigned_forms.ts";
import { UserRequests } from "./admission/user_shares.ts";
import { ADMIN_PREFIX, KMS_PREFIX, METRICS_PATH } from "./minio/admin_path.ts";
import { createRequestIds, Reply } from "./protocol/reply.ts";
import { addCorsHeaders, findConsoleDecision } from "./s3/cors.ts";
import { errorReply, statusOf, toS3Error } from "./protocol/error_reply.ts";
import { bucketOfHost } from "./s3/recognize.ts";
import {
  foreignHost,
  hasForeignHost,
  refuseForeignPage,
  restrictForeignUse,
} from "./s3/web_pages.ts";
import { serveWebsite } from "./s3/website/website.ts";
import { applyListenerWorkarounds } from "./listener_workarounds.ts";
import { withImpliedDomain } from "./localstack/hosts.ts";
import { mayBeSqsCall } from "./localstack/sqs/recognize.ts";
import type { SqsUpstream } from "./localstack/sqs/sqs_upstream.ts";
import { isLocalBucketHost } from "./local_hosts.ts";
import { isObjectRequest, isProbe } from "./shared_paths.ts";
import type { ServerOptions, ServerState } from "./server_state.ts";
import {
  answerOwnPath,
  OWN_PREFIX,
  useJsonErrors,
  yieldsToBucket,
  ZIP_PATH,
} from "./answer_own_path.ts";
import { withAddressingHint } from "./addressing_hint.ts";
import { SHARE_PREFIX } from "./auth/shared_link.ts";
import { answerS3 } from "./answer_s3.ts";

/** Matches the URLs of zs3's own endpoints, MinIO's health and admin APIs, and S3 Control. */
const OTHER_APIS = /^[^/]*\/\/[^/]*\/(?:_zs3|minio|v20180820)\//;

/** Returns the request handler. It never rejects, except with MainThreadNeeded in a worker. */
export function createServer(options: ServerOptions): Handler {
  const nextId = createRequestIds(options.services.random);
  const { load, requestsMax = LIMITS.requestsMax } = options;
  const memory = new BodyMemory(options.bodyMemoryBytesMax ?? LIMITS.bodyMemoryBytesMax, load);
  const users = new UserRequests(requestsMax, load?.userRequests);
  const forms = new UnsignedForms(requestsMax);
  const { isStarted, cluster } = options.admin ?? {};
  const health = new HealthCheck(
    options.services.store,
    undefined,
    isStarted,
    cluster?.answerProbe,
  );
  const batches = new RequestBatches(requestsMax);
  const replies = new ReplyMemory(options.services.staging);
  const state = { ...options, batches, memory, replies, users, forms, health };
  if (options.services.settings.localstack !== undefined) {
    return (request, info) => {
      const domains = withImpliedDomain(state.domains, request);
      return respond({ ...state, domains }, request, info, nextId());
    };
  }
  if (!options.hasLocalHosts) return (request, info) => respond(state, request, info, nextId());
  const virtualHosted = { ...state, domains: [...state.domains, "localhost"] };
  return async (request, info) => {
    // If the lookup fails, so does the request's own, which reports the error.
    const isBucket = await isLocalBucketHost(request, state.services.store).catch(() => true);
    return await respond(isBucket ? virtualHosted : state, request, info, nextId());
  };
}

/** Selects the API that answers. A `Response` is sent as it is, and is not logged. */
function dispatch(state: ServerState, exchange: Exchange): Response | Promise<Reply | Response> {
  const { services, admin, workerHandles, websiteDomains = [] } = state;
  const { raw, info } = exchange;

  // 1. Websites. A browser treats a host name as one site and runs the scripts of its pages, so
  // nothing else may be served under the host name of a website.
  const bucket = websiteDomains.length > 0
    ? bucketOfHost(authorityOf(raw), websiteDomains)
    : undefined;
  if (bucket !== undefined) {
    if (workerHandles !== undefined) needMainThread();
    if (admin?.cluster?.isReady() === false) return new Response(null, { status: 503 });
    const admit = () => state.users.admit({ kind: "anonymous" }, info.completed);
    return serveWebsite({ ...state, ...exchange, bucket, admit });
  }

  // 2. SQS, which applies the rule of the next step itself, to report it in its own format.
  if (state.openSqs !== undefined && mayBeSqsCall(raw)) {
    return dispatchSqs(state, exchange, state.openSqs());
  }

  // 3. With the default credentials, every API refuses a host name that could be rebound.
  if (services.usesDefaultKeys && hasForeignHost(raw.url, state.domains)) {
    refuseForeignHost(state, exchange);
  }

  // 4. IAM, STS and S3, which share authentication and admission. IAM and STS are the operation
  // "Action" in the table of operations.
  if (!OTHER_APIS.test(raw.url)) return answerS3(state, exchange, false);

  // 5. The requests between nodes, which the transport authenticates with the cluster secret.
  if (workerHandles !== undefined) needMainThread();
  const cluster = admin?.cluster;
  if (cluster !== undefined && isPeerRequest(state, raw)) return cluster.answerPeer(raw, info);

  // 6. The other APIs.
  return answerOtherApi(state, exchange);
}

async function dispatchSqs(
  state: ServerState,
  exchange: Exchange,
  upstream: Promise<SqsUpstream>,
): Promise<Reply | Response> {
  const { answerSqs } = await import("./answer_sqs.ts");
  const result = await answerSqs(state, exchange, await upstream);
  if (result instanceof Reply) return result;
  return await dispatch({ ...state, openSqs: undefined }, { ...exchange, raw: result });
}

/** Throws AccessDenied, except for load balancers and nodes, which may use any name. */
function refuseForeignHost(state: ServerState, exchange: Exchange): void {
  const { raw, requestId, progress } = exchange;
  const request = openIncomingRequest(raw, requestId);
  if (isProbe(request) || isPeerRequest(state, raw)) return;
  // The clients of IAM and STS need the error in their own format.
  if (request.rawPath === "/") progress.address = { kind: "service" };
  if (request.rawPath.startsWith(OWN_PREFIX)) useJsonErrors(exchange);
  throw foreignHost();
}

/** Browsers send an Origin with every POST, and nodes never do. */
function isPeerRequest({ admin }: ServerState, { method, url, headers }: Request): boolean {
  return method === "POST" && admin?.cluster?.isPeerPath(splitUrl(url).rawPath) === true &&
    !headers.has("origin");
}

/** Answers a path of zs3's own API, MinIO's APIs or S3 Control, unless it addresses an object. */
async function answerOtherApi(state: ServerState, exchange: Exchange): Promise<Reply> {
  const { services, admin } = state;
  const { raw, requestId } = exchange;
  const url = splitUrl(raw.url);
  const hostBucket = bucketOfHost(authorityOf(raw), state.domains);
  const isOwnPath = url.rawPath.startsWith(OWN_PREFIX);
  const isObject = isOwnPath
    ? hostBucket !== undefined && yieldsToBucket(state, url.rawPath)
    : admin?.cluster?.isReady() !== false && await isObjectRequest(raw, hostBucket, services.store);
  if (isObject) return await answerS3(state, exchange, false);
  const handle: Handler = (raw, info) =>
    respond(state, raw, info, createRequestIds(services.random)());
  if (url.rawPath.startsWith(SHARE_PREFIX)) {
    // The token takes the place of the next check, which would refuse a shared page's stylesheet.
    return await (await import("./share/answer_link.ts")).answerLink(state, exchange, handle);
  }

  if (isOwnPath) useJsonErrors(exchange);
  // A bucket's CORS rules do not apply here, so one check covers all routes. The console's form for
  // a ZIP file hides its origin. That form only starts a download, and each object is checked.
  const isHarmless = url.rawPath === ZIP_PATH || isHealthCheck({ method: raw.method, ...url });
  if (services.usesDefaultKeys && !isHarmless) {
    const cors = findConsoleDecision(raw, services.console);
    const request = openIncomingRequest(raw, requestId);
    refuseForeignPage(request, cors, state.websiteDomains, { isForBucket: false });
  }

  if (isOwnPath) return await answerOwnPath(state, exchange, url.rawPath, handle);
  if (isHealthCheck({ method: raw.method, ...url })) {
    exchange.progress.operation = "Health";
    return await state.health.answer({ method: raw.method, ...url });
  }
  if (url.rawPath.startsWith(ADMIN_PREFIX) || url.rawPath.startsWith(KMS_PREFIX)) {
    // The module is imported on first use, because most servers never get such a request.
    const { answerAdmin } = await import("./minio/answer_admin.ts");
    return await answerAdmin(state, exchange);
  }
  if (METRICS_PATH.test(url.rawPath)) {
    const { answerMetrics } = await import("./minio/answer_metrics.ts");
    return await answerMetrics(state, exchange);
  }
  return await answerS3(state, exchange, true);
}

/** Dispatches a request, converts any error to a reply, and logs the result. */
async function respond<Own>(
  state: ServerState,
  raw: Request,
  info: RequestInfo<Own>,
  requestId: string,
): Promise<Response | Own> {
  const { log, accessLogs, usesDefaultKeys } = state.services;
  // The clock of `--testing` jumps, which would distort the times and durations in the log.
  const clock = state.testing === undefined ? state.services.clock : systemClock;
  const timeMs = clock.now();
  const { remoteAddr: { hostname: address }, tlsVersion } = info;
  const { trustedProxies = [], isTls: isSecure = false } = state;
  const sender = senderOf(raw, { address, isSecure, tlsVersion }, trustedProxies);
  const progress: Progress = { sender };
  const exchange = { raw, info, requestId, progress };
  let reply: Reply | Response;
  try {
    reply = await dispatch(state, exchange);
    if (reply instanceof Reply && reply.isLarge) {
      reply = await state.replies.hold(reply, info.completed, raw.method !== "GET");
    }
  } catch (cause) {
    reply = answerError(state, exchange, await withAddressingHint(state, exchange, cause));
  }
  if (!(reply instanceof Reply)) return reply;
  const { headers } = reply;
  headers["x-amz-request-id"] = requestId;
  const isCacheable = raw.method === "GET" || raw.method === "HEAD";
  if (isCacheable || progress.cors !== undefined) addCorsHeaders(headers, progress.cors);
  if (usesDefaultKeys) restrictForeignUse(exchange, reply);
  const delay = applyListenerWorkarounds(exchange, reply);
  if (delay !== undefined) await delay;
  // Prefers the parsed headers, because the first access to `raw.headers` costs 1 µs.
  const sent = progress.headers ?? raw.headers;
  const measured = {
    requestId,
    timeMs,
    durationMs: clock.now() - timeMs,
    method: raw.method,
    receivedBytes: findLength(sent.get("content-length")),
    isConsole: (sent.has("origin") || sent.has("sec-fetch-site")) &&
      isFromConsole(raw, state.services.console),
  };
  const record = describeRequest(measured, progress, reply);
  log.request(record);
  // A failure is reported in the body of the response.
  reply.pending?.then(
    () => log.lateSuccess?.({ ...record, durationMs: clock.now() - timeMs }),
    () => {},
  );
  state.testing?.recorder.finish(requestId, reply.status);
  if (accessLogs.isUsed) {
    const access = { record, request: raw, replyHeaders: headers };
    const { copySource } = progress;
    accessLogs.add(access, info.completed, { copySource, deleted: reply.deleted });
  }
  return reply.toResponse(info.createResponse);
}

function answerError(
  state: ServerState,
  { raw, requestId, progress }: Exchange,
  cause: unknown,
): Reply {
  const isForMainThread = cause instanceof MainThreadNeeded;
  if (isForMainThread && !raw.bodyUsed) throw cause;
  // A request whose body has been read cannot be forwarded to the main thread, but its retry can.
  const error = isForMainThread
    ? new S3Error("SlowDown", { cause })
    : toS3Error(cause, requestId, state.services.log);
  progress.error = error;
  progress.isCacheRefusal = isCacheRefusal(state, progress, error);
  if (progress.caller?.kind !== "signed") {
    progress.claimedKey = findClaimedKey(raw, state.services.keyring, error.code);
  }
  progress.cors ??= findConsoleDecision(raw, state.services.console);
  if (progress.replyToError !== undefined) return progress.replyToError(error);
  const console = findConsole(raw, progress, state.services.console);
  if (console !== undefined) {
    return new Reply(null, { status: STATUS_CODE.SeeOther, headers: { location: console } });
  }
  const resource = splitUrl(raw.url).rawPath;
  const isAction = progress.address?.kind === "service" &&
    (raw.method === "POST" || /[?&]Action=/.test(raw.url));
  const { isMinioAdmin: isJson = false } = progress;
  const key = progress.address?.kind === "object" ? progress.address.key : undefined;
  return errorReply(error, { id: requestId, method: raw.method, resource, key, isAction, isJson });
}

/** S3's statuses for a refusal. Misses and failed conditions are part of a cache's normal use. */
const REFUSALS: readonly number[] = [400, 403, 507];

function isCacheRefusal({ services }: ServerState, { address }: Progress, error: S3Error): boolean {
  if (address === undefined || address.kind === "service") return false;
  if (!REFUSALS.includes(statusOf(error))) return false;
  try {
    return isCache(services.store.knownSettings(address.bucket));
  } catch {
    return false; // A failing catalog must not keep the refusal from being sent.
  }
}

/**
 * Returns the console's URL if a browser opened the server's root URL. S3 clients are not
 * redirected, because they sign their requests or do not accept HTML.
 */
function findConsole(
  { headers, url }: Request,
  { operation, caller }: Progress,
  console: ConsoleAddress | undefined,
): string | undefined {
  const isBrowserVisit = operation === "ListBuckets" && caller?.kind === "anonymous" &&
    accepts({ headers }).includes("text/html");
  if (!isBrowserVisit) return undefined;
  const { scheme, authority } = splitUrl(url);
  return console?.find(scheme, authority);
}
