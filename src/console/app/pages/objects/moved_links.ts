/**
 * Finds the symbolic links that a move would separate from their targets. Such a link must be
 * copied while its target is still in place, because a dangling link is not an object.
 */

import { type Entry, findLinkTarget } from "../../api/objects.ts";

/**
 * Returns the links among `objects` whose targets are among them too. A link is omitted if one of
 * the `wholeFolders` contains both ends, because the rename of that folder keeps it intact.
 */
export function findSeparatedLinks(
  objects: readonly Entry[],
  wholeFolders: readonly string[] = [],
): readonly Entry[] {
  const keys = new Set(objects.map(({ key }) => key));
  return objects.filter((object) => {
    const target = findLinkTarget(object);
    if (target === undefined || !keys.has(target)) return false;
    return !wholeFolders.some((it) => object.key.startsWith(it) && target.startsWith(it));
  });
}
