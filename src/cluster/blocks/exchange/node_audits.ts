/**
 * Answers `block.audit`, by which `zs3 nodes safe-to-stop` makes a node test its disks, list its
 * block files and contact other nodes. A large disk takes longer than a call may, so the caller
 * repeats the message with the same id until the audit is done.
 */

import type { JsonObject } from "../../../base/json.ts";
import { systemReason } from "../../../base/start_error.ts";
import { isMemberKey, type MemberKey, nodeOf } from "../../members/member.ts";
import type { Peers } from "../../members/peers.ts";
import type { Relay } from "../../members/relay.ts";
import { malformed } from "../../transport/message_fields.ts";
import type { BlockStore } from "../block.ts";

const AUDITS_MAX = 64; // the number of recent audits whose results are retained

export interface NodeAuditsOptions {
  readonly blocks: Pick<BlockStore, "audit">;
  readonly peers: Pick<Peers, "describe">;
  readonly relay: Pick<Relay, "reachesDirectly">;
}

export class NodeAudits {
  readonly #options: NodeAuditsOptions;
  /** The audits by id. A fault is the rest of a sentence that starts with this node's address. */
  readonly #audits = new Map<string, { faults?: string[] }>();

  constructor(options: NodeAuditsOptions) {
    this.#options = options;
  }

  /** Starts the audit if its id is new. The answer has `faults` once the audit is done. */
  answer({ id, members }: JsonObject): JsonObject {
    if (typeof id !== "string" || !Array.isArray(members) || !members.every(isMemberKey)) {
      throw malformed("the id and the members of an audit");
    }
    const known = this.#audits.get(id);
    if (known !== undefined) return known;
    const [oldest = ""] = this.#audits.keys();
    if (this.#audits.size >= AUDITS_MAX) this.#audits.delete(oldest);
    const audit: { faults?: string[] } = {};
    this.#audits.set(id, audit);
    this.#findFaults(members)
      .catch((error) => [`failed the check of its disks: ${systemReason(error)}`])
      .then((faults) => audit.faults = faults);
    return audit;
  }

  async #findFaults(members: readonly MemberKey[]): Promise<string[]> {
    const { blocks, peers, relay } = this.#options;
    await blocks.audit?.();
    const faults = await Promise.all(members.map(async (member) => {
      // A forwarded call proves nothing, because it may pass through the node that will stop.
      const isReached = await relay.reachesDirectly(nodeOf(member));
      return isReached ? [] : [`cannot reach ${peers.describe(member)} directly`];
    }));
    return faults.flat();
  }
}
