/**
 * BLAKE3, the hash used for content addressing. It is synchronous to keep simulations
 * deterministic.
 */

import { createHasher, hash } from "blake3-jit";

const encoder = new TextEncoder();

/** Returns the 256-bit hash as 64 lowercase hex digits. A string is hashed as UTF-8. */
export function blake3Hex(content: Uint8Array | string): string {
  return hash(typeof content === "string" ? encoder.encode(content) : content).toHex();
}

/** Starts an incremental hash, which is slower than `blake3Hex`. */
export function openBlake3(): { update(bytes: Uint8Array): void; finalize(): Uint8Array } {
  return createHasher();
}

/** Returns whether `text` has the format that `blake3Hex` produces. */
export function isBlake3Hex(text: string): boolean {
  return /^[0-9a-f]{64}$/.test(text);
}
