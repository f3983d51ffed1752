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

import type { Random } from "../../../base/async/clock.ts";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { S3Error } from "../../../base/errors.ts";
import { type ClusterRecord, nameKey, type RecordName, type Timestamp } from "../records/record.ts";
import type { Timers } from "../../../base/async/timers.ts";
import { type VersionClock, versionMs } from "./hybrid_clock.ts";
import type { Membership } from "../membership.ts";
import { tombstone } from "../index/object_record.ts";
import { backOff, busy, Preempted } from "./contention.ts";
import type { Prepared, Quorum } from "./quorum.ts";
import type { MemberKey } from "../../members/member.ts";
import { BucketClosing, unknownOutcome } from "../../members/unavailable.ts";

const PROPOSAL_MS_MAX = 10_000;
export const CHANGES_REMEMBERED_MAX = 32; // change ids per record, for detecting retries

export interface RegistersOptions {
  readonly quorum: Pick<Quorum, "prepare" | "accept">;
  readonly clock: VersionClock;
  readonly membership: Pick<Membership, "epoch">;
  readonly timers: Timers;
  readonly random: Random;
}

export interface Decision<Answer> {
  /** The new record, whose version will be the ballot. Undefined leaves the record unchanged. */
  readonly record?: ClusterRecord | undefined;
  /** The record of the containing bucket, for nodes that do not have it yet. */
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
  async change<Answer>(
    name: RecordName,
    others: readonly RecordName[],
    decide: Decide<Answer>,
  ): Promise<Change<Answer>> {
    return await this.#queue.run(nameKey(name), () => this.#change(name, others, decide));
  }

  async #change<Answer>(
    name: RecordName,
    others: readonly RecordName[],
    decide: Decide<Answer>,
  ): Promise<Change<Answer>> {
    const { quorum, clock, membership, timers, random } = this.#options;
    const startMs = timers.elapsed();
    const sent: Attempt<Answer>[] = [];
    for (let attempt = 0;; attempt++) {
      const { epoch } = membership;
      const attemptMs = timers.elapsed();
      try {
        const ballot = await clock.next();
        const facts = await quorum.prepare(name, ballot, others);
        const { current, isChosen } = facts;
        // Promises expire, so the proposal must end before they do.
        const mustStop = () => timers.elapsed() - startMs > PROPOSAL_MS_MAX;
        if (mustStop()) throw busy(undefined);
        const done = sent.find(({ id }) => hasChange(current, id));
        if (done !== undefined && current !== undefined) {
          const holders = isChosen && done.isForAll !== true
            ? []
            : await quorum.accept({ ...current, version: ballot }, done);
          if (membership.epoch === epoch) return { answer: done.answer, holders };
          continue;
        }
        if (!sent.every((each) => wouldRemember(current, each))) throw unknownOutcome();
        const confirm = async () => {
          if (current === undefined || isChosen) return;
          await quorum.accept({ ...current, version: ballot });
          throw new Preempted(undefined);
        };
        const outcome = await outcomeOf(() => decide({ ...facts, confirm }, ballot));
        if (mustStop()) throw busy(undefined);
        const decision = outcome.kind === "decided" ? outcome.decision : undefined;
        if (decision?.record === undefined) {
          if (current !== undefined && !isChosen) {
            await quorum.accept({ ...current, version: ballot });
          }
          if (membership.epoch !== epoch) continue;
          if (outcome.kind === "refused") throw new Refusal(outcome.error);
          return { answer: outcome.decision.answer, holders: [] };
        }
        const { record, ...terms } = decision;
        const id = random.bytes(6).toHex();
        sent.push({ ...terms, id, ballot, before: current });
        const holders = await quorum.accept(noteChange(record, current, id, ballot), terms);
        if (membership.epoch === epoch) return { answer: terms.answer, holders };
      } catch (error) {
        if (error instanceof Refusal) throw error.cause;
        if (sent.length > 0 && isBucketGone(error)) {
          // A closing bucket may still hold an acknowledged object. An attempt that replaced such
          // an object must not be rolled back, and it prevents the deletion of the bucket.
          const removable = error instanceof BucketClosing ? sent.filter(isCreation) : sent;
          await this.#rollBack(name, removable);
        }
        if (!(error instanceof Preempted)) throw error;
        // Always allows a few retries, because a stalled machine may have used up the time on its
        // first attempts.
        const isLate = timers.elapsed() - startMs > PROPOSAL_MS_MAX / 2;
        if (isLate && attempt >= ATTEMPTS_MIN) throw busy(error);
        if (error.ballot !== undefined) clock.observe(error.ballot);
      }
      await backOff(timers, random, attempt, timers.elapsed() - attemptMs);
    }
  }

  /** Rolls back attempts that some nodes may have accepted before others rejected them. */
  async #rollBack(name: RecordName, sent: readonly { readonly id: string }[]): Promise<void> {
    const { quorum, clock, timers, random } = this.#options;
    for (let attempt = 0;; attempt++) {
      const attemptMs = timers.elapsed();
      try {
        const ballot = await clock.next();
        const { current } = await quorum.prepare(name, ballot);
        // Writes the tombstone even if no record was found, because nodes outside the quorum may
        // have the attempt.
        const mustStay = current !== undefined && !current.isDeleted &&
          !sent.some(({ id }) => isLastChange(current, id));
        if (!mustStay) await quorum.accept(tombstone(name, ballot));
        return;
      } catch (error) {
        if (!(error instanceof Preempted) || attempt >= ROLLBACK_RETRIES_MAX) throw error;
        if (error.ballot !== undefined) clock.observe(error.ballot);
      }
      await backOff(timers, random, attempt, timers.elapsed() - attemptMs);
    }
  }
}

const ATTEMPTS_MIN = 3;
const ROLLBACK_RETRIES_MAX = 20;

/**
 * Returns whether the bucket is deleted or being deleted. The record must then be rolled back, so
 * that it cannot appear in a new bucket of the same name.
 */
function isBucketGone(error: unknown): boolean {
  return error instanceof BucketClosing ||
    (error instanceof S3Error && error.code === "NoSuchBucket");
}

function isCreation({ before }: Attempt<unknown>): boolean {
  return before === undefined || before.isDeleted;
}

/** Wraps an error of `decide`, so that it is not mistaken for a replication error. */
class Refusal extends Error {
  constructor(cause: unknown) {
    super("refused", { cause });
  }
}

type Outcome<Answer> =
  | { readonly kind: "decided"; readonly decision: Decision<Answer> }
  | { readonly kind: "refused"; readonly error: unknown };

async function outcomeOf<Answer>(
  decide: () => Decision<Answer> | Promise<Decision<Answer>>,
): Promise<Outcome<Answer>> {
  try {
    return { kind: "decided", decision: await decide() };
  } catch (error) {
    if (error instanceof Preempted) throw error;
    return { kind: "refused", error };
  }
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
