/**
 * Sizes caches and buffers from a memory budget. The budget belongs to the process and not to a
 * server, so it is the state of this module, which each thread sets once when it starts.
 */

import process from "node:process";
import { LIMITS } from "./limits.ts";

let budgetBytes: number = LIMITS.usualBudgetBytes;

/**
 * Returns the bytes that this process may use: the machine's memory, or its cgroup's limit. The
 * executable cannot read /sys/fs/cgroup itself, because Deno requires --allow-all for that.
 */
export function memoryLimit(): number {
  return Math.min(
    Deno.systemMemoryInfo().total || Infinity,
    process.constrainedMemory() || Infinity,
  );
}

/** Returns the budget for a value of `--max-body-memory`, which is at most the memory limit. */
export function memoryBudget(bodyBytesMax: number, memoryBytes: number): number {
  return Math.min(memoryBytes, LIMITS.usualBudgetBytes * bodyBytesMax / LIMITS.bodyMemoryBytesMax);
}

/** Sets the calling thread's budget. Call it before a store is opened. */
export function setMemoryBudget(bytes: number): void {
  budgetBytes = bytes;
}

/** Scales an amount that suits the usual budget in proportion to the actual one, within bounds. */
export function scaleToBudget(usual: number): number {
  const ratio = budgetBytes / LIMITS.usualBudgetBytes;
  return Math.ceil(usual * Math.max(LIMITS.budgetScaleMin, Math.min(ratio, LIMITS.budgetScaleMax)));
}

/** Returns whether the budget is so small that saving memory takes priority over speed. */
export function isMemoryTight(): boolean {
  return budgetBytes <= LIMITS.tightBudgetBytes;
}

/**
 * Returns the size of every read of a large request body. Deno 2.9.6 (denoland/deno#36869) always
 * takes as many bytes from a connection as its largest read so far. After a smaller read it buffers
 * the excess without limit, and moves that excess in memory on every later read.
 */
export function bodyReadBytes(): number {
  return isMemoryTight() ? LIMITS.tightReadBufferBytes : LIMITS.bodyReadBufferBytes;
}
