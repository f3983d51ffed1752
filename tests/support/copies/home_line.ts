/**
 * A proxy that models a home line and a provider: delay, limited bandwidth, disconnections,
 * SlowDown, lost responses and a storage cap. It streams the bytes unchanged, so it works with any
 * client that sends a Content-Length over HTTP/1.1.
 */

import { Buffer } from "node:buffer";
import { sleep, systemTimers } from "../../../src/base/async/timers.ts";

export interface LineRequest {
  /** The position among all requests, from 1. */
  readonly number: number;
  readonly method: string;
  readonly url: URL;
  readonly size: number;
  readonly copySource: string | undefined;
}

/** "disconnect" drops all connections, and "lose" only this one, after the server has answered. */
export type LineFault = "SlowDown" | "disconnect" | "lose";

/** A test may change the conditions at any time. */
export interface LineConditions {
  /** The round-trip time. A new connection takes two more, as with TCP and TLS 1.3. */
  delayMs: number;
  /** The bandwidth of each direction, which all connections share. Zero stalls the line. */
  bytesPerSecond: number;
  /** The number of requests in one second beyond which the provider answers SlowDown. */
  requestsPerSecond: number;
  /** The stored size from which the provider refuses every write, however small. */
  capBytes: number;
  /** Whether new connections are dropped. */
  isDown: boolean;
  faultOf(request: LineRequest): LineFault | undefined;
}

interface Direction {
  bytes: number;
  /** The time at which the bytes so far have passed. */
  freeMs: number;
}

/** The state that the two directions of a connection share. */
interface Exchange {
  isAwaited: boolean;
  isLost: boolean;
}

const PERFECT_LINE: LineConditions = {
  delayMs: 0,
  bytesPerSecond: Infinity,
  requestsPerSecond: Infinity,
  capBytes: Infinity,
  isDown: false,
  faultOf: () => undefined,
};

/** A line of 40 Mbit/s with every transient fault. */
export const POOR_LINE: Partial<LineConditions> = {
  delayMs: 80,
  bytesPerSecond: 5e6,
  faultOf({ number }) {
    if (number % 211 === 0) return "disconnect";
    if (number % 53 === 0) return "lose";
    return number % 37 === 0 ? "SlowDown" : undefined;
  },
};

const BUFFER_BYTES = 128 * 1024;
/** The queue of the line's router, which keeps the line busy while a timer is late. */
const QUEUE_MS = 20;
const SLOW_DOWN = [503, "SlowDown", "Please reduce your request rate."] as const;
/** The response of Backblaze B2. */
const CAP = [403, "AccessDenied", "Cannot upload files, storage cap exceeded."] as const;

export class HomeLine implements AsyncDisposable {
  readonly url: string;
  readonly conditions: LineConditions;
  readonly up: Direction = { bytes: 0, freeMs: 0 };
  readonly down: Direction = { bytes: 0, freeMs: 0 };
  readonly counts = { requests: 0, refusals: 0, disconnections: 0 };
  readonly #port: number;
  readonly #listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  readonly #connections = new Map<AbortController, Promise<unknown>>();
  readonly #accepting: Promise<void>;
  /** The sizes of the objects and parts, by path and then by `UPLOAD_ID PART_NUMBER`. */
  readonly #stored = new Map<string, Map<string, number>>();
  #admittedMs: number[] = [];

  /** `serverUrl` names a server on the loopback address. */
  constructor(serverUrl: string, conditions: Partial<LineConditions> = {}) {
    this.#port = Number(new URL(serverUrl).port);
    this.url = `http://127.0.0.1:${this.#listener.addr.port}`;
    this.conditions = { ...PERFECT_LINE, ...conditions };
    this.#accepting = this.#accept();
  }

  /** The size of what was written and not deleted, as in a bucket without versioning. */
  get storedBytes(): number {
    return sum(this.#stored.values().flatMap((sizes) => sizes.values()));
  }

  disconnect(): void {
    this.counts.disconnections++;
    for (const connection of this.#connections.keys()) connection.abort();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#listener.close();
    await this.#accepting;
    this.disconnect();
    await Promise.all(this.#connections.values());
  }

  async #accept(): Promise<void> {
    for await (const client of this.#listener) {
      const end = new AbortController();
      // A failure on either side only ends the connection.
      const serving = this.#serve(client, end).catch(() => {});
      this.#connections.set(end, serving.then(() => this.#connections.delete(end)));
    }
  }

  async #serve(client: Deno.TcpConn, end: AbortController): Promise<void> {
    using sockets = new DisposableStack();
    sockets.use(client).setNoDelay(true);
    await pause(2 * this.conditions.delayMs, end.signal);
    const server = sockets.use(await Deno.connect({ hostname: "127.0.0.1", port: this.#port }));
    if (this.conditions.isDown || end.signal.aborted) return;
    server.setNoDelay(true);
    end.signal.addEventListener("abort", () => sockets.dispose());
    const exchange = { isAwaited: false, isLost: false };
    await Promise.allSettled([
      this.#passRequests(client, server, exchange, end.signal).finally(() => end.abort()),
      this.#passResponses(server, client, exchange, end.signal).finally(() => end.abort()),
    ]);
  }

  async #passRequests(
    client: Deno.Conn,
    server: Deno.Conn,
    exchange: Exchange,
    signal: AbortSignal,
  ): Promise<void> {
    const buffer = Buffer.alloc(BUFFER_BYTES);
    const read = () => this.#read(client, buffer, this.up, signal);
    for (;;) {
      let bytes: Buffer = Buffer.of();
      while (!bytes.includes("\r\n\r\n")) bytes = Buffer.concat([bytes, await read()]);
      const headBytes = bytes.indexOf("\r\n\r\n") + 4;
      const request = parseHead(bytes.toString("latin1", 0, headBytes), ++this.counts.requests);
      const fault = this.conditions.faultOf(request);
      if (fault === "disconnect") return this.disconnect();
      const refusal = fault === "SlowDown" ? SLOW_DOWN : this.#findRefusal(request);
      exchange.isLost = fault === "lose";
      for (let left = headBytes + request.size;; bytes = await read()) {
        exchange.isAwaited = true;
        if (refusal === undefined) await writeAll(server, bytes);
        if ((left -= bytes.length) <= 0) break;
      }
      if (refusal === undefined) this.#account(request);
      else {
        this.counts.refusals++;
        await pause(this.conditions.delayMs, signal);
        await writeAll(client, formatRefusal(request, refusal));
      }
    }
  }

  /** Applies the whole round-trip time to the start of each response. */
  async #passResponses(
    server: Deno.Conn,
    client: Deno.Conn,
    exchange: Exchange,
    signal: AbortSignal,
  ): Promise<void> {
    const buffer = Buffer.alloc(BUFFER_BYTES);
    for (;;) {
      const bytes = await this.#read(server, buffer, this.down, signal);
      if (exchange.isLost) return;
      if (exchange.isAwaited) await pause(this.conditions.delayMs, signal);
      exchange.isAwaited = false;
      await writeAll(client, bytes);
    }
  }

  async #read(
    from: Deno.Conn,
    buffer: Buffer,
    direction: Direction,
    signal: AbortSignal,
  ): Promise<Buffer> {
    const length = await from.read(buffer);
    if (length === null) throw new Error("the connection has ended");
    while (this.conditions.bytesPerSecond === 0 && !signal.aborted) await pause(QUEUE_MS, signal);
    const nowMs = performance.now();
    const { bytesPerSecond } = this.conditions;
    direction.bytes += length;
    direction.freeMs = Math.max(direction.freeMs, nowMs) + 1000 * length / bytesPerSecond;
    await pause(direction.freeMs - nowMs - QUEUE_MS, signal);
    return buffer.subarray(0, length);
  }

  #findRefusal({ method }: LineRequest): typeof SLOW_DOWN | typeof CAP | undefined {
    const nowMs = performance.now();
    const { requestsPerSecond, capBytes } = this.conditions;
    this.#admittedMs = this.#admittedMs.filter((ms) => nowMs - ms < 1000);
    if (this.#admittedMs.length >= requestsPerSecond) return SLOW_DOWN;
    this.#admittedMs.push(nowMs);
    const isCapped = capBytes < Infinity && (method === "PUT" || method === "POST");
    return isCapped && this.storedBytes >= capBytes ? CAP : undefined;
  }

  #account({ method, url: { pathname, searchParams }, size, copySource }: LineRequest): void {
    const uploadId = searchParams.get("uploadId");
    if (method === "GET" || method === "HEAD" || (!uploadId && searchParams.size > 0)) return;
    const sizes = this.#stored.getOrInsert(pathname, new Map());
    if (method === "PUT") {
      const name = uploadId ? `${uploadId} ${searchParams.get("partNumber")}` : "";
      sizes.set(name, this.#stored.get(copySource ?? "")?.get("") ?? size);
      return;
    }
    const ended = [...sizes].filter(([name]) => name.split(" ")[0] === (uploadId ?? ""));
    for (const [name] of ended) sizes.delete(name);
    if (method === "POST" && ended.length > 0) sizes.set("", sum(ended.map(([, size]) => size)));
  }
}

function parseHead(head: string, number: number): LineRequest {
  const [method = "", path] = head.split(" ", 2);
  const size = Number(/^content-length: *(\d+)/im.exec(head)?.[1] ?? 0);
  const copySource = /^x-amz-copy-source: *(\S+)/im.exec(head)?.[1];
  return { number, method, url: new URL(`http://localhost${path}`), size, copySource };
}

function formatRefusal(
  { method }: LineRequest,
  [status, code, message]: readonly [number, string, string],
): Buffer {
  const body = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  const head = `HTTP/1.1 ${status} ${code}\r\ncontent-length: ${body.length}\r\n\r\n`;
  return Buffer.from(method === "HEAD" ? head : head + body);
}

async function writeAll(to: Deno.Conn, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;) at += await to.write(bytes.subarray(at));
}

async function pause(ms: number, signal: AbortSignal): Promise<void> {
  if (ms > 0) await sleep(systemTimers, ms, signal);
}

function sum(numbers: Iterable<number>): number {
  return Iterator.from(numbers).reduce((total, number) => total + number, 0);
}
