/** Retains the last hour of the request counters, and derives the rates of the console's charts. */

import type { HistoryPoint } from "../../api/admin/status.ts";
import { LATENCY_BOUNDS, type RequestCounts } from "./server_metrics.ts";

export const HISTORY_MS = 3_600_000; // the period of the console's charts
/** The resolution of the console's charts; 361 samples take about 100 KB. */
export const HISTORY_INTERVAL_MS = 10_000;

/** The counters of all threads and operations at one time. */
interface Sample {
  readonly timeMs: number;
  readonly totals: Readonly<Record<Total, number>>;
  /** The number of requests in each latency bucket. */
  readonly latencies: readonly number[];
}

type Total = "requests" | "refused" | "failed" | "receivedBytes" | "sentBytes";

export class RequestHistory {
  #samples: readonly Sample[] = [];

  /** Stores a sample, and drops those that have expired or that a clock change put after it. */
  add(timeMs: number, threads: readonly RequestCounts[]): void {
    const retained = this.#between(timeMs - HISTORY_MS, timeMs)
      .slice(-HISTORY_MS / HISTORY_INTERVAL_MS);
    this.#samples = [...retained, sampleOf(timeMs, threads)];
  }

  /** Returns one point for each interval up to the given counters, which are not stored. */
  read(timeMs: number, threads: readonly RequestCounts[]): HistoryPoint[] {
    // The newest interval is merged with the previous one while it is short, because a few requests
    // in a short interval would appear as a spike.
    const settled = this.#between(timeMs - HISTORY_MS, timeMs - HISTORY_INTERVAL_MS / 2);
    const stored = settled.length > 0 ? settled : this.#samples.slice(-1);
    const samples = [...stored, sampleOf(timeMs, threads)];
    return stored.flatMap((before, at) => findPoint(before, samples[at + 1] ?? before) ?? []);
  }

  #between(fromMs: number, toMs: number): Sample[] {
    return this.#samples.filter(({ timeMs }) => timeMs >= fromMs && timeMs < toMs);
  }
}

function sampleOf(timeMs: number, threads: readonly RequestCounts[]): Sample {
  const totals = { requests: 0, refused: 0, failed: 0, receivedBytes: 0, sentBytes: 0 };
  const latencies: number[] = [];
  for (const { operations, receivedBytes, sentBytes } of threads) {
    totals.receivedBytes += receivedBytes;
    totals.sentBytes += sentBytes;
    for (const { statuses, seconds } of operations.values()) {
      seconds.counts.forEach((count, at) => latencies[at] = (latencies[at] ?? 0) + count);
      for (const [status, count] of statuses) {
        totals.requests += count;
        if (status >= 400) totals[status >= 500 ? "failed" : "refused"] += count;
      }
    }
  }
  return { timeMs, totals, latencies };
}

/**
 * Returns the rates between two samples, or undefined if a worker restarted and lost its counts.
 */
function findPoint(before: Sample, after: Sample): HistoryPoint | undefined {
  const seconds = (after.timeMs - before.timeMs) / 1000;
  const rate = (name: Total) => round((after.totals[name] - before.totals[name]) / seconds);
  const rates = {
    requests: rate("requests"),
    refused: rate("refused"),
    failed: rate("failed"),
    receivedBytes: rate("receivedBytes"),
    sentBytes: rate("sentBytes"),
  };
  const latencies = after.latencies.map((count, at) => count - (before.latencies[at] ?? 0));
  if (seconds <= 0 || Math.min(...Object.values(rates), ...latencies) < 0) return undefined;
  const medianMs = quantileMs(latencies, 0.5);
  const slowMs = quantileMs(latencies, 0.99);
  return { timeMs: after.timeMs, ...rates, medianMs, slowMs };
}

/** Estimates a quantile. Like Prometheus, it interpolates linearly within a bucket. */
function quantileMs(counts: readonly number[], share: number): number | null {
  let rank = share * counts.reduce((sum, count) => sum + count, 0);
  for (const [at, count] of counts.entries()) {
    if (count > 0 && count >= rank) {
      const lower = LATENCY_BOUNDS[at - 1] ?? 0;
      const upper = LATENCY_BOUNDS[at] ?? lower;
      return round(1000 * (lower + (upper - lower) * rank / count));
    }
    rank -= count;
  }
  return null;
}

function round(value: number): number {
  return Math.round(100 * value) / 100;
}
