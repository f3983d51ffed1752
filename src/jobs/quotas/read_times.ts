/**
 * The format in which release 0.3.0 saved read times. It is a fixed-size hash table, in which keys
 * that collide share the later time.
 */

import { diskFiles } from "../../base/disk/files.ts";
import { KiB } from "../../base/limits.ts";

const READ_TIME_SLOTS = 512 * KiB;

/** Returns the time of a key's last read in milliseconds, or 0 if it is unknown. */
export type ReadTimes = (key: string) => number;

/** Returns undefined if no table is saved. A table of another size is read as empty. */
export async function loadReadTimes(path: string): Promise<ReadTimes | undefined> {
  if (diskFiles.stat(path) === undefined) return undefined;
  const bytes = await Deno.readFile(path);
  const seconds = new Uint32Array(READ_TIME_SLOTS); // since the Unix epoch
  if (bytes.length === seconds.byteLength) new Uint8Array(seconds.buffer).set(bytes);
  return (key) => (seconds[slotOf(key)] ?? 0) * 1000;
}

/** Hashes a key with FNV-1a over its code units, which takes 0.1 µs for a typical key. */
function slotOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  return (hash >>> 0) % READ_TIME_SLOTS;
}
