/** Performs the transitions of stages.ts, which admit and evict members. */

import type { MemberKey } from "../../members/member.ts";
import type { Evictions } from "./evictions.ts";
import type { Founding } from "./founding.ts";
import type { Incarnation } from "./incarnation.ts";
import type { Removals } from "./removals.ts";
import type { Roster } from "./roster.ts";
import type { SavedView } from "./saved_view.ts";
import { dueMoves, isStaying, STAGE, type Transition } from "./stages.ts";

interface TransitionsOptions {
  readonly roster: Roster;
  readonly own: Incarnation;
  readonly founding: Founding;
  readonly evictions: Evictions;
  readonly removals: Removals;
  readonly saved: SavedView;
}

export class Transitions {
  readonly #options: TransitionsOptions;
  /** The last epoch that `advance` returned to its caller for gossiping. */
  #gossipedEpoch: number;

  constructor(options: TransitionsOptions) {
    this.#options = options;
    this.#gossipedEpoch = options.roster.epoch;
  }

  /**
   * Performs the stage transitions that are due, calling `sync` first for those that require a
   * catch-up. Returns true if the membership changed and must be gossiped. After a failed catch-up
   * or disk write, the next call retries. `mayContinue` is checked before each transition.
   */
  async advance(
    sync: (members: readonly MemberKey[]) => Promise<boolean>,
    mayContinue: () => boolean = () => true,
  ): Promise<boolean> {
    const { roster, founding, saved } = this.#options;
    const failed = new Set<MemberKey>();
    for (;;) {
      if (!founding.mayAdvance) return false;
      const move = this.#listDue().find(({ member }) => !failed.has(member));
      if (move === undefined || !mayContinue()) break;
      if (move.syncWith.length > 0 && !await sync(move.syncWith)) failed.add(move.member);
      else if (this.#isStillDue(move)) this.#perform(move);
    }
    const { epoch } = roster;
    if (epoch === this.#gossipedEpoch) return false;
    await saved.save();
    this.#gossipedEpoch = epoch;
    return true;
  }

  /**
   * Starts the evictions that other members have reported, and performs no other transition. A
   * returning node must do that first, because an evicted member may have missed deletions.
   */
  async followEvictions(): Promise<void> {
    const { roster, roster: { stages, peerViews, epoch }, own, saved } = this.#options;
    for (;;) {
      const move = dueMoves({ self: own.member, stages, peerViews, shouldEvict: () => false })
        .find(({ member, to }) => !isStaying(to) && isStaying(stages.get(member) ?? STAGE.gone));
      if (move === undefined) break;
      this.#perform(move);
    }
    if (roster.epoch !== epoch) await saved.save();
  }

  /** Evicts a member that has joined another cluster, unless no majority would remain. */
  evictStray(member: MemberKey): void {
    const { strays } = this.#options.evictions;
    strays.add(member);
    if (!this.#listDue().some((move) => move.member === member)) strays.delete(member);
  }

  #listDue(): Transition[] {
    const { roster: { stages, peerViews }, own, evictions } = this.#options;
    return dueMoves({
      self: own.member,
      stages,
      peerViews,
      shouldEvict: (member) => evictions.isWanted(member),
      isDisputed: (member) => !evictions.isDue(member),
    });
  }

  /** Checks a move again, because new views may have arrived during its catch-up. */
  #isStillDue(move: Transition): boolean {
    return this.#listDue().some((due) =>
      due.member === move.member && due.to === move.to &&
      due.syncWith.every((member) => move.syncWith.includes(member))
    );
  }

  #perform({ member, to }: Transition): void {
    const { roster, evictions, removals } = this.#options;
    // The status names a member that is evicted for its own failure, and has no successor.
    if (to === STAGE.leaving && !evictions.isObsolete(member) && evictions.hasFailed(member)) {
      removals.recordFailure(member);
    }
    roster.setStage(member, to);
  }
}
