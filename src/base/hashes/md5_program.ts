/** The code of the MD5 worker, which hashes the rings of several bodies together. */

import type { MD5_LAYOUT, Md5Kernel } from "./md5_kernel.ts";
import type { MD5_WORDS, SLOT_WORDS } from "./md5_memory.ts";

/** The only message that the worker receives. */
export interface Md5Start {
  readonly memory: WebAssembly.Memory;
  /** The result of `md5Kernels`. */
  readonly kernels: readonly Md5Kernel[];
  readonly layout: typeof MD5_LAYOUT;
  readonly shared: typeof MD5_WORDS;
  readonly slot: typeof SLOT_WORDS;
  /** The time for which the idle program may block its thread, before it waits asynchronously. */
  readonly blockingMs: number;
}

/**
 * Hashes the rings until it is stopped. The function is sent to the worker as source text, so it
 * must not refer to anything outside itself.
 */
export async function runMd5Program(start: Md5Start): Promise<void> {
  const { memory, kernels, layout, shared, slot, blockingMs } = start;
  type Run = (blocks: number, ...addresses: number[]) => void;
  /** A ring with pending bytes, and the amount by which they exceed its target. */
  interface Ring {
    readonly control: Int32Array;
    readonly pending: number;
    readonly excess: number;
  }
  const runs = kernels.map(({ lanes, module }) => {
    const instance = new WebAssembly.Instance(new WebAssembly.Module(module), { env: { memory } });
    return { lanes, run: instance.exports.run as Run };
  });
  const words = new Int32Array(memory.buffer);
  /** The control words of all slots, with the least recently hashed first. */
  const controls = new Set(Array.from(
    { length: shared.slotCount },
    (_, index) => words.subarray(shared.slots + index * shared.wordsPerSlot),
  ));
  const { load } = Atomics;

  for (;;) {
    const signal = load(words, shared.signal);
    if (load(words, shared.isStopped) === 1) return;
    const rings = rankRings();
    // Only a kernel that can be filled is used, because the cost of empty lanes depends on the CPU.
    const kernel = runs.find(({ lanes }) => lanes <= rings.length);
    if (kernel !== undefined && rings.some(({ excess }) => excess > 0)) {
      hashSome(rings.slice(0, kernel.lanes), kernel.run);
    } else if (Atomics.wait(words, shared.signal, signal, blockingMs) === "timed-out") {
      // If the parent thread has crashed, Deno ends this worker only from its event loop.
      await Atomics.waitAsync(words, shared.signal, signal).value;
    }
  }

  /**
   * Returns the rings with pending bytes, most urgent first. The rings above their target take
   * turns, so that long bodies cannot starve a short one. The other rings follow, starting with
   * the one that is closest to its target.
   */
  function rankRings(): Ring[] {
    const rings: Ring[] = [];
    for (const control of controls) {
      const pending = load(control, slot.pending);
      if (pending < 64) continue; // `markStopped` can leave less than a block.
      rings.push({ control, pending, excess: pending - load(control, slot.target) });
    }
    const rank = ({ excess }: Ring) => Math.min(excess, 1);
    return rings.sort((a, b) => rank(b) - rank(a));
  }

  /** Hashes the same number of bytes of each ring. */
  function hashSome(rings: readonly Ring[], run: Run): void {
    const cursors = rings.map(({ control }) => load(control, slot.cursor));
    const contiguous = rings.map(({ control, pending }) =>
      Math.min(pending, load(control, slot.end) - load(control, slot.cursor))
    );
    const size = Math.min(layout.passBytesMax, ...contiguous);
    const stateAt = (lane: number, word: number) =>
      layout.state / 4 + word * layout.lanesMax + lane;
    rings.forEach(({ control }, lane) => {
      for (let word = 0; word < 4; word++) {
        words[stateAt(lane, word)] = load(control, slot.state + word);
      }
    });
    run(size / 64, ...cursors);
    rings.forEach(({ control }, lane) => {
      for (let word = 0; word < 4; word++) {
        control[slot.state + word] = load(words, stateAt(lane, word));
      }
      advance(control, size);
      controls.delete(control);
      controls.add(control);
    });
  }

  /** Frees `size` bytes of a ring, and wakes its owner if the target is reached. */
  function advance(control: Int32Array, size: number): void {
    const cursor = load(control, slot.cursor) + size;
    control[slot.cursor] = cursor === load(control, slot.end) ? load(control, slot.start) : cursor;
    const pending = Atomics.sub(control, slot.pending, size) - size;
    if (pending <= load(control, slot.target)) Atomics.notify(control, slot.pending);
  }
}
