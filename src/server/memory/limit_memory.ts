/** Applies a server's configuration to the memory use of the calling thread. */

import { LIMITS } from "../../base/limits.ts";
import { memoryBudget, memoryLimit, setMemoryBudget } from "../../base/memory.ts";
import type { Config } from "../config/config.ts";
import { startHeapTrimmer } from "./heap_trimmer.ts";
import { countThreads } from "../workers/thread_count.ts";

/**
 * Sizes the caches and buffers, and trims the heap until the result is disposed. The heap of a
 * cluster node is left to V8, because a pause would delay the other nodes too.
 */
export function limitMemory(config: Config): Disposable | undefined {
  const budgetBytes = memoryBudget(config.bodyMemoryBytesMax, memoryLimit());
  setMemoryBudget(budgetBytes);
  if (config.cluster !== undefined) return undefined;
  return startHeapTrimmer(memoryTarget(countThreads(config), budgetBytes));
}

/** Returns the resident memory above which the threads trim their heaps. */
export function memoryTarget(threads: number, budgetBytes: number): number {
  const { targetBaseBytes, targetThreadBytes, targetBudgetShare } = LIMITS;
  return Math.max(
    targetBaseBytes + threads * targetThreadBytes + budgetBytes * targetBudgetShare,
    LIMITS.usualTargetBytesMin * Math.min(1, budgetBytes / LIMITS.usualBudgetBytes),
  );
}
