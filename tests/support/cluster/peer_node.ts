/** A minimal cluster node that runs only the peer transport, by default on an ephemeral port. */

import { createHash } from "node:crypto";
import { systemRandom } from "../../../src/base/async/clock.ts";
import { type Caller, createBootId, type SelfNode } from "../../../src/cluster/transport/hello.ts";
import { HttpTransport } from "../../../src/cluster/transport/http_transport.ts";
import { PeerEndpoint } from "../../../src/cluster/transport/peer_endpoint.ts";
import { ProofKey } from "../../../src/cluster/transport/proof_key.ts";
import type { Contact, Message, MessageHandler } from "../../../src/cluster/transport/transport.ts";
import type { JsonObject } from "../../../src/base/json.ts";
import { systemTimers, type Timers } from "../../../src/base/async/timers.ts";
import type { TestCertificate } from "../services/certificate.ts";

export interface PeerNodeOptions {
  /** The hex digit from which the node id is derived. */
  readonly name: string;
  readonly secret?: string;
  readonly config?: JsonObject;
  /** The message handler. The default echoes the message. */
  readonly handler?: MessageHandler;
  readonly checkCaller?: (caller: Caller) => Promise<void>;
  readonly timers?: Timers;
  /** The listening port. The default is 0. */
  readonly port?: number;
  /** The listening address. The default is 127.0.0.1. */
  readonly hostname?: string;
  readonly advertise?: string;
  readonly tls?: TestCertificate;
  readonly bodyMemoryBytesMax?: number;
}

export const SECRET = "correct horse battery staple";

/** A timeout that only an unanswered request reaches. */
export const LONG_TIMEOUT_MS = 120_000;

export function testKey(secret = SECRET): ProofKey {
  return new ProofKey(createHash("sha256").update(secret).digest());
}

/** Timers whose clock can be advanced and whose delays can be shortened by a factor. */
export class TestTimers implements Timers {
  readonly #speedup: number;
  #skippedMs = 0;

  constructor(hurry = 1) {
    this.#speedup = hurry;
  }

  skip(ms: number): void {
    this.#skippedMs += ms;
  }

  now(): number {
    return systemTimers.now() + this.#skippedMs;
  }

  elapsed(): number {
    return systemTimers.elapsed() + this.#skippedMs;
  }

  after(ms: number, callback: () => void): () => void {
    return systemTimers.after(ms / this.#speedup, callback);
  }
}

const echo: MessageHandler = (_from, { data, body }) =>
  Promise.resolve(body === undefined ? { data } : { data, body });

export class PeerNode implements AsyncDisposable {
  readonly self: SelfNode;
  readonly endpoint: PeerEndpoint;
  readonly transport: HttpTransport;
  /** The messages delivered to this node. */
  readonly received: { readonly from: Contact; readonly message: Message }[] = [];
  /** The handler errors that the endpoint reported. */
  readonly faults: unknown[] = [];
  readonly #server: Deno.HttpServer<Deno.NetAddr>;

  constructor(options: PeerNodeOptions) {
    const { name, secret, timers = systemTimers, config = {}, handler = echo, tls } = options;
    const common = { key: testKey(secret), timers, random: systemRandom, config };
    const bootId = createBootId(systemRandom);
    const port = () => this.port;
    this.self = {
      id: name.repeat(40),
      bootId,
      advertise: options.advertise,
      get port() {
        return port();
      },
    };
    this.endpoint = new PeerEndpoint({
      ...common,
      self: this.self,
      handler: (from, message) => {
        // The endpoint frees a long body when the handler has answered.
        const copy = message.body === undefined ? {} : { body: message.body.slice() };
        this.received.push({ from, message: { ...message, ...copy } });
        return handler(from, message);
      },
      bodyMemoryBytesMax: options.bodyMemoryBytesMax,
      checkCaller: options.checkCaller,
      onCall: (from, sourceHost, isSealed) => this.transport.noteCall(from, sourceHost, isSealed),
      onFault: (cause) => this.faults.push(cause),
    });
    this.#server = serve(options, (request, { remoteAddr }) => {
      return this.endpoint.handle(request, remoteAddr);
    });
    this.transport = new HttpTransport({
      ...common,
      self: this.self,
      scheme: tls === undefined ? "http" : "https",
      caCerts: tls === undefined ? undefined : [tls.authority],
    });
  }

  get port(): number {
    return this.#server.addr.port;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  get contact(): Contact {
    return { id: this.self.id, address: this.address };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.transport[Symbol.asyncDispose]();
    await this.#server.shutdown();
  }
}

function serve(
  { port = 0, hostname = "127.0.0.1", tls }: PeerNodeOptions,
  handle: Deno.ServeHandler<Deno.NetAddr>,
): Deno.HttpServer<Deno.NetAddr> {
  const options = { hostname, port, onListen: () => {} };
  if (tls === undefined) return Deno.serve(options, handle);
  return Deno.serve({ ...options, cert: tls.certificate, key: tls.privateKey }, handle);
}
