/**
 * Collects a thread's request metrics and recent log entries, and sums the metrics of all threads.
 */

import { type Log, POLLED_ENDPOINTS, type RequestRecord } from "../../base/log.ts";
import type { Exposition, Labels, Sample } from "../../base/metrics/exposition.ts";
import { Histogram } from "../../base/metrics/histogram.ts";
import { VERSION } from "../../base/version.ts";
import { LineBuffer, type RecentLine } from "../../api/admin/recent_log.ts";
import { type UsageBatch, UsageCounter } from "./usage_counter.ts";
import { exposeHistogram, exposeValues } from "./descriptions.ts";
import {
  CLOSE_REASONS,
  type ConnectionCounts,
  readCount,
} from "../../base/http/connection_counts.ts";

/** The measurements of one thread, which the main thread collects. */
export interface WorkerMeasurements {
  /** The counts of all requests except those for POLLED_ENDPOINTS. */
  readonly requests: RequestCounts;
  /** The log entries since the previous measurement. */
  readonly recent: readonly RecentLine[];
  /** The number of log entries that did not fit into `recent`. */
  readonly lost: number;
  /** The counts by access key and bucket since the previous measurement. */
  readonly usage: UsageBatch;
}

export class ServerMetrics {
  readonly #recent = new LineBuffer();
  readonly #recentOfConsole = new LineBuffer();
  /** The failed requests, which the successful ones of a busy server must not evict. */
  readonly #failures = new LineBuffer();
  readonly #requests = new RequestMetrics();
  readonly #usage = new UsageCounter();
  /** The counts for POLLED_ENDPOINTS, which only the main thread answers. */
  readonly #polls = new RequestMetrics();
  readonly #startedMs = Date.now();

  /** Wraps `log` to count requests and to retain recent entries. */
  counting(log: Log): Log {
    return {
      request: (record) => {
        this.#usage.keyUses.count(record);
        if (POLLED_ENDPOINTS.includes(record.operation)) {
          this.#polls.count(record);
        } else {
          this.#requests.count(record);
          this.#usage.count(record);
          if (record.failure !== undefined) this.#failures.add(record);
          else (record.isConsole ? this.#recentOfConsole : this.#recent).add(record);
        }
        log.request(record);
      },
      lateSuccess: (record) => this.#usage.keyUses.count(record, true),
      notice: (text) => {
        this.#recent.add({ timeMs: Date.now(), text, isFault: false });
        log.notice(text);
      },
      fault: (requestId, cause) => {
        const text = cause instanceof Error ? cause.message : String(cause);
        this.#recent.add({ timeMs: Date.now(), text, isFault: true });
        log.fault(requestId, cause);
      },
    };
  }

  /** Resets the log entries. `linesMax` limits those of the next measurement. */
  measure(linesMax?: number): WorkerMeasurements {
    const buffers = [this.#failures, this.#recent, this.#recentOfConsole];
    const lost = buffers.reduce((sum, it) => sum + it.lost, 0);
    const recent = buffers.flatMap((it) => it.take(linesMax));
    return { requests: this.#requests.counts, recent, lost, usage: this.#usage.take() };
  }

  /**
   * Adds the process and request metrics. `inFlight` is the number of requests whose response has
   * not been sent completely. `threads` holds the counts that `measure` returned in each thread.
   */
  expose(
    metrics: Exposition,
    inFlight: number,
    threads: readonly RequestCounts[] = [this.#requests.counts],
  ): void {
    const { rss, heapUsed, external } = Deno.memoryUsage();
    exposeValues(metrics, {
      zs3_info: [[{ version: VERSION }, 1]],
      process_start_time_seconds: this.#startedMs / 1000,
      process_resident_memory_bytes: rss,
      zs3_heap_bytes: heapUsed,
      zs3_buffer_bytes: external,
      zs3_requests_in_flight: inFlight,
    });
    const all = new RequestMetrics();
    for (const counts of [...threads, this.#polls.counts]) all.add(counts);
    all.expose(metrics);
  }
}

/**
 * The latency buckets, which range from a cache hit to a heavily loaded disk. They are listed in
 * milliseconds and converted to seconds.
 */
export const LATENCY_BOUNDS = [1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000]
  .map((ms) => ms / 1000);

/** The operation label of a request that failed before its operation was identified. */
const UNKNOWN = "Unknown";

interface OperationCounts {
  readonly statuses: ReadonlyMap<number, number>;
  readonly seconds: Pick<Histogram, "counts" | "sum">;
}

export interface RequestCounts {
  readonly operations: ReadonlyMap<string, OperationCounts>;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

/**
 * Counts requests by operation and status. Both are fixed sets, so clients cannot create an
 * unbounded number of series.
 */
class RequestMetrics {
  readonly #operations = new Map<string, ReturnType<typeof emptyCounts>>();
  #receivedBytes = 0;
  #sentBytes = 0;

  count(record: RequestRecord): void {
    const operation = record.operation ?? UNKNOWN;
    const { statuses, seconds } = this.#operations.getOrInsertComputed(operation, emptyCounts);
    statuses.set(record.status, (statuses.get(record.status) ?? 0) + 1);
    seconds.observe(record.durationMs / 1000);
    this.#receivedBytes += record.receivedBytes ?? 0;
    if (record.method !== "HEAD") this.#sentBytes += record.sentBytes ?? 0;
  }

  get counts(): RequestCounts {
    const operations = new Map<string, OperationCounts>();
    for (const [name, { statuses, seconds: { counts, sum } }] of this.#operations) {
      operations.set(name, { statuses, seconds: { counts, sum } });
    }
    return { operations, receivedBytes: this.#receivedBytes, sentBytes: this.#sentBytes };
  }

  add({ operations, receivedBytes, sentBytes }: RequestCounts): void {
    for (const [name, { statuses, seconds }] of operations) {
      const total = this.#operations.getOrInsertComputed(name, emptyCounts);
      total.seconds.add(seconds);
      const known = total.statuses;
      for (const [status, count] of statuses) known.set(status, (known.get(status) ?? 0) + count);
    }
    this.#receivedBytes += receivedBytes;
    this.#sentBytes += sentBytes;
  }

  expose(metrics: Exposition): void {
    const requests: Sample[] = [];
    const latencies: [Labels, Histogram][] = [];
    for (const [operation, { statuses, seconds }] of this.#operations) {
      for (const [code, count] of statuses) {
        requests.push([{ operation, status: `${code}` }, count]);
      }
      latencies.push([{ operation }, seconds]);
    }
    exposeValues(metrics, { zs3_requests_total: requests });
    exposeHistogram(metrics, "zs3_request_seconds", latencies);
    exposeValues(metrics, {
      zs3_received_bytes_total: this.#receivedBytes,
      zs3_sent_bytes_total: this.#sentBytes,
    });
  }
}

function emptyCounts(): { statuses: Map<number, number>; seconds: Histogram } {
  return { statuses: new Map(), seconds: new Histogram(LATENCY_BOUNDS) };
}

/** Adds the metrics of the node listener. `Deno.serve` does not report its connections. */
export function exposeConnections(metrics: Exposition, counts: ConnectionCounts): void {
  const closed = CLOSE_REASONS.map((reason) => [{ reason }, readCount(counts[reason])] as const);
  exposeValues(metrics, {
    zs3_connections: readCount(counts.open),
    zs3_connections_accepted_total: readCount(counts.accepted),
    zs3_connections_closed_total: closed,
  });
}
