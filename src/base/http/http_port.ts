/**
 * The listening port of `--http=deno`. A `Deno.serve` instance cannot change its certificate, and
 * stops permanently when no file descriptor is left for a new connection. In both cases a new
 * instance replaces it.
 */

import { sleep, type Timers, waitAtMost } from "../async/timers.ts";
import { recycleChunks } from "./chunk_stream.ts";
import { RESTART_BACKOFF_MS_MAX } from "../async/backoff.ts";

export const LINGER_MS = 2_000; // the grace period for open connections when a listener closes
export const OLD_SERVER_MS_MIN = 1_000; // the bounds on how long a replaced listener keeps running
export const OLD_SERVER_MS_MAX = 3_600_000;
export const LEAVE_PORT_MS = 50; // the time for pending responses before a listener is replaced

/**
 * The connection details that the listener supplies with a request. `Own` is the listener's own
 * type for a response in memory.
 */
export interface RequestInfo<Own = unknown> {
  readonly remoteAddr: Deno.NetAddr;
  /** Settles when the response has been sent, or can no longer be sent. */
  readonly completed: Promise<void>;
  /** "1.2" or "1.3". Only the node listener knows the version. */
  readonly tlsVersion?: string | undefined;
  /** Set by the node listener, which needs none of the workarounds for `Deno.serve`. */
  readonly listener?: "node" | undefined;
  /** Closes the connection after the data written so far. Only the node listener can do this. */
  readonly disconnect?: () => void;
  /**
   * Replaces `new Response` for a body that is in memory, which the listener can then send at less
   * cost.
   */
  readonly createResponse?: CreateResponse<Own> | undefined;
}

export type CreateResponse<Own> = (content: ResponseContent, head: ResponseHead) => Own;

export type ResponseContent = string | Uint8Array<ArrayBuffer> | null;

export interface ResponseHead {
  readonly status: number;
  /** The headers by name. All names except `ETag` are in lowercase. */
  readonly headers: Readonly<Record<string, string>>;
}

/** A handler does not know the type `Own`, so it can only return such a response unchanged. */
export type Handler = <Own = Response>(
  request: Request,
  info: RequestInfo<Own>,
) => Promise<Response | Own>;

/** The handler of a listener that sends only `Response` objects. */
export type PlainHandler = (request: Request, info: RequestInfo<Response>) => Promise<Response>;

type Server = Pick<Deno.HttpServer<Deno.NetAddr>, "addr" | "finished" | "shutdown">;

export interface HttpPortOptions {
  /** Starts a server with the current certificate, or throws. Port 0 selects a free port. */
  readonly serve: (port: number, signal: AbortSignal, handler: PlainHandler) => Server;
  readonly port: number;
  readonly handler: Handler;
  /** Whether a second server can bind the port while the first is still listening. */
  readonly isShared: boolean;
  /** Called when a server stops unexpectedly, or when its replacement cannot be started. */
  readonly onFault: (error: unknown) => void;
  readonly timers: Timers;
}

export class HttpPort {
  readonly addr: Deno.NetAddr;
  readonly #options: HttpPortOptions;
  readonly #stop = new AbortController();
  #current: ServerRun;

  /** Throws if `serve` throws. */
  constructor(options: HttpPortOptions) {
    this.#options = options;
    this.#current = this.#start(options.port);
    this.addr = this.#current.server.addr;
  }

  /**
   * Replaces the server in order to change the certificate. The old server stops once it has no
   * request with a body in flight, or after OLD_SERVER_MS_MAX, which aborts the remaining
   * uploads. Resolves when only the new server is listening.
   */
  async replace(): Promise<void> {
    const old = this.#current;
    if (this.#options.isShared) this.#current = this.#start(this.addr.port);
    await old.drain(this.#stop.signal);
    await this.#restart();
  }

  /** Closes the port, and closes each connection once its response has been sent. */
  async shutdown(): Promise<void> {
    this.#stop.abort();
    await this.#current.shutdown(LINGER_MS);
  }

  /**
   * Closes all connections immediately, including active ones. Resolves when the port accepts
   * connections again. Does nothing after `shutdown`.
   */
  async cutConnections(): Promise<void> {
    this.#current.cut();
    await this.#restart();
  }

  #start(port: number): ServerRun {
    const run = new ServerRun(this.#options, port);
    run.server.finished.catch((error) => {
      // Closing the old connections frees the file descriptors that the next server needs.
      run.cut();
      this.#options.onFault(error);
      void this.#restart();
    });
    return run;
  }

  /**
   * Starts a server if none is running. Retries with exponential backoff until the port and a file
   * descriptor are available. Never rejects.
   */
  async #restart(): Promise<void> {
    const { timers, onFault } = this.#options;
    let backoffMs = 1;
    while (this.#current.isClosed && !this.#stop.signal.aborted) {
      try {
        this.#current = this.#start(this.addr.port);
      } catch (error) {
        if (backoffMs === RESTART_BACKOFF_MS_MAX) onFault(error);
        await sleep(timers, backoffMs, this.#stop.signal);
        backoffMs = Math.min(2 * backoffMs, RESTART_BACKOFF_MS_MAX);
      }
    }
  }
}

/** `Deno.serve` does not report when it has sent a buffer, so the buffer cannot be reused. */
function freeSentChunks(response: Response): Response {
  recycleChunks(response, "free");
  return response;
}

/** One `Deno.serve` instance. */
class ServerRun {
  /** The instance, whose `finished` rejects if it stops unexpectedly. */
  readonly server: Server;
  readonly #options: HttpPortOptions;
  readonly #cut = new AbortController();
  /** The number of requests without a response. GET and HEAD count only while the server drains. */
  #unanswered = 0;
  #isDraining = false;
  #isClosed = false;
  #onAnswered = () => {};

  constructor(options: HttpPortOptions, port: number) {
    this.#options = options;
    this.server = options.serve(
      port,
      this.#cut.signal,
      (request, info) => this.#answer(request, info).then(freeSentChunks),
    );
  }

  /** Whether the server has stopped listening or is about to stop. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Closes the port and all connections immediately, unless a shutdown has begun. */
  cut(): void {
    // After `shutdown`, an abort closes nothing and raises an uncaught BadResource (Deno 2.9.6).
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cut.abort();
  }

  /**
   * Asks clients to reconnect, and then closes the port. Waits for pending requests first, because
   * a shutdown aborts the request bodies that handlers are still reading (Deno 2.9.6).
   */
  async drain(stop: AbortSignal): Promise<void> {
    const { timers } = this.#options;
    this.#isDraining = true;
    await sleep(timers, OLD_SERVER_MS_MIN, stop);
    if (this.#unanswered > 0) {
      const answered = new AbortController();
      this.#onAnswered = () => answered.abort();
      await sleep(timers, OLD_SERVER_MS_MAX, AbortSignal.any([stop, answered.signal]));
    }
    await this.shutdown(LEAVE_PORT_MS);
  }

  /** Closes the port. Resolves when all responses have been sent, or after `msMax`. */
  async shutdown(msMax: number): Promise<void> {
    this.#isClosed = true;
    await waitAtMost(this.#options.timers, msMax, this.server.shutdown().catch(() => {}));
  }

  #answer(request: Request, info: RequestInfo<Response>): Promise<Response> {
    const isBodiless = request.method === "GET" || request.method === "HEAD";
    return isBodiless && !this.#isDraining
      ? this.#options.handler(request, info)
      : this.#answerCounted(request, info);
  }

  async #answerCounted(request: Request, info: RequestInfo<Response>): Promise<Response> {
    this.#unanswered++;
    try {
      const response = await this.#options.handler(request, info);
      if (this.#isDraining) response.headers.set("connection", "close");
      return response;
    } finally {
      this.#unanswered--;
      if (this.#unanswered === 0) this.#onAnswered();
    }
  }
}
