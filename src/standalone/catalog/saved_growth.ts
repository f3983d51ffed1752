/**
 * Defines the column `growth`, which lets an append continue an object's hashes without reading
 * it. The column is derived data: a state counts only if it yields the object's recorded hash.
 */

import { unlessThrown } from "../../base/errors.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";

export interface SavedGrowth {
  /** `Md5State.words` after the object's last whole block. */
  readonly md5: string;
  /** The piece sums of an object that has been appended to. */
  readonly sums?: GrownSums | undefined;
}

/**
 * The sums of a file that grows. Its hash changes with every append, so its whole pieces are stored
 * under a lasting id. An append therefore changes no sum on which an open read depends.
 */
export interface GrownSums {
  /** Random hex digits, which take the place of a hash in `SumStore`. */
  readonly id: string;
  /** The CRC-32 of the bytes after the last whole piece. */
  readonly lastSum: number;
}

export function encodeGrowth({ md5, sums }: SavedGrowth): string {
  return JSON.stringify({ md5, sums });
}

export function findGrowth(row: Pick<ObjectRow, "growth"> | undefined): SavedGrowth | undefined {
  const text = row?.growth;
  const saved: SavedGrowth | undefined = text
    ? unlessThrown(SyntaxError, () => JSON.parse(text))
    : undefined;
  return /^[0-9a-f]{32}$/.test(saved?.md5 ?? "") ? saved : undefined;
}
