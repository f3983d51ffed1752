/** Collects the other nodes' request counts, so that cache statistics cover the whole cluster. */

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

  async answer({ bucket }: JsonObject): Promise<Reply> {
    const body = await this.own?.(typeof bucket === "string" ? bucket : undefined);
    return { data: {}, ...(body && { body }) };
  }
}
