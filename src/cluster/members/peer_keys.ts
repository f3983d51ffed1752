/** Exchanges the names and fingerprints of the master keys with the other nodes. */

import type { Json, JsonObject } from "../../base/json.ts";
import { fingerprintOf } from "../../store/encryption/key_record.ts";
import type { MasterKey } from "../../store/encryption/master_keys.ts";
import { findNeededKeys } from "../../store/needed_keys.ts";
import type { Store } from "../../store/store.ts";
import type { MemberKey } from "./member.ts";
import type { Peers } from "./peers.ts";

/** The master keys of one node. Each is identified by its name, a colon and its fingerprint. */
export interface NodeKeys {
  /** The node's keys, newest first. */
  readonly ids: readonly string[];
  /** The keys that all nodes have had. */
  readonly agreed: readonly string[];
  /** The keys that the node lacks, and that objects may need. */
  readonly absent?: readonly string[];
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

/** Returns the names of this node's keys that objects need, and that none of `members` confirms. */
export async function listLastKeys(
  store: Store<unknown>,
  peers: Pick<Peers, "ask" | "describe">,
  members: readonly MemberKey[],
  signal: AbortSignal,
): Promise<string[]> {
  const { all } = store.masterKeys;
  if (all.length === 0) return [];
  const answers = await new PeerKeys(peers, () => members).ask({ ids: [], agreed: [] });
  const shared = all.filter((key) => answers.some(({ keys }) => keys?.ids.includes(idOf(key))));
  const last = all.filter((key) => !shared.includes(key)).map(({ name }) => name);
  if (last.length === 0) return [];
  const needed = await findNeededKeys(store, shared, last, signal);
  return last.filter((name) => needed.has(name));
}

export function idOf(key: MasterKey): string {
  return `${key.name}:${fingerprintOf(key)}`;
}

function parseKeys({ ids, agreed, absent = [] }: JsonObject): NodeKeys | undefined {
  return isStrings(ids) && isStrings(agreed) && isStrings(absent)
    ? { ids, agreed, absent }
    : undefined;
}

function isStrings(json: Json | undefined): json is string[] {
  return Array.isArray(json) && json.every((item) => typeof item === "string");
}
