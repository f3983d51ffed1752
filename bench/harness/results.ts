/** The results file that every benchmark writes, and the statistics over its rounds. */

import type { FlagDefaults } from "./flags.ts";
import type { Machine } from "./machine.ts";
import { median } from "./median.ts";

/** The figures of one measurement. A field's name ends with its unit, as in `peakMb`. */
export type Sample = Readonly<Record<string, number>>;

export interface Results {
  readonly machine: Machine;
  /** The version of each build of zs3. */
  readonly versions: Readonly<Record<string, string>>;
  /** The given flags that affect the samples. */
  readonly flags: FlagDefaults;
  /** The rounds of each server. A round has one sample per measurement. */
  readonly rounds: Readonly<Record<string, readonly Readonly<Record<string, Sample>>[]>>;
}

/** Rounds fractions to five significant digits. */
export function serializeResults(results: Results): string {
  const round = (_key: string, value: unknown) =>
    typeof value === "number" && !Number.isInteger(value) ? Number(value.toPrecision(5)) : value;
  return `${JSON.stringify(results, round, 2)}\n`;
}

/** Returns a figure from each round that has it. */
export function valuesOf(
  results: Results,
  server: string,
  measurement: string,
  field: string,
): number[] {
  return (results.rounds[server] ?? []).flatMap((round) => round[measurement]?.[field] ?? []);
}

/** Returns NaN if the figure was not measured. */
export function medianOf(
  results: Results,
  server: string,
  measurement: string,
  field: string,
): number {
  return median(valuesOf(results, server, measurement, field));
}

/** Returns the server's highest peak of memory in any measurement and round. */
export function highestPeakMb(results: Results, server: string): number {
  const samples = (results.rounds[server] ?? []).flatMap((round) => Object.values(round));
  return Math.max(...samples.flatMap((sample) => sample["peakMb"] ?? []));
}

/** Divides within each round, which cancels the drift of the machine's speed. */
export function divideRounds(values: readonly number[], baseline: readonly number[]): number[] {
  return values.map((value, round) => value / (baseline[round] ?? NaN)).filter(Number.isFinite);
}
