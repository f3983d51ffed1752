/** String operations on paths whose separator is "/". */

export const SHALLOW_LEVELS_MAX = 32;
const DEEP = new RegExp(`^(?:[^/]*/){${SHALLOW_LEVELS_MAX}}`);

/** Joins a directory and a relative path. Either may be empty. */
export function join(folder: string, path: string): string {
  return folder === "" || path === "" ? folder + path : `${folder}/${path}`;
}

/** Returns the last component. */
export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Returns the path without its last component, or "" if it has only one. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf("/")));
}

/** Returns a key up to and including its last slash, or "" if it has none. */
export function folderPrefixOf(key: string): string {
  return key.slice(0, key.lastIndexOf("/") + 1);
}

/** Returns the ancestors of a relative path, outermost first, excluding the root. */
export function parentsOf(path: string): string[] {
  const parents: string[] = [];
  for (let slash = path.indexOf("/"); slash >= 0; slash = path.indexOf("/", slash + 1)) {
    parents.push(path.slice(0, slash));
  }
  return parents;
}

/** Returns whether the absolute `path` is `folder` or lies inside it. `folder` may be a root. */
export function isWithin(folder: string, path: string): boolean {
  return path === folder || path.startsWith(folder.endsWith("/") ? folder : `${folder}/`);
}

/** Returns whether one of two absolute paths is the other, or lies inside it. */
export function areNested(first: string, second: string): boolean {
  return isWithin(first, second) || isWithin(second, first);
}

/**
 * Returns whether a path has so many levels that a system call for each would delay other requests.
 * The kernel resolves the whole path in every call, so their cost is quadratic. Unless it has all
 * permissions, Deno makes such calls before it opens a file, which takes 10 ms for 500 levels.
 */
export function isDeep(path: string): boolean {
  return path.length > 2 * SHALLOW_LEVELS_MAX && DEEP.test(path);
}
