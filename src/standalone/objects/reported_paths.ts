/** Remembers the latest paths that the watcher of a bucket has named, for searches and restores. */

import { folderPrefixOf, parentOf, parentsOf } from "../../base/disk/paths.ts";
import type { SearchScope } from "../../store/key_index.ts";
import { directoryToPrefix, pathToKey } from "../files/key_path.ts";

/** A search that is more paths behind than this reads all files. */
export const REPORTED_PATHS_MAX = 2_000;

/** The sequence numbers of a path's last report, and of its last report as a folder. */
interface Report {
  readonly sequence: number;
  readonly folderSequence: number;
  /** The value of `performance.now()` at the last report. */
  readonly timeMs: number;
}

export class ReportedPaths {
  /** The reports, oldest first. */
  readonly #reports = new Map<string, Report>();
  #sequence = 0;
  #lostSequence = 0;
  #lostMs = -Infinity;

  /** The sequence number of the last report. */
  get sequence(): number {
    return this.#sequence;
  }

  /** Returns whether a report after the sequence number has been lost. */
  hasLost(after: number): boolean {
    return this.#lostSequence > after;
  }

  add(path: string, isFolder: boolean): void {
    const sequence = ++this.#sequence;
    const folderSequence = isFolder ? sequence : this.#reports.get(path)?.folderSequence ?? 0;
    this.#reports.delete(path);
    this.#reports.set(path, { sequence, folderSequence, timeMs: performance.now() });
    for (const [oldest, report] of this.#reports) {
      if (this.#reports.size <= REPORTED_PATHS_MAX) break;
      this.#reports.delete(oldest);
      this.#lostSequence = report.sequence;
      this.#lostMs = report.timeMs;
    }
  }

  /** Records a change whose path is unknown. */
  addUnnamed(): void {
    this.#reports.clear();
    this.#lostSequence = ++this.#sequence;
    this.#lostMs = performance.now();
  }

  /** Returns the sequence number at a time, or undefined if a later report has been lost. */
  findSequenceAt(timeMs: number): number | undefined {
    if (this.#lostMs >= timeMs) return undefined;
    const last = [...this.#reports.values()].findLast((it) => it.timeMs < timeMs);
    return last?.sequence ?? this.#lostSequence;
  }

  /**
   * Returns the entries that were named after the sequence number. `isRecorded` recognizes the
   * folders of the catalog, because the watcher cannot tell what a removed entry was.
   */
  scopeAfter(after: number, isRecorded: (prefix: string) => boolean): SearchScope {
    const named = [...this.#reports].filter(([, { sequence }]) => sequence > after);
    const folders = named.filter(([path, { folderSequence }]) => {
      const prefix = directoryToPrefix(path);
      return folderSequence > after || (prefix !== undefined && isRecorded(prefix));
    });
    const trees = new Set(folders.flatMap(([path]) => findPrefix(path) ?? []));
    const isBelowTree = (text: string): boolean =>
      text !== "" && (trees.has("") || parentsOf(text).some((it) => trees.has(`${it}/`)));
    const keys = new Set(named.flatMap(([path]) => pathToKey(path)?.key ?? []));
    const parents = new Set(named.flatMap(([path]) => findPrefix(parentOf(path)) ?? []));
    return {
      keys: [...keys].filter((key) => !isBelowTree(key)),
      trees: [...trees].filter((prefix) => !isBelowTree(prefix.slice(0, -1))),
      parents: [...parents].filter((prefix) => !trees.has(prefix) && !isBelowTree(prefix)),
    };
  }
}

/** Returns a directory's prefix, or that of its folder if it only holds escaped names. */
function findPrefix(path: string): string | undefined {
  const prefix = directoryToPrefix(path);
  return prefix && folderPrefixOf(prefix);
}
