/**
 * Temp files hold incoming bodies, and replaced files that await deletion. Each is on the same file
 * system as its bucket, so that a rename can move it into place. They are in the data directory's
 * `.tmp`, or in the bucket's own temp directory if it is a mount point or a served folder.
 */

import { allSettled, eachLimited } from "../../base/async/concurrency.ts";
import type { Clock, Random } from "../../base/async/clock.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import {
  DISCARD_CONCURRENCY,
  type Files,
  isUnreadable,
  unlessUnreadable,
} from "../../base/disk/files.ts";
import { FolderSyncs } from "../../base/disk/folder_syncs.ts";
import { parentOf } from "../../base/disk/paths.ts";
import { unlessThrown } from "../../base/errors.ts";
import type { BucketPlaces } from "./bucket_places.ts";
import { withoutStalling } from "../../base/disk/disk.ts";

const TEMP = ".tmp";
const MARKER_PREFIX = "bucket-";

/** The directories of zs3 inside a bucket that is a mount point. No key maps to these paths. */
export const BUCKET_TEMP = "%~tmp";
export const BUCKET_VERSIONS = "%~versions";

/** The name of a new file in the folder from which it inherits its access (folder_access.ts). */
export const NEW_FILE = `${BUCKET_TEMP}.new`;

/** Ends the name of a temp file that has its own access: a restored version or a private copy. */
export const RESTORED = ".restored";

export interface TempFilesOptions {
  readonly dataDir: string;
  readonly files: Files;
  readonly random: Random;
  readonly places: BucketPlaces;
}

export class TempFiles {
  /** The served folders, and the mount points that `probeBucket` has detected. */
  readonly mounts: Set<string>;
  readonly #options: TempFilesOptions;
  readonly #folderSyncs: FolderSyncs;
  readonly #trash: string[] = [];
  #discarding: Promise<void> | undefined;

  constructor(options: TempFilesOptions) {
    this.mounts = new Set(options.places.folders.keys());
    this.#options = options;
    this.#folderSyncs = new FolderSyncs(options.files);
  }

  setMount(bucket: string, isMount: boolean): void {
    if (isMount) this.mounts.add(bucket);
    else this.mounts.delete(bucket);
  }

  /**
   * Returns the main temp directory, or a bucket's own, which exists only for the buckets in
   * `mounts`.
   */
  folder(bucket?: string): string {
    const { dataDir, places } = this.#options;
    return bucket === undefined ? `${dataDir}/${TEMP}` : `${places.pathOf(bucket)}/${BUCKET_TEMP}`;
  }

  /** Returns the path of the empty directory that identifies a disk as the bucket's own. */
  marker(bucket: string): string {
    return `${this.folder(bucket)}/${MARKER_PREFIX}${bucket}`;
  }

  /** Returns the buckets whose markers are in the bucket's temp directory. */
  listMarked(bucket: string): string[] {
    return this.#options.files.readDirectorySync(this.folder(bucket))
      .filter(({ name }) => name.startsWith(MARKER_PREFIX))
      .map(({ name }) => name.slice(MARKER_PREFIX.length));
  }

  /** Returns whether the bucket's temp directory is marked for other buckets only. */
  isOthers(bucket: string): boolean {
    const marked = unlessUnreadable(() => this.listMarked(bucket)) ?? [];
    return marked.length > 0 && !marked.includes(bucket);
  }

  /**
   * Returns the absolute path of a temp file. Its name is `BUCKET/NAME` in a bucket's temp
   * directory, and `NAME` otherwise.
   */
  path(name: string): string {
    const slash = name.indexOf("/");
    return slash < 0
      ? `${this.folder()}/${name}`
      : `${this.folder(name.slice(0, slash))}${name.slice(slash)}`;
  }

  /** Returns a unique name for a temp file on the bucket's file system. */
  newName(bucket?: string): string {
    const name = this.#options.random.bytes(16).toHex();
    return bucket !== undefined && this.mounts.has(bucket) ? `${bucket}/${name}` : name;
  }

  /** Returns the buckets that have temp directories, and undefined for the main one. */
  listOwners(): (string | undefined)[] {
    return [undefined, ...[...this.mounts].filter((one) => !this.#options.places.isReadOnly(one))];
  }

  /** Returns the names of the temp files of some results of `listOwners`. */
  async list(owners = this.listOwners()): Promise<string[]> {
    const names: string[] = [];
    for (const bucket of owners) {
      try {
        const path = this.folder(bucket);
        const read = () => Array.fromAsync(this.#options.files.readDirectory(path));
        for (const { name, kind } of await withoutStalling(path, read) ?? []) {
          if (kind === "file") names.push(bucket === undefined ? name : `${bucket}/${name}`);
        }
      } catch (error) {
        // Reads do not need the directory, and writes report the failure themselves.
        if (!isUnreadable(error)) throw error;
      }
    }
    return names;
  }

  /** Lets `fill` create a temp file, and syncs it on request. Removes the file after a failure. */
  async create(name: string, isSynced: boolean, fill: (path: string) => unknown): Promise<void> {
    if (!name.includes("/")) this.restoreFolder();
    const path = this.path(name);
    try {
      await fill(path);
      if (isSynced) await allSettled([this.#options.files.sync(path), this.syncFolder(name)]);
    } catch (error) {
      await this.discard([name]);
      throw error;
    }
  }

  /** Syncs the directory that contains the temp file. */
  async syncFolder(name: string): Promise<void> {
    await this.#folderSyncs.sync(parentOf(this.path(name)));
  }

  /** Creates the main temp directory again, if a cleaner of empty directories has removed it. */
  restoreFolder(): void {
    const { dataDir, files } = this.#options;
    if (files.stat(this.folder(), true) || !files.stat(`${dataDir}/.index`, true)) return;
    unlessThrown(Error, () => files.makeDirectory(this.folder(), PRIVATE_FOLDER));
  }

  /** Creates the temp file's directory if it is missing. */
  makeFolder(name: string): void {
    this.#options.files.makeDirectory(parentOf(this.path(name)), PRIVATE_FOLDER);
  }

  /**
   * Removes temp files asynchronously. A file that cannot be removed now is removed at the next
   * start.
   */
  async discard(names: readonly string[]): Promise<void> {
    await eachLimited(names, DISCARD_CONCURRENCY, async (name) => {
      const path = this.path(name);
      // A leftover file only wastes space.
      const discarding = Promise.try(() => this.#options.files.discard(path)).catch(() => {});
      await withoutStalling(path, () => discarding);
    });
  }

  /** Removes temp files without waiting, because unlinking several gigabytes takes seconds. */
  discardInBackground(names: readonly string[]): void {
    if (names.length === 0) return;
    this.#trash.push(...names);
    this.#discarding ??= this.#discardTrash();
  }

  /** Resolves when the files that were passed to `discardInBackground` have been removed. */
  async waitForDeletions(): Promise<void> {
    await this.#discarding;
  }

  async #discardTrash(): Promise<void> {
    while (this.#trash.length > 0) await this.discard(this.#trash.splice(0));
    this.#discarding = undefined;
  }

  /** Removes a small temp file synchronously. */
  discardNow(name: string): void {
    // A leftover file only wastes space.
    unlessThrown(Error, () => this.#options.files.remove(this.path(name)));
  }
}

/**
 * Returns the mtime for a new file. It is in the past, so that no later edit can produce the same
 * value, and it is a whole second, so that coarse file systems and copies preserve it.
 */
export function backdatedMtime(clock: Clock): number {
  const CLOCK_TICK_MS = 20;
  return Math.floor((clock.now() - CLOCK_TICK_MS) / 1000) * 1000;
}
