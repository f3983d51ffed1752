/** Tracks which member this node is, and whether an eviction or a rollback has ended that. */

import { incarnationOf, type MemberKey, memberKey, nodeOf } from "../../members/member.ts";
import type { Roster } from "./roster.ts";
import { isStaying, STAGE } from "./stages.ts";

export class Incarnation {
  /** Whether this node has been evicted, and must rejoin as a new member. */
  isEvicted = false;
  /**
   * Whether the local records were written under another node id. They may be arbitrarily stale,
   * and must be reconciled with a member before they are served.
   */
  hasForeignRecords = false;
  /** The purge horizon at which this node last reconciled its records, if it has ever had to. */
  reconciledHorizonMs: number | undefined;
  #member: MemberKey;
  /** The highest incarnation that this node had before it was rolled back. */
  #lost = 0;

  constructor(member: MemberKey) {
    this.#member = member;
  }

  get member(): MemberKey {
    return this.#member;
  }

  get isRolledBack(): boolean {
    return this.#lost >= incarnationOf(this.#member);
  }

  /** Gives up the membership after a rollback, because this node has forgotten its votes. */
  resign(lostIncarnation: number): void {
    this.isEvicted = true;
    this.#lost = Math.max(this.#lost, lostIncarnation);
  }

  /** Records an eviction notice. A late notice about an earlier incarnation is ignored. */
  recordEviction(member: MemberKey): void {
    if (member === this.#member) this.isEvicted = true;
  }

  /** Enters the roster under a new incarnation number, while the old member is being evicted. */
  rejoin(roster: Roster): void {
    const id = nodeOf(this.#member);
    for (const [member, stage] of roster.stages) {
      if (nodeOf(member) === id && isStaying(stage)) roster.setStage(member, STAGE.unvoted);
    }
    this.renew(roster.lastIncarnation(id));
    roster.setStage(this.#member, STAGE.known);
  }

  /** Becomes a new member, whose number exceeds `last` and any that a rollback has lost. */
  renew(last: number): void {
    this.#member = memberKey(nodeOf(this.#member), Math.max(last, this.#lost) + 1);
    this.isEvicted = false;
  }
}
