/** Measures a server's startup time, memory use and CPU time. */

import type { Bench, Figure, Measure } from "./bench.ts";
import { Connection } from "./connection.ts";
import { delay } from "./delay.ts";
import { listedFolder } from "./listings.ts";

const MB = 1e6;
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

export function memoryMb(pid: number, field: "VmRSS" | "VmHWM" | "RssAnon"): number {
  const status = Deno.readTextFileSync(`/proc/${pid}/status`);
  const kib = new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(status)?.[1];
  if (kib === undefined) throw new Error(`/proc/${pid}/status has no ${field}`);
  return Number(kib) * 1024 / MB;
}

/** Returns the CPU time that the main thread of a process has used. */
export function mainThreadSeconds(pid: number): number {
  return parseInt(Deno.readTextFileSync(`/proc/${pid}/task/${pid}/schedstat`)) / 1e9;
}
