/**
 * Linearizable read-modify-write of one record, without a leader or a log. See Rystsov, "CASPaxos:
 * Replicated State Machines without logs" (2018), https://arxiv.org/abs/1802.07000. A proposer runs
 * two phases:
 *
 * - Prepare: a quorum promises to accept nothing below the ballot, and returns the current record.
 * - Accept: the proposer computes the new record, and a quorum stores it under the ballot.
 *
 * A ballot comes from hybrid_clock.ts and becomes the record's version. Safety depends on five
 * conditions:
 *
 * - A ballot is greater than the version that it replaces (quorum.ts).
 * - Promises survive a restart (promises.ts).
 * - Catch-up and read repair preserve the version, and a node rejects versions below its promise
 *   (replica.ts).
 * - A proposal restarts if this node's membership view changes while it runs. The new view takes
 *   effect locally before other nodes learn of it.
 * - Before a client's request is rejected, the record that caused the rejection is on a quorum.
 */

import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { S3Error } from "../../../base/errors.ts";
import {
  bucketName,
  type ClusterRecord,
  nameKey,
  type RecordName,
  type Timestamp,
  tombstone,
} from "../records/record.ts";
import { versionMs } from "../records/hybrid_clock.ts";
import type { Membership } from "../membership/membership.ts";
import type { ClusterRules } from "../rules.ts";
import { Preempted, propose, type Proposer } from "./contention.ts";
import type { Prepared, Quorum } from "./quorum.ts";
import type { MemberKey } from "../../members/member.ts";
import { BucketClosing, unknownOutcome } from "../../members/unavailable.ts";

const PROPOSAL_MS_MAX = 10_000;
const RETRIES_MIN = 16;
export const CHANGES_REMEMBERED_MAX = 32; // change ids per record, for detecting retries

export interface RegistersOptions extends Proposer {
  readonly quorum: Pick<Quorum, "prepare" | "accept">;
  readonly membership: Pick<Membership, "epoch" | "hasOthers" | "hasJoiningVoter">;
  readonly rules: Pick<ClusterRules, "isBucketDeleted">;
  /** Called before a changed record is stored. The change waits for a returned promise. */
  readonly beforeChange?: (name: RecordName) => Promise<void> | undefined;
}

export interface Decision<Answer> {
  /** The new record, whose version will be the ballot. Undefined leaves the record unchanged. */
  readonly record?: ClusterRecord | undefined;
  /** See `ReplicaWrite.bucket`. */
  readonly bucket?: ClusterRecord;
  /** Whether to wait for enough members to intersect the quorum of every later write. */
  readonly isForAll?: boolean;
  readonly answer: Answer;
}

export interface Facts extends Pick<Prepared, "current" | "others"> {
  /**
   * Ensures that `current` is chosen. Call it before writing anything derived from `current`, which
   * may come from a proposal that could still be lost. If `current` was not yet chosen, it is
   * written to a quorum and the proposal restarts.
   */
  readonly confirm: () => Promise<void>;
  /**
   * Stores `current`, or an equivalent record, under this ballot unless the ballot is outdated.
   * Then restarts the proposal.
   */
  readonly renew: (record?: ClusterRecord) => Promise<never>;
}

/**
 * Computes a change from the current state. It is called again with newer state after a preemption.
 * Its errors propagate to the caller.
 */
export type Decide<Answer> = (
  facts: Facts,
  ballot: Timestamp,
) => Decision<Answer> | Promise<Decision<Answer>>;

export interface Change<Answer> {
  readonly answer: Answer;
  /** The other members that accepted the change. */
  readonly holders: readonly MemberKey[];
}

/**
 * An attempt with an unknown outcome. Some nodes may have accepted it, and later changes may be
 * based on it.
 */
interface Attempt<Answer> extends Omit<Decision<Answer>, "record"> {
  readonly id: string;
  readonly ballot: Timestamp;
  /** The record on which the attempt was based. */
  readonly before: ClusterRecord | undefined;
}

export class Registers {
  readonly #options: RegistersOptions;
  /** Serializes local proposals for a record, so that they do not preempt each other. */
  readonly #queue = new KeyedQueue();

  constructor(options: RegistersOptions) {
    this.#options = options;
  }

  /**
   * Changes a record atomically, and reads `others` during the prepare phase. Throws
   * ServiceUnavailable, NoSuchBucket, or any error of `decide`.
   */
  change<Answer>(
    name: RecordName,
    others: readonly RecordName[],
    decide: Decide<Answer>,
  ): Promise<Change<Answer>> {
    const { timers } = this.#options;
    const sent: Attempt<Answer>[] = [];
    return this.#queue.run(nameKey(name), () => {
      const endMs = timers.elapsed() + PROPOSAL_MS_MAX / 2;
      return propose(
        this.#options,
        (ballot) => this.#attempt(name, others, decide, ballot, sent),
        // On a slow machine, a few attempts against ordinary contention use up the time.
        (retries) => retries < RETRIES_MIN || timers.elapsed() <= endMs,
      );
    });
  }

  /** Runs both phases once, and adds a new record to `sent`. Throws Preempted to start again. */
  async #attempt<Answer>(
    name: RecordName,
    others: readonly RecordName[],
    decide: Decide<Answer>,
    ballot: Timestamp,
    sent: Attempt<Answer>[],
  ): Promise<Change<Answer>> {
    const { quorum, membership, membership: { epoch }, timers, random } = this.#options;
    const endMs = timers.elapsed() + PROPOSAL_MS_MAX;
    const facts = await quorum.prepare(name, ballot, others);
    const { current, isChosen } = facts;
    const unchosen = isChosen ? undefined : current;
    // An earlier attempt may be on a minority, and must not take effect after a different answer.
    const isPending = current !== undefined && sent.some((each) => each.ballot > current.version);
    // The promise would keep a joining node from pulling the record until the promise expires.
    const unchanged = isPending || membership.hasJoiningVoter ? current : unchosen;
    /** Has the record accepted, if there is one, and returns its other holders. */
    const finish = async (
      record?: ClusterRecord,
      terms?: Attempt<Answer>,
    ): Promise<MemberKey[]> => {
      // Promises expire. On a lone node, the queue alone excludes competing proposals.
      if (timers.elapsed() > endMs && membership.hasOthers) throw new Preempted(undefined);
      try {
        const holders = record ? await quorum.accept({ ...record, version: ballot }, terms) : [];
        if (membership.epoch === epoch) return holders;
      } catch (error) {
        if (sent.length > 0 && isBucketGone(error)) await this.#rollBack(name, sent);
        throw error;
      }
      throw new Preempted(undefined);
    };
    await finish(); // `decide` may write, so it must not see an outdated state.
    const done = sent.find(({ id }) => hasChange(current, id));
    if (done !== undefined) {
      return {
        answer: done.answer,
        holders: await finish(done.isForAll ? current : unchosen, done),
      };
    }
    if (!sent.every((each) => wouldRemember(current, each))) throw unknownOutcome();
    const renew = async (record = current): Promise<never> => {
      await finish(record);
      throw new Preempted(undefined);
    };
    const confirm = async (): Promise<void> => {
      if (unchosen !== undefined) await renew();
    };
    const deciding = Promise.try(decide, { ...facts, confirm, renew }, ballot);
    const { record, ...terms } = await deciding.catch(async (error) => {
      if (!(error instanceof Preempted)) await finish(unchanged);
      throw error;
    });
    if (record === undefined) return { answer: terms.answer, holders: await finish(unchanged) };
    const preparing = this.#options.beforeChange?.(name);
    if (preparing !== undefined) await preparing;
    const attempt = { ...terms, id: random.bytes(6).toHex(), ballot, before: current };
    sent.push(attempt);
    const holders = await finish(noteChange(record, current, attempt.id, ballot), attempt);
    return { answer: terms.answer, holders };
  }

  /** Rolls back attempts that some nodes may have accepted before others rejected them. */
  #rollBack(name: RecordName, sent: readonly Attempt<unknown>[]): Promise<unknown> {
    const { quorum, rules } = this.#options;
    return propose(this.#options, async (ballot) => {
      const facts = await quorum.prepare(name, ballot, [bucketName(name.bucket)]);
      const { current = tombstone(name, ballot), others: [bucket] } = facts;
      const restored = withoutAttempts(current, sent, rules.isBucketDeleted(bucket));
      // Writes even if the quorum has no attempt, because the other nodes may have one.
      await quorum.accept({ ...restored, version: ballot });
    });
  }
}

/**
 * Returns whether the bucket is deleted or being deleted. The record must then be rolled back, so
 * that it cannot appear in a new bucket of the same name.
 */
function isBucketGone(error: unknown): boolean {
  return error instanceof BucketClosing ||
    (error instanceof S3Error && error.code === "NoSuchBucket");
}

/**
 * Undoes the record's last change if it is one of the attempts. An attempt that replaced an object
 * stays unless a quorum confirms the bucket's deletion, because that object may be acknowledged.
 */
function withoutAttempts(
  current: ClusterRecord,
  sent: readonly Attempt<unknown>[],
  isOrphan: boolean,
): ClusterRecord {
  const attempt = sent.find(({ id }) => isLastChange(current, id));
  if (attempt === undefined) return current;
  if (attempt.before?.isDeleted) return attempt.before;
  return isOrphan || attempt.before === undefined ? tombstone(current, current.version) : current;
}

const ID_LENGTH = 12;
/**
 * The number of hex digits in a time in milliseconds. The fixed width lets times be compared as
 * strings.
 */
const TIME_LENGTH = 12;

/**
 * A record's change history: the ids and times of its latest changes, and the time of the newest
 * change that was dropped from the list.
 */
interface KnownChanges {
  readonly forgotten: string;
  readonly latest: readonly string[];
}

function noteChange(
  record: ClusterRecord,
  before: ClusterRecord | undefined,
  id: string,
  ballot: Timestamp,
): ClusterRecord {
  const { forgotten, latest } = changesOf(before);
  const sinceMs = versionMs(ballot) - 2 * PROPOSAL_MS_MAX;
  // `forgotten` records the time of the newest dropped entry. With clock skew, an entry that looks
  // old may be recent, and its proposer may still need to know whether it took effect.
  const kept = latest.filter((change) => parseInt(timeOf(change), 16) >= sinceMs)
    .slice(1 - CHANGES_REMEMBERED_MAX);
  const times = latest.filter((change) => !kept.includes(change)).map(timeOf);
  const last = [forgotten, ...times].sort().at(-1) ?? "";
  const changes = [last, ...kept, id + ballot.slice(0, TIME_LENGTH)].join(" ").trimStart();
  return { ...record, version: ballot, data: { ...record.data, changes } };
}

function isLastChange(record: ClusterRecord, id: string): boolean {
  return changesOf(record).latest.at(-1)?.startsWith(id) === true;
}

function hasChange(record: ClusterRecord | undefined, id: string): boolean {
  return changesOf(record).latest.some((change) => change.startsWith(id));
}

/**
 * Returns whether the record's history would still list the attempt if it had taken effect. The
 * oldest entries are dropped first, so this holds if only earlier times were dropped, or if the
 * history still lists a change that preceded the attempt. Times alone are not enough, because all
 * ballots of a node can share one time for up to a minute after a restart (hybrid_clock.ts).
 */
function wouldRemember(
  record: ClusterRecord | undefined,
  { ballot, before }: Attempt<unknown>,
): boolean {
  const { forgotten, latest } = changesOf(record);
  return forgotten < ballot.slice(0, TIME_LENGTH) ||
    changesOf(before).latest.some((change) => latest.includes(change));
}

function changesOf(record: ClusterRecord | undefined): KnownChanges {
  const text = record?.data["changes"];
  const changes = typeof text === "string" ? text.split(" ") : [];
  const [first = ""] = changes;
  return first.length === TIME_LENGTH
    ? { forgotten: first, latest: changes.slice(1) }
    : { forgotten: "", latest: changes };
}

function timeOf(change: string): string {
  return change.slice(ID_LENGTH);
}
