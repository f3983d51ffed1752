/** Measures the cost of each feature, and compares it with MinIO. */

import { UsageError } from "../src/server/config/usage_error.ts";
import { measureSuite } from "./features/measure_suite.ts";
import { CLUSTER, selectRows, SINGLE } from "./features/suites.ts";
import { featuresTable } from "./features/table.ts";
import { BUILD_FLAGS } from "./harness/builds.ts";
import { runInLanes } from "./harness/lanes.ts";
import type { Benchmark } from "./harness/run.ts";
import { caption } from "./harness/tables.ts";

/** The number of suites in progress. A row rests for longer than it works. */
const LANES = 4;

export const benchmark: Benchmark = {
  flags: {
    ...BUILD_FLAGS,
    only: "",
    servers: "zs3,minio",
    rounds: 4,
    seed: 1,
    scale: 1,
    rest: true,
  },
  pages: { "bench/FEATURES.md": [caption, featuresTable] },
  async measure(run): Promise<string> {
    if (run.flags.count("rounds") % 2 !== 0) {
      throw new UsageError("--rounds must be even, so that no server goes first more often");
    }
    if (run.flags.isOn("record") && !run.flags.isOn("rest")) {
      throw new UsageError("--record cannot be combined with --no-rest");
    }
    const names = selectRows(run.flags);
    // The nodes of a cluster cannot be paused, so that suite runs alone.
    for (const suites of [SINGLE, [CLUSTER]]) {
      await runInLanes(suites, LANES, async (suite, whileIdle) => {
        const operations = suite.operations.filter(({ name }) => names.has(name));
        if (operations.length === 0) return;
        await measureSuite(run.fork(), { ...suite, operations }, whileIdle);
      });
    }
    return featuresTable(run.results);
  },
};
