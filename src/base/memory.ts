/**
 * Sizes caches and buffers from a memory budget. The budget belongs to the process and not to a
 * server, so it is the state of this module, which each thread sets once when it starts.
 */

import process from "node:process";
import { GiB, KiB, LIMITS, MiB } from "./limits.ts";

export const BODY_READ_BUFFER_BYTES = 256 * KiB; // large, because each read has a fixed cost
const TIGHT_READ_BUFFER_BYTES = 64 * KiB; // the read buffer size if memory is tight
// The memory budget with the default --max-body-memory. The sizes of the caches apply to it.
export const USUAL_BUDGET_BYTES = 1 * GiB;
const BUDGET_SCALE_MIN = 1 / 8;
const BUDGET_SCALE_MAX = 8;
// Up to this budget, bodies get smaller buffers and no MD5 worker.
export const TIGHT_BUDGET_BYTES = 256 * MiB;
// The longest wait of a copy or an archive for its share. One holder may need minutes.
export const SHARE_WAIT_MS_MAX = 15 * 60_000;

/**
 * The shares of the usual budget for buffers whose number clients decide. Request bodies have
 * `--max-body-memory`. The server's README says what happens when a share is used up.
 */
const SHARES = {
  /** One chunk of each response that a thread is streaming. */
  chunks: 4 * MiB,
  /** The blocks that a cluster node holds for downloads. */
  heldBlocks: 64 * MiB,
  /** The blocks that a cluster node is reading or fetching for downloads. */
  fetchedBlocks: 32 * MiB,
  /** The buffers of the copies that read and write their bytes. */
  copies: 64 * MiB,
  /** The list pages that a thread is building. */
  listings: 32 * MiB,
  /** The large documents of a thread that clients have not read yet. */
  replies: 32 * MiB,
  /** The decompressors and batches of the tar archives that are being extracted. */
  archives: 32 * MiB,
  /** The events that subscribers have not read yet. */
  events: 32 * MiB,
  /** The lines that the clients of `mc admin trace` have not read yet. */
  traces: 32 * MiB,
  /** The states of copies that administrators are downloading, until they are verified. */
  pastStates: 64 * MiB,
  /** The responses that are being received from the SQS service. */
  sqs: 32 * MiB,
} as const;

let budgetBytes: number = USUAL_BUDGET_BYTES;
let limitBytes = Infinity;
let liveBufferBytes = 0;

/** Returns the bytes that this process may use: the machine's memory, or its cgroup's limit. */
export function memoryLimit(): number {
  return Math.min(Deno.systemMemoryInfo().total || Infinity, findCgroupLimit() ?? Infinity);
}

/**
 * Returns the cgroup's memory limit in bytes, or undefined if it is absent or unknown. In a
 * container with cgroup v1, Deno 2.9.6 looks below the host's path, which is not mounted there.
 * zs3 may not read /sys itself, so its launchers pass that limit in a variable.
 */
export function findCgroupLimit(): number | undefined {
  const bytes = process.constrainedMemory() || Number(Deno.env.get("ZS3_CGROUP_MEMORY_BYTES"));
  return bytes > 0 ? bytes : undefined;
}

/** Returns the budget for a value of `--max-body-memory`, which is at most the memory limit. */
export function memoryBudget(bodyBytesMax: number, memoryBytes: number): number {
  return Math.min(memoryBytes, USUAL_BUDGET_BYTES * bodyBytesMax / LIMITS.bodyMemoryBytesMax);
}

/**
 * Divides a cluster node's `--max-body-memory`. With one pool, nodes that had all filled it with
 * outgoing blocks could not receive each other's blocks, and would deadlock.
 */
export function splitBodyMemory(totalBytes: number = LIMITS.bodyMemoryBytesMax) {
  const partBytes = Math.min(Math.ceil(totalBytes / 8), GiB); // A semaphore counts in 32 bits.
  return {
    /** The memory for the bodies that clients are sending. */
    requestBytes: totalBytes - 2 * partBytes,
    /** The memory for complete blocks, until all their holders have answered. */
    outgoingBytes: partBytes,
    /** The memory for the messages that peers are sending. */
    incomingBytes: partBytes,
  };
}

/** Sets the calling thread's budget and `memoryLimit`. Call it before a store is opened. */
export function setMemoryBudget(bytes: number, memoryBytes = Infinity): void {
  budgetBytes = bytes;
  limitBytes = memoryBytes;
}

/** Returns the limit that was set with the budget. Unlike `memoryLimit`, needs no permissions. */
export function knownMemoryLimit(): number {
  return limitBytes;
}

/** Scales an amount that suits the usual budget in proportion to the actual one, within bounds. */
export function scaleToBudget(usual: number): number {
  const ratio = budgetBytes / USUAL_BUDGET_BYTES;
  return Math.ceil(usual * Math.max(BUDGET_SCALE_MIN, Math.min(ratio, BUDGET_SCALE_MAX)));
}

/** Returns the bytes of the actual budget that one kind of buffer may take. */
export function memoryFor(use: keyof typeof SHARES): number {
  return scaleToBudget(SHARES[use]);
}

/**
 * Counts buffers that are in use and that their owner will free, or with a negative size, stops
 * counting them. A collection cannot release them, so their growth must not cause one.
 */
export function countLiveBuffers(bytes: number): void {
  liveBufferBytes += bytes;
}

export function countedLiveBytes(): number {
  return liveBufferBytes;
}

/** Returns whether the budget is so small that saving memory takes priority over speed. */
export function isMemoryTight(): boolean {
  return budgetBytes <= TIGHT_BUDGET_BYTES;
}

/**
 * Returns the size of every read of a large request body. Deno 2.9.6 (denoland/deno#36869) always
 * takes as many bytes from a connection as its largest read so far. After a smaller read it buffers
 * the excess without limit, and moves that excess in memory on every later read.
 */
export function bodyReadBytes(): number {
  return isMemoryTight() ? TIGHT_READ_BUFFER_BYTES : BODY_READ_BUFFER_BYTES;
}
