/** A handler's result, as plain data. The common headers are added before it becomes a Response. */

import { S3Error } from "../../base/errors.ts";
import { Buffer } from "node:buffer";
import { streamResponse } from "../../base/http/chunk_stream.ts";
import type { CreateResponse } from "../../base/http/http_port.ts";
import { KiB } from "../../base/limits.ts";
import type { Random } from "../../base/async/clock.ts";

/** The longest text that is handed to the listener whole. A download holds as much. */
export const WHOLE_REPLY_CHARS_MAX = 128 * KiB;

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

  /** Whether the body is a string that `ReplyMemory` must hold until the client has read it. */
  get isLarge(): boolean {
    return typeof this.body === "string" && this.body.length > WHOLE_REPLY_CHARS_MAX;
  }

  /** Returns this reply with a stream of `size` bytes as its body. */
  withStream(body: ReadableStream<Uint8Array<ArrayBuffer>>, size: number): Reply {
    const headers = { ...this.headers, "content-length": String(size) };
    return Object.assign(new Reply(body), this, { body, headers });
  }

  toResponse<Own = Response>(create: CreateResponse<Own | Response> = newResponse): Response | Own {
    const { body, status, headers } = this;
    return body instanceof ReadableStream
      ? streamResponse(body, { status, headers })
      : create(body, { status, headers });
  }
}

const newResponse: CreateResponse<Response> = (content, head) => new Response(content, head);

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
