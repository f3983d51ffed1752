/**
 * Runs tasks with as little concurrency as keeps the cores busy. Some test processes use several
 * cores and others mostly wait, so any fixed number of jobs either wastes time or overloads the
 * machine.
 */

import { cpus } from "node:os";
import { setTimeout } from "node:timers/promises";

/** The interval of the load measurement. Linux counts CPU time in steps of 10 ms. */
const SAMPLE_MS = 250;
/** The share of the machine's CPU time below which another task starts. */
const BUSY_SHARE_MIN = 0.85;

export interface JobLimits {
  /** The number of tasks that run regardless of the load. */
  readonly jobsMin: number;
  readonly jobsMax: number;
}

/** Runs a task for each item, in the order of the items. `run` must not reject. */
export async function fillCores<T>(
  items: readonly T[],
  { jobsMin, jobsMax }: JobLimits,
  run: (item: T) => Promise<void>,
  measureLoad: () => Promise<number> = measureBusyShare,
): Promise<void> {
  const running = new Set<Promise<unknown>>();
  for (const item of items) {
    while (running.size >= jobsMin) {
      if (running.size >= jobsMax) await Promise.race(running);
      else if (await Promise.race([measureLoad(), ...running]).then(isIdle)) break;
    }
    const task: Promise<unknown> = run(item).then(() => void running.delete(task));
    running.add(task);
  }
  await Promise.all(running);
}

function isIdle(load: unknown): boolean {
  return typeof load === "number" && load < BUSY_SHARE_MIN;
}

/** Returns the share of the next interval in which the cores are busy. */
async function measureBusyShare(): Promise<number> {
  const startMs = performance.now();
  const before = busyMsPerCore();
  await setTimeout(SAMPLE_MS);
  return (busyMsPerCore() - before) / (performance.now() - startMs);
}

/** Returns the average CPU time of the cores since boot. Waiting for a disk counts as idle. */
export function busyMsPerCore(): number {
  const cores = cpus();
  const busyMs = cores.map(({ times }) => times.user + times.nice + times.sys + times.irq);
  return busyMs.reduce((sum, ms) => sum + ms, 0) / cores.length;
}
