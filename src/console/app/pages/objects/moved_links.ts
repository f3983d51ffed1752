/**
 * Finds the symbolic links that a move would separate from their targets. Such a link must be
 * copied while its target is still in place, because a dangling link is not an object.
 */

import { type Entry, findLinkTarget } from "../../api/objects.ts";

/**
 * Returns the links among `objects` whose targets are among them too, unless a rename keeps them
 * intact. That needs one of the `folders` to contain both ends, and both new names to be free.
 *
 * A link can point to another link, so the result has stages. No link points to an earlier stage.
 */
export function findSeparatedLinks(
  objects: readonly Entry[],
  folders: readonly string[] = [],
  isBlocked: (key: string) => boolean = () => false,
): readonly (readonly Entry[])[] {
  const linksTo = Map.groupBy(objects, findLinkTarget);
  const staysWith = (link: string, target: string): boolean =>
    folders.some((folder) => link.startsWith(folder) && target.startsWith(folder)) &&
    !isBlocked(link) && !isBlocked(target);
  const separated = new Set(
    objects.flatMap(({ key }) => linksTo.get(key)?.filter((it) => !staysWith(it.key, key)) ?? []),
  );
  // A set's loop also visits the additions, so this follows chains of any length.
  for (const { key } of separated) linksTo.get(key)?.forEach((link) => separated.add(link));
  const stages: Entry[][] = [];
  while (separated.size > 0) {
    const free = [...separated].filter(({ key }) =>
      !linksTo.get(key)?.some((it) => separated.has(it))
    );
    // A listing is no snapshot, so links that change during it can seem to form a cycle.
    const stage = free.length > 0 ? free : [...separated];
    stage.forEach((link) => separated.delete(link));
    stages.push(stage);
  }
  return stages;
}

/** Returns whether a key collides with one of `taken`. On disk, a file also blocks a folder. */
export function collidesWith(taken: readonly string[]): (key: string) => boolean {
  const parentsOf = (key: string): string[] =>
    [...key.matchAll(/\//g)].map(({ index }) => key.slice(0, index));
  const files = new Set(taken);
  const folders = new Set(taken.flatMap(parentsOf));
  return (key) => files.has(key) || folders.has(key) || parentsOf(key).some((it) => files.has(it));
}
