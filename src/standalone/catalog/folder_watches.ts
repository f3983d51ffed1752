/**
 * Notices changes to the files of a bucket without reading its disk. A watch ends with its first
 * event, because Deno spends several system calls on each, and is renewed after the next search.
 */

import { admits, type DailyWindow } from "../../jobs/daily_window.ts";
import type { FileChanges, FileSearch } from "../../store/key_index.ts";
import type { FileTree } from "../files/file_tree.ts";
import type { Catalog } from "./catalog.ts";

/** Deno walks a tree synchronously to watch it, and Linux needs one inotify watch per directory. */
const WATCHED_FOLDERS_MAX = 10_000;
/** A bucket that requests have changed more recently is not watched yet. */
const BUSY_MS = 10_000;
/** An older watch is renewed, because an unmount ends it without an event. */
const WATCH_MS_MAX = 12 * 3_600_000;

interface Watched {
  revision: number;
  changedMs: number;
  startedMs: number;
  watcher: Deno.FsWatcher | undefined;
}

export class FolderWatches implements FileChanges, Disposable {
  readonly #tree: FileTree;
  readonly #catalog: Catalog;
  readonly #window: DailyWindow | undefined;
  readonly #buckets = new Map<string, Watched>();
  #isClosed = false;

  /**
   * Every bucket is searched once in each `window`, because network file systems report no changes.
   * Without a window, nothing is watched and every search runs.
   */
  constructor(tree: FileTree, catalog: Catalog, window?: DailyWindow) {
    this.#window = window;
    this.#tree = tree;
    this.#catalog = catalog;
  }

  revisionOf(bucket: string): number {
    return this.#of(bucket).revision;
  }

  openSearch(bucket: string): FileSearch {
    let last: { readonly revision: number; readonly startedMs: number } | undefined;
    return async (search) => {
      const [revision, startedMs] = [this.revisionOf(bucket), Date.now()];
      const isUnchanged = this.#window !== undefined && last?.revision === revision;
      if (isUnchanged && last && !admits(this.#window, last.startedMs + 1, startedMs)) return;
      await search();
      last = { revision, startedMs };
      if (this.#window !== undefined && !this.#isClosed) this.#watch(bucket);
    };
  }

  #watch(bucket: string): void {
    const watched = this.#of(bucket);
    const nowMs = performance.now();
    if (watched.watcher !== undefined && nowMs - watched.startedMs < WATCH_MS_MAX) return;
    stop(watched);
    if (this.#catalog.read.countDirectories(bucket) > WATCHED_FOLDERS_MAX) return;
    if (nowMs - watched.changedMs < BUSY_MS) return void watched.revision++;
    try {
      watched.watcher = Deno.watchFs(this.#tree.bucketPath(bucket));
    } catch {
      return; // The system's limit is reached, or a directory is unreadable.
    }
    watched.startedMs = nowMs;
    watched.revision++; // A file may have changed since the search passed it.
    void endAtFirstEvent(watched, watched.watcher);
  }

  /** Records a change by a request, or a directory that was replaced. */
  noteChange(bucket: string): void {
    const watched = this.#buckets.get(bucket);
    if (watched === undefined) return;
    stop(watched);
    watched.revision++;
    watched.changedMs = performance.now();
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const watched of this.#buckets.values()) stop(watched);
  }

  #of(bucket: string): Watched {
    return this.#buckets.getOrInsertComputed(
      bucket,
      () => ({ revision: 0, changedMs: -Infinity, startedMs: 0, watcher: undefined }),
    );
  }
}

async function endAtFirstEvent(watched: Watched, watcher: Deno.FsWatcher): Promise<void> {
  await watcher[Symbol.asyncIterator]().next().catch(() => {}); // An error may hide a change.
  if (watched.watcher !== watcher) return;
  stop(watched);
  watched.revision++;
}

function stop(watched: Watched): void {
  watched.watcher?.close();
  watched.watcher = undefined;
}
