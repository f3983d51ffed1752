/**
 * `zs3 check`: verifies a store at a limited read rate, shows the progress and prints a summary. It
 * saves checkpoints so that an interrupted check can resume.
 */

import type { Clock } from "../../base/async/clock.ts";
import { LIMITS } from "../../base/limits.ts";
import { Account, type AccountReport, describeCounts } from "../../jobs/account.ts";
import {
  type Checkable,
  type CheckPoint,
  type CheckProblem,
  type CheckSummary,
  describeDiskTotals,
} from "../../jobs/maintenance/check.ts";
import {
  CHECK_FORMAT,
  CHECK_SAVE_INTERVAL_MS,
  type CheckState,
  type CheckStateFile,
} from "../../jobs/maintenance/check_state.ts";
import { type CheckRun, runCheck } from "../../jobs/maintenance/run_check.ts";
import { count } from "../../base/quantities.ts";
import { oneLine } from "../../base/one_line.ts";
import type { ProgressBar } from "../../base/progress_bar.ts";
import type { ReadRateLimiter } from "../../base/async/read_rate_limiter.ts";
import type { Print } from "../print.ts";

export interface CheckOptions extends Pick<CheckRun, "damaged" | "checkKey"> {
  readonly bar: ProgressBar;
  readonly print: Print;
  readonly pace: ReadRateLimiter;
  readonly clock: Clock;
  readonly state: CheckStateFile;
  /** The signal that interrupts the check. */
  readonly stop: AbortSignal;
  readonly dataDir: string;
  readonly isRepair: boolean;
  readonly isRestart: boolean;
  /** Whether to print only the JSON report. */
  readonly isJson: boolean;
  /** Writes the JSON report to the `--report` file, if there is one. */
  readonly writeReport?: ((text: string) => Promise<void>) | undefined;
}

/** The output of `--json` and `--report`. Existing fields are stable, and new ones may be added. */
export interface CheckReport {
  readonly format: typeof CHECK_FORMAT;
  readonly dataDir: string;
  /** The start time in ISO 8601 format. */
  readonly started: string;
  readonly ended: string;
  readonly isRepair: boolean;
  /** False if the check was interrupted, in which case there is no summary. */
  readonly isComplete: boolean;
  /** Whether the check completed, found no problems and verified every item. */
  readonly isSound: boolean;
  readonly summary: CheckSummary | undefined;
  readonly account: AccountReport;
  readonly problemCount: number;
  readonly repairedCount: number;
  /** The first `LIMITS.checkProblemsMax` problems. */
  readonly problems: readonly CheckProblem[];
}

/**
 * Prints each problem and a summary. Returns the exit code, which is 1 if the check was interrupted
 * or left a problem unrepaired.
 */
export async function checkStore(store: Checkable, options: CheckOptions): Promise<number> {
  return await new Check(store, options).run();
}

class Check {
  readonly #store: Checkable;
  readonly #options: CheckOptions;
  #state: CheckState;
  #account: Account;
  /** The state at the latest checkpoint. Later findings are made again after an interruption. */
  #checkpoint: CheckState | undefined;
  #savedAtMs = -Infinity;

  constructor(store: Checkable, options: CheckOptions) {
    this.#store = store;
    this.#options = options;
    this.#state = {
      format: CHECK_FORMAT,
      isRepair: options.isRepair,
      startedMs: options.clock.now(),
      point: undefined,
      problemCount: 0,
      repairedCount: 0,
      problems: [],
    };
    this.#account = new Account((line) => this.#printLine(line));
  }

  async run(): Promise<number> {
    const { state, stop } = this.#options;
    this.#resume();
    let summary: CheckSummary | undefined;
    try {
      summary = await this.#check();
      this.#clearCheckpoint();
    } catch (error) {
      if (!stop.aborted || error !== stop.reason) throw error;
      if (this.#checkpoint !== undefined) state.save(this.#checkpoint);
    }
    this.#options.bar.erase();
    return await this.#end(summary);
  }

  /** Clears the checkpoint. The state file is retained only if unrepaired problems remain. */
  #clearCheckpoint(): void {
    const { state, clock } = this.#options;
    const { problemCount, repairedCount } = this.#state;
    if (problemCount === repairedCount) return state.remove();
    state.save({
      ...this.#state,
      point: undefined,
      account: this.#account.toJSON(),
      endedMs: clock.now(),
    });
  }

  /** Resumes an interrupted check, provided that it had the same `--repair` setting. */
  #resume(): void {
    const { state, isRestart, isRepair } = this.#options;
    const found = isRestart ? undefined : state.find();
    if (found?.point === undefined || found.isRepair !== isRepair) return;
    if (found.account === undefined) {
      return this.#printLine(
        "starting over, because an earlier release did not record what its interrupted check verified",
      );
    }
    this.#state = found;
    this.#account = new Account((line) => this.#printLine(line), found.account);
    const since = new Date(found.startedMs).toISOString();
    this.#printLine(`resuming the check that began at ${since} (use --restart to start over)`);
    for (const problem of found.problems) this.#printLine(problemText(problem));
  }

  #printLine(line: string): void {
    const { bar, isJson, print } = this.#options;
    if (isJson) return;
    bar.erase();
    print(line);
  }

  #check(): Promise<CheckSummary> {
    const { bar, isJson, pace, stop, damaged, checkKey } = this.#options;
    return runCheck(this.#store, {
      purpose: "check",
      account: this.#account,
      damaged,
      checkKey,
      from: this.#state.point,
      progress: (done, total, subject) => {
        stop.throwIfAborted();
        if (!isJson) bar.show({ done, total }, oneLine(subject));
      },
      onProblem: (problem, isRecorded) => this.#recordProblem(problem, isRecorded),
      pace: async (bytes) => {
        await pace.spend(bytes, stop);
        stop.throwIfAborted();
      },
      passed: (point) => this.#passed(point),
    });
  }

  #recordProblem(problem: CheckProblem, isTracked: boolean): void {
    const state = this.#state;
    state.problemCount++;
    if (problem.isRepaired) {
      state.repairedCount++;
      this.#printLine(problemText(problem));
    }
    if (problem.isForeign) state.foreignCount = (state.foreignCount ?? 0) + 1;
    if (state.problems.length >= LIMITS.checkProblemsMax) return;
    if (isTracked) (state.tracked ??= []).push(state.problems.length);
    state.problems.push(problem);
  }

  #passed(point: CheckPoint): void {
    const { clock, state } = this.#options;
    const { problems, tracked = [] } = this.#state;
    const lists = {
      problems: [...problems],
      tracked: [...tracked],
      account: this.#account.toJSON(),
    };
    this.#checkpoint = { ...this.#state, ...lists, point };
    const now = clock.now();
    if (now - this.#savedAtMs < CHECK_SAVE_INTERVAL_MS) return;
    this.#savedAtMs = now;
    state.save(this.#checkpoint);
  }

  async #end(summary: CheckSummary | undefined): Promise<number> {
    const { clock, dataDir, isJson, print, writeReport } = this.#options;
    const { startedMs, isRepair, problemCount, repairedCount, problems } = this.#state;
    const account = this.#account.toJSON();
    const isSound = summary !== undefined && problemCount === 0 && account.notVerified === 0;
    const report: CheckReport = {
      format: CHECK_FORMAT,
      dataDir,
      started: new Date(startedMs).toISOString(),
      ended: new Date(clock.now()).toISOString(),
      isRepair,
      isComplete: summary !== undefined,
      isSound,
      summary,
      account,
      problemCount,
      repairedCount,
      problems,
    };
    const text = JSON.stringify(report, undefined, 2);
    await writeReport?.(`${text}\n`);
    if (summary?.kind === "content") {
      for (const line of describeDiskTotals(summary.disks)) this.#printLine(line);
    }
    print(isJson ? text : this.#outcome(summary));
    return summary === undefined ? 1 : this.#account.exitCode;
  }

  #outcome(summary: CheckSummary | undefined): string {
    if (summary === undefined) {
      return `interrupted (so far ${
        describeCounts(this.#account.counts)
      }): the next check resumes here`;
    }
    const { repairedCount } = this.#state;
    const repairs = repairedCount === 0 ? "" : `, and repaired ${count(repairedCount, "problem")}`;
    return this.#account.summarize(`checked ${summaryText(summary)}${repairs}`);
  }
}

function problemText({ subject, what, isRepaired }: CheckProblem): string {
  return oneLine(`${subject}: ${what}${isRepaired ? " (repaired)" : ""}`);
}

function summaryText(summary: CheckSummary): string {
  switch (summary.kind) {
    case "files": {
      const unrecorded = summary.unrecorded === 0
        ? ""
        : `, and found ${count(summary.unrecorded, "file")} added outside zs3`;
      const unread = summary.unreadBytes === 0
        ? ""
        : `, without reading ${count(summary.unreadBytes, "more byte")}`;
      return `${count(summary.objects, "object")} of ${count(summary.bytes, "byte")} in ` +
        count(summary.buckets, "bucket") + unread + unrecorded;
    }
    case "content": {
      const blocks = `${count(summary.blocks, "block")} of ${count(summary.bytes, "byte")}`;
      if (summary.hasOnlyBlocks) {
        return `${blocks} on this node, but not the objects in PostgreSQL, which zs3 scrub checks`;
      }
      const elsewhere = summary.blocksElsewhere === 0
        ? ""
        : `, which refer to ${count(summary.blocksElsewhere, "block")} that this node doesn't hold`;
      return `${blocks} and ${count(summary.records, "record")}${elsewhere}`;
    }
  }
}
