/**
 * Formats the results of the jobs. The tables in the READMEs are generated from the recorded run,
 * and a test compares them with it.
 */

import type { Machine } from "../speed/machine.ts";
import { median } from "../speed/median.ts";
import { PEER_NAMES } from "../speed/peers.ts";
import { JOBS } from "./jobs.ts";
import type { Sample } from "./run_jobs.ts";

export interface JobsRecord {
  readonly machine: Machine;
  /** The rounds of each server. A round has one sample per job. */
  readonly rounds: Readonly<Record<string, readonly Readonly<Record<string, Sample>>[]>>;
}

/** The table generator for each page, keyed by its path from the repository root. */
export const RECORDED_TABLES: Readonly<Record<string, (run: JobsRecord) => string>> = {
  "README.md": headlineTable,
  "bench/README.md": fullTable,
};

const TITLES: Readonly<Record<string, string>> = { minio: "MinIO", garage: "Garage" };
const TABLE = /(?<=<!-- Written by deno task bench:jobs --record -->\n\n)(?:\|.*\n)+/;

/** Returns the page with the table after the marker comment replaced. */
export function replaceTable(page: string, table: string): string {
  if (!TABLE.test(page)) throw new Error("the page has no table after the marker comment");
  return page.replace(TABLE, () => table);
}

/** Shows seconds and CPU seconds for every server, and zs3's speed relative to the best peer. */
export function fullTable(run: JobsRecord): string {
  const servers = Object.keys(run.rounds);
  const peers = servers.filter((name) => PEER_NAMES.includes(name));
  const isCompared = peers.length > 0 && servers.includes("zs3");
  const rows = jobsOf(run).map(({ name, title }) => {
    const seconds = (server: string) => medianOf(run, server, name, "seconds");
    const cell = (server: string) =>
      `${format(seconds(server))} (${format(medianOf(run, server, name, "cpuSeconds"))})`;
    const ratio = isCompared ? [(Math.min(...peers.map(seconds)) / seconds("zs3")).toFixed(2)] : [];
    return [title, ...servers.map(cell), ...ratio];
  });
  return markdownTable([
    ["Job", ...servers.map(titleOf), ...isCompared ? ["zs3 to best peer"] : []],
    ...rows,
    [...memoryRow(run, servers), ...isCompared ? [""] : []],
  ]);
}

/** Shows the peak memory of every server in every job. */
export function memoryTable(run: JobsRecord): string {
  const servers = Object.keys(run.rounds);
  return markdownTable([
    ["Peak memory in MB", ...servers.map(titleOf)],
    ...jobsOf(run).map(({ name, title }) => [
      title,
      ...servers.map((server) => Math.max(...valuesOf(run, server, name, "peakMb")).toFixed(0)),
    ]),
  ]);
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
