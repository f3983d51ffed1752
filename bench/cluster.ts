/** Compares clusters of three nodes under the loads of `bench sdk`. */

import { printLine } from "../src/cli/print.ts";
import { LOADS } from "./cluster/loads.ts";
import { baselineTable, clusterTable, headlineTable } from "./cluster/tables.ts";
import { BUILD_FLAGS } from "./harness/builds.ts";
import { highestPeakMb } from "./harness/results.ts";
import type { Benchmark } from "./harness/run.ts";
import { caption } from "./harness/tables.ts";
import { measureLoads } from "./sdk/measure_loads.ts";

const NODE_MB_MAX = 250;
/** The clusters that sync come first. This is also the order of the table's columns. */
const SERVERS = "peers,postgres,garage-cluster,garage-default";

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, only: "", servers: SERVERS, rounds: 4, scale: 1 },
  pages: { "bench/README.md": [caption, clusterTable], "README.md": [caption, headlineTable] },
  async measure(run): Promise<string> {
    await measureLoads(run, LOADS);
    for (const server of ["peers", "postgres"]) {
      if (highestPeakMb(run.results, server) <= NODE_MB_MAX) continue;
      printLine(Deno.stderr, `a node of ${server} has exceeded ${NODE_MB_MAX} MB`);
      Deno.exitCode = 1;
    }
    return clusterTable(run.results) + baselineTable(run.results);
  },
};
