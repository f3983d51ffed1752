/**
 * Follows the entries of large directories that other programs change, so that a change does not
 * make a scan read the whole directory again. A directory that cannot be followed is simply read.
 */

import { Semaphore } from "../../base/async/semaphore.ts";
import { EntryFeed } from "../../base/disk/entry_feed.ts";
import { isLocalFileSystem } from "../../base/disk/file_system_types.ts";
import { unlessUnavailable } from "../../base/disk/files.ts";
import { look } from "../../base/disk/lookups.ts";
import { nameOf, parentOf } from "../../base/disk/paths.ts";
import type { DirectoryRow } from "../../store/rows/catalog_rows.ts";
import type { FileTree, FolderState } from "../files/file_tree.ts";
import { isPortablePath } from "../files/key_path.ts";
import type { KeyRange } from "./key_ranges.ts";

/** Each takes an instance of inotify, of which a user's programs share 128 by default. */
const FOLLOWED_MAX = 16;
/** The time without a scan after which a directory gives its place to another. */
const IDLE_MS = 600_000;
/** The number of doubtful names above which a directory is read again. The kernel queues as many. */
const NAMES_MAX = 16_384;

type Directory = Pick<DirectoryRow, "bucket" | "path">;

interface Followed {
  readonly feed: EntryFeed;
  /** The ranges in which the rows match the directory, except for `doubted` and the feed's names. */
  readonly covered: KeyRange[];
  readonly doubted: Set<string>;
  /** Serializes the updates, so that no scan ends while names that it needs are being looked up. */
  readonly turn: Semaphore;
  usedMs: number;
  /** The state of the directory after the last read of the feed. */
  state?: FolderState | undefined;
}

export class FollowedDirectories implements Disposable {
  readonly #tree: FileTree;
  readonly #all = new Map<string, Followed>();
  #isClosed = false;

  constructor(tree: FileTree) {
    this.#tree = tree;
  }

  has(directory: Directory): boolean {
    return this.#all.has(idOf(directory));
  }

  /** Starts to follow a directory of a served folder, if the system allows that. */
  async follow(directory: Directory): Promise<void> {
    const { bucket, path } = directory;
    if (!this.#tree.places.folders.has(bucket) || isPortablePath(path)) return;
    const absolute = this.#tree.absolute(bucket, path);
    const isLocal = await look(() => unlessUnavailable(() => isLocalFileSystem(absolute)));
    if (!isLocal || this.#isClosed || this.has(directory) || !this.#makeRoom()) return;
    const feed = EntryFeed.open(absolute);
    if (feed === undefined) return;
    this.#all.set(idOf(directory), {
      feed,
      covered: [],
      doubted: new Set(),
      turn: new Semaphore(1),
      usedMs: performance.now(),
    });
  }

  /**
   * Passes the names that may have changed to `update`. Returns the ranges that are current after
   * that, to which the caller adds a window that it then reads. Returns undefined if the directory
   * is not followed, or no longer.
   */
  async catchUp(
    directory: Directory,
    update: (names: readonly string[]) => Promise<void>,
  ): Promise<KeyRange[] | undefined> {
    const id = idOf(directory);
    const followed = this.#all.get(id);
    if (followed === undefined) return undefined;
    using _turn = await followed.turn.acquire(1);
    let isUpdated = false;
    try {
      const names = await this.#takeNames(directory, followed);
      if (names === undefined) return undefined;
      await update(names);
      isUpdated = true;
      return followed.covered;
    } finally {
      if (!isUpdated && this.#all.get(id) === followed) this.#drop(id);
    }
  }

  /** Has the next scan look up an entry whose row may come to differ without any event. */
  doubt(bucket: string, path: string): void {
    if (this.#all.size === 0) return;
    const id = idOf({ bucket, path: parentOf(path) });
    const doubted = this.#all.get(id)?.doubted.add(nameOf(path));
    if (doubted !== undefined && doubted.size > NAMES_MAX) this.#drop(id);
  }

  /** Stops following a directory whose row is deleted, and doubts its entry in the parent. */
  forget(directory: Directory): void {
    this.#drop(idOf(directory));
    if (directory.path !== "") this.doubt(directory.bucket, directory.path);
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const id of this.#all.keys()) this.#drop(id);
  }

  async #takeNames({ bucket, path }: Directory, followed: Followed): Promise<string[] | undefined> {
    const reported = followed.feed.take();
    if (reported === undefined) return undefined;
    const { state: before } = followed;
    const state = followed.state = await look(() => this.#tree.findFolderState(bucket, path));
    // Only a change that bypasses the kernel, such as `zfs rollback`, alters the times silently.
    if (reported.length === 0 && before !== undefined && state?.mtimeMs !== before.mtimeMs) {
      const late = followed.feed.take() ?? [];
      if (late.length === 0) return undefined;
      for (const name of late) followed.doubted.add(name);
    }
    const names = [...followed.doubted.union(new Set(reported))];
    followed.doubted.clear();
    followed.usedMs = performance.now();
    return names;
  }

  #makeRoom(): boolean {
    for (const [id, { usedMs }] of this.#all) {
      if (this.#all.size >= FOLLOWED_MAX && performance.now() - usedMs > IDLE_MS) this.#drop(id);
    }
    return this.#all.size < FOLLOWED_MAX;
  }

  #drop(id: string): void {
    this.#all.get(id)?.feed[Symbol.dispose]();
    this.#all.delete(id);
  }
}

function idOf({ bucket, path }: Directory): string {
  return `${bucket}/${path}`;
}
