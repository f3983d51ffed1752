/**
 * Catch-up through change feeds. Each node numbers the changes to its records, and the others pull
 * the changes after their cursor. A node that has pulled from a read quorum has every
 * acknowledged write. Anti-entropy (range_sync.ts) covers the remaining cases, such as lost data or
 * a node that returns after a long absence.
 */

import { eachLimited } from "../../../base/async/concurrency.ts";
import type { Change, RecordStore } from "../records/content_store.ts";
import {
  type ClusterRecord,
  lacksStamp,
  nameKey,
  type RecordName,
  type Timestamp,
} from "../records/record.ts";
import { isJsonObject, type JsonObject } from "../../../base/json.ts";
import type { Membership } from "../membership/membership.ts";
import type { Peers } from "../../members/peers.ts";
import type { Placement } from "../placement.ts";
import {
  decodeChanges,
  decodeNames,
  decodeRecords,
  encodeChange,
  encodeName,
  encodeRecord,
  RECORD_BATCH_BYTES,
  RECORD_BATCH_MAX,
  recordBytes,
} from "./record_codec.ts";
import { isCount, malformed } from "../../transport/message_fields.ts";
import type { Replica } from "./replica.ts";
import type { MemberKey } from "../../members/member.ts";
import { succeeds, unavailable } from "../../members/unavailable.ts";
import { READ_CALL_MS } from "./read_calls.ts";

export const CHANGES_PAGE_MAX = 1000;
export const SYNC_CALL_MS = 10_000;
const UNSHARED_MAX = 5_000; // recent changes examined for those not yet on a write quorum
const RENEWAL_CONCURRENCY = 16;

export interface SyncOptions {
  readonly membership: Membership;
  readonly placement: Pick<Placement, "allReaders" | "writeQuorums">;
  readonly peers: Peers;
  readonly records: RecordStore;
  readonly replica: Pick<Replica, "copy">;
  /** Rewrites a record under a new ballot, which this node's promises allow. */
  readonly renew: (name: RecordName) => Promise<unknown>;
}

/** This node's position in another node's change feed. */
type Cursor = { readonly feedId: string; readonly seq: number };

const CURSORS = "sync.cursors";

export class Sync {
  readonly #options: SyncOptions;
  readonly #cursors = new Map<MemberKey, Cursor>();
  /** Each member's position in this node's change feed. */
  readonly #followed = new Map<MemberKey, number>();
  readonly #behind = new Map<MemberKey, number>();
  readonly #pulling = new Map<MemberKey, Promise<void>>();
  readonly #nextPull = new Map<MemberKey, Promise<void>>();
  /** The fetched records that are blocked by a promise of this node. */
  readonly #withheld = new Map<string, ClusterRecord>();

  /**
   * The last sequence number at startup. It is used as a member's feed position until that member
   * next pulls.
   */
  readonly #firstSeq: number;

  constructor(options: SyncOptions) {
    this.#options = options;
    this.#firstSeq = options.records.lastSeq;
    const saved = options.records.getValue(CURSORS);
    if (!isJsonObject(saved)) return;
    for (const [member, cursor] of Object.entries(saved)) {
      if (!isJsonObject(cursor)) continue;
      const { feedId, seq } = cursor;
      if (typeof feedId === "string" && isCount(seq)) this.#cursors.set(member, { feedId, seq });
    }
  }

  /**
   * Resolves when this node has every write that was acknowledged before the call. Throws
   * ServiceUnavailable.
   */
  async catchUp(): Promise<void> {
    const { membership, placement } = this.#options;
    const { members, needed } = placement.allReaders();
    const others = members.filter((member) => member !== membership.self);
    await new Promise<void>((resolve, reject) => {
      let answered = members.length - others.length; // This node's own vote, if it has one.
      let open = others.length;
      const checkQuorum = () => {
        if (answered >= needed) resolve();
        else if (answered + open < needed) {
          reject(unavailable("Catching up", answered, members.length, needed));
        }
      };
      for (const member of others) {
        succeeds(this.pull(member)).then((isDone) => {
          if (isDone) answered++;
          open--;
          checkQuorum();
        }, reject);
      }
      checkQuorum();
    });
    await this.#settleWithheld();
  }

  /**
   * Resolves the records that promises blocked. Usually the proposer has written a newer version by
   * now. Otherwise the record is renewed under a new ballot. A joining node cannot propose, so it
   * fails until the promise expires. Throws ServiceUnavailable.
   */
  async #settleWithheld(): Promise<void> {
    const { records, membership, renew } = this.#options;
    await eachLimited([...this.#withheld], RENEWAL_CONCURRENCY, async ([key, record]) => {
      const held = records.find(record);
      const isOld = held !== undefined && held.version >= record.version;
      if (!isOld && !await this.#applyCopies([record])) {
        if (!membership.isSettled) throw unavailable("Catching up", 0, 1, 1);
        await renew(record);
      }
      if (this.#withheld.get(key) === record) this.#withheld.delete(key);
    });
  }

  /** Forgets the blocked records that may have been deleted while this node was suspended. */
  forgetWithheld(purgedBefore: Timestamp): void {
    for (const [key, { version }] of this.#withheld) {
      if (version < purgedBefore) this.#withheld.delete(key);
    }
  }

  /** Forgets what was pulled, because this node has discarded its records. */
  reset(): Promise<void> {
    for (const map of [this.#cursors, this.#followed, this.#behind, this.#withheld]) map.clear();
    return this.save();
  }

  /**
   * Pulls from all of the given members. Returns false if one is unreachable or a record remains
   * blocked.
   */
  async pullAll(members: readonly MemberKey[]): Promise<boolean> {
    const pulls = members.filter((member) => member !== this.#options.membership.self)
      .map((member) => succeeds(this.pull(member)));
    const areDone = (await Promise.all(pulls)).every((isDone) => isDone);
    return await succeeds(this.#settleWithheld()) && areDone;
  }

  /**
   * Fetches everything that the member had at the time of the call. A pull in flight may have
   * started too early, so callers that arrive during it share the next one. Throws PeerError.
   */
  pull(member: MemberKey): Promise<void> {
    const current = this.#pulling.get(member);
    if (current === undefined) return this.#startPull(member);
    return this.#nextPull.getOrInsertComputed(member, () =>
      current.catch(() => {}).then(() => {
        this.#nextPull.delete(member);
        return this.#startPull(member);
      }));
  }

  /**
   * Returns the sequence number up to which every member is known to have pulled this node's
   * changes.
   */
  followedUpTo(): number {
    const { records, membership } = this.#options;
    const followed = membership.others().map((member) => this.#followed.get(member) ?? 0);
    return Math.min(records.lastSeq, ...followed);
  }

  /** Returns the latest local changes that may not have reached a write quorum. */
  unshared(): readonly Change[] {
    const { records, membership, placement } = this.#options;
    const followed = membership.others()
      .map((member) => this.#followed.get(member) ?? this.#firstSeq)
      .sort((a, b) => a - b);
    const quorums = placement.writeQuorums().filter(({ needed }) => needed > 0);
    const spare = Math.min(...quorums.map(({ members, needed }) => members.length - needed));
    const shared = followed[spare] ?? records.lastSeq;
    const after = Math.max(shared, records.lastSeq - UNSHARED_MAX);
    return records.changesAfter(after, UNSHARED_MAX);
  }

  /** The number of entries in other members' feeds that this node knows it has not pulled. */
  get recordsBehind(): number {
    const { membership } = this.#options;
    return membership.others().reduce((sum, other) => sum + (this.#behind.get(other) ?? 0), 0);
  }

  /**
   * Persists the cursors. A stored cursor may lag, but every change before it is always on disk.
   */
  async save(): Promise<void> {
    this.#forgetGone();
    await this.#options.records.setValue(CURSORS, Object.fromEntries(this.#cursors));
  }

  /** Handles `record.changes`. */
  answerChanges(as: MemberKey, data: JsonObject): JsonObject {
    const { records } = this.#options;
    const { feedId, after } = data;
    if (!isCount(after)) throw malformed("a feed position");
    const isCurrent = feedId === records.feedId && after <= records.lastSeq;
    const from = isCurrent ? after : 0;
    if (isCurrent) this.#followed.set(as, after);
    const changes = records.changesAfter(from, CHANGES_PAGE_MAX);
    return {
      feedId: records.feedId,
      after: from,
      last: records.lastSeq,
      changes: changes.map(encodeChange),
    };
  }

  /**
   * Handles `record.fetch`. Returns the longest prefix of the requested records that fits in a
   * message, and at least one.
   */
  answerFetch(data: JsonObject): JsonObject {
    const names = decodeNames(data["names"], CHANGES_PAGE_MAX);
    const batch: ClusterRecord[] = [];
    let bytes = 0;
    let taken = 0;
    // Loads records one at a time, because all of them together may be far larger than a message.
    for (const name of names) {
      const record = this.#options.records.find(name);
      if (record !== undefined) {
        bytes += recordBytes(record);
        const isFull = bytes > RECORD_BATCH_BYTES || batch.length >= RECORD_BATCH_MAX;
        if (batch.length > 0 && isFull) break;
        batch.push(record);
      }
      taken++;
    }
    return { records: batch.map(encodeRecord), taken };
  }

  /** Yields the copies of a record that the reachable members have, without applying them. */
  async *fetchCopies(name: RecordName): AsyncGenerator<ClusterRecord> {
    const { membership, peers } = this.#options;
    for (const member of membership.others()) {
      const reply = await peers.ask(member, "record.fetch", { names: [encodeName(name)] });
      if (reply !== undefined) yield* decodeRecords(reply.data["records"], 1);
    }
  }

  /** Applies the member's records that this node lacks, and counts them. Throws PeerError. */
  async fetchNewer(member: MemberKey, changes: readonly Omit<Change, "seq">[]): Promise<number> {
    const { peers, records } = this.#options;
    const names = changes.filter(({ name, stamp }) => lacksStamp(records.find(name), stamp))
      .map(({ name }) => name);
    for (let start = 0; start < names.length;) {
      const batch = names.slice(start, start + RECORD_BATCH_MAX);
      const message = { kind: "record.fetch", data: { names: batch.map(encodeName) } };
      const { data } = await peers.call(member, message, SYNC_CALL_MS);
      if (!isCount(data["taken"]) || data["taken"] === 0) throw malformed("a count");
      start += data["taken"];
      await this.#applyCopies(decodeRecords(data["records"], batch.length));
    }
    return names.length;
  }

  #forgetGone(): void {
    const others = new Set(this.#options.membership.others());
    for (const map of [this.#cursors, this.#followed, this.#behind]) {
      for (const member of map.keys()) if (!others.has(member)) map.delete(member);
    }
  }

  #startPull(member: MemberKey): Promise<void> {
    const pulling = this.#pull(member).finally(() => {
      if (this.#pulling.get(member) === pulling) this.#pulling.delete(member);
    });
    this.#pulling.set(member, pulling);
    return pulling;
  }

  async #pull(member: MemberKey): Promise<void> {
    const { peers } = this.#options;
    let until: number | undefined;
    for (;;) {
      const { feedId = "", seq = 0 } = this.#cursors.get(member) ?? {};
      const message = { kind: "record.changes", data: { feedId, after: seq } };
      const { data } = await peers.call(member, message, READ_CALL_MS);
      const { feedId: feed, after, last } = data;
      if (typeof feed !== "string" || !isCount(after) || !isCount(last)) {
        throw malformed("a feed position");
      }
      const changes = decodeChanges(data["changes"], CHANGES_PAGE_MAX);
      if (feed !== feedId) until = undefined;
      until ??= last;
      this.#behind.set(member, Math.max(0, last - after));
      await this.fetchNewer(member, changes);
      const reached = changes.at(-1)?.seq ?? last;
      if (changes.length > 0 && reached <= after) throw malformed("a later feed position");
      this.#cursors.set(member, { feedId: feed, seq: reached });
      this.#behind.set(member, Math.max(0, last - reached));
      if (changes.length === 0 || reached >= until) return;
    }
  }

  /** Applies fetched records. Returns false if a promise blocks any of them. */
  async #applyCopies(records: readonly ClusterRecord[]): Promise<boolean> {
    const withheld = await this.#options.replica.copy(records);
    for (const record of withheld) this.#withheld.set(nameKey(record), record);
    return withheld.length === 0;
  }
}
