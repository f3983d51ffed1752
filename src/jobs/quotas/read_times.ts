/**
 * The format in which release 0.3.0 saved read times. It is a fixed-size hash table, in which keys
 * that collide share the later time.
 */

import { diskFiles } from "../../base/disk/files.ts";
import { KiB } from "../../base/limits.ts";

const READ_TIME_SLOTS = 512 * KiB;

export class ReadTimes {
  /** The read times, in seconds since the Unix epoch. */
  readonly #seconds = new Uint32Array(READ_TIME_SLOTS);

  /** A table of another size is ignored. */
  constructor(bytes: Uint8Array) {
    if (bytes.length === this.#seconds.byteLength) new Uint8Array(this.#seconds.buffer).set(bytes);
  }

  /** Returns the time of the last read in milliseconds, or 0 if it is unknown. */
  find(key: string): number {
    return (this.#seconds[slotOf(key)] ?? 0) * 1000;
  }
}

/** Reads a saved table. Returns undefined if there is none. */
export async function loadReadTimes(path: string): Promise<ReadTimes | undefined> {
  return diskFiles.stat(path) === undefined ? undefined : new ReadTimes(await Deno.readFile(path));
}

/** Hashes a key with FNV-1a over its code units, which takes 0.1 µs for a typical key. */
function slotOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  return (hash >>> 0) % READ_TIME_SLOTS;
}
