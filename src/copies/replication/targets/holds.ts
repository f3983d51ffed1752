/**
 * Decides how far the past of all copies may expire. It asks the clock, and remembers the
 * changes that the owner has not accepted yet. Its record outlives targets and buckets.
 */

import { type Answer, isAnswered } from "../../../base/answer.ts";
import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import type { Timers } from "../../../base/async/timers.ts";
import { isDiskFull } from "../../../base/disk/files.ts";
import type { Marked } from "../../../base/marks.ts";
import type { Problem } from "../../../base/problem.ts";
import { count, DAY_MS, HOUR_MS } from "../../../base/quantities.ts";
import { shell } from "../../../base/shell.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import {
  type ClockSequence,
  findUnansweredMs,
  TOLERANCE_MS,
} from "../../../jobs/clock/clock_sequence.ts";
import { ServerClock } from "../../../jobs/clock/server_clock.ts";
import { placeRecorded, timeAtAge } from "../past/past_clock.ts";
import { AGELESS, type Horizon, HOURLY_MS } from "../past/retention.ts";
import {
  type Burst,
  CHECK_ALL,
  type DamagedPeriod,
  guideHold,
  listAction,
  listMarks,
  type StoredProblem,
  storedProblem,
} from "./hold_guide.ts";
import { findProgress, listProgress } from "./progress.ts";
import {
  changeSystemRecord,
  findRebuildable,
  type SystemRecord,
} from "../../../jobs/system_record.ts";

export interface Hold {
  readonly sinceMs: number;
  readonly problem: StoredProblem;
  /** The bursts of a mass change, oldest first, for the status alone. Since 1.0.0-rc.3. */
  readonly bursts?: readonly Burst[];
  /** The start of the restore that undid some bursts, and whether objects were replaced since. */
  readonly undo?: {
    readonly startedMs: number;
    /** The time at which the files were found to be back. Release 1.0.0-rc.3 stored none. */
    readonly endedMs?: number;
    readonly isOutdated: boolean;
  };
  /** The copy that an answer is limited to, if the problem does not concern all of them. */
  readonly scope?: string;
  /** The end of a mass change, which counts as the time of its answer. */
  readonly untilMs?: number;
  /** The time of the last report, if the bucket has no past to hold. Such a mass change lapses. */
  readonly reportedMs?: number | undefined;
  /** The number of mass changes that this one has displaced from a full list. */
  readonly displaced?: number;
  /** A further mass change, as release 0.9.0 stored it. */
  readonly next?: Hold;
}

interface HoldsRecord {
  readonly clock?: ClockSequence | undefined;
  /** The number of calls to `accept`. */
  readonly answers: number;
  readonly held: readonly Hold[];
  /** The time up to which the holds with each `answerIdOf` are accepted. */
  readonly accepted: readonly (readonly [id: string, timeMs: number])[];
  /** The periods of the undone mass changes, which outlast their holds. */
  readonly damaged?: readonly DamagedPeriod[];
}

interface HoldsOptions {
  readonly store: ObjectStore;
  readonly timers: Timers;
  readonly isOwn: (bucket: string) => boolean;
  /** Defaults to a clock that knows only what the record says. */
  readonly serverClock?: ServerClock | undefined;
}

const KEY = "replication/holds";
const NONE: HoldsRecord = { answers: 0, held: [], accepted: [] };
const LOST = storedProblem({
  kind: "holds-lost",
  subject: "",
  message: "the record of unanswered mass changes was damaged, so no copy's past expires",
  actions: CHECK_ALL,
});
/** The interval for storing the clock. It is long, so that an idle disk can sleep. */
const STORE_INTERVAL_MS = 12 * HOUR_MS;
/**
 * The time for which a mass change that lapses protects the copies. Status shows it for an hour.
 */
export const LAPSE_MS = 7 * DAY_MS;
const MASS_CHANGES_MAX = 10; // per bucket
const DAMAGED_MAX = 100;

export class Holds {
  readonly #options: HoldsOptions;
  /** Serializes reads and changes, so that no read drops a hold that is still being stored. */
  readonly #steps = new KeyedQueue();
  /** The stored record that has `#etag`, and any holds that could not be added to it. */
  #record = NONE;
  #etag: string | undefined;
  readonly #serverClock: ServerClock;
  /** Whether the server's clock has been compared with the one in the record. */
  #hasClock = false;
  /** The time of the last replacement in each held bucket, which may fall within a restore. */
  readonly #replacedMs = new Map<string, number>();
  /** The last mass change that this process has reported in each bucket without a past. */
  readonly #lastReports = new Map<string, { reportedMs: number; elapsedMs: number }>();

  constructor(options: HoldsOptions) {
    this.#options = options;
    this.#serverClock = options.serverClock ?? new ServerClock({ timers: options.timers });
  }

  get clock(): ClockSequence {
    if (this.#hasClock) return this.#serverClock.sequence;
    return { nowMs: this.#options.timers.now(), skips: [] };
  }

  /** A value that changes when an answer or a change of the clock calls for another expiry. */
  get revision(): string {
    const { setBackMs = 0, doubt } = this.clock;
    return [this.#record.answers, setBackMs, doubt?.untilMs ?? 0].join(" ");
  }

  readonly readClock = (): ClockSequence => this.clock;

  /** Reads the record, which any node can change. */
  async read(): Promise<void> {
    await this.#steps.run("", () => this.#load());
  }

  /** Reads the record, and stores the clock if that is due. */
  async update(): Promise<void> {
    const { store } = this.#options;
    await this.read();
    const { clock: stored } = this.#record;
    if (!this.#hasClock) {
      const activeMs = await findLastActivityMs(store);
      const { nowMs = activeMs, skips = [], ahead } = stored ?? {};
      const setBackMs = stored?.setBackMs ?? (ahead && ahead.untilMs - ahead.byMs);
      // After a crash, the last change can be later than the stored clock.
      const isLater = activeMs > nowMs && activeMs - nowMs <= STORE_INTERVAL_MS && !setBackMs;
      const resumed = { ...stored, nowMs: isLater ? activeMs : nowMs, skips, setBackMs };
      if (nowMs > 0) this.#serverClock.adopt(resumed);
      this.#hasClock = true;
    }
    const { nowMs, isBehind } = this.clock;
    const isStale = Math.abs(nowMs - (stored?.nowMs ?? -Infinity)) > STORE_INTERVAL_MS;
    if (isStale || isBehind !== stored?.isBehind) await this.storeClock();
  }

  /** Ignores a failure, because an older stored time only delays the expiry. */
  async storeClock(): Promise<void> {
    if (!this.#hasClock || !this.#options.isOwn(SYSTEM_BUCKET)) return;
    await this.#change(() => ({ clock: this.clock })).catch(() => {});
  }

  horizonOf(bucket: string, keepMs: number): Horizon {
    const { clock } = this;
    const isHeld = ({ problem }: Hold): boolean => [bucket, LOST.subject].includes(problem.subject);
    if (findUnansweredMs(clock) || this.#list(0).some(isHeld)) return AGELESS;
    return { expiredMs: timeAtAge(clock, keepMs), dailyMs: timeAtAge(clock, HOURLY_MS) };
  }

  has(bucket: string, sinceMs: number): boolean {
    return this.#record.held.some((it) => it.problem.subject === bucket && it.sinceMs === sinceMs);
  }

  /** Adds a mass change to its bucket's list, or updates the entry that has the same start. */
  async report(change: Hold, holdsPast: boolean): Promise<void> {
    await this.#hold(() => {
      const held = this.#list(LAPSE_MS);
      const own = held.filter((it) => idOf(it) === idOf(change));
      const same = own.find(({ sinceMs }) => sinceMs === change.sinceMs);
      const old = same ?? own[MASS_CHANGES_MAX - 1];
      const displaced = (old?.displaced ?? 0) + Number(old !== same);
      const reportedMs = holdsPast ? undefined : this.clock.nowMs;
      if (reportedMs) {
        const elapsedMs = this.#options.timers.elapsed();
        this.#lastReports.set(change.problem.subject, { reportedMs, elapsedMs });
      }
      return [...held.filter((it) => it !== old), { ...change, displaced, reportedMs }];
    });
  }

  /** Returns the bursts of each mass change that holds the bucket's past. */
  listBursts(bucket: string): (readonly Burst[])[] {
    return this.#record.held.flatMap(({ problem, bursts, reportedMs }) =>
      problem.subject === bucket && bursts && reportedMs === undefined ? [bursts] : []
    );
  }

  /** Records the bursts that a restore has undone, by their `undoMs`. Their holds stay in force. */
  async recordUndone(bucket: string, timesMs: readonly number[], startedMs: number): Promise<void> {
    const isFound = ({ undoMs }: Burst): boolean => timesMs.includes(undoMs);
    const mark = (hold: Hold): Hold => {
      if (hold.problem.subject !== bucket || !hold.bursts?.some(isFound)) return hold;
      // An earlier verdict stands until an object is replaced.
      const standing = hold.undo?.isOutdated === false ? hold.undo : undefined;
      if (standing && hold.bursts.some((it) => it.isUndone && !isFound(it))) {
        const bursts = hold.bursts.map((it) => ({ ...it, isUndone: it.isUndone || isFound(it) }));
        return { ...hold, bursts, undo: { ...standing, endedMs: this.#options.timers.now() } };
      }
      const bursts = hold.bursts.map((it) => ({ ...it, isUndone: isFound(it) }));
      const isOutdated = (this.#replacedMs.get(bucket) ?? -Infinity) > startedMs;
      const undo = { startedMs, endedMs: this.#options.timers.now(), isOutdated };
      return { ...hold, bursts, undo };
    };
    await this.#change((old) => {
      const held = old.held.map(mark);
      return { held, damaged: listDamaged({ ...old, held }) };
    });
  }

  /**
   * Ends the bucket's mass changes whose bursts are all undone. Returns whether no hold is left.
   */
  async endUndone(bucket: string): Promise<boolean> {
    const isOwn = ({ problem }: Hold): boolean => problem.subject === bucket;
    const isOver = (hold: Hold): boolean =>
      isOwn(hold) && hold.undo?.isOutdated === false &&
      hold.bursts?.every(({ isUndone }) => isUndone) === true;
    await this.#change(({ answers }) => ({
      answers: answers + 1,
      held: this.#list(LAPSE_MS).filter((hold) => !isOver(hold)),
    }));
    await this.read();
    return !this.#list(LAPSE_MS).some(isOwn);
  }

  /** Notes that an object was overwritten or deleted, so that no earlier undo vouches for it. */
  async noteReplacement(bucket: string, timeMs: number): Promise<void> {
    if (this.listBursts(bucket).length === 0) {
      this.#replacedMs.delete(bucket);
      return;
    }
    this.#replacedMs.set(bucket, Math.max(timeMs, this.#replacedMs.get(bucket) ?? timeMs));
    // An undo that is dated in the future was made under a wrong clock, and so came first.
    const isBefore = (ms: number): boolean =>
      ms < timeMs || ms > this.#options.timers.now() + TOLERANCE_MS;
    const mark = (hold: Hold): Hold => {
      const { problem, undo } = hold;
      return problem.subject === bucket && undo && !undo.isOutdated && isBefore(undo.startedMs)
        ? { ...hold, undo: { ...undo, isOutdated: true } }
        : hold;
    };
    if (this.#record.held.every((it) => mark(it) === it)) return;
    // Only the status depends on the mark, so a full disk must not fail the caller.
    await this.#hold(({ held }) => held.map(mark)).catch(() => {});
  }

  /** Returns whether the owner has accepted a removal. If not, holds the problem's bucket. */
  async confirm(hold: Hold): Promise<boolean> {
    const isAccepted = ({ accepted }: HoldsRecord): boolean =>
      accepted.some(([id, ms]) =>
        id === answerIdOf(hold) && hold.sinceMs <= placeRecorded(this.clock, ms)
      );
    const isKnown = (record: HoldsRecord): boolean =>
      isAccepted(record) || record.held.some((it) => idOf(it) === idOf(hold));
    if (isKnown(this.#record)) return isAccepted(this.#record);
    // The stored record can have an answer that this node has not read yet.
    await this.#hold((old) => isKnown(old) ? old.held : [...old.held, hold]);
    return false;
  }

  /** Returns the messages of the holds that `accept` would remove. */
  listMessages(answer: Answer): Marked[] {
    return this.#listAnswered(answer).map((hold) => ({
      message: messageOf(hold),
      marks: listMarks(hold),
    }));
  }

  /**
   * Removes the holds that the answer selects. Returns the messages of exactly those. `check`
   * receives them in the same step, and can throw to prevent the change.
   */
  async accept(answer: Answer, check?: (messages: string[]) => void): Promise<string[]> {
    await this.update();
    let ended: Hold[] = [];
    await this.#change((old) => {
      check?.(this.#listAnswered(answer).map(messageOf));
      ended = this.#listAnswered(answer);
      const accepted = new Map(old.accepted);
      for (const hold of ended) accepted.set(answerIdOf(hold), hold.untilMs ?? this.clock.nowMs);
      return {
        answers: old.answers + 1,
        held: this.#list(LAPSE_MS).filter(({ problem }) => !isAnswered(problem, answer)),
        accepted: [...accepted],
      };
    }).catch((error) => {
      // A full disk must not fail an answer that is meant for another problem.
      if (!isDiskFull(error) || ended.length > 0) throw error;
    });
    await this.update();
    return ended.map((hold) => messageOf(hold));
  }

  listProblems(lapseMs = HOUR_MS): Problem[] {
    const held = this.#list(lapseMs);
    const damaged = listDamaged(this.#record);
    return held.map((hold) => describeHold(hold, held, damaged));
  }

  #listAnswered(answer: Answer): Hold[] {
    return this.#list(LAPSE_MS).filter(({ problem }) => isAnswered(problem, answer));
  }

  #list(lapseMs: number): Hold[] {
    return this.#record.held.flatMap(({ next, ...hold }) => next ? [hold, next] : hold)
      .filter((hold) => !this.#hasLapsed(hold, lapseMs));
  }

  /** Ignores the jumps of the clock, so that its correction ends no report. */
  #hasLapsed({ problem, reportedMs }: Hold, lapseMs: number): boolean {
    if (!reportedMs) return false;
    const { clock } = this;
    const last = this.#lastReports.get(problem.subject);
    const isOwn = last?.reportedMs === reportedMs;
    if (isOwn && this.#options.timers.elapsed() - last.elapsedMs < lapseMs) return false;
    return placeRecorded(clock, reportedMs) <= timeAtAge(clock, lapseMs);
  }

  /** Fails closed: a damaged record may have held any bucket, so it holds all of them. */
  async #load(): Promise<SystemRecord<HoldsRecord | undefined> | undefined> {
    const found = await findRebuildable<HoldsRecord>(this.#options.store, KEY);
    if (found && !Array.isArray(found.value?.held)) {
      const held = this.#record.held.filter(({ problem }) => problem.kind !== LOST.kind);
      this.#record = { ...this.#record, held: [...held, { sinceMs: 0, problem: LOST }] };
    } else if (found?.value && found.etag !== this.#etag) this.#record = found.value;
    this.#etag = found?.etag;
    return found;
  }

  /** Replaces the list. Unlike an answer, a hold takes effect even if it cannot be stored. */
  #hold(edit: (old: HoldsRecord) => readonly Hold[]): Promise<void> {
    return this.#change((old) => this.#record = { ...old, held: edit(old) });
  }

  #change(edit: (old: HoldsRecord) => Partial<HoldsRecord>): Promise<void> {
    const { store } = this.#options;
    const apply = (): HoldsRecord => ({ ...this.#record, ...edit(this.#record) });
    return this.#steps.run("", () => changeSystemRecord(store, KEY, apply, () => this.#load()));
  }
}

/** Reads the stored holds. A damaged record has none. */
export async function findHolds(store: ObjectStore): Promise<readonly Hold[]> {
  const held = (await findRebuildable<HoldsRecord>(store, KEY))?.value?.held;
  return Array.isArray(held) ? held : [];
}

/** `origin` identifies a deleted bucket among those that have had its name. */
export function unexplainedRemoval(
  { bucket, url, origin }: { bucket: string; url: string; origin?: string },
  key: string,
  sinceMs: number,
): Hold {
  const name = origin === undefined ? bucket : `the deleted bucket ${bucket}`;
  const problem = {
    kind: "unexplained-removal" as const,
    subject: bucket,
    message: `only ${url} still has objects of ${name} whose deletion zs3 did not see, such as ` +
      JSON.stringify(key),
    actions: [
      origin === undefined
        ? listAction("If you need them, find them in the copy's past, and restore them", bucket)
        : {
          label: "If you need them, download them into a new folder",
          command: shell`zs3 restore ${bucket} --from=${url} --to=${`${bucket}-restored`}`,
        },
    ],
  };
  return { sinceMs, problem: storedProblem(problem), scope: [url, origin].join(" ") };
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

/** Adds the periods that the record lacks, of the mass changes that are undone at present. */
function listDamaged({ held, damaged = [] }: HoldsRecord): DamagedPeriod[] {
  const periods = [...damaged];
  for (const { problem: { subject: bucket }, bursts, undo } of held) {
    const fromMs = bursts?.find((it) => it.isUndone && !it.isEarlier)?.undoMs;
    if (fromMs === undefined || undo === undefined) continue;
    // The first undo ends the period. A later restore only confirms it.
    if (periods.some((it) => it.bucket === bucket && it.fromMs === fromMs)) continue;
    periods.push({ bucket, fromMs, untilMs: undo.endedMs ?? undo.startedMs });
  }
  return periods.slice(-DAMAGED_MAX);
}

function messageOf({ problem: { message }, displaced }: Hold): string {
  return displaced ? `${message}, after ${count(displaced, "unlisted mass change")}` : message;
}

function describeHold(
  hold: Hold,
  all: readonly Hold[],
  damaged: readonly DamagedPeriod[],
): Problem {
  const { problem } = hold;
  let { subject } = problem;
  const siblings = all.filter((it) => idOf(it) === idOf(hold));
  // Another subject gives each further mass change its own alert.
  const earlier = siblings.indexOf(hold);
  if (earlier > 0) subject += earlier === 1 ? " again" : ` again ${earlier}`;
  const described = { ...hold, problem: { ...problem, message: messageOf(hold) } };
  const guide = guideHold(described, siblings, damaged);
  return { kind: problem.kind, subject, ...guide, marks: listMarks(hold) };
}

function answerIdOf(hold: Hold): string {
  return hold.scope === undefined ? idOf(hold) : `${idOf(hold)} ${hold.scope}`;
}

function idOf({ problem: { kind, subject } }: Hold): string {
  return `${kind} ${subject}`;
}
