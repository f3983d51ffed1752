/**
 * A small client for any S3 server, with path-style addressing. It uses `node:http`, because Deno's
 * `fetch` cannot send a stream with a Content-Length, which S3 requires.
 */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import http from "node:http";
import https from "node:https";
import { pipeline } from "node:stream/promises";
import { urlToHttpOptions } from "node:url";
import { checkPublicServer, listPublicRoots } from "../../base/http/certificate_chain.ts";
import { MiB } from "../../base/limits.ts";
import { systemReason } from "../../base/start_error.ts";
import type { Body } from "../../store/object_store.ts";
import { permissionsOf, type RemoteRequest } from "./permissions.ts";
import { isRetryableResponse, RemoteError } from "./remote_error.ts";
import { findRoot, textOf, type XmlElement } from "./response_xml.ts";
import { type Credentials, encodeComponent, encodeQuery, RequestSigner } from "./sign_request.ts";
import { isRemoteRegion } from "./target_url.ts";

const REMOTE_IDLE_MS = 60_000; // a connection without any traffic for this long has failed
/** The largest XML response. A list page of 1,000 percent-encoded keys takes up to 4 MiB. */
const REMOTE_RESPONSE_BYTES_MAX = 16 * MiB;
const REMOTE_MESSAGE_CHARS_MAX = 300; // the part of a server's error message that is reported

export interface Endpoint extends Credentials {
  /** The scheme, host and port. */
  readonly origin: string;
  /** The region to try first. The server's error response corrects it. */
  readonly region?: string | undefined;
}

export type ResponseHeaders = Readonly<Record<string, string | undefined>>;

export interface RemoteResponse {
  readonly headers: ResponseHeaders;
  readonly text: string;
}

/**
 * A response whose body the caller reads as a stream. Disposing of the response closes the
 * connection, unless the whole body was read.
 */
export interface StreamedResponse extends Disposable {
  readonly status: number;
  readonly headers: ResponseHeaders;
  readonly body: Body;
}

/** Every method throws RemoteError, or the error of the request's body. */
export class S3Client implements Disposable {
  readonly origin: string;
  readonly #signer: RequestSigner;
  readonly #agent: http.Agent;
  /** The request options that never change. Parsing a URL for each request would cost more. */
  readonly #common: http.RequestOptions;
  /** Aborts each running request. In Deno 2.9, destroying the agent misses reused connections. */
  readonly #running = new Set<(reason: Error) => void>();
  #region: string;
  #isClosed = false;

  constructor(endpoint: Endpoint, idleMs: number = REMOTE_IDLE_MS) {
    this.origin = endpoint.origin;
    this.#signer = new RequestSigner(endpoint);
    this.#region = endpoint.region ?? "us-east-1";
    this.#agent = this.origin.startsWith("https:")
      ? new https.Agent({
        keepAlive: true,
        ca: listPublicRoots().map(String),
        rejectUnauthorized: true,
        checkServerIdentity: checkPublicServer,
      })
      : new http.Agent({ keepAlive: true });
    const { protocol, hostname, port } = urlToHttpOptions(new URL(this.origin));
    this.#common = { protocol, hostname, port, agent: this.#agent, timeout: idleMs };
  }

  /** Aborts the running requests and refuses further ones. */
  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const abort of this.#running) abort(new Error("the client was closed"));
    this.#agent.destroy();
  }

  async call(request: RemoteRequest): Promise<RemoteResponse> {
    using response = await this.open(request);
    return { headers: response.headers, text: await readText(response) };
  }

  /** Returns the response's root element, which must be named `root`. */
  async callXml(request: RemoteRequest, root: string): Promise<XmlElement> {
    const element = findRoot((await this.call(request)).text);
    if (element?.name === root) return element;
    // CompleteMultipartUpload can report an error after it has sent status 200.
    if (element?.name === "Error") throw this.#errorOf(500, element);
    const message = `${this.origin} did not respond with an S3 ${root}: check the URL`;
    throw new RemoteError("NotS3", message, { isRetryable: true });
  }

  /** Returns a successful response. Redirects are not followed. */
  async open(request: RemoteRequest): Promise<StreamedResponse> {
    for (let isRetry = false;; isRetry = true) {
      const signedFor = this.#region;
      const response = await this.#send(request);
      if (response.status < 300) return response;
      using failed = response;
      const error = findRoot(await readText(failed));
      const region = textOf(error, "Region") ?? failed.headers["x-amz-bucket-region"] ?? "";
      const isWrongRegion = region !== signedFor && isRemoteRegion(region) &&
        [301, 400, 403].includes(failed.status);
      if (isRetry || !isWrongRegion) {
        throw this.#errorOf(failed.status, error, hintOf(request, failed.status, error, region));
      }
      this.#region = region;
    }
  }

  async #send(request: RemoteRequest): Promise<StreamedResponse> {
    const { method, bucket = "", key } = request;
    const path = (key === undefined ? `/${bucket}` : `/${bucket}/${key}`)
      .split("/").map(encodeComponent).join("/");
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
    const { origin } = this;
    const toSign = { method, origin, path, search, headers: unsigned };
    const headers = await this.#signer.sign(toSign, this.#region);
    const options = { method, path: path + search, headers };
    for (;;) {
      const response = await this.#exchange(options, body);
      if (response !== "stale") return response;
    }
  }

  /** Resolves to "stale" if the server had closed the pooled connection, which is then dropped. */
  #exchange(
    options: http.RequestOptions,
    body: Exclude<RemoteRequest["body"], string>,
  ): Promise<StreamedResponse | "stale"> {
    if (this.#isClosed) throw this.#unreachable(new Error("the client was closed"));
    const { promise, resolve, reject } = Promise.withResolvers<StreamedResponse | "stale">();
    const { request: send } = this.#agent instanceof https.Agent ? https : http;
    const request = send({ ...this.#common, ...options });
    const abort = (reason: Error) => {
      reject(this.#unreachable(reason));
      request.destroy(reason);
    };
    this.#running.add(abort);
    request.on("close", () => this.#running.delete(abort));
    request.on("timeout", () => abort(new Error("the request timed out")));
    request.on("error", (error: NodeJS.ErrnoException) => {
      if (request.reusedSocket && error.code === "ECONNRESET") resolve("stale");
      else reject(this.#unreachable(error));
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

  #errorOf(status: number, error: XmlElement | undefined, hint = ""): RemoteError {
    const code = textOf(error, "Code") ?? `status ${status}`;
    const detail = [code + (hint && ` (${hint})`), textOf(error, "Message")]
      .filter((part) => part).join(": ")
      .replace(/\p{Cc}+/gu, " ").slice(0, REMOTE_MESSAGE_CHARS_MAX);
    const isRetryable = isRetryableResponse(status, code);
    return new RemoteError(code, `${this.origin} responded with ${detail}`, {
      isRetryable,
      status,
    });
  }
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
  const isDenied = status === 403 && (textOf(error, "Code") ?? "AccessDenied") === "AccessDenied";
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
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of body) {
    size += chunk.length;
    if (size > REMOTE_RESPONSE_BYTES_MAX) {
      throw new RemoteError("NotS3", "the server's response is too large", { isRetryable: true });
    }
    chunks.push(chunk);
  }
  return size === 0 ? "" : Buffer.concat(chunks).toString();
}
