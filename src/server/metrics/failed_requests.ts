/**
 * Reports requests that keep failing with the server's own errors, if no other problem explains
 * them. It reads the log lines that the threads retain anyway, and stores nothing. Its times are
 * elapsed times, so that setting the clock neither ends nor prolongs the report.
 */

import type { RecentLine } from "../../api/admin/recent_log.ts";
import type { Timers } from "../../base/async/timers.ts";
import type { RequestRecord } from "../../base/log.ts";
import { compose, markTime } from "../../base/marks.ts";
import { advise, type Problem } from "../../base/problem.ts";
import { HISTORY_INTERVAL_MS } from "./request_history.ts";

/** The number of failures that raises the problem. An SDK tries one request up to five times. */
const FAILURES_MIN = 6;
/** The time for which a 503 or 507 must recur, because a failover causes a burst of them. */
const REFUSAL_MS_MIN = 30_000;
/** The time without a failure that ends the problem, by what has succeeded since the last one. */
const QUIET_MS = { nothing: 600_000, otherKey: 60_000, sameKey: 5_000 };

/** The problems that can explain a 503 or 507 in any bucket. */
const CAUSES_OF_REFUSALS: readonly Problem["kind"][] = [
  ...["not-ready", "cache-full", "records-lost", "master-keys-differ"] as const,
  ...["disk-full", "disk-hanging", "disk-failed", "blocks-lost", "node-unreachable"] as const,
  ...["node-rejects", "database-rolled-back", "commits-unverified", "import-unfinished"] as const,
];

interface Streak {
  readonly count: number;
  readonly internalErrors: number;
  readonly first: RequestRecord;
  readonly firstMs: number;
  readonly last: RequestRecord;
  readonly lastMs: number;
  quietMs: number;
}

export class FailedRequests {
  readonly #timers: Timers;
  /** The time of the last call of `add`. The lines of the next call have ended after it. */
  #addedMs: number;
  #streak: Streak | undefined;
  /** The problems at the last call of `listProblems`, which may have ended since. */
  #known = { problems: [] as readonly Problem[], atMs: -Infinity };

  constructor(timers: Timers) {
    this.#timers = timers;
    this.#addedMs = timers.elapsed();
  }

  /** Returns whether the lines have a failure, whose cause must then be sought while it lasts. */
  add(lines: readonly RecentLine[]): boolean {
    const records = lines.filter((line) => "status" in line);
    const fromMs = this.#addedMs;
    const nowMs = this.#addedMs = this.#timers.elapsed();
    const originMs = this.#timers.now() - nowMs;
    for (const record of records.sort((a, b) => endOf(a) - endOf(b))) {
      // The clock may have been set since the request.
      const endMs = Math.min(Math.max(fromMs, endOf(record) - originMs), nowMs);
      const streak = this.#findStreak(endMs);
      if (record.failure === undefined) {
        if (streak) streak.quietMs = Math.min(streak.quietMs, quietMsAfter(record, streak.last));
      } else if (!this.#wasExplained(record, endMs)) {
        this.#streak = {
          count: (streak?.count ?? 0) + 1,
          internalErrors: (streak?.internalErrors ?? 0) + Number(record.status === 500),
          first: streak?.first ?? record,
          firstMs: streak?.firstMs ?? endMs,
          last: record,
          lastMs: endMs,
          quietMs: QUIET_MS.nothing,
        };
      }
    }
    return records.some(({ failure }) => failure !== undefined);
  }

  /** Discards the failures that `others` explain, so that they end together with their cause. */
  listProblems(others: readonly Problem[]): Problem[] {
    const nowMs = this.#timers.elapsed();
    this.#known = { problems: others, atMs: nowMs };
    const streak = this.#findStreak(nowMs);
    this.#streak = others.some((it) => streak && explains(it, streak.last)) ? undefined : streak;
    if (this.#streak === undefined) return [];
    const { count, internalErrors, first, firstMs, last, lastMs } = this.#streak;
    const isLasting = lastMs - firstMs >= REFUSAL_MS_MIN;
    if ((isLasting ? count : internalErrors) < FAILURES_MIN) return [];
    const request = `${last.operation ?? last.method}${last.bucket ? ` in ${last.bucket}` : ""}`;
    return [{
      kind: "requests-failing",
      subject: "",
      ...compose(
        "requests have kept failing since ",
        markTime(endOf(first)),
        `, most recently ${request} with ${last.status} ${last.errorCode}: ${last.failure}`,
      ),
      actions: advise(
        `Find the request ${last.requestId} in the server's log, and remove the cause`,
      ),
    }];
  }

  #findStreak(nowMs: number): Streak | undefined {
    const streak = this.#streak;
    return streak && nowMs - streak.lastMs < streak.quietMs ? streak : undefined;
  }

  #wasExplained(record: RequestRecord, endMs: number): boolean {
    const { problems, atMs } = this.#known;
    const isRecent = Math.abs(endMs - atMs) < 2 * HISTORY_INTERVAL_MS;
    return isRecent && problems.some((problem) => explains(problem, record));
  }
}

function explains({ kind, subject }: Problem, { status, bucket }: RequestRecord): boolean {
  if (kind === "directory-outage") return ["", bucket, `writes to ${bucket}`].includes(subject);
  if (kind === "disk-space" || kind === "disk-inodes") return status === 507;
  if (kind === "outage" || kind === "catalog-damaged") return true;
  return status !== 500 && CAUSES_OF_REFUSALS.includes(kind);
}

function quietMsAfter(record: RequestRecord, failed: RequestRecord): number {
  const isSimilar = record.operation === failed.operation && record.bucket === failed.bucket;
  if (record.status >= 400 || !isSimilar) return QUIET_MS.nothing;
  return record.key === failed.key ? QUIET_MS.sameKey : QUIET_MS.otherKey;
}

function endOf({ timeMs, durationMs }: RequestRecord): number {
  return timeMs + durationMs;
}
