/**
 * Carries the nodes' records of the use of caches, so that a full cache evicts the objects that are
 * least recently used across the whole cluster.
 */

import type { JsonObject } from "../../base/json.ts";
import type { KeyChange } from "../../store/quota.ts";
import type { Reply } from "../transport/transport.ts";
import type { MemberKey } from "./member.ts";
import type { Peers } from "./peers.ts";

export class PeerReads {
  /** Returns this node's encoded last uses of the keys. */
  own: (bucket: string, keys: readonly string[]) => Uint8Array<ArrayBuffer> | undefined = () =>
    undefined;
  /** Receives the changes that another node has announced. */
  onChanges: (bucket: string, changes: readonly KeyChange[]) => void = () => {};
  readonly #peers: Pick<Peers, "ask" | "isSuspect">;
  readonly #others: () => readonly MemberKey[];
  readonly #allOthers: () => readonly MemberKey[];

  /** `allOthers` also lists the nodes that `others` omits because they are unreachable. */
  constructor(
    peers: Pick<Peers, "ask" | "isSuspect">,
    others: () => readonly MemberKey[],
    allOthers = others,
  ) {
    this.#peers = peers;
    this.#others = others;
    this.#allOthers = allOthers;
  }

  /** Returns the record of each other node, or undefined for a node that does not provide one. */
  async ask(bucket: string, keys: readonly string[]): Promise<(Uint8Array | undefined)[]> {
    const data = { bucket, keys };
    // Writers may be waiting, so a node that has just failed to answer is not asked.
    const asked = new Set(this.#others().filter((member) => !this.#peers.isSuspect(member)));
    const ask = async (one: MemberKey) =>
      asked.has(one) ? (await this.#peers.ask(one, "bucket.reads", data))?.body : undefined;
    return await Promise.all([...asked.union(new Set(this.#allOthers()))].map(ask));
  }

  /** Sends changes to the other nodes. */
  async announce(bucket: string, changes: readonly KeyChange[]): Promise<void> {
    const data = { bucket, changes };
    await Promise.all(this.#others().map((one) => this.#peers.ask(one, "cache.changed", data)));
  }

  answer({ bucket, keys }: JsonObject): Reply {
    const body = this.own(String(bucket), Array.isArray(keys) ? keys.map(String) : []);
    return { data: {}, ...(body && { body }) };
  }

  answerChanges({ bucket, changes }: JsonObject): Reply {
    if (Array.isArray(changes)) this.onChanges(String(bucket), changes.filter(isKeyChange));
    return { data: {} };
  }
}

function isKeyChange(value: unknown): value is KeyChange {
  const { key, addedBytes = 0, freedBytes, isVersioned, timeMs } = Object(value);
  return typeof key === "string" && typeof isVersioned === "boolean" &&
    [addedBytes, freedBytes, timeMs].every((number) => Number.isFinite(number) && number >= 0);
}
