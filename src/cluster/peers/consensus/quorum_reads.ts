/**
 * Hedged quorum reads. A read first queries only as many members as it needs, and queries the rest
 * if one of them fails or is slow. The local replica counts as an immediate response.
 */

import type { Random } from "../../../base/async/clock.ts";
import type { Timers } from "../../../base/async/timers.ts";
import { compareDistance } from "../../dht/distance.ts";
import type { RecordStore } from "../records/content_store.ts";
import {
  type ClusterRecord,
  nameKey,
  type RecordName,
  stampOf,
  type Timestamp,
} from "../records/record.ts";
import { isJsonObject, type Json } from "../../../base/json.ts";
import type { Membership } from "../membership/membership.ts";
import type { Peers } from "../../members/peers.ts";
import { type CountedMembers, countIn, type Placement } from "../placement.ts";
import type { ClusterRules } from "../rules.ts";
import { type MemberKey, nodeOf } from "../../members/member.ts";
import { ignoreUnavailable, unavailable } from "../../members/unavailable.ts";
import { Preempted } from "./contention.ts";
import { isVersion, VERSION_DIGITS, type VersionClock } from "../records/hybrid_clock.ts";
import type { Promises } from "./promises.ts";
import { ReadCalls, RECORD_NAMES_MAX } from "./read_calls.ts";
import { decodeRecord, encodeName } from "./record_codec.ts";
import { malformed } from "../../transport/message_fields.ts";

export const READ_TURN_MS = 100; // how long concurrent reads prefer the same members

export interface QuorumReadsOptions {
  readonly membership: Pick<Membership, "self">;
  readonly placement: Pick<Placement, "readQuorums" | "writers">;
  readonly peers: Pick<Peers, "call" | "isSuspect">;
  readonly records: Pick<RecordStore, "find">;
  readonly promises: Pick<Promises, "give">;
  readonly rules: Pick<ClusterRules, "merge">;
  readonly clock: Pick<VersionClock, "isFromTheFuture">;
  readonly timers: Timers;
  readonly random: Random;
}

export interface Question {
  readonly name: RecordName;
  /** The proposer's ballot, in a prepare request. Responders promise to accept no lower version. */
  readonly ballot?: Timestamp | undefined;
}

/** The combined responses of a read quorum and the local replica. */
export interface Answer {
  readonly name: RecordName;
  readonly newest: ClusterRecord | undefined;
  /** The members that have exactly the newest version. */
  readonly holders: ReadonlySet<MemberKey>;
  /** Whether any responder lacks the newest version. */
  readonly isStale: boolean;
}

/** The state of one read in flight. */
interface PendingRead extends Question {
  /** The quorums that must all respond. */
  readonly quorums: readonly CountedMembers[];
  /** The stamp (version and patches) of each responder's copy of the record. */
  readonly stamps: Map<MemberKey, string | undefined>;
  /** The state of the call to each member that has been queried. */
  readonly calls: Map<MemberKey, "pending" | "ended">;
  newest: ClusterRecord | undefined;
  /** The highest promised ballot that preempts this one. */
  overtakenBy: Timestamp | undefined;
}

/** The reads to send to each member. */
type Plan = Map<MemberKey, PendingRead[]>;

export class QuorumReads {
  readonly #options: QuorumReadsOptions;
  readonly #calls: ReadCalls;
  /**
   * The current read preference. Members whose ids are nearest to `place` are preferred until
   * `endMs`.
   */
  #turn = { place: "", endMs: -Infinity };

  constructor(options: QuorumReadsOptions) {
    this.#options = options;
    this.#calls = new ReadCalls(options.peers, options.timers);
  }

  /** Returns the answers in the order of the questions. Throws Preempted or ServiceUnavailable. */
  ask(questions: readonly [Question, ...Question[]]): Promise<[Answer, ...Answer[]]>;
  ask(questions: readonly Question[]): Promise<Answer[]>;
  async ask(questions: readonly Question[]): Promise<Answer[]> {
    const { promises } = this.#options;
    const readings = questions.map((question) => this.#open(question));
    for (const { name, ballot, quorums } of readings) {
      if (ballot === undefined) continue;
      quorums.forEach(requirePossible);
      const later = await promises.give(name, ballot);
      if (later !== undefined) throw new Preempted(later);
    }
    await this.#gather(readings);
    return readings.map(answerOf);
  }

  #open({ name, ballot }: Question): PendingRead {
    const { placement } = this.#options;
    // A proposer must know whether a write quorum has the current version. With few replicas, a
    // read quorum is too small to show that.
    const writers = ballot === undefined ? [] : [placement.writers()];
    return {
      name,
      ballot,
      quorums: [...placement.readQuorums(), ...writers],
      stamps: new Map(),
      calls: new Map(),
      newest: undefined,
      overtakenBy: undefined,
    };
  }

  /** Resolves when every read has a quorum of responses. */
  #gather(readings: readonly PendingRead[]): Promise<void> {
    return new Promise((resolve, reject) => {
      let mayAskRest = true;
      const ask = async (some: readonly PendingRead[], member: MemberKey) => {
        await this.#askMember(member, some, askRest).catch(ignoreUnavailable).catch(fail);
        for (const { calls } of some) calls.set(member, "ended");
        checkQuorum();
      };
      const askRest = () => {
        if (mayAskRest) planRest(readings).forEach(ask);
        mayAskRest = false;
      };
      const checkQuorum = () => {
        if (readings.every(isComplete)) {
          mayAskRest = false;
          return resolve();
        }
        // Fails without waiting for slow members, because the higher ballot has to finish first
        // anyway.
        const overtaken = readings.find(({ overtakenBy }) => overtakenBy !== undefined);
        if (overtaken !== undefined) return fail(new Preempted(overtaken.overtakenBy));
        if (!readings.some(findShortQuorum)) return;
        askRest();
        for (const reading of readings) {
          const short = findShortQuorum(reading);
          if (short === undefined) continue;
          const answered = countIn(short, reading.stamps);
          return fail(unavailable("The read", answered, short.members.length, short.needed));
        }
      };
      const fail = (fault: unknown) => {
        mayAskRest = false;
        reject(fault);
      };
      this.#planFirst(readings).forEach(ask);
      checkQuorum();
    });
  }

  /** Records the local responses, and chooses just enough other members to complete the quorums. */
  #planFirst(readings: readonly PendingRead[]): Plan {
    const { membership: { self }, records, peers } = this.#options;
    const place = this.#placeOfTurn();
    const plan: Plan = new Map();
    // Prefers members that are already being queried, so that one call covers several records.
    const rank = (member: MemberKey) => peers.isSuspect(member) ? 2 : plan.has(member) ? 0 : 1;
    // A member's key starts with its node id, which is all that the distance depends on.
    const better = (a: MemberKey, b: MemberKey) =>
      (rank(a) - rank(b) || compareDistance(place, a, b)) <= 0 ? a : b;
    for (const reading of readings) {
      // The local copy is used even if this node is not in the read set, because it can only make
      // the result newer.
      const local = reading.newest = records.find(reading.name);
      for (const quorum of reading.quorums) {
        if (quorum.members.includes(self)) reading.stamps.set(self, local && stampOf(local));
        for (let count = countPossible(reading, quorum); count < quorum.needed; count++) {
          const unasked = listUnasked(reading, quorum);
          if (unasked.length > 0) assign(plan, reading, unasked.reduce(better));
        }
      }
    }
    return plan;
  }

  /**
   * Returns a random position in the id space that changes every READ_TURN_MS. Concurrent
   * reads thus prefer the same members and can be batched, while the load evens out over time.
   */
  #placeOfTurn(): string {
    const { timers, random } = this.#options;
    const now = timers.elapsed();
    if (now >= this.#turn.endMs) {
      this.#turn = { place: random.bytes(20).toHex(), endMs: now + READ_TURN_MS };
    }
    return this.#turn.place;
  }

  async #askMember(
    member: MemberKey,
    readings: readonly PendingRead[],
    onLate: () => void,
  ): Promise<void> {
    for (let start = 0; start < readings.length; start += RECORD_NAMES_MAX) {
      const batch = readings.slice(start, start + RECORD_NAMES_MAX);
      const names = batch.map(({ name, newest, ballot }) => {
        const entry = [encodeName(name), newest === undefined ? null : stampOf(newest)];
        return ballot === undefined ? entry : [...entry, ballot];
      });
      const known = batch.map(({ newest }) => newest);
      const answers = await this.#calls.read(member, names, onLate);
      for (const [index, reading] of batch.entries()) {
        this.#take(reading, member, answers[index], known[index]);
      }
    }
  }

  /**
   * Merges a member's response into the read. `known` is the record whose stamp was in the request,
   * which the member does not send back.
   */
  #take(
    reading: PendingRead,
    member: MemberKey,
    answer: Json | undefined,
    known: ClusterRecord | undefined,
  ): void {
    const { rules, clock } = this.#options;
    const refusal = findRefusal(answer);
    if (refusal !== undefined) {
      // Treats the member as unreachable. Outbidding its ballot would spread its clock error to
      // this node.
      if (clock.isFromTheFuture(refusal)) return;
      const { overtakenBy = refusal } = reading;
      reading.overtakenBy = refusal > overtakenBy ? refusal : overtakenBy;
      return;
    }
    const record = decodeAnswer(answer, known);
    if (record && record !== known && nameKey(record) !== nameKey(reading.name)) {
      throw malformed("what was asked for");
    }
    reading.stamps.set(member, record && stampOf(record));
    if (record === undefined) return;
    reading.newest = reading.newest === undefined ? record : rules.merge(reading.newest, record);
  }
}

/**
 * Refuses a proposal that would need two incarnations of one node. Its promises would block the
 * catch-up by which the earlier incarnation leaves, and every retry would renew them.
 */
function requirePossible({ members, needed }: CountedMembers): void {
  const nodes = new Set(members.map(nodeOf)).size;
  if (nodes < needed) throw unavailable("The write", nodes, members.length, needed);
}

/** Chooses all members that have not been queried yet. */
function planRest(readings: readonly PendingRead[]): Plan {
  const plan: Plan = new Map();
  for (const reading of readings) {
    for (const quorum of reading.quorums) {
      for (const member of listUnasked(reading, quorum)) assign(plan, reading, member);
    }
  }
  return plan;
}

function listUnasked({ stamps, calls }: PendingRead, { members }: CountedMembers): MemberKey[] {
  return members.filter((member) => !stamps.has(member) && !calls.has(member));
}

function assign(plan: Plan, reading: PendingRead, member: MemberKey): void {
  reading.calls.set(member, "pending");
  plan.getOrInsert(member, []).push(reading);
}

/** Returns a snapshot of the result, because late responses can still modify the reading. */
function answerOf({ name, newest, stamps }: PendingRead): Answer {
  const stamp = newest && stampOf(newest);
  const holders = new Set<MemberKey>();
  for (const [member, held] of stamps) if (held === stamp) holders.add(member);
  return { name, newest, holders, isStale: holders.size < stamps.size };
}

function isComplete({ quorums, stamps }: PendingRead): boolean {
  return quorums.every((quorum) => countIn(quorum, stamps) >= quorum.needed);
}

/** Returns a quorum for which the responses and the requests in flight are too few. */
function findShortQuorum(reading: PendingRead): CountedMembers | undefined {
  return reading.quorums.find((quorum) => countPossible(reading, quorum) < quorum.needed);
}

/** Counts the quorum's members that have responded or still may. */
function countPossible({ stamps, calls }: PendingRead, quorum: CountedMembers): number {
  return countIn(quorum, {
    has: (member) => stamps.has(member) || calls.get(member) === "pending",
  });
}

/** Returns the higher ballot with which a member rejected a prepare request, if any. */
function findRefusal(answer: Json | undefined): Timestamp | undefined {
  const bound = isJsonObject(answer) ? answer["overtakenBy"] : undefined;
  // A restarted member names the ceiling of its earlier promises, which has no node id.
  const ballot = typeof bound === "string" ? bound.padEnd(VERSION_DIGITS, "0") : undefined;
  return isVersion(ballot) ? ballot : undefined;
}

function decodeAnswer(
  json: Json | undefined,
  known: ClusterRecord | undefined,
): ClusterRecord | undefined {
  if (json === null) return undefined;
  return json === 0 ? known : decodeRecord(json);
}
