/**
 * A virtual machine may return its free memory to the host. The first use of such a page is then
 * many times as expensive as usual, so a job's duration would depend on how much memory the
 * previous job happened to free.
 */

const BLOCK_BYTES = 64 * 1024 * 1024;
const PAGE_BYTES = 4096;
/** See madvise(2). */
const MADV_HUGEPAGE = 14;

/**
 * Uses and frees `sizeBytes` of memory, or half of the available memory if that is less. The kernel
 * allocates recently freed pages first.
 */
export function touchMemory(sizeBytes: number): void {
  const count = Math.min(sizeBytes, Deno.systemMemoryInfo().available / 2) / BLOCK_BYTES;
  const blocks = Array.from({ length: count }, () => new Uint8Array(BLOCK_BYTES));
  preferHugePages(blocks);
  for (const block of blocks) for (let at = 0; at < BLOCK_BYTES; at += PAGE_BYTES) block[at] = 1;
  for (const { buffer } of blocks) buffer.transfer(0);
}

/** Saves most page faults. If the kernel ignores the advice, touching only takes longer. */
function preferHugePages(blocks: readonly Uint8Array<ArrayBuffer>[]): void {
  const libc = Deno.dlopen("libc.so.6", {
    madvise: { parameters: ["usize", "usize", "i32"], result: "i32" },
  });
  for (const block of blocks) {
    const address = Deno.UnsafePointer.value(Deno.UnsafePointer.of(block));
    libc.symbols.madvise(
      address - address % BigInt(PAGE_BYTES),
      BigInt(BLOCK_BYTES),
      MADV_HUGEPAGE,
    );
  }
  libc.close();
}
