/** Decides when this node may found a cluster, and moves it from one cluster to another. */

import { allSettled } from "../../../base/async/concurrency.ts";
import type { Random } from "../../../base/async/clock.ts";
import { LIMITS } from "../../../base/limits.ts";
import { type MemberKey, nodeOf } from "../../members/member.ts";
import { type ClusterIdentity, createIdentity, hasReached, raisePhase } from "./cluster_id.ts";
import type { Evictions } from "./evictions.ts";
import type { Incarnation } from "./incarnation.ts";
import type { Liveness } from "./liveness.ts";
import type { Removals } from "./removals.ts";
import { isDeserted } from "./replacement.ts";
import type { Roster } from "./roster.ts";
import type { SavedView, SavedViewSettings } from "./saved_view.ts";
import { STAGE, type Stage } from "./stages.ts";
import type { MemberInfo } from "./view.ts";

export interface FoundingSettings extends Pick<SavedViewSettings, "describeRecords"> {
  readonly random: Random;
  /** The number of nodes that must meet to found a cluster, if the operator has stated it. */
  readonly expectNodes?: number | undefined;
  /** Discards the records of a blank cluster. It must start doing so synchronously. */
  readonly discardRecords?: () => Promise<void>;
  /** Called when this node leaves its cluster, with the addresses of the former members. */
  readonly onLeave?: (addresses: readonly string[]) => void;
}

interface FoundingOptions extends FoundingSettings {
  readonly roster: Roster;
  readonly own: Incarnation;
  readonly liveness: Liveness;
  readonly removals: Removals;
  readonly evictions: Evictions;
  readonly saved: SavedView;
  readonly members: {
    readonly isBlank: boolean;
    readonly isSettled: boolean;
    list(): MemberInfo[];
    others(): MemberKey[];
    staying(): MemberKey[];
    addresses(): string[];
  };
}

export class Founding {
  readonly #options: FoundingOptions;
  /** The members that vanished before the cluster formed. Other views may still list them. */
  readonly #forgotten = new Set<MemberKey>();
  #isAllowed = false;

  constructor(options: FoundingOptions) {
    this.#options = options;
  }

  /** Discards what an earlier run has left of a cluster that this one must not continue. */
  async open(): Promise<void> {
    const { roster, members, expectNodes = 1, random, discardRecords } = this.#options;
    // An earlier run without the setting may have founded a cluster that is too small.
    if (expectNodes > 1 && members.isBlank && members.isSettled && members.others().length === 0) {
      await this.adopt(createIdentity(random));
    }
    if (roster.cluster.phase === "new") await discardRecords?.();
  }

  /** Whether stages may advance, because founding is allowed or some member is or was settled. */
  get mayAdvance(): boolean {
    return this.#isAllowed ||
      this.#options.roster.allViews.some((view) => view.values().some((it) => it >= STAGE.settled));
  }

  /**
   * Allows founding a cluster if no known node is in one. Called once all expected nodes have been
   * contacted.
   */
  allow(): void {
    this.#isAllowed = true;
  }

  /** Binds this node to its cluster for good. Resolves when that is persisted. */
  markUsed(): Promise<void> {
    const { roster, saved } = this.#options;
    roster.cluster = raisePhase(roster.cluster, "used");
    return saved.save();
  }

  /** Discards this node's blank cluster, in order to join another as a new member. */
  async adopt(cluster: ClusterIdentity): Promise<void> {
    const { roster, own, discardRecords } = this.#options;
    // The node may return to the cluster that it leaves, where its stages must never go back.
    if (roster.stages.values().some((stage) => stage > STAGE.known)) {
      own.renew(roster.lastIncarnation(nodeOf(own.member)));
    }
    const discarding = discardRecords?.();
    await allSettled([discarding, this.#leave(cluster, STAGE.known)]);
  }

  /** Makes this node's records a separate cluster, because they have diverged from its own. */
  fork(): Promise<void> {
    const { roster, random } = this.#options;
    return this.#leave(createIdentity(random, roster.cluster.phase), STAGE.settled);
  }

  /**
   * Becomes a new node again if this one has no records, and all members of the cluster that it is
   * joining have been replaced. Returns whether it did.
   */
  async leaveIfDeserted(): Promise<boolean> {
    const { roster, members, describeRecords, random } = this.#options;
    if (members.isSettled || !hasReached(roster.cluster, "founded")) return false;
    const staying = new Set(members.staying());
    const isJoining = (member: MemberKey): boolean =>
      (roster.ownStageOf(member) ?? STAGE.settled) < STAGE.settled;
    const others = members.list().filter(({ member }) => staying.has(member));
    if (!isDeserted(others, isJoining) || describeRecords?.() !== "none") return false;
    await this.adopt(createIdentity(random));
    return true;
  }

  isForgotten(member: MemberKey): boolean {
    return this.#forgotten.has(member);
  }

  /**
   * Forgets the members that were replaced while a new cluster waited for its first members, or
   * that were lost and can be made up for by others. No majority exists yet that could evict them,
   * and no member can have settled, because this node has reported none as a voter.
   */
  async forgetVanished(): Promise<void> {
    const { roster, members, liveness, saved, expectNodes } = this.#options;
    if (roster.cluster.phase !== "new") return;
    const vanished = members.others().filter((member) =>
      liveness.isLost(nodeOf(member)) &&
      (expectNodes !== undefined || roster.displaced.has(nodeOf(member)))
    );
    if (vanished.length === 0) return;
    if (this.#forgotten.size >= LIMITS.membersEverMax) this.#forgotten.clear();
    for (const member of vanished) {
      this.#forgotten.add(member);
      roster.forget(member);
    }
    await saved.save();
  }

  /** Forgets all members, and continues alone in the given cluster and stage. */
  #leave(cluster: ClusterIdentity, stage: Stage): Promise<void> {
    const { roster, own, members, evictions, removals, saved, onLeave } = this.#options;
    const addresses = members.addresses();
    for (const known of [roster, evictions.strays, removals]) known.clear();
    this.#isAllowed = own.isEvicted = own.hasForeignRecords = false;
    own.reconciledHorizonMs = undefined;
    roster.cluster = cluster;
    roster.setStage(own.member, stage);
    onLeave?.(addresses);
    return saved.save();
  }
}
