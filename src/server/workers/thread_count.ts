/** Decides how many threads answer requests. */

import { LIMITS } from "../../base/limits.ts";
import { memoryLimit } from "../../base/memory.ts";
import type { Config } from "../config/config.ts";
import { CAN_SHARE_PORT } from "../ports/listen.ts";

/**
 * Returns the number of threads, including the main thread. Only Linux balances connections across
 * the listeners of one port.
 */
export function countThreads({ threads, cluster, isTesting }: Config): number {
  // The faults, the clock and the recorded requests exist only in the main thread.
  if (isTesting) return 1;
  if (!CAN_SHARE_PORT) return 1;
  if (threads !== undefined) return threads;
  // Deno's core count already reflects the CPU affinity and the CPU quota of the cgroup.
  return cluster === undefined ? defaultThreads(navigator.hardwareConcurrency, memoryLimit()) : 1;
}

/**
 * Returns the number of cores minus one, as far as the cap and the memory allow. The MD5 worker,
 * V8's compiler and file operations need CPU time too. On two cores that a client shares, a second
 * thread does not speed up transfers of small files, and costs a fifth more CPU time.
 */
export function defaultThreads(cores: number, memoryBytes: number): number {
  const affordable = Math.floor(memoryBytes / LIMITS.memoryBytesPerThread);
  return Math.max(1, Math.min(cores - 1, affordable, LIMITS.defaultThreadsMax));
}
