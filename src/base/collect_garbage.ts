/** Forces garbage collections on the calling thread. */

import process from "node:process";

/** V8's own function, which exists if the launcher has passed `--expose-gc`. */
const { gc } = globalThis as { gc?: (options?: { type: "minor" }) => void };
let emulatedGc: (() => void) | undefined;

/** Whether a collection is quick and keeps optimized code, as it is with every launcher. */
export const HAS_FAST_COLLECTION: boolean = gc !== undefined;

/** Collects the whole heap, which pauses the thread for tens of milliseconds. */
export function collectGarbage(): void {
  if (gc !== undefined) {
    gc();
    // Dead buffers are freed concurrently, and count as external memory until the next collection.
    return collectYoungGarbage();
  }
  // Deno emulates this one flag. Its `gc` tells V8 that memory is low, which also shrinks the
  // young generation, but takes five times as long and discards optimized code.
  if (emulatedGc === undefined) {
    process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc");
  }
  (emulatedGc ??= process.getBuiltinModule("node:vm").runInNewContext("gc") as () => void)();
}

/** Collects the young generation, in about a millisecond. Does nothing without `--expose-gc`. */
export function collectYoungGarbage(): void {
  gc?.({ type: "minor" });
}
