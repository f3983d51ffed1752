/** Sends loads like those of warp through minio-go, and measures their rates and CPU times. */

import { BUILD_FLAGS } from "./harness/builds.ts";
import type { Benchmark } from "./harness/run.ts";
import { caption } from "./harness/tables.ts";
import { LOADS } from "./sdk/loads.ts";
import { measureLoads } from "./sdk/measure_loads.ts";
import { floorTable, headlineTable, ratesTable } from "./sdk/tables.ts";

/** The servers that sync come first. This is also the order of the README's columns. */
const SERVERS = "zs3,floor,minio,relaxed,versitygw";

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, only: "", servers: SERVERS, rounds: 4, scale: 1 },
  pages: {
    "README.md": [caption, headlineTable],
    "bench/README.md": [caption, ratesTable, floorTable],
  },
  measure: (run) => measureLoads(run, LOADS),
};
