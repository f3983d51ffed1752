/** Names the entries of a ZIP file, so that none collide or leave the target folder. */

import type { TimeSlice } from "../../../base/async/concurrency.ts";

export class EntryNames {
  /** The folded paths of all entries, sorted. A set of their ancestors could be far larger. */
  readonly #paths: readonly string[];
  /** The folded names that files have claimed. */
  readonly #files = new Set<string>();
  /** The next suffix. No number is tried twice, so the total number of attempts is linear. */
  #number = 2;

  /** Takes the paths of all entries. A folder's path ends with "/". */
  static async of(paths: readonly string[], turn: TimeSlice): Promise<EntryNames> {
    const folded: string[] = [];
    for (const path of paths) {
      if (turn.isOver) await turn.rest();
      folded.push(fold(sanitize(path)));
    }
    return new EntryNames(folded.sort());
  }

  private constructor(paths: readonly string[]) {
    this.#paths = paths;
  }

  /**
   * Returns a name for `path` that stays inside the target folder. A file gets a numbered suffix if
   * its name collides with an earlier file or with any folder. Folders that collide are merged.
   */
  claim(path: string): string {
    const safe = sanitize(path);
    if (safe.endsWith("/")) return safe;
    let name = safe;
    while (this.#files.has(fold(name)) || this.#isFolder(fold(name))) {
      name = safe.replace(/(?:\.[^./]+)?$/, (extension) => ` (${this.#number++})${extension}`);
    }
    this.#files.add(fold(name));
    return name;
  }

  /** Returns whether any path is inside a folder with the folded name, using a binary search. */
  #isFolder(name: string): boolean {
    const prefix = `${name}/`;
    let low = 0;
    let high = this.#paths.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#paths[middle] ?? "") < prefix) low = middle + 1;
      else high = middle;
    }
    return this.#paths[low]?.startsWith(prefix) ?? false;
  }
}

/**
 * Replaces everything that could lead outside the target folder. On Windows, a backslash is a
 * separator, a colon selects a drive, and trailing dots and spaces are ignored.
 */
function sanitize(path: string): string {
  return path.replace(/(?<=^|\/)(?:[. ]*(?=\/)|[. ]+$)|[\\:\p{Cc}]/gu, "_");
}

/**
 * Maps names that Windows or macOS treats as equal to the same string. They ignore case, Unicode
 * normalization (macOS), and trailing dots and spaces (Windows).
 */
function fold(name: string): string {
  // The lookbehind keeps the search linear in a long run of dots.
  return name.normalize("NFD").toLowerCase().toUpperCase().replace(/(?<![. ])[. ]+(?=\/|$)/g, "");
}
