import { EtagHash, isContentHash } from "../../store/etag_hash.ts";
import type { ObjectInfo } from "../../store/object_store.ts";

/**
 * Returns whether the bytes in an object's record differ from its recorded hash. Unlike a block,
 * such bytes have no hash of their own. Only an import creates an inline object of several parts,
 * which is not verified.
 */
export function isInlineDamaged(info: ObjectInfo, inline: Uint8Array | undefined): boolean {
  if (inline === undefined) return false;
  const { etag, size } = info.meta.encryption?.bytes?.stored ?? info;
  const { partCount } = info;
  if (!isContentHash(etag, partCount) || (partCount ?? 1) > 1) return false;
  const hash = new EtagHash(partCount === undefined ? undefined : [size]);
  hash.update(inline);
  return hash.digest() !== etag;
}
