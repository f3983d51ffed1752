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

/** Shows each server's rates and highest peak of memory, and the speed of zs3 relative to MinIO. */
export function ratesTable(results: Results): string {
  const servers = Object.keys(results.rounds);
  const rates = (server: string, load: string): number[] =>
    valuesOf(results, server, load, "perSecond");
  return markdownTable([
    ["Operations per second", ...servers.map((it) => titleOf(results, it)), "zs3 / MinIO (range)"],
    ...LOADS.map(({ name, title }) => [
      title,
      ...servers.map((server) => formatNumber(medianOf(results, server, name, "perSecond"))),
      formatRatios(divideRounds(rates("zs3", name), rates("minio", name))),
    ]),
    [
      "Peak memory in MB",
      ...servers.map((server) => highestPeakMb(results, server).toFixed(0)),
      "",
    ],
  ]);
}
