/**
 * Remembers which keys are hard links to one file, because the watcher reports an edit only under
 * the name that was used. Only a read of all folders finds the other names of a new link.
 */

import { type FolderScope, isInScope } from "../../../store/folder_tree.ts";
import { folderPrefixOf } from "../../../base/disk/paths.ts";

/** Bounds the memory, because a backup on the same disk links to every file. */
export const HARD_LINKS_MAX = 100_000;

export class HardLinks {
  /** The identities of the files that have several names, by key. */
  #ids = new Map<string, string>();
  /** The times at which keys appeared whose other names may be unknown or outdated. */
  #unresolved = new Map<string, number>();

  /** The time since which a search of all files has been needed, or Infinity. */
  get unresolvedMs(): number {
    return this.#unresolved.values().next().value ?? Infinity;
  }

  /** Returns all known names of the linked files that are among the keys or below the trees. */
  listNames(keys: readonly string[], trees: readonly string[]): string[] {
    const ids = new Set(keys.flatMap((key) => this.#ids.get(key) ?? []));
    for (const [key, id] of trees.length > 0 ? this.#ids : []) {
      if (trees.some((tree) => key.startsWith(tree))) ids.add(id);
    }
    if (ids.size === 0) return [];
    return this.#ids.entries().filter(([, id]) => ids.has(id)).map(([key]) => key).toArray();
  }

  /** Replaces the links in `scope`, or else all of them, with those that a read has found. */
  update(found: Map<string, string>, scope: FolderScope | undefined, nowMs: number): void {
    if (scope === undefined) {
      this.#ids = found;
      this.#unresolved = new Map();
      return;
    }
    const removed = new Map<string, string>();
    for (const [key, id] of this.#ids) {
      const isRead = isInScope(scope, folderPrefixOf(key));
      if (isRead && found.get(key) !== id) removed.set(key, id);
    }
    // A renamed link reveals no new name. The version store's links end when a file is replaced.
    const renamed = new Set<string>();
    for (const [key, id] of removed) {
      this.#ids.delete(key);
      if (!this.#unresolved.delete(key)) renamed.add(id);
    }
    for (const [key, id] of found) {
      if (this.#ids.has(key) || this.#ids.size >= HARD_LINKS_MAX) continue;
      this.#ids.set(key, id);
      if (!renamed.has(id)) this.#unresolved.set(key, nowMs);
    }
  }
}
