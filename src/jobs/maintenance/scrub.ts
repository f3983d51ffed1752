/**
 * The background job that periodically reads all stored data. It saves its position in
 * `.index/scrub.json`, and resumes there after a restart.
 */

import type { Timers } from "../../base/async/timers.ts";
import type { Log } from "../../base/log.ts";
import { count } from "../../base/quantities.ts";
import { advise, type Problem } from "../../base/problem.ts";
import type { KeyCheck } from "../../store/encryption/key_file.ts";
import { Account, type AccountReport } from "../account.ts";
import type { Pass } from "../scheduler.ts";
import { runCheck } from "./run_check.ts";
import type { CheckPoint, CheckProblem, CheckWatch } from "./check.ts";
import { CHECK_FORMAT, CHECK_SAVE_INTERVAL_MS, CheckStateFile } from "./check_state.ts";
import type { Integrity, PassStatus, ScrubStatus } from "./integrity.ts";
import { admits, type DailyWindow, isOpen, lastOpeningMs, nextOpeningMs } from "../daily_window.ts";
import { statePath } from "../../base/disk/state_names.ts";

const SCRUB_RETRY_MS = 60_000; // the wait before a failed pass resumes
const CLOCK_WAIT_MS = 3_600_000; // the time after a start within which a late clock is usually set
const SCRUB_ITEMS_SHOWN_MAX = 20; // items of a pass that its state and status name

export interface ScrubOptions {
  readonly integrity: Pick<Integrity, "check" | "damaged">;
  readonly dataDir: string;
  readonly checkKey?: KeyCheck;
  /** The time between the starts of two passes, or Infinity to run only on request. */
  readonly intervalMs: number;
  /** The time of day at which a scheduled pass starts, and outside which it pauses. */
  readonly window?: DailyWindow | undefined;
  readonly createPace: (signal: AbortSignal) => CheckWatch["pace"];
  readonly timers: Timers;
  readonly log: Log;
}

interface PassState {
  readonly startedMs: number;
  bytes: number;
  found: number;
  /** The number of problems that no repair will address, and the first of them. */
  unrepairable: number;
  firstUnrepairable?: string;
  point?: CheckPoint | undefined;
  /** The account up to `point`. Release 0.3.0 kept none. */
  account?: AccountReport;
  percent: number;
  /** Whether the schedule started the pass. A requested pass ignores the window. */
  isScheduled?: boolean;
}

/** Interrupts a pass between two objects. */
class WindowClosed extends Error {}

interface ScrubState {
  readonly format: typeof CHECK_FORMAT;
  running?: PassState | undefined;
  last?: PassState & { readonly endedMs: number };
}

export class Scrub {
  readonly #options: ScrubOptions;
  readonly #file: CheckStateFile<ScrubState>;
  readonly #state: ScrubState;
  /** The creation time of the oldest bucket, from which the first pass is scheduled. */
  #firstDataMs: number | undefined;
  /** The elapsed time at which the server started. */
  readonly #openedMs: number;
  #savedMs = -Infinity;
  #retryMs = -Infinity;
  /** The error that interrupted the running pass, until the pass gets further. */
  #failure: string | undefined;

  constructor(options: ScrubOptions) {
    this.#options = options;
    this.#openedMs = options.timers.elapsed();
    this.#file = new CheckStateFile(statePath(options.dataDir, "scrub.json"), "scrub.json");
    this.#state = this.#file.find() ?? { format: CHECK_FORMAT };
    const { running } = this.#state;
    // Without an account it is unknown what the pass has verified, so the pass starts over.
    if (running?.account === undefined) this.#state.running &&= newPass(options.timers.now());
  }

  /** Makes a pass due now. Returns false if one is already in progress. */
  start(): boolean {
    this.#retryMs = -Infinity;
    if (this.#state.running !== undefined) {
      this.#state.running.isScheduled = false;
      return false;
    }
    this.#state.running = newPass(this.#options.timers.now());
    return true;
  }

  /** Starts or resumes a pass if one is due, and resolves when it has ended. */
  async run({ signal, listBuckets, report }: Pass): Promise<void> {
    const { timers, window } = this.#options;
    if (timers.elapsed() < this.#retryMs) return;
    this.#firstDataMs ??= (await listBuckets())
      .reduce((first, { createdMs }) => Math.min(first, createdMs), timers.now());
    if (admits(window, this.#dueMs, timers.now())) {
      this.#state.running ??= { ...newPass(timers.now()), isScheduled: true };
    }
    const { running } = this.#state;
    if (running === undefined || this.#isPaused(running)) return;
    const account = new Account(undefined, running.account);
    try {
      await this.#check(running, account, signal, report);
      const endedMs = timers.now();
      this.#state.last = { ...running, account: shortened(account), point: undefined, endedMs };
      this.#failure = undefined;
      this.#state.running = undefined;
    } catch (error) {
      if (error instanceof WindowClosed) return;
      this.#retryMs = timers.elapsed() + SCRUB_RETRY_MS;
      this.#failure = `the scrub was interrupted by an error and will be retried: ${error}`;
      throw error;
    } finally {
      this.#save(report);
    }
  }

  status(): Pick<ScrubStatus, "running" | "lastPass" | "nextPass"> {
    const { running, last } = this.#state;
    const { window } = this.#options;
    const isScheduled = running === undefined && Number.isFinite(this.#dueMs);
    return {
      running: running ? { ...passStatus(running), percent: running.percent } : null,
      lastPass: last ? { ...passStatus(last), ended: new Date(last.endedMs).toISOString() } : null,
      nextPass: isScheduled
        ? new Date(window ? nextOpeningMs(window, this.#dueMs) : this.#dueMs).toISOString()
        : null,
    };
  }

  /** Returns the problems that the repair job cannot address. */
  listProblems(): Problem[] {
    const { running, last } = this.#state;
    const pass = running?.unrepairable ? running : last;
    const failures = this.#failure === undefined ? [] : [{
      kind: "scrub-interrupted" as const,
      subject: "",
      message: this.#failure,
      actions: advise("Remove that cause, and the scrub resumes by itself"),
    }];
    if (!pass?.unrepairable) return failures;
    const others = pass.unrepairable - 1;
    const more = others > 0 ? ` (and ${count(others, "other problem")})` : "";
    return [...failures, {
      kind: "scrub-finding",
      subject: "",
      message: `the scrub found a problem with ${pass.firstUnrepairable}${more}`,
      actions: advise(["After you fix it, run", "zs3 scrub"]),
    }];
  }

  #isPaused({ isScheduled }: PassState): boolean {
    const { window, timers } = this.#options;
    return isScheduled === true && window !== undefined && !isOpen(window, timers.now());
  }

  get #dueMs(): number {
    const { window, timers } = this.#options;
    const { last } = this.#state;
    // A pass starts a moment after its window opens, which must not delay the next one by a day.
    const lastMs = last?.isScheduled && window
      ? lastOpeningMs(window, last.startedMs)
      : last?.startedMs;
    const fromMs = lastMs ?? this.#firstDataMs ?? timers.now();
    const { intervalMs } = this.#options;
    if (fromMs <= timers.now() + CLOCK_WAIT_MS || intervalMs === Infinity) {
      return fromMs + intervalMs;
    }
    // A time in the future must not postpone the pass, unless the clock is only late after a boot.
    return timers.now() - (timers.elapsed() - this.#openedMs) + Math.min(intervalMs, CLOCK_WAIT_MS);
  }

  #check(
    pass: PassState,
    account: Account,
    signal: AbortSignal,
    report: Pass["report"],
  ): Promise<unknown> {
    const { integrity, createPace, timers, checkKey } = this.#options;
    const pace = createPace(signal);
    return runCheck(integrity, {
      purpose: "scrub",
      account,
      checkKey,
      damaged: integrity.damaged,
      from: pass.point,
      progress: (done, total) => {
        pass.percent = total > 0 ? Math.min(99, Math.floor(100 * done / total)) : 0;
      },
      onProblem: (problem, isRecorded) =>
        this.#recordProblem(pass, problem, isRecorded || problem.isTracked === true),
      pace: (bytes) => {
        pass.bytes += bytes;
        return pace(bytes);
      },
      passed: (point) => {
        pass.point = point;
        pass.account = shortened(account);
        this.#failure = undefined;
        if (timers.elapsed() - this.#savedMs >= CHECK_SAVE_INTERVAL_MS) this.#save(report);
        if (this.#isPaused(pass)) throw new WindowClosed();
      },
    });
  }

  #recordProblem(
    pass: PassState,
    { subject, what, isRepaired }: CheckProblem,
    isTracked: boolean,
  ): void {
    pass.found++;
    this.#options.log.notice(`scrub: ${subject}: ${what}${isRepaired ? " (repaired)" : ""}`);
    if (isRepaired || isTracked) return;
    pass.unrepairable++;
    pass.firstUnrepairable ??= `${subject}: ${what}`;
  }

  /** Saves the state. A full or read-only disk does not stop the pass. */
  #save(report: Pass["report"]): void {
    this.#savedMs = this.#options.timers.elapsed();
    try {
      this.#file.save(this.#state);
    } catch (error) {
      report(`the position cannot be saved: ${error}`);
    }
  }
}

function newPass(startedMs: number): PassState {
  const account = new Account().toJSON();
  return { startedMs, bytes: 0, found: 0, unrepairable: 0, account, percent: 0 };
}

function shortened(account: Account): AccountReport {
  const { items, ...counts } = account.toJSON();
  return { ...counts, items: items.slice(0, SCRUB_ITEMS_SHOWN_MAX) };
}

function passStatus({ startedMs, bytes, found, account }: PassState): PassStatus {
  return { started: new Date(startedMs).toISOString(), bytes, found, account: account ?? null };
}
