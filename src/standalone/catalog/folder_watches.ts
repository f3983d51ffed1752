/**
 * Notices changes to the files of a bucket without reading its disk. A watch covers the directories
 * in the catalog, which are the served ones. The search that follows an event renews the watch.
 */

import { hash } from "node:crypto";
import { join } from "../../base/disk/paths.ts";
import { withSlashes } from "../../base/disk/system_paths.ts";
import type { WatchEvent } from "../../base/disk/watch_program.ts";
import { WatchThread } from "../../base/disk/watch_thread.ts";
import { systemReason } from "../../base/start_error.ts";
import { admits, type DailyWindow } from "../../jobs/daily_window.ts";
import type { FileChanges, FileSearch, WatchGap } from "../../store/key_index.ts";
import type { FileTree } from "../files/file_tree.ts";
import { FILE_RECHECK_MS } from "../files/folder_names.ts";
import { pathToKey } from "../files/key_path.ts";
import type { Catalog } from "./catalog.ts";
import { SearchTimes } from "./search_times.ts";

/** Linux needs one inotify watch per directory, from a limit that the user's programs share. */
const WATCHED_FOLDERS_MAX = 10_000;
/** Deno compares each event with all folders of its thread, so a larger bucket gets its own. */
const SHARED_THREAD_FOLDERS_MAX = 500;
const OWN_THREADS_MAX = 3;
/** A bucket that was busy more recently is not watched yet. */
const BUSY_MS = 10_000;
/** The number of opened files within `BUSY_MS` that makes a bucket as busy as a change does. */
export const BUSY_OPENS = 1_000;
/** An older watch is renewed, because an unmount ends it without an event. */
const WATCH_MS_MAX = 12 * 3_600_000;
const INCOMPLETE = "a network share or a pool of disks does not report every change";
const STALLED =
  "the watcher does not respond, which a named pipe can cause; restart zs3 if it lasts";

interface Watched {
  revision: number;
  reports: number;
  /** The results of `countReports` for the prefixes that it was called with. */
  readonly prefixReports: Map<string, number>;
  /** The time of the last change by a request. */
  changedMs: number;
  startedMs: number;
  /** The number of files that were opened for reading since a recent time. */
  opens?: { count: number; readonly sinceMs: number };
  gap?: WatchGap | undefined;
  thread?: WatchThread;
  watch?: Disposable | undefined;
  /** The hash of the paths that `watch` covers. After an event, they may have been replaced. */
  foldersHash?: string | undefined;
}

export class FolderWatches implements FileChanges, Disposable {
  /** Receives the events in order. The absence of an event proves nothing. */
  onFileEvent: (bucket: string, path: string, kind: Deno.FsEvent["kind"]) => void = () => {};
  readonly times: SearchTimes;
  readonly #tree: FileTree;
  readonly #catalog: Catalog;
  readonly #window: DailyWindow | undefined;
  readonly #buckets = new Map<string, Watched>();
  readonly #sharedThread = new WatchThread();
  readonly #ownThreads = new Map<string, WatchThread>();
  #isClosed = false;

  /**
   * Every bucket is searched once in each `window`, because some changes cause no event. Without a
   * window, nothing is watched and every search runs.
   */
  constructor(tree: FileTree, catalog: Catalog, window?: DailyWindow) {
    this.#window = window;
    this.#tree = tree;
    this.#catalog = catalog;
    this.times = new SearchTimes(catalog);
  }

  revisionOf(bucket: string): number {
    return this.#of(bucket).revision;
  }

  countReports(bucket: string, prefix = ""): number {
    const { reports, prefixReports } = this.#of(bucket);
    return prefix === "" ? reports : prefixReports.getOrInsert(prefix, reports);
  }

  findWatchGap(bucket: string): WatchGap | undefined {
    if (this.#window === undefined) return { kind: "paused" };
    const { gap, thread } = this.#of(bucket);
    return thread?.isStalled() ? { kind: "failed", reason: STALLED } : gap;
  }

  openSearch(bucket: string, datesChanges = false): FileSearch {
    const [window, watched] = [this.#window, this.#of(bucket)];
    let last: { readonly revision: number; readonly startedMs: number } | undefined;
    return async (search, isForced = false) => {
      const [{ revision }, startedMs] = [watched, Date.now()];
      const isDue = window === undefined || last?.revision !== revision ||
        admits(window, last.startedMs + 1, startedMs);
      if (!isDue && !isForced) return;
      // A listing trusts a recent check of its files, which may have preceded the watch.
      const isConclusive = performance.now() - watched.startedMs >= FILE_RECHECK_MS;
      await search();
      last = isConclusive ? { revision, startedMs } : undefined;
      if (this.#isClosed) return;
      if (window !== undefined) this.#renew(bucket, watched);
      const isQuiet = watched.revision === revision && this.findWatchGap(bucket) === undefined;
      if (datesChanges) await this.times.noteSearch(bucket, startedMs, isQuiet);
    };
  }

  /** Records a change by a request, or a directory that was replaced. */
  noteChange(bucket: string): void {
    const watched = this.#buckets.get(bucket);
    if (watched === undefined) return;
    stop(watched);
    this.times.endQuiet(bucket);
    watched.revision++;
    watched.changedMs = performance.now();
    watched.gap ??= { kind: "paused" };
  }

  /**
   * Records that a file was opened for reading, and pauses the watch of a bucket with many reads.
   * Deno's watcher wakes up for every open, although it reports none. A served folder stays
   * watched, because its events distinguish edits from damage.
   */
  noteOpen(bucket: string): void {
    const watched = this.#buckets.get(bucket);
    if (watched?.thread === undefined || this.#tree.places.folders.has(bucket)) return;
    const nowMs = performance.now();
    if (watched.opens === undefined || nowMs - watched.opens.sinceMs > BUSY_MS) {
      watched.opens = { count: 0, sinceMs: nowMs };
    }
    if (++watched.opens.count % BUSY_OPENS === 0) this.noteChange(bucket);
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const thread of [this.#sharedThread, ...this.#ownThreads.values()]) {
      thread[Symbol.dispose]();
    }
  }

  #renew(bucket: string, watched: Watched): void {
    const nowMs = performance.now();
    if (nowMs - watched.changedMs < BUSY_MS) return void watched.revision++;
    if (watched.thread?.isStalled()) return;
    const { read } = this.#catalog;
    if (read.countDirectories(bucket) > WATCHED_FOLDERS_MAX) {
      return fail(watched, `it has more than ${WATCHED_FOLDERS_MAX} folders`);
    }
    const root = this.#tree.bucketPath(bucket);
    const range = { from: "", isFromIncluded: false };
    const folders = read.scanDirectories(bucket, range, WATCHED_FOLDERS_MAX)
      .map(({ path }) => join(root, path));
    const foldersHash = hash("sha256", folders.join("\0"));
    const isCovered = watched.watch !== undefined && watched.foldersHash === foldersHash;
    if (isCovered && nowMs - watched.startedMs < WATCH_MS_MAX) return;
    stop(watched);
    watched.gap ??= { kind: "paused" }; // No change is reported until the new watch has started.
    watched.foldersHash = foldersHash;
    watched.thread = this.#threadFor(bucket, folders.length);
    try {
      watched.watch = watched.thread.watch(
        root,
        folders,
        (event) => this.#noteEvent(bucket, event),
      );
    } catch (error) {
      fail(watched, systemReason(error));
    }
  }

  #noteEvent(bucket: string, event: WatchEvent): void {
    const watched = this.#of(bucket);
    this.times.endQuiet(bucket);
    if (event.kind === "failed") return fail(watched, event.reason);
    watched.revision++; // At the start, a file may have changed since the search passed it.
    if (event.kind === "started") {
      watched.startedMs = performance.now();
      // An incomplete watch stays, because its events still distinguish edits from damage.
      watched.gap = event.isComplete ? undefined : { kind: "failed", reason: INCOMPLETE };
    } else {
      watched.reports++;
      for (const prefix of watched.prefixReports.keys()) {
        if (mayConcern(event.paths, prefix)) watched.prefixReports.set(prefix, watched.reports);
      }
      watched.foldersHash = undefined;
      for (const path of event.paths) this.onFileEvent(bucket, withSlashes(path), event.how);
    }
  }

  #threadFor(bucket: string, folderCount: number): WatchThread {
    return folderCount > SHARED_THREAD_FOLDERS_MAX && this.#ownThreads.size < OWN_THREADS_MAX
      ? this.#ownThreads.getOrInsertComputed(bucket, () => new WatchThread())
      : this.#ownThreads.get(bucket) ?? this.#sharedThread;
  }

  #of(bucket: string): Watched {
    return this.#buckets.getOrInsertComputed(
      bucket,
      () => ({
        revision: 0,
        reports: 0,
        prefixReports: new Map(),
        changedMs: -Infinity,
        startedMs: -Infinity,
      }),
    );
  }
}

/** A path can also be a directory above the prefix. An event without a path can be anything. */
function mayConcern(paths: readonly string[], prefix: string): boolean {
  const keys = paths.map((path) => pathToKey(withSlashes(path))?.key);
  return keys.length === 0 ||
    keys.some((key) => key === undefined || key.startsWith(prefix) || prefix.startsWith(`${key}/`));
}

function fail(watched: Watched, reason: string): void {
  stop(watched);
  const isLimit = reason.includes("watch limit");
  watched.gap = {
    kind: "failed",
    reason: isLimit ? "the system's limit fs.inotify.max_user_watches is too low" : reason,
  };
}

function stop(watched: Watched): void {
  watched.watch?.[Symbol.dispose]();
  watched.watch = undefined;
}
