/**
 * Finds the symbolic links that a move would separate from their targets. Such a link must be
 * copied while its target is still in place, because a dangling link is not an object.
 */

import { type Entry, findLinkTarget } from "../../api/objects.ts";

/**
 * Returns the links among `objects` whose targets are among them too, unless a rename keeps them
 * intact. That needs one of the `folders` to contain both ends, and neither of them to be among the
 * `blocked` keys, whose new names are taken.
 */
export function findSeparatedLinks(
  objects: readonly Entry[],
  folders: readonly string[] = [],
  blocked: ReadonlySet<string> = new Set(),
): readonly Entry[] {
  const keys = new Set(objects.map(({ key }) => key));
  const staysWith = (link: string, target: string): boolean =>
    !blocked.has(link) && !blocked.has(target) &&
    folders.some((folder) => link.startsWith(folder) && target.startsWith(folder));
  // The links to one file can lead through each other, so one that is separated may break the rest.
  return [...Map.groupBy(objects, findLinkTarget)].flatMap(([target, links]) => {
    const isMoved = target !== undefined && keys.has(target);
    return isMoved && links.some(({ key }) => !staysWith(key, target)) ? links : [];
  });
}
