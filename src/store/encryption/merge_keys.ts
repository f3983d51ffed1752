/**
 * Merges lists of master keys. A key that replaces a lost one often gets the same name, and objects
 * then need both. Names must be unique, so the earlier key gets an alias.
 */

import { fingerprintOf } from "./key_record.ts";
import type { MasterKey } from "./master_keys.ts";

/** Leaves room for the fingerprint within the 64 characters of a name. */
const STEM_CHARS_MAX = 47;

/** Returns `keys` unchanged, followed by those of `earlier` that they lack. */
export function mergeKeys(keys: readonly MasterKey[], earlier: readonly MasterKey[]): MasterKey[] {
  const merged = [...keys];
  for (const key of earlier) {
    const namesakes = merged.filter((it) => hasName(it, key.name) || hasName(key, it.name));
    if (namesakes.some((it) => fingerprintOf(it) === fingerprintOf(key))) continue;
    const isTaken = namesakes.some(({ name }) => name === key.name);
    merged.push(isTaken ? { ...key, name: aliasOf(key, key.name) } : key);
  }
  return merged;
}

/** Returns whether the key has this name, or had it before it got an alias. */
export function hasName(key: MasterKey, name: string): boolean {
  return key.name === name || (key.name.includes(".") && key.name === aliasOf(key, name));
}

function aliasOf(key: MasterKey, name: string): string {
  return `${name.slice(0, STEM_CHARS_MAX)}.${fingerprintOf(key)}`;
}
