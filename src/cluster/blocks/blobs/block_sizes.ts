/**
 * Decides where an object is cut into blocks. Equal data is stored once only if it is cut at the
 * same offsets. Blocks have 1 MiB, which is the only size whose boundaries are the same for a
 * single PUT and for parts of any whole number of MiB.
 */

import { LIMITS } from "../../../base/limits.ts";
import type { BlockRef } from "../block.ts";

/**
 * Chooses the block size of a body. Parts far into an object get the largest blocks, because a
 * record lists at most `LIMITS.objectBlocksMax` of them. The offset of a part is known only at
 * completion, so it is estimated as if all earlier parts had the same size.
 */
export function blockBytesFor(sizeHint: number | undefined, partNumber = 1): number {
  const offset = (partNumber - 1) * (sizeHint ?? 0);
  return offset < LIMITS.smallBlocksBytesMax ? LIMITS.blockBytes : LIMITS.blockBytesMax;
}

/**
 * Returns how many leading blocks must be stored again as blocks of the largest size, so that the
 * list fits in a record. Returns undefined if the object is too large even then.
 */
export function countBlocksToMerge(blocks: readonly BlockRef[]): number | undefined {
  const excess = blocks.length - LIMITS.objectBlocksMax;
  if (excess <= 0) return 0;
  let bytes = 0;
  for (const [index, { size }] of blocks.entries()) {
    bytes += size;
    const count = index + 1;
    if (count - Math.ceil(bytes / LIMITS.blockBytesMax) >= excess) return count;
  }
  return undefined;
}
