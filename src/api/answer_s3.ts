/** The steps that every S3, IAM and STS request takes before and after its handler. */

import { BODY_BYTES_IN_MEMORY } from "./admission/body_memory.ts";
import { UploadIntake } from "./admission/upload_intake.ts";
import type { Caller } from "./auth/keyring.ts";
import { openPayload } from "./auth/body/payload.ts";
import { authenticate, type Authentication, withKeyringRefresh } from "./auth/authenticate.ts";
import {
  findQuery,
  type IncomingRequest,
  openIncomingRequest,
} from "../base/http/incoming_request.ts";
import { LIMITS } from "../base/limits.ts";
import { needMainThread } from "../base/main_thread_needed.ts";
import { withStoredKey } from "../store/minio_origin.ts";
import { withoutIgnoredAcl } from "./s3/acl/minio_access.ts";
import { authorize } from "./s3/authorize.ts";
import { findTagsRequest } from "./s3/buckets/bucket_tagging.ts";
import { findCorsDecision } from "./s3/cors.ts";
import { applyHoistedHeaders } from "./s3/hoisted_headers.ts";
import { startPrefetch } from "./s3/prefetch.ts";
import type { Address } from "./protocol/operation.ts";
import {
  findHostBucket,
  parseAddress,
  type Recognized,
  recognizeOperation,
} from "./s3/recognize.ts";
import { Reply } from "./protocol/reply.ts";
import type { Exchange, Progress } from "./s3/request_log.ts";
import {
  isForeignAsset,
  refuseForeignPage,
  refuseServiceWorker,
  sandboxObject,
} from "./s3/web_pages.ts";
import type { CacheRequest } from "./cache/cache_request.ts";
import type { ServerState } from "./server_state.ts";
import { setAsideUnsignedHeaders } from "./auth/unsigned_headers.ts";
import { isTolerant } from "./protocol/tolerance.ts";
import { normalizeRequest } from "./s3/normalize_headers.ts";

/**
 * Authenticates, authorizes, admits and handles a request. Each step throws if it rejects the
 * request. Only the handler accesses an object or reads the body.
 */
export async function answerS3(
  state: ServerState,
  exchange: Exchange,
  isOtherApi: boolean,
): Promise<Reply> {
  let { services } = state;
  const { domains, memory, users, forms, bodyIdleMsMax: idleMsMax, testing } = state;
  const { raw, info, requestId, progress } = exchange;
  testing?.recorder.begin(exchange);
  state.admin?.cluster?.requireReady();
  const received = openIncomingRequest(raw, requestId, progress.sender);
  progress.headers = received.headers;
  await state.batches.join(); // Concurrent requests start together, which saves CPU time.
  const cache = hasToken(received) ? await findCacheRequest(state, received, progress) : undefined;
  const tolerant = isTolerant(services);
  const original = cache?.request ?? received;
  // The signature is verified against `signed`. All other steps use normalized values.
  const { signed, effective } = tolerant
    ? setAsideUnsignedHeaders(original)
    : { signed: original, effective: original };
  const sent = normalizeRequest(effective, tolerant);
  const bucketRequest = isOtherApi ? findTagsRequest(sent) : undefined;
  let request = bucketRequest ?? applyHoistedHeaders(sent, tolerant);
  const { keyring, clock, signedRegion } = services;
  const hostBucket = bucketRequest === undefined ? findHostBucket(sent, domains) : undefined;
  const identify = cache?.identify ??
    (() => authenticate(signed, { keyring, clock, region: signedRegion }, hostBucket));
  const address = parseAddress(request, hostBucket);
  progress.address = address.kind === "object" ? withStoredKey(services.store, address) : address;
  if (services.accessLogs.isUsed) progress.copySource = request.headers.get("x-amz-copy-source");
  const recognized = cache?.recognized ??
    findOperation(request, progress, progress.address, identify, tolerant);
  request = recognized.request;
  const { operation, need, handle } = recognized;
  // A worker forwards the requests that worker_handler.ts does not allow to the main thread.
  if (state.workerHandles?.(recognized, request) === false) needMainThread();
  progress.operation = operation.name;
  if (request.headers.has("origin") || request.headers.has("sec-fetch-site")) {
    progress.cors = await findCorsDecision(request, operation, services);
  }
  const isAsset = services.usesDefaultKeys && operation.name === "GetObject" &&
    isForeignAsset(request, domains, progress.cors);
  const refusePage = () => refuseForeignPage(request, domains, progress.cors, state.websiteDomains);
  if (services.usesDefaultKeys && !isAsset) refusePage();
  const authentication = await withKeyringRefresh(keyring, identify);
  const { caller } = authentication;
  progress.caller = caller;
  if (isAsset && caller.kind !== "anonymous") refusePage();
  if (caller.kind === "signed") refuseServiceWorker(request);
  using prefetch = state.isCluster
    ? startPrefetch(services.store, operation, request, caller)
    : undefined;
  if (prefetch !== undefined) services = { ...services, store: prefetch.store };
  const foundBucket = cache && await cache.requireCacheBucket(services.store);
  request = await withoutIgnoredAcl(request, operation, services);
  await authorize(operation, need, { caller, request, services, foundBucket });
  // A form carries its signature in the body, so its handler identifies the caller and then calls
  // `admit`.
  const isForm = operation.name === "PostObject" || operation.name === "Action";
  using form = isForm ? forms.admit() : undefined;
  using intake = STREAMED.includes(operation.name)
    ? new UploadIntake(memory, services.staging, info.remoteAddr)
    : undefined;
  // The payload's stream throws if the body's length, hash or signature is wrong.
  const payload = openPayload(sent, authentication, {
    intake,
    idleMsMax,
    signal: form?.signal,
    // The bucket's owner can change while the body is being received.
    confirm: () => authorize(operation, need, { caller, request, services }),
  });
  const admit = async (sender: Caller, name = operation.name) => {
    progress.caller = sender;
    progress.operation = name;
    form?.[Symbol.dispose]();
    users.admit(sender, info.completed);
    if (!payload.present) return undefined;
    if (intake === undefined) {
      const bytesMax = isForm ? BODY_BYTES_IN_MEMORY : LIMITS.xmlBytesMax;
      return await memory.take(payload.length, sender, bytesMax);
    }
    const partNumber = Number(findQuery(request, "partNumber")) || 1;
    const bytes = BODY_BYTES_IN_MEMORY +
      (state.storeBufferBytes?.(payload.length, partNumber) ?? 0);
    await intake.admit(sender, Math.min(payload.length ?? Infinity, bytes));
    return undefined;
  };
  if (!isForm && !payload.present) users.admit(caller, info.completed);
  using bodyReservation = isForm || !payload.present ? undefined : await admit(caller);
  const call = { request, caller, payload, services, admit };
  const reply = await (testing?.handle({ exchange, recognized, call }) ?? handle(call));
  // The browser then uses the public object only if it is stored as a script or stylesheet.
  if (isAsset && caller.kind === "anonymous") reply.headers["x-content-type-options"] = "nosniff";
  const isSandboxed = services.usesDefaultKeys || services.sharesConsoleOrigin;
  if (isSandboxed && operation.name === "GetObject") sandboxObject(reply.headers);
  const { heldBytes } = reply;
  if (heldBytes !== undefined) {
    // DeleteObjects has already taken effect and must not fail now. Its response is about as long
    // as its request, so the response takes over the request body's reservation.
    const held = bodyReservation?.move() ??
      await memory.take(heldBytes, progress.caller, heldBytes);
    const release = () => held.dispose();
    info.completed.then(release, release);
  }
  return reply;
}

/**
 * The operations that stream their body to storage. All others have an XML or JSON body, which is
 * buffered completely.
 */
const STREAMED: readonly string[] = ["PutObject", "UploadPart", "PostObject"];

function hasToken({ headers }: IncomingRequest): boolean {
  return /^(?:basic|bearer) /i.test(headers.get("authorization") ?? "");
}

/** The cache routes, which are imported on first use because most servers have no cache. */
let cacheRoutes: typeof import("./cache/cache_request.ts") | undefined;

/** Returns undefined outside a cache, where `authenticate` then refuses the token. */
async function findCacheRequest(
  state: ServerState,
  request: IncomingRequest,
  progress: Progress,
): Promise<CacheRequest | undefined> {
  // Only the main thread keeps the accounts of a quota.
  if (state.workerHandles !== undefined) needMainThread();
  cacheRoutes ??= await import("./cache/cache_request.ts");
  return await cacheRoutes.findCacheRequest(state, request, progress);
}

/**
 * Identifies the operation, or throws the error of `recognizeOperation` regardless of the caller.
 * On failure it still records a caller with a valid signature for the log.
 */
function findOperation(
  request: IncomingRequest,
  progress: Progress,
  address: Address,
  identify: () => Authentication,
  tolerant: boolean,
): Recognized {
  try {
    return recognizeOperation(request, address, tolerant);
  } catch (refusal) {
    try {
      progress.caller = identify().caller;
    } catch {
      // Authentication failed too, so the log entry has no caller.
    }
    throw refusal;
  }
}
