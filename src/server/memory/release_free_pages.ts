/**
 * Returns the free pages of glibc's allocator to the system. By itself, glibc releases only the end
 * of its heap. The buffers of a crowd would stay resident, and V8's heap cannot reuse them.
 */

/** Does nothing without glibc or `--allow-ffi`. */
export function releaseFreePages(): void {
  if (Deno.build.os !== "linux") return;
  // Unlike an attempt, a query never prompts.
  if (Deno.permissions.querySync({ name: "ffi" }).state !== "granted") return;
  try {
    const libc = Deno.dlopen("libc.so.6", {
      malloc_trim: { parameters: ["usize"], result: "i32" },
    });
    libc.symbols.malloc_trim(0n);
    libc.close();
  } catch {
    // The system has another C library.
  }
}
