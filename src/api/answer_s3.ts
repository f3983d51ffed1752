/** The steps that every S3, IAM and STS request takes before and after its handler. */

import { BODY_BYTES_IN_MEMORY } from "./admission/body_memory.ts";
import type { UnsignedForm } from "./admission/unsigned_forms.ts";
import { UploadIntake } from "./admission/upload_intake.ts";
import type { Caller, Keyring } from "./auth/keyring.ts";
import { openPayload, type Payload } from "./auth/body/payload.ts";
import { authenticate, type Authentication, verifyCaller } from "./auth/authenticate.ts";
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
import { applyHoistedHeaders } from "./s3/hoisted_headers.ts";
import { startPrefetch } from "./s3/prefetch.ts";
import type { Address, Operation } from "./protocol/operation.ts";
import {
  findHostBucket,
  parseAddress,
  type Recognized,
  recognizeOperation,
} from "./s3/recognize.ts";
import type { Reply } from "./protocol/reply.ts";
import type { Exchange, Progress } from "./s3/request_log.ts";
import {
  identifyPage,
  isForAsset,
  isFromBrowser,
  isSandboxed,
  readsPublicObject,
  refuseForeignPage,
  refuseServiceWorker,
  sandboxObject,
} from "./s3/web_pages.ts";
import type { CacheRequest } from "./cache/cache_request.ts";
import type { ServerState } from "./server_state.ts";
import { setAsideUnsignedHeaders } from "./auth/unsigned_headers.ts";
import { type EmulatorContext, isEmulator } from "./protocol/emulator.ts";
import { isTolerant } from "./protocol/tolerance.ts";
import { normalizeRequest } from "./s3/normalize_headers.ts";

/** A request whose operation is known, and whose caller is not. */
interface ParsedRequest {
  /** The normalized request, with the headers that describe its body. */
  readonly sent: IncomingRequest;
  /**
   * The operation, with the kind of access that it needs, its handler and the request that the
   * handler sees.
   */
  readonly recognized: Recognized;
  /** Verifies the signature or the token. Throws if it is wrong. */
  readonly identify: (keyring: Keyring) => Authentication;
}

/** The operations that stream their body to storage. All others buffer an XML or JSON body. */
const STREAMED: readonly string[] = ["PutObject", "UploadPart", "PostObject"];
/**
 * The operations whose handler identifies the caller, because the signature is in the body
 * (PostObject) or covers the body's hash (the Action of IAM and STS).
 */
const FORMS: readonly string[] = ["PostObject", "Action"];
/**
 * The operations that build a page of up to 1,000 entries or more from a request without a body.
 */
const LISTINGS: ReadonlySet<string> = new Set([
  "GetBucketLifecycleConfiguration",
  "GetObjectAttributes",
  "ListBuckets",
  "ListMultipartUploads",
  "ListObjects",
  "ListObjectsV2",
  "ListObjectVersions",
  "ListParts",
]);

/**
 * Answers a request in six steps, each of which throws if it rejects the request. Only the handler
 * reads the body or changes anything. `mayBeS3Control` marks a path that can also be a request
 * for a bucket's tags through the S3 Control API.
 *
 * All waits and resources are in this function, because an async helper would slow every request.
 */
export async function answerS3(
  state: ServerState,
  exchange: Exchange,
  mayBeS3Control: boolean,
): Promise<Reply> {
  const { info, progress } = exchange;
  let { services } = state;

  // 1. Find the operation. A build tool's request, which has a token, is first translated to S3.
  const received = receive(state, exchange);
  await state.batches.join(); // Concurrent requests start together, which saves CPU time.
  const cache = hasToken(received) ? await findCacheRequest(state, received, progress) : undefined;
  const { sent, recognized, identify } = parse(state, progress, received, cache, mayBeS3Control);
  const { operation, need, handle } = recognized;
  let { request } = recognized;

  // 2. Identify the caller: the web page, if there is one, and the owner of the signature.
  if (isFromBrowser(request, services)) await identifyPage(state, request, operation, progress);
  const authentication = await verifyCaller(services.keyring, request, identify);
  const caller = progress.caller = authentication.caller;
  if (services.usesDefaultKeys) {
    progress.isPublic = await readsPublicObject({ operation, request, caller, services });
  }
  refuseHostilePage(state, recognized, caller, progress);

  // 3. Authorize the operation. In a cluster, an IAM identity's lookups share one round trip.
  using prefetch = state.isCluster
    ? startPrefetch(services.store, operation, request, caller)
    : undefined;
  if (prefetch !== undefined) services = { ...services, store: prefetch.store };
  const foundBucket = cache && await cache.requireCacheBucket(services.store);
  request = await withoutIgnoredAcl(request, operation, services);
  await authorize(operation, need, { caller, request, services, foundBucket });

  // 4. Open the body as a stream that throws if its length, hash or signature is wrong.
  using form = FORMS.includes(operation.name) ? state.forms.admit() : undefined;
  using intake = STREAMED.includes(operation.name)
    ? new UploadIntake(state.memory, services.staging, info.remoteAddr)
    : undefined;
  const payload = openPayload(sent, authentication, {
    intake,
    idleMsMax: state.bodyIdleMsMax,
    signal: form?.signal,
    // The bucket's owner can change while the body is being received.
    confirm: () => authorize(operation, need, { caller, request, services }),
  });

  // 5. Count the request and its body against the caller's limits. A form's handler does that
  // itself, once it knows the caller.
  const admit = createAdmit(state, exchange, request, payload, form, intake);
  if (!form && !payload.present) state.users.admit(caller, info.completed);
  using _reservation = !form && payload.present ? await admit(caller) : undefined;

  // 6. Run the handler.
  const call = { request, caller, payload, services, admit };
  const run: typeof handle = LISTINGS.has(operation.name)
    ? (call) => state.replies.list(caller, sourceOf(operation), info.completed, () => handle(call))
    : handle;
  const reply = await (
    state.testing?.handle({ exchange, recognized: { ...recognized, handle: run }, call }) ??
      run(call)
  );
  if (operation.name === "GetObject" && isSandboxed(services)) sandboxObject(reply.headers);
  return reply;
}

/** Names the data that a listing reads. Its operation and its bucket decide the disk. */
function sourceOf(operation: Operation): string {
  return `${operation.name} ${"bucket" in operation ? operation.bucket : ""}`;
}

/** Parses the URL and the headers. Throws if this node has not joined its cluster yet. */
function receive({ testing, admin }: ServerState, exchange: Exchange): IncomingRequest {
  const { raw, requestId, progress } = exchange;
  testing?.recorder.begin(exchange);
  admin?.cluster?.requireReady();
  const received = openIncomingRequest(raw, requestId, progress.sender);
  progress.headers = received.headers;
  return received;
}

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
 * Normalizes the request, finds its address and operation, and records both in `progress`. In a
 * worker, throws MainThreadNeeded for a request that worker_handler.ts does not allow.
 */
function parse(
  { services, domains, workerHandles }: ServerState,
  progress: Progress,
  received: IncomingRequest,
  cache: CacheRequest | undefined,
  mayBeS3Control: boolean,
): ParsedRequest {
  const { store, keyring, clock, signedRegion: region } = services;
  const tolerant = isTolerant(services);
  const original = cache?.request ?? received;
  // The signature is verified against `signed`, which lacks the harmless unsigned headers. All
  // other steps use `effective`, which retains unsigned checksums, with normalized values.
  const { signed, effective } = tolerant
    ? setAsideUnsignedHeaders(original)
    : { signed: original, effective: original };
  const sent = normalizeRequest(effective, tolerant);
  if (cache !== undefined) {
    // The translation has found the address, and refused the headers of a copy.
    progress.operation = cache.recognized.operation.name;
    return { sent, recognized: cache.recognized, identify: cache.identify };
  }
  const bucketRequest = mayBeS3Control ? findTagsRequest(sent) : undefined;
  const request = bucketRequest ?? applyHoistedHeaders(sent, tolerant);
  const hostBucket = bucketRequest === undefined ? findHostBucket(sent, domains) : undefined;
  const identify = (signers = keyring) =>
    authenticate(signed, { keyring: signers, clock, region }, hostBucket);
  const address = parseAddress(request, hostBucket);
  progress.address = address.kind === "object" ? withStoredKey(store, address) : address;
  if (services.accessLogs.isUsed) progress.copySource = request.headers.get("x-amz-copy-source");
  const recognized = findOperation(
    request,
    progress,
    progress.address,
    identify,
    tolerant,
    services,
  );
  if (workerHandles?.(recognized, recognized.request) === false) needMainThread();
  progress.operation = recognized.operation.name;
  return { sent, recognized, identify };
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
  services: EmulatorContext,
): Recognized {
  try {
    return recognizeOperation(request, address, tolerant, isEmulator(services));
  } catch (refusal) {
    try {
      progress.caller = identify().caller;
    } catch {
      // Authentication failed too, so the log entry has no caller.
    }
    throw refusal;
  }
}

/** Throws AccessDenied for a web page that could misuse credentials. See web_pages.ts. */
function refuseHostilePage(
  { services, websiteDomains }: ServerState,
  { request }: Recognized,
  caller: Caller,
  { cors, isPublic }: Progress,
): void {
  const isPublicAsset = isPublic && isForAsset(request);
  if (services.usesDefaultKeys && !isPublicAsset) refuseForeignPage(request, cors, websiteDomains);
  if (caller.kind === "signed") refuseServiceWorker(request);
}

/** Returns `Call.admit`. An operation in FORMS has a `form`, and one in STREAMED an `intake`. */
function createAdmit(
  { users, memory, storeBufferBytes }: ServerState,
  { info, progress }: Exchange,
  request: IncomingRequest,
  payload: Payload,
  form: UnsignedForm | undefined,
  intake: UploadIntake | undefined,
): (sender: Caller, operation?: string) => Promise<DisposableStack | undefined> {
  return async (sender, operation = progress.operation) => {
    progress.caller = sender;
    progress.operation = operation;
    form?.[Symbol.dispose]();
    users.admit(sender, info.completed);
    if (!payload.present) return undefined;
    if (intake === undefined) {
      const bytesMax = form ? BODY_BYTES_IN_MEMORY : LIMITS.xmlBytesMax;
      return await memory.take(payload.length, sender, bytesMax);
    }
    const partNumber = Number(findQuery(request, "partNumber")) || 1;
    const bytes = BODY_BYTES_IN_MEMORY + (storeBufferBytes?.(payload.length, partNumber) ?? 0);
    await intake.admit(sender, Math.min(payload.length ?? Infinity, bytes));
    return undefined;
  };
}
