/** Collects the other nodes' request counts and uses of access keys, for cluster-wide reports. */

import type { JsonObject } from "../../base/json.ts";
import type { Reply } from "../transport/transport.ts";
import type { MemberKey } from "./member.ts";
import type { Peers } from "./peers.ts";

export interface UsageAnswer {
  readonly address: string;
  /** The encoded counts. Undefined if the node did not answer, or is of a release without them. */
  readonly body: Uint8Array | undefined;
}

export class PeerUsage {
  /** Returns this node's encoded counts, for one bucket or for all. Unset while it is starting. */
  own: ((bucket: string | undefined) => Promise<Uint8Array<ArrayBuffer>>) | undefined;
  /** Returns this node's times of use as JSON. Unset while it is starting. */
  ownKeyUses: (() => Promise<string>) | undefined;
  readonly #peers: Pick<Peers, "ask" | "describe">;
  readonly #others: () => readonly MemberKey[];

  /** `others` includes the unreachable members, so that a report can name them. */
  constructor(peers: Pick<Peers, "ask" | "describe">, others: () => readonly MemberKey[]) {
    this.#peers = peers;
    this.#others = others;
  }

  ask(bucket: string | undefined): Promise<UsageAnswer[]> {
    return Promise.all(
      this.#others().map(async (member) => {
        const reply = await this.#peers.ask(member, "node.usage", { bucket: bucket ?? null });
        return { address: this.#peers.describe(member), body: reply?.body };
      }),
    );
  }

  /** Returns the JSON of each node that has answered. */
  async askKeyUses(): Promise<string[]> {
    const asked = this.#others().map((member) => this.#peers.ask(member, "node.keyUses"));
    const replies = await Promise.all(asked);
    return replies.flatMap((reply) => reply?.body ? new TextDecoder().decode(reply.body) : []);
  }

  async answerKeyUses(): Promise<Reply> {
    return { data: {}, body: new TextEncoder().encode(await this.ownKeyUses?.() ?? "[]") };
  }

  async answer({ bucket }: JsonObject): Promise<Reply> {
    const body = await this.own?.(typeof bucket === "string" ? bucket : undefined);
    return { data: {}, ...(body && { body }) };
  }
}
