/** Sends signed HTTP requests to one endpoint, and converts error responses to S3Error. */

import { createHash } from "node:crypto";
import { Agent, type ClientRequest, type IncomingMessage, request as openRequest } from "node:http";
import { S3Error, type S3ErrorCode } from "../../../src/base/errors.ts";
import { amzDate, authorization, type Credentials, encode, queryString } from "./signer.ts";
import { findRoot, findText } from "./xml.ts";

export interface S3Request {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  readonly bucket?: string;
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  /** The headers, with lowercase names and Latin-1 values. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

/** Large bodies are sent as UNSIGNED-PAYLOAD, so that the suite covers both modes. */
const SIGNED_BODY_BYTES_MAX = 256 * 1024;
const ATTEMPTS_MAX = 10;

export class S3Connection implements Disposable {
  readonly #base: URL;
  readonly #credentials: Credentials;
  readonly #agent = new Agent({ keepAlive: true });

  constructor(baseUrl: string, credentials: Credentials) {
    this.#base = new URL(baseUrl);
    this.#credentials = credentials;
  }

  /**
   * Sends a request and throws the server's error. A HEAD has no error body, so its 404 is
   * NoSuchKey. Repeats a listing that has reached its time limit while indexing, as SDKs do.
   */
  async send(request: S3Request): Promise<S3Reply> {
    for (let attempt = 1;; attempt++) {
      const reply = await this.#sendRaw(request, payloadHash(request.body ?? new Uint8Array()));
      if (reply.status < 300) return reply;
      const error = await errorOf(request, reply);
      if (attempt === ATTEMPTS_MAX || !error.message.includes("still being indexed")) throw error;
    }
  }

  /** Sends a request for an operation that can report an error in the XML of a 200 response. */
  async sendForXml(request: S3Request): Promise<string> {
    const reply = await this.send(request);
    const text = await reply.text();
    const error = findRoot(text, "Error");
    if (error !== undefined) throw s3Error(findText(error, "Code"), text);
    return text;
  }

  /** Sends less than the declared length and disconnects, like a client that crashes. */
  async sendBroken(request: S3Request & { readonly body: Uint8Array }): Promise<void> {
    const length = request.body.length + 1;
    const outgoing = this.#open(request, "UNSIGNED-PAYLOAD", length);
    const closed = new Promise<void>((resolve) => outgoing.once("close", resolve));
    outgoing.on("error", () => {}); // disconnecting causes an error event
    outgoing.on("response", (answer) => answer.resume());
    outgoing.write(request.body, () => outgoing.destroy());
    await closed;
  }

  /** Sends a body with the wrong payload hash. Throws unless the server rejects it. */
  async sendForged(request: S3Request & { readonly body: Uint8Array }): Promise<void> {
    const reply = await this.#sendRaw(request, payloadHash(new TextEncoder().encode("other")));
    if (reply.status === 200) throw new Error("a body was taken that isn't what was signed");
    const error = await errorOf(request, reply);
    if (reply.status !== 400) throw error;
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }

  async #sendRaw(request: S3Request, hash: string): Promise<S3Reply> {
    const body = request.body ?? new Uint8Array();
    const outgoing = this.#open(request, hash, body.length);
    const answered = new Promise<IncomingMessage>((resolve, reject) => {
      outgoing.once("response", resolve);
      outgoing.once("error", reject);
    });
    outgoing.end(body);
    return new S3Reply(await answered);
  }

  #open(request: S3Request, hash: string, contentLength: number): ClientRequest {
    const { method, bucket = "", key } = request;
    const rawPath = `/${bucket}` + (key === undefined ? "" : `/${encodeKey(key)}`);
    const query = Object.entries(request.query ?? {});
    const now = new Date();
    const headers = {
      ...request.headers,
      host: this.#base.host,
      "x-amz-date": amzDate(now),
      "x-amz-content-sha256": hash,
    };
    const signable = { method, rawPath, query, headers, payloadHash: hash };
    return openRequest({
      agent: this.#agent,
      host: this.#base.hostname,
      port: this.#base.port,
      method,
      path: query.length === 0 ? rawPath : `${rawPath}?${queryString(query)}`,
      headers: {
        ...headers,
        ...(method === "PUT" || method === "POST" ? { "content-length": contentLength } : {}),
        authorization: authorization(signable, this.#credentials, now),
      },
    });
  }
}

/** A response whose body must be read or cancelled. */
export class S3Reply {
  readonly #message: IncomingMessage;

  constructor(message: IncomingMessage) {
    this.#message = message;
  }

  get status(): number {
    return this.#message.statusCode ?? 0;
  }

  /** The headers, with lowercase names and Latin-1 values. */
  get headers(): ReadonlyMap<string, string> {
    return new Map(
      Object.entries(this.#message.headers).map(([name, value]) => [name, String(value)]),
    );
  }

  /** Returns a header's value. Throws if it is missing. */
  header(name: string): string {
    const value = this.headers.get(name);
    if (value === undefined) throw new Error(`no ${name} in the answer`);
    return value;
  }

  etag(): string {
    return this.header("etag").replaceAll('"', "");
  }

  stream(): ReadableStream<Uint8Array<ArrayBuffer>> {
    const message = this.#message;
    const chunks = message[Symbol.asyncIterator]();
    return new ReadableStream({
      async pull(controller) {
        const { done, value } = await chunks.next();
        if (done === true) controller.close();
        else controller.enqueue(new Uint8Array(value));
      },
      cancel: () => void message.destroy(),
    });
  }

  async text(): Promise<string> {
    return await new Response(this.stream()).text();
  }

  /** Discards the body. This is harmless if it was already read. */
  cancel(): void {
    this.#message.destroy();
  }
}

function encodeKey(key: string): string {
  return key.split("/").map(encode).join("/");
}

function payloadHash(body: Uint8Array): string {
  if (body.length > SIGNED_BODY_BYTES_MAX) return "UNSIGNED-PAYLOAD";
  return createHash("sha256").update(body).digest("hex");
}

async function errorOf(request: S3Request, reply: S3Reply): Promise<Error> {
  const text = await reply.text();
  if (request.method === "HEAD") return s3Error(HEAD_CODES[reply.status], `HEAD ${reply.status}`);
  const error = findRoot(text, "Error");
  return s3Error(error && findText(error, "Code"), `${reply.status} ${text}`);
}

const HEAD_CODES: Readonly<Record<number, S3ErrorCode>> = {
  404: "NoSuchKey",
  412: "PreconditionFailed",
  503: "ServiceUnavailable",
};

function s3Error(code: string | undefined, message: string): Error {
  if (code === undefined) return new Error(message);
  return new S3Error(code as S3ErrorCode, { message });
}
