/** Sets of key ranges, which record the parts of a large directory that have been scanned. */

import { compareUtf8 } from "../../store/names.ts";

export interface KeyRange {
  readonly from: string;
  /** The exclusive upper bound, or undefined if there is none. */
  readonly to: string | undefined;
}

export const ALL_KEYS: KeyRange = { from: "", to: undefined };

const RANGES_MAX = 1000;

/** Adds a range to a set, which forgets an earlier one if it has too many. */
export function addRange(ranges: KeyRange[], range: KeyRange): void {
  if (ranges.push(range) > RANGES_MAX) ranges.splice(1, 1);
}

/** Returns the keys from `from` up to the next gap, or undefined if `from` itself is in a gap. */
export function findCovered(ranges: readonly KeyRange[], from: string): KeyRange | undefined {
  if (findGap(ranges, "") === undefined) return ALL_KEYS;
  const to = findGap(ranges, from);
  return to === from ? undefined : { from, to };
}

/** Returns the least key from `from` onwards that is in none of the ranges, if there is one. */
export function findGap(ranges: readonly KeyRange[], from: string): string | undefined {
  let gap = from;
  for (const range of ranges.toSorted((a, b) => compareUtf8(a.from, b.from))) {
    if (!contains(range, gap)) continue;
    if (range.to === undefined) return undefined;
    gap = range.to;
  }
  return gap;
}

export function contains({ from, to }: KeyRange, key: string): boolean {
  return compareUtf8(key, from) >= 0 && (to === undefined || compareUtf8(key, to) < 0);
}

/** Returns the lesser of two upper bounds. */
export function earlier(a: string | undefined, b: string | undefined): string | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareUtf8(a, b) < 0 ? a : b;
}
