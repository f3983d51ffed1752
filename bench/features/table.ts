/** Formats the results of `deno task bench features`. */

import { divideRounds, medianOf, type Results, valuesOf } from "../harness/results.ts";
import { formatNumber, formatRatios, markdownTable, titleOf } from "../harness/tables.ts";
import { SUITES } from "./suites.ts";

/** Shows each row's ratio to MinIO or to its reference, and to the baseline if there is one. */
export function featuresTable(results: Results): string {
  const servers = ["zs3", "minio", "before"].filter((server) => server in results.rounds);
  const baselines = servers.filter((server) => server === "before");
  const values = (server: string, name: string) => valuesOf(results, server, name, "cpuMs");
  const rows = SUITES.flatMap((suite) => suite.operations)
    .filter(({ name }) => values("zs3", name).length > 0)
    .map(({ name, title, reference }) => {
      const ratioTo = (other: number[]) => formatRatios(divideRounds(values("zs3", name), other));
      return [
        title,
        ...servers.map((server) => formatNumber(medianOf(results, server, name, "cpuMs"))),
        ratioTo(reference === undefined ? values("minio", name) : values("zs3", reference)),
        ...baselines.map((baseline) => ratioTo(values(baseline, name))),
      ];
    });
  const titles = servers.map((server) => titleOf(results, server));
  return markdownTable([
    ["CPU ms", ...titles, "Ratio", ...baselines.map(() => "Ratio of the builds")],
    ...rows,
  ]);
}
