/**
 * The XOR metric over 160-bit ids in hex. Distances are compared but never computed, because a
 * double holds only 53 bits and a BigInt would cost an allocation for each comparison.
 */

import type { Random } from "../../base/async/clock.ts";
import type { NodeId } from "../transport/transport.ts";

/** A DHT key: 40 hex digits, in the same space as node ids. */
export type DhtKey = string;

export const ID_BITS = 160;
const ID_DIGITS = ID_BITS / 4;

/** Returns whether the value is a node id or key in canonical form: 40 lowercase hex digits. */
export function isId(text: unknown): text is DhtKey {
  return typeof text === "string" && /^[0-9a-f]{40}$/.test(text);
}

/** Returns the DHT key for a 256-bit hash in hex, which is its first 160 bits. */
export function keyOfHash(hash: string): DhtKey {
  return hash.slice(0, ID_DIGITS);
}

/**
 * Returns a negative number if `a` is closer to the target than `b`, a positive number if it is
 * farther, and zero if the ids are equal.
 */
export function compareDistance(target: DhtKey, a: NodeId, b: NodeId): number {
  for (let index = 0; index < ID_DIGITS; index++) {
    const digitA = a.charCodeAt(index);
    const digitB = b.charCodeAt(index);
    if (digitA === digitB) continue;
    const digit = hexValue(target.charCodeAt(index));
    return (hexValue(digitA) ^ digit) - (hexValue(digitB) ^ digit);
  }
  return 0;
}

/** Returns the length in bits of the common prefix, which is 160 for equal ids. */
export function commonPrefixBits(a: NodeId, b: NodeId): number {
  for (let index = 0; index < ID_DIGITS; index++) {
    const difference = hexValue(a.charCodeAt(index)) ^ hexValue(b.charCodeAt(index));
    if (difference !== 0) return 4 * index + Math.clz32(difference) - 28;
  }
  return ID_BITS;
}

/**
 * Returns the `limit` contacts closest to the target, closest first. For a small limit, this costs
 * little more than one comparison per contact.
 */
export function nearest<T extends { readonly id: NodeId }>(
  target: DhtKey,
  contacts: Iterable<T>,
  limit: number,
): T[] {
  const found: T[] = [];
  if (limit <= 0) return found;
  for (const contact of contacts) {
    const last = found[limit - 1];
    if (last === undefined) insertByDistance(target, found, contact);
    else if (compareDistance(target, contact.id, last.id) < 0) {
      found.pop();
      insertByDistance(target, found, contact);
    }
  }
  return found;
}

/** Inserts the item into a list that is sorted by distance, after any items with the same id. */
export function insertByDistance<T extends { readonly id: NodeId }>(
  target: DhtKey,
  list: T[],
  item: T,
): void {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = list[middle];
    if (other !== undefined && compareDistance(target, other.id, item.id) <= 0) low = middle + 1;
    else high = middle;
  }
  list.splice(low, 0, item);
}

/**
 * Returns a random id that shares exactly `bits` leading bits with `id`, or `id` itself for 160.
 */
export function randomIdSharing(id: NodeId, bits: number, random: Random): NodeId {
  const randomBytes = random.bytes(ID_DIGITS);
  let text = id.slice(0, bits >>> 2);
  for (let index = text.length; index < ID_DIGITS; index++) {
    const drawn = (randomBytes[index] ?? 0) & 15;
    text += (index === bits >>> 2 ? splitDigit(id, bits, drawn) : drawn).toString(16);
  }
  return text;
}

/**
 * Returns the hex digit in which the ids diverge. It consists of the shared bits, one inverted bit,
 * and random bits.
 */
function splitDigit(id: NodeId, bits: number, drawn: number): number {
  const digit = hexValue(id.charCodeAt(bits >>> 2));
  const splitBit = 8 >>> (bits & 3);
  return (digit & ~(2 * splitBit - 1)) | (~digit & splitBit) | (drawn & (splitBit - 1));
}

/** Returns the value of a lowercase hex digit, given its character code. */
function hexValue(code: number): number {
  return (code & 15) + (code >> 6) * 9;
}
