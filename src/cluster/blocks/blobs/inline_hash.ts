/** Verifies the bytes in an object's record. Unlike a block, they have no hash of their own. */

import { EtagHash, findContentHash } from "../../../store/etag_hash.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";

/**
 * Returns the hash of inline bytes. Those of several parts, which 0.3.0 could import, have none.
 */
export function findInlineHash(info: ObjectInfo): string | undefined {
  return (info.partCount ?? 1) > 1 ? undefined : findContentHash(info);
}

export function isInlineDamaged(info: ObjectInfo, inline: Uint8Array | undefined): boolean {
  const expected = inline && findInlineHash(info);
  if (inline === undefined || expected === undefined) return false;
  const hash = new EtagHash(info.partCount === undefined ? undefined : [inline.length]);
  hash.update(inline);
  return hash.digest() !== expected;
}
