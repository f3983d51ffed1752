/**
 * The one record of what this server's clock has done: whether it has gone back, and when it has
 * jumped. Every rule about age asks it, and so does the past of the copies.
 */

import { acceptCommand, type Answer, isAnswered } from "../../base/answer.ts";
import { KeyedQueue } from "../../base/async/keyed_queue.ts";
import type { Timers } from "../../base/async/timers.ts";
import { advise, type Problem } from "../../base/problem.ts";
import { DAY_MS, formatDuration } from "../../base/quantities.ts";
import { systemReason } from "../../base/start_error.ts";
import type { Ages } from "./ages.ts";
import { type ClockRecord, loadRecord, newRecord, saveRecord } from "./clock_record.ts";
import {
  acceptClock,
  type ClockSequence,
  endSpans,
  findUnansweredMs,
  observeClock,
  type Span,
} from "./clock_sequence.ts";
import { describeLocks, type MisdatedLocks } from "./misdated_locks.ts";
import {
  acceptDates,
  addJump,
  addLate,
  ageFrom,
  listUnset,
  markSet,
  type WrongDates,
} from "./wrong_dates.ts";

export interface ServerClockOptions {
  readonly timers: Timers;
  /** The file of the record. Without it, the record is kept only in memory. */
  readonly path?: string;
  /** Returns the machine's uptime. Unlike `Timers.elapsed`, it advances during a suspension. */
  readonly readUptimeMs?: () => number;
}

/** The age at which the stored reading is renewed after a write. See the margin of a late span. */
const STORE_INTERVAL_MS = 600_000;
const UNSEARCHED_MAX = 200;

export class ServerClock implements AsyncDisposable {
  readonly #options: ServerClockOptions;
  readonly #saves = new KeyedQueue();
  #record: ClockRecord;
  /** The elapsed time and the uptime of the last reading. */
  #observedMs: number;
  #uptimeMs: number;
  /** The first reading since the server started, or since the clock was last corrected. */
  #steadyMs: number;
  /** Whether the clock has jumped forward since the server started. */
  #hasJumped = false;
  /** The elapsed time of the last save. */
  #savedMs = 0;
  /** Whether the file lacks more than the latest reading. */
  #isChanged = false;
  /** The wrong dates that the next start would know. */
  #savedDates: WrongDates;
  /** The reason why later wrong dates could not be saved. */
  #saveFailure: string | undefined;

  constructor(options: ServerClockOptions) {
    const { timers, path } = options;
    this.#options = options;
    this.#observedMs = timers.elapsed();
    this.#uptimeMs = options.readUptimeMs?.() ?? 0;
    this.#steadyMs = timers.now();
    this.#record = path === undefined
      ? newRecord(this.#steadyMs)
      : loadRecord(path, this.#steadyMs);
    this.#savedDates = this.#record.dates;
    this.#resume(this.#record.sequence);
  }

  get sequence(): ClockSequence {
    return this.#observe().sequence;
  }

  get unsearched(): readonly Span[] {
    return this.#observe().unsearched;
  }

  readAges(): Ages {
    // The time is read first, so that the record knows of any jump that it includes.
    const nowMs = this.#options.timers.now();
    const { sequence, dates } = this.#observe();
    const behindMs = findUnansweredMs(sequence) ?? 0;
    // A step back undoes the part of a jump that lies beyond it.
    const jumps = behindMs > 0
      ? endSpans(dates.jumps, sequence.behind?.steadyMs ?? nowMs)
      : dates.jumps;
    const corrected = { ...dates, jumps };
    return { nowMs, isHeld: false, ageFrom: (ms) => ageFrom(corrected, ms, behindMs) };
  }

  /** Continues the sequence that the copies have stored, unless that would hide a step back. */
  adopt(stored: ClockSequence): void {
    const { isBehind, nowMs } = this.sequence;
    if (!isBehind || stored.nowMs > nowMs) this.#resume(stored);
  }

  /** Ends the problems that the answer selects, and returns them. */
  accept(answer: Answer): Problem[] {
    const ended = this.listProblems().filter((problem) => isAnswered(problem, answer));
    const { locks, isLost = false } = this.#record;
    this.#change({
      locks: locks.filter((it) => !isAnswered(describeLocks(it), answer)),
      isLost: isLost && !isAnswered({ kind: "clock-record-lost", subject: "" }, answer),
    });
    if (isAnswered({ kind: "clock-behind", subject: "" }, answer)) this.#acceptReading();
    return ended;
  }

  /** Records the result of a search of these spans. */
  noteLocks(searched: readonly Span[], found: readonly MisdatedLocks[]): void {
    const { unsearched, locks } = this.#record;
    const others = locks.filter(({ bucket }) => !found.some((it) => it.bucket === bucket));
    const sums = found.map((it) => ({
      ...it,
      versions: it.versions + (locks.find(({ bucket }) => bucket === it.bucket)?.versions ?? 0),
    }));
    this.#change({
      unsearched: unsearched.filter((span) => !searched.includes(span)),
      locks: [...others, ...sums],
    });
  }

  /** Lists the problems that `accept` ends. */
  listProblems(): Problem[] {
    const { sequence, locks, isLost } = this.#observe();
    const behindMs = findUnansweredMs(sequence);
    const problems = locks.map(describeLocks);
    if (isLost) {
      problems.push({
        kind: "clock-record-lost",
        subject: "",
        message:
          "the record of wrong clocks, .index/clock.json, was damaged or unreadable, so everything that was written earlier ages again from zero",
        actions: advise([
          "Check the disk and the clock, and then run",
          acceptCommand("clock-record-lost"),
        ]),
      });
    }
    if (behindMs === undefined) return problems;
    return [...problems, {
      kind: "clock-behind",
      subject: "",
      message: `the clock went back by ${formatDuration(behindMs)}, which delays expiry`,
      actions: advise("Set the clock", ["If it is right now, run", acceptCommand("clock-behind")]),
    }];
  }

  findSaveProblem(): Problem | undefined {
    if (this.#saveFailure === undefined) return undefined;
    return {
      kind: "clock-record-unsaved",
      subject: "",
      message:
        `the clock was wrong, and that cannot be recorded in .index/clock.json: ${this.#saveFailure}`,
      actions: advise("Remove that cause before you restart the server"),
    };
  }

  /**
   * Takes a reading, and saves what it has shown. The reading itself is saved only if `isBusy`, so
   * that an idle disk can sleep. After a failure, the next call tries again.
   */
  async maintain(isBusy: boolean): Promise<void> {
    this.#observe();
    const isStale = this.#observedMs - this.#savedMs >= STORE_INTERVAL_MS;
    if (this.#isChanged || (isBusy && isStale)) await this.#save();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#save();
  }

  /** Takes the present reading as right. */
  #acceptReading(): void {
    const { sequence, dates } = this.#observe();
    if (!sequence.isBehind) return;
    const nowMs = this.#steadyMs = this.#options.timers.now();
    const accepted = acceptClock(sequence, nowMs);
    this.#change({
      sequence: accepted,
      dates: acceptDates(dates, accepted.setBackMs ?? nowMs, nowMs),
    });
    if (findUnansweredMs(sequence) === undefined) return;
    // A date that was ahead is recognizable as wrong only if it is still in the future.
    this.#suspect([{ fromMs: nowMs + DAY_MS, untilMs: sequence.nowMs }]);
  }

  /** Continues a stored sequence. The time since then is a stop, which is not a jump. */
  #resume(stored: ClockSequence): void {
    this.#change({ sequence: observeClock(stored, this.#options.timers.now(), 0) });
    this.#observedMs = this.#options.timers.elapsed();
  }

  #observe(): ClockRecord {
    const { timers, readUptimeMs } = this.#options;
    const readMs = timers.now();
    const ranMs = Math.floor(timers.elapsed() - this.#observedMs);
    this.#observedMs += ranMs;
    const old = this.#record.sequence;
    const sequence = observeClock(old, readMs, ranMs);
    this.#record = { ...this.#record, sequence };
    const { dates } = this.#record;
    const unset = listUnset(dates);
    const behindMs = findUnansweredMs(sequence);
    if (behindMs !== undefined) {
      const later = addLate(dates, { fromMs: readMs - ranMs, untilMs: readMs }, behindMs);
      this.#isChanged ||= listUnset(later).length !== unset.length;
      this.#record = { ...this.#record, dates: later };
    } else if (unset.length > 0) {
      this.#change({ dates: markSet(dates, readMs) });
      this.#suspect(unset);
      this.#steadyMs = readMs;
    }
    if (readUptimeMs === undefined || ranMs > 0 || readMs - old.nowMs > DAY_MS) {
      const uptimeMs = readUptimeMs?.() ?? 0;
      this.#noteJump(old.nowMs + Math.max(ranMs, uptimeMs - this.#uptimeMs), readMs);
      this.#uptimeMs = uptimeMs;
    }
    return this.#record;
  }

  #noteJump(expectedMs: number, readMs: number): void {
    if (readMs - expectedMs <= DAY_MS) return;
    this.#change({ dates: addJump(this.#record.dates, { fromMs: expectedMs, untilMs: readMs }) });
    // The first jump has set the clock, so a later one follows a pause of a virtual machine.
    if (!this.#hasJumped) this.#suspect([{ fromMs: this.#steadyMs, untilMs: expectedMs }]);
    this.#hasJumped = true;
  }

  #suspect(spans: readonly Span[]): void {
    const added = spans.filter(({ fromMs, untilMs }) => fromMs <= untilMs);
    this.#change({ unsearched: [...this.#record.unsearched, ...added].slice(-UNSEARCHED_MAX) });
  }

  #change(fields: Partial<ClockRecord>): void {
    this.#record = { ...this.#record, ...fields };
    this.#isChanged = true;
  }

  async #save(): Promise<void> {
    const { path } = this.#options;
    if (path === undefined) return;
    await this.#saves.run("", async () => {
      const record = this.#observe();
      const hasNewDates = record.dates !== this.#savedDates;
      this.#isChanged = false;
      this.#savedMs = this.#observedMs;
      try {
        await saveRecord(path, record, hasNewDates);
        this.#savedDates = record.dates;
        this.#saveFailure = undefined;
      } catch (error) {
        this.#isChanged = true;
        if (hasNewDates) this.#saveFailure = systemReason(error);
      }
    });
  }
}
