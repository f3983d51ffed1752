/**
 * Formats the results of the jobs. The tables in the READMEs are generated from the recorded run,
 * and a test compares them with it.
 */

import type { Machine } from "../speed/machine.ts";
import { median } from "../speed/median.ts";
import { PEER_NAMES } from "../speed/peers.ts";
import { JOBS } from "./jobs.ts";
import type { Sample } from "./run_jobs.ts";
import { CONFIGURATIONS } from "./servers.ts";

export interface JobsRecord {
  readonly machine: Machine;
  /** The rounds of each server. A round has one sample per job. */
  readonly rounds: Readonly<Record<string, readonly Readonly<Record<string, Sample>>[]>>;
}

/** The servers of one ratio column. A cell shows zs3's lowest median ratio to any of them. */
interface Baseline {
  readonly title: string;
  readonly servers: readonly string[];
}

/** The table generator for each page, keyed by its path from the repository root. */
export const RECORDED_TABLES: Readonly<Record<string, (run: JobsRecord) => string>> = {
  "README.md": headlineTable,
  "bench/README.md": resultTables,
};

const FLOORS = ["floor", "floor-small", "floor-node"];
const TITLES: Readonly<Record<string, string>> = { minio: "MinIO", garage: "Garage" };
/** Matches the tables that follow the marker comment, which are separated by empty lines. */
const TABLES = /(?<=<!-- Written by deno task bench:jobs --record -->\n)(?:\n(?:\|.*\n)+)+/;

/** Returns the page with the tables after the marker comment replaced. */
export function replaceTables(page: string, tables: string): string {
  if (!TABLES.test(page)) throw new Error("the page has no table after the marker comment");
  return page.replace(TABLES, () => `\n${tables}`);
}

/** Shows the times of all servers, followed by the ratios if the run has any. */
export function resultTables(run: JobsRecord): string {
  const baselines = findBaselines(run);
  const configurations = CONFIGURATIONS.filter((name) =>
    name in run.rounds && "minio" in run.rounds
  );
  return [
    secondsTable(run),
    ...baselines.length === 0 ? [] : [ratioTable(run, baselines)],
    ...configurations.length === 0 ? [] : [configurationTable(run, configurations)],
    ..."zs3" in run.rounds && "four" in run.rounds ? [ceilingTable(run)] : [],
  ].join("\n");
}

/** Shows the peak memory of every server in every job. */
export function memoryTable(run: JobsRecord): string {
  const servers = serversOf(run);
  return markdownTable([
    ["Peak memory in MB", ...servers.map(titleOf)],
    ...jobsOf(run).map(({ name, title }) => [
      title,
      ...servers.map((server) => Math.max(...valuesOf(run, server, name, "peakMb")).toFixed(0)),
    ]),
  ]);
}

/** Shows seconds and CPU seconds for every server. */
function secondsTable(run: JobsRecord): string {
  const servers = serversOf(run);
  const cell = (server: string, job: string) =>
    `${format(medianOf(run, server, job, "seconds"))} ` +
    `(${format(medianOf(run, server, job, "cpuSeconds"))})`;
  return markdownTable([
    ["Job", ...servers.map(titleOf)],
    ...jobsOf(run).map(({ name, title }) => [
      title,
      ...servers.map((server) => cell(server, name)),
    ]),
    memoryRow(run, servers),
  ]);
}

/** Shows the speed of zs3 relative to each baseline: the median and the range of the rounds. */
function ratioTable(run: JobsRecord, baselines: readonly Baseline[]): string {
  const cell = (job: string, { servers }: Baseline) =>
    formatRatios(
      servers.map((server) => speedRatios(run, job, "zs3", server))
        .reduce((a, b) => median(a) <= median(b) ? a : b),
    );
  return markdownTable([
    ["Speed of zs3 relative to", ...baselines.map(({ title }) => title)],
    ...jobsOf(run).map(({ name, title }) => [
      title,
      ...baselines.map((baseline) => cell(name, baseline)),
    ]),
  ]);
}

/** Shows the speed of other configurations of zs3 relative to MinIO. */
function configurationTable(run: JobsRecord, servers: readonly string[]): string {
  return markdownTable([
    ["Speed relative to MinIO", ...servers],
    ...jobsOf(run).map(({ name, title }) => [
      title,
      ...servers.map((server) => formatRatios(speedRatios(run, name, server, "minio"))),
    ]),
  ]);
}

/** Shows how far workers relieve the main thread, which limits the speed on a large machine. */
function ceilingTable(run: JobsRecord): string {
  return markdownTable([
    ["CPU seconds of the main thread", "zs3", "four", "Ratio"],
    // A list uses one connection, so it reaches either the main thread or a worker by chance.
    ...jobsOf(run).filter(({ action }) => action !== "list").map(({ name, title }) => {
      const one = medianOf(run, "zs3", name, "mainSeconds");
      const four = medianOf(run, "four", name, "mainSeconds");
      return [title, format(one), format(four), (one / four).toFixed(1)];
    }),
  ]);
}

/** Returns the baselines for which the run has zs3 and all the necessary servers. */
function findBaselines({ rounds }: JobsRecord): Baseline[] {
  const baselines: Baseline[] = [
    { title: "MinIO", servers: ["minio"] },
    { title: "the best peer", servers: PEER_NAMES },
    { title: "the floor", servers: ["floor"] },
    { title: "node", servers: ["node"] },
    { title: "the other build", servers: ["before"] },
  ];
  return baselines.filter(({ servers }) => ["zs3", ...servers].every((name) => name in rounds));
}

function headlineTable(run: JobsRecord): string {
  const servers = ["zs3", ...PEER_NAMES];
  return markdownTable([
    ["Job, in seconds", ...servers.map(titleOf)],
    ...jobsOf(run).map(({ name, title }) => [
      title,
      ...servers.map((server) => format(medianOf(run, server, name, "seconds"))),
    ]),
    memoryRow(run, servers),
  ]);
}

/** Returns the highest peak of each server in any job and round. */
function memoryRow(run: JobsRecord, servers: readonly string[]): string[] {
  const peakMb = (server: string) =>
    Math.max(...jobsOf(run).flatMap(({ name }) => valuesOf(run, server, name, "peakMb")));
  return ["Peak memory in MB", ...servers.map((server) => peakMb(server).toFixed(0))];
}

/** Returns the configurations of zs3 first, then the floors, and then the peers. */
function serversOf({ rounds }: JobsRecord): string[] {
  const known = [...CONFIGURATIONS, ...FLOORS, ...PEER_NAMES];
  const rank = (name: string) => name === "zs3" ? -2 : known.indexOf(name);
  return Object.keys(rounds).toSorted((a, b) => rank(a) - rank(b));
}

function jobsOf({ rounds }: JobsRecord): typeof JOBS {
  const first = Object.values(rounds)[0]?.[0] ?? {};
  return JOBS.filter(({ name }) => name in first);
}

function valuesOf(run: JobsRecord, server: string, job: string, field: keyof Sample): number[] {
  return (run.rounds[server] ?? []).map((round) => round[job]?.[field] ?? NaN);
}

function medianOf(run: JobsRecord, server: string, job: string, field: keyof Sample): number {
  return median(valuesOf(run, server, job, field));
}

/** Returns the speed of `server` relative to `baseline` in each round. */
function speedRatios(run: JobsRecord, job: string, server: string, baseline: string): number[] {
  const own = valuesOf(run, server, job, "seconds");
  return valuesOf(run, baseline, job, "seconds").map((seconds, n) => seconds / (own[n] ?? NaN));
}

function formatRatios(ratios: number[]): string {
  const [middle, low, high] = [median(ratios), Math.min(...ratios), Math.max(...ratios)];
  return `${middle.toFixed(2)} (${low.toFixed(2)} to ${high.toFixed(2)})`;
}

function titleOf(server: string): string {
  return TITLES[server] ?? server;
}

function format(seconds: number): string {
  return seconds.toFixed(seconds < 1 ? 2 : 1);
}

/** Formats a table exactly as `deno fmt` would. */
function markdownTable([titles = [], ...rows]: readonly (readonly string[])[]): string {
  const widths = titles.map((title, at) =>
    Math.max(title.length, ...rows.map((row) => row[at]?.length ?? 0))
  );
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(" | ")} |\n`;
  return [titles, widths.map((width) => "-".repeat(width)), ...rows].map(line).join("");
}
