/** Computes the MD5 of a body while it is received, in the MD5 worker if that is available. */

import { createHash } from "node:crypto";
import { isMemoryTight } from "../memory.ts";
import { MD5_SLOT_BYTES, MD5_SLOTS, PARENT_OWNER, takeSlots } from "./md5_memory.ts";
import { InlineMd5, type Md5State, type ResumedMd5 } from "./md5_state.ts";
import { RingMd5 } from "./ring_md5.ts";

// A body gets the first of these rings that is free and shorter than the body, or else one
// slot. A wide ring needs fewer writes, but its memory stays resident, so their number is small.
export const MD5_WIDE_RINGS = [{ slots: 16, countMax: 5 }, { slots: 4, countMax: 36 }] as const;
// If memory is tight, the rings use only the first 10 MiB of the slots.
const TIGHT_WIDE_RINGS = [{ slots: 2, countMax: 5 }] as const;
export const MD5_TIGHT_SLOTS = 40;

/** The incremental MD5 of one body. Each call must finish before the next one starts. */
export interface BodyMd5 extends Disposable {
  /**
   * The buffer into which `take` copies the body, if it copies at all. Byte n of the body is at
   * index `n % ring.length` until `take` overwrites it, or until `digest` or disposal.
   */
  readonly ring?: Uint8Array;
  /** Adds a chunk. The caller may reuse the chunk once the promise resolves. */
  take(chunk: Uint8Array): Promise<void>;
  /** See `ResumedMd5.saveWords`. A body that is hashed inline has no such method. */
  saveWords?(): Promise<string>;
  /** Ends the body, and returns the hash in hex. */
  digest(): Promise<string>;
}

/**
 * Opens an MD5 on any thread. `memory` is the result of `Md5Thread.share` or
 * `shareWithOtherThread`. Without it, or if all of its slots are in use, the body is hashed inline.
 * Each request worker passes its own `owner`, so that `releaseRings` can free its slots if it
 * crashes.
 */
export function openBodyMd5(
  memory: SharedArrayBuffer | undefined,
  sizeHint: number | undefined,
  owner: number = PARENT_OWNER,
): BodyMd5 {
  return (memory && takeRing(memory, sizeHint, owner)) ?? openInlineMd5();
}

/** Works like `openBodyMd5` on the MD5 worker's parent thread, but continues from `state`. */
export function resumeMd5(
  memory: SharedArrayBuffer | undefined,
  sizeHint: number | undefined,
  state: Md5State,
): ResumedMd5 {
  return (memory && takeRing(memory, sizeHint, PARENT_OWNER, state)) ?? new InlineMd5(state);
}

function takeRing(
  memory: SharedArrayBuffer,
  sizeHint: number | undefined,
  owner: number,
  state?: Md5State,
): RingMd5 | undefined {
  const words = new Int32Array(memory);
  const [wide, slotCount] = isMemoryTight()
    ? [TIGHT_WIDE_RINGS, MD5_TIGHT_SLOTS]
    : [MD5_WIDE_RINGS, MD5_SLOTS];
  const fitting = wide.filter(({ slots }) => slots * MD5_SLOT_BYTES < (sizeHint ?? Infinity));
  for (const { slots, countMax } of [...fitting, { slots: 1, countMax: slotCount }]) {
    // The lowest free slots are taken, so that as little memory as possible becomes resident.
    for (let first = 0; first < slots * countMax; first += slots) {
      if (takeSlots(words, first, slots, owner)) return new RingMd5(words, first, slots, state);
    }
  }
  return undefined;
}

function openInlineMd5(): BodyMd5 {
  const hash = createHash("md5");
  return {
    take: (chunk) => Promise.resolve(void hash.update(chunk)),
    digest: () => Promise.resolve(hash.digest("hex")),
    [Symbol.dispose]: () => {},
  };
}
