/**
 * A test bench that runs complete nodes in virtual time, on a network that a test can partition.
 */

import { ClusterNode } from "../../../src/cluster/peers/cluster_node.ts";
import type { ClusterNodeOptions } from "../../../src/cluster/peers/node_parts.ts";
import {
  type Contact,
  type Message,
  PeerError,
  PeerFault,
  type Reply,
  type Transport,
} from "../../../src/cluster/transport/transport.ts";
import { MemoryContent } from "../../sim/disk/memory_content.ts";
import type { ObjectMeta, OpenObject } from "../../../src/store/object_store.ts";
import { EventLoop } from "../../sim/event_loop.ts";
import { VirtualTimers } from "../../sim/virtual_time.ts";
import { SeededRandom } from "../../support/seed.ts";
import { contactOf } from "./bench.ts";

export type NodeOptions = Partial<
  Pick<
    ClusterNodeOptions,
    | "terms"
    | "describeStorage"
    | "gossipIntervalMs"
    | "gcGraceMs"
    | "goneAfterMs"
    | "tombstoneAgeMs"
    | "encryptionKeys"
  >
>;

/** Intercepts a message. It may throw a PeerError, delay the message, or reply to it. */
export type Gate = (
  from: number,
  to: number,
  message: Message,
) => Promise<Reply | undefined> | Reply | undefined;

export class NodeBench implements AsyncDisposable {
  readonly loop = new EventLoop();
  readonly timers = new VirtualTimers(this.loop);
  readonly nodes: ClusterNode[] = [];
  readonly contents: MemoryContent[] = [];
  readonly faults: unknown[] = [];
  readonly #options: NodeOptions;
  /** The pairs of nodes that cannot communicate. */
  readonly #cut = new Set<string>();
  /** The index of the node that listens at each address. */
  readonly #listeners = new Map<string, number>();
  gate: Gate = () => undefined;

  constructor(options: NodeOptions = {}) {
    this.#options = options;
  }

  static async open(count: number, options: NodeOptions = {}): Promise<NodeBench> {
    const bench = new NodeBench(options);
    for (let index = 0; index < count; index++) await bench.start(index);
    await bench.ready();
    return bench;
  }

  /** Stops a node, and starts a new one with an empty disk at its address. */
  async replace(index: number, options: Partial<ClusterNodeOptions> = {}): Promise<ClusterNode> {
    await this.drive(this.node(index)[Symbol.asyncDispose]());
    const next = this.nodes.length;
    const self = { id: contactOf(next).id, address: contactOf(index).address };
    return await this.start(next, { self, ...options });
  }

  /** Starts a node. `Node` may be the class of an earlier release. */
  async start(
    index: number,
    options: Partial<ClusterNodeOptions> = {},
    Node = ClusterNode,
  ): Promise<ClusterNode> {
    const { self = contactOf(index) } = options;
    const content = this.contents[index] ??= MemoryContent.make({
      timers: this.timers,
      syncDelayMs: () => 1,
      random: new SeededRandom(100 + index),
    });
    const opening = Node.open({
      self,
      content,
      ledgerDatabase: content.ledgerDatabase,
      transport: this.#transportOf(index, self),
      timers: this.timers,
      random: new SeededRandom(index),
      terms: { replicas: 3, writeQuorum: 2, readQuorum: 2 },
      bootstrap: index === 0 ? [] : [contactOf(0).address],
      describeStorage: () => ({ zone: "", totalBytes: 1e12 }),
      discoveryMs: 0,
      gossipIntervalMs: 1_000,
      gcGraceMs: 600_000,
      goneAfterMs: 20_000,
      onFault: (_, error) => void this.faults.push(error),
      ...this.#options,
      ...options,
    });
    const node = await this.drive(opening);
    node.ready.catch(() => {});
    this.nodes[index] = node;
    for (const [address, owner] of this.#listeners) {
      if (owner === index) this.#listeners.delete(address);
    }
    this.#listeners.set(self.address, index);
    return node;
  }

  /** Makes a running node respond at a second address, as it does under a host name. */
  alias(index: number, address: string): void {
    this.#listeners.set(address, index);
  }

  node(index: number): ClusterNode {
    const node = this.nodes[index];
    if (node === undefined) throw new RangeError(`no node ${index}`);
    return node;
  }

  content(index: number): MemoryContent {
    const content = this.contents[index];
    if (content === undefined) throw new RangeError(`no node ${index}`);
    return content;
  }

  async drive<T>(promise: Promise<T>): Promise<T> {
    return await this.loop.drive(promise);
  }

  async sleep(ms: number): Promise<void> {
    await this.loop.run(this.loop.nowMs + ms);
  }

  async ready(msMax = 300_000): Promise<void> {
    await this.loop.runUntil(() => this.nodes.every((node) => node.isReady), msMax);
  }

  /** Partitions the node from all others, in both directions. */
  isolate(index: number): void {
    for (let other = 0; other < this.nodes.length; other++) {
      this.#cut.add(`${index}>${other}`).add(`${other}>${index}`);
    }
  }

  heal(): void {
    this.#cut.clear();
  }

  async put(index: number, key: string, body: Uint8Array | string): Promise<void> {
    const bytes = typeof body === "string" ? new TextEncoder().encode(body) : body;
    await this.drive(this.putting(index, key, bytes));
  }

  async putting(index: number, key: string, bytes: Uint8Array): Promise<void> {
    await this.node(index).store.put({
      bucket: "bucket",
      key,
      body: bodyOf(bytes),
      sizeHint: bytes.length,
      finalize: () => META,
    });
  }

  async get(index: number, key: string, versionId?: string): Promise<string> {
    const object: OpenObject = await this.drive(
      this.node(index).store.open({ bucket: "bucket", key, versionId }),
    );
    using _ = object;
    const body = object.body(undefined);
    const chunks: Uint8Array[] = [];
    const read = async () => {
      if (body instanceof Uint8Array) chunks.push(body);
      else for await (const chunk of body) chunks.push(chunk);
    };
    await this.drive(read());
    return new TextDecoder().decode(await new Blob(chunks.map((c) => Uint8Array.from(c))).bytes());
  }

  async createBucket(index: number): Promise<void> {
    await this.drive(
      this.node(index).store.createBucket("bucket", { owner: undefined, acl: "private" }),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) await this.drive(node[Symbol.asyncDispose]());
  }

  #transportOf(from: number, self: Contact): Transport {
    return {
      identify: async (address, timeoutMs) => {
        const to = this.#listeners.get(address) ?? -1;
        await this.#travel(from, to, timeoutMs);
        return { id: contactOf(to).id, address };
      },
      call: async ({ id, address }, message, timeoutMs) => {
        const to = this.#listeners.get(address) ?? -1;
        await this.#travel(from, to, timeoutMs);
        if (contactOf(to).id !== id) throw new PeerError("otherNode", "another node responded");
        return await this.#within(timeoutMs, this.#deliver(from, self, to, copy(message)));
      },
    };
  }

  async #travel(from: number, to: number, timeoutMs: number): Promise<void> {
    await this.loop.sleep(1);
    if (to < 0) throw new PeerError("unreachable", "nobody is there");
    if (!this.#cut.has(`${from}>${to}`)) return;
    await this.loop.sleep(timeoutMs);
    throw new PeerError("timeout", "no answer in time");
  }

  async #deliver(from: number, self: Contact, to: number, message: Message): Promise<Reply> {
    try {
      const reply = await this.gate(from, to, message) ??
        await this.node(to).handle(self, message);
      await this.#travel(to, from, 10_000);
      return copy(reply);
    } catch (error) {
      if (error instanceof PeerFault) throw new PeerError("refused", error.message, error.code);
      if (error instanceof PeerError) throw error;
      throw new PeerError("failed", "the peer met a fault", undefined, { cause: error });
    }
  }

  #within<T>(timeoutMs: number, work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const late = () => reject(new PeerError("timeout", "no answer in time"));
      const cancel = this.timers.after(timeoutMs, late);
      work.then(resolve, reject).finally(cancel);
    });
  }
}

/** Options with which a cluster of three nodes evicts one, because two can hold all replicas. */
export const EVICTING = { terms: { replicas: 2, writeQuorum: 2, readQuorum: 1 } };

export const META: ObjectMeta = { headers: {}, user: {}, tags: {}, acl: "private" };

export async function* bodyOf(...chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (const chunk of chunks) yield await Promise.resolve(chunk);
}

function copy<T extends Reply>(message: T): T {
  const { body, ...rest } = message;
  return { ...JSON.parse(JSON.stringify(rest)), ...(body && { body: body.slice() }) };
}
