/** Exchanges the names and fingerprints of the master keys with the other nodes. */

import type { Json, JsonObject } from "../../base/json.ts";
import type { MemberKey } from "./member.ts";
import type { Peers } from "./peers.ts";

/** The master keys of one node. Each is identified by its name, a colon and its fingerprint. */
export interface NodeKeys {
  /** The node's keys, newest first. */
  readonly ids: readonly string[];
  /** The keys that all nodes have had. */
  readonly agreed: readonly string[];
}

export interface KeysAnswer {
  readonly address: string;
  /** The keys, or undefined if the node did not answer. */
  readonly keys: NodeKeys | undefined;
}

export class PeerKeys {
  /** Receives the keys of a calling node, and returns those of this one. Unset while it starts. */
  own: ((theirs: NodeKeys) => Promise<NodeKeys>) | undefined;
  readonly #peers: Pick<Peers, "ask" | "describe">;
  readonly #others: () => readonly MemberKey[];

  /** `others` includes the unreachable members, which must be able to read later. */
  constructor(peers: Pick<Peers, "ask" | "describe">, others: () => readonly MemberKey[]) {
    this.#peers = peers;
    this.#others = others;
  }

  ask(own: NodeKeys): Promise<KeysAnswer[]> {
    return Promise.all(
      this.#others().map(async (member) => {
        const reply = await this.#peers.ask(member, "node.keys", { ...own });
        return { address: this.#peers.describe(member), keys: reply && parseKeys(reply.data) };
      }),
    );
  }

  async answer(data: JsonObject): Promise<JsonObject> {
    const theirs = parseKeys(data);
    return { ...theirs && await this.own?.(theirs) };
  }
}

function parseKeys({ ids, agreed }: JsonObject): NodeKeys | undefined {
  return isStrings(ids) && isStrings(agreed) ? { ids, agreed } : undefined;
}

function isStrings(json: Json | undefined): json is string[] {
  return Array.isArray(json) && json.every((item) => typeof item === "string");
}
