/**
 * Verifies that deep paths contain no symlink, without a system call for each level of each lookup.
 * A walk resumes at the innermost directory that a recent walk has reached, if its path still leads
 * to the same inode. A symlink that has appeared above it can thus lead to no other directory.
 */

import type { Clock } from "../../base/async/clock.ts";
import type { Files, FileStat } from "../../base/disk/files.ts";
import { parentsOf } from "../../base/disk/paths.ts";

export const DEEP_RECHECK_MS = 1000; // how long a walk is remembered
const DEEP_FOLDERS_MAX = 4096;

export class DeepFolders {
  readonly #files: Files;
  readonly #clock: Clock;
  /** The directories that were reached since `#sinceMs`, by absolute path. */
  readonly #reached = new Map<string, Pick<FileStat, "dev" | "ino">>();
  #sinceMs = -Infinity;

  constructor(files: Files, clock: Clock) {
    this.#files = files;
    this.#clock = clock;
  }

  /**
   * Walks a path below `root`. Returns the status of its last component, or of the first component
   * that is not a directory.
   */
  follow(root: string, path: string): FileStat | undefined {
    this.#expire();
    const whole = `${root}/${path}`;
    let [folder, stat] = this.#findReached(root, path) ?? [root, this.#files.statExpected(root)];
    while (stat?.kind === "directory" && folder.length < whole.length) {
      const slash = whole.indexOf("/", folder.length + 1);
      folder = slash < 0 ? whole : whole.slice(0, slash);
      stat = this.#files.statExpected(folder);
      if (stat?.kind === "directory" && stat.ino) this.#reached.set(folder, stat);
    }
    return stat;
  }

  /** Tries the whole path, and then bisects its levels. */
  #findReached(root: string, path: string): [string, FileStat] | undefined {
    const levels = [...parentsOf(path), path];
    let found: [string, FileStat] | undefined;
    for (let low = 0, high = levels.length - 1, at = high; low <= high; at = (low + high) >> 1) {
      const folder = `${root}/${levels[at]}`;
      const known = this.#reached.get(folder);
      const stat = known && this.#files.stat(folder);
      if (stat?.kind === "directory" && stat.ino === known?.ino && stat.dev === known.dev) {
        found = [folder, stat];
        low = at + 1;
      } else high = at - 1;
    }
    return found;
  }

  #expire(): void {
    const nowMs = this.#clock.now();
    const isRecent = nowMs >= this.#sinceMs && nowMs < this.#sinceMs + DEEP_RECHECK_MS;
    if (isRecent && this.#reached.size < DEEP_FOLDERS_MAX) return;
    this.#reached.clear();
    this.#sinceMs = nowMs;
  }
}
