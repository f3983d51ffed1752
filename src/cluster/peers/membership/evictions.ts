/** Decides which members this node wants to evict. stages.ts decides when that may begin. */

import type { Timers } from "../../../base/async/timers.ts";
import { incarnationOf, type MemberKey, nodeOf } from "../../members/member.ts";
import type { QuorumTerms } from "../../members/quorum_terms.ts";
import type { Contact, NodeId } from "../../transport/transport.ts";
import { CLUSTER_RULES, type ClusterRules } from "../rules.ts";
import type { Applicants } from "./applicants.ts";
import { FailedDisks } from "./failed_disks.ts";
import type { Liveness } from "./liveness.ts";
import type { Removals } from "./removals.ts";
import { isReplaced } from "./replacement.ts";
import type { Roster } from "./roster.ts";
import { establishedNodes, STAGE } from "./stages.ts";
import type { MemberInfo } from "./view.ts";

export interface EvictionSettings {
  readonly self: Contact;
  readonly timers: Timers;
  /** The time after which a member that fails its probes is evicted. */
  readonly goneAfterMs: number;
  readonly terms?: Pick<QuorumTerms, "replicas">;
  readonly rules?: Pick<ClusterRules, "isLossAgreed" | "restoresReplicas">;
}

interface EvictionsOptions extends EvictionSettings {
  readonly roster: Roster;
  readonly liveness: Liveness;
  readonly applicants: Applicants;
  readonly removals: Removals;
  readonly members: { list(): MemberInfo[]; staying(): MemberKey[] };
}

export class Evictions {
  readonly failedDisks: FailedDisks;
  /** The members that have joined another cluster before they settled in this one. */
  readonly strays = new Set<MemberKey>();
  readonly #options: EvictionsOptions;

  constructor(options: EvictionsOptions) {
    this.#options = options;
    this.failedDisks = new FailedDisks(options.timers, options.goneAfterMs);
  }

  /** Implements `StageFacts.shouldEvict`. */
  isWanted(member: MemberKey): boolean {
    return this.isObsolete(member) || this.failedDisks.has(member) ||
      this.#options.liveness.isOverdue(nodeOf(member));
  }

  /** Returns whether the member's eviction needs no further evidence. */
  isDue(member: MemberKey): boolean {
    if (this.isObsolete(member)) return true;
    if (!this.hasFailed(member)) return false;
    const left = this.#options.members.staying().filter((other) => !this.isWanted(other));
    return this.isWorthwhile(left.length + 1);
  }

  /** Returns whether the member was released, has gone astray, or has a successor. */
  isObsolete(member: MemberKey): boolean {
    const { roster, removals } = this.#options;
    const id = nodeOf(member);
    return removals.stepOf(id) === "released" || this.strays.has(member) ||
      incarnationOf(member) < roster.lastIncarnation(id) ||
      (roster.displaced.has(id) && this.#isReplaced(member));
  }

  /** Returns whether the member's disk has failed, or a majority has lost it, for `goneAfterMs`. */
  hasFailed(member: MemberKey): boolean {
    const id = nodeOf(member);
    return this.failedDisks.isOverdue(member) ||
      (this.#options.liveness.isOverdue(id) && this.#isLossAgreed(id));
  }

  /**
   * Returns whether evicting failed members helps, if `remaining` members are left. It does if they
   * can restore every replica, or if a membership change is waiting. Otherwise it would only keep a
   * returning node from completing a majority.
   */
  isWorthwhile(remaining: number): boolean {
    const { roster, applicants, terms, rules = CLUSTER_RULES } = this.#options;
    return rules.restoresReplicas(remaining, terms?.replicas ?? 1) ||
      applicants.list().length > 0 ||
      roster.stages.values().some((stage) => stage !== STAGE.settled && stage !== STAGE.gone);
  }

  /** Returns whether enough other nodes have also lost contact with the node. */
  #isLossAgreed(id: NodeId): boolean {
    const { self, roster, liveness, rules = CLUSTER_RULES } = this.#options;
    const nodes = [...establishedNodes(roster.stages)];
    const agreeing = nodes.filter((node) => node === self.id || liveness.isLostBy(node, id));
    return rules.isLossAgreed(agreeing.length, nodes.length);
  }

  #isReplaced(member: MemberKey): boolean {
    const { members, applicants } = this.#options;
    const all = [...members.list(), ...applicants.list()];
    return all.some((info) => info.member === member && isReplaced(info, all));
  }
}
