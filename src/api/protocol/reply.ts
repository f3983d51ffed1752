/** A handler's result, as plain data. The common headers are added before it becomes a Response. */

import { S3Error } from "../../base/errors.ts";
import { Buffer } from "node:buffer";
import { streamResponse } from "../../base/http/chunk_stream.ts";
import type { CreateResponse } from "../../base/http/http_port.ts";
import { KiB } from "../../base/limits.ts";
import type { Random } from "../../base/async/clock.ts";

/** A longer text response is streamed in chunks of this size. */
export const REPLY_CHUNK_BYTES = 256 * KiB;

/**
 * Response headers, with lowercase names and Latin-1 values. The exception is `ETag`, whose case
 * Deno preserves over HTTP/1.1. Fluent Bit (fluent/fluent-bit#11201), samtools and old AWS SDKs for
 * Java match that name case-sensitively, and otherwise fail multipart uploads.
 */
export type ReplyHeaders = Record<string, string>;

type ReplyInit = Partial<Pick<Reply, "status" | "headers">>;

/**
 * A response whose headers are still a plain object. Adding a header to an existing Response costs
 * several percent of the time of a small request.
 */
export class Reply {
  readonly body: ReplyBody;
  readonly status: number;
  readonly headers: ReplyHeaders;
  /** The keys of a DeleteObjects request, for the access log. They do not appear in the URL. */
  deleted?: readonly DeletedKey[];
  /** The work that is still running, if the status was chosen before its outcome was known. */
  pending?: Promise<unknown>;

  constructor(body: ReplyBody, init: ReplyInit = {}) {
    this.body = body;
    this.status = init.status ?? 200;
    this.headers = init.headers ?? {};
  }

  /**
   * The body's size in bytes (for HEAD, the declared size). Undefined for a stream of unknown
   * length.
   */
  get size(): number | undefined {
    const length = this.headers["content-length"];
    if (length !== undefined) return Number(length);
    if (this.body === null) return 0;
    if (this.body instanceof ReadableStream) return undefined;
    return Buffer.byteLength(this.body);
  }

  /**
   * The size of a large string body, which stays in memory until the client has read it. Undefined
   * for any other body.
   */
  get heldBytes(): number | undefined {
    const { body } = this;
    if (typeof body !== "string" || body.length <= REPLY_CHUNK_BYTES) return undefined;
    return Buffer.byteLength(body);
  }

  /**
   * Converts the reply to a Response. Deno considers a string body sent immediately, even if the
   * client reads nothing. A large string is therefore streamed in chunks, which keeps the request
   * in flight until the last chunk.
   */
  toResponse<Own = Response>(create: CreateResponse<Own | Response> = newResponse): Response | Own {
    const { body, status, headers } = this;
    if (body instanceof ReadableStream) return streamResponse(body, { status, headers });
    const size = this.heldBytes;
    if (size === undefined) return create(body, { status, headers });
    const chunks = ReadableStream.from(chunksOf(Buffer.from(String(body))));
    return new Response(chunks, {
      status,
      headers: { ...headers, "content-length": String(size) },
    });
  }
}

const newResponse: CreateResponse<Response> = (content, head) => new Response(content, head);

function* chunksOf(bytes: Uint8Array): Generator<Uint8Array<ArrayBuffer>> {
  for (let at = 0; at < bytes.length; at += REPLY_CHUNK_BYTES) {
    // Copies the chunk, because a subarray would keep the whole buffer alive.
    yield Uint8Array.from(bytes.subarray(at, at + REPLY_CHUNK_BYTES));
  }
}

export interface DeletedKey {
  readonly key: string;
  /** The error, if the key was not deleted. */
  readonly error?: S3Error;
}

export type ReplyBody =
  | string
  | Uint8Array<ArrayBuffer>
  | ReadableStream<Uint8Array<ArrayBuffer>>
  | null;

export function noContent(headers: ReplyHeaders = {}): Reply {
  return new Reply(null, { status: 204, headers });
}

export function jsonReply({ method }: Request, value: unknown, init: ReplyInit = {}): Reply {
  return new Reply(method === "HEAD" ? null : `${JSON.stringify(value)}\n`, {
    ...init,
    headers: { ...init.headers, "content-type": "application/json", "cache-control": "no-store" },
  });
}

/** Throws MethodNotAllowed for anything but GET and HEAD. */
export function requireGetOrHead({ method }: Request): void {
  if (method === "GET" || method === "HEAD") return;
  throw new S3Error("MethodNotAllowed", { headers: { allow: "GET, HEAD" } });
}

/**
 * Returns a generator of ids with 16 uppercase hex digits. The first half is a fixed random prefix,
 * and the second half is a counter. A fully random id would add several percent to the time of a
 * small request.
 */
export function createRequestIds(random: Random): () => string {
  const view = new DataView(random.bytes(8).slice().buffer);
  const process = formatHalf(view.getUint32(0));
  let count = view.getUint32(4);
  return () => {
    count = (count + 1) >>> 0;
    return process + formatHalf(count);
  };
}

function formatHalf(value: number): string {
  return value.toString(16).toUpperCase().padStart(8, "0");
}
