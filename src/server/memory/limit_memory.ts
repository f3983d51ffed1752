/** Applies the configuration of a server or a command to the memory use of the calling thread. */

import type { LoopTracker } from "../../base/async/run_record.ts";
import { MiB } from "../../base/limits.ts";
import {
  memoryBudget,
  memoryLimit,
  setMemoryBudget,
  USUAL_BUDGET_BYTES,
} from "../../base/memory.ts";
import type { Config } from "../config/config.ts";
import { startHeapTrimmer } from "./heap_trimmer.ts";
import { countThreads } from "./thread_count.ts";

// The resident memory above which heaps are trimmed is the sum of these three. By default it is
// 184 MiB for two threads, which leaves room for the growth between two checks.
const TARGET_BASE_BYTES = 52 * MiB;
const TARGET_THREAD_BYTES = 50 * MiB;
const TARGET_BUDGET_SHARE = 1 / 32;
// A cluster node's target is higher by the blocks that it sends and receives.
const TARGET_BLOCKS_SHARE = 1 / 32;
// The lowest target for the usual budget. One thread that serves small requests needs about this
// much, and trimming it further would cost a tenth of its CPU time.
const USUAL_TARGET_BYTES_MIN = 158 * MiB;

/** The threads that serve requests. Like the budget, this describes the process. */
let threadCount = 1;

/** Sizes the caches and buffers, and trims the heap until the result is disposed. */
export function limitMemory(config: Config, loops: LoopTracker): Disposable {
  const limitBytes = memoryLimit();
  const budgetBytes = memoryBudget(config.bodyMemoryBytesMax, limitBytes);
  setMemoryBudget(budgetBytes, limitBytes);
  const blocksBytes = config.cluster === undefined ? 0 : budgetBytes * TARGET_BLOCKS_SHARE;
  setThreadCount(countThreads(config).atStart);
  return startHeapTrimmer(() => memoryTarget(threadCount, budgetBytes) + blocksBytes, loops);
}

/** Adapts the calling thread's target to the workers that the server has added. */
export function setThreadCount(count: number): void {
  threadCount = count;
}

/** Returns the resident memory above which the threads trim their heaps. */
export function memoryTarget(threads: number, budgetBytes: number): number {
  return Math.max(
    TARGET_BASE_BYTES + threads * TARGET_THREAD_BYTES + budgetBytes * TARGET_BUDGET_SHARE,
    USUAL_TARGET_BYTES_MIN * Math.min(1, budgetBytes / USUAL_BUDGET_BYTES),
  );
}
