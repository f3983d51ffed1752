/** Measures the cost of each feature, beside MinIO. */

import { UsageError } from "../src/server/config/usage_error.ts";
import { measureSuite } from "./features/measure_suite.ts";
import { selectRows, SUITES } from "./features/suites.ts";
import { featuresTable } from "./features/table.ts";
import { BUILD_FLAGS } from "./harness/builds.ts";
import type { Benchmark } from "./harness/run.ts";
import { caption } from "./harness/tables.ts";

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
  pages: { "bench/README.md": [caption, featuresTable] },
  async measure(run): Promise<string> {
    if (run.flags.count("rounds") % 2 !== 0) {
      throw new UsageError("--rounds must be even, so that no server goes first more often");
    }
    if (run.flags.isOn("record") && !run.flags.isOn("rest")) {
      throw new UsageError("--record cannot be combined with --no-rest");
    }
    const names = selectRows(run.flags);
    for (const suite of SUITES) {
      const operations = suite.operations.filter(({ name }) => names.has(name));
      if (operations.length > 0) await measureSuite(run, { ...suite, operations });
    }
    return featuresTable(run.results);
  },
};
