/**
 * Updates the catalog's rows to match the contents of one directory. A scan reads only names, sizes
 * and times. A new file gets a row without an ETag, which file_reconciler.ts fills in when a client
 * first reads or lists the object.
 *
 * A large directory is scanned one window of keys at a time, so that a listing waits only for the
 * keys of its page. The catalog records the directory's stamp in the column `mtime` once all
 * windows are done. If the directory changes, the windows are read again, unless
 * followed_directories.ts knows which names have changed.
 */

import { inTimeSlice } from "../../base/async/batch_slices.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import type { CatalogChange } from "../catalog/catalog.ts";
import type { DirectoryRow, TextRange } from "../../store/rows/catalog_rows.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import { BatchFacts } from "../../base/disk/batch_facts.ts";
import { isUnreadable } from "../../base/disk/files.ts";
import { isWithin } from "../../base/disk/paths.ts";
import { backdateFolder } from "../files/file_steps.ts";
import type { FolderState } from "../files/file_tree.ts";
import { removeNewFile } from "../files/folder_access.ts";
import { directoriesOf, keyToAliasPath, keyToPath } from "../files/key_path.ts";
import { readFolder, type TreeEntry } from "../files/tree_walk.ts";
import { foldPages, type KeyPlace, type ScanRange } from "../../store/listing.ts";
import { compareUtf8, prefixEnd } from "../../store/names.ts";
import {
  type DirectoryWindow,
  type FoundEntries,
  readNames,
  readWindow,
  type WindowQuery,
} from "./directory_window.ts";
import { addRange, ALL_KEYS, earlier, findCovered, findGap, type KeyRange } from "./key_ranges.ts";
import type { FileReconciler } from "./file_reconciler.ts";
import { FollowedDirectories } from "./followed_directories.ts";
import { keepsFolderTimes } from "./folder_times.ts";
import { checkSwapped } from "./swapped_folders.ts";
import { eachLimited, yieldToEventLoop } from "../../base/async/concurrency.ts";
import { COARSEST_DISK_CLOCK_MS } from "../files/folder_names.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";
import { askEach, look } from "../../base/disk/lookups.ts";

/** The entries of a large directory that are indexed at a time. Each window rereads it. */
export const SCAN_WINDOWS = { listing: 2048, indexing: 50_000 };
/** The number of entries from which a directory that changes is followed. */
const FOLLOWED_ENTRIES_MIN = 500;
/** The new files that one transaction records. Several such transactions share a commit. */
const ADDED_ROWS_MAX = 125;

/** The state of a directory whose scan has begun and is not complete. */
interface Progress {
  /** The directory's stamp when the scan began. A different stamp makes the progress obsolete. */
  readonly mtime: number | null;
  readonly ino: number | null;
  /** The ranges in which the rows match the directory. */
  readonly scanned: KeyRange[];
}

export class DirectoryScan implements Disposable {
  /** Whether a listing may have left directories unscanned. The indexer resets it. */
  hasLeftWork = true;
  filesAdded = 0;
  /** Each is called when a window has been scanned, and thus ceases to be stale. */
  readonly listeners = new Set<(directory: DirectoryRow) => void>();
  readonly #context: FileStoreContext;
  readonly #reconciler: FileReconciler;
  readonly #progress = new Map<string, Progress>();
  readonly #followed: FollowedDirectories;
  /** The scans in flight for listings, by directory and first key. */
  readonly #scanning = new Map<string, Promise<KeyRange | undefined>>();
  /** Admits one large window at a time, because each takes up to 30 MB. */
  readonly #largeWindows = new Semaphore(1);
  /** The inodes of the directories above the keys that are being changed. */
  readonly #inodes = new BatchFacts<number>();

  constructor(context: FileStoreContext, reconciler: FileReconciler) {
    this.#context = context;
    this.#reconciler = reconciler;
    this.#followed = new FollowedDirectories(context.tree);
    // The file can outlast its row, if it wins against a deletion or its folder was moved away.
    context.catalog.onDeleteObject = (bucket, key) => this.#doubt(bucket, key);
  }

  [Symbol.dispose](): void {
    this.#followed[Symbol.dispose]();
  }

  /**
   * Returns whether the directory, which was found in `state`, may differ from the catalog within
   * the range. If an ancestor was replaced by a symlink, the check of that ancestor detects it.
   */
  isStale(directory: DirectoryRow, state: FolderState | undefined, range: KeyRange): boolean {
    const gap = this.#findUnscanned(directory, state, range.from);
    return gap !== undefined && (range.to === undefined || compareUtf8(gap, range.to) < 0);
  }

  /**
   * Updates the rows of the directory's next unscanned window at or after the key `from`. Returns
   * the keys that are current as of this call, or undefined if the directory is unreadable.
   */
  async scan(directory: DirectoryRow, from: string): Promise<KeyRange | undefined> {
    this.#context.catalog.requireWriter();
    const query = { from: await this.#findStart(directory, from), size: SCAN_WINDOWS.listing };
    const id = `${idOf(directory)}\n${query.from}`;
    const isJoined = this.#scanning.has(id);
    const range = await this.#scanning.getOrInsertComputed(
      id,
      () =>
        this.#tryScan(directory, query).finally(() => {
          this.#scanning.delete(id);
          this.hasLeftWork = true;
        }),
    );
    return range && { from, to: isJoined ? from : range.to };
  }

  /**
   * Implements `KeyIndex.expireScans`. The indexer scans the directories next. Otherwise, its work
   * for another bucket would wake this disk at any time of day.
   */
  async expire(bucket: string): Promise<void> {
    if (await keepsFolderTimes(this.#context.tree, bucket)) return;
    await this.#context.catalog.transact((change) => {
      change.invalidateDirectories(bucket);
      for (const id of this.#progress.keys()) {
        if (id.startsWith(`${bucket}/`)) this.#progress.delete(id);
      }
    });
    this.hasLeftWork = true;
  }

  /** Scans a whole directory. Returns false if it is unreadable or changes in the meantime. */
  async scanAll(directory: DirectoryRow, signal: AbortSignal): Promise<boolean> {
    const { read } = this.#context.catalog;
    const isUnscanned = () =>
      read.findDirectory(directory.bucket, directory.prefix)?.mtime === null;
    const next = () => this.#findStart(directory, "");
    const scanWindow = (from: string, size: number) =>
      this.#tryScan(directory, { from, size, signal });
    let scanned = await scanWindow(await next(), SCAN_WINDOWS.listing);
    for (let last = ""; scanned && isUnscanned();) {
      using _turn = await this.#largeWindows.acquire(1);
      // The earlier windows of a followed directory stay valid when it changes.
      const from: string = (this.#followed.has(directory) ? scanned.to : undefined) ?? await next();
      if (compareUtf8(from, last) <= 0) break;
      scanned = await scanWindow(from, SCAN_WINDOWS.indexing);
      last = from;
    }
    return !isUnscanned();
  }

  /**
   * Adds the row of any one file below the directory, which is enough to list a common prefix. Only
   * the first subdirectory of each level is tried.
   */
  async addAnyFile({ bucket, path }: Pick<DirectoryRow, "bucket" | "path">): Promise<void> {
    const { catalog, tree } = this.#context;
    catalog.requireWriter();
    if (await look(() => tree.findFolder(bucket, path)) === undefined) return;
    let first: TreeEntry | undefined;
    try {
      for await (first of readFolder(tree.places.rootOf(bucket), path)) break;
      if (first?.kind === "folder") await this.addAnyFile({ bucket, path: first.path });
      if (first?.kind !== "file") return;
      const { key } = first;
      await this.#reconciler.transact(bucket, [key], (change) => this.#addRow(change, bucket, key));
    } catch (error) {
      // The scan that follows reports the entry.
      if (!isUnreadable(error)) throw error;
    }
  }

  /**
   * Prepares a change of the key in a served folder. zs3 preserves the mtime of a directory that it
   * writes to, so one that another program has moved would look unchanged if it were moved back.
   * Returns undefined if all directories above the key are the known ones.
   */
  invalidateMoved(bucket: string, key: string): Promise<void> | undefined {
    const { catalog, tree } = this.#context;
    const moved = askEach(directoriesOf(keyToPath(key)).slice(1), ({ path, prefix }) => {
      const findInode = () => tree.findFolderState(bucket, path)?.ino ?? undefined;
      const ino = this.#inodes.find(`${bucket}/${path}`, findInode) ?? null;
      const known = catalog.read.findDirectory(bucket, prefix)?.ino ?? null;
      return ino === known ? [] : [{ prefix, path, ino }];
    }).flat();
    if (moved.length === 0) return undefined;
    return catalog.transact((change) => {
      for (const { prefix, path, ino } of moved) {
        if (ino !== null) change.invalidateInode(bucket, ino);
        change.addDirectory(bucket, prefix, path);
        change.setDirectoryMtime(bucket, prefix, null, ino);
      }
    });
  }

  /** Returns the key at which a scan that must cover `from` begins. */
  async #findStart(directory: DirectoryRow, from: string): Promise<string> {
    const { tree } = this.#context;
    return await look(() => {
      const state = tree.findFolderState(directory.bucket, directory.path);
      return this.#findUnscanned(directory, state, from) ?? from;
    });
  }

  /** Returns the least key from `from` onwards whose row may differ from the directory, if any. */
  #findUnscanned(
    directory: DirectoryRow,
    state: FolderState | undefined,
    from: string,
  ): string | undefined {
    const start = compareUtf8(from, directory.prefix) <= 0 ? "" : from;
    if (state === undefined) return start;
    const progress = this.#progress.size === 0 ? undefined : this.#progress.get(idOf(directory));
    if (progress === undefined) return this.#isScanned(directory, state) ? undefined : start;
    return isSame(progress, state) ? findGap(progress.scanned, start) : start;
  }

  /**
   * Compares a row with its directory. Only a served folder is scanned to learn a missing inode.
   */
  #isScanned(directory: DirectoryRow, state: FolderState): boolean {
    return directory.ino === null && !this.#context.tree.places.folders.has(directory.bucket)
      ? directory.mtime === state.mtimeMs
      : isSame(directory, state);
  }

  async #tryScan(directory: DirectoryRow, query: WindowQuery): Promise<KeyRange | undefined> {
    const { bucket, prefix, path, mtime } = directory;
    try {
      return await this.#scan(directory, query);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      const { catalog, tree } = this.#context;
      tree.skipped.note(bucket, path);
      // A chmod does not change the modification time, so the next listing must try again.
      if (mtime !== null) {
        await catalog.transact((change) => change.setDirectoryMtime(bucket, prefix, null));
      }
      this.#progress.delete(idOf(directory));
      return undefined;
    }
  }

  async #scan(directory: DirectoryRow, query: WindowQuery): Promise<KeyRange> {
    const { catalog, tree } = this.#context;
    const { bucket, prefix, path } = directory;
    const id = idOf(directory);
    const stat = await look(() =>
      tree.findFolder(bucket, path) && tree.findFolderState(bucket, path)
    );
    if (stat === undefined) return this.#forget(directory).then(() => ALL_KEYS);
    await tree.run(bucket, removeNewFile, bucket, path);
    const known = this.#progress.get(id);
    const progress = known !== undefined && isSame(known, stat)
      ? known
      : { mtime: await this.#stamp(directory, stat), ino: stat.ino, scanned: [] };
    this.#progress.set(id, progress);
    const isChanging = progress.mtime === null || directory.mtime !== null;
    const range = await this.#updateRows(directory, query, isChanging);
    await checkSwapped(this.#context, directory, stat.ino);
    addRange(progress.scanned, range);
    for (const listener of this.listeners) listener(directory);
    await catalog.transact((change) => {
      if (this.#progress.get(id) !== progress) return;
      const isComplete = findGap(progress.scanned, "") === undefined;
      change.setDirectoryMtime(bucket, prefix, isComplete ? progress.mtime : null, stat.ino);
      change.onCommit(() => {
        if (isComplete && this.#progress.get(id) === progress) this.#progress.delete(id);
      });
    });
    return range;
  }

  /** Reads the window, unless the directory has been followed since an earlier read of it. */
  async #updateRows(
    directory: DirectoryRow,
    query: WindowQuery,
    isChanging: boolean,
  ): Promise<KeyRange> {
    const { bucket, prefix } = directory;
    const update = (names: readonly string[]) => this.#updateNames(directory, names);
    const covered = await this.#followed.catchUp(directory, update);
    const current = covered && findCovered(covered, query.from);
    if (current !== undefined) return current;
    const window = await readWindow(this.#context.tree, directory, query);
    const isLarge = window.range !== ALL_KEYS ||
      window.keys.size + window.folders.length >= FOLLOWED_ENTRIES_MIN;
    await this.#removeMissing(bucket, prefix, "/", window);
    await this.#addFound(bucket, window, query.signal);
    if (covered !== undefined) addRange(covered, window.range);
    else if (isLarge && isChanging) await this.#followed.follow(directory);
    return window.range;
  }

  async #updateNames(directory: DirectoryRow, names: readonly string[]): Promise<void> {
    const { tree } = this.#context;
    for (const batch of tree.disks.split(directory.bucket, names)) {
      const entries = await readNames(tree, directory, batch);
      await this.#removeRows(directory.bucket, entries.absent);
      await this.#addFound(directory.bucket, entries, undefined);
      if (batch.length < names.length) await yieldToEventLoop();
    }
  }

  #doubt(bucket: string, key: string): void {
    if (!this.#context.tree.places.folders.has(bucket)) return;
    for (const path of [keyToPath(key), keyToAliasPath(key)]) this.#followed.doubt(bucket, path);
  }

  /**
   * Returns a number that any later external change of the directory alters. A directory outside a
   * served folder is backdated for that purpose. Otherwise the result is null, which forces another
   * scan, if the directory changed so recently that a further change might leave its times the
   * same.
   */
  async #stamp({ bucket, path }: DirectoryRow, state: FolderState): Promise<number | null> {
    const { tree } = this.#context;
    const backdatedMs = tree.places.folders.has(bucket)
      ? undefined
      : await tree.run(bucket, backdateFolder, tree.absolute(bucket, path));
    if (backdatedMs !== undefined) return backdatedMs;
    const { mtimeMs, ctimeMs } = state;
    const isRecent = (ms: number): boolean => Math.abs(Date.now() - ms) <= COARSEST_DISK_CLOCK_MS;
    if (!isRecent(mtimeMs) && !isRecent(ctimeMs)) return mtimeMs + ctimeMs;
    this.hasLeftWork = true;
    return null;
  }

  /**
   * Removes the rows under the prefix and in the window whose files are missing. Deletes from the
   * window the keys that already have rows.
   */
  async #removeMissing(
    bucket: string,
    prefix: string,
    delimiter: string,
    window: Pick<DirectoryWindow, "range" | "keys">,
  ): Promise<void> {
    const { read } = this.#context.catalog;
    const key = compareUtf8(window.range.from, prefix) > 0 ? window.range.from : prefix;
    const scan = ({ from, to }: ScanRange<KeyPlace>, limit: number) =>
      read.scanObjects(bucket, textRange({ from, to: earlier(to, window.range.to) }), limit);
    for (const page of foldPages({ scan }, { prefix, delimiter, limit: RESCAN_BATCH }, key)) {
      const rows = page.entries.flatMap((entry) => entry.kind === "row" ? entry.row : []);
      const missing = rows.filter((row) => !window.keys.delete(row.key));
      await this.#removeRows(bucket, missing.map(({ key }) => key));
      if (page.isTruncated) await yieldToEventLoop();
    }
  }

  async #removeRows(bucket: string, missing: readonly string[]): Promise<void> {
    for (const keys of this.#context.tree.disks.split(bucket, missing)) {
      await this.#reconciler.transact(bucket, keys, (change) => {
        for (const key of keys) this.#removeRow(change, bucket, key);
      });
    }
  }

  #removeRow(change: CatalogChange, bucket: string, key: string): void {
    const { journal, tree } = this.#context;
    const isGone = journal.findPendingAction(change, bucket, key) === undefined &&
      change.findObject(bucket, key) !== undefined && tree.findFile(bucket, key) === undefined;
    if (isGone) this.#reconciler.noteMissing(change, bucket, key);
  }

  async #addFound(
    bucket: string,
    { keys, folders, foreign }: FoundEntries,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const { tree, folders: buckets } = this.#context;
    for (const path of foreign) this.#followed.doubt(bucket, path);
    const add = async (keys: readonly string[], found: FoundEntries["folders"]) => {
      signal?.throwIfAborted();
      const addRows = (change: CatalogChange): void => {
        buckets.require(bucket);
        for (const key of keys) this.#addRow(change, bucket, key);
        for (const { prefix, path } of found) change.addDirectory(bucket, prefix, path);
      };
      await inTimeSlice(() => this.#reconciler.transact(bucket, keys, addRows));
    };
    const batches = [...tree.disks.split(bucket, keys, ADDED_ROWS_MAX)];
    // A longer queue could make a slow extra disk look like one that hangs.
    const concurrency = tree.disks.isSeparate(bucket) ? 1 : RESCAN_BATCH / ADDED_ROWS_MAX;
    await eachLimited(batches, concurrency, (batch) => add(batch, []));
    for (const batch of tree.disks.split(bucket, folders)) await add([], batch);
  }

  #addRow(change: CatalogChange, bucket: string, key: string): void {
    const { journal, tree } = this.#context;
    if (change.findObject(bucket, key) !== undefined) return;
    // The file may yet win against its pending deletion.
    if (journal.findPendingAction(change, bucket, key)) return this.#doubt(bucket, key);
    const found = tree.findRecorded(bucket, key, undefined);
    if (found === undefined) return;
    this.#reconciler.noteFound(change, bucket, key, found.stat);
    this.filesAdded++;
  }

  /** Removes the rows under a missing directory, except for entries that have just reappeared. */
  async #forget(directory: DirectoryRow): Promise<void> {
    const { bucket, prefix } = directory;
    this.#progress.delete(idOf(directory));
    const { catalog, tree } = this.#context;
    await this.#removeMissing(bucket, prefix, "", { range: ALL_KEYS, keys: new Set() });
    const range = { from: prefix, isFromIncluded: true, before: prefixEnd(prefix) };
    const isMissing = (path: string) => tree.findFolder(bucket, path) === undefined;
    const deleteGone = (rows: readonly DirectoryRow[]): Promise<number> => {
      const isStillMissing = isMissing(directory.path);
      const isGone = ({ path }: DirectoryRow) =>
        (isStillMissing && isWithin(directory.path, path)) || isMissing(path);
      const gone = askEach(rows, (row) => isGone(row) ? [row] : []).flat();
      return catalog.transact((change) => {
        for (const row of gone) {
          change.deleteDirectory(bucket, row.prefix);
          this.#followed.forget(row);
        }
        return gone.length;
      });
    };
    for (let count = RESCAN_BATCH; count === RESCAN_BATCH;) {
      count = 0;
      const rows = catalog.read.scanDirectories(bucket, range, RESCAN_BATCH);
      for (const batch of tree.disks.split(bucket, rows)) {
        count += await look(() => deleteGone(batch));
      }
    }
  }
}

function isSame(known: Pick<DirectoryRow, "mtime" | "ino">, state: FolderState): boolean {
  return known.ino === state.ino && known.mtime === state.mtimeMs + state.ctimeMs;
}

/** Converts a listing's scan range to the catalog's format. */
export function textRange({ from, to }: ScanRange<KeyPlace>): TextRange {
  return from.kind === "from"
    ? { from: from.key, isFromIncluded: true, before: to }
    : { from: from.place.key, isFromIncluded: false, before: to };
}

export function idOf({ bucket, prefix }: DirectoryRow): string {
  return `${bucket}/${prefix}`;
}
