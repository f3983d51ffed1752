/** Schedules the restore drills, and adds their results to the reports of the targets. */

import { isDeepStrictEqual } from "node:util";
import { type Background, storeBackground } from "../../../base/async/background.ts";
import { advise, type Problem, reportProblems } from "../../../base/problem.ts";
import { count, formatDuration } from "../../../base/quantities.ts";
import { shell } from "../../../base/shell.ts";
import { admits, type DailyWindow, nextOpeningMs, windowFor } from "../../../jobs/daily_window.ts";
import type { BucketTarget } from "../targets/destination.ts";
import { listDeletedEntries } from "../targets/deleted_entries.ts";
import { targetIdOf } from "../targets/server_target.ts";
import { DRILL_OBJECTS_MAX, type DrillResult, runDrill } from "./drill.ts";
import { reasonOf } from "../sync/key_copier.ts";
import { Account } from "../../../jobs/account.ts";
import type { Finding } from "../../../jobs/finding.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { judgeCheck, judgeError, type Verdict } from "../targets/check.ts";
import {
  addChecks,
  changeProof,
  deleteProof,
  findLastCheck,
  loadProof,
  type Proof,
  proofNameOf,
  proofSince,
  type UnrestorableCopy,
} from "../targets/proof.ts";
import type { Sites, SitesOptions } from "../sites.ts";
import type { TargetReport } from "../sync/target_report.ts";

/** The delay of a target's first drill, and of the retry of one that reached no result. */
export const DRILL_RETRY_MS = 3_600_000;

export interface DrillSettings {
  /** The time between the drills of a target, or Infinity if they are off. */
  readonly intervalMs: number;
  readonly bytesMax: number;
}

export interface DrillsOptions extends Pick<SitesOptions, "store" | "timers" | "log"> {
  readonly sites: Pick<Sites, "open" | "proveState">;
  /** Selects the buckets and the server-wide targets that this node is responsible for. */
  readonly isOwn: (name: string) => boolean;
  readonly drill?: DrillSettings | undefined;
  /** The time of day for every drill of a target but its first. */
  readonly window?: DailyWindow | undefined;
}

/** Takes the place of a key in a failure. */
const STATE_NAME = "the users and settings";
const OFF: DrillSettings = { intervalMs: Infinity, bytesMax: 0 };

export class Drills implements AsyncDisposable {
  readonly #options: DrillsOptions;
  readonly #settings: DrillSettings;
  readonly #background: Background;
  /**
   * The time before which the stored proof need not be read again, by the name of the proof. An
   * entry becomes invalid when its target is added again, which changes `addedMs`, or when the
   * clock goes back before `readMs`.
   */
  readonly #schedule = new Map<string, Readonly<Record<"addedMs" | "readMs" | "dueMs", number>>>();
  #running: Promise<void> | undefined;

  constructor(options: DrillsOptions) {
    this.#options = options;
    this.#settings = options.drill ?? OFF;
    this.#background = storeBackground(options.timers, options.log);
  }

  /** Runs the drills that are due, one at a time. Never rejects, and need not be awaited. */
  update(active: readonly BucketTarget[]): Promise<void> {
    return this.#running ??= new Promise<void>((resolve) => {
      if (this.#background.isStopping) resolve();
      this.#background.run("restore drills", () => this.#runDue(active).finally(resolve));
    }).finally(() => this.#running = undefined);
  }

  /** Returns a function that adds the proof to reports. It reads each proof only once. */
  reporter(): (place: BucketTarget, report: TargetReport) => Promise<TargetReport> {
    const proofs = new Map<string, Proof>();
    return async ({ bucket, target }, report) => {
      const name = proofNameOf(bucket, target);
      const isFirst = !proofs.has(name);
      const proof = proofs.get(name) ?? await loadProof(this.#options.store, name);
      proofs.set(name, proof);
      const { provedMs } = proofSince(proof, target.addedMs, this.#options.timers.now());
      const failures = (proof.failures ?? []).filter((failure) => failure.bucket === bucket);
      if (isFirst && target.serverTargetId) {
        failures.push(...await this.#listDeletedFailures(bucket, target.serverTargetId));
      }
      const overdue = isFirst ? this.#findOverdue(proof, target.addedMs) : undefined;
      const subject = `${bucket} at ${target.url}`;
      const problemOf = (kind: Problem["kind"], text: string | undefined, lead: string) =>
        text === undefined ? [] : [{
          kind,
          subject,
          message: `the copy of ${subject} ${text}`,
          actions: advise([lead, verify]),
        }];
      const verify = shell`zs3 replication verify ${
        target.serverTargetId ? "--all" : bucket
      } --read`;
      const resend = "Damaged copies are sent again; then run";
      const problems = [
        ...problemOf("drill-failed", describeFailures(failures), resend),
        ...problemOf("drill-overdue", overdue, "Run"),
      ];
      return {
        ...report,
        provedAt: provedMs === undefined ? null : new Date(provedMs).toISOString(),
        lastCheck: findLastCheck(proof, { bucket, target }),
        hasFailedDrill: failures.length > 0,
        drillNote: proof.note,
        ...reportProblems(report.state === "off" ? [] : [...report.problemDetails, ...problems]),
      };
    };
  }

  /**
   * Withdraws the proof of a copy in which a restore has found losses. A drill then judges them.
   */
  async suspect(
    { bucket, target }: BucketTarget,
    reasons: ReadonlyMap<string, string>,
  ): Promise<void> {
    const name = proofNameOf(bucket, target);
    const found = Array.from(reasons, ([key, reason]) => ({ bucket, key, reason }));
    const [first] = found;
    const reason = first && `a restore could not read ${bucket}/${first.key}: ${first.reason}`;
    await changeProof(this.#options.store, name, (proof) => ({
      ...addChecks(proof, [{ bucket, target }], "restore", { result: "failed", reason }),
      suspects: [...found, ...proof.suspects ?? []].slice(0, DRILL_OBJECTS_MAX),
    }));
    this.#schedule.set(name, { addedMs: target.addedMs, readMs: 0, dueMs: 0 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#background[Symbol.asyncDispose]();
  }

  /** Returns the failures of deleted buckets, which are reported with an existing one. */
  async #listDeletedFailures(bucket: string, id: string): Promise<UnrestorableCopy[]> {
    return (await listDeletedEntries(this.#options.store)).flatMap(({ url, name, failure }) =>
      failure && targetIdOf(url) === id
        ? { bucket, key: `the deleted bucket ${name}`, reason: failure }
        : []
    );
  }

  async #runDue(active: readonly BucketTarget[]): Promise<void> {
    const { store, timers, isOwn, window } = this.#options;
    const groups = Map.groupBy(active, ({ bucket, target }) => proofNameOf(bucket, target));
    for (const name of this.#schedule.keys()) {
      if (!groups.has(name) && this.#schedule.delete(name)) await deleteProof(store, name);
    }
    for (const [name, places] of groups) {
      const [first] = places;
      if (first === undefined || !isOwn(first.target.serverTargetId ?? first.bucket)) continue;
      const addedMs = places.reduce((ms, { target }) => Math.min(ms, target.addedMs), Infinity);
      const known = this.#schedule.get(name);
      const readMs = timers.now();
      if (known?.addedMs === addedMs && known.readMs <= readMs && readMs < known.dueMs) continue;
      const proof = proofSince(await loadProof(store, name), addedMs, timers.now());
      const dueMs = this.#dueMsOf(proof, addedMs);
      const daily = window && proof.startedMs !== undefined
        ? windowFor(window, this.#settings.intervalMs)
        : undefined;
      const isDue = admits(daily, dueMs, timers.now());
      const isWaiting = daily !== undefined && !isDue && dueMs < Infinity;
      const nextMs = isWaiting ? nextOpeningMs(daily, Math.max(dueMs, timers.now())) : dueMs;
      this.#schedule.set(name, { addedMs, readMs, dueMs: nextMs });
      if (isDue) await this.#drill(name, places, proof);
    }
  }

  #dueMsOf({ startedMs, drilledMs, suspects = [] }: Proof, addedMs: number): number {
    const { intervalMs } = this.#settings;
    if (intervalMs === Infinity) return Infinity;
    // A time in the future was stored under a wrong clock, and must not postpone the drill.
    const latestMs = this.#options.timers.now() + DRILL_RETRY_MS;
    const orLongAgo = (ms: number): number => ms > latestMs ? 0 : ms;
    const retryMs = orLongAgo(startedMs ?? addedMs) + Math.min(intervalMs, DRILL_RETRY_MS);
    const isUrgent = drilledMs === undefined || suspects.length > 0;
    return Math.max(retryMs, isUrgent ? 0 : orLongAgo(drilledMs) + intervalMs);
  }

  async #drill(name: string, places: readonly BucketTarget[], before: Proof): Promise<void> {
    const lost = [...before.failures ?? [], ...before.suspects ?? []];
    const suspects = [...before.replaced ?? [], ...lost];
    const { store, sites, timers, log } = this.#options;
    const { signal } = this.#background;
    // The start is stored first, so that a server that keeps restarting does not keep downloading.
    await changeProof(store, name, () => ({ startedMs: timers.now() }));
    let result: DrillResult;
    let state: Finding | undefined;
    try {
      result = await runDrill(places, { ...this.#settings, store, sites, suspects, signal });
      state = await this.#readState(places, before);
    } catch (error) {
      if (signal.aborted) return;
      const note = reasonOf(error);
      log.loops?.noteError("restore drills", note);
      const verdict: Verdict = error instanceof RemoteError
        ? judgeError(error)
        : { result: "incomplete", reason: note };
      const edit = (proof: Proof) => addChecks(proof, places, "drill", verdict, timers.now());
      return await changeProof(store, name, (proof) => ({ ...edit(proof), note }));
    }
    result = withState(result, state, places);
    const { verified, note, isEarly } = result;
    for (const { bucket, key, reason } of result.failures) {
      log.notice(`the restore drill failed for ${JSON.stringify(`${bucket}/${key}`)}: ${reason}`);
    }
    const examined = verified + result.failures.length + result.replaced.length;
    if (examined === 0 && (isEarly || note === undefined)) {
      const why = note ?? (isEarly ? "the target has not caught up yet" : undefined);
      return await changeProof(store, name, () => ({ note: why }));
    }
    const unresolved = result.unresolved.filter(({ key }) => key !== STATE_NAME);
    const failures = [...result.failures, ...unresolved.filter((it) => lost.includes(it))];
    const replaced = [...result.replaced, ...unresolved.filter((it) => !lost.includes(it))];
    await changeProof(store, name, (proof) => {
      // A restore may have found another loss during the drill.
      const isJudged = isDeepStrictEqual(proof.suspects, before.suspects);
      const hasStateFault = state === undefined && proof.hasStateFault === true;
      const account = new Account();
      for (const it of [...failures, ...replaced]) {
        account.add("failed", it.key === STATE_NAME ? it.key : `${it.bucket}/${it.key}`, it.reason);
      }
      if (hasStateFault) account.add("notVerified", STATE_NAME, "they were not read back");
      if (!isJudged) account.add("notVerified", "the copy", "a restore has found another loss");
      if (verified === 0 || result.unverified > 0) {
        account.add("notVerified", "the sample", note ?? "it is empty");
      }
      const verdict = judgeCheck(account);
      const nowMs = timers.now();
      // A drill covers all buckets, so it also drops the checks of the deleted ones.
      return {
        ...addChecks({ ...proof, checks: [] }, places, "drill", verdict, nowMs),
        drilledMs: nowMs,
        failures,
        replaced,
        hasStateFault,
        note,
        ...(verdict.result === "passed" && { provedMs: nowMs }),
        ...(isJudged && { suspects: [] }),
      };
    });
  }

  /** Reads the users and settings of a whole server back, and those that have failed a check. */
  async #readState([first]: readonly BucketTarget[], before: Proof): Promise<Finding | undefined> {
    const { sites } = this.#options;
    const hasFailed = before.hasStateFault || before.failures?.some((it) => it.key === STATE_NAME);
    if (first === undefined || !(first.target.serverTargetId || hasFailed)) return undefined;
    const found = await sites.proveState(first.target);
    if (found !== undefined && found.kind !== "verified") {
      // An outage that began during the drill throws here, because it says nothing about the copy.
      using destination = await sites.open(first, this.#background.signal);
      await destination.ping();
    }
    return found;
  }

  /** Describes drills that keep ending without a result. Empty buckets leave no note. */
  #findOverdue({ drilledMs, note }: Proof, addedMs: number): string | undefined {
    // A time in the future was stored under a wrong clock, and must not hide the problem.
    const ageMs = Math.abs(this.#options.timers.now() - (drilledMs ?? addedMs));
    const limitMs = 2 * Math.max(this.#settings.intervalMs, DRILL_RETRY_MS);
    if (note === undefined || ageMs < limitMs) return undefined;
    return `has had no restore drill for ${formatDuration(ageMs)}: ${note}`;
  }
}

function withState(
  result: DrillResult,
  state: Finding | undefined,
  [first]: readonly BucketTarget[],
): DrillResult {
  if (first === undefined || state === undefined) return result;
  if (state.kind !== "verified") {
    const failure = { bucket: first.bucket, key: STATE_NAME, reason: state.reason };
    return { ...result, failures: [failure, ...result.failures] };
  }
  // The state alone proves the copy only if there is no object to read.
  return result.isEarly || result.note ? result : { ...result, verified: result.verified + 1 };
}

function describeFailures(failures: readonly UnrestorableCopy[]): string | undefined {
  const [first] = failures;
  return first &&
    `failed a restore drill for ${count(failures.length, "object")}, such as ` +
      `${JSON.stringify(first.key)}: ${first.reason}`;
}
