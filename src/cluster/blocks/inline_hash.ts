import { EtagHash, findContentHash } from "../../store/etag_hash.ts";
import type { ObjectInfo } from "../../store/object_store.ts";

/**
 * Returns whether the bytes in an object's record differ from its recorded hash. Unlike a block,
 * such bytes have no hash of their own. Only an import by release 0.3.0 created inline objects of
 * several parts, which are not verified.
 */
export function isInlineDamaged(info: ObjectInfo, inline: Uint8Array | undefined): boolean {
  if (inline === undefined) return false;
  const { partCount } = info;
  const expected = findContentHash(info);
  if (expected === undefined || (partCount ?? 1) > 1) return false;
  const hash = new EtagHash(partCount === undefined ? undefined : [inline.length]);
  hash.update(inline);
  return hash.digest() !== expected;
}
