/**
 * Tracks the last read time of keys in a fixed-size hash table. Keys that collide share the later
 * time, so an object may be evicted too late but never too early.
 */

import { KiB } from "../../base/limits.ts";

const READ_TIME_SLOTS = 512 * KiB; // slots in a bucket's table of last read times

export class ReadTimes {
  /** The read times, in seconds since the Unix epoch. */
  readonly #seconds = new Uint32Array(READ_TIME_SLOTS);
  isChanged = false;

  note(key: string, nowMs: number): void {
    const seconds = Math.floor(nowMs / 1000);
    const slot = slotOf(key);
    if ((this.#seconds[slot] ?? 0) >= seconds) return;
    this.#seconds[slot] = seconds;
    this.isChanged = true;
  }

  /** Returns the time of the last read in milliseconds, or 0 if it is unknown. */
  find(key: string): number {
    return (this.#seconds[slotOf(key)] ?? 0) * 1000;
  }

  toBytes(): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.#seconds.buffer.slice(0));
  }

  /** Merges the table of another node or an earlier process. A table of another size is ignored. */
  merge(bytes: Uint8Array): void {
    if (bytes.length !== this.#seconds.byteLength) return;
    const others = new Uint32Array(new Uint8Array(bytes).buffer);
    for (const [slot, seconds] of others.entries()) {
      if (seconds > (this.#seconds[slot] ?? 0)) this.#seconds[slot] = seconds;
    }
  }
}

/** Hashes a key with FNV-1a over its code units, which takes 0.1 µs for a typical key. */
function slotOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  return (hash >>> 0) % READ_TIME_SLOTS;
}
