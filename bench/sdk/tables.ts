/** Formats the results of the loads. */

import {
  divideRounds,
  highestPeakMb,
  medianOf,
  type Results,
  valuesOf,
} from "../harness/results.ts";
import { formatNumber, formatRatios, markdownTable, titleOf } from "../harness/tables.ts";
import { LOADS } from "./loads.ts";

/**
 * Shows each product's rates and highest peak of memory, and the speed of zs3 relative to MinIO.
 */
export function ratesTable(results: Results, loads = LOADS): string {
  const servers = Object.keys(results.rounds).filter((it) => it !== "floor");
  return markdownTable([
    ["Operations per second", ...servers.map((it) => titleOf(results, it)), "zs3 / MinIO (range)"],
    ...loads.map(({ name, title }) => [
      title,
      ...servers.map((server) => formatNumber(medianOf(results, server, name, "perSecond"))),
      compareSpeeds(results, name, "zs3", "minio"),
    ]),
    [
      "Peak memory in MB",
      ...servers.map((server) => highestPeakMb(results, server).toFixed(0)),
      "",
    ],
  ]);
}

/** Shows only the mixed loads, for the README. */
export function headlineTable(results: Results): string {
  return ratesTable(results, LOADS.filter(({ title }) => title.startsWith("Mixed")));
}

/** Shows which part of the distance to MinIO is the runtime's. */
export function floorTable(results: Results): string {
  const pairs = [["floor", "minio"], ["zs3", "floor"]] as const;
  return markdownTable([
    ["Ratio of speeds", ...pairs.map((pair) => pair.map((it) => titleOf(results, it)).join(" / "))],
    ...LOADS.map(({ name, title }) => [
      title,
      ...pairs.map(([server, other]) => compareSpeeds(results, name, server, other)),
    ]),
  ]);
}

function compareSpeeds(results: Results, load: string, server: string, other: string): string {
  const rates = (name: string): number[] => valuesOf(results, name, load, "perSecond");
  return formatRatios(divideRounds(rates(server), rates(other)));
}
