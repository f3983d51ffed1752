/** Verifies the bytes of another copy of an object while they are stored. */

import { EtagHash } from "./etag_hash.ts";
import type { Body, ObjectInfo, ObjectPart } from "./object_store.ts";

/**
 * Yields the object's bytes from `copy`. Throws before the last chunk unless they have its ETag.
 */
export async function* verifiedCopy(
  copy: Body,
  { size, etag }: ObjectInfo,
  parts: readonly ObjectPart[] | undefined,
): Body {
  const hash = new EtagHash(parts?.map((part) => part.size));
  let left = size;
  for await (const chunk of copy) {
    hash.update(chunk);
    left -= chunk.length;
    if (left < 0 || (left === 0 && hash.digest() !== etag)) break;
    yield chunk;
    if (left === 0) return;
  }
  if (size > 0) throw new Error("it does not have the recorded hash");
}
