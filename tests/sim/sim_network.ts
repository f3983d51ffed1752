/**
 * The simulated network. It gives each machine a Transport with latency, loss, reordering,
 * partitions and crashes.
 *
 * It follows the contract of src/cluster/transport/transport.ts. A call is delivered at most once
 * and only to the intended node, and the caller gets a reply or a PeerError within the timeout.
 * Messages are copied, so machines share no memory.
 */

import {
  type Contact,
  type Message,
  type MessageHandler,
  PeerError,
  type PeerErrorReason,
  PeerFault,
  type Reply,
  type Transport,
} from "../../src/cluster/transport/transport.ts";
import { within } from "../support/within.ts";
import type { SeededRandom } from "../support/seed.ts";
import type { EventLoop } from "./event_loop.ts";
import type { Trace } from "./trace.ts";
import type { VirtualTimers } from "./virtual_time.ts";

export interface NetworkFaults {
  /** The range of the uniformly distributed one-way latency. */
  readonly delayMs: { readonly min: number; readonly max: number };
  /** One in this many messages is dropped, so that its caller times out. 0 disables loss. */
  readonly lossOneIn: number;
  /**
   * One in this many messages is delayed by up to `lateMsMax`, often past its timeout and newer
   * messages. 0 disables these delays.
   */
  readonly lateOneIn: number;
  readonly lateMsMax: number;
  /** The bandwidth for message bodies. */
  readonly bytesPerMs: number;
}

export const GOOD_NETWORK: NetworkFaults = {
  delayMs: { min: 0.2, max: 2 },
  lossOneIn: 0,
  lateOneIn: 0,
  lateMsMax: 0,
  bytesPerMs: 100_000,
};

export interface KindCount {
  calls: number;
  /** The number of calls that reached their handler. */
  delivered: number;
  /** The number of replies that reached the caller, including late ones. */
  answered: number;
  /** The total size of the request and reply bodies. */
  bodyBytes: number;
}

export interface PlugOptions {
  readonly contact: Contact;
  /** The timers of the machine's process, through which messages are delivered. */
  readonly timers: VirtualTimers;
  /** The cluster secret. Machines with different secrets reject each other. */
  readonly secret?: string;
}

/** How a machine's failure appears to its callers. */
export type Departure =
  /** The process was killed, and the kernel refuses connections. */
  | "reset"
  /** The machine lost power and does not respond. */
  | "silent";

/** A machine's network attachment for the lifetime of one process. */
export interface Port {
  readonly contact: Contact;
  readonly transport: Transport;
  /** Starts accepting calls. */
  listen(handler: MessageHandler): void;
  unplug(departure: Departure): void;
}

export class SimNetwork {
  faults: NetworkFaults = GOOD_NETWORK;
  /** Called before each message is sent. */
  onCall: (from: string, kind: string) => void = () => {};
  readonly #loop: EventLoop;
  readonly #random: SeededRandom;
  readonly #trace: Trace;
  readonly #ports = new Map<string, SimPort>();
  readonly #silent = new Set<string>();
  readonly #cuts = new Set<string>();
  readonly #droppedCalls = new Set<string>();
  readonly #extraDelayMs = new Map<string, number>();
  readonly #counts = new Map<string, KindCount>();
  #calls = 0;

  constructor(loop: EventLoop, random: SeededRandom, trace: Trace) {
    this.#loop = loop;
    this.#random = random;
    this.#trace = trace;
  }

  /** The statistics by message kind. Identification requests are counted as "identify". */
  get counts(): ReadonlyMap<string, Readonly<KindCount>> {
    return this.#counts;
  }

  /** Connects a machine, replacing any other at its address. */
  plug({ contact, timers, secret = "" }: PlugOptions): Port {
    this.#ports.get(contact.address)?.unplug("reset");
    const port = new SimPort(this, contact, timers, secret);
    this.#ports.set(contact.address, port);
    this.#silent.delete(contact.address);
    return port;
  }

  /** Drops all traffic in one direction, including messages in flight. */
  cut(from: string, to: string): void {
    this.#trace.note("cut", from, to);
    this.#cuts.add(linkKey(from, to));
  }

  /** Drops the calls in one direction but not the replies, as a stateful firewall does. */
  dropCalls(from: string, to: string): void {
    this.#trace.note("drop calls", from, to);
    this.#droppedCalls.add(linkKey(from, to));
  }

  heal(from: string, to: string): void {
    this.#trace.note("heal", from, to);
    this.#cuts.delete(linkKey(from, to));
  }

  /**
   * Partitions the groups of addresses from each other. An address in no group can reach all
   * others.
   */
  partition(groups: readonly (readonly string[])[]): void {
    for (const group of groups) {
      for (const other of groups) {
        if (group !== other) group.forEach((from) => other.forEach((to) => this.cut(from, to)));
      }
    }
  }

  healAll(): void {
    this.#trace.note("heal all");
    this.#cuts.clear();
    this.#droppedCalls.clear();
  }

  /** Adds latency to all traffic to and from an address. */
  setExtraDelay(address: string, ms: number): void {
    this.#extraDelayMs.set(address, ms);
  }

  /** Sends a call. Only SimPort uses this method. */
  call(from: SimPort, to: Call["to"], message: Message, timeoutMs: number): Promise<Reply> {
    const { promise, resolve, reject } = Promise.withResolvers<Reply>();
    const call: Call = {
      number: ++this.#calls,
      from,
      to,
      message: copied(message),
      resolve,
      fail: (reason, text, code) => reject(new PeerError(reason, text, code)),
    };
    this.onCall(from.contact.address, message.kind);
    const count = this.#count(message.kind);
    count.calls++;
    count.bodyBytes += message.body?.length ?? 0;
    this.#trace.note(from.contact.address, ">", to.address, `#${call.number}`, message.kind);
    this.#carry(from.contact.address, to.address, message.body?.length, () => this.#arrive(call));
    return within(
      from.timers,
      timeoutMs,
      promise,
      () => new PeerError("timeout", `no answer from ${to.address} in ${timeoutMs} ms`),
    );
  }

  /**
   * Disconnects a port and, on a reset, fails its unanswered calls. Only SimPort uses this method.
   */
  forget(port: SimPort, owed: Iterable<Call>, departure: Departure): void {
    const { address } = port.contact;
    if (this.#ports.get(address) !== port) return;
    this.#ports.delete(address);
    this.#trace.note("unplug", address, departure);
    if (departure === "silent") this.#silent.add(address);
    else for (const call of owed) this.#refuse(call, "unreachable", "the connection was reset");
  }

  /** Sends a reply. Only SimPort uses this method. */
  answer(call: Call, reply: Reply): void {
    const copy = copied(reply);
    this.#count(call.message.kind).bodyBytes += reply.body?.length ?? 0;
    this.#return(call, reply.body?.length, () => {
      this.#count(call.message.kind).answered++;
      call.resolve(copy);
    });
  }

  /** Sends an error reply. Only SimPort uses this method. */
  refuse(call: Call, error: unknown): void {
    if (error instanceof PeerFault) this.#refuse(call, "refused", error.message, error.code);
    else this.#refuse(call, "failed", `the peer failed: ${String(error)}`);
  }

  #arrive(call: Call): void {
    const { from, to, message } = call;
    if (this.#droppedCalls.has(linkKey(from.contact.address, to.address))) return;
    const port = this.#ports.get(to.address);
    if (port === undefined && this.#silent.has(to.address)) return;
    if (port === undefined || !port.isListening) {
      this.#refuse(call, "unreachable", `nobody listens at ${to.address}`);
    } else if (port.secret !== from.secret) {
      this.#refuse(call, "stranger", `${to.address} doesn't know the secret`);
    } else if (to.id !== undefined && to.id !== port.contact.id) {
      this.#refuse(call, "otherNode", `${to.address} is ${port.contact.id}`);
    } else if (message.kind === IDENTIFY) {
      port.timers.deliver(() => this.answer(call, { data: { id: port.contact.id } }));
    } else {
      port.receive(call, () => this.#count(message.kind).delivered++);
    }
  }

  #refuse(call: Call, reason: PeerErrorReason, text: string, code?: string): void {
    this.#return(call, 0, () => call.fail(reason, text, code));
  }

  #return(call: Call, bytes: number | undefined, arrive: () => void): void {
    const caller = call.from.contact.address;
    this.#trace.note(caller, "<", call.to.address, `#${call.number}`);
    this.#carry(call.to.address, caller, bytes, () => call.from.timers.deliver(arrive));
  }

  #carry(from: string, to: string, bytes = 0, arrive: () => void): void {
    const { lossOneIn } = this.faults;
    const link = linkKey(from, to);
    const delayMs = this.#delayMs(from, to, bytes);
    if (this.#cuts.has(link) || (lossOneIn > 0 && this.#random.oneIn(lossOneIn))) {
      this.#trace.note("lost", from, to);
      return;
    }
    this.#loop.after(delayMs, () => {
      if (!this.#cuts.has(link)) arrive();
    });
  }

  #delayMs(from: string, to: string, bytes: number): number {
    const { delayMs: { min, max }, lateOneIn, lateMsMax, bytesPerMs } = this.faults;
    const extraMs = (this.#extraDelayMs.get(from) ?? 0) + (this.#extraDelayMs.get(to) ?? 0);
    const isLate = lateOneIn > 0 && this.#random.oneIn(lateOneIn);
    const ownMs = min + (this.#random.below(1024) / 1024) * ((isLate ? lateMsMax : max) - min);
    return ownMs + extraMs + bytes / bytesPerMs;
  }

  #count(kind: string): KindCount {
    const known = this.#counts.get(kind);
    if (known !== undefined) return known;
    const count: KindCount = { calls: 0, delivered: 0, answered: 0, bodyBytes: 0 };
    this.#counts.set(kind, count);
    return count;
  }
}

const IDENTIFY = "identify";

/** A call in flight. */
interface Call {
  readonly number: number;
  readonly from: SimPort;
  /** The destination. Without an id, any node at the address may respond. */
  readonly to: { readonly address: string; readonly id?: string };
  readonly message: Message;
  readonly resolve: (reply: Reply) => void;
  readonly fail: (reason: PeerErrorReason, text: string, code?: string) => void;
}

class SimPort implements Port {
  readonly transport: Transport = {
    identify: async (address, timeoutMs) => {
      const message = { kind: IDENTIFY, data: {} };
      const { data } = await this.#network.call(this, { address }, message, timeoutMs);
      return { id: String(data["id"]), address };
    },
    call: (to, message, timeoutMs) => this.#network.call(this, to, message, timeoutMs),
  };

  readonly #network: SimNetwork;
  /** The calls that were received but not yet answered. */
  readonly #owed = new Set<Call>();
  #handler: MessageHandler | undefined;

  constructor(
    network: SimNetwork,
    readonly contact: Contact,
    readonly timers: VirtualTimers,
    readonly secret: string,
  ) {
    this.#network = network;
  }

  get isListening(): boolean {
    return this.#handler !== undefined;
  }

  listen(handler: MessageHandler): void {
    this.#handler = handler;
  }

  unplug(departure: Departure): void {
    this.#network.forget(this, this.#owed, departure);
    this.#owed.clear();
  }

  /** Delivers a call to the handler once the process is running. */
  receive(call: Call, onDelivered: () => void): void {
    const handler = this.#handler;
    if (handler === undefined) return;
    this.#owed.add(call);
    this.timers.deliver(() => {
      onDelivered();
      Promise.try(handler, call.from.contact, call.message).then(
        (reply) => this.#settle(call, () => this.#network.answer(call, reply)),
        (error: unknown) => this.#settle(call, () => this.#network.refuse(call, error)),
      );
    });
  }

  /** Sends a response, unless the process was killed or the connection was reset. */
  #settle(call: Call, answer: () => void): void {
    if (this.#owed.delete(call) && !this.timers.isKilled) answer();
  }
}

function linkKey(from: string, to: string): string {
  return `${from} ${to}`;
}

/** Copies a message as the network would, by serializing its data and copying its body. */
function copied<T extends Reply>(message: T): T {
  const data = JSON.parse(JSON.stringify(message.data));
  return message.body === undefined
    ? { ...message, data }
    : { ...message, data, body: message.body.slice() };
}
