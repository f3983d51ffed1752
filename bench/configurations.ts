/** Runs the jobs against other configurations of zs3, and against a minimal server on Deno. */

import type { Benchmark } from "./harness/run.ts";
import { benchmark as jobs } from "./jobs.ts";

/** The running order keeps the samples of the main ratios close in time. */
const SERVERS = "floor-node,floor-small,floor,source,node,zs3,minio,small,four";

export const benchmark: Benchmark = {
  flags: { ...jobs.flags, servers: SERVERS, rounds: 4 },
  measure: jobs.measure,
};
