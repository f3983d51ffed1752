/**
 * Tracks which nodes this one is in contact with, and which ones the other members have lost.
 * Contact requires calls in both directions, because every membership change makes each member
 * pull from all others. A node that can only call, or only answer, would block all such changes.
 */

import type { Timers } from "../../../base/async/timers.ts";
import type { JsonObject } from "../../../base/json.ts";
import { LIMITS } from "../../../base/limits.ts";
import { list } from "../../transport/message_fields.ts";
import type { NodeId } from "../../transport/transport.ts";

export const MISSED_BEFORE_EVICTION = 3; // missed exchanges of views before a node counts as lost

interface NodeState {
  /** The monotonic time of the last contact. */
  contactAt?: number;
  /** The number of consecutive calls that the node did not answer. */
  unanswered: number;
  /** The number of consecutive exchanges that showed a failure in either direction. */
  missed: number;
  /** The nodes that this one reported as lost in the latest exchange. */
  lost: readonly unknown[];
}

export class Liveness {
  readonly #timers: Timers;
  readonly #goneAfterMs: number;
  readonly #nodes = new Map<NodeId, NodeState>();

  constructor(timers: Timers, goneAfterMs: number) {
    this.#timers = timers;
    this.#goneAfterMs = goneAfterMs;
  }

  /** Records a message from the node. One direction is not enough to recover a lost node. */
  recordMessage(id: NodeId): void {
    if (!this.isLost(id)) this.#stateOf(id).contactAt = this.#timers.elapsed();
  }

  /** Gives a lost node that rejoins the full `goneAfterMs` to make contact. */
  recordJoin(id: NodeId): void {
    if (this.isLost(id)) this.#nodes.delete(id);
  }

  /** Records an exchange of views that the node did not answer. */
  recordFailure(id: NodeId): void {
    const state = this.#stateOf(id);
    state.unanswered++;
    state.missed++;
    state.lost = [];
  }

  /** Records the node's answer, with the fields from its `describeFor`. Throws PeerFault. */
  recordAnswer(id: NodeId, { lost = [], cannotCall }: JsonObject = {}): void {
    const state = this.#stateOf(id);
    if (cannotCall !== true && this.isOverdue(id)) {
      // A long partition may be ending, so the other lost nodes get time to answer as well.
      for (const other of this.#nodes.values()) other.missed = Math.min(other.missed, 1);
    }
    state.unanswered = 0;
    state.missed = cannotCall === true ? state.missed + 1 : 0;
    state.lost = cannotCall === true ? [] : list(lost, LIMITS.membersMax, "the lost nodes");
    this.recordMessage(id);
  }

  /** Returns the fields that this node adds when it answers the view of node `id`. */
  describeFor(id: NodeId, members: readonly NodeId[]): JsonObject {
    return {
      lost: members.filter((member) => this.isLost(member)),
      cannotCall: (this.#nodes.get(id)?.unanswered ?? 0) >= MISSED_BEFORE_EVICTION,
    };
  }

  /** Returns the time since the last contact, or undefined if there has been none. */
  silentMs(id: NodeId): number | undefined {
    const contactAt = this.#nodes.get(id)?.contactAt;
    return contactAt === undefined ? undefined : this.#timers.elapsed() - contactAt;
  }

  /** Returns whether the node has been in contact, and has missed no exchange since. */
  isAnswering(id: NodeId): boolean {
    const state = this.#nodes.get(id);
    return state?.contactAt !== undefined && state.missed === 0;
  }

  isLost(id: NodeId): boolean {
    return (this.#nodes.get(id)?.missed ?? 0) >= MISSED_BEFORE_EVICTION;
  }

  /**
   * Returns whether the node has been lost for `goneAfterMs`. The time alone is not enough, because
   * every node appears silent after this process has been suspended. The first call starts the
   * timer of a node that has never been in contact.
   */
  isOverdue(id: NodeId): boolean {
    const now = this.#timers.elapsed();
    const contactAt = this.#stateOf(id).contactAt ??= now;
    return now - contactAt > this.#goneAfterMs && this.isLost(id);
  }

  /** Returns whether `witness` has reported the node as lost. */
  isLostBy(witness: NodeId, id: NodeId): boolean {
    return this.#nodes.get(witness)?.lost.includes(id) === true;
  }

  #stateOf(id: NodeId): NodeState {
    return this.#nodes.getOrInsertComputed(id, () => ({ unanswered: 0, missed: 0, lost: [] }));
  }
}
