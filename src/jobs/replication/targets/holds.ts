/**
 * Decides how far the past of all copies may expire. It follows the clock, and remembers the
 * changes that the owner has not accepted yet. Its record outlives targets and buckets.
 */

import { isDeepStrictEqual } from "node:util";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import type { Timers } from "../../../base/async/timers.ts";
import type { Problem } from "../../../base/problem.ts";
import { formatDuration, HOUR_MS } from "../../../base/quantities.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import {
  acceptClock,
  findUnansweredMs,
  observeClock,
  type PastClock,
  placeReading,
  placeRecorded,
  timeAtAge,
} from "../past/past_clock.ts";
import { AGELESS, type Horizon, HOURLY_MS } from "../past/retention.ts";
import { findProgress, listProgress, type Progress } from "./progress.ts";
import { changeSystemRecord, findRebuildable, type SystemRecord } from "./system_record.ts";
import { findMassChange, type IsAccepted } from "./mass_change.ts";

export interface Hold {
  readonly sinceMs: number;
  readonly problem: Problem;
  /** The copy that an answer is limited to, if the problem does not concern all of them. */
  readonly scope?: string;
  /** The time of the last change that the problem counts. An answer covers no later change. */
  readonly untilMs?: number;
  /** The latest report with changes after `untilMs`, such as a further mass change. */
  readonly next?: Hold;
}

interface HoldsRecord {
  readonly clock?: PastClock | undefined;
  /** The number of calls to `accept`, and the number of the last one that covered the clock. */
  readonly answers: number;
  readonly clockAnswer?: number | undefined;
  readonly held: readonly Hold[];
  /** The time up to which the holds with each `answerIdOf` are accepted. */
  readonly accepted: readonly (readonly [id: string, timeMs: number])[];
}

interface HoldsOptions {
  readonly store: ObjectStore;
  readonly timers: Timers;
  readonly isOwn: (bucket: string) => boolean;
}

const KEY = "replication/holds";
const NONE: HoldsRecord = { answers: 0, held: [], accepted: [] };
const LOST: Problem = {
  kind: "holds-lost",
  subject: "",
  message: "the record of unanswered mass changes was damaged, so no copy's past expires",
  remedy: "Check your buckets, restore what you need, and then run zs3 replication accept",
};
/** The interval for storing the clock. It is long, so that an idle disk can sleep. */
const STORE_INTERVAL_MS = 12 * HOUR_MS;

export class Holds {
  readonly #options: HoldsOptions;
  /** Serializes reads and new holds, so that no read drops a hold that is still being stored. */
  readonly #steps = new KeyedQueue();
  #record = NONE;
  #clock: PastClock | undefined;
  /** The elapsed time of the last reading of the clock. */
  #observedMs = 0;

  constructor(options: HoldsOptions) {
    this.#options = options;
  }

  get clock(): PastClock {
    const { timers } = this.#options;
    if (this.#clock === undefined) return { nowMs: timers.now(), skips: [] };
    const ranMs = Math.floor(timers.elapsed() - this.#observedMs);
    this.#observedMs += ranMs;
    return this.#clock = observeClock(this.#clock, timers.now(), ranMs);
  }

  /** A value that changes when an answer or a change of the clock calls for another expiry. */
  get revision(): string {
    const { setBackMs = 0, doubt } = this.#clock ?? {};
    return [this.#record.answers, setBackMs, doubt?.untilMs ?? 0].join(" ");
  }

  readonly readClock = (): PastClock => this.clock;

  /** Reads the record, which any node can change, and stores the clock if that is due. */
  async update(): Promise<void> {
    const { store, timers } = this.#options;
    const old = this.#record;
    const read = async () => this.#record = (await this.#find())?.value ?? this.#record;
    const { clock: stored, clockAnswer } = await this.#steps.run("", read);
    if (this.#clock === undefined) {
      const activeMs = await findLastActivityMs(store);
      const { nowMs = activeMs || timers.now(), skips = [], ahead } = stored ?? {};
      const setBackMs = stored?.setBackMs ?? (ahead && ahead.untilMs - ahead.byMs);
      // After a crash, the last change can be later than the stored clock.
      const isLater = activeMs > nowMs && activeMs - nowMs <= STORE_INTERVAL_MS && !setBackMs;
      this.#clock = { ...stored, nowMs: isLater ? activeMs : nowMs, skips, setBackMs };
      this.#observedMs = timers.elapsed();
    } else if (clockAnswer !== old.clockAnswer && this.clock.isBehind) {
      this.#clock = acceptClock(this.clock, timers.now());
    }
    const { nowMs, isBehind } = this.clock;
    const isStale = Math.abs(nowMs - (stored?.nowMs ?? -Infinity)) > STORE_INTERVAL_MS;
    if (isStale || isBehind !== stored?.isBehind) await this.storeClock();
  }

  /** Ignores a failure, because an older stored time only delays the expiry. */
  async storeClock(): Promise<void> {
    if (this.#clock === undefined || !this.#options.isOwn(SYSTEM_BUCKET)) return;
    await this.#change(() => ({ clock: this.clock })).catch(() => {});
  }

  horizonOf(bucket: string, keepMs: number): Horizon {
    const { clock } = this;
    const isHeld = ({ problem }: Hold): boolean => [bucket, LOST.subject].includes(problem.subject);
    if (findUnansweredMs(clock) || this.#record.held.some(isHeld)) return AGELESS;
    return { expiredMs: timeAtAge(clock, keepMs), dailyMs: timeAtAge(clock, HOURLY_MS) };
  }

  isAccepted(hold: Hold): boolean {
    return hold.sinceMs <= this.#acceptedMs(answerIdOf(hold));
  }

  /** Returns a test for the times of a bucket's queued changes. */
  acceptedChanges(bucket: string): IsAccepted {
    const { clock } = this;
    const acceptedMs = this.#acceptedMs(idOf({ kind: "mass-change", subject: bucket }));
    return (timeMs) => placeReading(clock, timeMs) <= acceptedMs;
  }

  /**
   * Returns whether the owner has accepted a change that began at `sinceMs`. If not, holds the
   * bucket that is the problem's subject. The first problem stays, because it has the time to undo.
   */
  confirm(hold: Hold): Promise<boolean> {
    return this.#steps.run("", async () => {
      if (this.isAccepted(hold)) return true;
      const old = this.#record.held.find((it) => idOf(it.problem) === idOf(hold.problem));
      const updated = old === undefined ? hold : extendHold(old, hold);
      if (isDeepStrictEqual(old, updated)) return false;
      // The stored record can have an answer that this node has not read yet.
      const add = (record: HoldsRecord) =>
        (hold.untilMs ?? hold.sinceMs) <= this.#acceptedMs(answerIdOf(hold), record)
          ? {}
          : { held: withHold(record.held, updated) };
      this.#record = { ...this.#record, ...add(this.#record) };
      await this.#change(add);
      return false;
    });
  }

  /** Ends the hold of a bucket, or all holds. Returns the messages of their problems. */
  async accept(bucket: string | undefined): Promise<string[]> {
    await this.update();
    const isEnded = ({ subject }: Problem): boolean =>
      bucket === undefined || subject === bucket || subject === subjectOfNext(bucket);
    const ended = this.listProblems().filter(isEnded);
    const { nowMs } = this.clock;
    const times = new Map(
      this.#record.held.filter(({ problem }) => isEnded(problem))
        .map((hold) => [answerIdOf(hold), (hold.next ?? hold).untilMs ?? nowMs]),
    );
    await this.#change(({ answers, clockAnswer, held, accepted }) => ({
      answers: answers + 1,
      clockAnswer: bucket === undefined ? answers + 1 : clockAnswer,
      held: held.filter((hold) => !times.has(answerIdOf(hold))),
      accepted: [...new Map([...accepted, ...times])],
    }));
    await this.update();
    return ended.map(({ message }) => message);
  }

  /** Returns the problems of the holds, and of the recent mass changes. */
  listProblems(recent: readonly Hold[] = []): Problem[] {
    const others = new Map(recent.map((it) => [idOf(it.problem), it]));
    const problems = this.#record.held.map((hold): Problem => {
      let { problem } = hold;
      if (problem.kind === LOST.kind) return problem;
      const [{ subject }, id] = [problem, idOf(problem)];
      const later = others.get(id) ?? hold.next;
      if (later && !isFurtherChange(hold, later) && others.delete(id)) problem = later.problem;
      // Another subject gives a second mass change its own alert.
      else if (later) {
        others.set(id, {
          ...later,
          problem: { ...later.problem, subject: subjectOfNext(subject) },
        });
      }
      const remedy =
        `Nothing in its past expires until you run zs3 replication accept ${subject}, ` +
        "which is the only step left if you have already restored it";
      return { ...problem, remedy: `${remedy}. ${problem.remedy}` };
    });
    problems.push(...others.values().map(({ problem }) => problem));
    const behindMs = findUnansweredMs(this.clock);
    if (behindMs === undefined) return problems;
    return [...problems, {
      kind: "clock-behind",
      subject: "",
      message: `the clock went back by ${formatDuration(behindMs)}, so no copy's past expires`,
      remedy: "Set the clock. If it is right now, run zs3 replication accept",
    }];
  }

  #acceptedMs(answerId: string, { accepted }: HoldsRecord = this.#record): number {
    const [, ms] = accepted.find(([id]) => id === answerId) ?? [];
    return ms === undefined ? -Infinity : placeRecorded(this.clock, ms);
  }

  /** Fails closed: a damaged record may have held any bucket, so it holds all of them. */
  async #find(): Promise<SystemRecord<HoldsRecord | undefined> | undefined> {
    const found = await findRebuildable<HoldsRecord>(this.#options.store, KEY);
    if (found === undefined || Array.isArray(found.value?.held)) return found;
    const held = withHold(this.#record.held, { sinceMs: 0, problem: LOST });
    return { ...found, value: { ...this.#record, held } };
  }

  #change(edit: (old: HoldsRecord) => Partial<HoldsRecord>): Promise<void> {
    const apply = (old = this.#record): HoldsRecord => ({ ...old, ...edit(old) });
    return changeSystemRecord(this.#options.store, KEY, apply, () => this.#find());
  }
}

/** Returns a recent mass change, unless the owner has accepted it. */
export function findUnaccepted(
  holds: Holds,
  bucket: string,
  { changes }: Progress,
  nowMs: number,
): Hold | undefined {
  const problem = findMassChange(bucket, changes, nowMs);
  if (problem === undefined) return undefined;
  const { sinceMs = nowMs, lastMs = nowMs } = changes?.found.at(-1) ?? {};
  const place = (ms: number): number => placeReading(holds.clock, ms);
  const hold = { sinceMs: place(sinceMs), untilMs: place(lastMs), problem };
  return holds.isAccepted(hold) ? undefined : hold;
}

/** `origin` identifies a deleted bucket among those that have had its name. */
export function unexplainedRemoval(
  { bucket, url, origin }: { bucket: string; url: string; origin?: string },
  key: string,
  sinceMs: number,
): Hold {
  const name = origin === undefined ? bucket : `the deleted bucket ${bucket}`;
  const problem = {
    kind: "unexplained-removal",
    subject: bucket,
    message: `only ${url} still has objects of ${name} whose deletion zs3 did not see, such as ` +
      JSON.stringify(key),
    remedy: "Restore them first if you need them",
  };
  return { sinceMs, problem, scope: [url, origin].join(" ") };
}

/** Returns the last time that any target's progress has recorded. */
async function findLastActivityMs(store: ObjectStore): Promise<number> {
  let lastMs = 0;
  for (const stored of await listProgress(store)) {
    const { syncedMs = 0, past } = await findProgress(store, stored) ?? {};
    lastMs = Math.max(lastMs, syncedMs, past?.expiredMs ?? 0);
  }
  return lastMs;
}

/**
 * Updates a held mass change, whose counts and moments grow while it lasts. Each target of the
 * bucket reports it, so the report of a target that lags behind is ignored.
 */
function extendHold(old: Hold, hold: Hold): Hold {
  const { untilMs = 0 } = old.next ?? old;
  if (hold.untilMs === undefined || hold.untilMs < untilMs) return old;
  if (hold.sinceMs === old.sinceMs) return hold;
  return hold.untilMs > untilMs || isFurtherChange(old, hold) ? { ...old, next: hold } : old;
}

/** Returns whether `later` is another mass change, and not another report of the first. */
function isFurtherChange({ sinceMs, untilMs = Infinity }: Hold, later: Hold): boolean {
  return later.sinceMs > untilMs || later.sinceMs - sinceMs >= HOUR_MS;
}

function subjectOfNext(bucket: string): string {
  return `${bucket} again`;
}

function withHold(held: readonly Hold[], hold: Hold): Hold[] {
  return [...held.filter(({ problem }) => idOf(problem) !== idOf(hold.problem)), hold];
}

function answerIdOf({ problem, scope }: Hold): string {
  return scope === undefined ? idOf(problem) : `${idOf(problem)} ${scope}`;
}

function idOf({ kind, subject }: Pick<Problem, "kind" | "subject">): string {
  return `${kind} ${subject}`;
}
