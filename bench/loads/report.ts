/** Formats results as a table of at most 120 columns, and as JSON. */

import type { Machine } from "../harness/machine.ts";
import type { Bench } from "./bench.ts";
import type { JudgedTarget, Result } from "./run.ts";
import { ratioOf, SHORT_UNITS, type Unit } from "./scenario.ts";

interface Column {
  readonly title: string;
  readonly width: number;
  readonly cell: (result: Result) => string;
}

export function tableLines(
  { options, peers }: Bench,
  machine: Machine,
  results: readonly Result[],
): string[] {
  const before = options.before === undefined ? [] : ["zs3-before"];
  const columns = columnsOf([...before, ...peers.map(({ name }) => name)]);
  const line = (cellOf: (column: Column) => string) =>
    columns.map((column, index) =>
      index === 0 ? cellOf(column).padEnd(column.width) : cellOf(column).padStart(column.width)
    ).join(" ").trimEnd();
  const { cpu, cores, fileSystem, deno, commit } = machine;
  const keys = options.isLarge ? `; large buckets of ${options.keys} keys` : "";
  return [
    `${cpu}, ${cores} cores, ${fileSystem}, Deno ${deno}, commit ${commit}; ` +
    `medians of ${options.rounds} × ${options.seconds} s${keys}`,
    line(({ title }) => title),
    ...results.map((result) => line(({ cell }) => cell(result))),
    ...results.flatMap(missedLines),
  ];
}

/** Returns the fields that the results file has in addition to those of every benchmark. */
export function toDetails(bench: Bench, results: readonly Result[]): object {
  const { rounds, seconds, isLarge, keys, only } = bench.options;
  return {
    bench: "speed",
    // Omits the server commands and the output path, which are specific to one machine.
    options: {
      rounds,
      seconds,
      peers: bench.peers.map((peer) => peer.name),
      ...(isLarge && { keys }),
      only: only.source,
    },
    results: results.map(({ scenario, basisName, ratio, targets, rounds, medians, failures }) => ({
      name: scenario.name,
      title: scenario.title.trim(),
      connections: scenario.connections,
      unit: scenario.unit,
      judged: scenario.judged,
      basis: basisName,
      ratio,
      targets,
      isMet: targets.length === 0 ? undefined : targets.every(({ isMet }) => isMet),
      medians: Object.fromEntries(medians),
      rounds: Object.fromEntries(rounds),
      failures: Object.fromEntries(failures),
    })),
  };
}

/**
 * Returns the table's columns. The rightmost ones compare zs3 with each other server, and a value
 * above 1 means that zs3 is faster or smaller.
 */
function columnsOf(others: readonly string[]): Column[] {
  return [
    { title: "operation", width: 31, cell: ({ scenario }) => scenario.title },
    { title: "c", width: 2, cell: ({ scenario }) => String(scenario.connections) },
    { title: "zs3", width: 10, cell: (result) => valueOf(result, result.scenario.judged) },
    { title: "p99 ms", width: 6, cell: p99Of },
    { title: "basis", width: 18, cell: basisOf },
    { title: "ratio", width: 5, cell: ({ ratio }) => ratio?.toFixed(2) ?? "" },
    { title: "met", width: 3, cell: metOf },
    ...others.map((name) => ({
      title: name === "zs3-before" ? "before" : name.slice(0, 8),
      width: 8,
      cell: (result: Result) => comparedWith(result, name),
    })),
  ];
}

function valueOf({ scenario, medians, failures }: Result, name: string): string {
  const value = medians.get(name)?.value;
  if (value === undefined) return failures.has(name) ? "FAILED" : "";
  return `${value.toFixed(value < 10 ? 1 : 0)}${SHORT_UNITS[scenario.unit]}`;
}

function p99Of({ scenario, medians }: Result): string {
  return medians.get(scenario.judged)?.p99Ms?.toFixed(1) ?? "";
}

function basisOf(result: Result): string {
  const { basisName } = result;
  return basisName === undefined ? "" : `${basisName} ${valueOf(result, basisName)}`;
}

function metOf({ targets }: Result): string {
  if (targets.length === 0) return "";
  return targets.every(({ isMet }) => isMet) ? "yes" : "NO";
}

/** Formats the speedup of zs3 over the named server. */
function comparedWith({ scenario, medians, failures }: Result, name: string): string {
  const judged = medians.get(scenario.judged)?.value;
  const other = medians.get(name)?.value;
  if (failures.has(name)) return "fails";
  if (judged === undefined || other === undefined || scenario.judged !== "zs3") return "";
  return `×${ratioOf(scenario.unit, judged, other).toFixed(2)}`;
}

function missedLines({ scenario, targets, basisName }: Result): string[] {
  return targets.filter(({ isMet }) => !isMet).map((target) => {
    const { figure, bound, measured } = describeTarget(target, basisName, scenario.unit);
    return `missed: ${scenario.name}, ${figure}: ${measured}, not ${bound}`;
  });
}

function describeTarget(target: JudgedTarget, basisName: string | undefined, unit: Unit) {
  const { of, name, atLeast, atMost, measured } = target;
  const figures = {
    ratio: `ratio to ${name ?? basisName}`,
    value: name === undefined ? unit : `${unit} of ${name}`,
    p99Ms: "99th percentile in ms",
  };
  return {
    figure: figures[of],
    bound: atLeast === undefined ? `≤ ${atMost}` : `≥ ${Number(atLeast.toFixed(2))}`,
    measured: measured.toFixed(measured < 10 ? 2 : 0),
  };
}
