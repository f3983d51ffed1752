/**
 * Detects a node whose data directory was rolled back to a snapshot or a backup.
 *
 * Every node has a mark that only moves forward: a count that rises at each start and in each
 * gossip round, and a random id of the run in which it rose. A mark is durable before it is shown,
 * and the other nodes remember the last one that they saw. A node whose history lacks such a mark
 * has lost state. The run ids reveal that even after its count has caught up again.
 *
 * The others also remember the runs in which a node was alone. If it was rolled back to that time,
 * its later runs are unknown to them, and its change feed shows whether it has written since.
 */

import type { Random } from "../../../base/async/clock.ts";
import { isJsonObject, type Json, type JsonObject } from "../../../base/json.ts";
import { LIMITS } from "../../../base/limits.ts";
import { incarnationOf, type MemberKey, nodeOf } from "../../members/member.ts";
import { isArray, isCount, list, malformed } from "../../transport/message_fields.ts";
import { type NodeId, PeerError } from "../../transport/transport.ts";
import type { RecordStore } from "../records/content_store.ts";

const MARKS = "cluster.marks";
export const RUNS_REMEMBERED_MAX = 16;

type Mark = { readonly run: string; readonly count: number; readonly atMs: number };
/** The marks that releases before 0.8.0 saved lack `loneRuns`. */
export type SeenMark = Mark & {
  readonly incarnation: number;
  readonly loneRuns?: readonly string[];
};
/** A run in which this node was alone, with its feed's last sequence number when that began. */
type LoneRun = { readonly run: string; readonly seq: number };

/** The result of comparing the marks in another node's view with this node's. */
export interface Comparison {
  /** Whether the view is older than one seen before, because it was delayed or rolled back. */
  readonly isOutdated: boolean;
  /** The mark of this node that the sender saw, if this node has lost it. */
  readonly lost: SeenMark | undefined;
}

export class RunMarks {
  readonly #values: Pick<RecordStore, "getValue" | "setValue">;
  readonly #run: string;
  readonly #seen = new Map<NodeId, SeenMark>();
  /** The last mark of each recent run, oldest first. */
  #history: readonly Mark[] = [];
  #savedHistory: readonly Mark[] = [];
  #loneRuns: readonly LoneRun[] = [];

  constructor(values: Pick<RecordStore, "getValue" | "setValue">, random: Random) {
    this.#values = values;
    this.#run = random.bytes(6).toHex();
    const saved = values.getValue(MARKS);
    if (!isJsonObject(saved) || !isJsonObject(saved["seen"])) return;
    this.#history = this.#savedHistory = parseHistory(saved["history"]);
    this.#loneRuns = saved["loneRuns"] as LoneRun[] | undefined ?? [];
    for (const [id, mark] of Object.entries(saved["seen"])) this.#seen.set(id, parseSeen(mark));
  }

  /** The time of this node's latest mark, or 0 if it has none. */
  get lastMs(): number {
    return this.#history.at(-1)?.atMs ?? 0;
  }

  /** Moves this node's mark forward, and persists it with the marks of the others. */
  async advance(atMs = 0): Promise<void> {
    const mark = { run: this.#run, count: (this.#history.at(-1)?.count ?? 0) + 1, atMs };
    const earlier = this.#history.filter(({ run }) => run !== this.#run);
    const history = this.#history = [...earlier, mark].slice(-RUNS_REMEMBERED_MAX);
    const seen = Object.fromEntries(this.#seen);
    await this.#values.setValue(MARKS, { history, seen, loneRuns: this.#loneRuns });
    this.#savedHistory = history;
  }

  /** Records that this node is alone. Returns whether that is new, and `advance` must save it. */
  noteAlone(seq: number): boolean {
    if (this.#loneRuns.at(-1)?.run === this.#run) return false;
    this.#loneRuns = [...this.#loneRuns, { run: this.#run, seq }].slice(-RUNS_REMEMBERED_MAX);
    return true;
  }

  /**
   * Returns the sequence number after which this node's changes may be later than its rollback, or
   * undefined if the witness of the lost mark cannot tell.
   */
  findRollbackSeq({ loneRuns: known }: SeenMark): number | undefined {
    if (known === undefined) return undefined;
    const firstUnknown = this.#loneRuns.findLastIndex(({ run }) => known.includes(run)) + 1;
    if (firstUnknown === 0 && this.#loneRuns.length === RUNS_REMEMBERED_MAX) return 0;
    // A resumed snapshot of a machine's memory has gone back to some point of its current run.
    return (this.#loneRuns[firstUnknown] ?? this.#loneRuns.at(-1))?.seq;
  }

  /** Returns the fields to add to a view for the node. */
  describeFor(id: NodeId): JsonObject {
    const seenMark = this.#seen.get(id);
    const loneRuns = this.#loneRuns.map(({ run }) => run);
    return { marks: this.#savedHistory, loneRuns, ...(seenMark && { seenMark }) };
  }

  /** Returns the counts of this node and of the caller, for a reply. */
  countsFor(caller: MemberKey): Json {
    return [this.#savedHistory.at(-1)?.count ?? 0, this.#seenCount(caller)];
  }

  /**
   * Returns a check for the reply to a call that starts now. It throws PeerError if either node has
   * gone back without a restart, as a resumed snapshot of a machine's memory does.
   */
  expectReply(member: MemberKey, isSelfBelieved: boolean): (reply: JsonObject) => void {
    const expected = this.#seenCount(member);
    return ({ counts }) => {
      const [theirs, own] = isArray(counts) ? counts : [];
      if (!isCount(theirs) || !isCount(own)) return;
      const hasLostOwn = isSelfBelieved && own > (this.#history.at(-1)?.count ?? 0);
      if (theirs >= expected && !hasLostOwn) return;
      throw new PeerError("refused", "one of the two nodes was rolled back", "returning");
    };
  }

  #seenCount(member: MemberKey): number {
    const seen = this.#seen.get(nodeOf(member));
    return seen?.incarnation === incarnationOf(member) ? seen.count : 0;
  }

  /** Compares the marks in a view. Throws PeerFault. */
  compare(self: MemberKey, sender: MemberKey, { marks, seenMark }: JsonObject): Comparison {
    const theirs = this.#seen.get(nodeOf(sender));
    const own = seenMark === undefined ? undefined : parseSeen(seenMark);
    return {
      isOutdated: marks !== undefined && hasLost(sender, parseHistory(marks), theirs),
      lost: hasLost(self, this.#history, own) ? own : undefined,
    };
  }

  /** Remembers the mark in a view that is not outdated. Returns whether it starts a new run. */
  remember(sender: MemberKey, { marks = [], loneRuns }: JsonObject): boolean {
    const mark = parseHistory(marks).at(-1);
    const known = this.#seen.get(nodeOf(sender));
    if (mark === undefined || (!known && this.#seen.size >= LIMITS.membersEverMax)) return false;
    const incarnation = incarnationOf(sender);
    this.#seen.set(nodeOf(sender), { ...mark, incarnation, ...parseLoneRuns(loneRuns) });
    return known?.run !== mark.run;
  }
}

/** Returns whether a member's history proves that it has lost a mark. */
function hasLost(member: MemberKey, history: readonly Mark[], seen: SeenMark | undefined): boolean {
  if (seen === undefined) return false;
  // A later incarnation has reconciled its records, and has promised nothing before.
  if (incarnationOf(member) !== seen.incarnation) return incarnationOf(member) < seen.incarnation;
  const index = history.findIndex(({ count }) => count >= seen.count);
  // A resumed process reaches the same count in the same run, but at another time.
  if (history[index]?.count === seen.count && history[index].atMs !== seen.atMs) return true;
  const mayBeDropped = index === 0 && history.length === RUNS_REMEMBERED_MAX;
  return !mayBeDropped && history[index]?.run !== seen.run;
}

function parseHistory(json: Json | undefined): Mark[] {
  return list(json, RUNS_REMEMBERED_MAX, "marks").map(parseMark);
}

function parseMark(json: Json): Mark {
  const { run, count, atMs }: JsonObject = isJsonObject(json) ? json : {};
  if (isRun(run) && isCount(count) && typeof atMs === "number") {
    return { run, count, atMs };
  }
  throw malformed("a mark");
}

function parseSeen(json: Json): SeenMark {
  const { incarnation, loneRuns }: JsonObject = isJsonObject(json) ? json : {};
  if (!isCount(incarnation)) throw malformed("a mark");
  return { ...parseMark(json), incarnation, ...parseLoneRuns(loneRuns) };
}

function parseLoneRuns(json: Json | undefined): Pick<SeenMark, "loneRuns"> {
  if (json === undefined) return {};
  const loneRuns = list(json, RUNS_REMEMBERED_MAX, "runs");
  if (loneRuns.every(isRun)) return { loneRuns };
  throw malformed("runs");
}

function isRun(json: Json | undefined): json is string {
  return typeof json === "string" && json.length === 12;
}
