/**
 * A virtual machine may return its free memory to the host. The first use of such a page is then
 * many times as expensive as usual, so a job's duration would depend on how much memory the
 * previous job happened to free.
 */

const BLOCK_BYTES = 64 * 1024 * 1024;
const PAGE_BYTES = 4096;

/**
 * Uses and frees `sizeBytes` of memory, or half of the available memory if that is less. The kernel
 * allocates recently freed pages first.
 */
export function touchMemory(sizeBytes: number): void {
  const count = Math.min(sizeBytes, Deno.systemMemoryInfo().available / 2) / BLOCK_BYTES;
  const blocks = Array.from({ length: count }, () => new Uint8Array(BLOCK_BYTES));
  for (const block of blocks) for (let at = 0; at < BLOCK_BYTES; at += PAGE_BYTES) block[at] = 1;
  for (const { buffer } of blocks) buffer.transfer(0);
}
