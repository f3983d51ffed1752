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
import type { Membership } from "../membership.ts";
import type { Peers } from "../../members/peers.ts";
import { type CountedMembers, countIn, type Placement, placeOf } from "../placement.ts";
import type { ClusterRules } from "../rules.ts";
import { type MemberKey, nodeOf } from "../../members/member.ts";
import { ignoreUnavailable, unavailable } from "../../members/unavailable.ts";
import { Preempted } from "./contention.ts";
import { isVersion, type VersionClock } from "./hybrid_clock.ts";
import type { Promises } from "./promises.ts";
import { ReadCalls, RECORD_NAMES_MAX } from "./read_calls.ts";
import { decodeRecord, encodeName } from "./record_codec.ts";
import { malformed } from "../../transport/message_fields.ts";

export const READ_TURN_MS = 100; // how long concurrent reads prefer the same members

export interface QuorumReadsOptions {
  readonly membership: Pick<Membership, "self">;
  readonly placement: Pick<Placement, "readers" | "writers" | "half">;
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
  /** The record's read set. Only these members promise a ballot. */
  readonly members: readonly MemberKey[];
  /** The quorums that must all respond. */
  readonly quorums: readonly CountedMembers[];
  /** The stamp (version and patches) of each responder's copy of the record. */
  readonly stamps: Map<MemberKey, string | undefined>;
  /** The members whose responses are outstanding. */
  readonly pending: Set<MemberKey>;
  newest: ClusterRecord | undefined;
  /** The highest promised ballot that preempts this one. */
  overtakenBy: Timestamp | undefined;
}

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
    const { membership, promises } = this.#options;
    const readings = questions.map((question) => this.#open(question));
    for (const { name, ballot, members } of readings) {
      if (ballot === undefined || !members.includes(membership.self)) continue;
      const later = await promises.give(name, ballot);
      if (later !== undefined) throw new Preempted(later);
    }
    await this.#gather(readings);
    return readings.map(answerOf);
  }

  #open({ name, ballot }: Question): PendingRead {
    const { placement } = this.#options;
    const place = placeOf(name);
    const { members, needed } = placement.readers(place);
    // A proposer must know whether a write quorum has the current version. With few replicas, a
    // read quorum is too small to show that.
    const neededMin = ballot === undefined ? 0 : placement.writers(place).needed;
    return {
      name,
      ballot,
      members,
      quorums: [{ members, needed: Math.max(needed, neededMin) }, placement.half()],
      stamps: new Map(),
      pending: new Set(),
      newest: undefined,
      overtakenBy: undefined,
    };
  }

  /** Resolves when every read has a quorum of responses. */
  #gather(readings: readonly PendingRead[]): Promise<void> {
    const { first, rest } = this.#plan(readings);
    return new Promise((resolve, reject) => {
      const ask = (asked: ReadonlyMap<MemberKey, readonly PendingRead[]>) => {
        for (const [member, some] of asked) {
          for (const reading of some) reading.pending.add(member);
          this.#askMember(member, some, askRest).catch(ignoreUnavailable).catch(fail).finally(
            () => {
              for (const reading of some) reading.pending.delete(member);
              checkQuorum();
            },
          );
        }
      };
      const askRest = () => {
        const others = new Map(rest);
        rest.clear();
        ask(others);
      };
      const checkQuorum = () => {
        if (readings.every(isComplete)) {
          rest.clear();
          return resolve();
        }
        // Fails without waiting for slow members, because the higher ballot has to finish first
        // anyway.
        const overtaken = readings.find(({ overtakenBy }) => overtakenBy !== undefined);
        if (overtaken !== undefined) return fail(new Preempted(overtaken.overtakenBy));
        if (readings.some(findShortQuorum)) askRest();
        for (const reading of readings) {
          const short = findShortQuorum(reading);
          if (short === undefined) continue;
          const answered = countIn(short, reading.stamps);
          return fail(unavailable("The read", answered, short.members.length, short.needed));
        }
      };
      const fail = (fault: unknown) => {
        rest.clear();
        reject(fault);
      };
      ask(first);
      checkQuorum();
    });
  }

  /**
   * Records the local responses, and splits the other members into those to query first and the
   * fallbacks.
   */
  #plan(readings: readonly PendingRead[]) {
    const { membership, records, peers } = this.#options;
    const { self } = membership;
    const place = this.#placeOfTurn();
    const first = new Map<MemberKey, PendingRead[]>();
    const rest = new Map<MemberKey, PendingRead[]>();
    for (const reading of readings) {
      const { quorums, stamps } = reading;
      const members = new Set(quorums.flatMap((quorum) => quorum.members));
      // The local copy is used even if this node is not in the read set, because it can only make
      // the result newer.
      const local = records.find(reading.name);
      reading.newest = local;
      if (members.delete(self)) stamps.set(self, local && stampOf(local));
      // Prefers members that are already being queried, so that one call covers several records.
      const rank = (member: MemberKey) => peers.isSuspect(member) ? 2 : first.has(member) ? 0 : 1;
      const sorted = [...members]
        .sort((a, b) => rank(a) - rank(b) || compareDistance(place, nodeOf(a), nodeOf(b)));
      const chosen = new Set(stamps.keys());
      for (const quorum of quorums) {
        const unused = sorted.filter((one) => quorum.members.includes(one) && !chosen.has(one));
        const lacking = Math.max(0, quorum.needed - countIn(quorum, chosen));
        for (const member of unused.slice(0, lacking)) chosen.add(member);
      }
      for (const member of sorted) {
        const asked = chosen.has(member) ? first : rest;
        const others = asked.get(member);
        if (others === undefined) asked.set(member, [reading]);
        else others.push(reading);
      }
    }
    return { first, rest };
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
      const names = batch.map(({ name, newest, ballot, members }) => [
        encodeName(name),
        newest === undefined ? null : stampOf(newest),
        ...(ballot === undefined || !members.includes(member) ? [] : [ballot]),
      ]);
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
    if (record && nameKey(record) !== nameKey(reading.name)) throw malformed("what was asked for");
    reading.stamps.set(member, record && stampOf(record));
    if (record === undefined) return;
    reading.newest = reading.newest === undefined ? record : rules.merge(reading.newest, record);
  }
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
function findShortQuorum({ quorums, stamps, pending }: PendingRead): CountedMembers | undefined {
  const possible = pending.union(stamps);
  return quorums.find((quorum) => countIn(quorum, possible) < quorum.needed);
}

/** Returns the higher ballot with which a member rejected a prepare request, if any. */
function findRefusal(answer: Json | undefined): Timestamp | undefined {
  const ballot = isJsonObject(answer) ? answer["overtakenBy"] : undefined;
  return isVersion(ballot) ? ballot : undefined;
}

function decodeAnswer(
  json: Json | undefined,
  known: ClusterRecord | undefined,
): ClusterRecord | undefined {
  if (json === null) return undefined;
  return json === 0 ? known : decodeRecord(json);
}
