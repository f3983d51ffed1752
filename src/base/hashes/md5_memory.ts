/**
 * The layout of the memory that the MD5 worker shares with the threads that receive bodies.
 *
 * A body is copied into a ring, which consists of one or more consecutive slots. The worker hashes
 * it in place. The threads coordinate through the control words of the ring's first slot, and
 * exchange no messages.
 */

import { KiB } from "../limits.ts";
import { PAGE_BYTES } from "./wasm_code.ts";

export const MD5_SLOT_BYTES = 256 * KiB;
/** The MD5 worker's memory; a body that finds no free slot is hashed inline. */
export const MD5_SLOTS = 256;

/** The owner of the slots that the MD5 worker's parent thread takes. */
export const PARENT_OWNER = 1;

/** The positions of the control words, as indexes into an Int32Array over the whole memory. */
export const MD5_WORDS = {
  /** A counter that is incremented to wake the worker. */
  signal: 2048,
  /** 1 once the worker has stopped. */
  isStopped: 2049,
  /** The first word of the first slot. */
  slots: 2064,
  wordsPerSlot: 16,
  slotCount: MD5_SLOTS,
} as const;

/**
 * The offsets of a slot's control words. While `pending` is positive, only the worker may access
 * `cursor` and `state`.
 */
export const SLOT_WORDS = {
  /** The positive id of the thread whose ring includes the slot, or 0 if the slot is free. */
  owner: 0,
  /** The number of bytes that wait to be hashed, which is a multiple of 64. */
  pending: 1,
  /** The value to which the worker must reduce `pending`. It hashes the rest if a lane is free. */
  target: 2,
  /** The addresses of the ring's start, its end, and the first pending byte. */
  start: 3,
  end: 4,
  cursor: 5,
  /** The first of the MD5 state words A to D. */
  state: 6,
} as const;

/** The size of the memory in WebAssembly pages. A page becomes resident when it is first used. */
export const MD5_PAGES = slotAddress(MD5_SLOTS) / PAGE_BYTES;

/** Returns the address of a slot's data. The first page holds the state and the control words. */
export function slotAddress(slot: number): number {
  return PAGE_BYTES + slot * MD5_SLOT_BYTES;
}

export function slotWords({ buffer }: Int32Array, slot: number): Int32Array {
  const { slots, wordsPerSlot } = MD5_WORDS;
  return new Int32Array(buffer, 4 * (slots + slot * wordsPerSlot), wordsPerSlot);
}

/** Takes `count` consecutive slots. Returns false, and takes none, if one of them is in use. */
export function takeSlots(words: Int32Array, first: number, count: number, owner: number): boolean {
  for (let taken = 0; taken < count; taken++) {
    const control = slotWords(words, first + taken);
    if (Atomics.compareExchange(control, SLOT_WORDS.owner, 0, owner) === 0) continue;
    releaseSlots(words, first, taken);
    return false;
  }
  return true;
}

export function releaseSlots(words: Int32Array, first: number, count: number): void {
  for (let slot = first; slot < first + count; slot++) {
    Atomics.store(slotWords(words, slot), SLOT_WORDS.owner, 0);
  }
}

export function wakeWorker(words: Int32Array): void {
  Atomics.add(words, MD5_WORDS.signal, 1);
  Atomics.notify(words, MD5_WORDS.signal);
}

/** Marks the worker as stopped, and wakes the bodies that wait for it. */
export function markStopped(words: Int32Array): void {
  Atomics.store(words, MD5_WORDS.isStopped, 1);
  for (let slot = 0; slot < MD5_SLOTS; slot++) {
    const control = slotWords(words, slot);
    // Changing the value also reaches a body that has read it but is not waiting yet.
    Atomics.sub(control, SLOT_WORDS.pending, 1);
    Atomics.notify(control, SLOT_WORDS.pending);
  }
}
