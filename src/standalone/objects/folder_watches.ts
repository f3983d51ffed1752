/**
 * Notices changes to the files of a bucket without reading its disk. A watch covers the directories
 * in the catalog, which are the served ones. A search adds the new directories to both.
 */

import { LRUCache } from "lru-cache";
import { folderPrefixOf, join, nameOf, parentsOf } from "../../base/disk/paths.ts";
import type { PathChange, WatchEvent } from "../../base/disk/watch_program.ts";
import { type FolderWatch, WatchThread } from "../../base/disk/watch_thread.ts";
import { systemReason } from "../../base/start_error.ts";
import { admitsAgain, type DailyWindow } from "../../jobs/daily_window.ts";
import type {
  FileChanges,
  FileSearch,
  SearchCursor,
  SearchScope,
  WatchGap,
} from "../../store/key_index.ts";
import { objectId } from "../../store/names.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import type { FileTree } from "../files/file_tree.ts";
import { keyToPath, pathToKey } from "../files/key_path.ts";
import { BUCKET_TEMP, BUCKET_VERSIONS } from "../files/temp_files.ts";
import { isInSystemFolder } from "../files/tree_walk.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { ReportedPaths } from "./reported_paths.ts";
import { SearchTimes } from "../catalog/search_times.ts";

/** Linux needs one inotify watch per directory, from a limit that the user's programs share. */
const WATCHED_FOLDERS_MAX = 10_000;
/** A bucket that was busy more recently is not watched yet. */
const BUSY_MS = 10_000;
/** The number of writes within `BUSY_MS` that makes a bucket busy. */
export const BUSY_WRITES = 1_000;
/** The time after a write in which the events of its path are attributed to the request. */
const OWN_EVENT_MS = 2_000;
const OWN_PATHS_MAX = 4_096;
/** An older watch is restarted, because an unmount ends it unnoticed. */
const WATCH_MS_MAX = 12 * 3_600_000;
const INCOMPLETE = "a network share or a pool of disks does not report every change";
const STALLED = "the watcher does not respond; restart zs3 if that lasts";

interface Watched {
  revision: number;
  /** The number of reports that no request explains. */
  reports: number;
  /** The results of `countReports` for the prefixes that it was called with. */
  readonly prefixReports: Map<string, number>;
  readonly paths: ReportedPaths;
  /** A number that grows whenever the watch starts, stops or is in doubt. */
  generation: number;
  /** The time at which the bucket was last busy. */
  busyMs: number;
  /** The time at which the watch started, or undefined until it has. */
  startedMs?: number | undefined;
  /** The number of writes since a recent time. */
  writes?: { count: number; readonly sinceMs: number };
  gap?: WatchGap | undefined;
  watch?: FolderWatch | undefined;
}

export class FolderWatches implements FileChanges, AsyncDisposable {
  /** Receives the events in order. The absence of an event proves nothing. */
  onFileEvent: (bucket: string, path: string, kind: Deno.FsEvent["kind"]) => void = () => {};
  readonly times: SearchTimes;
  readonly #tree: FileTree;
  readonly #catalog: Catalog;
  readonly #window: DailyWindow | undefined;
  readonly #buckets = new Map<string, Watched>();
  readonly #thread = new WatchThread();
  /** The times at which requests have changed paths, by `objectId`. */
  readonly #ownPaths = new LRUCache<string, number>({
    maxSize: OWN_PATHS_MAX,
    sizeCalculation: () => 1,
  });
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

  isWatching(bucket: string): boolean {
    const watched = this.#buckets.get(bucket);
    return watched?.startedMs !== undefined && watched.gap === undefined;
  }

  findReported(bucket: string, sinceMs: number): SearchScope | undefined {
    const { paths, startedMs = Infinity } = this.#of(bucket);
    const fromMs = performance.now() - (Date.now() - sinceMs);
    const after = paths.findSequenceAt(fromMs);
    if (after === undefined || startedMs > fromMs || !this.isWatching(bucket)) return undefined;
    return this.#scopeAfter(bucket, after);
  }

  /** Regular calls also resume a paused watch. */
  findWatchGap(bucket: string): WatchGap | undefined {
    if (this.#window === undefined) return { kind: "paused" };
    const watched = this.#of(bucket);
    if (this.#thread.isStalled()) return { kind: "failed", reason: STALLED };
    if (watched.gap?.kind === "paused" && watched.watch === undefined) this.#cover(bucket, watched);
    return watched.gap;
  }

  async findStallMs(bucket: string): Promise<number | undefined> {
    const watched = this.#buckets.get(bucket);
    return watched?.watch && await this.#thread.findStallMs();
  }

  async doubtWatcher(bucket: string): Promise<void> {
    this.#of(bucket).generation++;
    await this.times.noteDoubt(bucket);
  }

  openSearch(bucket: string): FileSearch {
    const cursor = this.openCursor(bucket, false);
    const watched = this.#of(bucket);
    let last: { readonly revision: number; readonly startedMs: number } | undefined;
    return async (search) => {
      const start = { revision: watched.revision, startedMs: Date.now() };
      if (last?.revision === start.revision && !this.#isRoutineDue(last.startedMs)) return;
      await cursor.searchAll(search);
      // The next search resumes a watch that many writes have paused.
      last = watched.gap?.kind === "paused" && watched.watch === undefined ? undefined : start;
    };
  }

  openCursor(bucket: string, datesChanges: boolean): SearchCursor {
    const watched = this.#of(bucket);
    let whole: { readonly generation: number; readonly startedMs: number } | undefined;
    /** The sequence number of the last report that has been searched. */
    let searched = 0;
    const isCovered = () =>
      this.findWatchGap(bucket) === undefined && whole?.generation === watched.generation;
    const noteSearch = async (startedMs: number): Promise<void> => {
      const isQuiet = searched === watched.paths.sequence && isCovered();
      if (datesChanges) await this.times.noteSearch(bucket, startedMs, isQuiet, whole?.startedMs);
    };
    return {
      findLapse: () => {
        if (whole !== undefined && watched.paths.hasLost(searched)) return "overflow";
        if (whole === undefined || !isCovered()) return "unwatched";
        return this.#isRoutineDue(whole.startedMs) ? "routine" : undefined;
      },
      hasReports: () => watched.paths.sequence > searched,
      searchAll: async (search) => {
        const { generation, paths: { sequence } } = watched;
        const startedMs = Date.now();
        await search();
        whole = { generation, startedMs };
        searched = sequence;
        if (this.#isClosed) return;
        if (performance.now() - (watched.startedMs ?? Infinity) > WATCH_MS_MAX) stop(watched);
        this.#cover(bucket, watched);
        await noteSearch(startedMs);
      },
      searchReported: async (search) => {
        if (watched.paths.hasLost(searched)) return;
        const { sequence } = watched.paths;
        const startedMs = Date.now();
        const scope = this.#scopeAfter(bucket, searched);
        await this.#revealTrees(bucket, scope);
        await search(scope);
        searched = sequence;
        if (this.#isClosed) return;
        if (scope.trees.length > 0 && watched.watch !== undefined) this.#cover(bucket, watched);
        if (isCovered()) await noteSearch(startedMs);
      },
    };
  }

  /** Records a change of a key by a request. */
  noteWrite({ bucket, key }: KeyAddress): void {
    const watched = this.#buckets.get(bucket);
    if (watched === undefined) return;
    watched.revision++;
    this.#countWrite(bucket, watched);
    if (watched.watch === undefined) return;
    const path = keyToPath(key);
    const nowMs = performance.now();
    for (const own of [...parentsOf(path), path]) this.#ownPaths.set(objectId(bucket, own), nowMs);
  }

  /** Pauses the watch, because the bucket is busy or its directory was replaced. */
  noteChange(bucket: string): void {
    const watched = this.#buckets.get(bucket);
    if (watched === undefined) return;
    stop(watched);
    this.times.endQuiet(bucket);
    watched.revision++;
    watched.busyMs = performance.now();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await this.#thread[Symbol.asyncDispose]();
  }

  /** Has the parents of new directories scanned, whose times may be unchanged on a pool. */
  async #revealTrees(bucket: string, { trees }: SearchScope): Promise<void> {
    const unknown = trees.filter((prefix) => !this.#catalog.read.findDirectory(bucket, prefix));
    if (unknown.length === 0 || this.isWatching(bucket)) return;
    await this.#catalog.transact((change) => {
      for (const it of unknown) {
        change.setDirectoryMtime(bucket, folderPrefixOf(it.slice(0, -1)), null);
      }
    });
  }

  #scopeAfter(bucket: string, sequence: number): SearchScope {
    const { read } = this.#catalog;
    const isRecorded = (prefix: string) => read.findDirectory(bucket, prefix) !== undefined;
    return this.#of(bucket).paths.scopeAfter(sequence, isRecorded);
  }

  #isRoutineDue(searchedMs: number): boolean {
    return this.#window === undefined || admitsAgain(this.#window, searchedMs, Date.now());
  }

  #countWrite(bucket: string, watched: Watched): void {
    const nowMs = performance.now();
    if (watched.writes === undefined || nowMs - watched.writes.sinceMs > BUSY_MS) {
      watched.writes = { count: 0, sinceMs: nowMs };
    }
    if (++watched.writes.count % BUSY_WRITES === 0) this.noteChange(bucket);
  }

  /** Starts the watch, or makes it cover the directories that the catalog has now. */
  #cover(bucket: string, watched: Watched): void {
    const isBusy = performance.now() - watched.busyMs < BUSY_MS;
    if (this.#window === undefined || this.#isClosed || isBusy) return;
    if (this.#thread.isStalled()) return;
    const { read } = this.#catalog;
    if (read.countDirectories(bucket) > WATCHED_FOLDERS_MAX) {
      return fail(watched, `it has more than ${WATCHED_FOLDERS_MAX} folders`);
    }
    const root = this.#tree.bucketPath(bucket);
    const range = { from: "", isFromIncluded: false };
    const folders = read.scanDirectories(bucket, range, WATCHED_FOLDERS_MAX)
      .map(({ path }) => join(root, path));
    try {
      if (watched.watch === undefined) {
        watched.gap ??= { kind: "paused" }; // No change is reported until the watch has started.
        watched.watch = this.#thread.watch(root, (event) => this.#noteEvent(bucket, event));
      }
      watched.watch.cover(folders);
    } catch (error) {
      fail(watched, systemReason(error));
    }
  }

  #noteEvent(bucket: string, event: WatchEvent): void {
    const watched = this.#of(bucket);
    if (event.kind === "changed") {
      for (const change of event.changes) this.#notePath(bucket, watched, change);
      return;
    }
    if (event.kind === "covered") {
      // An incomplete watch stays, because the changes that it does report are found sooner.
      const gap: WatchGap = { kind: "failed", reason: INCOMPLETE };
      const wasComplete = watched.gap === undefined;
      watched.gap = event.isComplete ? undefined : gap;
      if (watched.startedMs !== undefined && wasComplete === event.isComplete) return;
      watched.startedMs = performance.now();
      watched.generation++;
    } else if (event.kind === "lost") {
      stop(watched);
      watched.paths.addUnnamed();
      countReport(watched, undefined);
    } else {
      this.times.endQuiet(bucket);
      return fail(watched, event.reason);
    }
    // Any file may have changed since a search or a listing checked it.
    this.#noteReport(bucket, watched, "", "any");
  }

  #notePath(bucket: string, watched: Watched, change: PathChange): void {
    const { path } = change;
    const isIgnored = nameOf(path).startsWith(BUCKET_TEMP) || path === BUCKET_VERSIONS ||
      (this.#tree.places.folders.has(bucket) && isInSystemFolder(path));
    if (isIgnored) return;
    watched.paths.add(path, change.isFolder);
    // The request has queued its own change. The path is still searched, in case it hides another.
    const ownMs = this.#ownPaths.peek(objectId(bucket, path)) ?? -Infinity;
    if (performance.now() - ownMs > OWN_EVENT_MS) countReport(watched, pathToKey(path)?.key);
    this.#noteReport(bucket, watched, path, change.how);
  }

  #noteReport(bucket: string, watched: Watched, path: string, how: PathChange["how"]): void {
    watched.revision++;
    this.times.endQuiet(bucket);
    this.onFileEvent(bucket, path, how);
  }

  #of(bucket: string): Watched {
    return this.#buckets.getOrInsertComputed(
      bucket,
      () => ({
        revision: 0,
        reports: 0,
        prefixReports: new Map(),
        paths: new ReportedPaths(),
        generation: 0,
        busyMs: -Infinity,
      }),
    );
  }
}

/** The key can also be that of a directory above a prefix. An unknown one concerns all. */
function countReport(watched: Watched, key: string | undefined): void {
  watched.reports++;
  for (const prefix of watched.prefixReports.keys()) {
    const isConcerned = key === undefined || key.startsWith(prefix) || prefix.startsWith(`${key}/`);
    if (isConcerned) watched.prefixReports.set(prefix, watched.reports);
  }
}

function fail(watched: Watched, reason: string): void {
  stop(watched);
  watched.gap = { kind: "failed", reason };
}

function stop(watched: Watched): void {
  watched.watch?.[Symbol.dispose]();
  watched.watch = watched.startedMs = undefined;
  watched.gap ??= { kind: "paused" };
  watched.generation++;
}
