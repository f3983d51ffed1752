/** Joins the cluster, advances the membership stages, and rejoins after an eviction. */

import type { Background } from "../../base/async/background.ts";
import { sleep, type Timers } from "../../base/async/timers.ts";
import type { Conflicts } from "./membership/conflicts.ts";
import type { Discovery } from "./membership/discovery.ts";
import type { Gossip } from "./membership/gossip.ts";
import type { Membership } from "./membership/membership.ts";
import { MAJORITIES } from "./membership/saved_view.ts";
import { STAGE } from "./membership/stages.ts";
import type { Standing } from "./membership/standing.ts";
import { versionAt } from "./records/hybrid_clock.ts";
import type { Quorum } from "./consensus/quorum.ts";
import type { RangeSync } from "./consensus/range_sync.ts";
import type { Sync } from "./consensus/sync.ts";
import type { MemberKey } from "../members/member.ts";
import type { QuorumTerms } from "../members/quorum_terms.ts";
import type { RecordStore } from "./records/content_store.ts";
import type { PurgeHorizon } from "./records/purge_horizon.ts";
import { succeeds } from "../members/unavailable.ts";

const JOIN_RETRY_MS = 1_000;
const QUORUMS = "cluster.quorums";
const ALONE = "this node has found no other node on the LAN, and serves alone. If it should " +
  "be part of a cluster, restart it with the number of nodes in --expect-nodes before a " +
  "client writes to it";

export interface JoiningOptions {
  readonly membership: Membership;
  readonly standing: Standing;
  readonly discovery: Discovery;
  readonly gossip: Gossip;
  readonly quorum: Pick<Quorum, "findOutage">;
  readonly sync: Sync;
  readonly rangeSync: RangeSync;
  readonly background: Background;
  readonly timers: Timers;
  readonly records: Pick<RecordStore, "getValue" | "setValue">;
  readonly terms: QuorumTerms;
  readonly horizon: Pick<PurgeHorizon, "ms">;
  readonly conflicts: Pick<Conflicts, "isHalted">;
  /** Called when the membership changes and when this node becomes ready. */
  readonly onChange: () => void;
  readonly onNotice: (text: string) => void;
}

export class Joining {
  readonly #options: JoiningOptions;
  #ready = Promise.withResolvers<void>();
  #isReady = false;

  #hasPulled: boolean;
  /**
   * Whether this node is rejoining. It must not serve its records until it has reconciled them with
   * a member.
   */
  #isReturning = false;
  #advancing: Promise<void> | undefined;
  #mustAdvanceAgain = false;
  /** Whether the next join attempt is due without a pause. */
  #isRetryDue = false;
  #waking = new AbortController();

  constructor(options: JoiningOptions) {
    this.#options = options;
    this.#hasPulled = !options.membership.isSettled || !options.membership.hasOthers;
  }

  /** Resolves when this node has joined and caught up. Rejects if the node is stopped first. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether this node was released and is no longer a member. It then never rejoins. */
  get isRetired(): boolean {
    const { removals, contact, isEvicted, isSettled } = this.#options.membership;
    return removals.stepOf(contact.id) === "released" && (isEvicted || !isSettled);
  }

  /** Whether the configured quorums differ from those with which this node last served. */
  get hasNewQuorums(): boolean {
    const { records, terms } = this.#options;
    const saved = records.getValue(QUORUMS);
    return saved !== undefined && saved !== describeQuorums(terms);
  }

  /** Whether other nodes may rely on this node's records. */
  get isTrusted(): boolean {
    return this.#options.standing.isBelieved && !this.#isReturning && !this.#hasMissedPurge;
  }

  /** Whether this node is trusted, and has pulled from the others since it restarted. */
  get mayVote(): boolean {
    return this.#hasPulled && this.isTrusted;
  }

  /** Whether the membership is as before a restart, so that a quorum is enough to serve again. */
  get isResuming(): boolean {
    const { isSettled, hasOthers, isRolledBack, stages } = this.#options.membership;
    const isSteady = stages.values().every((it) => it === STAGE.settled || it === STAGE.gone);
    return isSettled && hasOthers && isSteady && !isRolledBack && !this.#mustCompare &&
      !this.#mustPullAll;
  }

  get #mustPullAll(): boolean {
    const { records, terms, membership } = this.#options;
    const isMinority = 2 * terms.writeQuorum < membership.others().length + 1;
    return this.hasNewQuorums || (isMinority && records.getValue(MAJORITIES) === false);
  }

  get #mustCompare(): boolean {
    const { isEvicted, hasForeignRecords } = this.#options.membership;
    return this.#isReturning || isEvicted || hasForeignRecords || this.#hasMissedPurge;
  }

  get #hasMissedPurge(): boolean {
    const { membership, horizon } = this.#options;
    return horizon.ms > (membership.reconciledHorizonMs ?? Infinity);
  }

  start(): void {
    this.#options.background.run("joining", () => this.#join());
  }

  /** Starts the next join attempt immediately. */
  wake(): void {
    this.#waking.abort();
  }

  /** Joins again, after this node has left its cluster for another. */
  restart(): void {
    this.#hasPulled = this.#isRetryDue = true;
    this.#isReturning = false;
    this.stopServing();
    this.wake();
  }

  stop(): void {
    this.wake();
    this.#ready.promise.catch(() => {});
    this.#ready.reject(new Error("the node was stopped before it had joined"));
  }

  /**
   * Advances the membership stages and gossips any change. A call during a run schedules one more
   * run instead of running concurrently.
   */
  advance(): Promise<void> {
    this.#mustAdvanceAgain = true;
    return this.#advancing ??= this.#advanceAll().finally(() => this.#advancing = undefined);
  }

  /** Retries until this node is ready or stopped. A retired node thereby stays in contact. */
  async #join(): Promise<void> {
    const { background, standing: { listeningMs } } = this.#options;
    if (listeningMs > 0) await this.#pause(listeningMs);
    while (!background.isStopping) {
      this.#isRetryDue = false;
      await background.attempt("joining", () => this.#tryToJoin());
      if (this.#isReady) return;
      await this.#pause(this.#isRetryDue ? 0 : JOIN_RETRY_MS);
    }
  }

  /** Makes this node unready, until a join attempt succeeds again. */
  stopServing(): void {
    if (!this.#isReady) return;
    this.#isReady = false;
    this.#ready = Promise.withResolvers();
    this.start();
  }

  /** Makes one attempt to contact other nodes, exchange views, advance the stages and catch up. */
  async #tryToJoin(): Promise<void> {
    const { discovery, gossip, membership, sync, onChange, onNotice } = this.#options;
    await discovery.contactUnknown();
    await gossip.round();
    if (this.isRetired) return;
    await membership.founding.forgetVanished();
    if (discovery.mayFound()) membership.founding.allow();
    if (await membership.founding.leaveIfDeserted()) {
      return onNotice("all members of the cluster were replaced, so this node starts as a new one");
    }
    await this.#recoverVotes();
    await this.advance();
    if (!membership.isSettled || !this.isTrusted || !this.#hasPulled) return;
    // A snapshot from before the cluster grew knows its members only from --bootstrap.
    if (membership.stages.size === 1 && discovery.unanswered.length > 0) return;
    if (!await succeeds(sync.catchUp())) return;
    if (!await this.#adoptQuorums()) return;
    // Restarted members serve their feeds before they vote.
    if (await this.#options.quorum.findOutage("reads") !== undefined) return;
    if (!membership.isSettled || !this.isTrusted || this.#options.conflicts.isHalted) return;
    if (this.isRetired) return;
    this.#isReady = true;
    this.#ready.resolve();
    if (discovery.isUnexpectedlyAlone) onNotice(ALONE);
    onChange();
  }

  /** Fetches the writes that a rollback may have lost since the last mark that the others saw. */
  async #recoverVotes(): Promise<void> {
    const { standing, sync } = this.#options;
    if (this.#hasPulled || !standing.isChecked) return;
    await Promise.all(standing.witnesses.map((member) => succeeds(sync.pull(member))));
    this.#hasPulled = true;
  }

  /**
   * Returns whether this node may serve with the configured quorums. If an operator or an upgrade
   * has changed them, they need not intersect those of earlier writes, so the node first pulls
   * from every member. Each of its reads then finds those writes in the local copy.
   */
  async #adoptQuorums(): Promise<boolean> {
    const { records, terms, membership, sync } = this.#options;
    const quorums = describeQuorums(terms);
    if (this.#mustPullAll && !await sync.pullAll(membership.others())) return false;
    if (records.getValue(QUORUMS) !== quorums) await records.setValue(QUORUMS, quorums);
    if (records.getValue(MAJORITIES) === false) await records.setValue(MAJORITIES, true);
    return true;
  }

  #pause(ms: number): Promise<void> {
    const { timers, background } = this.#options;
    this.#waking = new AbortController();
    return background.isStopping ? Promise.resolve() : sleep(timers, ms, this.#waking.signal);
  }

  async #advanceAll(): Promise<void> {
    const { background, gossip, membership, sync, onChange } = this.#options;
    while (this.#mustAdvanceAgain && !background.isStopping) {
      this.#mustAdvanceAgain = false;
      if (this.isRetired) return this.stopServing();
      if (this.#mustCompare) await this.#reconcileAndRejoin();
      if (!this.isTrusted) continue;
      const pullAll = (members: readonly MemberKey[]): Promise<boolean> => sync.pullAll(members);
      const isChanged = await membership.transitions.advance(pullAll, () => !this.#hasMissedPurge);
      if (!isChanged) continue;
      await gossip.round();
      this.#mustAdvanceAgain = true;
      this.wake();
      onChange();
    }
  }

  /**
   * Reconciles the local records with a member before they are served. This is needed after an
   * eviction or a rollback, upon which the node rejoins as a new member, if the data directory
   * belonged to another node, and again after each purge until the members have admitted the node.
   */
  async #reconcileAndRejoin(): Promise<void> {
    const { membership, gossip, sync, rangeSync, horizon } = this.#options;
    this.#isReturning = true;
    this.stopServing();
    if (membership.diskFailure !== undefined) return;
    // A drained node can meet a refusal before it learns that it was released.
    if (membership.removals.stepOf(membership.contact.id) !== undefined) await gossip.round();
    if (this.isRetired) return;
    // Read the horizon once, before the members. A higher one can arrive with the eviction of a
    // member in the list, and comparing with that member does not cover the new purge.
    const horizonMs = horizon.ms;
    const purgedBefore = versionAt(horizonMs);
    await membership.transitions.followEvictions();
    for (const member of membership.complete()) {
      sync.forgetWithheld(purgedBefore);
      if (!await succeeds(rangeSync.compare(member, { purgedBefore }))) continue;
      await membership.reconciled(horizonMs);
      this.#isReturning = false;
      return;
    }
  }
}

function describeQuorums({ writeQuorum, replicas }: QuorumTerms): string {
  return `${writeQuorum} of ${replicas}`;
}
