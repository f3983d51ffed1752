/** The code of the MD5 worker, which hashes the rings of several bodies together. */

import type { MD5_KERNEL } from "./md5_kernel.ts";
import type { MD5_WORDS, SLOT_WORDS } from "./md5_memory.ts";

/** The only message that the worker receives. */
export interface Md5Start {
  readonly memory: WebAssembly.Memory;
  readonly module: Uint8Array<ArrayBuffer>;
  readonly kernel: typeof MD5_KERNEL;
  readonly shared: typeof MD5_WORDS;
  readonly slot: typeof SLOT_WORDS;
}

/**
 * Runs in the worker until it is stopped. The function is sent as source text, so it must not refer
 * to anything outside itself.
 */
export function runMd5Program({ memory, module, kernel, shared, slot }: Md5Start): void {
  /** A ring with pending bytes, and the amount by which they exceed its target. */
  interface Ring {
    readonly control: Int32Array;
    readonly pending: number;
    readonly excess: number;
  }
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(module), { env: { memory } });
  const run = exports.run as (blocks: number, ...addresses: number[]) => void;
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
    const rings = chooseRings();
    if (rings.some(({ excess }) => excess > 0)) hashSome(rings);
    else Atomics.wait(words, shared.signal, signal);
  }

  /**
   * Returns at most one ring per lane. The rings above their target take turns, so that long bodies
   * cannot starve a short one. Spare lanes get the rings that are closest to their target.
   */
  function chooseRings(): Ring[] {
    const rings: Ring[] = [];
    for (const control of controls) {
      const pending = load(control, slot.pending);
      if (pending < 64) continue; // `markStopped` can leave less than a block.
      rings.push({ control, pending, excess: pending - load(control, slot.target) });
    }
    const rank = ({ excess }: Ring) => Math.min(excess, 1);
    return rings.sort((a, b) => rank(b) - rank(a)).slice(0, kernel.lanes);
  }

  /** Hashes the same number of bytes of each ring. */
  function hashSome(rings: readonly Ring[]): void {
    const cursors = rings.map(({ control }) => load(control, slot.cursor));
    const contiguous = rings.map(({ control, pending }) =>
      Math.min(pending, load(control, slot.end) - load(control, slot.cursor))
    );
    const size = Math.min(kernel.passBytesMax, ...contiguous);
    const stateAt = (lane: number, word: number) => kernel.state / 4 + word * kernel.lanes + lane;
    rings.forEach(({ control }, lane) => {
      for (let word = 0; word < 4; word++) {
        words[stateAt(lane, word)] = load(control, slot.state + word);
      }
    });
    // The lanes without a ring get address 0, and their results are ignored.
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
