/**
 * A small client for any S3 server. It uses `node:http`, because Deno's `fetch` cannot send a
 * stream with a Content-Length, which S3 requires.
 */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import type http from "node:http";
import { pipeline } from "node:stream/promises";
import { readBytes } from "../../base/http/read_bytes.ts";
import { sleep, systemTimers } from "../../base/async/timers.ts";
import { listPublicRoots } from "../../base/http/public_roots.ts";
import { loadHttp, loadHttps } from "../../base/http/node_network.ts";
import { openRequest } from "../../base/http/open_request.ts";
import { hostOf } from "../../base/http/this_machine.ts";
import { DAMAGED_MESSAGE } from "../../store/damaged_objects.ts";
import { MiB } from "../../base/limits.ts";
import { systemReason } from "../../base/start_error.ts";
import type { Body } from "../../store/object_store.ts";
import type { BucketView } from "./bucket_view.ts";
import { explainPeriod } from "./certificate_period.ts";
import { HeldReads } from "./held_reads.ts";
import { ListedNames } from "./listed_names.ts";
import { permissionsOf, type RemoteRequest } from "./permissions.ts";
import { findProxyEnv } from "./proxy_variables.ts";
import {
  findCorrectionMs,
  findLeadMs,
  noteLead,
  noteOutOfPeriod,
  noteResponse,
} from "./remote_clocks.ts";
import {
  BUCKET_LOCKED,
  FULL_MESSAGE,
  isRetryableResponse,
  RemoteError,
  unlessStatus,
} from "./remote_error.ts";
import { RequestPacing } from "./request_pacing.ts";
import type { StreamedResponse } from "./response_body.ts";
import { findRoot, textOf, type XmlElement } from "./response_xml.ts";
import { addressOf, findRegionalRoute, findVirtualRoute, firstRoute, type Route } from "./route.ts";
import type { Seal } from "./seal/seal.ts";
import { type Credentials, encodeQuery, RequestSigner } from "./sign_request.ts";
import type { Throttle } from "./throttle.ts";
import { Uplink } from "./uplink.ts";
import type { OutageRetries } from "./outage_retries.ts";

const REMOTE_IDLE_MS = 60_000; // a connection without any traffic for this long has failed
/** The largest XML response. A list page of 1,000 percent-encoded keys takes up to 4 MiB. */
const REMOTE_RESPONSE_BYTES_MAX = 16 * MiB;
const REMOTE_ROUTE_ATTEMPTS_MAX = 4; // AWS may correct the time and the region, and redirect
const REMOTE_MESSAGE_CHARS_MAX = 300; // the part of a server's error message that is reported
/** The waits before the retries of a request. Longer outages are left to the job's own backoff. */
const REMOTE_RETRY_DELAYS_MS = [50, 200, 800, 3200];
const TRANSIENT_STATUSES = [408, 429, 500, 502, 503, 504];

export interface Endpoint extends Credentials {
  /** The scheme, host and port. */
  readonly origin: string;
  /** The region to try first. The server's error response corrects it. */
  readonly region?: string | undefined;
  /** Whether any certificate is accepted. Only `mc --insecure` sets this. */
  readonly isInsecure?: boolean;
  /** The limit on streamed responses, and on all request bodies except XML documents. */
  readonly throttle?: Throttle | undefined;
  /** Returns whether the server may reorder two quick writes of one name. */
  readonly reordersWrites?: () => boolean;
  readonly outageRetries?: OutageRetries | undefined;
}

/** The deviations of a server that a client has learned from its responses. */
export interface Dialect {
  route: Route;
  readonly uplink: Uplink;
  readonly pacing: RequestPacing;
  readonly listed: ListedNames;
  /** Whether a listing has succeeded, which settles the style of addressing. */
  isListed?: boolean;
  /** Whether If-Match takes a quoted ETag. Ceph refuses the quotes in a write. */
  quotesEtags?: boolean;
  /** Whether the server's ETags are in uppercase. This client presents them in lowercase. */
  hasUppercaseEtags?: boolean;
  /** Whether the server rejects reads that ask for a checksum. */
  refusesChecksumMode?: boolean;
  /** Whether a bucket lock has refused an overwrite or a deletion. */
  isLocked?: boolean;
  /** The versions that a restore reads instead of the current objects. */
  view?: BucketView;
  /** Present only during a restore, which may reuse what it has read. */
  cache?: ResponseCache;
  /** The encryption of all requests. Present only for an encrypted copy. */
  seal?: Seal;
}

export interface ResponseCache {
  /** Records the size of a listed object by its full name. */
  noteListed(name: string, size: number): void;
  /** Returns undefined if the client must send the request itself. */
  answer(
    request: RemoteRequest,
    send: (request: RemoteRequest) => Promise<StreamedResponse>,
  ): Promise<StreamedResponse | undefined>;
}

export type ResponseHeaders = Readonly<Record<string, string | undefined>>;

export interface RemoteResponse {
  readonly headers: ResponseHeaders;
  readonly text: string;
}

/**
 * Every method retries transient failures, so callers do not. It then throws RemoteError, or the
 * error of the request's body.
 */
export class S3Client implements Disposable {
  readonly origin: string;
  readonly #signer: RequestSigner;
  readonly dialect: Dialect;
  readonly throttle: Throttle | undefined;
  readonly reads: HeldReads = new HeldReads();
  readonly #url: URL;
  readonly #idleMs: number;
  readonly #isInsecure: boolean;
  readonly #reordersWrites: () => boolean;
  readonly #outageRetries: OutageRetries | undefined;
  #agent: http.Agent | undefined;
  /** Aborts each running request. In Deno 2.9, destroying the agent misses reused connections. */
  readonly #running = new Set<(reason: Error) => void>();
  readonly #closing = new AbortController();
  #hasResponded = false;

  /** Clients of one bucket may share a `dialect`. */
  constructor(endpoint: Endpoint, idleMs: number = REMOTE_IDLE_MS, dialect?: Dialect) {
    this.origin = endpoint.origin;
    this.#signer = new RequestSigner(endpoint);
    this.#url = new URL(this.origin);
    this.throttle = endpoint.throttle;
    this.#idleMs = idleMs;
    this.#isInsecure = endpoint.isInsecure === true;
    this.#reordersWrites = endpoint.reordersWrites ?? (() => false);
    this.#outageRetries = endpoint.outageRetries;
    this.dialect = dialect ?? {
      route: firstRoute(this.#url.host, endpoint.region),
      uplink: new Uplink(systemTimers),
      listed: new ListedNames(),
      pacing: new RequestPacing(systemTimers),
    };
  }

  /** Aborts the running requests and refuses further ones. */
  [Symbol.dispose](): void {
    this.#closing.abort(this.#unreachable(new Error("the client was closed")));
    for (const abort of this.#running) abort(new Error("the client was closed"));
    this.#agent?.destroy();
  }

  call(request: RemoteRequest): Promise<RemoteResponse> {
    return this.read(request, async (it) => ({ headers: it.headers, text: await readText(it) }));
  }

  /** Returns the response's root element, which must be named `root`. */
  callXml(request: RemoteRequest, root: string): Promise<XmlElement> {
    return this.read(request, async (response) => {
      const element = findRoot(await readText(response));
      if (element?.name === root) return element;
      // CompleteMultipartUpload can report an error after it has sent status 200.
      if (element?.name === "Error") throw this.#errorOf(500, element);
      const message = `${this.origin} did not respond with an S3 ${root}: check the URL`;
      throw new RemoteError("NotS3", message, { isRetryable: true });
    });
  }

  /** Passes a successful response to `consume`, and repeats both if the body is cut short. */
  read<T>(request: RemoteRequest, consume: (response: StreamedResponse) => Promise<T>): Promise<T> {
    return this.#retry(request, async () => {
      using response = await this.#open(request);
      return await consume(response);
    });
  }

  /** Returns a successful response. The body of an object is never decompressed. */
  async open(request: RemoteRequest): Promise<StreamedResponse> {
    const response = await this.#retry(request, () => this.#open(request));
    return this.throttle
      ? { ...response, body: this.throttle.pace(response.body, this.#closing.signal) }
      : response;
  }

  /** Adopts virtual-host addressing if that lists the bucket. Returns whether it did. */
  async tryVirtualHost(bucket: string, prefix: string): Promise<boolean> {
    const route = findVirtualRoute(this.dialect.route, bucket);
    if (route === undefined) return false;
    const trial = { route };
    this.#hasResponded = false; // The trial goes to another host, which may not exist.
    try {
      const listing = { method: "GET", bucket, query: { prefix, "max-keys": "1" } } as const;
      const request = this.dialect.seal?.sealListing(listing) ?? listing;
      using response = await this.#retryBriefly(() => this.#route(request, trial));
      // A server that ignores the host answers with its list of buckets.
      if (findRoot(await readText(response))?.name !== "ListBucketResult") return false;
    } catch (error) {
      if (error instanceof RemoteError) return false;
      throw error;
    }
    this.dialect.route = trial.route;
    return true;
  }

  #retry<T>({ isSingleAttempt }: RemoteRequest, attempt: () => Promise<T>): Promise<T> {
    if (isSingleAttempt) return attempt();
    const { signal } = this.#closing;
    return this.#retryBriefly(() => this.#outageRetries?.retry(attempt, signal) ?? attempt());
  }

  async #retryBriefly<T>(attempt: () => Promise<T>): Promise<T> {
    const { signal } = this.#closing;
    for (const delayMs of REMOTE_RETRY_DELAYS_MS) {
      try {
        return await attempt();
      } catch (error) {
        if (signal.aborted || !this.#isTransient(error)) throw error;
        await sleep(systemTimers, delayMs, signal);
        if (signal.aborted) throw error;
      }
    }
    return await attempt();
  }

  #isTransient(error: unknown): boolean {
    if (!(error instanceof RemoteError) || this.#outageRetries?.hasEnded) return false;
    if (error.code !== "Unreachable") {
      return TRANSIENT_STATUSES.includes(error.status ?? 0) || error.code === "RequestTimeout";
    }
    // A host that has never responded is probably down or mistyped, which is reported immediately.
    return this.#hasResponded || (error.cause as NodeJS.ErrnoException)?.code === "ECONNRESET";
  }

  async #open(request: RemoteRequest): Promise<StreamedResponse> {
    const cached = await this.dialect.cache?.answer(request, (it) => this.#openUncached(it));
    try {
      return cached ?? await this.reads.answer(request, () => this.#openUncached(request));
    } finally {
      const { method, key } = request;
      if (key && (method === "PUT" || method === "POST")) this.dialect.listed.noteWrite(key);
    }
  }

  async #openUncached(original: RemoteRequest): Promise<StreamedResponse> {
    const { view, seal } = this.dialect;
    const request = view === undefined ? original : await inView(view, original);
    return await (seal?.send(request, (it) => this.#openStored(it)) ?? this.#openStored(request));
  }

  /** Sends the request, without `x-amz-checksum-mode` if the server rejects that header. */
  async #openStored(request: RemoteRequest): Promise<StreamedResponse> {
    const { "x-amz-checksum-mode": mode, ...headers } = request.headers ?? {};
    if (mode === undefined) return await this.#openExact(request);
    if (!this.dialect.refusesChecksumMode) {
      const response = await unlessStatus([400, 501], this.#openExact(request));
      if (response !== undefined) return response;
    }
    // The response to a HEAD gives no reason, so only this success shows that the header was it.
    const response = await this.#openExact({ ...request, headers });
    this.dialect.refusesChecksumMode = true;
    return response;
  }

  /** Opens a response that has the stored bytes and their length. */
  async #openExact(request: RemoteRequest): Promise<StreamedResponse> {
    const response = await this.#openConditional(request);
    const { etag = "", "content-length": length } = response.headers;
    if (/^"?[0-9A-F]{32}\b/.test(etag) && /[A-F]/.test(etag)) this.dialect.hasUppercaseEtags = true;
    const isRead = request.method === "GET" || request.method === "HEAD";
    if (!isRead || etag === "" || length !== undefined) return response;
    // Google and R2 decompress a gzip object and omit its length, unless gzip is accepted. It is
    // not accepted from the start, because proxies would compress other objects, with a weak ETag.
    using unused = new DisposableStack();
    unused.use(response);
    const headers = { ...request.headers, "accept-encoding": "gzip" };
    const second = await this.#openConditional({ ...request, headers });
    if ("content-length" in second.headers && !second.headers.etag?.startsWith("W/")) return second;
    second[Symbol.dispose]();
    unused.move();
    return response;
  }

  /** Sends If-Match in the form that the server accepts. */
  async #openConditional(request: RemoteRequest): Promise<StreamedResponse> {
    const { dialect } = this;
    const quoted = request.headers?.["if-match"];
    if (quoted === undefined) return await this.#route(request, dialect);
    const send = async (quotesEtags: boolean) => {
      const etag = quotesEtags ? quoted : quoted.replaceAll('"', "");
      const condition = { "if-match": dialect.hasUppercaseEtags ? etag.toUpperCase() : etag };
      const headers = { ...request.headers, ...condition };
      const response = await this.#route({ ...request, headers }, dialect);
      if (!quotesEtags || request.method !== "GET") dialect.quotesEtags = quotesEtags;
      return response;
    };
    if (dialect.quotesEtags !== undefined) return await send(dialect.quotesEtags);
    try {
      return await send(true);
    } catch (error) {
      if (!(error instanceof RemoteError && error.status === 412)) throw error;
      return await unlessStatus([400], send(false)) ?? Promise.reject(error);
    }
  }

  /** Sends the request, and repeats it if the server corrects the time or the region. */
  async #route(request: RemoteRequest, dialect: Pick<Dialect, "route">): Promise<StreamedResponse> {
    const { pacing, uplink } = this.dialect;
    const { signal } = this.#closing;
    const { body } = request;
    const size = typeof body !== "object" ? undefined : "size" in body ? body.size : body.length;
    await pacing.wait(request, this.#reordersWrites(), signal);
    using _slot = size === undefined ? undefined : await this.throttle?.admit(signal);
    using turn = size === undefined ? undefined : await uplink.admit(size, signal);
    if (size !== undefined) {
      // A refusal may have arrived while the upload waited for its turn.
      await pacing.wait(request, false, signal);
      pacing.requireRoom(size);
    }
    /** The server's lead according to a refusal that does not name the time as its reason. */
    let guessedLeadMs: number | undefined;
    for (let attempt = 1;; attempt++) {
      const { route } = dialect;
      const leadMs = guessedLeadMs ?? findLeadMs(this.origin);
      const send = () => this.#send(request, route, turn?.drainMs ?? 0, leadMs);
      const response = await (this.#outageRetries?.pace(send, signal) ?? send()).catch((error) => {
        pacing.noteSent(request);
        throw error;
      });
      // Garage refuses an old date with InvalidRequest, and a response to HEAD has no reason.
      const mayRefuseTime = response.status === 400 || response.status === 403;
      if (guessedLeadMs !== undefined && !mayRefuseTime) noteLead(this.origin, leadMs);
      noteResponse(this.origin, response.status === 403 ? undefined : response.headers.date);
      if (response.status < 300 || response.status === 500) pacing.noteSent(request);
      if (response.status < 300) {
        turn?.noteArrived();
        if (size !== undefined) pacing.noteStored(size);
        return response;
      }
      using failed = response;
      const error = findRoot(await readText(failed));
      const stated = textOf(error, "ServerTime") ?? failed.headers.date;
      const correctedMs = findCorrectionMs(stated, leadMs);
      const mayCorrect = correctedMs !== undefined && attempt < REMOTE_ROUTE_ATTEMPTS_MAX;
      if (mayCorrect && textOf(error, "Code") === "RequestTimeTooSkewed") {
        noteLead(this.origin, correctedMs);
        guessedLeadMs = undefined;
        continue;
      }
      const region = textOf(error, "Region") ?? failed.headers["x-amz-bucket-region"] ??
        /expecting '([^']+)'/.exec(textOf(error, "Message") ?? "")?.[1] ?? "";
      const next = findRegionalRoute(route, failed.status, region);
      if (mayCorrect && mayRefuseTime && next === undefined && guessedLeadMs === undefined) {
        guessedLeadMs = correctedMs;
        continue;
      }
      if (next === undefined || attempt === REMOTE_ROUTE_ATTEMPTS_MAX) {
        const hint = hintOf(request, failed.status, error, region);
        const isDeleteMarker = failed.headers["x-amz-delete-marker"] === "true";
        const refusal = this.#errorOf(failed.status, error, hint, isDeleteMarker);
        pacing.noteRefusal(refusal, failed.headers["retry-after"], size);
        throw refusal;
      }
      dialect.route = next;
    }
  }

  async #send(
    request: RemoteRequest,
    route: Route,
    drainMs: number,
    leadMs: number,
  ): Promise<StreamedResponse> {
    const { method } = request;
    const { host, path } = addressOf(route, request);
    const query = encodeQuery(request.query ?? {});
    const search = query === "" ? "" : `?${query}`;
    const body = typeof request.body === "string" ? Buffer.from(request.body) : request.body;
    const unsigned = { ...request.headers };
    if (typeof request.body === "string") {
      unsigned["content-md5"] = hash("md5", request.body, "base64");
    }
    if (method === "PUT" || method === "POST") {
      unsigned["content-length"] = String(
        body instanceof Uint8Array ? body.length : body?.size ?? 0,
      );
    }
    const { protocol, port } = this.#url;
    const toSign = { method, origin: `${protocol}//${host}`, path, search, headers: unsigned };
    const headers = { ...await this.#signer.sign(toSign, route.region, leadMs), host };
    // Not every resolver knows the names below localhost (RFC 6761, section 6.3).
    const hostname = hostOf(host).replace(/^\[|\]$|^.*\.(?=localhost$)/g, "");
    const timeout = this.#idleMs + drainMs;
    const options = { method, protocol, hostname, port, path: path + search, headers, timeout };
    const { signal } = this.#closing;
    const throttle = typeof request.body === "object" ? this.throttle : undefined;
    const paced = throttle && body &&
      { open: () => throttle.pace(body instanceof Uint8Array ? [body] : body.open(), signal) };
    for (;;) {
      const response = await this.#exchange(options, paced ?? body);
      if (response === "stale") continue;
      this.#hasResponded = true;
      return response;
    }
  }

  /** Resolves to "stale" if the server had closed the pooled connection, which is then dropped. */
  #exchange(
    options: http.RequestOptions,
    body: Uint8Array | { open(): Body } | undefined,
  ): Promise<StreamedResponse | "stale"> {
    if (this.#closing.signal.aborted) throw this.#unreachable(new Error("the client was closed"));
    const { promise, resolve, reject } = Promise.withResolvers<StreamedResponse | "stale">();
    const agent = this.#agent ??= openAgent(this.#url, this.#isInsecure);
    const request = openRequest(this.#url, { ...options, agent });
    const abort = (reason: Error) => {
      reject(this.#unreachable(reason));
      request.destroy(reason);
    };
    this.#running.add(abort);
    request.on("close", () => this.#running.delete(abort));
    request.on("timeout", () => abort(new Error("the request timed out")));
    request.on("error", (error: NodeJS.ErrnoException) => {
      if (request.reusedSocket && error.code === "ECONNRESET") resolve("stale");
      else if (!/certificate/i.test(error.message)) reject(this.#unreachable(error));
      else this.#explainCertificate(error).then(reject, reject);
    });
    request.on("response", (response) => {
      const isEmpty = options.method === "HEAD" || response.headers["content-length"] === "0";
      const respond = () =>
        resolve({
          status: response.statusCode ?? 0,
          headers: response.headers as ResponseHeaders,
          body: isEmpty ? emptyBody() : this.#read(response),
          [Symbol.dispose]() {
            if (!response.readableEnded || !request.writableEnded) request.destroy();
          },
        });
      // Most responses have no body, and a stream iterator would cost a fifth of the request.
      if (isEmpty) response.on("end", respond).on("error", abort).resume();
      else respond();
    });
    if (body === undefined || body instanceof Uint8Array) request.end(body);
    // The "error" listener reports a failure of the connection, and `reportTo` one of the body.
    else pipeline(reportTo(reject, body.open()), request).catch(() => {});
    return promise;
  }

  /** Returns the error for a refused certificate. It names the clock if that may be the cause. */
  async #explainCertificate(cause: Error): Promise<RemoteError> {
    const url = this.#url;
    const reason = await explainPeriod(url, openAgent(url, true), this.#closing.signal);
    if (reason === undefined) return this.#unreachable(cause);
    noteOutOfPeriod(this.origin);
    return this.#unreachable(new Error(reason, { cause }));
  }

  async *#read(response: http.IncomingMessage): Body {
    try {
      yield* response;
    } catch (error) {
      throw this.#unreachable(error);
    }
  }

  #unreachable(cause: unknown): RemoteError {
    const message = `the connection to ${this.origin} failed: ${systemReason(cause)}`;
    return new RemoteError("Unreachable", message, { isRetryable: true, cause });
  }

  #errorOf(
    status: number,
    error: XmlElement | undefined,
    hint = "",
    isDeleteMarker = false,
  ): RemoteError {
    const code = textOf(error, "Code") ?? `status ${status}`;
    if (code === BUCKET_LOCKED) this.dialect.isLocked = true;
    const detail = [code + (hint && ` (${hint})`), textOf(error, "Message")]
      .filter((part) => part).join(": ")
      .replace(/\p{Cc}+/gu, " ").slice(0, REMOTE_MESSAGE_CHARS_MAX);
    // Another zs3 refuses a damaged object with status 500, although the server itself works.
    const isRetryable = isRetryableResponse(status, code) &&
      textOf(error, "Message") !== DAMAGED_MESSAGE;
    return new RemoteError(code, `${this.origin} responded with ${detail}`, {
      isRetryable,
      status,
      isDeleteMarker,
    });
  }
}

/** Directs the read of a current object to the version that the view has chosen. */
async function inView(view: BucketView, request: RemoteRequest): Promise<RemoteRequest> {
  const { method, key, query } = request;
  const isRead = method === "GET" || method === "HEAD";
  if (!isRead || key === undefined || query?.versionId !== undefined) return request;
  return { ...request, query: { ...query, versionId: await view.findVersionId(key) } };
}

function openAgent(server: URL, isInsecure: boolean): http.Agent {
  const options = { keepAlive: true, proxyEnv: findProxyEnv(server) };
  return server.protocol === "http:" ? new (loadHttp().Agent)(options) : new (loadHttps().Agent)({
    ...options,
    ca: listPublicRoots(),
    rejectUnauthorized: !isInsecure,
  });
}

async function* emptyBody(): Body {}

/** Returns the destination of a redirect, or the permissions that a denied request needs. */
function hintOf(
  request: RemoteRequest,
  status: number,
  error: XmlElement | undefined,
  region: string,
): string {
  if (status < 400) {
    const endpoint = textOf(error, "Endpoint");
    const parts = [endpoint && `endpoint ${endpoint}`, region && `region ${region}`];
    return parts.filter((part) => part).join(", ");
  }
  // The response to a HEAD has no error code.
  const isDenied = status === 403 && (textOf(error, "Code") ?? "AccessDenied") === "AccessDenied" &&
    !FULL_MESSAGE.test(textOf(error, "Message") ?? "");
  const permissions = isDenied ? permissionsOf(request) : [];
  return permissions.length === 0 ? "" : `the request needs ${permissions.join(", ")}`;
}

async function* reportTo(report: (error: unknown) => void, body: Body): Body {
  const chunks = body[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await chunks.next().catch((error) => {
        report(error);
        throw error;
      });
      if (next.done) return;
      yield next.value;
    }
  } finally {
    await chunks.return?.();
  }
}

async function readText({ body }: StreamedResponse): Promise<string> {
  const bytes = await readBytes(body, REMOTE_RESPONSE_BYTES_MAX);
  if (bytes !== undefined) return bytes.toString();
  throw new RemoteError("NotS3", "the server's response is too large", { isRetryable: true });
}
