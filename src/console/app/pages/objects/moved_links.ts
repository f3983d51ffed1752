/**
 * Finds the symbolic links that a move would separate from their targets. Such a link must be
 * copied while its target is still in place, because a dangling link is not an object.
 */

import { type Entry, linkChainOf } from "../../api/objects.ts";

/**
 * Returns the links among `objects` that lead to or through another of them, unless a rename keeps
 * them intact. That needs one of the `folders` to contain both, and both new names to be free.
 *
 * The result has stages, with the longest chains first, so that no link outlasts an inner one.
 */
export function findSeparatedLinks(
  objects: readonly Entry[],
  folders: readonly string[] = [],
  isBlocked: (key: string) => boolean = () => false,
): readonly (readonly Entry[])[] {
  const keys = new Set(objects.map(({ key }) => key));
  const staysWith = (link: string, step: string): boolean =>
    folders.some((folder) => link.startsWith(folder) && step.startsWith(folder)) &&
    !isBlocked(link) && !isBlocked(step);
  const separated = objects.filter((link) =>
    linkChainOf(link).some((step) => keys.has(step) && !staysWith(link.key, step))
  );
  return [...Map.groupBy(separated, (link) => linkChainOf(link).length)]
    .sort(([a], [b]) => b - a).map(([, stage]) => stage);
}

/** Returns whether a key collides with one of `taken`. On disk, a file also blocks a folder. */
export function collidesWith(taken: readonly string[]): (key: string) => boolean {
  const parentsOf = (key: string): string[] =>
    [...key.matchAll(/\//g)].map(({ index }) => key.slice(0, index));
  const files = new Set(taken);
  const folders = new Set(taken.flatMap(parentsOf));
  return (key) => files.has(key) || folders.has(key) || parentsOf(key).some((it) => files.has(it));
}
