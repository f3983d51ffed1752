/**
 * Routes calls around broken links. Membership changes, listings and repair all assume that two
 * running members can call each other, which this transport makes true whenever a chain of working
 * links connects them.
 *
 * After a call has failed, the node looks for a member that can forward its calls. That member may
 * use a route of its own, so longer chains form without any routing messages. The failed call is
 * not repeated, because it may have been delivered.
 *
 * A member that gets clear text forwards no calls between two nodes that can seal them. Otherwise,
 * blocking their link would expose their traffic.
 */

import type { Background } from "../../base/async/background.ts";
import { sleep, type Timers } from "../../base/async/timers.ts";
import { isJsonObject, type JsonObject } from "../../base/json.ts";
import { LIMITS } from "../../base/limits.ts";
import { isCount, list, malformed } from "../transport/message_fields.ts";
import {
  type Contact,
  type Message,
  type MessageHandler,
  type NodeId,
  PeerError,
  PeerFault,
  type Reply,
  type Transport,
} from "../transport/transport.ts";
import { memberKey, type Members, nodeOf } from "./member.ts";
import { VIEW_CALL_MS } from "./peers.ts";
import { succeeds } from "./unavailable.ts";

export const RELAY_KIND = "peer.relay";
const PING: Message = { kind: "peer.ping", data: {} };
const NO_ROUTE = "noRoute";
const ROUTE_CHECK_MS = 3_000; // the pause between two searches for a route to one node
const CANDIDATES_MAX = 4; // members tried in one search
const FORWARD_MS_MAX = 60_000;

export interface RelayOptions {
  readonly transport: Transport;
  readonly membership: Pick<Members, "self" | "others" | "contactOf">;
  readonly timers: Timers;
  readonly background: Pick<Background, "run" | "signal">;
}

/** The data of a `peer.relay` message. The body is that of the enclosed message. */
interface Envelope {
  readonly to: NodeId;
  /** The nodes that the message has passed, starting with the caller. */
  readonly path: readonly NodeId[];
  readonly kind: string;
  readonly data: JsonObject;
  readonly timeoutMs: number;
}

export class Relay implements Transport {
  readonly #options: RelayOptions;
  /** The next hop to each node that cannot be called directly. */
  readonly #routes = new Map<NodeId, NodeId>();
  /** The nodes for which a route is being searched or maintained. */
  readonly #watched = new Set<NodeId>();
  /** The position among the members at which the next search for each node starts. */
  readonly #offsets = new Map<NodeId, number>();

  constructor(options: RelayOptions) {
    this.#options = options;
  }

  /** The addresses of the members that this node reaches only through others. */
  get brokenLinks(): string[] {
    return this.#listAddresses((id) => this.#routes.has(id));
  }

  /** The addresses of the members to which this node's calls are not encrypted. */
  get clearTextTo(): string[] {
    return this.#listAddresses((id) => this.#getsClearText(id));
  }

  identify(address: string, timeoutMs: number): Promise<Contact> {
    return this.#options.transport.identify(address, timeoutMs);
  }

  call(to: Contact, message: Message, timeoutMs: number): Promise<Reply> {
    const hop = this.#routes.get(to.id);
    if (hop === undefined) return this.#callDirectly(to, message, timeoutMs);
    return this.#callThrough(hop, to.id, message, timeoutMs);
  }

  /** Returns whether the node answers, directly or over its route. */
  reaches(to: Contact, timeoutMs: number): Promise<boolean> {
    return isAnswered(this.call(to, PING, timeoutMs));
  }

  /** Returns whether the node answers, and can also call this one. */
  async isInContact(id: NodeId): Promise<boolean> {
    if (id === this.#self) return true;
    const to = this.#findContact(id);
    const ping = { ...PING, data: { callBack: true } };
    return to !== undefined &&
      await this.call(to, ping, 2 * VIEW_CALL_MS).then(
        ({ data }) => data["cannotCall"] !== true,
        isRefusal,
      );
  }

  /**
   * Returns the addresses of the running members that this node cannot call directly, or that
   * cannot call it directly.
   */
  async listIndirect(): Promise<string[]> {
    const ping = { ...PING, data: { callBack: true, directly: true } };
    const isIndirect = async (to: Contact): Promise<boolean> => {
      try {
        const { data } = await this.#callDirectly(to, ping, 2 * VIEW_CALL_MS);
        this.#routes.delete(to.id);
        return data["cannotCall"] === true;
      } catch (error) {
        return !isRefusal(error) && await this.#findHop(to.id) !== undefined;
      }
    };
    const ids = new Set(this.#options.membership.others().map(nodeOf));
    const contacts = [...ids].flatMap((id) => id === this.#self ? [] : this.#findContact(id) ?? []);
    const results = await Promise.all(contacts.map(isIndirect));
    return contacts.filter((_, index) => results[index]).map(({ address }) => address);
  }

  /** Forwards a message for another node, and passes one for this node to `handle`. */
  async receive(from: Contact, message: Message, handle: MessageHandler): Promise<Reply> {
    if (message.kind === PING.kind) return { data: await this.#answerPing(from, message.data) };
    if (message.kind !== RELAY_KIND) return await handle(from, message);
    const envelope = parseEnvelope(message.data);
    const { to, path: [caller = ""], kind, data } = envelope;
    if (to !== this.#self) return await this.#forward(envelope, message);
    const contact = this.#findContact(caller);
    if (contact === undefined) throw new PeerFault(NO_ROUTE, "the caller is not known here");
    return await this.receive(contact, { ...message, kind, data }, handle);
  }

  async #answerPing(from: Contact, { callBack, directly }: JsonObject): Promise<JsonObject> {
    if (callBack !== true) return { canSeal: true };
    const to = this.#findContact(from.id) ?? from;
    if (directly !== true) return { cannotCall: !await this.reaches(to, VIEW_CALL_MS) };
    const isReached = await isAnswered(this.#callDirectly(to, PING, VIEW_CALL_MS));
    // The route's hop may be the next node to stop.
    if (isReached) this.#routes.delete(to.id);
    return { cannotCall: !isReached };
  }

  get #self(): NodeId {
    return nodeOf(this.#options.membership.self);
  }

  /** Looks up a node's address, which all of its incarnations share. */
  #findContact(id: NodeId): Contact | undefined {
    return this.#options.membership.contactOf(memberKey(id, 1));
  }

  /** Returns the addresses of the other members that satisfy the condition. */
  #listAddresses(isListed: (id: NodeId) => boolean): string[] {
    const members = new Set(this.#options.membership.others().map(nodeOf));
    return [...members].filter(isListed).flatMap((id) => this.#findContact(id)?.address ?? []);
  }

  #getsClearText(id: NodeId): boolean {
    return this.#options.transport.sendsClearText?.(id) ?? false;
  }

  async #callDirectly(to: Contact, message: Message, timeoutMs: number): Promise<Reply> {
    try {
      return await this.#options.transport.call(to, message, timeoutMs);
    } catch (error) {
      const isSilent = error instanceof PeerError &&
        ["unreachable", "timeout"].includes(error.reason);
      if (isSilent) this.#watch(to.id);
      throw error;
    }
  }

  async #callThrough(
    hop: NodeId,
    to: NodeId,
    message: Message,
    timeoutMs: number,
    passed: readonly NodeId[] = [],
  ): Promise<Reply> {
    const contact = this.#findContact(hop);
    const path = [...passed, this.#self];
    if (contact === undefined || path.includes(hop)) {
      throw new PeerError("unreachable", "there is no route to the node");
    }
    const data = { to, path, kind: message.kind, data: message.data, timeoutMs } satisfies Envelope;
    try {
      return await this.#callDirectly(contact, { ...message, kind: RELAY_KIND, data }, timeoutMs);
    } catch (error) {
      if (!(error instanceof PeerError) || isRefusal(error)) throw error;
      // A reason such as "otherNode" describes the hop, and must not be blamed on the recipient.
      throw new PeerError("unreachable", error.message, undefined, { cause: error });
    }
  }

  async #forward({ to, path, kind, data, timeoutMs }: Envelope, outer: Message): Promise<Reply> {
    const hop = this.#routes.get(to) ?? to;
    try {
      return await this.#callThrough(hop, to, { ...outer, kind, data }, timeoutMs, path);
    } catch (error) {
      if (!(error instanceof PeerError)) throw error;
      throw new PeerFault(error.code ?? NO_ROUTE, error.message);
    }
  }

  /** Searches for a route to the node, and checks it for as long as it is needed. */
  #watch(id: NodeId): void {
    const { background, timers } = this.#options;
    if (this.#watched.has(id) || this.#findContact(id) === undefined) return;
    this.#watched.add(id);
    background.run("routing around a broken link", async () => {
      try {
        do {
          const hop = await this.#findHop(id);
          // The direct call comes last, so that a node which has just returned gets no route.
          if (hop === undefined || await this.reachesDirectly(id)) this.#routes.delete(id);
          else this.#routes.set(id, hop);
          await sleep(timers, ROUTE_CHECK_MS, background.signal);
        } while (this.#routes.has(id) && !background.signal.aborted);
      } finally {
        this.#routes.delete(id);
        this.#watched.delete(id);
      }
    });
  }

  /** Returns whether the node answers without the help of another. */
  async reachesDirectly(id: NodeId): Promise<boolean> {
    const to = this.#findContact(id);
    return to !== undefined && await isAnswered(this.#callDirectly(to, PING, VIEW_CALL_MS));
  }

  /** Returns the current hop if it still works, or else the first candidate that does. */
  async #findHop(id: NodeId): Promise<NodeId | undefined> {
    const ping = async (hop: NodeId): Promise<NodeId> => {
      const { data } = await this.#callThrough(hop, id, PING, VIEW_CALL_MS);
      if (data["canSeal"] !== true || !this.#getsClearText(hop)) return hop;
      throw new PeerError("unreachable", "the route to the node is not encrypted");
    };
    const current = this.#routes.get(id);
    if (current !== undefined && await succeeds(ping(current))) return current;
    return await Promise.any(this.#nextCandidates(id).map(ping)).catch(() => undefined);
  }

  #nextCandidates(id: NodeId): NodeId[] {
    const all = [...new Set(this.#options.membership.others().map(nodeOf))]
      .filter((other) => other !== id && other !== this.#self && !this.#routes.has(other));
    const start = this.#offsets.get(id) ?? 0;
    const end = start + CANDIDATES_MAX;
    this.#offsets.set(id, end < all.length ? end : 0);
    return all.slice(start, end);
  }
}

/** Treats a refusal as an answer, because it shows that the link works. */
function isAnswered(ping: Promise<Reply>): Promise<boolean> {
  return ping.then(() => true, isRefusal);
}

function isRefusal(error: unknown): boolean {
  return error instanceof PeerError && error.reason === "refused" && error.code !== NO_ROUTE;
}

function parseEnvelope({ to, path, kind, data, timeoutMs }: JsonObject): Envelope {
  const passed = list(path, LIMITS.membersMax, "a path");
  const isValid = typeof to === "string" && typeof kind === "string" && kind !== RELAY_KIND &&
    isJsonObject(data) && isCount(timeoutMs) && passed.every((id) => typeof id === "string");
  if (!isValid) throw malformed("a message to forward");
  return { to, path: passed, kind, data, timeoutMs: Math.min(timeoutMs, FORWARD_MS_MAX) };
}
