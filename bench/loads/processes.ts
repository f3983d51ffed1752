/** Measures a server's startup time and idle memory. */

import { Connection } from "../harness/connection.ts";
import { delay } from "../harness/delay.ts";
import { memoryMb } from "../harness/usage.ts";
import type { Bench, Figure, Measure } from "./bench.ts";
import { listedFolder } from "./listings.ts";

const IDLE_MS = 1500;

/**
 * Measures the milliseconds from spawning the process to its first response, with no existing data.
 */
export const startEmpty: Measure = async (bench, name) => {
  return await startOn(bench, name, await bench.makeDir());
};

/** Measures the startup time with the buckets of the list scenarios in the data directory. */
export const startLarge: Measure = async (bench, name) => {
  const dir = await listedFolder(bench, name);
  await bench.stop(dir);
  return await startOn(bench, name, dir);
};

/** Measures the resident memory of a newly started, idle server in MB. */
export const idleMemory: Measure = async (bench, name) => {
  await using subject = await bench.start(name, await bench.makeDir());
  await subject.makeBucket();
  await delay(IDLE_MS);
  return { value: memoryMb(subject.pid, "VmRSS") };
};

async function startOn(bench: Bench, name: string, dir: string): Promise<Figure> {
  const start = performance.now();
  await using subject = await bench.start(name, dir);
  using connection = await Connection.open(subject);
  await connection.ask({ method: "GET", path: "/_zs3/health" });
  const value = performance.now() - start;
  await subject.stop();
  return { value };
}
