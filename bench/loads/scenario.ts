/** Defines a scenario: its measurement, baseline and performance targets. */

import type { Bench, Figure, Measure } from "./bench.ts";

export interface Scenario {
  readonly name: string;
  readonly title: string;
  readonly connections: number;
  readonly unit: Unit;
  /** The subject to which the targets apply. */
  readonly judged: "zs3" | "tls" | "unverified" | "cluster" | "scale" | "scale-2";
  /** The baseline for the ratio, or undefined if only the absolute value matters. */
  readonly basis: Basis | undefined;
  /** Whether other S3 servers are also measured. */
  readonly isForPeers: boolean;
  /** Whether the scenario needs the large buckets. */
  readonly isLarge?: true;
  readonly measure: Measure;
  /**
   * The performance targets. A target is skipped if it refers to a server that is not in the run.
   */
  readonly targets: readonly Target[];
}

export type Unit = "req/s" | "pages/s" | "MB/s" | "ms" | "MB" | "queries";

/** The unit suffixes used in tables. */
export const SHORT_UNITS = {
  "req/s": "/s",
  "pages/s": "/s",
  "MB/s": " MB/s",
  "ms": " ms",
  "MB": " MB",
  "queries": " queries",
} satisfies Record<Unit, string>;

/** A baseline, which is either a server or a measurement of the machine. */
export type Basis = "ceiling" | "zs3" | "scale" | Gauge;

export interface Gauge {
  readonly name: string;
  readonly measure: (bench: Bench) => Promise<Figure>;
}

export interface Target {
  readonly of: "ratio" | "value" | "p99Ms";
  /**
   * For a ratio, the contestant to compare with instead of the baseline. Otherwise, the contestant
   * whose value is checked instead of the judged server's.
   */
  readonly name?: string;
  readonly atLeast?: number;
  readonly atMost?: number;
}

/** Returns the ratio to the baseline, inverted for time and memory so that higher is better. */
export function ratioOf(unit: Unit, value: number, basis: number): number {
  return unit === "ms" || unit === "MB" ? basis / value : value / basis;
}
