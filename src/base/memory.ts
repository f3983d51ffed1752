/** Sizes the caches from the memory that the process may use. */

import process from "node:process";
import { LIMITS } from "./limits.ts";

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

/**
 * Scales a cache down from `bytesMax` on a machine with less than LIMITS.fullCachesMemoryBytes, in
 * proportion to its memory.
 */
export function cacheBytes(bytesMax: number, memoryBytes: number = cachedLimit()): number {
  return Math.ceil(bytesMax * Math.min(1, memoryBytes / LIMITS.fullCachesMemoryBytes));
}

let limit: number | undefined;

/** A program that embeds zs3 may lack the permission to ask, and then gets the full sizes. */
function cachedLimit(): number {
  return limit ??= Deno.permissions.querySync({ name: "sys" }).state === "granted"
    ? memoryLimit()
    : Infinity;
}
