/** Formats the results of the jobs. */

import { median } from "../harness/median.ts";
import { PEER_NAMES } from "../harness/peers.ts";
import {
  divideRounds,
  highestPeakMb,
  medianOf,
  type Results,
  valuesOf,
} from "../harness/results.ts";
import { formatRatios, markdownTable, titleOf } from "../harness/tables.ts";
import { JOBS } from "./jobs.ts";

/** The servers of one ratio column. A cell shows zs3's lowest median ratio to any of them. */
interface Baseline {
  readonly title: string;
  readonly servers: readonly string[];
}

/** The ways in which people commonly run zs3, other than the default. */
const CONFIGURATIONS = ["source", "node", "small", "four"];
const FLOORS = ["floor", "floor-small", "floor-node"];

/** Shows the times of all servers, followed by the ratios if the run has any. */
export function resultTables(run: Results): string {
  const baselines = findBaselines(run);
  const configurations = CONFIGURATIONS.filter((name) =>
    name in run.rounds && "minio" in run.rounds
  );
  return [
    secondsTable(run),
    ...baselines.length === 0 ? [] : [ratioTable(run)],
    ...configurations.length === 0 ? [] : [configurationTable(run, configurations)],
    ..."zs3" in run.rounds && "four" in run.rounds ? [ceilingTable(run)] : [],
  ].join("\n");
}

/** Shows the peak memory of every server in every job. */
export function memoryTable(run: Results): string {
  const servers = serversOf(run);
  return markdownTable([
    ["Peak memory in MB", ...servers.map((server) => titleOf(run, server))],
    ...jobsOf(run).map(({ name, title }) => [
      title,
      ...servers.map((server) => Math.max(...valuesOf(run, server, name, "peakMb")).toFixed(0)),
    ]),
  ]);
}

/** Shows seconds and CPU seconds for every server. */
function secondsTable(run: Results): string {
  const servers = serversOf(run);
  const cell = (server: string, job: string) =>
    `${format(medianOf(run, server, job, "seconds"))} ` +
    `(${format(medianOf(run, server, job, "cpuSeconds"))})`;
  return markdownTable([
    ["Seconds (CPU seconds)", ...servers.map((server) => titleOf(run, server))],
    ...jobsOf(run).map(({ name, title }) => [
      title,
      ...servers.map((server) => cell(server, name)),
    ]),
    ["Peak memory in MB", ...servers.map((server) => highestPeakMb(run, server).toFixed(0))],
  ]);
}

/** Shows the speed of zs3 relative to each baseline: the median and the range of the rounds. */
function ratioTable(run: Results): string {
  const baselines = findBaselines(run);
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
function configurationTable(run: Results, servers: readonly string[]): string {
  return markdownTable([
    ["Speed relative to MinIO", ...servers],
    ...jobsOf(run).map(({ name, title }) => [
      title,
      ...servers.map((server) => formatRatios(speedRatios(run, name, server, "minio"))),
    ]),
  ]);
}

/** Shows how far workers relieve the main thread, which limits the speed on a large machine. */
function ceilingTable(run: Results): string {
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
function findBaselines({ rounds }: Results): Baseline[] {
  const peers = PEER_NAMES.filter((name) => name in rounds);
  const baselines: Baseline[] = [
    { title: "MinIO", servers: ["minio"] },
    ...peers.length > 1 ? [{ title: "the best peer", servers: peers }] : [],
    { title: "the floor", servers: ["floor"] },
    { title: "node", servers: ["node"] },
    { title: "the baseline", servers: ["before"] },
  ];
  return baselines.filter(({ servers }) => ["zs3", ...servers].every((name) => name in rounds));
}

/** Returns the configurations of zs3 first, then the floors, and then the peers. */
function serversOf({ rounds }: Results): string[] {
  const known = [...CONFIGURATIONS, ...FLOORS, ...PEER_NAMES];
  const rank = (name: string) => name === "zs3" ? -2 : known.indexOf(name);
  return Object.keys(rounds).toSorted((a, b) => rank(a) - rank(b));
}

function jobsOf({ rounds }: Results): typeof JOBS {
  const first = Object.values(rounds)[0]?.[0] ?? {};
  return JOBS.filter(({ name }) => name in first);
}

/** Returns the speed of `server` relative to `baseline` in each round. */
function speedRatios(run: Results, job: string, server: string, baseline: string): number[] {
  return divideRounds(
    valuesOf(run, baseline, job, "seconds"),
    valuesOf(run, server, job, "seconds"),
  );
}

function format(seconds: number): string {
  return seconds.toFixed(seconds < 1 ? 2 : 1);
}
