/** What is measured, against what, and how good it has to be. */

import type { Bench, Figure, Measure } from "./bench.ts";

export interface Scenario {
  readonly name: string;
  readonly title: string;
  readonly connections: number;
  readonly unit: Unit;
  /** What has the targets. */
  readonly judged: "zs3" | "tls" | "cluster" | "scale" | "scale-2" | "sha256";
  /** What it is compared with; undefined when only the figure itself counts. */
  readonly basis: Basis | undefined;
  /** Whether the peers are measured too. */
  readonly isForPeers: boolean;
  /** Whether it needs the large buckets. */
  readonly isLarge?: true;
  readonly measure: Measure;
  /** Those whose servers take part in a run have to be met. */
  readonly targets: readonly Target[];
}

export type Unit = "req/s" | "pages/s" | "MB/s" | "ms" | "MB" | "queries";

/** What follows the numbers in tables. */
export const SHORT_UNITS = {
  "req/s": "/s",
  "pages/s": "/s",
  "MB/s": " MB/s",
  "ms": " ms",
  "MB": " MB",
  "queries": " queries",
} satisfies Record<Unit, string>;

/** A server, or a measure of something else. */
export type Basis = "ceiling" | "zs3" | "scale" | Gauge;

export interface Gauge {
  readonly name: string;
  readonly measure: (bench: Bench) => Promise<Figure>;
}

export interface Target {
  readonly of: "ratio" | "value" | "p99Ms";
  /** Of a ratio: what it is to, if not the basis. Otherwise: whose figure it is, if not the judged server's. */
  readonly name?: string;
  readonly atLeast?: number;
  readonly atMost?: number;
}

/** Under this name a server's figures on one core are kept. */
export function onOneCore(name: string): string {
  return `${name} on one core`;
}

/** How many times as fast (or as small) as the basis. */
export function ratioOf(unit: Unit, value: number, basis: number): number {
  return unit === "ms" || unit === "MB" ? basis / value : value / basis;
}
