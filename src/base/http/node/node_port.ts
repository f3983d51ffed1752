/**
 * The listener of `--http=node`. It serves the HTTP/1 clients that `Deno.serve` rejects, and it can
 * limit, time out and close single connections.
 *
 * A separate TCP server accepts the sockets and hands them to the HTTP server, so that a connection
 * counts from its first byte and can wait for a free slot before anything is read from it.
 */

import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { sleep } from "../../async/timers.ts";
import { KiB } from "../../limits.ts";
import { isUnansweredExpectation } from "../expect_continue.ts";
import { type Handler, LINGER_MS, type RequestInfo } from "../http_port.ts";
import type { Connection } from "./connection.ts";
import { Connections, type ConnectionsOptions } from "./connections.ts";
import { keepAccepting } from "./keep_accepting.ts";
import { type MemoryResponse, memoryResponse } from "./memory_response.ts";
import { readRequest } from "./read_request.ts";
import { correctTlsSocket, refusePlainHttp, type ServerTlsSocket } from "./tls_socket.ts";
import { writeResponse } from "./write_response.ts";

/** More than fit into `LIMITS.headerSectionBytesMax`. Building `Headers` takes quadratic time. */
const PARSED_HEADERS_MAX = 2000;
/** The parser's limit. It exceeds `LIMITS.headerSectionBytesMax`, so clients get S3's error. */
const PARSED_HEAD_BYTES_MAX = 64 * KiB;

export interface NodePortOptions extends ConnectionsOptions {
  readonly hostname: string;
  /** The port number, or 0 for any free one. */
  readonly port: number;
  /** Whether other threads listen on the same port. */
  readonly reusePort: boolean;
  readonly tls: Deno.TlsCertifiedKeyPem | undefined;
  readonly handler: Handler;
  readonly onFault: (error: unknown) => void;
}

/** A connection, with the facts about it that every request passes to the handler. */
interface Client {
  readonly connection: Connection;
  info: Omit<RequestInfo<MemoryResponse>, "completed">;
  /** The most recent request, whose body may still be arriving. */
  latest?: http.IncomingMessage;
}

export class NodePort {
  #addr: Deno.NetAddr;
  readonly #options: NodePortOptions;
  readonly #connections: Connections;
  readonly #clients = new WeakMap<net.Socket, Client>();
  readonly #http: http.Server | https.Server;
  readonly #tcp = net.createServer({ pauseOnConnect: true, allowHalfOpen: true, noDelay: true });

  /** Rejects if the port cannot be opened. */
  static async open(options: NodePortOptions): Promise<NodePort> {
    const { hostname: host, port, reusePort, onFault, loops } = options;
    const opened = new NodePort(options);
    await once(opened.#tcp.listen({ host, port, reusePort }), "listening");
    opened.#tcp.on("error", onFault);
    keepAccepting(opened.#tcp, onFault, loops);
    opened.#addr = { ...opened.#addr, port: (opened.#tcp.address() as net.AddressInfo).port };
    return opened;
  }

  private constructor(options: NodePortOptions) {
    this.#options = options;
    this.#addr = { transport: "tcp", hostname: options.hostname, port: options.port };
    this.#connections = new Connections(options);
    this.#http = createHttpServer(options);
    // Deno's HTTP server closes a connection after each response unless it is `listening` (2.9.6).
    Object.defineProperty(this.#http, "listening", { get: () => this.#tcp.listening });
    this.#tcp.on("connection", (socket) => this.#accept(socket));
    this.#http.prependListener("secureConnection", (socket) => this.#onHandshake(socket));
    this.#http.on("request", (incoming, outgoing) => this.#enqueue(incoming, outgoing, false));
    this.#http.on("checkContinue", (incoming, outgoing) => this.#enqueue(incoming, outgoing, true));
    // Unknown expectations are ignored, as they are by `Deno.serve`.
    this.#http.on("checkExpectation", (...exchange) => this.#http.emit("request", ...exchange));
  }

  get addr(): Deno.NetAddr {
    return this.#addr;
  }

  /** Uses the certificate for new connections. Open connections are not affected. */
  renewTls({ cert, key }: Deno.TlsCertifiedKeyPem): Promise<void> {
    if (this.#http instanceof https.Server) this.#http.setSecureContext({ cert, key });
    return Promise.resolve();
  }

  /** Closes the port, and all connections once their responses are sent or LINGER_MS pass. */
  async shutdown(): Promise<void> {
    const closed = new AbortController();
    this.#tcp.close(() => closed.abort());
    this.#connections.close(({ idleMs }) => idleMs !== undefined);
    await sleep(this.#options.timers, LINGER_MS, closed.signal);
    this.#connections.close();
  }

  /** Closes all connections immediately. The port stays open. */
  cutConnections(): Promise<void> {
    this.#connections.close();
    return Promise.resolve();
  }

  #accept(socket: net.Socket): void {
    // A socket error means that the client has gone, and is followed by "close".
    socket.on("error", () => {});
    const { remoteAddress: hostname, remotePort: port } = socket;
    if (hostname === undefined || port === undefined) {
      socket.destroy();
      return;
    }
    this.#connections.accept({
      close: () => socket.destroy(),
      serve: (connection) => {
        const info = {
          remoteAddr: { transport: "tcp", hostname, port },
          listener: "node",
          createResponse: memoryResponse,
        } as const;
        this.#register(socket, { connection, info });
        const start = () => this.#http.emit("connection", socket);
        if (this.#options.tls !== undefined) return refusePlainHttp(socket, start);
        start();
        socket.resume();
      },
    });
  }

  #onHandshake(socket: ServerTlsSocket): void {
    const client = this.#clients.get(socket._parent);
    if (client === undefined) {
      socket.destroy();
      return;
    }
    const { connection, info } = client;
    connection.onHandshake(() => socket.destroy());
    correctTlsSocket(socket);
    const tlsVersion = socket.getProtocol()?.replace("TLSv", "");
    this.#register(socket, { connection, info: { ...info, tlsVersion } });
  }

  #register(socket: net.Socket, client: Client): void {
    const disconnect = () => net.Socket.prototype.destroySoon.call(socket);
    client.info = { ...client.info, disconnect };
    this.#clients.set(socket, client);
    socket.once("close", () => this.#connections.release(client.connection));
    socket.once("end", () => {
      // Deno's parser does not report that the input ended inside a body (2.9.6).
      const isCutShort = client.latest?.complete === false;
      // An idle connection has nothing left to send, and closing it costs less than a shutdown.
      if (isCutShort || client.connection.idleMs !== undefined) socket.destroy();
    });
  }

  #enqueue(
    incoming: http.IncomingMessage,
    outgoing: http.ServerResponse,
    expectsContinue: boolean,
  ): void {
    const client = this.#clients.get(incoming.socket);
    if (client === undefined) {
      incoming.socket.destroy();
      return;
    }
    client.latest = incoming;
    client.connection.enqueue((completed, complete) => {
      outgoing.once("finish", complete);
      this.#respond(client, incoming, outgoing, expectsContinue, completed).catch((error) => {
        client.connection.close();
        this.#options.onFault(error);
      });
    });
  }

  async #respond(
    { connection, info }: Client,
    incoming: http.IncomingMessage,
    outgoing: http.ServerResponse,
    expectsContinue: boolean,
    completed: Promise<void>,
  ): Promise<void> {
    const { tls, handler } = this.#options;
    let owesContinue = expectsContinue;
    const handle = () => {
      const request: Request = readRequest(incoming, {
        scheme: tls === undefined ? "http" : "https",
        completed,
        // Deferred until the body is needed, so that a refused client does not upload it.
        onFirstRead: () => {
          if (!owesContinue || outgoing.headersSent || isUnansweredExpectation(request)) return;
          owesContinue = false;
          outgoing.writeContinue();
        },
      });
      return handler(request, { ...info, completed });
    };
    const response = incoming.rawHeaders.length > 2 * PARSED_HEADERS_MAX
      ? new Response(null, { status: 431, headers: { connection: "close" } })
      : await handle();
    // The client may or may not send the body now, so the start of its next request is unknown.
    if (owesContinue) outgoing.shouldKeepAlive = false;
    if (!incoming.complete) deferClose(incoming);
    const onLength = (bytes: number) => connection.onReply(bytes);
    await writeResponse(response, outgoing, { completed, onLength });
  }
}

function createHttpServer({ tls, limits }: NodePortOptions): http.Server | https.Server {
  const options = {
    maxHeaderSize: PARSED_HEAD_BYTES_MAX,
    requireHostHeader: false,
    // `Connections` enforces the timeouts.
    headersTimeout: 0,
    requestTimeout: 0,
    keepAliveTimeout: 0,
  };
  const server = tls === undefined ? http.createServer(options) : https.createServer({
    ...options,
    ...tls,
    allowHalfOpen: true,
    handshakeTimeout: 2 * limits.headMsMax,
  });
  // By default, `node:http` silently drops headers beyond a count, and drops the response when the
  // client shuts down its sending side.
  return Object.assign(server, { maxHeadersCount: 0, httpAllowHalfOpen: true });
}

/**
 * Keeps reading a refused body after the last response of a connection (RFC 9112, section 9.6).
 * `node:http` would close the socket, and the resulting reset can destroy the unread response.
 * The idle timeout limits the wait.
 */
function deferClose(incoming: http.IncomingMessage): void {
  const { socket } = incoming;
  const closeAfterWrites = () => net.Socket.prototype.destroySoon.call(socket);
  socket.destroySoon = () => {
    if (incoming.complete) return closeAfterWrites();
    socket.end();
    incoming.once("end", closeAfterWrites);
  };
}
