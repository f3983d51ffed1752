/**
 * Anti-entropy between two nodes. They compare digests of name ranges and recursively split the
 * ranges that differ. This finds records that the change feeds missed, and costs only a few
 * messages when the nodes agree. Digests cover only live records, so a tombstone is transferred
 * only if the other node still has the deleted record.
 */

import { ignoreUnavailable } from "../../members/unavailable.ts";
import type { Change, NameBound, RangeDigest, RecordStore } from "../records/content_store.ts";
import {
  type ClusterRecord,
  lacksStamp,
  nameKey,
  stampOf,
  type Timestamp,
} from "../records/record.ts";
import type { Json, JsonObject } from "../../../base/json.ts";
import type { Counters } from "../../members/counters.ts";
import type { Membership } from "../membership/membership.ts";
import { STAGE } from "../membership/stages.ts";
import type { Peers } from "../../members/peers.ts";
import {
  batchRecords,
  decodeChanges,
  decodeName,
  encodeChange,
  encodeName,
  encodeRecord,
} from "./record_codec.ts";
import { isCount, malformed } from "../../transport/message_fields.ts";
import type { MemberKey } from "../../members/member.ts";
import { type Sync, SYNC_CALL_MS } from "./sync.ts";
import { versionAt } from "../records/hybrid_clock.ts";
import { RECORD_NAMES_MAX } from "./read_calls.ts";

const RANGE_LEAF_MAX = 500; // range reconciliation splits a range that has more records
const RANGE_PARTS = 16; // subranges per split
const RANGE_EVERY_ROUNDS = 10; // sync rounds between range reconciliations

export interface RangeSyncOptions {
  readonly peers: Peers;
  readonly records: RecordStore;
  readonly sync: Sync;
  readonly membership: Pick<Membership, "staying" | "stageOf">;
  readonly counters: Counters;
}

interface Range {
  readonly after: NameBound;
  readonly until: NameBound;
}

/** The facts with which a returning node judges its own records. */
export interface Returning {
  /** The version below which the member may have purged a tombstone. */
  readonly purgedBefore: Timestamp;
}

/** The numbers of records that a comparison has handled. */
export interface Difference {
  fetched: number;
  pushed: number;
  dropped: number;
}

export class RangeSync {
  readonly #options: RangeSyncOptions;
  #rounds = 0;

  constructor(options: RangeSyncOptions) {
    this.#options = options;
  }

  /**
   * Runs once per gossip round. Every RANGE_EVERY_ROUNDS rounds, it compares records with the
   * next member in turn. Differences are expected only if a change feed missed something.
   */
  async round(): Promise<void> {
    this.#rounds++;
    if (this.#rounds % RANGE_EVERY_ROUNDS !== 1) return;
    const { membership, counters } = this.#options;
    // A joining member pulls its records itself.
    const members = membership.staying().filter((one) => membership.stageOf(one) === STAGE.settled);
    const member = members[Math.floor(this.#rounds / RANGE_EVERY_ROUNDS) % members.length];
    if (member === undefined) return;
    try {
      // A node that has joined another cluster under this member's id refuses the pull.
      await this.#options.sync.pull(member);
      const { fetched, pushed } = await this.compare(member);
      counters.add("range_sync_fetched", fetched);
      counters.add("range_sync_pushed", pushed);
    } catch (error) {
      ignoreUnavailable(error);
    }
  }

  /**
   * Reconciles this node's live records with the member's. Throws PeerError.
   *
   * A `returning` node pushes nothing, because its writes are rejected. It drops the old records
   * that the cluster had and no longer has, because their tombstones may have been purged.
   */
  async compare(member: MemberKey, returning?: Returning): Promise<Difference> {
    const total = { fetched: 0, pushed: 0, dropped: 0 };
    const ranges: Range[] = [{ after: undefined, until: undefined }];
    for (let range = ranges.pop(); range !== undefined; range = ranges.pop()) {
      const own = this.#options.records.digest(range.after, range.until);
      const other = await this.#askDigest(member, range);
      if (own.count === other.count && own.sum === other.sum) continue;
      const pieces = this.#split(range, own.count);
      if (Math.max(own.count, other.count) > RANGE_LEAF_MAX && pieces.length > 1) {
        ranges.push(...pieces);
        continue;
      }
      await this.#reconcile(member, range, returning, total);
    }
    return total;
  }

  /** Handles `record.digest`. */
  answerDigest({ after, until }: JsonObject): JsonObject {
    return { ...this.#options.records.digest(decodeBound(after), decodeBound(until)) };
  }

  /** Handles `record.names`. */
  answerNames({ after, until }: JsonObject): JsonObject {
    const { records } = this.#options;
    const names = records.names(decodeBound(after), decodeBound(until), RECORD_NAMES_MAX);
    return { names: names.map(encodeChange) };
  }

  #split(range: Range, count: number): Range[] {
    if (count <= 1) return [range];
    const cuts = this.#options.records.split(range.after, range.until, RANGE_PARTS);
    const bounds = [range.after, ...cuts, range.until];
    return bounds.slice(1).map((until, index) => ({ after: bounds[index], until }));
  }

  /** Sends a request about a range to the member, and returns the data of its reply. */
  async #ask(member: MemberKey, kind: string, { after, until }: Range): Promise<JsonObject> {
    const data = { after: encodeBound(after), until: encodeBound(until) };
    return (await this.#options.peers.call(member, { kind, data }, SYNC_CALL_MS)).data;
  }

  async #askDigest(member: MemberKey, range: Range): Promise<RangeDigest> {
    const { count, sum } = await this.#ask(member, "record.digest", range);
    if (!isCount(count) || !isCount(sum)) throw malformed("a digest");
    return { count, sum };
  }

  async #reconcile(
    member: MemberKey,
    range: Range,
    returning: Returning | undefined,
    total: Difference,
  ): Promise<void> {
    // Works in batches, because the range can cover all of one node's records if the other is
    // nearly empty.
    for (let from = range.after;;) {
      const { names, purgedMs } = await this.#ask(member, "record.names", {
        ...range,
        after: from,
      });
      const theirs = decodeChanges(names, RECORD_NAMES_MAX);
      const last = theirs.at(-1)?.name;
      const isLast = last === undefined || theirs.length < RECORD_NAMES_MAX;
      const page = { after: from, until: isLast ? range.until : last };
      total.fetched += await this.#options.sync.fetchNewer(member, theirs);
      // The member may have purged more tombstones since its last view.
      const latest = versionAt(isCount(purgedMs) ? purgedMs : 0);
      if (returning && latest > returning.purgedBefore) returning = { purgedBefore: latest };
      const { toPush, dropped } = this.#surplus(page, theirs, returning);
      await this.#push(member, toPush);
      await this.#options.records.purge(dropped.map((name) => ({ name, stamp: stampOf(name) })));
      total.pushed += toPush.length;
      total.dropped += dropped.length;
      if (isLast) return;
      if (from !== undefined && nameKey(last) === nameKey(from)) throw malformed("later names");
      from = last;
    }
  }

  /**
   * Returns the local records that the member lacks or holds in an older version, split into those
   * to push and those to drop.
   */
  #surplus(
    range: Range,
    theirs: readonly Omit<Change, "seq">[],
    returning: Returning | undefined,
  ): { toPush: ClusterRecord[]; dropped: ClusterRecord[] } {
    const { records } = this.#options;
    const known = new Map(theirs.map(({ name, stamp }) => [nameKey(name), stamp]));
    const toPush: ClusterRecord[] = [];
    const dropped: ClusterRecord[] = [];
    for (const { name, stamp } of this.#ownNames(range)) {
      const record = records.find(name);
      const other = known.get(nameKey(name));
      if (record === undefined || other === stamp) continue;
      if (other === undefined) {
        // The member does not need a tombstone for a record that it does not have.
        if (record.isDeleted) continue;
        const wasPurged = returning !== undefined && record.version < returning.purgedBefore;
        (wasPurged ? dropped : toPush).push(record);
      } else if (!lacksStamp(record, other)) {
        toPush.push(record);
      } else if (returning !== undefined && !other.startsWith(record.version)) {
        // The member's later version was not applied, because a promise blocks it or the member
        // has just purged it. That version may be a tombstone, so keeping this record could
        // resurrect the object.
        dropped.push(record);
      }
    }
    // A returning node pushes nothing. The others pull its records after it has rejoined.
    return { toPush: returning === undefined ? toPush : [], dropped };
  }

  *#ownNames({ after, until }: Range) {
    for (let from = after;;) {
      const names = this.#options.records.names(from, until, RECORD_NAMES_MAX);
      yield* names;
      if (names.length < RECORD_NAMES_MAX) return;
      from = names.at(-1)?.name;
    }
  }

  async #push(member: MemberKey, records: readonly ClusterRecord[]): Promise<void> {
    for (const batch of batchRecords(records)) {
      const data = { records: batch.map(encodeRecord), copies: true };
      await this.#options.peers.call(member, { kind: "record.write", data }, SYNC_CALL_MS);
    }
  }
}

function encodeBound(bound: NameBound): Json {
  return bound === undefined ? null : encodeName(bound);
}

function decodeBound(json: Json | undefined): NameBound {
  return json === null || json === undefined ? undefined : decodeName(json);
}
