/**
 * Collects the request counters and log lines of all threads for the operator. It reads what the
 * threads count anyway, so a request costs nothing extra.
 */

import type { OperatorView } from "../../api/admin/operator_endpoints.ts";
import { FOLLOWED_LINES_MAX, RecentLog } from "../../api/admin/recent_log.ts";
import { Background } from "../../base/async/background.ts";
import type { Timers } from "../../base/async/timers.ts";
import type { LoopRecords } from "../../base/async/run_record.ts";
import { FailedRequests } from "./failed_requests.ts";
import { HISTORY_INTERVAL_MS, RequestHistory } from "./request_history.ts";
import type { RequestCounts, WorkerMeasurements } from "./server_metrics.ts";
import type { UsageBatch } from "./usage_counter.ts";

export interface Activity extends Pick<OperatorView, "findRecent" | "findHistory">, Disposable {
  readonly failures: FailedRequests;
  /** Returns the current counters of each thread. */
  count(): Promise<RequestCounts[]>;
  endTraces(): void;
}

/**
 * Samples the counters until it is disposed. `measure` returns one result for each thread, and
 * `onUsage` receives their usage counts, which each measurement resets. `onFailure` is called after
 * a sample if a request has failed since the previous one.
 */
export function watchActivity(
  measure: (linesMax?: number) => Promise<readonly WorkerMeasurements[]>,
  timers: Timers,
  onUsage?: (batches: readonly UsageBatch[]) => void,
  loops?: LoopRecords,
  onFailure?: () => void,
): Activity {
  const recent = new RecentLog();
  const history = new RequestHistory();
  const failures = new FailedRequests(timers);
  let hasFailed = false;
  const count = async () => {
    const threads = await measure(recent.followers.size > 0 ? FOLLOWED_LINES_MAX : undefined);
    const lines = threads.flatMap((thread) => thread.recent);
    recent.add(lines, threads.reduce((sum, { lost }) => sum + lost, 0));
    if (failures.add(lines)) hasFailed = true;
    onUsage?.(threads.map(({ usage }) => usage));
    return threads.map(({ requests }) => requests);
  };
  // Sampling fails only when a worker fails, which is logged where the worker is restarted.
  const background = new Background(timers, () => {}, loops);
  background.every("sampling the request counters", HISTORY_INTERVAL_MS, async () => {
    const counts = await count();
    history.add(timers.now(), counts);
    if (hasFailed) onFailure?.();
    hasFailed = false;
  });
  return {
    count,
    endTraces: () => recent.followers.forEach((follower) => follower.end()),
    failures,
    findRecent: () => count().then(() => recent),
    findHistory: () => count().then((counts) => history.read(timers.now(), counts)),
    // Does not wait for a sample in progress, because a blocked worker must not delay the shutdown.
    [Symbol.dispose]: () => void background[Symbol.asyncDispose](),
  };
}
