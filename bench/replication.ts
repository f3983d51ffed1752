/** Measures replication from one zs3 to another on the same machine. */

import { BUILD_FLAGS } from "./harness/builds.ts";
import { requireProgram } from "./harness/peers.ts";
import type { Benchmark, Run } from "./harness/run.ts";
import { measureCopy, measureMemory } from "./replication/first_copy.ts";
import { measureIdle } from "./replication/idle_buckets.ts";
import { measureDown, measureLag } from "./replication/writes.ts";

const MEASUREMENTS = [
  { name: "down", measure: measureDown },
  { name: "lag", measure: (run: Run) => measureLag(run, false) },
  { name: "lag-shared", measure: (run: Run) => measureLag(run, true) },
  { name: "copy", measure: measureCopy },
  { name: "memory", measure: measureMemory },
  { name: "idle", measure: measureIdle },
];

export const benchmark: Benchmark = {
  flags: {
    ...BUILD_FLAGS,
    only: "",
    rounds: 1,
    seconds: 10,
    objects: 100_000,
    large: 1_000_000,
    buckets: 1000,
    "idle-seconds": 120,
  },
  async measure(run): Promise<void> {
    await requireProgram("wrk");
    for (const { measure } of run.flags.select(MEASUREMENTS)) await measure(run);
  },
};
