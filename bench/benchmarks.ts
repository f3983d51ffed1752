/** The benchmarks by name. Each is loaded on demand, because some import large parts of zs3. */

import type { Benchmark } from "./harness/run.ts";

export const BENCHMARKS: Readonly<Record<string, () => Promise<{ benchmark: Benchmark }>>> = {
  jobs: () => import("./jobs.ts"),
  "slow-jobs": () => import("./slow_jobs.ts"),
  configurations: () => import("./configurations.ts"),
  requests: () => import("./requests.ts"),
  features: () => import("./features.ts"),
  sdk: () => import("./sdk.ts"),
  waits: () => import("./waits.ts"),
  restore: () => import("./restore.ts"),
  replication: () => import("./replication.ts"),
  copies: () => import("./copies.ts"),
  "home-line": () => import("./home_line.ts"),
  changes: () => import("./changes/changes.ts"),
  "build-cache": () => import("./build_cache.ts"),
  "full-cache": () => import("./full_cache.ts"),
  cluster: () => import("./cluster.ts"),
  large: () => import("./large.ts"),
  upkeep: () => import("./upkeep.ts"),
  growth: () => import("./growth.ts"),
  memory: () => import("./memory.ts"),
  capacity: () => import("./capacity.ts"),
  crowds: () => import("./crowds.ts"),
  idle: () => import("./idle.ts"),
  photos: () => import("./photos.ts"),
  appliance: () => import("./appliance.ts"),
  ready: () => import("./ready.ts"),
  python: () => import("./python.ts"),
  dht: () => import("./dht.ts"),
  loads: () => import("./loads.ts"),
};
