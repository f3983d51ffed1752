/** Joins the cluster, advances the membership stages, and rejoins after an eviction. */

import type { Background } from "../../base/async/background.ts";
import type { Timers } from "../../base/async/timers.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Discovery } from "./discovery.ts";
import type { Membership } from "./membership.ts";
import { versionAt } from "./consensus/hybrid_clock.ts";
import type { RangeSync } from "./consensus/range_sync.ts";
import type { Sync } from "./consensus/sync.ts";
import type { QuorumTerms } from "../members/quorum_terms.ts";
import type { RecordStore } from "./records/content_store.ts";
import { succeeds } from "../members/unavailable.ts";

const JOIN_RETRY_MS = 1_000;
const QUORUMS = "cluster.quorums";

export interface JoiningOptions {
  readonly membership: Membership;
  readonly discovery: Discovery;
  readonly sync: Sync;
  readonly rangeSync: RangeSync;
  readonly background: Background;
  readonly timers: Timers;
  readonly records: Pick<RecordStore, "getValue" | "setValue">;
  readonly terms: QuorumTerms;
  readonly tombstoneAgeMs: number;
  /** Called when the membership changes and when this node becomes ready. */
  readonly onChange: () => void;
}

export class Joining {
  readonly #options: JoiningOptions;
  readonly #ready = Promise.withResolvers<void>();
  #isReady = false;
  #isRetired = false;
  /**
   * Whether this node is rejoining. It must not serve its records until it has reconciled them with
   * a member.
   */
  #isReturning = false;
  #advancing: Promise<void> | undefined;
  #mustAdvanceAgain = false;
  #wake = () => {};

  constructor(options: JoiningOptions) {
    this.#options = options;
  }

  /** Resolves when this node has joined and caught up. Rejects if the node is stopped first. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether an operator has removed this node. */
  get isRetired(): boolean {
    return this.#isRetired;
  }

  /** Whether the configured quorums differ from those with which this node last served. */
  get hasNewQuorums(): boolean {
    const saved = this.#options.records.getValue(QUORUMS);
    return saved !== undefined && saved !== describeQuorums(this.#options.terms);
  }

  get mustCompare(): boolean {
    return this.#isReturning || this.#options.membership.hasForeignRecords;
  }

  start(): void {
    this.#options.background.run("joining", () => this.#join());
  }

  /** Starts the next join attempt immediately. */
  wake(): void {
    this.#wake();
  }

  retire(): void {
    this.#isRetired = true;
  }

  stop(): void {
    this.#wake();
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

  /** Retries until this node is ready, stopped or removed. */
  async #join(): Promise<void> {
    const { background } = this.#options;
    while (!background.isStopping && !this.#isRetired) {
      await background.attempt("joining", () => this.#tryToJoin());
      if (this.#isReady) return;
      await this.#pause(JOIN_RETRY_MS);
    }
  }

  /** Makes one attempt to contact other nodes, exchange views, advance the stages and catch up. */
  async #tryToJoin(): Promise<void> {
    const { discovery, membership, sync, onChange } = this.#options;
    await discovery.contactUnknown();
    if (discovery.mayFound()) membership.found();
    await discovery.gossip();
    await this.advance();
    if (!membership.isSettled || this.mustCompare || !await succeeds(sync.catchUp())) return;
    if (!await this.#adoptQuorums()) return;
    this.#isReady = true;
    this.#ready.resolve();
    onChange();
  }

  /**
   * Returns whether this node may serve with the configured quorums. If an operator has changed
   * them, they need not intersect those of earlier writes, so the node first pulls from every
   * member. Each of its reads then finds those writes in the local copy.
   */
  async #adoptQuorums(): Promise<boolean> {
    const { records, terms, membership, sync } = this.#options;
    const quorums = describeQuorums(terms);
    if (records.getValue(QUORUMS) === quorums) return true;
    if (this.hasNewQuorums && !await sync.pullAll(membership.others())) return false;
    await records.setValue(QUORUMS, quorums);
    return true;
  }

  #pause(ms: number): Promise<void> {
    const { timers, background } = this.#options;
    return new Promise((resolve) => {
      const end = () => {
        cancel();
        resolve();
      };
      const cancel = timers.after(ms, end);
      this.#wake = end;
      if (background.isStopping) end();
    });
  }

  async #advanceAll(): Promise<void> {
    const { background, discovery, membership, sync, onChange } = this.#options;
    while (this.#mustAdvanceAgain && !background.isStopping) {
      this.#mustAdvanceAgain = false;
      if (this.#isRetired) {
        this.#isReady &&= !membership.isEvicted;
        return;
      }
      if (membership.isEvicted || this.mustCompare) await this.#reconcileAndRejoin();
      const isChanged = await membership.advance((members) => sync.pullAll(members));
      if (!isChanged) continue;
      await discovery.gossip();
      this.#mustAdvanceAgain = true;
      this.#wake();
      onChange();
    }
  }

  /**
   * Reconciles the local records with a member before they are served. This is needed after an
   * eviction, or if the data directory belonged to another node. An evicted node rejoins as a new
   * member.
   */
  async #reconcileAndRejoin(): Promise<void> {
    const { membership, rangeSync, timers, tombstoneAgeMs } = this.#options;
    if (!this.#isReturning) {
      this.#isReturning = true;
      if (this.#isReady) {
        this.#isReady = false;
        this.start();
      }
    }
    if (membership.diskFailure !== undefined) return;
    // The node that purged a tombstone may have a clock that is ahead of this one.
    const marginMs = Math.min(2 * LIMITS.clockAheadMsMax, tombstoneAgeMs / 4);
    const dropBefore = versionAt(timers.now() - tombstoneAgeMs + marginMs);
    for (const member of membership.complete()) {
      if (!await succeeds(rangeSync.compare(member, dropBefore))) continue;
      if (membership.isEvicted) await membership.rejoin();
      else await membership.compared();
      this.#isReturning = false;
      return;
    }
  }
}

function describeQuorums({ writeQuorum, replicas }: QuorumTerms): string {
  return `${writeQuorum} of ${replicas}`;
}
