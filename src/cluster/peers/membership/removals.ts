/**
 * The nodes that an operator has removed, and the members that were evicted after a failure. Both
 * lists only grow, so views are merged without any agreement.
 */

import type { Timers } from "../../../base/async/timers.ts";
import { isJsonObject, type JsonObject } from "../../../base/json.ts";
import { LIMITS } from "../../../base/limits.ts";
import { isMemberKey, type MemberKey, memberKey, nodeOf } from "../../members/member.ts";
import { list, malformed } from "../../transport/message_fields.ts";
import type { NodeId } from "../../transport/transport.ts";

const SOURCE_MS = 60_000; // how long a released node is asked for blocks after its last view

/**
 * A "draining" node is a full member that takes no new blocks. A "released" node is evicted, and
 * never rejoins.
 */
export type RemovalStep = "draining" | "released";

export class Removals {
  readonly #timers: Timers;
  readonly #steps = new Map<NodeId, RemovalStep>();
  readonly #failed = new Set<MemberKey>();
  /** The time of the last view from each released node. */
  readonly #sources = new Map<MemberKey, number>();
  #revision = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** A counter that increases with every change. */
  get revision(): number {
    return this.#revision;
  }

  /** The members that were evicted because they were unreachable or their disk had failed. */
  get failed(): ReadonlySet<MemberKey> {
    return this.#failed;
  }

  stepOf(id: NodeId): RemovalStep | undefined {
    return this.#steps.get(id);
  }

  /** Advances the node's removal, unless it is already as far. */
  advance(id: NodeId, step: RemovalStep): void {
    const known = this.#steps.get(id);
    if (known === step || known === "released") return;
    if (known === undefined && this.#steps.size >= LIMITS.membersEverMax) return;
    this.#steps.set(id, step);
    this.#revision++;
  }

  recordFailure(member: MemberKey): void {
    if (this.#failed.has(member) || this.#failed.size >= LIMITS.membersEverMax) return;
    this.#failed.add(member);
    this.#revision++;
  }

  /** Records that a released node is running, so that it can supply blocks that members lack. */
  recordSource(member: MemberKey): void {
    for (const known of this.#sources.keys()) {
      if (nodeOf(known) === nodeOf(member)) this.#sources.delete(known);
    }
    this.#sources.set(member, this.#timers.elapsed());
  }

  listSources(): MemberKey[] {
    const sinceMs = this.#timers.elapsed() - SOURCE_MS;
    return [...this.#sources].flatMap(([member, atMs]) => atMs >= sinceMs ? [member] : []);
  }

  /** Returns the fields of a view. */
  encode(): JsonObject {
    return { removals: Object.fromEntries(this.#steps), failed: [...this.#failed] };
  }

  /** Merges the fields of a view, and returns whether anything was new. Throws PeerFault. */
  merge({ removals = {}, failed = [] }: JsonObject): boolean {
    if (!isJsonObject(removals)) throw malformed("the removed nodes");
    const steps = Object.entries(removals).map(([id, step]): [NodeId, RemovalStep] => {
      const isStep = step === "draining" || step === "released";
      if (isStep && isMemberKey(memberKey(id, 1))) return [id, step];
      throw malformed("a removed node");
    });
    const members = list(failed, LIMITS.membersEverMax, "the failed members").filter(isMemberKey);
    const before = this.#revision;
    for (const [id, step] of steps) this.advance(id, step);
    for (const member of members) this.recordFailure(member);
    return this.#revision !== before;
  }

  clear(): void {
    for (const known of [this.#steps, this.#failed, this.#sources]) known.clear();
    this.#revision++;
  }
}
