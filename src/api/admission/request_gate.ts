/** Implements admission control, the first step of handling a request. */

import { notePoll } from "../../base/async/batch_slices.ts";
import { S3Error } from "../../base/errors.ts";
import type { Handler } from "../../base/http/http_port.ts";
import { splitUrl } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import { systemTimers, type Timers } from "../../base/async/timers.ts";
import { ARRIVED } from "./shared_load.ts";
import { SHARE_PREFIX } from "../auth/shared_link.ts";
import { errorReply } from "../protocol/error_reply.ts";

/** Rejects requests when too many are in flight, and all new requests during shutdown. */
export class RequestGate {
  readonly #handle: Handler;
  readonly #requests: InFlightRequests;
  readonly #idle = Promise.withResolvers<void>();
  readonly #closing = new AbortController();
  #isClosing = false;

  /** `total` is the in-flight counter that all threads share. */
  constructor(handle: Handler, requestsMax: number = LIMITS.requestsMax, total?: Int32Array) {
    this.#handle = handle;
    this.#requests = new InFlightRequests(requestsMax, systemTimers, total);
  }

  /** The number of requests, across all threads, whose responses are not fully sent. */
  get inFlight(): number {
    return this.#requests.total;
  }

  /** The signal that aborts when `close` is called, for requests that would otherwise wait. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  readonly handle: Handler = (request, info) => {
    notePoll();
    if (this.#isClosing) return Promise.resolve(refuse(request, "ServiceUnavailable"));
    if (!this.#requests.hasCapacity() && !isExemptFromLimit(request)) {
      return Promise.resolve(refuse(request, "SlowDown"));
    }
    this.#requests.add(info.completed, this.#onEnd);
    return this.#handle(request, info);
  };

  /** Starts rejecting new requests with 503. Resolves when the last response has been sent. */
  close(): Promise<void> {
    this.#isClosing = true;
    this.#closing.abort();
    this.#onEnd();
    return this.#idle.promise;
  }

  readonly #onEnd = () => {
    if (this.#isClosing && this.#requests.count === 0) this.#idle.resolve();
  };
}

/**
 * Builds a 503 response, which clients retry. During shutdown it also closes the connection, so
 * that the retry can reach another server.
 */
function refuse(request: Request, code: keyof typeof REASONS): Response {
  const error = new S3Error(code, {
    message: REASONS[code],
    headers: code === "ServiceUnavailable" ? { connection: "close" } : {},
  });
  const resource = splitUrl(request.url).rawPath;
  return errorReply(error, { id: "-", method: request.method, resource }).toResponse();
}

const REASONS = {
  ServiceUnavailable: "The server is shutting down.",
  SlowDown: "Too many requests are in progress. Please try again.",
} as const;

/** Returns true for health checks, metrics and peer requests, which bypass the request limit. */
function isExemptFromLimit(request: Request): boolean {
  const { rawPath } = splitUrl(request.url);
  if (rawPath.startsWith(SHARE_PREFIX)) return false;
  return rawPath.startsWith("/_zs3/") || rawPath.startsWith("/minio/health/");
}

/** Limits concurrent requests. A request counts until its response is fully sent. */
export class InFlightRequests {
  readonly #max: number;
  readonly #timers: Timers;
  readonly #total: Int32Array;
  /** This thread's requests, oldest first. */
  readonly #requests = new Set<{ readonly sinceMs: number }>();

  /** `total` is `SharedLoad.requests`, through which the limit applies to all threads together. */
  constructor(max: number, timers: Timers = systemTimers, total: Int32Array = new Int32Array(2)) {
    this.#max = max;
    this.#timers = timers;
    this.#total = total;
  }

  /** The number of requests in flight on this thread. */
  get count(): number {
    return this.#requests.size;
  }

  get total(): number {
    return Atomics.load(this.#total, 0);
  }

  /**
   * Returns whether another request can be admitted. At the limit, a request older than
   * LIMITS.replyMsMax stops counting although it continues to run, because Deno cannot disconnect a
   * client that does not read its response.
   */
  hasCapacity(max: number = this.#max): boolean {
    if (this.total < max) return true;
    const [oldest] = this.#requests;
    if (oldest === undefined) return false;
    const isStuck = this.#timers.elapsed() - oldest.sinceMs > LIMITS.replyMsMax;
    return isStuck && this.#remove(oldest);
  }

  /** Counts a request until `completed` settles, and then calls `onEnd`. */
  add(completed: Promise<void>, onEnd = () => {}): void {
    const request = { sinceMs: this.#timers.elapsed() };
    this.#requests.add(request);
    Atomics.add(this.#total, 0, 1);
    this.#total[ARRIVED] = 1;
    const end = () => {
      this.#remove(request);
      onEnd();
    };
    completed.then(end, end);
  }

  #remove(request: { readonly sinceMs: number }): boolean {
    const wasCounted = this.#requests.delete(request);
    if (wasCounted) Atomics.sub(this.#total, 0, 1);
    return wasCounted;
  }
}
