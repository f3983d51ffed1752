/**
 * `zs3 check`: verifies a store at a limited read rate, shows the progress and prints a summary. It
 * saves checkpoints so that an interrupted check can resume.
 */

import type { Clock } from "../../base/async/clock.ts";
import { LIMITS } from "../../base/limits.ts";
import {
  type Checkable,
  type CheckPoint,
  type CheckProblem,
  type CheckSummary,
  type CheckWatch,
  reasonOf,
} from "../../jobs/maintenance/check.ts";
import {
  CHECK_FORMAT,
  CHECK_SAVE_INTERVAL_MS,
  type CheckState,
  type CheckStateFile,
} from "../../jobs/maintenance/check_state.ts";
import type { DamagedObjects } from "../../store/damaged_objects.ts";
import { count } from "../../base/quantities.ts";
import { oneLine } from "../../base/one_line.ts";
import type { ProgressBar } from "../../base/progress_bar.ts";
import type { ReadRateLimiter } from "../../base/async/read_rate_limiter.ts";

export interface CheckOptions {
  readonly bar: ProgressBar;
  readonly print: (line: string) => void;
  readonly pace: ReadRateLimiter;
  readonly clock: Clock;
  readonly state: CheckStateFile;
  /** Receives the damaged objects, so that the server refuses to serve them and repairs them. */
  readonly damaged?: Pick<DamagedObjects, "add">;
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
  /** Whether the check completed and found no problems. */
  readonly isSound: boolean;
  readonly summary: CheckSummary | undefined;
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
  }

  async run(): Promise<number> {
    const { state, stop } = this.#options;
    this.#resume();
    let summary: CheckSummary | undefined;
    try {
      summary = await this.#store.check(this.#watch(), this.#state.point);
      this.#clearCheckpoint();
    } catch (error) {
      if (!stop.aborted || error !== stop.reason) throw error;
      state.save(this.#state);
    }
    this.#options.bar.erase();
    return await this.#end(summary);
  }

  /** Clears the checkpoint. The state file is retained only if unrepaired problems remain. */
  #clearCheckpoint(): void {
    const { state, clock } = this.#options;
    const { problemCount, repairedCount } = this.#state;
    if (problemCount === repairedCount) return state.remove();
    state.save({ ...this.#state, point: undefined, endedMs: clock.now() });
  }

  /** Resumes an interrupted check, provided that it had the same `--repair` setting. */
  #resume(): void {
    const { state, isRestart, isRepair, isJson, print } = this.#options;
    const found = isRestart ? undefined : state.find();
    if (found?.point === undefined || found.isRepair !== isRepair) return;
    this.#state = found;
    if (isJson) return;
    const since = new Date(found.startedMs).toISOString();
    print(`resuming the check that began at ${since} (use --restart to start over)`);
    for (const problem of found.problems) print(problemText(problem));
  }

  #watch(): CheckWatch {
    const { bar, print, isJson, pace, stop, damaged } = this.#options;
    return {
      progress: (done, total, subject) => {
        stop.throwIfAborted();
        if (!isJson) bar.show({ done, total }, oneLine(subject));
      },
      problem: (problem, object) => {
        if (object !== undefined) damaged?.add(object, reasonOf(problem));
        this.#recordProblem(problem, object !== undefined && damaged !== undefined);
        if (isJson) return;
        bar.erase();
        print(problemText(problem));
      },
      pace: async (bytes) => {
        await pace.spend(bytes, stop);
        stop.throwIfAborted();
      },
      passed: (point) => this.#passed(point),
    };
  }

  #recordProblem(problem: CheckProblem, isTracked: boolean): void {
    const state = this.#state;
    state.problemCount++;
    if (problem.isRepaired) state.repairedCount++;
    if (state.problems.length >= LIMITS.checkProblemsMax) return;
    if (isTracked) (state.tracked ??= []).push(state.problems.length);
    state.problems.push(problem);
  }

  #passed(point: CheckPoint): void {
    const { clock, state } = this.#options;
    this.#state.point = point;
    const now = clock.now();
    if (now - this.#savedAtMs < CHECK_SAVE_INTERVAL_MS) return;
    this.#savedAtMs = now;
    state.save(this.#state);
  }

  async #end(summary: CheckSummary | undefined): Promise<number> {
    const { clock, dataDir, isJson, print, writeReport } = this.#options;
    const { startedMs, isRepair, problemCount, repairedCount, problems } = this.#state;
    const isSound = summary !== undefined && problemCount === 0;
    const report: CheckReport = {
      format: CHECK_FORMAT,
      dataDir,
      started: new Date(startedMs).toISOString(),
      ended: new Date(clock.now()).toISOString(),
      isRepair,
      isComplete: summary !== undefined,
      isSound,
      summary,
      problemCount,
      repairedCount,
      problems,
    };
    const text = JSON.stringify(report, undefined, 2);
    await writeReport?.(`${text}\n`);
    print(isJson ? text : this.#outcome(summary));
    return summary !== undefined && problemCount === repairedCount ? 0 : 1;
  }

  #outcome(summary: CheckSummary | undefined): string {
    const { problemCount, repairedCount } = this.#state;
    const problems = problemCount === 0
      ? "no problems"
      : `${count(problemCount, "problem")}, ${repairedCount} repaired`;
    return summary === undefined
      ? `interrupted, ${problems} so far: the next check resumes here`
      : `checked ${summaryText(summary)}: ${problems}`;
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
        : `, and ${count(summary.unrecorded, "file")} added outside zs3`;
      return `${count(summary.objects, "object")} of ${count(summary.bytes, "byte")} in ` +
        count(summary.buckets, "bucket") + unrecorded;
    }
    case "content": {
      const elsewhere = summary.blocksElsewhere === 0
        ? ""
        : `, which refer to ${count(summary.blocksElsewhere, "block")} that this node doesn't hold`;
      return `${count(summary.blocks, "block")} of ${count(summary.bytes, "byte")} and ` +
        count(summary.records, "record") + elsewhere;
    }
  }
}
