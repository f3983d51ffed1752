/** Formats the results of the clusters. */

import { BASELINES } from "../harness/builds.ts";
import {
  divideRounds,
  highestPeakMb,
  medianOf,
  type Results,
  valuesOf,
} from "../harness/results.ts";
import { formatNumber, formatRatios, markdownTable } from "../harness/tables.ts";
import type { Load } from "../sdk/loads.ts";
import { LOADS } from "./loads.ts";

const TITLES: Readonly<Record<string, string>> = {
  peers: "zs3, peers",
  postgres: "zs3, PostgreSQL",
  "garage-cluster": "Garage, syncing",
  "garage-default": "Garage, not syncing",
};

const HEADLINE_SERVERS = ["peers", "garage-cluster", "garage-default"];
const HEADLINE_LOADS = ["mixed-4k", "mixed-128k", "mixed-1m", "get-1m", "list"];
const COMPARED = [{ field: "perSecond", title: "speed" }, { field: "cpuUs", title: "CPU time" }];

/** Shows each cluster's rates, its CPU time per operation, and the highest peak of a node. */
export function clusterTable(results: Results): string {
  const servers = Object.keys(results.rounds);
  const cell = (server: string, load: string): string => {
    const rate = medianOf(results, server, load, "perSecond");
    const cpuMs = medianOf(results, server, load, "cpuUs") / 1000;
    return `${formatNumber(rate)} (${formatNumber(cpuMs)})`;
  };
  return markdownTable([
    ["Operations per second (CPU ms each)", ...servers.map((it) => TITLES[it] ?? it)],
    ...listMeasured(results).map(({ name, title }) => [
      title,
      ...servers.map((server) => cell(server, name)),
    ]),
    ["Peak memory of a node in MB", ...servers.map((it) => highestPeakMb(results, it).toFixed(0))],
  ]);
}

/** Shows the main rates of the peers next to Garage's, for the README. */
export function headlineTable(results: Results): string {
  const rowOf = (
    title: string,
    cell: (server: string) => string,
  ): string[] => [title, ...HEADLINE_SERVERS.map(cell)];
  return markdownTable([
    rowOf("Operations per second", (server) => TITLES[server] ?? server),
    ...LOADS.filter(({ name }) => HEADLINE_LOADS.includes(name)).map(({ name, title }) =>
      rowOf(title, (server) => formatNumber(medianOf(results, server, name, "perSecond")))
    ),
    rowOf("Peak memory of a node in MB", (server) => highestPeakMb(results, server).toFixed(0)),
  ]);
}

/** Shows the figures of zs3 as ratios to its baseline, after an empty line. Needs `--before`. */
export function baselineTable(results: Results): string {
  const columns = Object.entries(BASELINES)
    .filter(([, baseline]) => baseline in results.rounds)
    .flatMap(([server, baseline]) => COMPARED.map((figure) => ({ server, baseline, ...figure })));
  if (columns.length === 0) return "";
  const rows = listMeasured(results).map(({ name, title }) => [
    title,
    ...columns.map(({ server, baseline, field }) => {
      const values = (of: string): number[] => valuesOf(results, of, name, field);
      return formatRatios(divideRounds(values(server), values(baseline)));
    }),
  ]);
  const titles = columns.map(({ server, title }) => `${TITLES[server] ?? server}: ${title}`);
  return `\n${markdownTable([[`Ratio to ${results.versions["before"]}`, ...titles], ...rows])}`;
}

function listMeasured({ rounds }: Results): Load[] {
  const samples = Object.values(rounds)[0]?.[0] ?? {};
  return LOADS.filter(({ name }) => name in samples);
}
