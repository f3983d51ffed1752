/**
 * The server side of the peer protocol: `POST /_zs3/hello` and `POST /_zs3/peer`.
 *
 * A request without a valid MAC receives an empty 403 response before its body is read. The
 * response to an authenticated request has a MAC that binds it to that request, so it cannot be
 * swapped or replayed. A sealed call gets a sealed reply.
 *
 * A call is delivered at most once, because its sequence number is claimed in the session's replay
 * window before its body is read.
 */

import { splitUrl } from "../../base/http/incoming_request.ts";
import { KiB } from "../../base/limits.ts";
import { splitBodyMemory } from "../../base/memory.ts";
import type { Timers } from "../../base/async/timers.ts";
import { CALL_PATH, HELLO_PATH, isPeerPath, joinAddress } from "./address.ts";
import { Deadline } from "./deadline.ts";
import { type Answer, deliver, encodeOutcome, outcomeOfError, type Receiver } from "./delivery.ts";
import { decodeJson } from "./frame.ts";
import {
  type Caller,
  checkConfig,
  parseHello,
  PEER_HELLO_BYTES_MAX,
  PROTOCOLS,
  type Welcome,
} from "./hello.ts";
import type { HttpTransportOptions } from "./http_transport.ts";
import { findBytes, freeIfLong, type Incoming, PEER_READ_WHOLE_BYTES_MAX } from "./receive.ts";
import { ReceiveMemory } from "./receive_memory.ts";
import { isSealed, openFrame, SEALED_FRAME_BYTES_MAX, sealFrame } from "./sealed_frame.ts";
import { findSignature, sign, type Signature, SIGNATURE_HEADER, verifyBody } from "./signature.ts";
import { PEER_SESSION_MS_MAX, SessionTable } from "./link/session_table.ts";
import { type Contact, PeerFault } from "./transport.ts";

const PEER_RECEIVE_GRACE_MS = 15_000; // the base timeout, extended according to the message size
const PEER_RECEIVE_BYTES_PER_SECOND_MIN = 256 * KiB;

export interface PeerEndpointOptions
  extends Receiver, Pick<HttpTransportOptions, "self" | "key" | "timers" | "random" | "config"> {
  /** The value of `--max-body-memory`. */
  readonly bodyMemoryBytesMax?: number | undefined;
  /**
   * An additional check for each hello, which throws PeerFault to refuse the caller. It must have
   * no side effects, because the hello may be a replay.
   */
  readonly checkCaller?: ((caller: Caller) => Promise<void>) | undefined;
  /** Receives the source of each call. Unlike a hello, a call cannot be replayed. */
  readonly onCall?: ((from: Contact, sourceHost: string, isSealed: boolean) => void) | undefined;
}

type PeerRequest = Incoming & Pick<Request, "method" | "url">;

const NO_RESERVATION: Disposable = { [Symbol.dispose]: () => {} };

export class PeerEndpoint {
  readonly #options: PeerEndpointOptions;
  readonly #sessions: SessionTable;
  /** The memory budget for call bodies, held from before a body is read until it is answered. */
  readonly #memory: ReceiveMemory;

  constructor(options: PeerEndpointOptions) {
    this.#options = options;
    this.#sessions = new SessionTable(options.timers, options.random);
    this.#memory = new ReceiveMemory(splitBodyMemory(options.bodyMemoryBytesMax).incomingBytes);
  }

  /** The number of sessions in memory, which is at most `PEER_SESSIONS_MAX`. */
  get sessionCount(): number {
    return this.#sessions.size;
  }

  /** Handles a request from the address `remote`. Never rejects. */
  async handle(request: PeerRequest, remote: Deno.NetAddr): Promise<Response> {
    try {
      const { rawPath } = splitUrl(request.url);
      if (!isPeerPath(rawPath)) return emptyResponse(404);
      if (request.method !== "POST") return emptyResponse(405);
      return rawPath === HELLO_PATH
        ? await this.#answerHello(request, remote)
        : await this.#answerCall(request, remote);
    } catch (error) {
      this.#options.onFault(error);
      return emptyResponse(500);
    }
  }

  async #answerHello(request: PeerRequest, remote: Deno.NetAddr): Promise<Response> {
    const { key, timers } = this.#options;
    const head = findSignature(key, "hello", [HELLO_PATH], request.headers.get(SIGNATURE_HEADER));
    if (head === undefined || head.bodyBytes > PEER_HELLO_BYTES_MAX) {
      return emptyResponse(403);
    }
    using deadline = receiveDeadline(timers, head.bodyBytes);
    const bytes = await findBytes(request, head.bodyBytes, deadline.signal);
    if (bytes === undefined) return emptyResponse(408);
    if (verifyBody(bytes, head) === undefined) return emptyResponse(403);
    const answer = await this.#welcome(bytes, remote)
      .catch((error) => outcomeOfError(error, this.#options.onFault));
    const text = new TextEncoder().encode(JSON.stringify(answer));
    return signedResponse(sign(key, "welcome", [head.proof], [], text).text, text);
  }

  async #welcome(bytes: Uint8Array, remote: Deno.NetAddr): Promise<Welcome> {
    const { self, config, checkCaller } = this.#options;
    const hello = parseHello(decodeJson(bytes));
    if (hello.id === self.id && hello.bootId !== self.bootId) {
      const where = self.advertise === undefined ? "" : ` at ${self.advertise}`;
      const message = `a node with the id ${self.id} is running already${where}`;
      throw new PeerFault("duplicateId", message);
    }
    checkConfig(config, hello.config);
    const address = hello.advertise ?? joinAddress(remote.hostname, hello.port);
    const contact = { id: hello.id, address };
    await checkCaller?.({ contact, bootId: hello.bootId, config: hello.config });
    return {
      protocols: PROTOCOLS,
      id: self.id,
      bootId: self.bootId,
      token: this.#sessions.issue(contact, hello.advertise === null ? remote.hostname : null),
      tokenMs: PEER_SESSION_MS_MAX,
      seenAs: address,
    };
  }

  async #answerCall(request: PeerRequest, remote: Deno.NetAddr): Promise<Response> {
    const { key } = this.#options;
    const head = findSignature(key, "call", [CALL_PATH], request.headers.get(SIGNATURE_HEADER));
    if (head === undefined) return emptyResponse(403);
    const answer = await this.#admit(head, request, remote);
    if (!isSealed(head)) {
      return signedResponse(sign(key, "reply", [head.proof], [], answer).text, answer);
    }
    const sealed = sealFrame(this.#options, "reply", [head.proof], [], { head: answer });
    freeIfLong(answer);
    return signedResponse(sealed.text, sealed.head);
  }

  /**
   * Checks the recipient, session and sequence number of an authenticated call, then delivers it.
   */
  async #admit(head: Signature, request: PeerRequest, remote: Deno.NetAddr): Promise<Answer> {
    const [to = "", token = "", counter = ""] = head.words;
    const { id } = this.#options.self;
    if (to !== id) return encodeOutcome({ outcome: "otherNode", id });
    const admission = this.#sessions.admit(token, Number(counter), remote.hostname);
    if (admission.kind !== "admitted") return encodeOutcome({ outcome: admission.kind });
    this.#options.onCall?.(admission.from, remote.hostname, isSealed(head));
    return await this.#receive(head, request, admission.from);
  }

  async #receive(head: Signature, request: PeerRequest, from: Contact): Promise<Answer> {
    if (head.bodyBytes > SEALED_FRAME_BYTES_MAX) return encodeOutcome({ outcome: "broken" });
    using deadline = receiveDeadline(this.#options.timers, head.bodyBytes);
    const reservation = await this.#reserveMemory(from, head.bodyBytes, deadline.signal).catch(() =>
      undefined
    );
    if (reservation === undefined) {
      const message = "too much data is being received";
      return encodeOutcome({ outcome: "refused", code: "busy", message });
    }
    using _reservation = reservation;
    const bytes = await findBytes(request, head.bodyBytes, deadline.signal);
    const frame = bytes && openFrame(this.#options.key, head, bytes);
    if (frame === undefined) return encodeOutcome({ outcome: "broken" });
    const answer = await deliver(this.#options, from, frame);
    freeIfLong(frame.bytes);
    freeIfLong(frame.body);
    return answer;
  }

  /**
   * Reserves memory for a call's body. Short calls are exempt, so that slow senders of large bodies
   * cannot stall the cluster.
   */
  async #reserveMemory({ id }: Contact, bytes: number, signal: AbortSignal): Promise<Disposable> {
    if (bytes <= PEER_READ_WHOLE_BYTES_MAX) return NO_RESERVATION;
    return await this.#memory.reserve(id, bytes, signal);
  }
}

/** Enforces a minimum transfer rate, so that a slow sender cannot hold its memory for hours. */
function receiveDeadline(timers: Timers, bytes: number): Deadline {
  const ms = PEER_RECEIVE_GRACE_MS + bytes / PEER_RECEIVE_BYTES_PER_SECOND_MIN * 1000;
  return new Deadline(timers, ms, () => new Error(`${bytes} bytes took longer than ${ms} ms`));
}

/**
 * Returns a response without a body, for an unauthenticated or disconnected client, or after an
 * internal error.
 */
function emptyResponse(status: number): Response {
  return new Response(null, { status });
}

/** Returns a response. Its signature must cover the request's MAC, to bind it to that request. */
function signedResponse(signature: string, body: Uint8Array<ArrayBuffer>): Response {
  const headers = { "content-type": "application/octet-stream", [SIGNATURE_HEADER]: signature };
  return new Response(body, { headers });
}
