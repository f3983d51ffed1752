/**
 * Sends a message when the problems of `zs3 status` change, and a heartbeat while there are none.
 *
 * Every node of a cluster tracks the problems that the nodes share, but only one sends them. That
 * needs no shared state, which would be unavailable just when an alert matters most.
 */

import { type Background, storeBackground } from "../../base/async/background.ts";
import type { Timers } from "../../base/async/timers.ts";
import type { Log } from "../../base/log.ts";
import { count } from "../../base/quantities.ts";
import { advise, type Problem } from "../../base/problem.ts";
import { CHECK_FORMAT, CheckStateFile } from "../maintenance/check_state.ts";
import { describeForAlert, formatAppeared, formatSummaries } from "./alert_text.ts";
import { sendAlert, sendHeartbeat } from "./monitor_client.ts";
import {
  type ProblemChanges,
  type TrackedProblem,
  trackProblems,
  withoutOldIds,
} from "./problem_tracker.ts";
import { statePath } from "../../base/disk/state_names.ts";

export const ALERT_CHECK_MS = 30_000;
export const HEARTBEAT_MS = 120_000;
/** The undelivered messages that are retained. The oldest are dropped first. */
const WAITING_MESSAGES_MAX = 100;
const MESSAGES = [["resolved", "resolved", formatSummaries], [
  "appeared",
  "needs attention",
  formatAppeared,
]] as const;

/** The problems of one moment. */
export interface Observation {
  /** The problems that only this server knows. */
  readonly own: readonly Problem[];
  /** The problems that every node of the cluster reports. */
  readonly shared: readonly Problem[];
  /** Whether this node sends the messages about `shared`. */
  readonly isSpeaker: boolean;
}

export interface AlertsOptions {
  readonly alertUrl: string | undefined;
  readonly heartbeatUrl: string | undefined;
  /** The name of this server in messages. */
  readonly name: string;
  readonly dataDir: string;
  readonly observe: () => Promise<Observation>;
  readonly timers: Timers;
  readonly log: Log;
}

interface AlertState {
  readonly format: typeof CHECK_FORMAT;
  readonly own: TrackedProblem[];
  readonly shared: TrackedProblem[];
  readonly waiting: string[];
}

export class Alerts implements AsyncDisposable {
  readonly #options: AlertsOptions;
  readonly #background: Background;
  /** The state survives a restart, so that no problem is announced twice or left unresolved. */
  readonly #file: CheckStateFile<AlertState>;
  readonly #state: AlertState;
  /** The problems that the waiting messages announce. They are not stored. */
  readonly #announced = new Map<string, Problem[]>();
  #savedText: string;
  #beatMs = -Infinity;
  #alertFailure: string | undefined;
  #heartbeatFailure: string | undefined;

  constructor(options: AlertsOptions) {
    this.#options = options;
    this.#background = storeBackground(options.timers, options.log);
    this.#file = new CheckStateFile(statePath(options.dataDir, "alerts.json"), "alerts.json");
    const { own = [], shared = [], waiting = [] } = this.#file.find() ?? {};
    this.#state = {
      format: CHECK_FORMAT,
      own: withoutOldIds(own),
      shared: withoutOldIds(shared),
      waiting,
    };
    this.#savedText = JSON.stringify(this.#state);
  }

  start(): void {
    const { alertUrl, heartbeatUrl, log } = this.#options;
    if (alertUrl === undefined && heartbeatUrl === undefined) return;
    this.#background.every("alerts", ALERT_CHECK_MS, async () => {
      await this.check();
      for (const { message } of this.listProblems()) log.loops?.noteError("alerts", message);
    });
  }

  /** Looks for problems once, and sends what is due. */
  async check(): Promise<void> {
    const { alertUrl, heartbeatUrl, observe, timers } = this.#options;
    const { own, shared } = this.#state;
    let isComplete = true;
    const now = await observe().catch((error): Observation => {
      isComplete = false;
      const message = `the status cannot be determined: ${error}`;
      return {
        own: [{
          kind: "status-unknown",
          subject: "",
          message,
          actions: advise(["Run", "zs3 status"]),
        }],
        shared: [],
        isSpeaker: false,
      };
    });
    if (this.#background.isStopping) return;
    if (alertUrl !== undefined) {
      const sharedChanges = trackProblems(shared, now.shared, timers.now(), isComplete);
      this.#enqueue([
        trackProblems(own, now.own, timers.now(), isComplete),
        ...now.isSpeaker ? [sharedChanges] : [],
      ], [...now.own, ...now.shared]);
      await this.#deliver(alertUrl);
    }
    const isWell = now.own.length + now.shared.length === 0 && this.#alertFailure === undefined;
    if (heartbeatUrl === undefined || !isWell || timers.elapsed() - this.#beatMs < HEARTBEAT_MS) {
      return;
    }
    this.#heartbeatFailure = await sendHeartbeat(heartbeatUrl, this.#background.signal);
    if (this.#heartbeatFailure === undefined) this.#beatMs = timers.elapsed();
  }

  /** Names the failed deliveries. They are not part of an `Observation`. */
  listProblems(): Problem[] {
    const waiting = count(this.#state.waiting.length, "alert");
    const problems: Problem[] = [];
    if (this.#alertFailure !== undefined) {
      problems.push({
        kind: "monitor-unreachable",
        subject: "--alert-url",
        message: `${waiting} cannot be delivered to --alert-url, because ${this.#alertFailure}`,
        actions: advise(["Check it with", "zs3 alert test"]),
      });
    }
    if (this.#heartbeatFailure !== undefined) {
      problems.push({
        kind: "monitor-unreachable",
        subject: "--heartbeat-url",
        message: `--heartbeat-url cannot be requested, because ${this.#heartbeatFailure}`,
        actions: advise("Check the URL and its service"),
      });
    }
    return problems;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#background[Symbol.asyncDispose]();
  }

  #enqueue(changes: readonly ProblemChanges[], present: readonly Problem[]): void {
    const { name, timers } = this.#options;
    const { waiting } = this.#state;
    const time = new Date(timers.now()).toISOString().slice(0, 16).replace("T", " ");
    for (const [kind, title, format] of MESSAGES) {
      const texts = changes.flatMap((change) => change[kind]);
      if (texts.length === 0) continue;
      const heading = `zs3 on ${name}: ${title} (${time} UTC)`;
      const message = format(heading, texts);
      waiting.push(message);
      this.#announced.set(message, present.filter((it) => texts.includes(describeForAlert(it))));
    }
    waiting.splice(0, waiting.length - WAITING_MESSAGES_MAX);
    for (const message of this.#announced.keys()) {
      if (!waiting.includes(message)) this.#announced.delete(message);
    }
  }

  async #deliver(url: string): Promise<void> {
    const { waiting } = this.#state;
    for (this.#save(); waiting[0] !== undefined; this.#save()) {
      const problems = this.#announced.get(waiting[0]);
      const failure = await sendAlert(url, waiting[0], this.#background.signal, problems);
      if (failure !== undefined && this.#alertFailure === undefined) {
        this.#options.log.notice(`an alert was not delivered and will be retried: ${failure}`);
      }
      this.#alertFailure = failure;
      if (failure !== undefined) return;
      waiting.shift();
    }
  }

  #save(): void {
    const text = JSON.stringify(this.#state);
    if (text === this.#savedText) return;
    try {
      this.#file.save(this.#state);
      this.#savedText = text;
    } catch {
      // The alert may be about this very disk, so it must be sent regardless.
    }
  }
}
