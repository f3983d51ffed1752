/**
 * Order-independent digests of sets of records. Two nodes with the same records compute the same
 * digest.
 */

import { blake3Hex } from "../../../base/hashes/blake3.ts";
import type { RangeDigest } from "./content_store.ts";

/** The modulus of hash sums. */
export const MODULUS = 2 ** 48;
const HASH_DIGITS = 12;

export const EMPTY_DIGEST: RangeDigest = { count: 0, sum: 0 };

/** Returns a 48-bit hash of a live record's encoded name (name_text.ts) and stamp. */
export function hashOfRecord(nameText: string, stamp: string): number {
  return Number.parseInt(blake3Hex(`${nameText}\n${stamp}`).slice(0, HASH_DIGITS), 16);
}

export function addDigests(a: RangeDigest, b: RangeDigest): RangeDigest {
  return { count: a.count + b.count, sum: (a.sum + b.sum) % MODULUS };
}

/** Returns the digest of the set `a` without its subset `b`. */
export function subtractDigests(a: RangeDigest, b: RangeDigest): RangeDigest {
  return { count: a.count - b.count, sum: (a.sum - b.sum + MODULUS) % MODULUS };
}

/**
 * Returns the ascending ranks at which to split `count` items into `parts` groups. The ranks
 * exclude 0 and `count`.
 */
export function cutRanks(count: number, parts: number): number[] {
  const ranks = new Set<number>();
  for (let part = 1; part < parts; part++) ranks.add(Math.floor(part * count / parts));
  ranks.delete(0);
  return Array.from(ranks);
}
