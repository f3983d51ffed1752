/**
 * Decides whether this node's votes count. A restarted node takes no part until the reachable
 * members have checked its mark (marks.ts). If it was rolled back, it rejoins as an evicted node
 * does.
 */

import type { Random } from "../../../base/async/clock.ts";
import type { Timers } from "../../../base/async/timers.ts";
import type { JsonObject } from "../../../base/json.ts";
import type { MemberKey } from "../../members/member.ts";
import { type Contact, type NodeId, PeerFault } from "../../transport/transport.ts";
import { versionMs } from "../records/hybrid_clock.ts";
import { RECORD_SCAN_BATCH, type RecordStore } from "../records/content_store.ts";
import { lastVersion } from "../records/record.ts";
import type { ClusterRules } from "../rules.ts";
import type { CloneDetector } from "./clone_detector.ts";
import { RECALL_INTERVAL_MS } from "./failure_detector.ts";
import { RunMarks, type SeenMark } from "./marks.ts";
import type { Membership } from "./membership.ts";
import { findDoubtKind } from "./origin.ts";
import { WATCH_INTERVAL_MS } from "./replacement.ts";
import { establishedNodes, STAGE } from "./stages.ts";

const RECENT_MS = 60_000; // the longest downtime that counts as an ordinary restart

/**
 * The result of comparing marks. An "outdated" view was delayed, or its sender was rolled back.
 * "forked" means that this node was rolled back, and has changed its records alone since.
 */
export type Verdict = "current" | "outdated" | "forked";

export interface StandingOptions {
  readonly membership: Membership;
  readonly copies: CloneDetector;
  readonly records: RecordStore;
  readonly random: Random;
  readonly timers: Timers;
  readonly rules: Pick<ClusterRules, "comparesMarks">;
  readonly onNotice: (text: string) => void;
}

export class Standing {
  readonly marks: RunMarks;
  readonly #options: StandingOptions;
  /** The members that have seen this node's mark since it started. */
  readonly #witnesses = new Set<MemberKey>();
  #hasAskedAll = false;
  #isChecked: boolean;
  /** Whether a view has arrived since the mark last advanced. */
  #isAdvanceDue = true;

  constructor(options: StandingOptions) {
    this.#options = options;
    this.marks = new RunMarks(options.records, options.random);
    this.#isChecked = !options.membership.hasOthers;
  }

  /** Starts a new run. Must complete before any view is sent. */
  open(): Promise<void> {
    const { records, timers } = this.#options;
    if (this.#isAlone) this.marks.noteAlone(records.lastSeq);
    return this.marks.advance(timers.now());
  }

  /** Whether every member was asked about this node's mark, and at least one has answered. */
  get isChecked(): boolean {
    return this.#isChecked ||= this.#hasAskedAll && (this.#witnesses.size > 0 || this.#isAlone);
  }

  /** Whether this node's votes count, because nothing suggests that it has forgotten any. */
  get isBelieved(): boolean {
    const { isRolledBack, hasForeignRecords } = this.#options.membership;
    return this.isChecked && !isRolledBack && !hasForeignRecords;
  }

  /** The time for which a restarted lone node awaits a call from members that it has forgotten. */
  get listeningMs(): number {
    const { copies: { downtimeMs }, membership } = this.#options;
    if (downtimeMs === undefined || !membership.isSettled || membership.hasOthers) return 0;
    return 1.5 * RECALL_INTERVAL_MS + (downtimeMs > RECENT_MS ? 2 * WATCH_INTERVAL_MS : 0);
  }

  get witnesses(): MemberKey[] {
    return [...this.#witnesses];
  }

  noteAllAsked(): void {
    this.#hasAskedAll = true;
  }

  /** Moves the mark forward. A node that cannot write keeps its mark, and reports its disk. */
  async advance(): Promise<void> {
    const { membership: { hasOthers, isEvicted }, copies, records, timers } = this.#options;
    const isNewlyAlone = this.#isAlone && this.marks.noteAlone(records.lastSeq);
    // The count of a resumed snapshot must not catch up while the node is cut off.
    if (isNewlyAlone || (hasOthers && !isEvicted && this.#isAdvanceDue)) {
      this.#isAdvanceDue = false;
      await this.marks.advance(timers.now()).catch(() => {});
    }
    // A lone node saves the time instead, for `listeningMs`.
    if (!hasOthers) await copies.save().catch(() => {});
  }

  /** Returns the fields to add to a view for the node. */
  describeFor(id: NodeId): JsonObject {
    return { ...this.marks.describeFor(id), isChecked: this.isChecked };
  }

  /** Compares the marks in a member's view, and resigns after a rollback. Throws PeerFault. */
  check(from: Contact, as: MemberKey, data: JsonObject): Verdict {
    const { membership, copies, rules } = this.#options;
    const marks = rules.comparesMarks ? data : {};
    const { isOutdated, lost } = this.marks.compare(membership.self, as, marks);
    if (lost !== undefined) {
      // A cluster that has evicted the witness was restored without it, and has served since.
      const isLeftBehind = (membership.stageOf(as) ?? STAGE.known) >= STAGE.leaving;
      if (isOutdated || isLeftBehind || (findDoubtKind(data["doubt"]) && !copies.isCopy)) {
        throw diverged(from, membership.contact);
      }
      const mayHaveServed = membership.isSettled && !membership.isRolledBack && this.#isAlone;
      if (mayHaveServed && this.#hasChangedSinceRollback(lost)) return "forked";
      this.#resign(from, lost.incarnation);
    }
    if (!this.#isChecked) this.#witnesses.add(as);
    return isOutdated ? "outdated" : "current";
  }

  /** Remembers the mark in a current view. Returns whether it starts a new run of its sender. */
  remember(as: MemberKey, data: JsonObject): boolean {
    this.#isAdvanceDue = true;
    return this.marks.remember(as, this.#options.rules.comparesMarks ? data : {});
  }

  get #isAlone(): boolean {
    return establishedNodes(this.#options.membership.stages).size <= 1;
  }

  #hasChangedSinceRollback(lost: SeenMark): boolean {
    const { records } = this.#options;
    const seq = this.marks.findRollbackSeq(lost);
    if (seq !== undefined && records.changesAfter(seq, 1).length > 0) return true;
    // The runs miss a resumed memory snapshot that was restarted later, and earlier releases did
    // not save them. A record that is newer than a lost mark is further evidence. A wrong clock
    // can thus only keep a node apart, which loses nothing.
    return hasRecordSince(records, lost.atMs);
  }

  #resign(witness: Contact, incarnation: number): void {
    const { membership, onNotice } = this.#options;
    if (!membership.isRolledBack) {
      onNotice(
        `this node's data directory was rolled back, because ${witness.address} has seen a later ` +
          "state of it. The node rejoins as a new member, and reuses its blocks",
      );
    }
    membership.resign(incarnation);
  }
}

function hasRecordSince(records: RecordStore, sinceMs: number): boolean {
  for (let after: number | undefined = 0; after !== undefined;) {
    const changes = records.changesAfter(after, RECORD_SCAN_BATCH);
    // The feed is in the order of the changes, so the end of a full batch stands for all of it.
    const latest = changes.length < RECORD_SCAN_BATCH ? changes : changes.slice(-1);
    const found = latest.flatMap(({ name }) => records.find(name) ?? []);
    if (found.some((record) => versionMs(lastVersion(record)) >= sinceMs)) return true;
    after = changes.at(-1)?.seq;
  }
  return false;
}

function diverged(one: Contact, other: Contact): PeerFault {
  return new PeerFault(
    "diverged",
    `${one.address} and ${other.address} belong to different copies of one cluster, and do not ` +
      "merge. Stop the nodes of the unwanted copy, or start them with empty data directories",
  );
}
