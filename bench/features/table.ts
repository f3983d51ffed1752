/** Formats the results of `deno task bench features`. */

import { BASELINES } from "../harness/builds.ts";
import { median } from "../harness/median.ts";
import { divideRounds, type Results, valuesOf } from "../harness/results.ts";
import { formatNumber, formatRatios, markdownTable } from "../harness/tables.ts";
import type { Operation } from "./operation.ts";
import { OPERATIONS } from "./suites.ts";

/** The deployments of zs3, and the start of their rows' titles. */
const DEPLOYMENTS = { zs3: "", peers: "Peers: ", postgres: "PostgreSQL: " };

/** Shows each row's ratios, including that to the baseline if there is one. */
export function featuresTable(results: Results): string {
  const titles = ["CPU ms", "zs3", "MinIO", "To MinIO", "To the plain operation", "To a tenth"];
  if (Object.values(BASELINES).some((name) => name in results.rounds)) {
    titles.push("To the baseline");
  }
  const rows = Object.entries(DEPLOYMENTS).flatMap(([server, prefix]) =>
    OPERATIONS.filter(({ name }) => valuesOf(results, server, name, "cpuMs").length > 0)
      .map((operation) =>
        [
          `${prefix}${operation.title}${operation.showsElapsed ? " (elapsed)" : ""}`,
          ...figuresOf(results, server, operation),
        ].slice(0, titles.length)
      )
  );
  return markdownTable([titles, ...rows]);
}

function figuresOf(results: Results, server: string, operation: Operation): string[] {
  const { name, reference = "", tenth = "", showsElapsed } = operation;
  const values = (server: string, name: string) =>
    valuesOf(results, server, name, showsElapsed ? "elapsedMs" : "cpuMs");
  const own = values(server, name);
  const minio = values("minio", name);
  const others = [
    minio,
    values("zs3", reference),
    values(server, tenth),
    values(BASELINES[server] ?? "", name),
  ];
  return [
    ...[own, minio].map((rounds) => formatNumber(median(rounds))),
    ...others.map((other) => formatRatios(divideRounds(own, other))),
  ];
}
