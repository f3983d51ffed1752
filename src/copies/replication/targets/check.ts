/** Decides the result of a check of a copy from its account, which also sets the exit code. */

import type { Account } from "../../../jobs/account.ts";
import { formatDuration } from "../../../base/quantities.ts";
import { RemoteError } from "../../remote/remote_error.ts";

/**
 * "verify" compares recorded hashes, "read" is `verify --read`, and "drill" reads a sample. A
 * "restore" counts as a check only if it finds a loss.
 */
export type CheckKind = "verify" | "read" | "drill" | "restore";

/**
 * - "passed": everything that the check examined is intact.
 * - "incomplete": nothing differs, but something could not be verified.
 * - "unreachable": the check could not reach the copy, so it says nothing about the content.
 * - "failed": the check found a problem, even if it has repaired that.
 */
export type CheckResult = typeof RESULTS[number];

export interface Verdict {
  readonly result: CheckResult;
  /** The first finding that explains any result but "passed". */
  readonly reason?: string | undefined;
}

/** Scripts depend on this type, so fields are added but never changed. */
export interface CheckReport extends Verdict {
  readonly kind: CheckKind;
  /** The time of the result, in ISO 8601. */
  readonly at: string;
}

/** The code of the RemoteError for a copy that was reached, and is too damaged to be opened. */
export const COPY_DAMAGED = "CopyDamaged";
/** The results from the best to the worst. */
const RESULTS = ["passed", "incomplete", "unreachable", "failed"] as const;

const WORDS: Readonly<Record<CheckResult, string>> = {
  passed: "passed",
  incomplete: "was incomplete",
  unreachable: "could not reach the copy",
  failed: "failed",
};
const EXTENTS: Readonly<Record<CheckKind, string>> = {
  verify: "hashes only",
  read: "all content",
  drill: "a sample",
  restore: "the restored files",
};

export function judgeCheck(account: Account): Verdict {
  const { items } = account.toJSON();
  const isFailed = account.exitCode !== 0;
  const first = items.find(({ outcome }) => isFailed === (outcome !== "notVerified"));
  if (first === undefined) return { result: "passed" };
  return {
    result: isFailed ? "failed" : "incomplete",
    reason: `${first.subject}: ${first.reason}`,
  };
}

/** Returns whether the error that has ended a check shows only that the copy was out of reach. */
export function isUnreachable(error: unknown): boolean {
  return error instanceof RemoteError && error.isRetryable && error.code !== COPY_DAMAGED;
}

export function judgeError(error: RemoteError): Verdict {
  return { result: isUnreachable(error) ? "unreachable" : "failed", reason: error.message };
}

/** Returns the check of a whole server's copy: the worst of its buckets, and then the oldest. */
export function combineChecks(
  buckets: readonly { readonly bucket: string; readonly lastCheck?: CheckReport | null }[],
): CheckReport | null {
  const [worst] = buckets.flatMap(({ lastCheck }) => lastCheck ?? []).sort((a, b) =>
    RESULTS.indexOf(b.result) - RESULTS.indexOf(a.result) || Date.parse(a.at) - Date.parse(b.at)
  );
  const unchecked = buckets.find(({ lastCheck }) => !lastCheck);
  if (worst?.result !== "passed" || unchecked === undefined) return worst ?? null;
  return { ...worst, result: "incomplete", reason: `${unchecked.bucket} has not been checked yet` };
}

/** Describes a copy's last check in a few words, without its reason. */
export function describeCheck(
  { lastCheck, hasFailedDrill }: { lastCheck?: CheckReport | null; hasFailedDrill?: boolean },
  formatTime: (time: string) => string = String,
): string {
  if (!lastCheck) return hasFailedDrill ? "failed" : "none yet";
  const { kind, result, at } = lastCheck;
  const ageMs = Date.now() - Date.parse(at);
  const time = ageMs < -60_000
    ? `at ${formatTime(at)}`
    : `${formatDuration(Math.max(0, ageMs))} ago`;
  const extent = result === "passed" ? ` (${EXTENTS[kind]})` : "";
  const earlier = hasFailedDrill && result !== "failed" ? ", but an earlier failure stands" : "";
  return `${WORDS[result]} ${time}${extent}${earlier}`;
}
