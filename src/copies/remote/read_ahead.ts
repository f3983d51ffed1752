/**
 * Lets a restore read a small object with one request. If a listing has shown that the object is
 * small, its first HEAD is sent as a GET, whose response also answers the following HEAD and GET.
 */

import { LRUCache } from "lru-cache";
import { KiB } from "../../base/limits.ts";
import type { RemoteRequest } from "./permissions.ts";
import { findTransportError, RemoteError } from "./remote_error.ts";
import type { ResponseCache, S3Client } from "./s3_client.ts";
import { bufferedResponse, type StreamedResponse } from "./response_body.ts";

/** Up to this size, a body that is never used costs about as much as a request. */
const SMALL_BYTES_MAX = 64 * KiB;
const LISTED_MAX = 3000;
const RESPONSES_MAX = 128;

type Send = (request: RemoteRequest) => Promise<StreamedResponse>;
type Buffered = Pick<StreamedResponse, "status" | "headers"> & { readonly chunks: Uint8Array[] };

/** Affects all clients that share the dialect. They must not be used for writes afterwards. */
export function startReadAhead(client: S3Client): void {
  // Only the headers tell whether an object is encrypted, and so must not cross plain HTTP.
  client.dialect.cache ??= new ReadAhead(findTransportError(client.origin) === undefined);
}

class ReadAhead implements ResponseCache {
  readonly #readsBodies: boolean;
  readonly #sizes = new LRUCache<string, number>({ max: LISTED_MAX });
  readonly #responses = new LRUCache<string, Buffered>({ max: RESPONSES_MAX });

  constructor(readsBodies: boolean) {
    this.#readsBodies = readsBodies;
  }

  noteListed(name: string, size: number): void {
    if (this.#readsBodies && size <= SMALL_BYTES_MAX) this.#sizes.set(name, size);
  }

  async answer(request: RemoteRequest, send: Send): Promise<StreamedResponse | undefined> {
    const { method, key, query = {}, headers = {} } = request;
    if (key === undefined || Object.values(query).some((it) => it !== undefined)) return undefined;
    if (method === "HEAD") {
      const found = this.#responses.get(key) ?? await this.#fetch(key, request, send);
      return found && bufferedResponse(found);
    }
    // The body is used once, because a second read is meant to confirm the first one.
    const found = this.#responses.get(key);
    this.#responses.delete(key);
    const isSame = method === "GET" && headers.range === undefined &&
      headers["if-match"] === found?.headers.etag;
    return found && isSame ? bufferedResponse(found, found.chunks) : undefined;
  }

  async #fetch(key: string, head: RemoteRequest, send: Send): Promise<Buffered | undefined> {
    const size = this.#sizes.get(key);
    if (!this.#sizes.delete(key)) return undefined;
    try {
      const headers = { ...head.headers, "accept-encoding": "identity" };
      using response = await send({ ...head, method: "GET", headers });
      if (response.headers["content-length"] !== String(size)) return undefined;
      const chunks = await Array.fromAsync(response.body);
      const found = { status: response.status, headers: response.headers, chunks };
      this.#responses.set(key, found);
      return found;
    } catch (error) {
      // An archived or damaged object refuses a GET, but still answers a HEAD.
      if (error instanceof RemoteError) return undefined;
      throw error;
    }
  }
}
