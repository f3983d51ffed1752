/**
 * Runs an engine's check for `zs3 check`, the scrub or a backup. It enters every item in the
 * account and records the damaged objects.
 */

import { type DamagedObjects, WRONG_HASH } from "../../store/damaged_objects.ts";
import type { KeyCheck } from "../../store/encryption/key_file.ts";
import type { Account } from "../account.ts";
import type { CheckPoint, CheckProblem, CheckWatch } from "./check.ts";

export interface CheckRun extends Pick<CheckWatch, "progress" | "pace"> {
  readonly purpose: "check" | "scrub" | "backup";
  readonly account: Account;
  /** Receives the damaged objects, so that the server refuses to serve them and repairs them. */
  readonly damaged?: Pick<DamagedObjects, "add"> | undefined;
  readonly checkKey?: KeyCheck | undefined;
  /** The items that the account already has as left out. */
  readonly leftOut?: ReadonlySet<string>;
  /** The reasons why some items do not count as verified even if they are intact, by subject. */
  readonly doubts?: ReadonlyMap<string, string>;
  /** The point at which an interrupted run resumes. */
  readonly from?: CheckPoint | undefined;
  readonly passed?: CheckWatch["passed"];
  /** Receives each problem. `isRecorded` says whether its object was added to `damaged`. */
  readonly onProblem?: (problem: CheckProblem, isRecorded: boolean) => void;
}

const DAMAGED_COPY = "its copy in the backup is damaged; run zs3 check, and then back up again";

/** Resolves to the engine's summary, and rethrows the errors of the callbacks. */
export function runCheck<Summary>(
  store: { check(watch: CheckWatch, from: CheckPoint | undefined): Promise<Summary> },
  run: CheckRun,
): Promise<Summary> {
  const { purpose, account, damaged, progress, pace, passed = () => {} } = run;
  const problem: CheckWatch["problem"] = (found, object) => {
    const isDamage = object !== undefined;
    const reason = found.kind === "damaged" ? WRONG_HASH : found.what;
    if (isDamage) damaged?.add(object, reason);
    // The advice that `zs3 check` gives for damage does not apply if a repair follows.
    const worded = purpose === "scrub" && isDamage ? { ...found, what: reason } : found;
    run.onProblem?.(worded, isDamage && damaged !== undefined);
    enterProblem(run, worded, isDamage);
  };
  return store.check({
    progress,
    pace,
    passed,
    problem,
    verified(subject = "") {
      const doubt = run.doubts?.get(subject);
      if (doubt === undefined) account.addVerified();
      else account.add("notVerified", subject, doubt);
    },
    skipped({ outcome, subject, reason }) {
      if (!run.leftOut?.has(subject)) {
        account.add(outcome, subject, run.doubts?.get(subject) ?? reason);
      }
    },
    async lacksKey(subject, meta) {
      const what = await run.checkKey?.(meta);
      if (what === undefined) return false;
      // The server may have a key that a command was not given, so only the scrub fails the object.
      if (purpose === "scrub") problem({ kind: "missing", subject, what, isRepaired: false });
      else account.add("notVerified", subject, what);
      return true;
    },
  }, run.from);
}

function enterProblem(
  { purpose, account }: CheckRun,
  problem: CheckProblem,
  isDamage: boolean,
): void {
  const { kind, subject, what, isRepaired, isIntact } = problem;
  if (purpose === "backup") {
    return account.add("failed", subject, kind === "damaged" ? DAMAGED_COPY : what);
  }
  if (!isRepaired) {
    const isLeftOut = kind === "skipped" || (kind === "unreadable" && !isDamage);
    return account.add(isLeftOut ? "leftOut" : "failed", subject, what);
  }
  // The scrub reports the state in which it found the data, and `check --repair` the final state.
  if (purpose === "scrub") return account.add("failed", subject, `${what} (repaired)`);
  if (isIntact) return account.addVerified();
  account.add("notVerified", subject, "nothing proves that the repair restored its data");
}
