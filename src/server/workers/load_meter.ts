/** Measures the load of one thread, and moves some of its connections to other threads. */

import process from "node:process";
import type { Handler, RequestInfo } from "../../base/http/http_port.ts";
import type { Log, RequestRecord } from "../../base/log.ts";

/** The requests per sample that are examined, which bounds the cost of measuring. */
const EXAMINED_MAX = 32;

export interface ThreadLoad {
  /** The share of a core that the thread has used. Time spent waiting for a core is excluded. */
  readonly cpuShare: number;
  /**
   * The median number of requests that were in flight on all threads when this thread answered one.
   * A request that a worker cannot answer counts as 0. Undefined if the thread has answered none.
   */
  readonly concurrency: number | undefined;
  /** The mean number of body bytes that the examined requests sent and received. */
  readonly bodyBytes: number;
}

export interface LoadSources {
  /** Returns the number of requests in flight on all threads. */
  countInFlight(): number;
  /** Returns whether a worker could have answered the request. By default it could. */
  isForWorker?(record: RequestRecord): boolean;
}

export class LoadMeter {
  readonly #sources: LoadSources;
  #answered: { readonly record: RequestRecord; readonly inFlight: number }[] = [];
  #sampledAtMs = 0;
  #sampledCpuMs = 0;
  #movesLeft = 0;

  constructor(sources: LoadSources) {
    this.#sources = sources;
  }

  /** Wraps `log` to observe the answered requests. */
  watching(log: Log): Log {
    return {
      ...log,
      request: (record) => {
        if (this.#answered.length < EXAMINED_MAX) {
          this.#answered.push({ record, inFlight: this.#sources.countInFlight() });
        }
        log.request(record);
      },
    };
  }

  /** Returns the load since the previous call, or since the thread started. */
  sample(): ThreadLoad {
    const nowMs = performance.now();
    const cpuMs = readCpuMs();
    const cpuShare = (cpuMs - this.#sampledCpuMs) / Math.max(1, nowMs - this.#sampledAtMs);
    this.#sampledAtMs = nowMs;
    this.#sampledCpuMs = cpuMs;
    const answered = this.#answered.splice(0);
    const counts = answered
      .map(({ record, inFlight }) => this.#sources.isForWorker?.(record) === false ? 0 : inFlight)
      .sort((a, b) => a - b);
    const totalBytes = answered.reduce((sum, { record }) => sum + transferredBytes(record), 0);
    const bodyBytes = totalBytes / Math.max(1, answered.length);
    return { cpuShare, concurrency: counts[counts.length >> 1], bodyBytes };
  }

  /**
   * Closes the connections of the next `count` requests after their responses. Their clients
   * reconnect, and the kernel assigns each new connection to a random thread.
   */
  move(count: number): void {
    this.#movesLeft = count;
  }

  /** Wraps `handle` to carry out `move`. */
  moving(handle: Handler): Handler {
    return (request, info) =>
      this.#movesLeft > 0 ? this.#answerAndClose(handle, request, info) : handle(request, info);
  }

  async #answerAndClose(handle: Handler, request: Request, info: RequestInfo): Promise<Response> {
    this.#movesLeft--;
    // Without `createResponse`, the result is a `Response`, whose headers can be changed.
    const { remoteAddr, completed, tlsVersion, listener } = info;
    const response = await handle<Response>(request, {
      remoteAddr,
      completed,
      tlsVersion,
      listener,
    });
    // Closing a connection with an unread body would reset it.
    const isRead = request.bodyUsed || (request.method !== "PUT" && request.method !== "POST");
    if (response.ok && isRead) response.headers.set("connection", "close");
    return response;
  }
}

function transferredBytes({ method, receivedBytes = 0, sentBytes = 0 }: RequestRecord): number {
  return receivedBytes + (method === "HEAD" ? 0 : sentBytes);
}

function readCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}
